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
