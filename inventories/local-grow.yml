# SPDX-License-Identifier: GPL-3.0-or-later
# Five nodes on this machine, as supervised processes. Everything is below holdfast_state_dir; `make clean` removes it.
---
all:
  vars:
    ansible_connection: local
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    holdfast_cluster_name: local
    holdfast_clean: local
    holdfast_state_dir: >-
      {{ lookup('ansible.builtin.env', 'HOLDFAST_STATE_DIR') | default(inventory_dir ~ '/../.state/local', true)
      | realpath }}
    holdfast_local_dir: "{{ holdfast_state_dir }}"
    holdfast_snapshot_dir: >-
      {{ holdfast_state_dir ~ '-snapshots' if lookup('ansible.builtin.env', 'HOLDFAST_STATE_DIR') else inventory_dir ~
      '/../snapshots' }}
    holdfast_old_keys_dir: >-
      {{ '' if lookup('ansible.builtin.env', 'HOLDFAST_STATE_DIR') else inventory_dir ~ '/../old-keys' }}
    # Fixed API and cluster ports: 8200 and 8201, 8210 and 8211, and so on, from another number on if the environment
    # says so.
    node_port: >-
      {{ lookup('ansible.builtin.env', 'HOLDFAST_BASE_PORT') | default(8200, true) | int + 10 * node_number }}
    holdfast_node_api_addr: "https://127.0.0.1:{{ node_port }}"
    holdfast_node_settings: {ui: true}
    holdfast_node_archive: "{{ lookup('ansible.builtin.env', 'HOLDFAST_NODE_ARCHIVE') | default('auto', true) }}"
    holdfast_node_archive_cache: "{{ inventory_dir }}/../.state/cache"
  children:
    holdfast:
      hosts:
        n1: {node_number: 0}
        n2: {node_number: 1}
        n3: {node_number: 2}
        n4: {node_number: 3}
        n5: {node_number: 4}
