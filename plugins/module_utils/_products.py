# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The kinds of servers, and what the collection has to know of their differences. Pure. Private to holdfast.raft."""

from __future__ import annotations

import dataclasses
import re
import typing as t


@dataclasses.dataclass(frozen=True)
class Product:
    """One kind of server. C(program) is its command line, which a release file holds.

    C(check): the words with which that judges a configuration; none where it cannot. C(settings): what a configuration of it needs.
    C(reloaded): the settings, of the server and its listener, that a running process takes up when it is told to reload.
    C(seals_standbys): sys/seal works at every server, not only at the leader. C(leaves_sealed): a server that was removed from its
    cluster seals itself; others go on answering from the data that they had. C(declares_audit): its configuration names its audit devices;
    those of others are made by the API. C(rekey): below which path the unseal shares are replaced, and below which the recovery shares.
    C(oldest): the oldest version with which the playbooks can build a cluster.
    """

    name: str
    program: str
    check: tuple[str, ...] = ()
    settings: tuple[tuple[str, t.Any], ...] = ()
    reloaded: tuple[str, ...] = ("custom_response_headers",)
    seals_standbys: bool = True
    leaves_sealed: bool = True
    has_non_voters: bool = True
    declares_audit: bool = True
    rekey: tuple[str, str] = ("sys/rotate/root", "sys/rotate/recovery")
    oldest: tuple[int, ...] = ()

    @property
    def word(self) -> str:
        """What unit, account, directories and configuration of a new installation are called."""
        return self.name.lower()


HOLDFAST = Product(
    "holdfast",
    "holdfast",
    check=("server", "-check"),
    reloaded=(
        "default_lease_ttl",
        "max_lease_ttl",
        "custom_response_headers",
        "disable_unauthed_generate_root_endpoints",
        "disable_unauthed_rekey_endpoints",
    ),
)
OPENBAO = Product("OpenBao", "bao", check=("operator", "validate-config"), leaves_sealed=False, oldest=(2, 4))
VAULT = Product(
    "Vault",
    "vault",
    settings=(("disable_mlock", True),),
    seals_standbys=False,
    has_non_voters=False,
    declares_audit=False,
    rekey=("sys/rekey", "sys/rekey-recovery-key"),
    oldest=(1, 10),  # the first with sys/ha-status
)
KINDS = {kind.name: kind for kind in (HOLDFAST, OPENBAO, VAULT)}
# The playbooks that work with servers that somebody else has installed.
FOR_OTHERS = "status, unseal, seal, rekey, snapshot, restore, policies, shrink and rolling_restart"


def version_numbers(version: str) -> tuple[int, ...]:
    """Return major, minor and patch version, for comparisons."""
    return tuple(int(number) for number in re.findall(r"\d+", version)[:3])


def kind_of(seal: t.Mapping[str, t.Any]) -> Product | None:
    """Identify a server by its seal status. Return None if the response is not that of a secret store."""
    if "sealed" not in seal:
        return None
    if "commit_date" in seal:  # holdfast, and OpenBao since 2.6
        return HOLDFAST if "removed_from_cluster" in seal else OPENBAO
    version = str(seal.get("version") or "")
    if "removed_from_cluster" in seal or "+ent" in version or not (2, 0) <= version_numbers(version) < (2, 6):
        return VAULT
    # Vault 2 has removed_from_cluster only with Raft. With other storage, it cannot be told from OpenBao 2.0 to 2.3, which has its API.
    return OPENBAO if seal.get("storage_type") == "raft" or version_numbers(version) >= (2, 4) else VAULT


def rekey_path(seal: t.Mapping[str, t.Any]) -> str:
    """Return the path below which a server replaces its unseal keys or recovery keys, given its seal status."""
    before_2_4 = "commit_date" not in seal and version_numbers(str(seal.get("version") or "")) < (2, 4)
    return (VAULT if before_2_4 else kind_of(seal) or VAULT).rekey[has_auto_unseal(seal)]


def has_auto_unseal(seal: t.Mapping[str, t.Any]) -> bool:
    """Return True if the seal status is that of a server with recovery keys."""
    return bool(seal.get("recovery_seal") or seal.get("type") != "shamir")
