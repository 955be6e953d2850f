# SPDX-License-Identifier: GPL-3.0-or-later
---
# Reads the cluster's state and proves the stored keys. steps/check_result.yml prints them, if the run gets there.
# A play sets _hf_may_end_play if `needs_no_tasks` of the step show covers the conditions of all its later tasks.
- name: Confirm that the cluster serves requests
  block:
    - name: Let a failure reach the rescue on all hosts
      block:
        - name: Read the state of the cluster
          holdfast.raft.cluster_plan:
            step: show
            result:
              check_follows: "{{ _hf_has_closing_check }}"
          register: _hf_summary
          run_once: true

    # Ansible starts a process for each task and host, even to skip it. A meta task needs none.
    - name: End the play if the state leaves nothing to do
      ansible.builtin.meta: end_play
      when:
        - _hf_may_end_play | default(false)
        - _hf_summary.needs_no_tasks | default(false)

    - name: Add what only the hosts know
      ansible.builtin.include_tasks: show_with_logs.yml
      run_once: false  # The play of restore runs its tasks once.
      when: (_hf_summary.log_hosts + _hf_summary.successor_hosts) | length > 0
  rescue:
    - name: Fail with the errors in the logs
      ansible.builtin.import_tasks: fail.yml

- name: Check the policies after a change of the version
  ansible.builtin.include_tasks: check_policies.yml
  run_once: true
  when: holdfast_plan.checks_policies | default(false)

- name: Create the cluster's directory on the controller
  ansible.builtin.include_tasks: create_directories.yml
  run_once: true
  vars:
    _hf_directories: ["{{ _hf_summary.shell_file | dirname }}"]
  when: _hf_summary.shell | length > 0 and not _hf_has_temporary_keys

- name: Write the shell variables for clients on the controller
  holdfast.raft.on_controller:
    write:
      content: "{{ _hf_summary.shell | string }}"
      dest: "{{ _hf_summary.shell_file }}"
  run_once: true
  when: _hf_summary.shell | length > 0 and not _hf_has_temporary_keys

- name: Show the cluster, and what to do next
  ansible.builtin.debug:
    msg: "{{ _hf_summary.summary }}"
  run_once: true
  when:
    - not _hf_has_temporary_keys  # During a rebuild, it would name the temporary keys.
    - _hf_summary.ends_run

- name: Fail when the stored keys are not the cluster's
  ansible.builtin.fail:
    msg: "{{ _hf_summary.key_fault }}"
  run_once: true
  when: _hf_summary.key_fault | length > 0
