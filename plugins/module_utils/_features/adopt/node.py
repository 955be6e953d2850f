# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The node during an adoption, and while one is undone. Both use the restart and the rollback of any other node.

The stage of a host follows from its unit file and its process, so an interrupted run can be repeated.
"""

from __future__ import annotations

import typing as t

from ..._base import hcl, versions
from ..._base.errors import NothingChanged, RaftError, Refused
from ..._base.results import Adoption, Inspection, Stage
from ..._host import changes, facts
from ..._host.checks import conflicts
from ..._host.configuration import unit_file
from ..._host.configuration.settings import read_environment
from ..._host.installation.install_binary import CopiedProgram
from ..._host.installation.installer import Server
from ..._host.node import host_setup, uninstall
from ..._host.node.instance import Instance
from ..._host.node.lifecycle import Node
from ..._host.node.switch import Switch
from ..._host.node.wanted import Wanted
from ..._host.service import replaced_unit
from ..._host.service.managers import Start, Systemd
from . import comparison
from .drop_ins import DropIns
from .old_server import OldServer
from .setup import Setup


class _TransferredService(Systemd):
    """A unit whose drop-ins apply only while it is the old one."""

    @property
    def altered(self) -> bool:
        return False


def _drop_ins(instance: Instance) -> DropIns:
    return DropIns(instance.paths, t.cast(Systemd, instance.service).drop_ins)


def _restore_old_unit(instance: Instance) -> bool:
    """Put the old unit back, and return whether there is one. Its drop-ins follow, so that ours never has them."""
    has_old_unit = replaced_unit.restore(instance.paths)
    if has_old_unit:
        _drop_ins(instance).restore()
    return has_old_unit


class _AdoptingSwitch(Switch):
    """The switch from another tool's unit to ours."""

    def _back_up(self, texts: t.Mapping[str, str]) -> None:
        """Do nothing, because writing our unit records the old one."""

    def _prepare_restart(self, start: Start, texts: t.Mapping[str, str]) -> None:
        self.write_change(texts)
        self._instance.process.check(start)

    def write(self, texts: t.Mapping[str, str]) -> None:
        """Replace the drop-ins first, so that our unit never starts with them."""
        instance = self._instance
        if not instance.changes.dry:
            replaced_unit.save(instance.paths, instance.service.unit)
            _drop_ins(instance).replace(replaced_unit.origin(instance.paths))
        super().write(texts)

    def restart(self, start: Start, texts: t.Mapping[str, str]) -> None:
        super().restart(start, texts)
        if not self._instance.service.enabled:
            self._instance.service.start(start)

    def restore(self) -> bool:
        has_old_unit = _restore_old_unit(self._instance)
        host_setup.remove_logrotate_file(self._instance)
        return has_old_unit


class _ReturningSwitch(Switch):
    """The switch back to the unit from before the adoption."""

    def _back_up(self, texts: t.Mapping[str, str]) -> None:
        files = [*_drop_ins(self._instance).changed_files(), self._instance.paths.unit_file]
        changes.keep(self._instance.paths.kept, files, self._instance.backup_id)

    def _prepare_restart(self, start: Start, texts: t.Mapping[str, str]) -> None:
        if not _restore_old_unit(self._instance):
            raise RaftError(f"the record of its old unit is missing from {self._instance.paths.before_adoption}")


class _TransferredNode(Node):
    """A node that changes between another tool's unit and ours."""

    def __init__(self, instance: Instance) -> None:
        super().__init__(instance)
        if not self.instance.systemd:
            raise Refused("only a server that systemd runs can be adopted. Nothing was changed")
        instance.service = _TransferredService(instance.module, instance.paths)
        self._stage = self._find_stage()
        self._old: OldServer | None = None

    def _find_stage(self) -> Stage:
        has_our_unit = conflicts.is_managed_unit(facts.text_of(self.instance.paths.unit_file))
        digest = self.instance.service.running()
        if not has_our_unit:
            lacks_drop_ins = replaced_unit.origin(self.instance.paths) and _drop_ins(self.instance).changed_files()
            return "switching" if digest or lacks_drop_ins else "old"
        if not replaced_unit.origin(self.instance.paths):
            return "managed"
        return "switching" if digest == "" else "adopted"

    def _installer(self) -> Server:
        has_release_file = self.instance.options["_given"]["release"][3]
        return super()._installer() if has_release_file else CopiedProgram(self.instance.module, self.instance.prefix)

    def _setup(self, configuration: str, environment: t.Mapping[str, str]) -> Setup:
        """Return the settings of a server that our unit runs."""
        setup = Setup.of(self.instance.kind, hcl.read(configuration), environment)
        setup.unit = {name: " ".join(values) for name, values in unit_file.unit_settings(self.instance.options).items()}
        setup.unit.update(User=self.instance.account, Group=self.instance.group())
        return setup

    def _read_old(self, report: Adoption, version: str) -> OldServer | None:
        """Read the old server, whose program must have `version`. Add the obstacles to the report."""
        file, text = replaced_unit.read(self.instance.paths, self.instance.service.unit)
        drop_ins = _drop_ins(self.instance)
        # A drop-in from after the adoption applies to both units, so it makes no difference between them.
        originals = drop_ins.replaced_originals(file) if self._stage == "adopted" else drop_ins.originals(file)
        try:
            self._old = OldServer.read(file, text, originals)
        except RaftError as exc:
            report["obstacles"].append(str(exc))
            return None
        wanted = versions.parse(version)
        if not wanted or (self._old.setup.product, self._old.version) != (self.instance.kind, wanted.published):
            report["obstacles"].append(
                f"its old program {self._old.program} is {self._old.setup.product.name} {self._old.version}, and must "
                f"be {self.instance.kind.name} {version}"
            )
        return self._old

    def _unchanged(self, report: Adoption, change: str = "") -> Inspection:
        """Return the result for a server that keeps its unit. `change` names the switch that it has completed."""
        inspection = self.instance.inspect()
        if not inspection["running"] and not report["obstacles"] and inspection["has_data"]:
            self.instance.changes.do("start", self.instance.service.again)
        return {**inspection, "restart": False, "change": change, "adoption": report}

    def _refuse(self, report: Adoption) -> None:
        """Raise Refused for an obstacle that has appeared since the plan. The plan lists those of all hosts."""
        if report["obstacles"] and not self.instance.changes.dry:
            raise Refused(f"this server keeps its unit, because {'; '.join(report['obstacles'])}")


class AdoptingNode(_TransferredNode):
    """A node whose restart replaces another tool's unit. Its rollback always restores that unit."""

    switch_class = _AdoptingSwitch

    def present(self, switch: bool, always: bool = False, starts: bool = True) -> Inspection:
        report = Adoption(stage=self._stage, obstacles=[], differences=[], outdated=False)
        start, texts, *_rest = Wanted.of(self.instance, self.version.home)
        if self._stage == "managed":
            return self._unchanged(report)
        if self._stage == "adopted":
            report["outdated"] = self.instance.service.running() not in (None, start.digest)
            return self._unchanged(report, "adopt")
        if old := self._read_old(report, self.instance.options["_given"]["version"]):
            wanted = self._setup(texts[self.instance.paths.configuration], unit_file.variables(self.instance.options))
            report["differences"] = comparison.differences(old.with_unknown_directives(), old.without_ignored(wanted))
            report["obstacles"] += old.obstacles() + _drop_ins(self.instance).obstacles(old.files[0])
            if self._stage == "old":
                report["obstacles"] += old.process_obstacles(self.instance.service.pid)
        self._refuse(report)
        try:
            inspection = super().present(switch, always, starts)
        except Refused as exc:
            if not self.instance.changes.dry:
                raise
            report["obstacles"].append(exc.reason if isinstance(exc, NothingChanged) else str(exc))
            return self._unchanged(report)
        # Every file is new, so only the settings tell what changes.
        self.instance.changes.diff = comparison.as_diff(report["differences"]) if switch or always else []
        return {**inspection, "change": "adopt", "pending_diff": [], "adoption": report}

    def previous(self) -> Inspection:
        if self._stage in ("adopted", "switching"):
            self.instance.changes.do("back", self._switch.roll_back)
        return self.instance.inspect()

    def _conflict(self) -> str:
        return ""  # The unit, the data and the ports are those of the old server.

    def _installed_texts(self, texts: t.Mapping[str, str]) -> t.Mapping[str, str]:
        return texts  # The comparison proves that the seal and the audit devices stay the same.

    def _previous_version(self) -> str:
        return self.version.name

    def _archive(self) -> str:
        is_copied = isinstance(self.version.installer, CopiedProgram)
        if is_copied and self._old and self.instance.options["_given"].get("supervisor"):
            return self._old.program
        return super()._archive()


class ReturningNode(_TransferredNode):
    """A node whose restart restores the unit from before its adoption. Once that runs, our files are removed."""

    switch_class = _ReturningSwitch

    def present(self, switch: bool, always: bool = False, starts: bool = True) -> Inspection:
        report = Adoption(stage=self._stage, obstacles=[], differences=[], outdated=False)
        if self._stage == "old" and not replaced_unit.is_foreign(self.instance.service.unit):
            report["obstacles"].append(f"it has no unit {self.instance.paths.unit}. Take it out of the inventory")
        elif self._stage == "old":
            uninstall.check_stopped(self.instance)
            if _drop_ins(self.instance).changed_files():
                self.instance.changes.do("drop-ins", _drop_ins(self.instance).restore)
            host_setup.remove_logrotate_file(self.instance)
            uninstall.remove_installation(self.instance)
        if self._stage in ("old", "managed"):
            return self._unchanged(report)
        version = self._previous_version().partition("-")[2] or self.instance.options["_given"]["version"]
        if old := self._read_old(report, version):
            environment = read_environment([self.instance.paths.environment])
            installed = self._setup(facts.text_of(self.instance.paths.configuration), environment)
            report["differences"] = comparison.differences(old.without_ignored(installed), old.setup)
            report["obstacles"] += old.configuration.obstacles + _drop_ins(self.instance).conflicts()
        self._refuse(report)
        if not (always or switch):
            return {**self._unchanged(report, "undo"), "restart": True}
        inspection = self.instance.inspect()
        start = Wanted.of(self.instance, self.version.home).start
        self.instance.changes.do("restart", lambda: self._switch.restart(start, {}))
        return {**inspection, "restart": False, "change": "undo", "adoption": report}

    def _previous_version(self) -> str:
        return facts.Installed.below(self.instance.prefix).current
