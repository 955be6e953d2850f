# SPDX-License-Identifier: GPL-3.0-or-later
---
# Removes the firewall rules for former members and addresses. The cluster works with them, so a failure is only a
# warning, unless _hf_must_prune is set.
- name: Remove the outdated firewall rules
  holdfast.raft.firewall_rules:
    cluster_name: "{{ holdfast_plan.name }}"
    node_id: "{{ holdfast_plan.firewall.node_ids[inventory_hostname] }}"
    ports: "{{ holdfast_plan.firewall.ports[inventory_hostname] | default(omit) }}"
    members: "{{ holdfast_plan.firewall.members }}"
    keep: "{{ holdfast_plan.firewall.keep }}"
    state: pruned
  register: _hf_pruned
  become: "{{ _hf_become }}"
  ignore_errors: "{{ not _hf_must_prune | default(false) }}"
  ignore_unreachable: "{{ not _hf_must_prune | default(false) }}"

- name: Warn about firewall rules that may remain
  ansible.builtin.debug:
    msg: "{{ _hf_warning | holdfast.raft.warning }}"
  when: _hf_pruned is failed or _hf_pruned is unreachable
  vars:
    _hf_warning: >-
      If {{ inventory_hostname }} has firewall rules for former members, they stay until the playbook build
      removes them: {{ _hf_pruned.msg | default('the host cannot be reached') }}
