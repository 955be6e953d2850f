# SPDX-License-Identifier: GPL-3.0-or-later
# The group holdfast is the cluster that converge builds; grow takes the group five as the wanted membership.
---
all:
  vars:
    ansible_connection: local
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    holdfast_cluster_name: local
    holdfast_clean: local
    holdfast_local_dir: >-
      {{ lookup('ansible.builtin.env', 'HOLDFAST_STATE_DIR') | default(inventory_dir ~ '/../.state/local', true)
      | realpath }}
    holdfast_node_archive: "{{ lookup('ansible.builtin.env', 'HOLDFAST_NODE_ARCHIVE') | default('auto', true) }}"
    holdfast_node_archive_cache: "{{ inventory_dir }}/../.state/cache"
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
