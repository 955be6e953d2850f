# SPDX-License-Identifier: GPL-3.0-or-later
---
# Three to five nodes on this machine, as supervised processes. HOLDFAST_NODE_ARCHIVE may name a ready archive.
driver:
  name: default
  options:
    managed: false
platforms:
  - name: n1
  - name: n2
  - name: n3
  - name: n4
  - name: n5
provisioner:
  name: ansible
  config_options:
    defaults:
      callback_result_format: yaml
  inventory:
    links:
      hosts: inventory.yml
  playbooks:
    converge: converge.yml
    destroy: destroy.yml
    verify: verify.yml
    side_effect: grow.yml
verifier:
  name: ansible
scenario:
  name: default
  test_sequence:
    - dependency
    - destroy
    - syntax
    - converge
    - idempotence
    - verify
    - side_effect grow.yml
    - verify verify_grown.yml
    - side_effect shrink.yml
    - verify
    - side_effect restore.yml
    - verify
    - destroy
