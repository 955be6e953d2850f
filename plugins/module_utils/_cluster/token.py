# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Renewal of the API token that a module uses, and a check that this token is still valid after a snapshot restore.

Both need permissions from the `default` policy. They are skipped if the token lacks them or is rejected.
"""

from __future__ import annotations

import contextlib
import time
import typing as t

from .._base import overrides
from .._base.errors import ApiError, Forbidden, NotFound, Refused, Unreachable
from .._base.products import HOLDFAST, kind_of
from .._http.client import Client


def renew(client: Client) -> None:
    """Renew a periodic token after half of its period, so that regular use keeps it from expiring."""
    token_info = _lookup_self(client)
    if token_info.get("renewable") and 2 * _number(token_info, "ttl") < _period(token_info):
        with contextlib.suppress(ApiError, Unreachable):
            client.put("auth/token/renew-self", {})


def time_left(client: Client) -> int | None:
    """Return the seconds until the token expires, or None if it is periodic or never expires. Raise RaftError."""
    try:
        token_info = client.get("auth/token/lookup-self").data
    except NotFound:
        return None
    if _period(token_info):
        return None
    return _number(token_info, "ttl") or None


def check_survives_restore(client: Client, path: str, made: int) -> None:
    """Raise Refused if the client's token would be invalid after restoring the snapshot `path`.

    `made` is the snapshot's Unix time, or 0 if unknown. The token would be invalid if it was created after the
    snapshot, or would have expired without the renewals since then.
    """
    token_info = _lookup_self(client) if made else {}
    if token_info.get("type") == "batch" and kind_of(client.get("sys/seal-status").body) != HOLDFAST:
        return  # Batch tokens are not stored. On holdfast, they need a record that the snapshot may lack.
    created = _number(token_info, "creation_time")
    period = _period(token_info)
    if created > made:
        reason = f"was made at {_timestamp(created)}, after this snapshot ({_timestamp(made)})"
    elif period and made + period < time.time():
        reason = f"had to be renewed since this snapshot ({_timestamp(made)})"
    else:
        return
    raise Refused(
        f"the token of this run {reason}, so it would be invalid after restoring {path} and could not undo the "
        "restore. Nothing was sent. Use an older token, such as the root token (in the playbook restore: "
        "holdfast_token_file). If someone has a token that is valid in the snapshot, set allow_newer_token (with "
        f"raft_dump: force; in the playbook: {overrides.NEWER_TOKEN.setting})"
    )


def is_known(client: Client) -> bool:
    """Return whether the cluster recognises the client's token. This tells an invalid token from a missing permission.

    Only a 403 counts as unrecognised. A server error or a missing response does not.
    """
    try:
        client.get("auth/token/lookup-self")
    except Forbidden:
        return False
    except (ApiError, Unreachable):
        return True
    return True


def _lookup_self(client: Client) -> t.Mapping[str, t.Any]:
    try:
        return client.get("auth/token/lookup-self").data if client.settings.token else {}
    except (ApiError, Unreachable):
        return {}


def _period(token_info: t.Mapping[str, t.Any]) -> int:
    """Return the seconds that a renewal grants, or 0 for a token that is not periodic.

    The server may grant less than the period.
    """
    period = _number(token_info, "period")
    return min(period, _number(token_info, "creation_ttl") or period)


def _number(token_info: t.Mapping[str, t.Any], name: str) -> int:
    value = token_info.get(name)
    return int(value) if isinstance(value, (int, float)) else 0


def _timestamp(moment: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(moment))
