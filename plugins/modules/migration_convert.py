#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: migration_convert
short_description: Internal. Convert the old cluster's snapshot during a migration
version_added: 0.3.0
description:
  - Internal. This is a step of the playbook C(holdfast.raft.migrate).
  - It converts a snapshot file for another product, and contacts no server.
  - The task's token, the root token in O(shares_file) and the canary token stay valid in the converted snapshot.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._shares
attributes:
  diff_mode:
    support: none
  idempotent:
    support: none
options:
  path:
    description: The snapshot of the old cluster.
    type: path
    required: true
  dest:
    description: The file to write. Without it, and in check mode, the module only returns the report.
    type: path
  to:
    description: The product of the new cluster.
    type: str
    choices: [holdfast, openbao, vault]
    required: true
  to_version:
    description: The version of the new cluster.
    type: str
    version_added: 0.5.0
  run_id:
    description: The ID with which M(holdfast.raft.migration_canaries) has created the canaries.
    type: str
  leave_behind:
    description: The mounts and features that the target cannot serve and that may be dropped, as the report names them.
    type: list
    elements: str
    default: []
  converter:
    description:
      - The program C(holdfast), which converts the snapshot.
      - On the controller, the default is the collection's own server or that of the variable C(holdfast_node_archive).
        It is installed in the directory C(holdfast_node_archive_cache).
    type: path
  seal:
    description: To convert a snapshot with auto-unseal, the seal type with its settings, in the form of the variable
      C(holdfast_seal).
    type: json
  seal_key_file:
    description: The file with the key of the C(static) seal.
    type: path
seealso:
  - module: holdfast.raft.migration_proof
  - module: holdfast.raft.raft_snapshot
"""

EXAMPLES = r"""
- name: Report what a move to holdfast would leave behind
  holdfast.raft.migration_convert:
    url: [https://10.0.0.1:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    shares_file: ~/.holdfast/old/init.json
    token_file: ~/.holdfast/old/init.json
    path: /var/backups/vault.snap
    to: holdfast
  delegate_to: localhost
"""

RETURN = r"""
report:
  description: The converter's report. If it has C(refusals), nothing was written.
  returned: success
  type: dict
  sample: {ok: true, moves: {mounts: 3}, left_behind: [], refusals: []}
"""

import contextlib
import os

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import progress
from ..module_utils._base.products import KINDS
from ..module_utils._cluster import module_base
from ..module_utils._cluster.snapshot import conversion
from ..module_utils._cluster.snapshot.metadata import read_snapshot
from ..module_utils._features.migrate.canaries import canary_token

TARGETS = {kind.word: kind for kind in KINDS.values()}


def run(module: AnsibleModule) -> dict[str, object]:
    params = module.params
    token = module_base.settings_of(module).token
    contents = read_snapshot(params["path"], params["path"]).contents
    canary = None
    if token and params["run_id"]:
        canary = canary_token(token, params["run_id"])
    tokens = [token, canary]
    converter = conversion.Converter.of(module, contents, TARGETS[params["to"]], tokens)
    dest = "" if module.check_mode else params["dest"] or ""
    with contextlib.suppress(FileNotFoundError):
        os.unlink(dest)
        progress.record(f"removed the old {dest}")
    report = converter.run(params["path"], dest, params["to_version"] or "")
    return {"changed": bool(params["dest"]) and not report["refusals"], "report": report}


def main() -> None:
    options: module_base.Spec = {
        **module_base.shares(),
        **conversion.SPEC,
        "path": {"type": "path", "required": True},
        "dest": {"type": "path"},
        "to": {"type": "str", "choices": list(TARGETS), "required": True},
        "to_version": {"type": "str"},
        "run_id": {"type": "str"},
    }
    module = module_base.api_module(options)
    module_base.run(module, run)


if __name__ == "__main__":
    main()
