# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The entry that generates a PKI mount's root CA. Its path cannot be read, so the mount's issuers stand for it."""

from __future__ import annotations

import re
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._config import mounts
from ansible_collections.holdfast.raft.plugins.module_utils._config.change import Change
from ansible_collections.holdfast.raft.plugins.module_utils._config.entries import Entry, Fields
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._pki import x509

PATH = "root/generate/internal"
SIMILAR = re.compile(r"(root/(generate|rotate)|issuers/generate/root)/[^/]+")


def mount_of(entry: Entry, table: mounts.Table) -> str:
    """Return the mount in which an entry generates a root CA, or "" for any other entry."""
    prefix = mounts.containing(table, entry.path)
    is_pki = table.get(prefix, {}).get("type") == "pki"
    if is_pki and SIMILAR.fullmatch(entry.path[len(prefix) :]):
        return prefix
    return ""


def check(entry: Entry, mount: str) -> None:
    """Raise RaftError if the entry cannot be applied."""
    x509.require_library()
    if entry.path != mount + PATH:
        raise RaftError(
            f"{entry.path} is an action and not an object; declare {mount}{PATH}, which keeps the key in the cluster"
        )
    if not entry.present:
        raise RaftError(f"{entry.path} cannot be absent; to delete a CA, give {mount}issuer/NAME state: absent")


def compare(read: t.Callable[[str, str], Fields | None], entry: Entry, mount: str) -> Change:
    """Compare the entry's names with those of the most similar issuer. `read` takes a path and a query.

    The CA is missing only if the mount has no issuer at all, so that a changed name generates no other one.
    """
    changes = []
    listing = read(f"{mount}issuers/", "?list=true") or {}
    issuers = listing.get("key_info") or {}
    for reference, issuer in issuers.items():
        path = f"{mount}issuer/{reference}/json"
        try:
            response = read(path, "") or {}
            certificate = x509.load_all(response.get("certificate", "").encode())[0]
            actual = {"issuer_name": issuer.get("issuer_name") or "", "common_name": x509.common_name(certificate)}
        except ValueError as exc:
            raise RaftError(f"the certificate in {path} cannot be read: {exc}") from None
        differing = [name for name, value in actual.items() if str(entry.data.get(name) or value) != value]
        changes.append(Change(entry, actual, differing))
    return min(changes, key=lambda change: len(change.fields), default=Change(entry, None))
