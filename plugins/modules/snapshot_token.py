#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: snapshot_token
short_description: Internal. Create a token that may only save snapshots
version_added: 0.3.0
description:
  - Internal. This is a step of the playbook C(holdfast.raft.snapshot_schedule).
  - Writes the policy C(holdfast-snapshot), enables the KV mount C(holdfast/) for the record of the scheduled snapshots,
    and creates a periodic orphan token with only that policy.
  - M(holdfast.raft.snapshot_job) calls this module. Every call creates a new token and returns it, so use C(no_log).
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  host:
    description: The host that will use the token. It becomes part of the token's display name.
    type: str
  policy:
    description: The rules of the policy C(holdfast-snapshot).
    type: str
  state:
    description: V(created) needs O(host) and O(policy). V(checked) only warns if C(holdfast/) is a mount of your own.
    type: str
    choices: [created, checked]
    default: created
    version_added: 0.4.0
seealso:
  - module: holdfast.raft.snapshot_job
"""

EXAMPLES = r"""
- name: Create a token for a backup program
  holdfast.raft.snapshot_token:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    host: backup1
    policy: "{{ lookup('ansible.builtin.file', 'snapshot.hcl') }}"
  register: created
  no_log: true
  delegate_to: localhost
"""

RETURN = r"""
client_token:
  description: The new token. It is empty in check mode.
  returned: success
  type: str
  sample: s.0123456789abcdefghijklmn
"""

import contextlib
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import kv
from ..module_utils._base.errors import ApiError, Forbidden, NotFound, RaftError, Refused
from ..module_utils._base.waiter import Waiter
from ..module_utils._cluster import module_base
from ..module_utils._cluster.backup import record
from ..module_utils._features.configure.entries import POLICIES, Configuration, Entry
from ..module_utils._features.configure.namespaces import Namespace
from ..module_utils._http.client import Client

POLICY = "holdfast-snapshot"
PERIOD = "768h"


def prepare(leader: Client, policy: str, check_mode: bool) -> list[dict[str, str]]:
    """Put the mount and the policy in place, and return the diff."""
    mount = Entry(f"sys/mounts/{record.MOUNT}", {"type": "kv-v1"})
    job = Namespace(leader, Waiter(0), Configuration([mount, Entry(f"{POLICIES}/{POLICY}", {"policy": policy})]))
    try:
        changes = job.plan()
    except Refused as exc:
        raise RaftError(
            f"scheduled snapshots need the path {record.MOUNT}/ for a KV version 1 mount. Move the mount that is there"
        ) from exc
    if not check_mode:
        job.write()
    return [change.diff() for change in changes]


def is_users_mount(leader: Client) -> bool:
    """Return whether the mount for the job's record exists and holds something else. A denied request counts as no."""
    with contextlib.suppress(Forbidden, NotFound):
        mount = leader.get("sys/mounts").data.get(f"{record.MOUNT}/")
        if mount is None:
            return False
        if mount["type"] not in kv.ENGINES or kv.version(mount) != 1:
            return True
        keys = leader.get(f"{record.MOUNT}/?list=true").data["keys"]
        paths = [f"{record.MOUNT}/{key}" for key in keys]
        if paths != [record.PATH]:
            return True
        return not record.Record.parse(leader.get(record.PATH).data).is_ours
    return False


def run(module: AnsibleModule) -> dict[str, t.Any]:
    params = module.params
    leader = module_base.cluster_of(module).leader()
    if params["state"] == "checked":
        if is_users_mount(leader):
            module.warn(
                f"{record.MOUNT}/ is a mount of your own, and the policies holdfast-status and holdfast-snapshot give "
                f"access to {record.PATH}, where scheduled snapshots keep their record. Move your mount, or keep no "
                "secret at that path"
            )
        return {"changed": False, "client_token": ""}
    wanted = {
        "policies": [POLICY],
        "no_default_policy": True,
        "period": PERIOD,
        "display_name": f"snapshot-{params['host']}",
    }
    try:
        try:
            diff = prepare(leader, params["policy"], module.check_mode)
        except ApiError as exc:
            if not exc.says("already in use"):
                raise
            # Another host's task has enabled the mount meanwhile.
            diff = prepare(leader, params["policy"], module.check_mode)
        token = ""
        if not module.check_mode:
            token = leader.put("auth/token/create-orphan", wanted).body["auth"]["client_token"]
    except Forbidden as exc:
        raise RaftError(
            f"the snapshot job of {params['host']} needs a new token, and the token of this run may not create it "
            f"({exc}). Run the playbook holdfast.raft.snapshot_schedule with an administrator's token"
        ) from exc
    return {"changed": True, "client_token": token, "diff": diff}


def main() -> None:
    options: module_base.Spec = {
        "host": {"type": "str"},
        "policy": {"type": "str"},
        "state": {"type": "str", "choices": ["created", "checked"], "default": "created"},
    }
    module = module_base.api_module(options, required_if=[("state", "created", ("host", "policy"))])
    module_base.run(module, run)


if __name__ == "__main__":
    main()
