#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: snapshot_list
short_description: Internal. Private. List the scheduled snapshots in a host's directory
description:
  - Internal. This is a step of the playbooks that choose a scheduled snapshot, because the hosts may not share the
    directory.
  - A host that cannot be reached does not fail the task, but returns RV(error).
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
attributes:
  diff_mode:
    support: none
options:
  directory:
    description: The target of the schedule. One that does not exist is empty.
    type: str
    required: true
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
sizes:
  description: The size of each file, by its name, as JSON. Ansible would be slow with a dictionary of this size.
  returned: unless RV(error) is returned
  type: str
  sample: '{"production-1a2b3c4d-20260101T020000Z.snap": 20480}'
is_network:
  description: Whether the directory is on a file system that several hosts can mount.
  returned: unless RV(error) is returned
  type: bool
  sample: false
error:
  description: The reason why the directory could not be listed.
  returned: if it could not
  type: str
  sample: Missing sudo password
"""

import json
import os

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import ephemeral
from ..module_utils._base.errors import RaftError
from ..module_utils._cluster.backup.schedule import Schedule
from ..module_utils._features.snapshot.target import Target, without_empty_checksums

NETWORK_FILE_SYSTEMS = ("nfs", "nfs4", "cifs", "smb3", "ceph", "fuse.glusterfs", "gfs2", "ocfs2", "lustre")


def list_files(directory: str, has_rclone: bool) -> dict[str, int]:
    """Return the size of each file. rclone has the job's account and a time limit, but a new host lacks it."""
    if has_rclone:
        return Target(Schedule(directory)).files()
    try:
        with os.scandir(directory) as entries:
            return without_empty_checksums({entry.name: entry.stat().st_size for entry in entries if entry.is_file()})
    except FileNotFoundError:
        return {}


def main() -> None:
    module = AnsibleModule(argument_spec={"directory": {"type": "str", "required": True}}, supports_check_mode=True)
    directory = module.params["directory"]
    try:
        sizes = list_files(directory, has_rclone=bool(module.get_bin_path("rclone")))
    except (RaftError, OSError) as exc:
        module.fail_json(msg=str(exc))
    is_network = ephemeral.file_system_of(directory) in NETWORK_FILE_SYSTEMS
    module.exit_json(changed=False, sizes=json.dumps(sizes), is_network=is_network)


if __name__ == "__main__":
    main()
