#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_tls
short_description: Rotate the CA of the cluster port on holdfast servers
version_added: 0.1.0
description:
  - The servers of a cluster authenticate each other with certificates from an internal CA. This module makes them
    create a new CA and new certificates, and waits until no server trusts the old CA. The servers do not restart, and
    stay connected.
  - The leader also starts a rotation automatically, one year before the CA expires. A rotation pauses while a server is
    down, and resumes when it returns.
  - This applies only to holdfast. OpenBao and Vault rotate these keys automatically, so the module does nothing there.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._wait
options:
  older_than:
    description: Rotate the CA only if it is at least this many days old.
    type: int
    default: 0
seealso:
  - module: holdfast.raft.holdfast_pki
    description: Manages the certificates of the API.
"""

EXAMPLES = r"""
- name: Rotate the keys of the cluster port once a month
  holdfast.raft.raft_tls:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    older_than: 30
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
authorities:
  description: The CAs that the servers now trust. Empty for OpenBao and Vault.
  returned: success
  type: list
  elements: dict
  contains:
    sha256:
      description: The fingerprint, in hexadecimal.
      type: str
      sample: 0f9a0a3c1d6a6a0c6bb1a9a3e1b7a2f6c1d2e3f405162738495a6b7c8d9e0f10
    not_before:
      description: The start of the validity period.
      type: str
      sample: "2026-12-01T09:00:00Z"
    not_after:
      description: When it expires.
      type: str
      sample: "2036-11-28T10:00:00Z"
"""

import datetime
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import progress
from ..module_utils._base.errors import NotFound, RaftError, TimedOut
from ..module_utils._cluster import module_base
from ..module_utils._cluster.session import RAFT, Cluster, authorised

PATH = f"{RAFT}/tls"


def due(state: t.Mapping[str, t.Any], days: int, now: datetime.datetime) -> bool:
    """Return whether the cluster port's newest CA is at least `days` old, or a rotation is in progress."""
    start_times = [authority["not_before"].replace("Z", "+00:00") for authority in state["authorities"]]
    newest = max(datetime.datetime.fromisoformat(text) for text in start_times)
    return bool(state["rotating"]) or now - newest >= datetime.timedelta(days=days)


def rotate(module: AnsibleModule) -> dict[str, object]:
    cluster = module_base.cluster_of(module)
    try:
        state: t.Mapping[str, t.Any] = cluster.leader().get(PATH).data
    except NotFound:
        return {"changed": False, "authorities": []}

    changed = due(state, module.params["older_than"], datetime.datetime.now(datetime.timezone.utc))
    if changed or module.check_mode:
        authorised(cluster.leader(), "update", "tls", certain=False)
    if changed and not module.check_mode:
        cluster.leader().put(PATH, {})
        progress.record("began the CA rotation")
        if module.params["wait"]:
            state = _finished(cluster, module)
    return {"changed": changed, "authorities": state["authorities"]}


def _finished(cluster: Cluster, module: AnsibleModule) -> t.Mapping[str, t.Any]:
    """Wait for the rotation to finish and return the TLS state.

    On timeout, raise RaftError that names the lagging servers.
    """
    behind: list[str] = []

    def read() -> t.Mapping[str, t.Any]:
        state: t.Mapping[str, t.Any] = cluster.leader().get(PATH).data
        behind[:] = state["waiting_for"]
        return state

    try:
        return module_base.waiter_of(module).until(
            read, lambda state: not state["rotating"], "the servers' new certificates", (RaftError,)
        )
    except TimedOut as exc:
        if not behind:
            raise
        raise RaftError(
            f"the CA rotation of the cluster port waits for {', '.join(behind)} to get the new CA and certificate. "
            "It continues automatically when every server is back, "
            "and both CAs are trusted until then"
        ) from exc


def main() -> None:
    options: module_base.Spec = {
        **module_base.waiting(),
        "older_than": {"type": "int", "default": 0},
    }
    module = module_base.api_module(options)
    module_base.run(module, rotate, assumed={"authorities": []})


if __name__ == "__main__":
    main()
