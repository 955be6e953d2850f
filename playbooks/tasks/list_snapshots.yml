# SPDX-License-Identifier: GPL-3.0-or-later
---
# Lists the target of the snapshot schedule on every host, if that is a directory. The hosts may not share it.
- name: List the snapshots on each host
  holdfast.raft.snapshot_list:
    directory: "{{ holdfast_plan.listing.directory }}"
  register: _hf_listed
  become: "{{ _hf_become }}"
  run_once: false  # The play of restore runs its tasks once.
  when: inventory_hostname in holdfast_plan.listing.hosts
