# SPDX-License-Identifier: GPL-3.0-or-later
---
# The role holdfast_pki. It works on the controller only, for the hosts of the inventory.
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
    - converge
    - idempotence
    - check
    - verify
    - side_effect
    - destroy
