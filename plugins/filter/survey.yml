# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: survey
  short_description: Describe all servers of an inventory for raft_preflight
  version_added: 0.1.0
  deprecated:
    removed_at_date: '9999-12-31'
    why: No playbook of this collection uses it. It keeps working in every later version, and the date is only a
      placeholder.
    alternative: Use the filter P(holdfast.raft.members#filter) to list the servers.
  author:
    - The holdfast developers (@holdfast)
  description: Returns the result of the filter P(holdfast.raft.members#filter) for each host. For hosts that take part
    in the run, it adds what the planning step of the role P(holdfast.raft.holdfast_node#role) found there.
  positional: _input, hosts, present
  options:
    _input:
      description: C(hostvars).
      type: dict
      required: true
    hosts:
      description: All hosts, such as C(groups.holdfast).
      type: list
      elements: str
      required: true
    present:
      description: The hosts that take part in the run, as C(ansible_play_hosts).
      type: list
      elements: str
      required: true

EXAMPLES: |
  hosts: "{{ hostvars | holdfast.raft.survey(groups.holdfast, ansible_play_hosts) }}"

RETURN:
  _value:
    description: One dictionary per host, for the option C(hosts) of M(holdfast.raft.raft_preflight).
    type: list
    elements: dict
