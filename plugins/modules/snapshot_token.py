#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: snapshot_token
short_description: Internal. Create a token that may only save snapshots
description:
  - Internal. This is a step of the playbook C(holdfast.raft.snapshot_schedule).
  - Writes the policy C(holdfast-snapshot), enables the KV mount C(holdfast/) for the record of the scheduled snapshots,
    and creates a periodic orphan token with only that policy.
  - If the task's token may not do that, the new token comes from the token role C(holdfast-snapshot).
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
    description:
      - V(created) needs O(host) and O(policy). V(checked) fails if C(holdfast/snapshot) is your own secret.
      - V(role) is private. It writes the token role C(holdfast-snapshot), and only warns if the server refuses.
      - V(permitted) is private. It returns RV(obstacle), and changes nothing.
    type: str
    choices: [created, checked, role, permitted]
    default: created
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
client_token:
  description: The new token. It is empty in check mode.
  returned: success
  type: str
  sample: s.0123456789abcdefghijklmn
grants_role:
  description: Whether the policy C(holdfast-members) is to allow the use of the token role.
  returned: with O(state=role)
  type: bool
  sample: true
obstacle:
  description: The reason why the task's token could not create a job's token, or an empty string.
  returned: with O(state=permitted)
  type: str
  sample: ""
"""

import contextlib
import typing as t
from http import HTTPStatus

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import server_texts
from ..module_utils._base.errors import ApiError, Forbidden, NotFound, RaftError, Refused
from ..module_utils._base.waiter import Waiter
from ..module_utils._cluster import capabilities, module_base
from ..module_utils._cluster.backup import record
from ..module_utils._features.configure.entries import POLICIES, Configuration, Entry
from ..module_utils._features.configure.namespaces import Namespace
from ..module_utils._features.snapshot import token_role
from ..module_utils._http.client import Client

POLICY = token_role.POLICY
PERIOD = f"{token_role.PERIOD_S}s"
CREATE_ORPHAN = "auth/token/create-orphan"
ADMINISTRATOR_NEEDS = {CREATE_ORPHAN: capabilities.SUDO, "sys/mounts": ("read",), f"{POLICIES}/{POLICY}": ("read",)}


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
    job.check_permissions()
    if not check_mode:
        job.write()
    return [change.diff() for change in changes]


def has_users_secret(leader: Client) -> bool:
    """Return whether the path of the job's record holds something else. A denied request counts as no."""
    with contextlib.suppress(Forbidden, NotFound):
        return not record.Record.parse(leader.get(record.PATH).data).is_ours
    return False


def provide_role(module: AnsibleModule, leader: Client) -> dict[str, t.Any]:
    """Write the token role. If the server refuses, only warn, and leave the permission to use it as it is."""
    try:
        changed = token_role.write(leader, module.check_mode)
    except (ApiError, Refused) as exc:
        if isinstance(exc, Forbidden):
            remedy = f"with a token that may read and write {token_role.PATH}"
        else:
            remedy = "once the servers have token roles, which holdfast has after a finished upgrade"
        module_base.warn(
            module,
            f"the token role {POLICY} was not written ({exc}). Without it, the snapshot job of a new host needs an "
            f"administrator's token. Run the playbook holdfast.raft.policies again {remedy}",
        )
        return {"changed": False, "client_token": "", "grants_role": token_role.is_granted(leader)}
    return {"changed": changed, "client_token": "", "grants_role": True}


def find_obstacle(module: AnsibleModule, leader: Client) -> str:
    """Return why the run's token could not create a job's token, or "" if no reason is known."""
    if obstacle := token_role.kind_obstacle(leader):
        return obstacle
    with contextlib.suppress(Forbidden):
        capabilities.check(leader, ADMINISTRATOR_NEEDS)
        return ""
    try:
        token_role.check_usable(leader)
    except (Forbidden, Refused) as exc:
        return describe_obstacle(module, exc)
    return ""


def describe_obstacle(module: AnsibleModule, error: RaftError) -> str:
    """Return the reason, the source of the run's token and the remedy."""
    return (
        f"the token of this run may not create the job's token ({error}{module_base.token_source(module)}). Run the "
        "playbook holdfast.raft.snapshot_schedule with an administrator's token. Once that token has also run "
        "holdfast.raft.policies, the policy holdfast-members is enough for new hosts"
    )


def create_as_administrator(module: AnsibleModule, leader: Client, display_name: str) -> dict[str, t.Any]:
    """Put the mount and the policy in place, and create a token that depends on no role."""
    policy = module.params["policy"]
    try:
        diff = prepare(leader, policy, module.check_mode)
    except ApiError as exc:
        if not exc.says(server_texts.PATH_IN_USE):
            raise
        # Another host's task has enabled the mount meanwhile.
        diff = prepare(leader, policy, module.check_mode)
    token = ""
    if not module.check_mode:
        wanted = {"policies": [POLICY], "no_default_policy": True, "period": PERIOD, "display_name": display_name}
        token = leader.put(CREATE_ORPHAN, wanted).body["auth"]["client_token"]
    return {"changed": True, "client_token": token, "diff": diff}


def run(module: AnsibleModule) -> dict[str, t.Any]:
    params = module.params
    leader = module_base.cluster_of(module).leader()
    if params["state"] == "checked":
        if has_users_secret(leader):
            raise Refused(
                f"{record.PATH} is a secret of your own, and the policies holdfast-status and holdfast-snapshot would "
                "give access to it, because scheduled snapshots keep their record there. Nothing was changed. Move it"
            )
        return {"changed": False, "client_token": ""}
    if params["state"] == "role":
        return provide_role(module, leader)
    if params["state"] == "permitted":
        return {"changed": False, "client_token": "", "obstacle": find_obstacle(module, leader)}
    if obstacle := token_role.kind_obstacle(leader):
        raise Refused(f"the snapshot job of {params['host']} needs a new token, and {obstacle}")
    display_name = f"snapshot-{params['host']}"
    with contextlib.suppress(Forbidden):
        return create_as_administrator(module, leader, display_name)
    try:
        token_role.check_usable(leader)
        token = "" if module.check_mode else token_role.create_token(leader, display_name)
    except (ApiError, Refused) as exc:
        if isinstance(exc, ApiError) and exc.status >= HTTPStatus.INTERNAL_SERVER_ERROR:
            raise
        obstacle = describe_obstacle(module, exc)
        raise RaftError(f"the snapshot job of {params['host']} needs a new token, and {obstacle}") from exc
    return {"changed": True, "client_token": token, "diff": []}


def main() -> None:
    options: module_base.Spec = {
        "host": {"type": "str"},
        "policy": {"type": "str"},
        "state": {"type": "str", "choices": ["created", "checked", "role", "permitted"], "default": "created"},
    }
    module = module_base.api_module(options, required_if=[("state", "created", ("host", "policy"))])
    module_base.run(module, run)


if __name__ == "__main__":
    main()
