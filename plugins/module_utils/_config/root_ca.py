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
    return prefix if table.get(prefix, {}).get("type") == "pki" and SIMILAR.fullmatch(entry.path[len(prefix) :]) else ""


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
    for reference, about in ((read(f"{mount}issuers/", "?list=true") or {}).get("key_info") or {}).items():
        path = f"{mount}issuer/{reference}/json"
        try:
            certificate = x509.load_all((read(path, "") or {}).get("certificate", "").encode())[0]
            actual = {"issuer_name": about.get("issuer_name") or "", "common_name": x509.common_name(certificate)}
        except ValueError as exc:
            raise RaftError(f"the certificate in {path} cannot be read: {exc}") from None
        changes.append(
            Change(
                entry, actual, [name for name, value in actual.items() if str(entry.data.get(name) or value) != value]
            )
        )
    return min(changes, key=lambda change: len(change.fields), default=Change(entry, None))
