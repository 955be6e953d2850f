# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks that a cluster has snapshots, and can restore a given one. Each raises Refused before anything is sent."""

from __future__ import annotations

import contextlib

from ..._base.errors import ApiError, Refused, Unreachable
from ..._base.products import HOLDFAST, OPENBAO, VAULT, Product, version_numbers
from ..._http.client import Client
from ..models import Node
from ..seal.unseal import SHAMIR
from ..session import Cluster
from .metadata import SnapshotContents

OTHER_KEY = (
    "{} was sealed with another key of {} than {} has, so no server could be unsealed with it, even with force; "
    "nothing was changed. Restore it into servers whose seal stanza names that cluster's key. If the playbook build "
    "generated that key, copy it to previous.seal.key in holdfast_secrets_dir, run the playbook build, and restore "
    "again"
)


def needs_conversion(source: Product | None, target: Product | None) -> bool:
    """Return whether `target` can read a snapshot of `source` only after a conversion."""
    if source is None or target is None or source == target:
        return False
    return (source, target) != (VAULT, OPENBAO)


def check_product(contents: SnapshotContents, url: str, target: Product | None) -> None:
    """Refuse a snapshot that the target product cannot read. Between products, only Vault to OpenBao works."""
    source = contents.product
    if source is None:
        raise Refused(
            f"{contents.path} cannot be identified as a snapshot of holdfast, OpenBao or Vault: it has no mount table. "
            "Nothing was sent; use a snapshot that a running cluster has saved"
        )
    if target is None:
        raise Refused(
            f"{url} does not say whether it is holdfast, OpenBao or Vault. Nothing was sent; check it with the "
            "playbook status"
        )
    if not needs_conversion(source, target):
        return
    if target == HOLDFAST:
        raise Refused(
            f"{contents.path} is a snapshot of OpenBao or Vault, and {url} is a holdfast node, which does not read "
            "their layout: every token would be refused after it, for good. Nothing was sent; restore it into a "
            "cluster of OpenBao or Vault"
        )
    if source == HOLDFAST:
        raise Refused(
            f"{contents.path} is a snapshot of holdfast, and {url} is not a holdfast node: it would seal itself for "
            "good. Nothing was sent; restore it into a cluster of holdfast"
        )
    raise Refused(
        f"{contents.path} is a snapshot of OpenBao, and {url} is Vault, which cannot read its mount tables: every "
        "secrets engine and auth method would be lost. Nothing was sent; restore it into a cluster of OpenBao"
    )


def check_seal(contents: SnapshotContents, url: str, seal_type: str) -> None:
    """Refuse a snapshot with a different seal type, which no server could unseal.

    `seal_type` is the server's, or "" if unknown.
    """
    if seal_type and seal_type != contents.seal_type:
        needed = "no seal stanza" if contents.seal_type == SHAMIR else "the seal stanza of that cluster"
        raise Refused(
            f"{contents.path} is from a cluster with {_named(contents.seal_type)}, and {url} has {_named(seal_type)}: "
            "every server would seal itself, and none could be unsealed. Nothing was sent; restore it into new servers "
            f"whose configuration has {needed}"
        )


def check_place(contents: SnapshotContents, url: str, same_cluster: bool) -> None:
    """Refuse another OpenBao or Vault cluster's snapshot.

    Restoring it revokes that cluster's leases and rotates its passwords.

    A snapshot that does not identify its cluster is accepted.
    """
    if contents.origin and not same_cluster:
        raise Refused(
            f"{contents.path} is not known to come from the cluster that {url} belongs to. After the restore, this "
            "cluster would act as the original: within seconds it revokes the original's leases and changes its "
            "passwords, in the real databases and clouds. Nothing was sent. If the original cluster is gone, or these "
            "servers can reach neither it nor those systems, set take_over (in the playbook: holdfast_take_over=true)"
        )


def check_openbao_version(contents: SnapshotContents, version: str, override: str) -> None:
    """Refuse a snapshot of a later release series than `version`, with whose data no server might be able to lead."""
    newest = max(contents.versions, key=version_numbers, default="")
    if contents.product == OPENBAO and version and version_numbers(newest)[:2] > version_numbers(version)[:2]:
        raise Refused(
            f"{contents.path} has data that OpenBao {newest} has written, with which {version} may be unable to lead. "
            f"Nothing was changed. Set holdfast_release to {newest} or later, and upgrade a running cluster first. If "
            f"{version} has already served this data, set allow_older_version (in the playbooks: {override})"
        )


def version_warning(contents: SnapshotContents, server: Node) -> str:
    """Return a warning if a newer version of the server's product has written the snapshot's data, or ""."""
    if contents.product is None or contents.product.name != server.product or not server.version:
        return ""
    newest = max(contents.versions, key=version_numbers, default="")
    if version_numbers(newest) <= version_numbers(server.version):
        return ""
    return (
        f"{contents.path} has data that {server.product} {newest} has written, and {server.url} runs "
        f"{server.version}. An older version may misread it. Upgrade the servers to {newest} or later"
    )


def _named(seal_type: str) -> str:
    return "unseal keys" if seal_type == SHAMIR else f"the seal {seal_type}"


# Advice for each storage type that has no snapshot API.
INSTEAD = {
    "postgresql": "the playbooks snapshot and restore (module raft_dump) do it with pg_dump and pg_restore",
    "file": "copy the data directory of the stopped server instead",
}


def check_storage(cluster: Cluster) -> None:
    """Raise Refused unless the first server that responds uses Raft, the only storage with a snapshot API.

    Do nothing if none responds.
    """
    for url in cluster.urls:
        with contextlib.suppress(ApiError, Unreachable):
            status = Client(url, cluster.settings).get("sys/seal-status").body
            storage = str(status.get("storage_type") or "raft")
            if storage == "raft":
                return
            if storage not in INSTEAD:
                raise Refused(f"{url} has {storage} storage, of which there are no snapshots")
            raise Refused(
                f"{url} has its data in {storage} storage, not in Raft, so its API has no snapshots; nothing was "
                f"written or sent. Instead, {INSTEAD[storage]}"
            )
