# SPDX-License-Identifier: GPL-3.0-or-later
# The group holdfast is the cluster that converge builds; grow takes the group five as the wanted membership.
---
all:
  vars:
    ansible_connection: local
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    ansible_remote_tmp: "{{ checkout_state_dir }}/molecule/tmp" # The account may have no home directory.
    holdfast_cluster_name: local
    holdfast_clean: local
    checkout_state_dir: "{{ lookup('ansible.builtin.env', 'MOLECULE_PROJECT_DIRECTORY') | realpath }}/.state"
    # Each scenario has its own directory, so that `destroy` cannot remove another cluster.
    holdfast_local_dir: >-
      {{ checkout_state_dir }}/molecule/{{ lookup('ansible.builtin.env', 'MOLECULE_SCENARIO_NAME') }}/cluster
    # With a release file of OpenBao or Vault as the archive, these shorten the waits.
    holdfast_node_storage_settings:
      {performance_multiplier: 1, autopilot_reconcile_interval: 1s, autopilot_update_interval: 200ms}
    holdfast_node_archive: "{{ lookup('ansible.builtin.env', 'HOLDFAST_NODE_ARCHIVE') | default('auto', true) }}"
    holdfast_node_archive_cache: "{{ checkout_state_dir }}/cache"
  children:
    holdfast:
      hosts:
        n1: {}
        n2: {}
        n3: {}
    five:
      hosts:
        n1: {}
        n2: {}
        n3: {}
        n4: {}
        n5: {}
