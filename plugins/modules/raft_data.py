#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_data
short_description: Read a server's Raft log from its disk, and recover it after quorum loss
version_added: 0.3.0
description:
  - Reads the end of the Raft log and the membership from the data directory of a holdfast, OpenBao or Vault server.
    This needs no keys and no quorum, and the server may be running.
  - The other states are the steps of the playbook C(holdfast.raft.recover_quorum) on one host. Use that playbook
    instead, because it chooses the right server and checks that the recovery is safe.
  - No data is deleted. Old data stays in a folder C(before-recovery-TIME) inside the data directory.
  - The module runs on the server's host and needs only Python's standard library.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._location
options:
  state:
    description:
      - V(read) changes nothing. It also tries to connect to the cluster port of each member.
      - V(stopped) stops the server and disables its service.
      - V(copied) copies the data of a stopped server, unless there is a copy of the same log.
      - V(moved) moves the data of a stopped server aside, so that the server starts empty.
      - V(recovered) makes a stopped server the only voter of its cluster. This needs the copy. OpenBao and Vault
        complete the change when they are unsealed.
      - V(started) starts the server and enables its service.
      - V(restarted) restarts the server with its present files. The playbook C(holdfast.raft.restore) uses it.
      - V(finished) records that the recovery is complete.
    type: str
    choices: [read, stopped, copied, moved, recovered, started, restarted, finished]
    default: read
  node_id:
    description: With O(state=recovered), the server's node ID.
    type: str
  address:
    description: With O(state=recovered), the cluster address of an OpenBao or Vault server, as C(HOST:PORT). holdfast
      uses the address in its configuration.
    type: str
  absent:
    description: With O(state=recovered), the node IDs of the old members that take no part in the recovery. They are
      kept in RV(recovery).
    type: list
    elements: str
    default: []
  history:
    description: Private. With O(state=recovered), the ID of the snapshots' new history. It is kept in RV(recovery).
    type: str
    default: ""
    version_added: 0.6.0
  ignore_quorum:
    description: With O(state=recovered), recover a holdfast server although a quorum of the old voters accepts
      connections.
    type: bool
    default: false
  audit_devices:
    description:
      - With O(state=read), audit devices by path that the running server must be able to use. Each has C(type) and
        C(options), and C(entry) with the entry of C(holdfast_audit) to suggest.
      - A write to each log file is tried with the server's account, in its mount namespace. Nothing is left behind.
    type: dict
    default: {}
seealso:
  - module: holdfast.raft.raft_info
  - module: holdfast.raft.raft_join
"""

EXAMPLES = r"""
- name: Read the Raft log of each Vault server
  holdfast.raft.raft_data:
    location:
      service: vault
  become: true
  register: data

- name: Show where the log ends
  ansible.builtin.debug:
    msg: "term {{ data.last_term }}, index {{ data.last_index }}"
"""

RETURN = r"""
data_dir:
  description: The data directory. Empty if no server is installed.
  returned: success
  type: str
  sample: /var/lib/holdfast/default
installed:
  description: Whether the host has a service that could be started.
  returned: success
  type: bool
  sample: true
running:
  description: Private. Whether the service runs, or is about to be restarted.
  returned: with O(state=read) or O(state=stopped)
  type: bool
  sample: true
node_id:
  description: The server's node ID, or an empty string if neither its environment, its configuration nor its data has
    one.
  returned: success
  type: str
  sample: vault1
cluster_addr:
  description: The setting C(cluster_addr) of the server's configuration, or an empty string if it is missing or a
    template.
  returned: success
  type: str
  sample: https://192.0.2.11:8201
cluster_name:
  description: The name of the cluster in the server's configuration.
  returned: success
  type: str
  sample: production
auto_unseal:
  description: Whether the server's configuration has a seal that unseals it without keys.
  returned: success
  type: bool
  sample: false
initializes_itself:
  description: Whether the server's configuration has an C(initialize) block, with which it founds a new cluster if it
    has no data.
  returned: success
  type: bool
  sample: false
  version_added: 0.4.0
audit_blocks:
  description: The audit devices in the server's configuration by path. The value of an option that may be a secret is
    replaced by its hash.
  returned: success
  type: dict
  sample: {file/: {type: file, description: "",
    options: {file_path: /var/log/openbao-audit/requests.log}, local: false}}
last_term:
  description: The term of the log's last entry, or 0 if the server has no data.
  returned: success
  type: int
  sample: 3
last_index:
  description: The index of the log's last entry, or 0 if the server has no data.
  returned: success
  type: int
  sample: 634
members:
  description: The newest membership in the log. Empty if the server has no data.
  returned: success
  type: list
  elements: dict
  sample: [{node_id: vault1, address: "192.0.2.11:8201", voter: true}]
cluster_id:
  description: The ID of the cluster that the data belongs to. Empty for OpenBao and Vault, which store it encrypted.
  returned: success
  type: str
  sample: 6ce2eab8-dd50-5d4f-8d4e-7a2b6a3f6a10
removed:
  description: Whether a holdfast server was told that it is no longer a member.
  returned: success
  type: bool
  sample: false
damage:
  description: Why the log cannot be read, or an empty string.
  returned: success
  type: str
  sample: ""
unsupported:
  description: Whether RV(damage) is about a format that the module cannot read, and the log may be sound.
  returned: success
  type: bool
  sample: false
  version_added: 0.4.0
size:
  description: The size of the data in bytes.
  returned: success
  type: int
  sample: 33554432
free:
  description: The bytes that a copy of the data may take on the directory's file system.
  returned: success
  type: int
  sample: 8589934592
copy:
  description: The folder that has a copy of the current log, or to which O(state=moved) has moved the data. Otherwise
    empty.
  returned: success
  type: str
  sample: /var/lib/holdfast/default/before-recovery-20260101T120000Z
old_position:
  description: The last term and index of the log in the newest folder C(before-recovery-TIME), or zeros.
  returned: success
  type: list
  elements: int
  sample: [3, 630]
recovery:
  description: The record of the last recovery that kept this server's data, or null. C(position) is the term and index
    before it.
  returned: success
  type: dict
  sample: {position: [3, 634], absent: [vault2, vault3], finished: false}
peers_pending:
  description: Whether OpenBao or Vault will change its membership when it is next unsealed.
  returned: success
  type: bool
  sample: false
listening:
  description: The other voters whose cluster port accepts connections from this host.
  returned: with O(state=read)
  type: list
  elements: str
  sample: [vault2]
answering:
  description: The members, this server included, whose cluster address accepts connections from this host.
  returned: with O(state=read)
  type: list
  elements: str
  sample: [vault1, vault2]
  version_added: 0.4.0
audit_errors:
  description: Why the server could not log to O(audit_devices), each reason with its remedy.
  returned: with O(state=read)
  type: list
  elements: str
  sample: []
recoverable:
  description: V(false) for a server of O(location.service) that runs a holdfast version without
    C(operator raft recover).
  returned: with O(state=read)
  type: bool
  sample: true
"""

import json
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import progress
from ..module_utils._base.errors import RaftError, Refused
from ..module_utils._features.recover_quorum.directory import DataDirectory, Record
from ..module_utils._features.recover_quorum.log import Position, RaftLog, Unreadable, Unsupported
from ..module_utils._features.recover_quorum.server import Server, listening
from ..module_utils._host import location
from ..module_utils._host.checks import audit

Result = dict[str, t.Any]
NO_LOG = RaftLog(Position(0, 0), ())


class Host:
    """The server on this host. Each state is a method that returns its own entries for the result."""

    def __init__(self, module: AnsibleModule) -> None:
        self._module = module
        self._check_mode = module.check_mode
        self._unmanaged = bool(module.params["location"]["service"])
        self._installation = location.locate(module)
        self._path = self._installation.data_dir or self._installation.configured_data_dir
        self._data = DataDirectory(self._path or "/nonexistent")
        self._server = Server(module, self._installation, self._path)
        if self._unmanaged and self._installation.settings.errors:
            errors = "; ".join(self._installation.settings.errors)
            raise Refused(
                f"the configuration of {self._installation.unit} cannot be read ({errors}). Correct it, and run again"
            )
        if self._server.installed and not self._path:
            raise Refused(
                f"the configuration of {self._installation.unit} has no Raft storage with an absolute path. If the "
                "server uses Raft storage, name its directory with location.storage_path (in the playbooks: "
                "holdfast_data_dir)"
            )

    def report(self) -> Result:
        """Describe the server and its data."""
        settings = self._installation.settings
        damage = ""
        unsupported = False
        try:
            log = self._data.log() or NO_LOG
        except Unreadable as exc:
            log = NO_LOG
            damage = str(exc)
            unsupported = isinstance(exc, Unsupported)
        address = settings.value("cluster_addr")
        if "{{" in address:  # Only the server can resolve a template.
            address = ""
        return {
            "data_dir": self._path,
            "installed": self._server.installed,
            "node_id": log.node_id or self._installation.node_id,
            "cluster_addr": address,
            "cluster_name": self._installation.cluster_name,
            "auto_unseal": settings.has_auto_unseal,
            "initializes_itself": settings.initializes_itself,
            "audit_blocks": self._installation.audit_blocks,
            "last_term": log.position.term,
            "last_index": log.position.entry,
            "members": [peer._asdict() for peer in log.members],
            "cluster_id": log.cluster_id,
            "removed": log.removed,
            "damage": damage,
            "unsupported": unsupported,
            "size": self._data.size(),
            "free": self._data.free(),
            "copy": self._data.current_copy(),
            "old_position": list(self._data.old_position()),
            "recovery": self._data.record(),
            "peers_pending": self._data.has_peers(),
        }

    def read(self) -> Result:
        try:
            log = self._data.log() or NO_LOG
        except Unreadable:
            log = NO_LOG
        own_id = log.node_id or self._installation.node_id
        answering = listening(log.members)
        other_voters = [peer.node_id for peer in log.members if peer.voter and peer.node_id != own_id]

        audit_errors = []
        devices = self._module.params["audit_devices"]
        if devices:
            audit_errors = audit.arrival_errors(devices, self._installation.service.pid, self._installation.unit)

        recoverable = True
        is_holdfast = bool(log.cluster_id)
        if self._unmanaged and is_holdfast and self._server.installed:
            recoverable = self._server.has_recover_command()
        return {
            "changed": False,
            "running": self._server.running,
            "audit_errors": audit_errors,
            "listening": [node_id for node_id in other_voters if node_id in answering],
            "answering": answering,
            "recoverable": recoverable,
        }

    def stopped(self) -> Result:
        changed = self._server.running or self._server.enabled
        if changed and not self._check_mode:
            self._server.stop()  # This fails unless the server has stopped.
        return {"changed": changed, "running": self._check_mode and self._server.running}

    def copied(self) -> Result:
        log = self._log_of_stopped_server()
        if log.cluster_id:
            self._compare_with_holdfast(log)
        changed = not self._data.current_copy()
        if changed and not self._check_mode:
            self._data.keep_copy()
            progress.record("copied the data")
        return {"changed": changed}

    def moved(self) -> Result:
        self._require_stopped()
        changed = not self._data.is_empty()
        copy = ""
        if changed and not self._check_mode:
            copy = self._data.move_aside()
        return {"changed": changed, "copy": copy}

    def recovered(self) -> Result:
        params = self._module.params
        log = self._log_of_stopped_server()
        copy_dir = self._data.current_copy()
        record = self._data.record()
        if not copy_dir:
            is_under_way = record and not record["finished"]
            member_ids = [peer.node_id for peer in log.members]
            if is_under_way and member_ids == [params["node_id"]]:
                return {"changed": False}
            raise Refused(f"{self._path} has no copy of its current data. Make one with state=copied first")
        if not self._check_mode:
            record = Record(
                position=list(log.position), absent=params["absent"], finished=False, history=params["history"]
            )
            self._data.write_record(record, copy_dir)
            progress.record("recorded the start of the recovery")
            if log.cluster_id:
                flags = ["-force"]
                if params["ignore_quorum"]:
                    flags.append("-ignore-quorum")
                self._server.recover_command(*flags)
                progress.record("recovered the data")
            else:
                self._data.write_peers(params["node_id"], params["address"])
                progress.record("wrote peers.json")
        return {"changed": True}

    def started(self) -> Result:
        if not self._server.installed:
            raise Refused(
                "state=started needs the systemd unit location.service, or a server that the module holdfast_node has "
                "installed"
            )
        changed = not self._server.running or self._server.disabled
        if changed and not self._check_mode:
            self._server.start()
        return {"changed": changed}

    def restarted(self) -> Result:
        if not self._server.running:
            raise Refused("state=restarted needs a running server. Check the option location, or use state=started")
        if not self._check_mode:
            self._server.restart()
        return {"changed": True}

    def finished(self) -> Result:
        record = self._data.record()
        if record is None or record["finished"]:
            return {"changed": False}
        if not self._check_mode:
            self._data.write_record({**record, "finished": True})
        return {"changed": True}

    def _require_stopped(self) -> None:
        if self._server.running:
            raise Refused(
                "the server is running, so its data was left alone. Stop it first: "
                f"{self._installation.commands['stop']}"
            )

    def _log_of_stopped_server(self) -> RaftLog:
        self._require_stopped()
        log = self._data.log()
        if log is None:
            raise Refused(f"{self._path} has no Raft log, so there is nothing to recover")
        return log

    def _compare_with_holdfast(self, log: RaftLog) -> None:
        """Let holdfast check the data, which it does more thoroughly, before the data of any other server is moved."""
        advice = f"To recover from another server instead, move the content of {self._path} elsewhere, and run again"
        try:
            report = json.loads(self._server.recover_command())
        except RaftError as exc:
            raise Refused(f"{exc}. {advice}") from exc
        if (report["last_term"], report["last_index"]) != log.position:
            raise Refused(
                f"holdfast finds the end of its log at term {report['last_term']}, index {report['last_index']}, and "
                f"this collection at term {log.position.term}, index {log.position.entry}. Use the collection that "
                "belongs to the server's version"
            )


def main() -> None:
    states = ["read", "stopped", "copied", "moved", "recovered", "started", "restarted", "finished"]
    module = AnsibleModule(
        argument_spec={
            **location.SPEC,
            "state": {"type": "str", "choices": states, "default": "read"},
            "node_id": {"type": "str"},
            "address": {"type": "str"},
            "absent": {"type": "list", "elements": "str", "default": []},
            "history": {"type": "str", "default": ""},
            "ignore_quorum": {"type": "bool", "default": False},
            "audit_devices": {"type": "dict", "default": {}},
        },
        required_if=[("state", "recovered", ("node_id", "address"))],
        supports_check_mode=True,
    )
    progress.reset()
    try:
        host = Host(module)
        state = module.params["state"]
        outcome = getattr(host, state)()
        result = {**host.report(), **outcome}
        if outcome["changed"]:
            result["diff"] = {"before": {}, "after": {"state": state}}
    except (RaftError, OSError) as exc:
        module.fail_json(**progress.failure(str(exc)))
    module.exit_json(**result)


if __name__ == "__main__":
    main()
