# SPDX-License-Identifier: GPL-3.0-or-later
---
# Reads from AWX for configure.yml. Each entry of `requests` has a path and may have a filter. Its result becomes the
# fact found_KEY.
- name: Read from AWX
  vars:
    given_token: >-
      {{ query('ansible.builtin.env', 'CONTROLLER_OAUTH_TOKEN', 'TOWER_OAUTH_TOKEN') | select | first | default('') }}
  block:
    # With a password, each lookup would create a token with write access, and never delete it.
    - name: Create a temporary token for reading
      awx.awx.token:
        description: holdfast configure.yml
        scope: read
      register: login
      changed_when: false
      check_mode: false
      no_log: true
      ignore_errors: true
      when: given_token is falsy

    - name: Require a login
      ansible.builtin.assert:
        that: login is not failed
        fail_msg: >-
          The login to AWX failed. Check CONTROLLER_HOST and your user name and password: {{ login.msg | default('') }}
        quiet: true

    - name: Query the API  # noqa: var-naming[no-jinja]
      ansible.builtin.set_fact:
        "found_{{ item.key }}": >-
          {{ query('awx.awx.controller_api', item.value.path,
               query_params=item.value.filter | default({}) | combine({'page_size': 200}),
               return_all=true, max_objects=100000,
               oauth_token=given_token or login.ansible_facts.controller_token.token) }}
      loop: "{{ requests | dict2items }}"
      loop_control:
        label: "{{ item.key }}"
      no_log: "{{ item.key | default('') == 'inventories' }}"  # Their variables may be secrets.
  always:
    - name: Delete the temporary token
      awx.awx.token:
        existing_token_id: "{{ login.ansible_facts.controller_token.id }}"
        state: absent
      changed_when: false
      check_mode: false
      when: login.ansible_facts.controller_token is defined
