#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: snapshot_history
short_description: Internal. Private. Read or record the history of the snapshots
version_added: 0.6.0
description:
  - Internal. This is a step of the playbooks that save snapshots, restore one, or recover a quorum.
  - The history is in the record of the scheduled snapshots. Nothing is written in a cluster that has no such record.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
attributes:
  diff_mode:
    support: none
options:
  started:
    description: The ID of a history that starts now.
    type: str
    default: ""
  remembered:
    description: The lineage that the cluster had before a restore, and that it keeps.
    type: list
    elements: str
    default: []
seealso:
  - module: holdfast.raft.snapshot_job
"""

EXAMPLES = r"""
- name: Read the history
  holdfast.raft.snapshot_history:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
  delegate_to: localhost
"""

RETURN = r"""
has_record:
  description: Whether the cluster has a record of scheduled snapshots.
  returned: success
  type: bool
  sample: true
lineage:
  description: The IDs of the history's ancestors, and then its own. Empty for the original history.
  returned: success
  type: list
  elements: str
  sample: [h6955b900a1f3]
stored:
  description: Private. The Unix time of the newest snapshot that the record knows, or 0.
  returned: if the cluster has a record
  type: int
  sample: 1767232800
  version_added: 0.8.0
newest:
  description: Private. The C(file) and C(target) of that snapshot, and the Unix time when the last one was C(begun).
  returned: if the cluster has a record
  type: dict
  sample: {}
  version_added: 0.10.0
"""

import dataclasses
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.errors import NotFound
from ..module_utils._cluster import module_base
from ..module_utils._cluster.backup import history, record


def run(module: AnsibleModule) -> dict[str, t.Any]:
    leader = module_base.cluster_of(module).leader()
    try:
        stored = record.Record.parse(leader.get(record.PATH).data)
    except NotFound:
        stored = record.Record()
    if not stored.is_ours:
        return {"changed": False, "has_record": False, "lineage": []}
    recorded = history.parse(stored.lineage)
    lineage = history.resolve(recorded, tuple(module.params["remembered"]), module.params["started"])
    changed = lineage != recorded
    if changed and not module.check_mode:
        updated = dataclasses.replace(stored, lineage=" ".join(lineage))
        leader.put(record.PATH, dataclasses.asdict(updated))
    newest = {"begun": stored.begun, "file": stored.file, "target": stored.target}
    return {"changed": changed, "has_record": True, "lineage": list(lineage), "stored": stored.stored, "newest": newest}


def main() -> None:
    options: module_base.Spec = {
        "started": {"type": "str", "default": ""},
        "remembered": {"type": "list", "elements": "str", "default": []},
    }
    module_base.run(module_base.api_module(options), run)


if __name__ == "__main__":
    main()
