# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The options and the result of a key verification, which raft_keys_info and raft_info share."""

from __future__ import annotations

import os
import typing as t

from ..._base.errors import KeyStoreError
from ..._http.client import Client
from .. import module_base
from ..seal.key_sources import seal_key_from_file
from .shares import Proof, prove_keys


def options() -> module_base.Spec:
    """Return the options that name the keys to verify."""
    return {
        **module_base.shares(),
        "seal_key_file": {"type": "path", "no_log": False},
        "previous_seal_key_file": {"type": "path", "no_log": False},
    }


def verify(module: module_base.Caller, leader: t.Callable[[], Client], may_begin_rekey: bool) -> dict[str, object]:
    """Try the keys that the module's options name on the cluster. A key that cannot be read is reported as unproven."""
    shares = []
    seal_keys = []
    unread = {}
    try:
        shares = module_base.shares_of(module)
    except KeyStoreError as exc:
        unread["shares"] = Proof("unproven", str(exc))
    try:
        seal_keys = _read_seal_keys(module.params["seal_key_file"], module.params["previous_seal_key_file"])
    except KeyStoreError as exc:
        unread["seal_key"] = Proof("unproven", str(exc))
    proofs = prove_keys(leader(), shares, seal_keys, may_begin_rekey)
    return {
        "shares": unread.get("shares", proofs.shares)._asdict(),
        "seal_key": unread.get("seal_key", proofs.seal_key)._asdict(),
        "previous_seal_key_needed": proofs.seal_key_index > 0,
        "seal_type": proofs.seal_type,
        "seal_key_id": proofs.seal_key_id,
        "snapshot_error": proofs.snapshot_error,
        "snapshot_skipped": proofs.snapshot_skipped,
    }


def _read_seal_keys(current_file: str | None, previous_file: str | None) -> list[bytes]:
    """Return the current seal key, followed by the previous one if its file exists."""
    if not current_file:
        return []
    keys = [seal_key_from_file(current_file)]
    if previous_file and os.path.exists(previous_file):
        keys.append(seal_key_from_file(previous_file))
    return keys
