#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_upgrade
short_description: Finish the upgrade of a holdfast cluster
version_added: 0.1.0
description:
  - After an upgrade, servers keep writing the data format of the previous version, so that each of them can be rolled
    back. This module switches the cluster to the newest format that all of its servers can read. Versions that cannot
    read that format no longer start afterwards.
  - New API paths can fall under the wildcards of stored policies. The module reports each policy that gains a right. If
    the holders of one could get other policies with it, and could not before, the upgrade stays unfinished until you
    narrow or accept that policy.
  - This applies only to holdfast. On OpenBao and Vault, the module does nothing.
author:
  - The holdfast developers (@holdfast)
options:
  accept_policies:
    description: The policies whose holders may become able to get other policies.
    type: list
    elements: str
    default: []
    version_added: 0.4.0
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
seealso:
  - module: holdfast.raft.holdfast_node
"""

EXAMPLES = r"""
- name: Finish the upgrade, which rules out a rollback
  holdfast.raft.raft_upgrade:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
format:
  description: The version of the data format that the cluster now writes, or 0 if the server has no format versions.
  returned: success
  type: int
  sample: 1
servers:
  description: The highest format version that each member can read, by node ID.
  returned: success
  type: dict
  sample: {n1: 1, n2: 1, n3: 1}
policies:
  description: The stored policies that gain a right when the upgrade is finished, with their rules and what those
    allow.
  returned: if there are any
  type: list
  elements: dict
  version_added: 0.4.0
  sample: [{name: all, can_grant_policies: true, rules: [{path: "*", allows: [update on identity/entity]}]}]
waiting_for:
  description: The policies that keep the upgrade unfinished until they are narrowed or accepted.
  returned: with RV(policies)
  type: list
  elements: str
  version_added: 0.4.0
  sample: [all]
report:
  description: The same as lines of text, with the next step.
  returned: with RV(policies)
  type: list
  elements: str
  version_added: 0.4.0
  sample: ["finishing the upgrade gives the policy all new rights:",
    "  the rule for * allows read on identity/entity/id/:id"]
"""

import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import progress
from ..module_utils._base.errors import NotFound
from ..module_utils._cluster import module_base
from ..module_utils._cluster.session import RAFT, authorised


def _report(policies: t.Sequence[t.Mapping[str, t.Any]], waiting: t.Sequence[str]) -> list[str]:
    lines = []
    for policy in policies:
        risk = ", with which its holders can get other policies" if policy["can_grant_policies"] else ""
        lines.append(f"finishing the upgrade gives the policy {policy['name']} new rights{risk}:")
        lines += [f"  the rule for {rule['path']} allows {rule['summary']}" for rule in policy["rules"]]
    if waiting:
        risky = ",".join(policy["name"] for policy in policies if policy["can_grant_policies"])
        lines.append(
            f"the upgrade stays unfinished because of {', '.join(waiting)}, and everything works as before. Narrow "
            f"those rules, or add rules that deny the new paths. To accept them, set holdfast_accept_policies={risky}"
        )
    return lines


def finish(module: AnsibleModule) -> dict[str, object]:
    leader = module_base.cluster_of(module).leader()
    try:
        status = leader.get(f"{RAFT}/upgrade").data
    except NotFound:
        return {"changed": False, "format": 0, "servers": {}}
    before = int(status["format"])
    after = max(before, int(status["next_format"]))
    if after > before or module.check_mode:
        authorised(leader, "update", "upgrade", certain=False)
    policies = []
    if after > before:
        policies = leader.get(f"{RAFT}/upgrade?policies=true").data.get("policies", [])
    accepted = {name.lower() for name in module.params["accept_policies"]}
    waiting = [policy["name"] for policy in policies if policy["can_grant_policies"] and policy["name"] not in accepted]
    policy_report = {}
    if policies:
        policy_report = {"policies": policies, "waiting_for": waiting, "report": _report(policies, waiting)}
    if waiting:
        after = before
        if not module.check_mode:
            module_base.warn(
                module, f"The upgrade was not finished. Narrow or accept these policies first: {', '.join(waiting)}"
            )
    if after > before and not module.check_mode:
        leader.put(f"{RAFT}/upgrade", {})
        progress.record("finished the upgrade")
        after = int(leader.get(f"{RAFT}/upgrade").data["format"])
    return {
        **module_base.changes({"format": before}, {"format": after}),
        "format": after,
        "servers": status["servers"],
        **policy_report,
    }


def main() -> None:
    options = {"accept_policies": {"type": "list", "elements": "str", "default": []}}
    module = module_base.api_module(options)
    module_base.run(module, finish, assumed={"changed": False, "format": 0, "servers": {}})


if __name__ == "__main__":
    main()
