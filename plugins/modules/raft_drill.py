#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_drill
short_description: Restore a snapshot of holdfast, OpenBao or Vault in a sandbox, and read every secret
version_added: 0.3.0
description:
  - Runs on the host of a server, and restores a snapshot into a temporary server of the same program. That server runs
    inside bubblewrap, without a network and without the host's data and sockets. The real server is not touched, and
    need not run.
  - Opens the copy with the given keys, and reads every KV secret. With O(package), it then starts that version on the
    copy and compares the data.
  - For the seals C(transit) and C(awskms), a relay lets the copy use the key of this host's server. If that fails, or
    with another key service, it verifies only the archive.
  - All paths except O(location) and O(python) are on the controller. Keys and the snapshot reach the host on the
    connection's standard input. They neither pass through the C(become) program nor reach the host's disk.
  - Installs bubblewrap and rclone from the host's distribution if they are needed and missing. Nothing else counts as a
    change.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._location
attributes:
  check_mode:
    support: partial
    details: It inspects the host, and restores nothing.
  diff_mode:
    support: none
options:
  cluster_name:
    description: The name of the cluster, with which the names of its snapshots begin.
    type: str
    default: holdfast
  path:
    description:
      - A snapshot file, or a directory with snapshots that the playbook C(snapshot) has named.
      - Either this or O(schedule) is required.
    type: path
  schedule:
    description:
      - The schedule of M(holdfast.raft.snapshot_job), from whose target the host fetches the snapshot.
      - The drill fails if the newest snapshot is older than twice the interval.
    type: dict
  snapshot:
    description: The snapshot to take from a target or directory, as a cluster ID or a file's name. By default it is the
      newest.
    type: str
    default: ""
  cluster_id:
    description: The ID of the running cluster. Without it and O(snapshot), all stored snapshots must be of one cluster.
    type: str
    default: ""
  lineage:
    description: Private. The history of the running cluster, as far as the controller knows it.
    type: str
    default: ""
    version_added: 0.7.0
  elsewhere:
    description: Private. What the controller knows of the snapshots that this host may not see.
    type: dict
    default: {}
    version_added: 0.10.0
  shares_file:
    description: The file with the unseal keys or recovery keys, in a format that M(holdfast.raft.raft_unseal) reads.
    type: path
  shares_command:
    description: A command that prints those keys when it is called with the extra argument C(read).
    type: list
    elements: str
  seal_key_files:
    description: The files with the current and the previous key of a static seal. Those that do not exist are ignored.
    type: list
    elements: path
    default: []
  static_seal:
    description: The settings of the servers' static seal. Keys in it take precedence over O(seal_key_files).
    type: dict
    default: {}
  seal:
    description: The servers' seals by type, as in C(holdfast_seal). It is used for a key service that the host's
      configuration lacks.
    type: dict
    default: {}
    version_added: 0.4.0
  package:
    description:
      - The release file of OpenBao or Vault, or the holdfast archive, to rehearse an upgrade with. V(auto) is this
        collection's holdfast.
      - There is no rehearsal if the host already runs that version.
    type: str
    default: ""
  package_checksum:
    description: The checksum that O(package) must have, as for M(ansible.builtin.get_url).
    type: str
    default: ""
  extras:
    description: With O(package=auto), the optional features to include in the archive.
    type: list
    elements: str
    default: []
  archive_cache:
    description: The directory in which built archives are kept.
    type: path
    default: ~/.cache/holdfast
  python:
    description: The host's interpreter for a new version of holdfast.
    type: str
    default: python3
  timeout:
    description: The seconds that the work in the sandbox may take.
    type: int
    default: 600
seealso:
  - module: holdfast.raft.raft_snapshot
  - module: holdfast.raft.snapshot_job
"""

EXAMPLES = r"""
- name: Prove that a snapshot can be restored
  holdfast.raft.raft_drill:
    location: {service: vault}
    path: /srv/production/yesterday.snap
    shares_file: /srv/production/init.json
  become: true
"""

RETURN = r"""
lines:
  description: The report as text.
  returned: except in check mode
  type: list
  elements: str
  sample: [The drill on n2 passed]
report:
  description: The report. Values that the drill did not get to are empty.
  returned: except in check mode
  type: dict
  contains:
    verdict:
      description: V(passed), V(archive_only) if the seal's key service is out of reach, V(failed), or V(refused) if the
        drill could not be tried.
      type: str
      sample: passed
    reason:
      description: The reason for any verdict but V(passed).
      type: str
      sample: ""
    host:
      description: The inventory name of the host.
      type: str
      sample: n2
    file:
      description: The name of the snapshot.
      type: str
      sample: production-1a2b3c4d-20260101T020000Z.snap
    source:
      description: The target, or the directory on the controller, that holds it.
      type: str
      sample: ":s3:backups/production"
    sha256:
      description: Its hash.
      type: str
      sample: 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
    size:
      description: Its size in bytes.
      type: int
      sample: 48211
    age_seconds:
      description: The age of its data.
      type: int
      sample: 1260
    product:
      description: The product that restored it.
      type: str
      sample: OpenBao
    version:
      description: The version that restored it.
      type: str
      sample: 2.7.4
    counts:
      description:
        - The numbers of KV secrets that were read, and of mounts, auth methods and policies.
        - C(keys) is the number of PKI, SSH and transit keys that were used, if there are any.
      type: dict
      sample: {secrets: 1204, mounts: 6, auth_methods: 2, policies: 14}
    recovery_seconds:
      description: The time from the start of the download until the copy accepted a root token.
      type: float
      sample: 6.4
    total_seconds:
      description: The time of the whole drill on the host.
      type: float
      sample: 14.9
    upgrade:
      description: The version with which an upgrade was rehearsed successfully, and the mounts, auth methods and
        policies that it added.
      type: dict
      sample: {version: 2.0.1, added: [mount agent-registry/]}
    warnings:
      description: Findings that do not fail the drill.
      type: list
      elements: str
      sample: []
"""

import os
import platform
import sys
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.errors import RaftError, explain_host_error
from ..module_utils._base.products import HOLDFAST
from ..module_utils._host import location
from ..module_utils._host.installation.install_holdfast import Python
from ..module_utils._host.sandbox import program

SPEC: dict[str, dict[str, t.Any]] = {
    **location.SPEC,
    "cluster_name": {"type": "str", "default": "holdfast"},
    "path": {"type": "path"},
    "schedule": {"type": "dict"},
    "snapshot": {"type": "str", "default": ""},
    "cluster_id": {"type": "str", "default": ""},
    "lineage": {"type": "str", "default": ""},
    "elsewhere": {"type": "dict", "default": {}},
    "shares_file": {"type": "path", "no_log": False},
    "shares_command": {"type": "list", "elements": "str", "no_log": False},
    "seal_key_files": {"type": "list", "elements": "path", "default": [], "no_log": False},
    "static_seal": {"type": "dict", "default": {}},
    "seal": {"type": "dict", "default": {}},
    "package": {"type": "str", "default": ""},
    "package_checksum": {"type": "str", "default": ""},
    "extras": {"type": "list", "elements": "str", "default": []},
    "archive_cache": {"type": "path", "default": "~/.cache/holdfast"},
    "python": {"type": "str", "default": "python3"},
    "timeout": {"type": "int", "default": 600},
}


def inspect(module: AnsibleModule) -> dict[str, t.Any]:
    """Return what the action plugin must know about this host.

    It then runs the drill itself, because module arguments go into a file.
    """
    server = location.locate(module)
    path = program.executable(server)
    kind, version = program.product(module, path)
    home = os.path.dirname(os.path.dirname(path))
    executables = [path, os.path.realpath(sys.executable)]
    python_path = ""
    python_target = ""
    if kind == HOLDFAST and module.params["package"]:
        python = Python.find(module, module.params["python"], home)
        python_path = os.path.realpath(python.path)
        python_target = python.target
        executables.append(python_path)
    return {
        "program": path,
        "unit": server.unit,
        "files": server.settings.files,
        "product": kind.name,
        "version": version,
        "installation": os.path.basename(home),
        "processor": platform.machine(),
        "interpreter": sys.executable,
        "uid": os.geteuid(),
        "python": python_path,
        "target": python_target,
        "places": program.places(module, *executables),
        "missing": [name for name in ("bwrap", "rclone") if not module.get_bin_path(name)],
    }


def main() -> None:
    module = AnsibleModule(argument_spec=SPEC, supports_check_mode=True)
    try:
        module.exit_json(changed=False, **inspect(module))
    except RaftError as exc:
        module.fail_json(msg=str(exc))
    except OSError as exc:
        module.fail_json(msg=explain_host_error(exc))


if __name__ == "__main__":
    main()
