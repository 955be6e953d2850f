# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The results that the playbooks' tasks register for the plan."""

from __future__ import annotations

import dataclasses
import typing as t

from ....module_utils._base.results import HostInfo, Inspection
from .values import Variables

T = t.TypeVar("T")


@dataclasses.dataclass
class _Result(t.Generic[T]):
    """An attribute of Registered that reads the variable `name` only when it is used."""

    name: str

    def __get__(self, registered: Registered, _owner: type) -> T:
        return t.cast(T, registered.result(self.name) if registered else self)


@dataclasses.dataclass(frozen=True)
class Registered:
    """The registered results of one host. A result lacks the module's keys if its task has not run there."""

    hostvars: Variables

    inspection = _Result[Inspection]("_holdfast_node_seen")  # the last result of holdfast_node
    host_info = _Result[HostInfo]("_hf_host")  # the result of raft_host_info
    successor_info = _Result[HostInfo]("_hf_successor")  # the same, if it has run only for what a leader needs
    unit = _Result[Variables]("_hf_unit")  # the state of an unmanaged server's systemd unit
    program = _Result[Variables]("_hf_program")  # the result of program_check for such a server
    old_server = _Result[Variables]("_hf_old_server")  # the result of adoption_info, which has secrets
    data = _Result[Variables]("_hf_data")  # the result of raft_data before the first change
    data_after_stop = _Result[Variables]("_hf_stopped")  # the result of raft_data after the server was stopped
    data_after_start = _Result[Variables]("_hf_started")  # the result of raft_data after the server was started
    firewall = _Result[Variables]("_hf_firewall")  # the result of firewall_rules
    connections = _Result[Variables]("_hf_connected")  # the result of port_check's connections to the other hosts
    listener = _Result[Variables]("_hf_listened")  # the result of port_check's temporary listener
    login = _Result[Variables]("_hf_reached")  # the result of the first login to a host that leaves
    wipe_failure = _Result[Variables]("_hf_wipe_failure")  # the error of a task on such a host
    removed_schedule = _Result[Variables]("_hf_unscheduled")  # the result of removing the snapshot job
    snapshots = _Result[Variables]("_hf_listed")  # the result of snapshot_list
    outcome = _Result[Variables]("_hf_outcome")  # the result of the step that reports a snapshot or a restore
    summary = _Result[Variables]("_hf_summary")  # the result of the step show
    key_proof = _Result[Variables]("_hf_key_proof")  # the result of the step prove_keys
    failure = _Result[Variables]("ansible_failed_result")  # the result of the task that is being rescued

    @property
    def is_up_to_date(self) -> bool:
        """Return whether the inspection found the host's server running, with nothing to change."""
        inspection = self.inspection
        return bool(inspection.get("running")) and not (inspection.get("planned") or inspection.get("restart"))

    def has_changed(self, *names: str) -> bool:
        """Return whether one of the results with these names reports a change."""
        return any(self.result(name).get("changed") for name in names)

    def result(self, name: str) -> Variables:
        return self.hostvars.get(name) or {}
