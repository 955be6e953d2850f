# SPDX-License-Identifier: GPL-3.0-or-later
---
# Lists the target of the snapshot schedule on every host, if that is a directory. The hosts may not share it.
# Use only the key `results`. Without hosts, the result has another key whose use is deprecated.
- name: List the snapshots on each host
  holdfast.raft.snapshot_list:
    directory: "{{ holdfast_plan.listing.directory }}"
  loop: "{{ holdfast_plan.listing.hosts }}"
  delegate_to: "{{ item }}"
  become: "{{ holdfast_plan.members[item].become }}"
  register: _hf_listed
  run_once: true
