# SPDX-License-Identifier: GPL-3.0-or-later
---
# Restarts this host's unmanaged server. The restart check has passed.
- name: Restart the service
  ansible.builtin.systemd_service:
    name: "{{ _hf_service }}"
    state: restarted
  become: "{{ _hf_become }}"

- name: Bring it back into service, or fail
  block:
    - name: Bring it back into service
      ansible.builtin.include_tasks: serve.yml
  rescue:
    - name: Fail with the errors in the logs
      ansible.builtin.include_tasks: fail.yml
