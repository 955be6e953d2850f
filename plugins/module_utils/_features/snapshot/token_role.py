# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The token role with which a run that has no administrator's token creates the token of a snapshot job."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.errors import Forbidden, NotFound, Refused
from ..._cluster import capabilities
from ..._cluster import token as api_token
from ..._cluster.backup import record
from ..._http.client import Client

POLICY = "holdfast-snapshot"
PERIOD_S = 768 * 3600
PATH = f"auth/token/roles/{POLICY}"
CREATE_PATH = f"auth/token/create/{POLICY}"
MEMBERS_POLICY_PATH = "sys/policies/acl/holdfast-members"
# A write keeps the fields that it omits, so the empty ones are listed too.
FIELDS: dict[str, t.Any] = {
    "allowed_policies": [POLICY],
    "allowed_policies_glob": [],
    "disallowed_policies": ["default"],
    "disallowed_policies_glob": [],
    "allowed_entity_aliases": [],
    "token_no_default_policy": True,
    "orphan": True,
    "renewable": True,
    "token_type": "service",
    "token_period": PERIOD_S,
    "token_explicit_max_ttl": 0,
    "token_num_uses": 0,
}
NO_MOUNT = f"the cluster has no mount {record.MOUNT}/ yet, which only an administrator can enable"


def differences(stored: t.Mapping[str, t.Any]) -> list[str]:
    """Return the fields in which a stored role is not as `write` leaves it."""
    return [name for name, value in FIELDS.items() if (stored.get(name) or None) != (value or None)]


def write(leader: Client, check_mode: bool) -> bool:
    """Write the role unless it is up to date, and return whether that is a change. Raise ApiError if it is refused."""
    try:
        stored = leader.get(PATH).data
    except NotFound as exc:
        if check_mode and exc.errors:  # Only a server without token roles adds a message.
            raise
        stored = {}
    if not differences(stored):
        return False
    if check_mode:
        capabilities.check(leader, {PATH: ("update",)})
    else:
        leader.put(PATH, FIELDS)
    return True


def is_granted(leader: Client) -> bool:
    """Return whether the stored policy holdfast-members has the rule for the role."""
    try:
        return f'"{CREATE_PATH}"' in leader.get(MEMBERS_POLICY_PATH).data["policy"]
    except (Forbidden, NotFound):
        return False


def kind_obstacle(leader: Client) -> str:
    """Return why no policy would let the run's token create a job's token, with the remedy, or else ""."""
    if kind := api_token.restricted_kind(leader):
        return (
            f"this run has {kind}, which cannot create tokens. Run the playbook holdfast.raft.snapshot_schedule with "
            "an ordinary service token, such as that of a login with token_type=service"
        )
    return ""


def check_usable(leader: Client) -> None:
    """Raise Forbidden or Refused if the role is known to be of no use to this token. This creates nothing."""
    capabilities.check(leader, {CREATE_PATH: ("update",)})
    try:
        leader.get(PATH)
    except Forbidden:
        pass  # holdfast-members may use the role only once it exists.
    except NotFound as exc:
        raise Refused(f"the cluster has no token role {POLICY}") from exc
    if lacks_mount(leader):
        raise Refused(NO_MOUNT)


def create_token(leader: Client, display_name: str) -> str:
    """Return a new token of the role. Raise ApiError or Refused if there is none with which a job would work."""
    token: str = leader.put(CREATE_PATH, {"display_name": display_name}).body["auth"]["client_token"]
    job = Client(leader.url, dataclasses.replace(leader.settings, token=token))
    if lacks_mount(job):
        job.put("auth/token/revoke-self", {})
        raise Refused(NO_MOUNT)
    return token


def lacks_mount(client: Client) -> bool:
    """Return whether the mount for the job's record is known to be missing."""
    try:
        client.get(record.PATH)
    except Forbidden:
        return False
    except NotFound as exc:
        return bool(exc.errors)  # Only a missing mount comes with a message.
    return False
