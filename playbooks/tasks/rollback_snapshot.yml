# SPDX-License-Identifier: GPL-3.0-or-later
---
# Saves the snapshot of a run that changes the version. The last step decides whether a failure stops the run.
- name: Try to save the snapshot
  when:
    - not holdfast_plan.rollback_snapshot.obstacle
    - not ansible_check_mode
  block:
    - name: Create the directory for the snapshot
      holdfast.raft.on_controller:
        file:
          path: "{{ holdfast_plan.rollback_snapshot.path | dirname }}"
          state: directory
          mode: "0700"
      failed_when: false
      when: (holdfast_plan.rollback_snapshot.path | dirname) is not directory

    - name: Save a snapshot of the old version
      holdfast.raft.raft_snapshot:
        path: "{{ holdfast_plan.rollback_snapshot.path }}"
        allow_ephemeral: "{{ _hf_allow_ephemeral }}"
      register: _hf_saved
      failed_when: false
      when: not holdfast_plan.in_database

    - name: Save a dump of the old version
      holdfast.raft.raft_dump:
        url: "{{ holdfast_plan.api.url }}"  # Only to renew the token.
        connection_url: "{{ _hf_database_url }}"
        table: "{{ _hf_database_table }}"
        path: "{{ holdfast_plan.rollback_snapshot.path }}"
        allow_ephemeral: "{{ _hf_allow_ephemeral }}"
      register: _hf_dumped
      failed_when: false
      ignore_errors: true  # The controller's connection string may need a secret that this job lacks.
      when: holdfast_plan.in_database

- name: Check that the snapshot was saved
  holdfast.raft.cluster_plan:
    step: report_rollback_snapshot
    result: "{{ _hf_dumped if holdfast_plan.in_database else _hf_saved }}"
  register: _hf_rollback_report

- name: Show both versions and the snapshot
  ansible.builtin.debug:
    msg: "{{ _hf_rollback_report.line }}"
