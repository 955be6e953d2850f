#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: version_check
short_description: Internal. Private. Find the objects that another version treats differently
description:
  - Internal. Its options and results are private, and may change in any version.
  - It fails if a policy or role would stop working or grant more. It also fails if it cannot read such objects. It
    warns of other differences, and reads no secrets.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  version:
    description: The new version of the cluster's product.
    type: str
    required: true
  optional:
    description: Only warn if no leader can be reached.
    type: bool
    default: false
  overridden:
    description: Warn instead of failing.
    type: bool
    default: false
  accepts_possible:
    description: Only warn of the differences that depend on what clients send, and of objects that cannot be read.
    type: bool
    default: false
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
notes:
  description: The warnings.
  returned: success, or if the version is refused
  type: list
  elements: str
  sample: []
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.errors import RaftError
from ..module_utils._base.overrides import DIFFERENCES, POSSIBLE_DIFFERENCES
from ..module_utils._cluster import module_base
from ..module_utils._cluster.contents.reader import Reader
from ..module_utils._cluster.contents.version_changes import Findings, Obstacle, examine, not_checked


def read(module: AnsibleModule) -> Findings:
    """Return the differences that apply to the cluster. Raise RaftError if it fails to respond."""
    version = module.params["version"]
    try:
        leader = module_base.cluster_of(module).leader()
    except RaftError as exc:
        if not module.params["optional"]:
            raise
        return Findings([], [not_checked(version, str(exc))])
    if not leader.settings.token:
        return Findings([], [not_checked(version, "there is no token. Set holdfast_token_file")])
    with Reader(leader) as reader:
        return examine(reader, version)


def run(module: AnsibleModule) -> dict[str, object]:
    try:
        obstacles, notes = read(module)
    except RaftError as exc:
        obstacles = [Obstacle(f"The policies and roles could not be checked: {exc}.")]
        notes = []
    texts = [obstacle.text for obstacle in obstacles]
    certain = [obstacle.text for obstacle in obstacles if obstacle.is_certain]
    possible = [obstacle.text for obstacle in obstacles if not obstacle.is_certain]
    refused = texts
    if texts and module.params["overridden"]:
        notes = [*notes, *texts, DIFFERENCES.notice]
        refused = []
    elif possible and module.params["accepts_possible"]:
        notes = [*notes, *possible, POSSIBLE_DIFFERENCES.notice]
        refused = certain
    for note in notes:
        module_base.warn(module, note)
    if refused:
        check = DIFFERENCES if certain else POSSIBLE_DIFFERENCES
        heading = f"The change to version {module.params['version']} could lock clients out or grant them more."
        advice = f"Then run again. To accept all of this instead, set {check.setting}"
        raise RaftError("\n".join([heading, *refused, advice]), check.symptom, notes=notes)
    return {"changed": False, "notes": notes}


def main() -> None:
    options: module_base.Spec = {
        "version": {"type": "str", "required": True},
        "optional": {"type": "bool", "default": False},
        "overridden": {"type": "bool", "default": False},
        "accepts_possible": {"type": "bool", "default": False},
    }
    module = module_base.api_module(options)
    module_base.run(module, run, assumed={"changed": False, "notes": []})


if __name__ == "__main__":
    main()
