# SPDX-License-Identifier: Apache-2.0
---
- name: Measure the least that Ansible needs for a play
  hosts: holdfast
  gather_facts: false
  tasks:
    - name: Run one module
      ansible.builtin.ping:
