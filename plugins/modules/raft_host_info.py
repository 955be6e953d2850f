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
  - It runs on the server's host, usually with C(become). If the host cannot be reached or inspected, the task succeeds
    and returns only RV(error).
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
errors:
  description: Up to two errors from the last 15 minutes of the server's log. The one that best explains a failure comes
    first.
  returned: unless there is an RV(error)
  type: list
  elements: str
  sample: ["core: post-unseal setup failed: failed to setup audit table"]
  version_added: 0.4.0
commands:
  description: The shell commands that stop the server, reload it, and show its log.
  returned: unless there is an RV(error)
  type: dict
  sample: {stop: systemctl stop vault, reload: systemctl reload vault, log: journalctl -u vault -n 50}
"""

import os
import re
import time

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils._host import facts, location, log
from ansible_collections.holdfast.raft.plugins.module_utils._results import HostInfo

LOG_LINES = 50


def has_data(directory: str) -> bool | None:
    """Return whether a data directory holds a cluster's data, or None if that cannot be seen.

    A missing directory holds none.
    """
    try:
        return facts.has_state(directory) if os.listdir(directory) else False
    except FileNotFoundError:
        return False if directory else None
    except OSError:
        return None


def free_bytes(directory: str) -> int | None:
    """Return the space that an unprivileged account may still use on a directory's disk."""
    try:
        disk = os.statvfs(directory)
    except OSError:
        return None
    return disk.f_bavail * disk.f_frsize if disk.f_blocks else None


def open_files(pid: int) -> tuple[int, int, int]:
    """Return a process's number of open files, and its soft and hard limits. All are 0 if they cannot be read."""
    limits = re.search(r"^Max open files\s+(\d+)\s+(\d+)", facts.text_of(f"/proc/{pid}/limits"), re.MULTILINE)
    if not limits:
        return 0, 0, 0
    try:
        descriptors = os.listdir(f"/proc/{pid}/fd")
    except OSError:
        return 0, 0, 0
    return len(descriptors), int(limits[1]), int(limits[2])


def inspect(module: AnsibleModule) -> HostInfo:
    server = location.locate(module)
    has_log = not server.unit or module.get_bin_path("journalctl")
    lines = server.service.recent_log().splitlines() if has_log else []
    file_count, soft_limit, hard_limit = open_files(server.service.pid)
    return HostInfo(
        changed=False,
        error="",
        pid=server.service.pid,
        node_id=server.node_id,
        data_dir=server.data_dir,
        has_data=has_data(server.data_dir),
        free_bytes=free_bytes(server.data_dir),
        open_files=file_count,
        open_files_limit=soft_limit,
        open_files_hard_limit=hard_limit,
        certificate=facts.certificates(server.settings.certificate_file),
        log=lines[-LOG_LINES:],
        errors=log.errors_in(lines, time.time()),
        commands=server.commands,
    )


def main() -> None:
    module = AnsibleModule(argument_spec=location.SPEC, supports_check_mode=True)
    module.exit_json(**inspect(module))


if __name__ == "__main__":
    main()
