#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: upgrade_rules
short_description: Internal. Private. Return the policy rules for a cluster's mounts and namespaces
description:
  - Internal. Its options and results are private, and may change in any version.
  - The playbook C(policies) adds these rules to C(holdfast-upgrade) and C(holdfast-status). They reach no secret.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
  - holdfast.raft._connection
  - holdfast.raft._connection.many
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
rules:
  description: The rules for C(holdfast-upgrade), in HCL.
  returned: success
  type: str
  sample: ""
status_rules:
  description: Private. The rules for C(holdfast-status), in HCL.
  returned: success
  type: str
  sample: ""
  version_added: 0.12.0
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._cluster import module_base
from ..module_utils._cluster.contents.permissions import policy_rules
from ..module_utils._cluster.contents.reader import Reader


def run(module: AnsibleModule) -> dict[str, object]:
    with Reader(module_base.cluster_of(module).leader()) as reader:
        rules = policy_rules(reader)
    return {"changed": False, "rules": rules.upgrade, "status_rules": rules.status}


def main() -> None:
    module = module_base.api_module({})
    module_base.run(module, run, assumed={"changed": False, "rules": "", "status_rules": ""})


if __name__ == "__main__":
    main()
