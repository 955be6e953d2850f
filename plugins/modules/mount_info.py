#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: mount_info
short_description: Internal. List the plugins that a cluster's mounts need
description:
  - Internal. The playbooks use it before they start another version.
  - It reads the secrets engines, auth methods and database connections of all namespaces, and warns of those that the
    token may not read. It also warns of the auth methods in which holdfast will stop ignoring the case of names.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  optional:
    description: Only warn if there is no token, or if no leader can be reached.
    type: bool
    default: false
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
mounts:
  description: The mounts with their plugins, except those of the server's core and those that serve nothing already.
  returned: success
  type: list
  elements: dict
  sample: [{path: auth/staff/, kind: auth, name: ldap, version: "", sha256: ""}]
notes:
  description: The warnings about mounts.
  returned: success
  type: list
  elements: str
  sample: []
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.errors import RaftError
from ..module_utils._base.products import HOLDFAST
from ..module_utils._base.text import shortened
from ..module_utils._cluster import module_base
from ..module_utils._cluster.lists import Lists
from ..module_utils._cluster.session import read_node
from ..module_utils._features.upgrade.mounts import MountSurvey

MAX_NAMES = 10
UNCHECKED = "The new version may lack the type of a mount, because"


def read(module: AnsibleModule) -> tuple[list[dict[str, str]], list[str]]:
    """Return the mounts and the warnings."""
    try:
        leader = module_base.cluster_of(module).leader()
    except RaftError as exc:
        if not module.params["optional"]:
            raise
        return [], [f"{UNCHECKED} the mounts cannot be read: {exc}"]
    if not leader.settings.token:
        return [], [f"{UNCHECKED} there is no token to read the mounts with. Set holdfast_token_file"]
    survey = MountSurvey(lambda path: leader.get(path).data, Lists(leader).check)
    survey.take()
    notes = []
    if survey.unchecked:
        notes.append(
            f"{UNCHECKED} these were not read: {shortened(survey.unchecked, MAX_NAMES)}. Run the playbook policies, "
            "and give the token holdfast-upgrade. Database connections need a policy of your own"
        )
    if survey.dead:
        notes.append(f"These mounts serve nothing already, and were not checked: {shortened(survey.dead, MAX_NAMES)}")
    if survey.caseless and read_node(leader).product == HOLDFAST.name:
        notes.append(
            f"These mounts ignore the case of names: {', '.join(survey.caseless)}. From holdfast 0.11.0 on, a login "
            "must spell its name and its groups as their aliases do. If a provider varies the case, run this after the "
            "upgrade: holdfast auth tune -case-sensitive-alias=false PATH"
        )
    return [mount._asdict() for mount in survey.mounts], notes


def run(module: AnsibleModule) -> dict[str, object]:
    mounts, notes = read(module)
    for note in notes:
        module_base.warn(module, note)
    return {"changed": False, "mounts": mounts, "notes": notes}


def main() -> None:
    options: module_base.Spec = {
        "optional": {"type": "bool", "default": False},
    }
    module = module_base.api_module(options)
    module_base.run(module, run, assumed={"changed": False, "mounts": [], "notes": []})


if __name__ == "__main__":
    main()
