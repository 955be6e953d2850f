# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: The team uses what was prepared, without a token of the administrator
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    handed: "{{ lookup('ansible.builtin.file', home ~ '/handed.json') | from_json }}"
  tasks:
    - name: Unwrap the secret id
      community.hashi_vault.vault_write: &unwrap
        path: sys/wrapping/unwrap
        token: "{{ handed.wrapped }}"
        token_validate: false
      register: unwrapped

    - name: Try it again
      community.hashi_vault.vault_write: *unwrap
      register: again
      ignore_errors: true

    - name: And the server says why
      ansible.builtin.assert:
        that: "'wrapping token is not valid or does not exist' in again.msg"

    - name: Work with each method
      ansible.builtin.include_tasks: logged_in.yml
      loop:
        - login: {auth_method: approle, role_id: "{{ handed.role_id }}",
                  secret_id: "{{ unwrapped.data.data.secret_id }}"}
          ttl: 1200
          wrong: {secret_id: wrong}
          refusal: invalid role or secret ID
        - login: {auth_method: userpass, username: "{{ team }}", password: correct horse}
          ttl: 1800
          wrong: {password: wrong}
          refusal: invalid username or password
      loop_control:
        loop_var: method
