# SPDX-License-Identifier: GPL-3.0-or-later
"""The parts that a release needs, and the nights on which all others run."""

from __future__ import annotations

import typing as t
import zlib

from tools.gates import parts
from tools.gates.parts import Part

TURNS = range(1, 8)  # The days of the week.


class Row(t.NamedTuple):
    """The part that runs a playbook on each product."""

    holdfast: str | None
    openbao: str
    vault: str


PLAYBOOKS = {
    "adopt": Row(None, "hosts/adopt_openbao", "hosts/adopt_vault"),  # It adopts only OpenBao and Vault.
    "build": Row("hosts/maintenance", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "clean": Row("hosts/backups", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "configure": Row("hosts/awx_routine", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "decommission": Row("plays/cores", "hosts/awx_members@openbao", "hosts/life@vault"),
    "drill": Row("hosts/backups", "hosts/backups_vault@openbao", "hosts/backups_vault@vault"),
    "export_config": Row("hosts/awx_routine", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "grow": Row("hosts/backups", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "migrate": Row("hosts/awx_members@openbao", "hosts/migrate@openbao", "hosts/migrate@openbao"),
    "policies": Row("hosts/awx_routine", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "rebuild": Row("hosts/backups", "hosts/backups_vault@openbao", "hosts/backups_vault@vault"),
    "recover_quorum": Row("hosts/quorum", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "recover_secrets": Row("hosts/awx_routine", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "rekey": Row("hosts/backups", "hosts/backups_vault@openbao", "hosts/backups_vault@vault"),
    "renew_certificates": Row("hosts/awx_routine", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "restore": Row("hosts/previous_release", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "rolling_restart": Row("hosts/maintenance", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "rotate_certificates": Row("hosts/maintenance", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "seal": Row("hosts/backups", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "shrink": Row("hosts/backups", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "snapshot": Row("hosts/awx_routine", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "snapshot_schedule": Row("hosts/backups", "hosts/backups_vault@openbao", "hosts/backups_vault@vault"),
    "status": Row("hosts/backups", "hosts/backups_vault@openbao", "hosts/backups_vault@vault"),
    "unseal": Row("hosts/maintenance", "hosts/new_vault@openbao", "hosts/new_vault@vault"),
    "upgrade": Row("hosts/previous_release", "hosts/life@openbao", "hosts/life@vault"),
}
PACKAGING = ("licences", "ee", "importer", "site", "sanity/artefact", "plays/installation")
LINTERS = ("ansible-lint", "sanity/checkout")
PLATFORMS = (f"core/{parts.CORES[0]}", f"core/{parts.CORES[-1]}", "units", "integration", "molecule", "pythons")
MANUAL = ("demo/raft", "demo/ha_storage", "plays/documented_commands", "plays/behaviour")
FAULTS = ("plays/interrupted", "hosts/surroundings", "sim/1-250")
SECRETS = ("hosts/leaks",)
# The parts whose subject is raft_bootstrap, raft_join, raft_peer or raft_snapshot, unless they repeat CI.
MAIN_MODULES = (
    "plays/joining",
    "plays/stored_keys",
    "plays/users_playbook",
    "live/foreign_snapshots@openbao",
    "live/foreign_snapshots@vault",
    "live/members@openbao",
    "live/members@vault",
    "live/module_examples@openbao",
    "live/module_examples@vault",
    "live/modules@openbao",
    "live/readme@openbao",
    "live/readme@vault",
    "live/restore_warnings@openbao",
    "live/restored_roles@openbao",
    "live/restored_roles@vault",
    "live/restored_standbys@openbao",
    "live/restored_standbys@vault",
    "live/running_original@openbao",
    "live/running_original@vault",
    "live/shared_storage@openbao",
    "live/stored_keys@openbao",
    "live/stored_keys@vault",
    "hosts/own_playbook_vault@openbao",
    "hosts/own_playbook_vault@vault",
)
# The parts whose subject is build, grow, shrink or restore.
MAIN_PLAYBOOKS = (
    "plays/day_two",
    "plays/end_to_end",
    "plays/failing_leader",
    "plays/first_cluster",
    "plays/local_clusters",
    "plays/missing_hosts",
    "plays/operators_mistakes",
    "plays/pipeline",
    "plays/postgresql_storage",
    "plays/restore_play",
    "plays/second_controller",
    "plays/server_ownership",
    "plays/size",
    "plays/static_seal",
    "plays/stored_snapshots",
    "plays/switching",
    "plays/tour",
    "plays/two_clusters",
    "plays/two_controllers",
    "plays/version_snapshot",
    "live/failing_leader@openbao",
    "live/missed_restore@openbao",
    "live/missed_restore@vault",
    "live/new_cluster@openbao",
    "live/new_cluster@vault",
    "live/pipeline@openbao",
    "live/pipeline@vault",
    "live/slow_follower@openbao",
    "live/slow_follower@vault",
    "live/stored_snapshots@openbao",
    "live/stored_snapshots@vault",
    "hosts/logins_only",
    "hosts/logins_only_vault@openbao",
    "hosts/own_repository",
    "hosts/own_repository_vault@openbao",
    "hosts/own_repository_vault@vault",
    "hosts/second_controller",
    "hosts/upgrade",
)


def release_names() -> list[str]:
    """Return the names of the parts that a release needs."""
    cells = [name for row in PLAYBOOKS.values() for name in row if name]
    names = [*PACKAGING, *LINTERS, *PLATFORMS, *MANUAL, *FAULTS, *SECRETS, *MAIN_MODULES, *MAIN_PLAYBOOKS, *cells]
    return list(dict.fromkeys(names))


def of_turn(turn: int) -> list[Part]:
    """Return one night's share of the other parts. A part's turn depends only on its name."""
    names = release_names()
    others = [part for part in parts.select([], parts.GATES) if part.names.isdisjoint(names)]
    return [part for part in others if TURNS[zlib.crc32(part.name.encode()) % len(TURNS)] == turn]
