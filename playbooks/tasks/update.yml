# SPDX-License-Identifier: GPL-3.0-or-later
---
# Restarts this host's outdated server, after the checks that the cluster can do without it.
- name: Note that the server has not restarted yet
  ansible.builtin.set_fact:
    _hf_was_restarted: false

- name: Check the successors of the leader
  ansible.builtin.import_tasks: check_successors_again.yml

- name: Check the restart
  block:
    - name: Wait until this server can restart without quorum loss
      ansible.builtin.import_tasks: gate.yml
      when: inventory_hostname not in holdfast_plan.handing_over
  rescue:
    - name: Fail with the errors in the logs
      ansible.builtin.include_tasks: fail.yml

- name: Let a server with the new configuration lead
  ansible.builtin.include_tasks: hand_over.yml
  when: inventory_hostname in holdfast_plan.handing_over

- name: Restart this server
  ansible.builtin.include_tasks: restart.yml

- name: Note the restart for the report
  ansible.builtin.set_fact:
    _hf_was_restarted: true

- name: Try what a leader needs after the restart
  ansible.builtin.include_tasks: try_successor.yml
  when: inventory_hostname in holdfast_plan.retried_successors | default([])
