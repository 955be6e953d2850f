# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Renewal of the API token that a module uses, and a check that this token is still valid after a snapshot restore.

Both need permissions from the `default` policy. They are skipped if the token lacks them or is rejected.
"""

from __future__ import annotations

import contextlib
import dataclasses
import time
import typing as t

from ansible.module_utils.common.warnings import warn

from .._base import overrides
from .._base.errors import ApiError, Forbidden, NotFound, Refused, Unreachable
from .._base.products import HOLDFAST, kind_of
from .._http.client import Client

RENEWAL_TIMEOUT_S = 3.0  # A leader that has just lost its quorum answers no write.
MAX_BATCH_TTL_S = 900
ENDED = (
    "this cluster does not know that token: it has expired, is used up, was revoked, or is another cluster's. Give "
    "another one (token_file; for playbooks holdfast_token_file or BAO_TOKEN)"
)


def renew(client: Client) -> None:
    """Renew the token if that is possible and due, and ignore a failure.

    Unless it is near its maximum TTL, it then has at least nine tenths of its lifetime left, and so has its copy in the
    next snapshot.
    """
    token_info = _lookup_self(client)
    if not _is_renewal_due(token_info, client.settings.check_mode):
        return
    timeout = min(client.settings.timeout, RENEWAL_TIMEOUT_S)
    impatient = dataclasses.replace(client.settings, timeout=timeout, deadline=0.0)
    with contextlib.suppress(ApiError, Unreachable):
        Client(client.url, impatient).put("auth/token/renew-self", {})


def _is_renewal_due(token_info: t.Mapping[str, t.Any], check_mode: bool) -> bool:
    """Return whether a tenth of a renewable token's lifetime has passed. Check mode waits for half of it.

    A renewal is a write, after which the snapshot of an idle cluster differs from the last one.
    """
    lifetime = _lifetime(token_info)
    if not lifetime or not token_info.get("renewable"):
        return False
    pause = lifetime / 2 if check_mode else lifetime / 10
    since_renewal = time.time() - _number(token_info, "last_renewal_time")
    if abs(since_renewal) < pause:  # Near its maximum TTL, a token gets less than its lifetime.
        return False
    return lifetime - _number(token_info, "ttl") >= pause


def renewable_accessor(client: Client) -> str:
    """Return the accessor of the client's token if the run may renew it, or else an empty string."""
    token_info = _lookup_self(client)
    return str(token_info.get("accessor", "")) if token_info.get("renewable") else ""


def time_left(client: Client) -> int | None:
    """Return the seconds until the token expires, if it is in the last quarter of its lifetime. Raise RaftError.

    Call `renew` first. A token that is meant to last for minutes is not about to expire while it is new.
    """
    try:
        token_info = client.get("auth/token/lookup-self").data
    except NotFound:
        return None
    ttl = _number(token_info, "ttl")
    return ttl if 0 < ttl < _lifetime(token_info) / 4 else None


def is_fresh(client: Client) -> bool:
    """Return whether the token has unlimited uses, and at least half of its lifetime left. Raise RaftError."""
    token_info = client.get("auth/token/lookup-self").data
    return not _number(token_info, "num_uses") and _number(token_info, "ttl") >= _lifetime(token_info) / 2


def is_from_login(client: Client) -> bool:
    """Return whether an auth method has issued the token, so that its owner can get another in the same way."""
    return _is_from_login(_lookup_self(client))


def _is_from_login(token_info: t.Mapping[str, t.Any]) -> bool:
    path = str(token_info.get("path", ""))
    return path.startswith("auth/") and not path.startswith("auth/token/")


def restricted_kind(client: Client) -> str:
    """Return the kind of the client's token if that creates no tokens, whatever its policies allow, or else ""."""
    token_info = _lookup_self(client)
    if token_info.get("type") == "batch":
        return "a batch token"
    return "a token with a limited number of uses" if _number(token_info, "num_uses") else ""


def create_for_restore(client: Client, seconds: float) -> str:
    """Return a batch token with the policies of the client's token, or "" if it may create none.

    No server stores it, so it outlasts a restore of the cluster's own data. Nobody can revoke it, so it is short-lived.
    """
    token_info = _lookup_self(client)
    policies = [*(token_info.get("policies") or ()), *(token_info.get("identity_policies") or ())]
    if not policies or "root" in policies:
        return ""
    request = {"type": "batch", "policies": policies, "ttl": f"{int(min(seconds, MAX_BATCH_TTL_S))}s"}
    try:
        return str((client.put("auth/token/create-orphan", request).body.get("auth") or {}).get("client_token", ""))
    except ApiError:
        return ""


def check_survives_restore(client: Client, path: str, made: int) -> None:
    """Raise Refused if the client's token would be invalid after restoring the snapshot `path`.

    `made` is the snapshot's Unix time, or 0 if unknown. The token would be invalid if it was created after the
    snapshot, or would have expired without the renewals since then. Warn if it depends on the last renewal before the
    snapshot, whose time no server reports.
    """
    token_info = _lookup_self(client)
    if token_info.get("type") == "batch" and kind_of(client.get("sys/seal-status").body) != HOLDFAST:
        return  # Batch tokens are not stored. On holdfast, they need a record that the snapshot may lack.
    created = _number(token_info, "creation_time")
    # No server shows a period that comes from a token role. A renewal shows that the token depends on one.
    was_renewed = _number(token_info, "last_renewal_time") > made
    period = _lifetime(token_info) if was_renewed or _number(token_info, "period") else 0
    now = time.time()
    if made and created > made:
        reason = f"was made at {_timestamp(created)}, after this snapshot ({_timestamp(made)})"
    elif made and period and made + period < now:
        reason = f"had to be renewed since this snapshot ({_timestamp(made)})"
    else:
        if period and created + period < now:
            warn(_expiry_warning(path, int(now) - period, _is_from_login(token_info)))
        return
    raise Refused(
        f"the token of this run {reason}, so it would be invalid after restoring {path} and could not undo the "
        "restore. Nothing was sent. Use an older token (in the playbook restore: holdfast_token_file, or the token of "
        "a login). If someone can log in afterwards, or has a token of the snapshot, set allow_newer_token (with "
        f"raft_dump: force; in the playbook: {overrides.NEWER_TOKEN.setting})",
        overrides.NEWER_TOKEN.symptom,
    )


def _expiry_warning(path: str, needed_renewal: int, can_log_in: bool) -> str:
    remedy = (
        "Have a root token ready that the snapshot knows, or the unseal or recovery keys to generate one: see "
        '"If you have no token left" in docs/operate/tokens-and-policies.md'
    )
    if can_log_in:
        remedy = "Otherwise you must log in again afterwards"
    return (
        f"the token of this run may have expired in {path}. It works after the restore only if it was renewed between "
        f"{_timestamp(needed_renewal)} and that snapshot. The playbooks renew it once a tenth of its lifetime has "
        f"passed, but the schedule does not. {remedy}"
    )


def is_known(client: Client) -> bool:
    """Return whether the cluster recognises the client's token. This tells an invalid token from a missing permission.

    Every valid token may ask for help, whatever its policies. Only a 403 counts as unrecognised. A server error or a
    missing response does not.
    """
    try:
        client.get("auth/token/lookup-self?help=1")
    except Forbidden:
        return False
    except (ApiError, Unreachable):
        return True
    return True


def has_ended(error: Forbidden) -> bool:
    """Return whether a request was denied because the cluster does not know its token, and not by a policy."""
    sender = error.sender
    if sender is None or not sender.settings.token:
        return False
    return not is_known(Client(sender.url, sender.settings))


def _lookup_self(client: Client) -> t.Mapping[str, t.Any]:
    try:
        return client.get("auth/token/lookup-self").data if client.settings.token else {}
    except (ApiError, Unreachable):
        return {}


def _lifetime(token_info: t.Mapping[str, t.Any]) -> int:
    """Return the seconds that the token was created for, which a renewal grants again, or 0 if it never expires.

    The server may grant a periodic token less than its period.
    """
    limits = (_number(token_info, "period"), _number(token_info, "creation_ttl"))
    return min(filter(None, limits), default=0)


def _number(token_info: t.Mapping[str, t.Any], name: str) -> int:
    value = token_info.get(name)
    return int(value) if isinstance(value, (int, float)) else 0


def _timestamp(moment: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(moment))
