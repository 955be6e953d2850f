#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_autopilot
short_description: Configure autopilot of a Raft cluster
version_added: 0.1.0
description:
  - Updates the autopilot settings that are given and differ from the current ones. Durations are compared by value, so
    V(1m) equals V(60s).
  - Zero values are rejected, because the servers treat them as not set. The exception is O(min_quorum=0) on holdfast,
    where it is the default.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  cleanup_dead_servers:
    description:
      - Whether to remove servers that have been dead for O(dead_server_last_contact_threshold). Needs O(min_quorum).
    type: bool
  min_quorum:
    description: The minimum number of voters that dead server cleanup must leave. At least 3.
    type: int
  last_contact_threshold:
    description: How long a server may be out of contact before it counts as unhealthy, in seconds or as a duration such
      as V(10s).
    type: str
  dead_server_last_contact_threshold:
    description: How long a server must be out of contact before dead server cleanup removes it. At least V(1m).
    type: str
  server_stabilization_time:
    description:
      - How long a new server must be healthy before it becomes a voter.
    type: str
  max_trailing_logs:
    description:
      - How many log entries a server may lag before it counts as unhealthy.
    type: int
seealso:
  - module: holdfast.raft.raft_peer
  - module: holdfast.raft.raft_info
"""

EXAMPLES = r"""
- name: Remove servers that have been gone for an hour
  holdfast.raft.raft_autopilot:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    cleanup_dead_servers: true
    min_quorum: 3
    dead_server_last_contact_threshold: 1h
  run_once: true
  delegate_to: localhost

- name: Require new servers to be healthy for a minute before they vote
  holdfast.raft.raft_autopilot:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    server_stabilization_time: 1m
    max_trailing_logs: 500
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
configuration:
  description: The autopilot configuration after the task, as the server reports it.
  returned: success
  type: dict
  sample: {cleanup_dead_servers: false, min_quorum: 0, last_contact_threshold: 10s}
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import progress
from ..module_utils._base.duration import seconds
from ..module_utils._base.errors import RaftError
from ..module_utils._cluster import capabilities, module_base
from ..module_utils._cluster.session import RAFT, is_holdfast

DURATIONS = ("last_contact_threshold", "dead_server_last_contact_threshold", "server_stabilization_time")
NUMBERS = ("min_quorum", "max_trailing_logs")

LOWEST_MIN_QUORUM = 3  # the lowest min_quorum that dead server cleanup accepts
MIN_DEAD_THRESHOLD_S = 60  # seconds


def differing(wanted: dict[str, object], stored: dict[str, object]) -> dict[str, object]:
    """Return the requested autopilot settings whose values differ from those that the cluster has stored."""
    differences = {}
    for name, value in wanted.items():
        if name in DURATIONS:
            is_same = seconds(value) == seconds(stored.get(name, 0))
        else:
            is_same = value == stored.get(name)
        if not is_same:
            differences[name] = value
    return differences


def checked(params: dict[str, object], holdfast: bool) -> dict[str, object]:
    """Return the autopilot settings that the task gives.

    Raises RaftError for 0 or less where the server would ignore that value.
    """
    names = ("cleanup_dead_servers", *DURATIONS, *NUMBERS)
    wanted = {name: params[name] for name in names if params[name] is not None}
    for name in (*DURATIONS, *NUMBERS):
        if holdfast and name == "min_quorum" and params[name] == 0:
            continue
        if name in wanted and seconds(wanted[name]) <= 0:
            raise RaftError(f"{name} must be more than 0; the server takes 0 for 'not given' and keeps its old value")
    return wanted


def check(configuration: dict[str, object]) -> None:
    """Raise RaftError if `cleanup_dead_servers` is on with a quorum or threshold so low that servers reject it."""
    if not configuration.get("cleanup_dead_servers"):
        return
    if int(str(configuration.get("min_quorum") or 0)) < LOWEST_MIN_QUORUM:
        raise RaftError(f"cleanup_dead_servers needs a min_quorum of at least {LOWEST_MIN_QUORUM}; nothing was changed")
    threshold = configuration.get("dead_server_last_contact_threshold")
    if threshold is not None and seconds(threshold) < MIN_DEAD_THRESHOLD_S:
        raise RaftError(
            "with cleanup_dead_servers, dead_server_last_contact_threshold must be at least 1m; nothing was changed"
        )


def run(module: AnsibleModule) -> dict[str, object]:
    leader = module_base.cluster_of(module).leader()
    wanted = checked(module.params, holdfast=not module.params["min_quorum"] and is_holdfast(leader))
    before = dict(leader.get(f"{RAFT}/autopilot/configuration").data)
    updates = differing(wanted, before)
    after = {**before, **updates}
    if updates:
        check(after)
    if updates and module.check_mode:
        capabilities.check(leader, {f"{RAFT}/autopilot/configuration": capabilities.UPDATE})
    if updates and not module.check_mode:
        leader.put(f"{RAFT}/autopilot/configuration", updates)
        progress.record("wrote the autopilot configuration")
        after = dict(leader.get(f"{RAFT}/autopilot/configuration").data)
        missed = differing(updates, after)
        if missed:
            raise RaftError(
                f"{leader.url} accepted the autopilot configuration but did not change {', '.join(sorted(missed))}"
            )
    return {**module_base.changes(before, after), "configuration": after}


def main() -> None:
    durations = {name: {"type": "str"} for name in DURATIONS}
    options: module_base.Spec = {
        **durations,
        "cleanup_dead_servers": {"type": "bool"},
        "min_quorum": {"type": "int"},
        "max_trailing_logs": {"type": "int"},
    }
    module = module_base.api_module(options)
    module_base.run(module, run, assumed={"configuration": {}})


if __name__ == "__main__":
    main()
