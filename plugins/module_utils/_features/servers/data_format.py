# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks for settings that holdfast servers support only after their upgrade is finished."""

from __future__ import annotations

import contextlib

from ..._base.errors import Forbidden, NotFound, Refused
from ..._cluster.session import RAFT
from ..._http.client import Client
from .work import UNCHANGED

SEAL_AND_AUDIT_FORMAT = 3  # the first holdfast data format that supports auto-unseal and audit devices


def check_audit(leader: Client) -> None:
    """Raise Refused if audit devices cannot be configured yet, because the cluster's upgrade is unfinished.

    A server with audit devices would stay sealed until the upgrade is finished.
    """
    try:
        _check_finished(leader, "holdfast_audit", "would not audit")
    except Forbidden:
        raise Refused(
            f"holdfast_audit needs a token that may read {RAFT}/upgrade, to check that the upgrade is finished; "
            f"{UNCHANGED}. Run the playbook policies, which adds this permission to the policy holdfast-members"
        ) from None


def check_auto_unseal(leader: Client) -> None:
    """Raise Refused for a seal migration during an unfinished upgrade.

    If the token may not check this, the first restarted server rejects the migration instead.
    """
    with contextlib.suppress(Forbidden):
        _check_finished(leader, "holdfast_seal", "has only unseal keys")


def _check_finished(leader: Client, variable: str, because: str) -> None:
    try:
        data_format = int(leader.get(f"{RAFT}/upgrade").data["format"])
    except NotFound:
        data_format = 0
    if data_format < SEAL_AND_AUDIT_FORMAT:
        raise Refused(
            f"{variable} has to wait until the upgrade is finished, since an earlier version {because}; {UNCHANGED}. "
            "Leave it out, run the playbook upgrade with holdfast_finish_upgrade=true, and then set it"
        )
