# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Ask every server
  holdfast.raft.raft_info:
    url: "{{ hostvars | holdfast.raft.members(verify_hosts) | map(attribute='url') }}"
    ca_cert: "{{ holdfast_local_dir }}/pki/ca.pem"
    token_file: "{{ holdfast_local_dir }}/secrets/init.json"
  register: verify_info
  run_once: true
  delegate_to: localhost

- name: Every server is an unsealed voter, and all follow one leader
  ansible.builtin.assert:
    that:
      - verify_info.members | map(attribute='node_id') | sort == verify_hosts | sort
      - verify_info.members | rejectattr('voter') | length == 0
      - verify_info.sealed + verify_info.not_answering == []
      - verify_info.nodes | map(attribute='leader_address') | unique == [verify_info.leader]
      - verify_info.failure_tolerance == (verify_hosts | length - 1) // 2
  run_once: true
