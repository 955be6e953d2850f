# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: An administrator prepares a role and a user for a team
  hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - name: Write the policy, the role and the user
      community.hashi_vault.vault_write:
        path: "{{ item.path }}"
        data: "{{ item.data }}"
      loop:
        - path: sys/policies/acl/{{ team }}
          data:
            policy: |
              path "secret/+/{{ team }}/*" { capabilities = ["create", "read", "update", "delete", "list"] }
              path "{{ team }}/issue/web" { capabilities = ["update"] }
              path "auth/token/create" { capabilities = ["update"] }
        - path: auth/approle/role/{{ team }}
          data: {token_policies: ["{{ team }}"], token_ttl: 20m}
        - path: auth/userpass/users/{{ team }}
          data: {password: correct horse, token_policies: ["{{ team }}"], token_ttl: 30m}

    - name: Write the secret
      community.hashi_vault.vault_kv2_write:
        path: "{{ team }}/db"
        data: {password: planted}

    - name: Read the role id
      community.hashi_vault.vault_read:
        path: auth/approle/role/{{ team }}/role-id
      register: role

    - name: Make a wrapped secret id
      community.hashi_vault.vault_write:
        path: auth/approle/role/{{ team }}/secret-id
        wrap_ttl: 10m
      register: secret_id

    - name: It is not shown
      ansible.builtin.assert:
        that:
          - secret_id.data.data is none
          - secret_id.data.wrap_info.ttl == 600

    - name: Hand both over
      ansible.builtin.copy:
        dest: "{{ home }}/handed.json"
        content: "{{ {'role_id': role.data.data.role_id, 'wrapped': secret_id.data.wrap_info.token} | to_json }}"
        mode: "0600"
