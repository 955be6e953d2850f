# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Prepare all hosts
  hosts: all
  become: true
  gather_facts: false
  tasks:
    - name: Write the login message
      ansible.builtin.copy:
        content: "Ansible manages {{ inventory_hostname }}.\n"
        dest: /etc/motd
        mode: "0644"

- name: Build or update the cluster
  ansible.builtin.import_playbook: holdfast.raft.build

- name: Connect the web servers to the cluster
  hosts: web
  become: true
  gather_facts: false
  vars:
    server: "{{ groups.holdfast | first }}"
    ca_file: "{{ hostvars[server].holdfast_home }}/pki/ca.pem"
  tasks:
    - name: Install the cluster's CA certificate
      ansible.builtin.copy:
        src: "{{ ca_file }}"
        dest: /etc/ssl/vault-ca.pem
        mode: "0644"
      # A dry run of the first build creates no CA.
      when: ca_file is file or not ansible_check_mode

    - name: Write the application's settings
      ansible.builtin.copy:
        content: |
          VAULT_ADDR={{ hostvars[server].holdfast_node_api_addr }}
          VAULT_CACERT=/etc/ssl/vault-ca.pem
        dest: /etc/default/web
        mode: "0644"

    - name: Write the database's password
      ansible.builtin.copy:
        content: "{{ database.secret.password }}\n"
        dest: /etc/default/web-password
        mode: "0600"
      vars:
        keys_file: "{{ hostvars[server].holdfast_home }}/secrets/init.json"
        # Set VAULT_TOKEN once you have revoked the root token.
        token: >-
          {{ lookup('ansible.builtin.env', 'VAULT_TOKEN')
             or (lookup('ansible.builtin.file', keys_file) | from_json).root_token }}
        database: >-
          {{ lookup('community.hashi_vault.vault_kv2_get', 'web/database',
                    url=hostvars[server].holdfast_node_api_addr, ca_cert=ca_file, token=token) }}
      no_log: true
      when: ca_file is file or not ansible_check_mode
