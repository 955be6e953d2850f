# SPDX-License-Identifier: GPL-3.0-or-later
---
# In a play with `serial`, Ansible starts the next batch after an unreachable host, even with max_fail_percentage.
- name: Stop if an earlier host was lost
  ansible.builtin.fail:
    msg: >-
      {{ ansible_play_hosts_all | difference(ansible_play_hosts) | join(', ') }} cannot be reached, so
      {{ inventory_hostname }} was not restarted. Bring that host back, and repeat this run
  when: ansible_play_hosts != ansible_play_hosts_all
