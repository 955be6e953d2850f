# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The token that a run itself uses: it is kept alive, and must outlive a restore. Private to holdfast.raft.

Both need what the policy C(default) allows. A token without it, or one that is refused, is left to what it is used for.
"""

from __future__ import annotations

import contextlib
import time
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ApiError, Forbidden, Refused, Unreachable


def renew(client: Client) -> None:
    """Renews a periodic token of C(client) that has spent half of its period, so that one that is used now and then never ends."""
    about = _about(client)
    if about.get("renewable") and 2 * _number(about, "ttl") < _period(about):
        with contextlib.suppress(ApiError, Unreachable):
            client.put("auth/token/renew-self", {})


def check_outlives(client: Client, path: str, made: int) -> None:
    """Raises Refused when the token is not valid in the state of the snapshot C(path), which was made at C(made) (Unix time; 0: unknown):
    it came later, or its renewals did and it had ended by now without them."""
    about = _about(client) if made else {}
    if about.get("type") == "batch":
        return  # stored nowhere
    created, period = _number(about, "creation_time"), _period(about)
    if created > made:
        reason = f"was made at {_text(created)}, after this snapshot ({_text(made)})"
    elif period and made + period < time.time():
        reason = f"had to be renewed since this snapshot ({_text(made)})"
    else:
        return
    raise Refused(
        f"the token of this run {reason}: the data in {path} do not know it, and nobody could go back with it. Nothing was sent. Give an "
        "older one, such as the root token (in the playbook restore: holdfast_token_file). If somebody has one that is valid there, set "
        "force (holdfast_force=true)"
    )


def is_known(client: Client) -> bool:
    """Whether the cluster knows the token of C(client), to be asked when it was refused something: a policy may have done that. Only a
    refusal says that it does not, not a server that fails or is silent."""
    try:
        client.get("auth/token/lookup-self")
    except Forbidden:
        return False
    except (ApiError, Unreachable):
        return True
    return True


def _about(client: Client) -> t.Mapping[str, t.Any]:
    try:
        return client.get("auth/token/lookup-self").data if client.settings.token else {}
    except (ApiError, Unreachable):
        return {}


def _period(about: t.Mapping[str, t.Any]) -> int:
    """The seconds that a renewal gives; 0 for a token that ends whatever is done. The server may give less than the period."""
    period = _number(about, "period")
    return min(period, _number(about, "creation_ttl") or period)


def _number(about: t.Mapping[str, t.Any], name: str) -> int:
    value = about.get(name)
    return int(value) if isinstance(value, (int, float)) else 0


def _text(moment: int) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(moment))
