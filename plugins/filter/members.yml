# SPDX-License-Identifier: GPL-3.0-or-later
---
DOCUMENTATION:
  name: members
  short_description: List the cluster members that the inventory defines
  version_added: 0.1.0
  author:
    - The holdfast developers (@holdfast)
  description:
    - Returns each host's node ID, API address and cluster address, and whether it is a non-voter.
    - Uses only the inventory and no facts, so C(--limit) does not affect the result.
  positional: _input, hosts, playbook
  options:
    _input:
      description: C(hostvars).
      type: dict
      required: true
    hosts:
      description: The hosts, such as C(groups.holdfast).
      type: list
      elements: str
      required: true
    playbook:
      description: Reject variables that only apply when the roles are used directly, and that this collection's
        playbooks would ignore.
      type: bool
      default: false

EXAMPLES: |
  urls: "{{ hostvars | holdfast.raft.members(groups.holdfast) | map(attribute='url') | list }}"

RETURN:
  _value:
    description: One dictionary per host, with C(host), C(node_id), C(url), C(cluster_addr) and C(non_voter).
    type: list
    elements: dict
