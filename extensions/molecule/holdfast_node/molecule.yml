# SPDX-License-Identifier: GPL-3.0-or-later
---
# The role holdfast_node: on this machine, or on the hosts of the inventory that HOLDFAST_MOLECULE_HOSTS names.
driver:
  name: default
  options:
    managed: false
platforms:
  - name: n1
provisioner:
  name: ansible
  inventory:
    links:
      hosts: ${HOLDFAST_MOLECULE_HOSTS:-../default/inventory.yml}
  playbooks:
    create: create.yml
    prepare: prepare.yml
    converge: converge.yml
    verify: verify.yml
    side_effect: remove.yml
    destroy: remove.yml
verifier:
  name: ansible
scenario:
  test_sequence:
    - dependency
    - destroy
    - syntax
    - create
    - prepare
    - converge
    - idempotence
    - check
    - verify
    - side_effect
    - destroy
