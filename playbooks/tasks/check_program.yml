# SPDX-License-Identifier: GPL-3.0-or-later
---
# Refuses to restart an unmanaged server whose program was replaced by one that lacks a type of a mount or of the seal,
# or in which a policy or role would stop working or grant more.
- name: Find out whether the program was replaced
  holdfast.raft.program_check:
    location: "{{ _hf_location }}"
  register: _hf_program
  become: "{{ _hf_become }}"

- name: List the mounts that the new program must serve
  holdfast.raft.cluster_plan:
    step: list_program_mounts
  register: _hf_mounts
  throttle: 1  # A command that supplies the token may ask its user.
  when: _hf_program.replaced and inventory_hostname in holdfast_plan.checking_programs

- name: Ask the new program for its types
  holdfast.raft.program_check:
    location: "{{ _hf_location }}"
    mounts: "{{ _hf_mounts.mounts }}"
  become: "{{ _hf_become }}"
  when: _hf_program.replaced and inventory_hostname in holdfast_plan.checking_programs

- name: Find the policies and roles that the new program treats differently
  holdfast.raft.cluster_plan:
    step: check_program_differences
    result: "{{ _hf_program }}"
  throttle: 1
  when: _hf_program.version | length > 0
