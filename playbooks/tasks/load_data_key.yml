# SPDX-License-Identifier: GPL-3.0-or-later
---
# Restarts this host's server once more, if it may have missed a new data key while it was sealed or stopped. The
# restart applies no pending change. If it is not possible, the closing report has the command.
- name: Check whether the server may lack the current data key
  holdfast.raft.cluster_plan:
    step: check_data_key
    result:
      host: "{{ inventory_hostname }}"
  register: _hf_data_key

- name: Load the current data key
  when:
    - _hf_data_key.restarts | default(false)
    - not ansible_check_mode
  block:
    - name: Run the restart check
      ansible.builtin.import_tasks: gate.yml

    - name: Restart the server, which has caught up
      holdfast.raft.raft_data:
        location: "{{ _hf_location }}"
        state: restarted
      become: "{{ _hf_become }}"

    - name: Unseal it with the current keys
      holdfast.raft.raft_unseal:
        url: "{{ _hf_member.url }}"
        recovery_keys: "{{ holdfast_plan.leaves_a_seal }}"
        wait_timeout: "{{ _hf_wait_timeout }}"

    - name: Wait until it serves with the current data key
      holdfast.raft.raft_gate:
        members: "{{ holdfast_plan.url_of }}"
        node_id: "{{ _hf_member.node_id }}"
        state: serving
        wait_timeout: "{{ _hf_wait_timeout }}"
