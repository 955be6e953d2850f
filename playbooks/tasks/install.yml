# SPDX-License-Identifier: GPL-3.0-or-later
---
# Prepares the certificates and the seal key on the controller, and then installs this host's server.
- name: Manage the CA and the certificates on the controller
  holdfast.raft.on_controller:
    pki: "{{ holdfast_plan.pki }}"
  register: _hf_issued
  run_once: true
  when: holdfast_plan.certificates_due

- name: Create the directory for the seal key on the controller
  ansible.builtin.import_tasks: create_directories.yml
  vars:
    _hf_directories: ["{{ holdfast_plan.seal_key | dirname }}"]
  when: holdfast_plan.seal_key_due

# The key must be stored before the servers are initialized, because nothing else can unseal them.
- name: Generate the static seal key on the controller
  holdfast.raft.on_controller:
    seal_key:
      dest: "{{ holdfast_plan.seal_key }}"
      like: "{{ holdfast_plan.api.shares_file }}"
  run_once: true
  when:
    - holdfast_plan.seal_key_due
    - not (ansible_check_mode and _hf_created is changed)

- name: Install, configure and start the node  # noqa: ignore-errors
  ansible.builtin.import_role:
    name: holdfast.raft.holdfast_node
    tasks_from: server
    rolespec_validate: false
  vars:
    # Only servers that serve no clients restart here. The others restart one at a time, below.
    holdfast_node_restart: "{{ inventory_hostname in holdfast_plan.restarting_at_once }}"
  ignore_errors: "{{ inventory_hostname in holdfast_plan.trying }}"  # The next task repairs or repeats such a start.

- name: Find out whether the servers can lead as they are installed
  ansible.builtin.include_tasks: try_installed.yml
  when: holdfast_plan.trying | length > 0
