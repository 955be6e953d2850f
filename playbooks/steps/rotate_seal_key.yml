# SPDX-License-Identifier: GPL-3.0-or-later
---
# Part of rekey. These plays have no hosts without holdfast_rotate_seal_key. At every moment, seal.key or
# previous.seal.key opens the cluster, and build gives the servers both. An interrupted run therefore loses nothing, and
# the next run continues with the same new key.
- name: Make a new seal key
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='rotating') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Change the key files on the controller
      run_once: true
      diff: false
      block:
        - name: Save the old key for the snapshots that it opens
          holdfast.raft.on_controller:
            write:
              src: "{{ item.src }}"
              dest: "{{ item.dest }}"
          loop: "{{ holdfast_plan.saved }}"
          when: holdfast_plan.old_keys is directory  # Check mode does not create it.

        - name: Keep the current key as the previous one
          holdfast.raft.on_controller:
            copy_key:
              src: "{{ holdfast_plan.seal_key }}"
              dest: "{{ holdfast_plan.previous_seal_key }}"
          when: not holdfast_plan.resumed

        - name: Write the new key
          holdfast.raft.on_controller:
            seal_key:
              dest: "{{ holdfast_plan.seal_key }}"
              force: true
          when: not holdfast_plan.resumed

- name: Restart the servers with both seal keys, one by one
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='restarting') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  vars_files: [../vars/plan.yml]
  tasks: &restart
    - name: Run the restart check, and move leadership away
      ansible.builtin.import_tasks: ../tasks/yield.yml

    - name: Restart this server
      ansible.builtin.import_tasks: ../tasks/restart.yml

- name: Retire the old seal key
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='rotating') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  vars_files: [../vars/plan.yml]
  tasks:
    - name: Wait until the new key protects the root key
      holdfast.raft.raft_keys_info:
        seal_key_file: "{{ holdfast_plan.seal_key }}"
      check_mode: true  # In check mode, the module starts no rekey attempt.
      register: _hf_new_key
      until: _hf_new_key.seal_key.status | default('') == 'proven'
      retries: "{{ _hf_wait_timeout | int // 2 + 1 }}"
      delay: 2
      ignore_errors: true
      run_once: true
      when: not ansible_check_mode

    - name: Keep the old key while it is needed
      ansible.builtin.fail:
        msg: >-
          Every server has the new seal key, but the old one still protects the root key. Keep
          {{ holdfast_plan.previous_seal_key }}. The log of the leader says why; remove the cause, and run this playbook
          again
      run_once: true
      when: _hf_new_key is failed

    - name: Remove the old key from the directory of secrets
      holdfast.raft.on_controller:
        file:
          path: "{{ holdfast_plan.previous_seal_key }}"
          state: absent
      run_once: true

- name: Restart the servers without the old seal key, one by one
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='restarting') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  serial: 1
  vars_files: [../vars/plan.yml]
  tasks: *restart
