# SPDX-License-Identifier: GPL-3.0-or-later
---
# Reboots this host. The restart check has passed.
- name: Reboot the host
  ansible.builtin.reboot:
    reboot_timeout: "{{ holdfast_reboot_timeout | default(600, true) | int }}"
  become: "{{ _hf_become }}"

- name: Bring the server back, reinstalling it if the host's Python changed
  block:
    - name: Bring it back into service
      ansible.builtin.include_tasks: serve.yml
  rescue:
    # A system update may have removed the Python that holdfast was installed for. OpenBao and Vault need no Python.
    - name: Reinstall the server if necessary
      ansible.builtin.include_role:
        name: holdfast.raft.holdfast_node
        tasks_from: server
        rolespec_validate: false
      when: _holdfast_node_seen.storage | default('') | length > 0

    - name: Try again after the reinstallation
      block:
        - name: Bring it back into service after the reinstallation
          ansible.builtin.include_tasks: serve.yml
      rescue:
        - name: Fail with the errors in the logs
          ansible.builtin.include_tasks: fail.yml
