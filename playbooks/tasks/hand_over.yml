# SPDX-License-Identifier: GPL-3.0-or-later
---
# Some settings fail only on the leader. So the last server with the old configuration restarts only once another one
# has led. If none can, the play ends, and steps/roll_back.yml undoes the change.
- name: Let a server with the new configuration lead
  block:
    - name: Run the restart check, and move leadership away
      ansible.builtin.import_tasks: yield.yml

    - name: Check that it serves every mount
      holdfast.raft.cluster_plan:
        step: check_mounts
      when: _hf_mounts_were_tried
      vars:
        _hf_mounts_were_tried: "{{ holdfast_plan.dead_mounts is defined }}"
  rescue:
    - name: Find out whether the new configuration has failed
      holdfast.raft.cluster_plan:
        step: plan_rollback
        result:
          msg: "{{ ansible_failed_result.msg }}"
          stepping_down: "{{ ansible_failed_task.action is search('raft_step_down') }}"
          checking_mounts: "{{ ansible_failed_task.action is search('cluster_plan') }}"
          denied: "{{ ansible_failed_result.status | default(0) == 403 }}"
      register: holdfast_plan

    - name: Leave this server as it is
      ansible.builtin.meta: end_play
      when: holdfast_plan.rolling_back | length > 0
