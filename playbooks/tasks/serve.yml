# SPDX-License-Identifier: GPL-3.0-or-later
---
# Unseals this host's server after a restart, and waits until it serves requests. After a rollback, _hf_previous has
# its addresses.
- name: Bring it back into service
  when: not ansible_check_mode
  vars:
    _hf_addresses: "{{ _hf_previous | default(_hf_member) }}"
  block:
    - name: Unseal it
      holdfast.raft.raft_unseal:
        url: "{{ _hf_addresses.url }}"
        recovery_keys: "{{ holdfast_plan.leaves_a_seal }}"
        old_keys_dir: "{{ holdfast_plan.old_keys }}"
        wait_timeout: "{{ _hf_wait_timeout }}"
      when: not _hf_leave_sealed

    - name: Let a server that was sealed or stopped load the current data key
      ansible.builtin.include_tasks: load_data_key.yml
      when:
        - inventory_hostname in holdfast_plan.may_lack_data_key | default([])
        - not _hf_data_key_was_checked
        - not _hf_was_rolled_back
      vars:
        _hf_data_key_was_checked: "{{ _hf_data_key is defined }}"
        _hf_was_rolled_back: "{{ _hf_previous is defined }}"

    - name: Wait until it serves again, under the address that it is configured with
      holdfast.raft.raft_gate:
        url: "{{ _hf_addresses.urls | default(omit) }}"
        members: "{{ _hf_addresses.url_of | default(holdfast_plan.url_of) }}"
        node_id: "{{ _hf_member.node_id }}"
        state: serving
        # The address of an unmanaged server is not known.
        cluster_addr: "{{ _hf_addresses.cluster_addr if not holdfast_plan.service else omit }}"
        leave_sealed: "{{ _hf_leave_sealed }}"
        wait_timeout: "{{ _hf_wait_timeout }}"
