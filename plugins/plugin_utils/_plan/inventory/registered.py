# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The results that the playbooks' tasks register for the plan."""

from __future__ import annotations

import dataclasses
import typing as t

from ....module_utils._base.results import HostInfo, Inspection
from .values import Variables


@dataclasses.dataclass(frozen=True)
class Registered:
    """The registered results of one host. A result lacks the module's keys if its task has not run there."""

    hostvars: Variables

    @property
    def inspection(self) -> Inspection:
        """Return the last result of holdfast_node."""
        return t.cast(Inspection, self._result("_holdfast_node_seen"))

    @property
    def host_info(self) -> HostInfo:
        """Return the result of raft_host_info."""
        return t.cast(HostInfo, self._result("_hf_host"))

    @property
    def unit(self) -> Variables:
        """Return the state of an unmanaged server's systemd unit."""
        return self._result("_hf_unit")

    @property
    def old_server(self) -> Variables:
        """Return the result of adoption_info, which has secrets."""
        return self._result("_hf_old_server")

    @property
    def data(self) -> Variables:
        """Return the result of raft_data before the first change."""
        return self._result("_hf_data")

    @property
    def data_after_stop(self) -> Variables:
        """Return the result of raft_data after the server was stopped."""
        return self._result("_hf_stopped")

    @property
    def data_after_start(self) -> Variables:
        """Return the result of raft_data after the server was started."""
        return self._result("_hf_started")

    @property
    def firewall(self) -> Variables:
        """Return the result of firewall_rules."""
        return self._result("_hf_firewall")

    @property
    def connections(self) -> Variables:
        """Return the result of port_check's connections to the other hosts."""
        return self._result("_hf_connected")

    @property
    def listener(self) -> Variables:
        """Return the result of port_check's temporary listener."""
        return self._result("_hf_listened")

    @property
    def removed_schedule(self) -> Variables:
        """Return the result of removing the snapshot job."""
        return self._result("_hf_unscheduled")

    @property
    def has_other_changes(self) -> bool:
        """Return whether a build has changed firewall rules, audit devices, API objects or the snapshot job."""
        return self.has_changed("_hf_firewall", "_hf_pruned", "_hf_audited", "_hf_configured", "_hf_job")

    def has_changed(self, *names: str) -> bool:
        """Return whether one of the results with these names reports a change."""
        return any(self._result(name).get("changed") for name in names)

    @property
    def outcome(self) -> Variables:
        """Return the result of the step that reports a snapshot or a restore."""
        return self._result("_hf_outcome")

    @property
    def summary(self) -> Variables:
        """Return the result of the step show."""
        return self._result("_hf_summary")

    @property
    def failure(self) -> Variables:
        """Return the result of the task that is being rescued."""
        return self._result("ansible_failed_result")

    def _result(self, name: str) -> Variables:
        return self.hostvars.get(name) or {}
