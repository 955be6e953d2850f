# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Proves that unseal keys, recovery keys and a static seal key belong to a running cluster."""

from __future__ import annotations

import contextlib
import io
import tarfile
import typing as t
import zlib

from ansible_collections.holdfast.raft.plugins.module_utils._client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._contents import Contents
from ansible_collections.holdfast.raft.plugins.module_utils._errors import ArchiveError, Forbidden, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._rekey import Rekey
from ansible_collections.holdfast.raft.plugins.module_utils._secrets import share_bytes
from ansible_collections.holdfast.raft.plugins.module_utils._servers import has_auto_unseal, rekey_path
from ansible_collections.holdfast.raft.plugins.module_utils._session import RAFT

MOST = 8 << 20  # bytes of a snapshot; what is looked for is among its first records, which are sorted by name


class _Enough(Exception):
    """Ends a download."""


class Proof(t.NamedTuple):
    """The result for one kind of key. `reason` says why a key is unproven."""

    status: t.Literal["proven", "wrong", "unproven"]
    reason: str = ""


class Proofs(t.NamedTuple):
    """The results for a cluster. `shares` is about its unseal keys or, under an automatic seal, its recovery keys."""

    shares: Proof
    seal_key: Proof
    seal_type: str
    seal_key_id: str


def prove_keys(leader: Client, shares: t.Sequence[str], seal_key: bytes = b"", may_begin_rekey: bool = False) -> Proofs:
    """Try the keys on the first records of a snapshot, which changes nothing.

    That cannot work for recovery keys without a static seal key, or without Raft storage. With `may_begin_rekey`, the shares are then
    given to a rekey that needs verification, which is cancelled before it takes effect.
    """
    seal = leader.get("sys/seal-status").body
    state = present_state(leader)
    unreadable = "the token may not read a snapshot, or the storage has none"
    of_seal = Proof("unproven", unreadable if seal_key else "no seal key was given")
    if state is not None and seal_key and state.seal_type == "static":
        of_seal = _proof(state.opens_with_seal_key(seal_key))
    usable = list({share_bytes(share): share for share in shares if share_bytes(share)}.values())
    needed = int(seal.get("t") or 1)
    if len(usable) < needed:
        of_shares = Proof("unproven", f"{len(usable)} readable keys are here, and {needed} are needed")
    elif state is not None and (accepted := state.accepts(usable, seal_key)) is not None:
        of_shares = _proof(accepted)
    elif may_begin_rekey:
        of_shares = _by_rekey(Rekey(leader, rekey_path(seal), has_auto_unseal(seal)), usable)
    else:
        of_shares = Proof("unproven", unreadable if state is None else "only a rekey attempt could try them")
    return Proofs(of_shares, of_seal, state.seal_type if state else str(seal.get("type") or ""), state.seal_key_id if state else "")


def present_state(leader: Client) -> Contents | None:
    """Return the seal's records from the beginning of a snapshot, or None if they cannot be read."""
    start = _Start()
    with contextlib.suppress(_Enough, RaftError):
        leader.download(f"{RAFT}/snapshot", start.write)
    return start.contents()


def _proof(accepted: bool) -> Proof:
    return Proof("proven" if accepted else "wrong")


def _by_rekey(attempt: Rekey, shares: t.Sequence[str]) -> Proof:
    try:
        return Proof("unproven", "a rekey is in progress") if attempt.under_way() else _proof(attempt.takes(shares))
    except Forbidden:
        return Proof("unproven", "trying them needs a token with the policy holdfast-rekey")
    except RaftError as exc:
        return Proof("unproven", str(exc))


class _Start:
    """The first bytes of an archive, until they hold the sealed root key."""

    def __init__(self) -> None:
        self._inflate = zlib.decompressobj(31)
        self._plain = b""
        self._looked = 0

    def write(self, piece: bytes) -> None:
        with contextlib.suppress(zlib.error):  # what is no archive has no contents
            self._plain += self._inflate.decompress(piece)
        if len(self._plain) >= 2 * self._looked + 65536:
            self._looked = len(self._plain)
            if self.contents() is not None or len(self._plain) > MOST:
                raise _Enough

    def contents(self) -> Contents | None:
        """What these bytes say, None while the sealed root key is not among them."""
        found = Contents("the cluster")
        try:
            with tarfile.open(fileobj=io.BytesIO(self._plain), mode="r:") as tar:
                while (member := tar.next()) is not None:
                    if member.name == "state.bin":
                        found.feed(self._plain[member.offset_data : member.offset_data + member.size])
                        break
        except (tarfile.TarError, ArchiveError):
            return None
        return found if found.provable else None
