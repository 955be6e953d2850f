# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The supported products, and the differences between them that matter to the collection. This module does no I/O."""

from __future__ import annotations

import dataclasses
import re
import typing as t


@dataclasses.dataclass(frozen=True)
class Product:
    """One server product.

    - `program`: the name of its executable in a release file.
    - `check`: the arguments that validate a configuration.
    - `check_failure`: the words with which that command rejects a configuration, if its exit status also depends on
      other checks.
    - `settings`: top-level settings that its configuration gets, unless the user gives a setting of the same name.
    - `reloaded`: the server and listener settings that it can reload without a restart.
    - `seals_standbys`: whether sys/seal can work on every server, and not only on the leader.
    - `leaves_sealed`: whether a removed server seals itself. Otherwise it keeps serving its old data.
    - `declares_audit`: whether audit devices are declared in its configuration instead of through the API.
    - `rekey`: the API paths for replacing the unseal keys and the recovery keys.
    - `oldest`: the oldest version with which the playbooks can build a cluster.
    """

    name: str
    program: str
    check: tuple[str, ...]
    check_failure: str = ""
    settings: t.Mapping[str, t.Any] = dataclasses.field(default_factory=dict, hash=False)
    reloaded: tuple[str, ...] = ("custom_response_headers",)
    seals_standbys: bool = True
    leaves_sealed: bool = True
    has_non_voters: bool = True
    declares_audit: bool = True
    rekey: tuple[str, str] = ("sys/rotate/root", "sys/rotate/recovery")
    oldest: tuple[int, ...] = ()

    @property
    def word(self) -> str:
        """Return the name that a new installation uses for its unit, account, directories and configuration file."""
        return self.name.lower()


# OpenBao and Vault serve Prometheus only with this block. They drop a series that was not updated within the retention
# time, and update some only every ten minutes or at an election. Without disable_hostname, the names of gauges would
# contain the host's name.
TELEMETRY = {"prometheus_retention_time": "24h", "disable_hostname": True}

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
OPENBAO = Product(
    "OpenBao",
    "bao",
    check=("operator", "validate-config"),
    settings={"telemetry": TELEMETRY},
    leaves_sealed=False,
    oldest=(2, 4),
)
VAULT = Product(
    "Vault",
    "vault",
    check=("operator", "diagnose", "-skip=Check Storage", "-skip=storage"),
    check_failure="Could not parse configuration",
    settings={"disable_mlock": True, "telemetry": TELEMETRY},
    reloaded=("custom_response_headers", "enable_unauthenticated_access"),
    seals_standbys=False,
    has_non_voters=False,
    declares_audit=False,
    rekey=("sys/rekey", "sys/rekey-recovery-key"),
    oldest=(1, 10),  # the first with sys/ha-status
)
KINDS = {kind.name: kind for kind in (HOLDFAST, OPENBAO, VAULT)}
# The playbooks that also work with servers that this collection did not install.
UNMANAGED_PLAYBOOKS = (
    "status, unseal, seal, rekey, snapshot, restore, drill, policies, configure, export_config, snapshot_schedule, "
    "recover_secrets, recover_quorum, shrink and rolling_restart"
)


def version_numbers(version: str) -> tuple[int, ...]:
    """Return major, minor and patch version, for comparisons."""
    return tuple(int(number) for number in re.findall(r"\d+", version)[:3])


def version_of(status: t.Mapping[str, t.Any]) -> str:
    """Return a server's own version, given its seal status or its health.

    holdfast puts an API level before it, as in `1.19.2+holdfast.0.10.0`. Up to 0.9.0, it did not.
    """
    return str(status.get("version") or "").rpartition("+holdfast.")[2]


def kind_of(seal: t.Mapping[str, t.Any]) -> Product | None:
    """Identify a server by its seal status. Return None if the response is not that of a secret store."""
    if "sealed" not in seal:
        return None
    if "commit_date" in seal:  # holdfast, and OpenBao since 2.6
        return HOLDFAST if "removed_from_cluster" in seal else OPENBAO
    version = version_of(seal)
    if "removed_from_cluster" in seal or "+ent" in version or not (2, 0) <= version_numbers(version) < (2, 6):
        return VAULT
    # Vault 2 reports removed_from_cluster only with Raft. With other storage it looks like OpenBao 2.0 to 2.3, whose
    # API is the same.
    if seal.get("storage_type") == "raft" or version_numbers(version) >= (2, 4):
        return OPENBAO
    return VAULT


def rekey_path(seal: t.Mapping[str, t.Any]) -> str:
    """Return the path below which a server replaces its unseal keys or recovery keys, given its seal status."""
    before_2_4 = "commit_date" not in seal and version_numbers(version_of(seal)) < (2, 4)
    product = kind_of(seal)
    if before_2_4 or product is None:
        product = VAULT
    unseal_path, recovery_path = product.rekey
    return recovery_path if has_auto_unseal(seal) else unseal_path


def has_auto_unseal(seal: t.Mapping[str, t.Any]) -> bool:
    """Return True if the seal status is that of a server with recovery keys."""
    return bool(seal.get("recovery_seal") or seal.get("type") != "shamir")
