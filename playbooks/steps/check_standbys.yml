# SPDX-License-Identifier: GPL-3.0-or-later
---
# Fails the run if steps/reload_standbys.yml has left standbys with the state from before a restore.
- name: Check that every standby has the restored data
  hosts: "{{ lookup('holdfast.raft.cluster_hosts', holdfast_group | default('', true), planned='reloading') }}"
  strategy: linear
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Fail if a standby keeps the old state
      ansible.builtin.fail:
        msg: "{{ holdfast_plan.standby_error }}"
      run_once: true
      when: holdfast_plan.standby_error | length > 0
