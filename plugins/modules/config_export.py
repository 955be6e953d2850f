#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: config_export
short_description: Write the mounts, policies, roles and groups of a cluster into a file
version_added: 0.4.0
description:
  - Writes a YAML file with the variable C(holdfast_config), whose entries M(holdfast.raft.api_objects) can apply to
    this cluster or to an empty one.
  - No secret or key is exported. The file and the result list what was left out.
  - The token needs to read and list all settings, but no secret.
author:
  - The holdfast developers (@holdfast)
requirements:
  - PyYAML
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  path:
    description: The file to write, with mode 0600. An existing file is replaced only if it is an export that nobody has
      edited.
    type: path
    required: true
seealso:
  - module: holdfast.raft.api_objects
"""

EXAMPLES = r"""
- name: Export the configuration
  holdfast.raft.config_export:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    path: group_vars/holdfast/config.yml
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
exported:
  description: The paths of the entries in the file.
  returned: success
  type: list
  elements: str
  sample: [sys/mounts/apps, sys/policies/acl/web]
left_out:
  description: The reason for each object that was not exported, by its path.
  returned: success
  type: dict
  sample: {transit/keys/app: keys cannot be exported}
summary:
  description: The result as lines of text.
  returned: success
  type: list
  elements: str
  sample: ["config.yml: 12 entries", "left out: transit/keys/app: keys cannot be exported"]
"""

import os
import pathlib
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import durable
from ..module_utils._base.errors import RaftError, Refused, os_error_as
from ..module_utils._base.text import grouped, shortened
from ..module_utils._cluster import module_base
from ..module_utils._cluster.contents.reader import Reader
from ..module_utils._features.export_config import cluster, document

MAX_LISTED_PATHS = 5


def _earlier_export(path: str) -> str:
    """Return the text that an earlier export has left at `path`, or "".

    Raise RaftError if the file must not or cannot be written.
    """
    if not os.path.isdir(os.path.dirname(path)):
        raise RaftError(f"the directory of {path} does not exist; create it, or name another file")
    with os_error_as(RaftError, f"{path} cannot be read"):
        text = pathlib.Path(path).read_text(encoding="utf-8", errors="replace") if os.path.exists(path) else ""
    if text and not document.is_unedited(text):
        raise Refused(
            f"{path} is no export, or has been edited since, so it is not replaced. Name another file, and compare the "
            "two"
        )
    return text


def run(module: AnsibleModule) -> dict[str, t.Any]:
    path = os.path.realpath(module.params["path"])
    before = _earlier_export(path)
    with Reader(module_base.cluster_of(module).leader()) as reader:
        export = cluster.take(reader)
    text = document.render(export)
    if text != before and not module.check_mode:
        with os_error_as(RaftError, f"{path} cannot be written"):
            durable.write(path, text.encode())
    summary = [f"{path}: {len(export.entries)} entries"]
    for reason, names in grouped(export.left_out.items()).items():
        summary.append(f"left out: {shortened(names, MAX_LISTED_PATHS)}: {reason}")
    result = {
        "changed": text != before,
        "exported": [entry.path for entry in export.entries],
        "left_out": export.left_out,
        "summary": summary,
    }
    if module._diff:
        result["diff"] = {"before": before, "after": text}
    return result


def main() -> None:
    options = {"path": {"type": "path", "required": True}}
    module = module_base.api_module(options)
    module_base.run(module, run)


if __name__ == "__main__":
    main()
