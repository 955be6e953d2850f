# SPDX-License-Identifier: GPL-3.0-or-later
---
# Finds out whether a cluster without a leader can get one as it is installed. If not, it gets the inventory at once.
- name: Try the servers as they are installed
  block:
    - name: Let a failure reach the rescue on all hosts
      block:
        - name: Unseal the members that have started
          holdfast.raft.raft_unseal:
            url: "{{ holdfast_plan.urls_to_call }}"
            watched: "{{ holdfast_plan.watched_urls }}"
            recovery_keys: "{{ holdfast_plan.leaves_a_seal }}"
            old_keys_dir: "{{ holdfast_plan.old_keys }}"
            ignore: [uninitialized, unreachable]
            wait_timeout: "{{ _hf_wait_timeout }}"
          register: _hf_tried
          run_once: true
          when:
            - not holdfast_plan.leave_sealed
            - holdfast_plan.urls_to_call | length > 0
            - ansible_play_hosts | map('extract', hostvars, '_holdfast_node_seen') | select('failed') | length == 0

        - name: Wait until one of them leads, or shows that it cannot
          holdfast.raft.cluster_plan:
            step: judge_installed
          register: _hf_judged
          run_once: true
  rescue:
    - name: Fail with the errors in the logs
      ansible.builtin.import_tasks: fail.yml

- name: Plan the repair, if they need one
  ansible.builtin.set_fact:
    holdfast_plan: "{{ [holdfast_plan, _hf_judged.entries] | combine }}"

- name: Repair the server, or repeat a start that has failed
  ansible.builtin.include_role:
    name: holdfast.raft.holdfast_node
    tasks_from: server
    rolespec_validate: false
  vars:
    holdfast_node_restart: "{{ inventory_hostname in holdfast_plan.restarting_at_once }}"
  when: inventory_hostname in _hf_judged.repeat
