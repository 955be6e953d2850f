# SPDX-License-Identifier: GPL-3.0-or-later
---
# Restarts this host's server, and rolls it back if it fails. The restart check has passed.
- name: Name the backup, so that a rollback cannot restore an earlier one
  ansible.builtin.set_fact:
    _hf_backup_id: "before-{{ now(utc=true).isoformat() }}"

- name: Restart the server, and roll back if it fails
  block:
    - name: Restart the node
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      vars:
        holdfast_node_state: restarted
        _holdfast_node_backup_id: "{{ _hf_backup_id }}"
        holdfast_node_way_back: "{{ _hf_gate.way_back | default(true) }}"

    - name: Bring it back into service
      ansible.builtin.import_tasks: serve.yml
  rescue:
    - name: Remember the error
      ansible.builtin.set_fact:
        _hf_reason: "{{ ansible_failed_result.msg | default('see above', true) }}"

    - name: Roll back to the previous configuration and version
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      vars:
        holdfast_node_state: previous
        _holdfast_node_backup_id: "{{ _hf_backup_id }}"
        holdfast_node_way_back: "{{ _hf_gate.way_back | default(true) }}"

    - name: Bring it back into service, and stop
      block:
        - name: Find the server, which may have its previous address again
          holdfast.raft.cluster_plan:
            step: locate_rolled_back
            result:
              host: "{{ inventory_hostname }}"
              error: "{{ _hf_reason }}"
          register: _hf_previous

        - name: Bring it back into service after the rollback
          ansible.builtin.include_tasks: serve.yml
      always:
        - name: Fail with the original error
          ansible.builtin.include_tasks: fail.yml
          vars:
            _hf_error: "{{ _hf_previous.error | default(_hf_reason) }}"
