# SPDX-License-Identifier: GPL-3.0-or-later
---
# Gives each web server a secret ID and a certificate, and replaces each in its last days. Run it every night.
- name: Give the web servers their credentials
  hosts: web
  become: true
  gather_facts: false
  vars:
    directory: /etc/web
    owner: root
    reload_command: systemctl try-reload-or-restart web
    days_left: 10
    due_at: "{{ '%Y-%m-%dT%H:%M:%S' | strftime(now().timestamp() + days_left | int * 86400, utc=true) }}"
  module_defaults:
    ansible.builtin.uri:
      headers:
        X-Vault-Token: "{{ lookup('ansible.builtin.env', 'VAULT_TOKEN') }}"
      ca_path: "{{ holdfast_home }}/pki/ca.pem"
      body_format: json
      follow_redirects: all  # A standby may redirect to the leader.
    ansible.builtin.copy:
      owner: "{{ owner }}"
  tasks:
    - name: Find the active server
      ansible.builtin.set_fact:
        api: "{{ lookup('ansible.builtin.pipe', (ansible_playbook_python | quote) ~ ' ci/servers.py') }}/v1"
      run_once: true

    - name: Create the directory
      ansible.builtin.file:
        path: "{{ directory }}"
        state: directory
        owner: "{{ owner }}"
        mode: "0700"

    - name: Look for the secret ID
      ansible.builtin.stat:
        path: "{{ directory }}/secret-id"
      register: secret_file

    - name: Read the secret ID
      ansible.builtin.slurp:
        src: "{{ directory }}/secret-id"
      register: stored
      no_log: true
      when: secret_file.stat.exists

    - name: Check the end of the certificate
      ansible.builtin.command:
        argv: [openssl, x509, -noout, -checkend, "{{ days_left | int * 86400 }}", -in, "{{ directory }}/tls.pem"]
      register: lasting
      check_mode: false
      changed_when: false
      failed_when: lasting.rc not in [0, 1]

    - name: Ask the cluster from the controller, so that the hosts never get the token
      delegate_to: localhost
      become: false
      no_log: true
      block:
        - name: Read the role ID
          ansible.builtin.uri:
            url: "{{ api }}/auth/approle/role/web/role-id"
          register: role
          check_mode: false

        # One that has expired or was destroyed has no data.
        - name: Look up the secret ID
          ansible.builtin.uri:
            url: "{{ api }}/auth/approle/role/web/secret-id/lookup"
            method: POST
            body: {secret_id: "{{ stored.content | b64decode | trim or 'none' }}"}
            status_code: [200, 204, 404]
          register: known
          check_mode: false
          when: secret_file.stat.exists

        - name: Create a secret ID
          ansible.builtin.uri:
            url: "{{ api }}/auth/approle/role/web/secret-id"
            method: POST
            body: {}
          register: created
          when: known.json.data.expiration_time | default('') < due_at

        - name: Issue a certificate
          ansible.builtin.uri:
            url: "{{ api }}/pki/issue/web"
            method: POST
            body: {common_name: "{{ inventory_hostname }}"}
          register: issued
          when: lasting.rc == 1

    - name: Write the role ID
      ansible.builtin.copy:
        content: "{{ role.json.data.role_id }}\n"
        dest: "{{ directory }}/role-id"
        mode: "0600"
      no_log: true
      notify: Reload the application

    - name: Write the secret ID
      ansible.builtin.copy:
        content: "{{ created.json.data.secret_id }}\n"
        dest: "{{ directory }}/secret-id"
        mode: "0600"
      no_log: true
      notify: Reload the application
      when: created.json is defined

    # In one file, the key and its certificate are replaced together.
    - name: Write the certificate and its key
      ansible.builtin.copy:
        content: |
          {{ issued.json.data.certificate }}
          {{ issued.json.data.issuing_ca }}
          {{ issued.json.data.private_key }}
        dest: "{{ directory }}/tls.pem"
        mode: "0600"
      no_log: true
      notify: Reload the application
      when: issued.json is defined

  handlers:
    - name: Reload the application
      ansible.builtin.command: "{{ reload_command }}"
      changed_when: true
