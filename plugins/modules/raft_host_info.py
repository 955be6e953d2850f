#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_host_info
short_description: Read the facts about a server that only its host knows
version_added: 0.3.0
description:
  - Returns the free disk space, open files, certificate and recent log of a holdfast, OpenBao or Vault server, and
    changes nothing. The playbook C(status) uses it to find the cause of a fault.
  - It tries everything that the server's unit and configuration name with the server's account. If the server is
    stopped, or a file has changed since it started, its program validates the configuration.
  - It runs on the server's host, usually with C(become). If the host cannot be reached or inspected, the task succeeds
    and returns only RV(error), RV(failed_probes), RV(not_checked) and RV(probes).
options:
  connect_to:
    description: URLs to which the host tries to open a TCP connection, such as the other servers' cluster addresses.
    type: list
    elements: str
    default: []
    version_added: 0.5.0
  audit_devices:
    description: Private. The cluster's audit devices without their secrets, by path. The host tries them, and those in
      the server's configuration.
    type: dict
    default: {}
    version_added: 0.8.0
  has_schedule:
    description: Private. Whether the host should have a snapshot job, which is then inspected.
    type: bool
    default: false
    version_added: 0.9.0
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
  - holdfast.raft._location
seealso:
  - module: holdfast.raft.raft_info
"""

EXAMPLES = r"""
- name: Inspect a Vault server from its distribution's package
  holdfast.raft.raft_host_info:
    location: {service: vault}
  become: true
  register: server
"""

RETURN = r"""
error:
  description: The reason why the host could not be inspected, or an empty string.
  returned: always
  type: str
  sample: ""
pid:
  description: The ID of the server's process, or 0 if it is not running.
  returned: unless there is an RV(error)
  type: int
  sample: 812
node_id:
  description: The server's node ID, or an empty string if it is unknown.
  returned: unless there is an RV(error)
  type: str
  sample: n1
data_dir:
  description: The directory of the server's Raft storage, or an empty string if it is unknown.
  returned: unless there is an RV(error)
  type: str
  sample: /var/lib/holdfast/default
has_data:
  description: Whether that directory holds the data of a cluster. Null if the directory is unknown or cannot be read.
  returned: unless there is an RV(error)
  type: bool
  sample: true
lost_members:
  description: If this server has survived a quorum recovery, the node IDs of the old members that took no part in it
    and have not joined again.
  returned: if RV(has_data) is true
  type: list
  elements: str
  sample: [vault2, vault3]
  version_added: 0.5.0
free_bytes:
  description: The free space on the disk of that directory. Null if it is unknown.
  returned: unless there is an RV(error)
  type: int
  sample: 8589934592
open_files:
  description: The number of file descriptors that the server has open, or 0 if it is unknown.
  returned: unless there is an RV(error)
  type: int
  sample: 24
open_files_limit:
  description: The maximum number of its file descriptors, or 0 if it is unknown.
  returned: unless there is an RV(error)
  type: int
  sample: 65536
open_files_hard_limit:
  description: The value up to which that limit may be raised without privileges, or 0 if it is unknown.
  returned: unless there is an RV(error)
  type: int
  sample: 524288
awaits_adoption:
  description: Whether O(location.node_storage_path) is set, and a unit of another tool runs the server.
  returned: without an RV(error)
  type: bool
  sample: false
  version_added: 0.5.0
seal_error:
  description: The reason why the key service of the configured C(transit) or C(awskms) seal would not unseal the
    server, or an empty string if it works.
  returned: if that could be tried
  type: str
  sample: the key service at https://10.0.0.9:8200 answered 403 (permission denied)
  version_added: 0.5.0
certificate:
  description: The certificates in the file of the server's first TLS listener, in PEM.
  returned: unless there is an RV(error)
  type: str
  sample: "-----BEGIN CERTIFICATE-----\nMIIB..."
log:
  description: The last 50 lines of the server's log.
  returned: unless there is an RV(error)
  type: list
  elements: str
  sample: ["vault.service: Failed with result 'oom-kill'."]
is_lost:
  description: Private. Whether the connection to the host has failed.
  returned: when it has
  type: bool
  sample: true
  version_added: 0.7.0
errors:
  description: Up to two errors from the last 15 minutes of the server's log. The one that best explains a failure comes
    first.
  returned: unless there is an RV(error)
  type: list
  elements: str
  sample: ["core: post-unseal setup failed: failed to setup audit table"]
  version_added: 0.4.0
commands:
  description: The shell commands that stop the server, reload it, and show its log. For a failed unit, also the one
    that starts it.
  returned: unless there is an RV(error)
  type: dict
  sample: {stop: systemctl stop vault, reload: systemctl reload vault, log: journalctl -u vault -n 50}
obstacles:
  description: The reasons why the server would not start, or could not become the leader.
  returned: unless there is an RV(error)
  type: list
  elements: dict
  version_added: 0.5.0
  contains:
    kind:
      description: V(installed) if the playbook C(build) restores the file, V(data) for lost data, V(port) for a port
        that is taken, V(stale) if only a restart repairs it, V(warning) if a restart would still work, and
        otherwise V(host).
      type: str
      sample: host
    cause:
      description: The fault.
      type: str
      sample: its unit vault is masked
    remedy:
      description: The repair on the host. It is empty for lost data.
      type: str
      sample: Unmask it
    commands:
      description: The shell commands with which root makes or prepares the repair.
      type: list
      elements: str
      sample: [systemctl unmask vault]
    is_seal_key:
      description: Private. Whether the fault is in the key file of a static seal.
      returned: if that is so
      type: bool
      sample: true
      version_added: 0.9.0
next_start:
  description: The settings of the next start, to compare with the running cluster. Empty if they cannot be read.
  returned: unless there is an RV(error)
  type: dict
  version_added: 0.5.0
  contains:
    edited:
      description: Whether a file with settings has changed since the server started.
      type: bool
      sample: false
    listening:
      description: The addresses on which the server listens now.
      type: list
      elements: str
      sample: ["[::]:8200", "[::]:8201"]
    listeners:
      description: The URLs on which it would listen. Cluster addresses have the scheme C(tcp).
      type: list
      elements: str
      sample: ["https://0.0.0.0:8200", "tcp://0.0.0.0:8201"]
    plugins:
      description: The SHA-256 of each file in the plugin directory that the server may run.
      type: list
      elements: str
      sample: [d0e516c0e851167ed54a072722c858527cdad0cd4673a9de5c157b95d3ea1afe]
    seals:
      description: The types of the enabled seals, other than Shamir.
      type: list
      elements: str
      sample: [static]
    seal_keys:
      description: A checksum of 24 bits for each key of a static seal.
      type: list
      elements: str
      sample: [a41f0c]
    seal_keys_edited:
      description: Whether a file with such a key has changed since the server started.
      type: bool
      sample: false
    audit_devices:
      description: Private. The result of trying each audit device, by path.
      type: dict
      sample: {file/: {type: file, block: {}, obstacles: [], can_be_set_up: true, is_tried: true}}
      version_added: 0.8.0
    plugin_trial:
      description: Private. The plugins that the server has and runs, and why it could not use them as the leader.
        Missing without a plugin directory.
      type: dict
      sample: {files: {}, running: {}, registration_obstacles: [], start_obstacles: []}
      version_added: 0.8.0
connections:
  description: For each URL in O(connect_to), the reason why two connections have failed, or an empty string.
  returned: unless there is an RV(error)
  type: dict
  sample: {"https://192.0.2.12:8201": "", "https://192.0.2.13:8201": connection refused}
  version_added: 0.5.0
standby_setting:
  description: Private. The value of C(disable_standby_reads) in the configuration, or an empty string.
  returned: unless there is an RV(error)
  type: str
  sample: "true"
  version_added: 0.7.0
snapshot_job_fault:
  description: Private. The reason why the host would store no snapshot as the leader, or an empty string.
  returned: with O(has_schedule), if the job could be inspected
  type: str
  sample: its host has no active timer holdfast-snapshot-production.timer
  version_added: 0.9.0
failed_probes:
  description: The probes that ended with an error, each with its reason.
  returned: always
  type: list
  elements: str
  sample: ["the data directory: Input/output error (/opt/vault/data)"]
  version_added: 0.5.0
not_checked:
  description: The probes that lacked a permission, access or a feature of the host, each with its reason.
  returned: always
  type: list
  elements: str
  sample: ["the log: journalctl is not installed"]
  version_added: 0.5.0
probes:
  description: Private. The entries of RV(failed_probes) and RV(not_checked), each as a dictionary.
  returned: always
  type: dict
  sample: {failed: [], not_checked: []}
  version_added: 0.9.0
"""

import os
import re
import shlex
import time

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.errors import NotPossible
from ..module_utils._base.results import HostInfo
from ..module_utils._features.recover_quorum.directory import DataDirectory
from ..module_utils._host import facts, location, log
from ..module_utils._host.configuration import standby_reads
from ..module_utils._host.network.ports import connect_all
from ..module_utils._host.next_start.trial import Trial
from ..module_utils._host.probing import Probes

LOG_LINES = 50
CONNECT_TIMEOUT_S = 1.5


def inspect_data(directory: str, info: HostInfo) -> None:
    """Add whether a directory holds a cluster's data, and the space that an unprivileged account may still use."""
    try:
        disk = os.statvfs(directory)
    except (FileNotFoundError, NotADirectoryError):
        info["has_data"] = False
        return
    if disk.f_blocks:
        info["free_bytes"] = disk.f_bavail * disk.f_frsize
    info["has_data"] = bool(os.listdir(directory)) and facts.has_state(directory)
    if info["has_data"]:
        info["lost_members"] = DataDirectory(directory).lost_members()


def inspect_open_files(pid: int, info: HostInfo) -> None:
    """Add a process's number of open files, and its soft and hard limits."""
    directory = f"/proc/{pid}/fd"
    try:
        # From Linux 6.2, the size is the count. Unlike the list, every account may read it.
        info["open_files"] = os.stat(directory).st_size or len(os.listdir(directory))
    except (FileNotFoundError, ProcessLookupError):  # It has ended.
        return
    limits = re.search(r"^Max open files\s+(\d+)\s+(\d+)", facts.text_of(f"/proc/{pid}/limits"), re.MULTILINE)
    if limits:
        info["open_files_limit"] = int(limits[1])
        info["open_files_hard_limit"] = int(limits[2])


def inspect_seal(server: location.Installation, info: HostInfo) -> None:
    """Add the result of trying the seal's key service."""
    if server.settings.seal_type in ("shamir", "static"):
        return
    # Other servers need not pay for loading an HTTP client.
    from ..module_utils._features.recover_quorum import seal  # pylint: disable=import-outside-toplevel

    info["seal_error"] = seal.key_service_error(server.settings, server.data_dir)


def inspect_log(module: AnsibleModule, server: location.Installation, info: HostInfo) -> None:
    """Add the end of the server's log, and the errors in it."""
    if server.unit and not module.get_bin_path("journalctl"):
        raise NotPossible("journalctl is not installed")
    lines = server.service.recent_log(strict=True).splitlines()
    info["log"] = lines[-LOG_LINES:]
    info["errors"] = log.errors_in(lines, time.time(), has_clients=True)


def inspect_snapshot_job(module: AnsibleModule, info: HostInfo) -> None:
    """Add the fault of the host's snapshot job."""
    if not os.path.isdir("/run/systemd/system"):
        raise NotPossible("systemd does not run")
    # Hosts without a schedule need not pay for loading the job.
    from ..module_utils._features.snapshot.timer import Timer  # pylint: disable=import-outside-toplevel

    server = module.params["location"]
    info["snapshot_job_fault"] = Timer(module, server["cluster_name"], server["instance"] or "").fault()


def commands_of(server: location.Installation) -> dict[str, str]:
    """Return the commands that control the server. systemd refuses to start a unit that has failed too often."""
    commands = dict(server.commands)
    if "ActiveState=failed" in server.properties.splitlines():
        unit = shlex.quote(server.unit)
        commands["start"] = f"systemctl reset-failed {unit}; systemctl start {unit}"
    return commands


def inspect(module: AnsibleModule, probes: Probes) -> HostInfo:
    """Return the facts about the server. A probe that does not pass leaves its facts unknown."""
    server = location.locate(module)
    trial = Trial(server, probes, module.params["audit_devices"])
    info = HostInfo(
        changed=False,
        error="",
        awaits_adoption=server.awaits_adoption,
        standby_setting=standby_reads.configured_value(server.settings.items),
        pid=server.service.pid,
        node_id=server.node_id,
        data_dir=server.data_dir,
        has_data=None,
        free_bytes=None,
        open_files=0,
        open_files_limit=0,
        open_files_hard_limit=0,
        certificate=facts.certificates(server.settings.certificate_file),
        log=[],
        errors=[],
        commands=commands_of(server),
        obstacles=trial.obstacles,
        next_start=trial.next_start,
        connections=connect_all(module.params["connect_to"], CONNECT_TIMEOUT_S),
    )
    with probes.attempt("the data directory"):
        if not server.data_dir:
            raise NotPossible("its path is unknown")
        inspect_data(server.data_dir, info)
    with probes.attempt("the open files"):
        inspect_open_files(info["pid"], info)
    with probes.attempt("the key service", kind="key_service"):
        inspect_seal(server, info)
    with probes.attempt("the log"):
        inspect_log(module, server, info)
    if module.params["has_schedule"]:
        with probes.attempt("the snapshot job"):
            inspect_snapshot_job(module, info)
    return info


def main() -> None:
    options = {
        **location.SPEC,
        "connect_to": {"type": "list", "elements": "str", "default": []},
        "audit_devices": {"type": "dict", "default": {}},
        "has_schedule": {"type": "bool", "default": False},
    }
    module = AnsibleModule(argument_spec=options, supports_check_mode=True)
    probes = Probes()
    info = HostInfo(changed=False)
    with probes.attempt("the host", kind="host"):
        info = inspect(module, probes)
    info.setdefault("error", "; ".join(str(check) for check in probes.failed + probes.not_checked))
    info.update(probes.as_result())
    module.exit_json(**info)


if __name__ == "__main__":
    main()
