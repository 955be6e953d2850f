# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Checks of the options of holdfast_node against the host, before any change."""

from __future__ import annotations

import os
import typing as t

from ..._base.errors import NothingChanged, Refused
from ..._base.products import OPENBAO
from ..._base.results import Inspection
from .. import facts
from ..checks import audit
from ..checks.startup import startup_error
from ..configuration import rendering
from ..configuration.config_file import UNKNOWN_STORAGE, ConfigFile
from ..configuration.settings import read_environment
from ..service.product import check_kind
from .instance import Instance
from .wanted import digest_without_joins

DATABASE_VARIABLES = ("PG", "BAO_PG_", "VAULT_PG_")  # the beginnings of their names


def check_log_days(days: int) -> None:
    """Raise Refused for an invalid holdfast_node_audit_log_days."""
    if days < -1:
        raise Refused(
            "holdfast_node_audit_log_days must be a number of days, -1 to keep all, or 0 for no rotation. Nothing "
            "was changed"
        )


def check_request(instance: Instance, inspection: Inspection, find_conflict: t.Callable[[], str]) -> None:
    """Raise Refused, before any change, if the request cannot work or would harm other software."""
    options = instance.options
    check_log_days(options["audit_log_days"])
    if not instance.only_inspects:
        check_kind(instance.module.params, instance.kind)
    current = inspection["storage"]
    wanted_configuration = ConfigFile(rendering.configuration(options, instance.paths, []))
    wanted = wanted_configuration.storage
    if inspection["has_data"] and current not in ("", UNKNOWN_STORAGE, wanted):
        raise NothingChanged(
            f"holdfast_storage: this server's cluster has its data in {_describe_storage(current)}, and the "
            f"inventory says {_describe_storage(wanted)}. Data does not move from one storage to another: build a "
            "new cluster for that, under another name"
        )
    if instance.only_inspects:
        return
    error = (
        _storage_path_error(instance, wanted_configuration.data_dir)
        or find_conflict()
        or startup_error(options, instance.paths, instance.service.pid)
    )
    if error:
        raise NothingChanged(error)


def _storage_path_error(instance: Instance, wanted: str) -> str:
    """Return an error if the option storage_path would give an installed server another data directory, or ""."""
    installed = instance.installed_configuration().data_dir
    was_exact = os.path.basename(installed) != instance.options["instance"]
    if not installed or not (was_exact or instance.options["storage_path"]):
        return ""
    if os.path.realpath(installed) == os.path.realpath(wanted) or not facts.has_state(installed):
        return ""
    return (
        f"this server has its data in {installed}, and would start with {wanted}. Set "
        f"holdfast_node_storage_path to {installed}. To move the data, remove the server and add it again"
    )


def check_damage(instance: Instance, digest: str, has_data: bool) -> None:
    """Warn of an invalid configuration. Raise Refused if nothing shows that the server would keep its storage."""
    installed = instance.installed_configuration()
    lacks_storage = installed.items and not installed.storage
    if not installed.error and not lacks_storage:
        return
    damage = f"{instance.paths.configuration} is damaged ({installed.error or 'it has no storage'})"
    is_legible = installed.data_dir and installed.storage not in ("", UNKNOWN_STORAGE)
    last_start = instance.service.running() or facts.text_of(instance.service.files[0])
    is_unchanged = digest_without_joins(digest) in last_start
    had_database = any(name.startswith(DATABASE_VARIABLES) for name in read_environment([instance.paths.environment]))
    stays_in_raft = has_data and instance.options["storage"] == "raft" and not had_database
    if (has_data or last_start) and not (is_legible or is_unchanged or stays_in_raft or instance.only_inspects):
        raise NothingChanged(
            f"{damage}, so it is unknown whether the server would keep its storage. Correct the file, or first "
            "run with the settings and the version of the server's last start. If you are sure that the storage "
            "is the same, empty the file"
        )
    instance.module.warn(f"{damage}. Only its legible settings were compared with the new ones")


def audit_error(instance: Instance, added: t.Collection[str]) -> str:
    """Return the reason why OpenBao would start, but could not become the leader with its audit blocks, or ""."""
    if instance.kind != OPENBAO or instance.only_inspects:
        return ""
    error = audit.block_error(instance.options, added, instance.systemd and not instance.service.altered)
    return f"holdfast_audit: {error}" if error else ""


def _describe_storage(storage: str) -> str:
    kind, _blank, table = storage.partition(" ")
    return f"the table {table} of {kind}" if table else kind
