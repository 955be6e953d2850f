#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: acl_policy
short_description: Manage ACL policies of holdfast, OpenBao or Vault
version_added: 0.1.0
description:
  - Writes or deletes ACL policies. A policy that differs only in formatting is left unchanged.
  - Needs a token that may read, update and delete C(sys/policies/acl/NAME).
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  name:
    description: The name of the policy. It is converted to lower case. Either this option or O(policies) is required.
    type: str
  policy:
    description: The policy, as an HCL or JSON string or as a dictionary. Required with O(name), unless O(state=absent).
    type: raw
  policies:
    description: Several policies, as a mapping from name to string or dictionary. All of them are parsed before the
      first is written.
    type: dict
  state:
    description: Whether the policy should exist.
    type: str
    choices: [present, absent]
    default: present
seealso:
  - module: holdfast.raft.raft_info
"""

EXAMPLES = r"""
- name: Write a policy that allows saving snapshots
  holdfast.raft.acl_policy:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    name: snapshots
    policy: |
      path "sys/storage/raft/snapshot" {
        capabilities = ["read"]
      }
  run_once: true
  delegate_to: localhost

- name: Write one policy for each file in a directory
  holdfast.raft.acl_policy:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    policies: >-
      {{ dict(files | map('basename') | map('splitext') | map('first') | zip(query('ansible.builtin.file', *files))) }}
  vars:
    files: "{{ query('ansible.builtin.fileglob', 'policies/*.hcl') }}"
  run_once: true
  delegate_to: localhost

- name: Delete a policy
  holdfast.raft.acl_policy:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    name: snapshots
    state: absent
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
policy:
  description: The text of the policy after the task. Empty if the policy does not exist.
  returned: with O(name)
  type: str
  sample: 'path "sys/storage/raft/snapshot" { capabilities = ["read"] }'
written:
  description: The names of the policies that were written or deleted.
  returned: success, and failure after a change
  type: list
  elements: str
  sample: [snapshots]
"""

import json
import typing as t
from urllib.parse import quote, unquote

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import progress
from ..module_utils._base.errors import NotFound, RaftError
from ..module_utils._base.policy_tokens import tokens
from ..module_utils._cluster import capabilities, module_base
from ..module_utils._http.client import Client


def desired_policies(params: dict[str, t.Any]) -> dict[str, str | None]:
    """Map each policy name to its desired text, or to None if it should be deleted.

    Raises RaftError for invalid input.
    """
    texts = params["policies"] if params["name"] is None else {params["name"]: params["policy"]}
    absent = params["state"] == "absent"
    policies = {}
    for raw_name, text in texts.items():
        name = str(raw_name).strip().lower()
        if not name:
            raise RaftError("name is empty: give the name of a policy")
        if name in policies:
            raise RaftError(f"the policy {name} is given twice: policy names are not case-sensitive")
        if name in ("root", "default") and absent:
            raise RaftError(f"the policy {name} cannot be removed")
        if isinstance(text, dict):  # ansible-core before 2.19 converts a JSON string to a dictionary
            text = json.dumps(text)
        if not absent and not isinstance(text, str):
            raise RaftError(f"the policy {name} has no text: give it as HCL or JSON")
        policies[name] = None if absent else text
    return policies


class Plan(t.NamedTuple):
    """The text of a policy before and after the change. None means that the policy does not exist."""

    name: str
    before: str | None
    after: str | None

    @property
    def path(self) -> str:
        return f"sys/policies/acl/{quote(self.name, safe='')}"

    def diff(self) -> dict[str, str]:
        return {"before": self.before or "", "after": self.after or ""}


def plan_policy(leader: Client, name: str, wanted: str | None) -> Plan:
    """Return the plan for one policy. An existing policy that is equivalent to `wanted` keeps its text."""
    plan = Plan(name, None, wanted)
    try:
        before = str(leader.get(plan.path).data["policy"])
    except NotFound:
        return plan
    same = wanted is not None and (before == wanted or tokens(before) == tokens(wanted))
    return plan._replace(before=before, after=before if same else wanted)


def write(leader: Client, todo: list[Plan]) -> None:
    """Write and delete policies. On failure, the error lists those that were already changed."""
    done: list[str] = []
    for plan in todo:
        try:
            if plan.after is None:
                leader.delete(plan.path)
                progress.record(f"removed {plan.name}")
            else:
                leader.put(plan.path, {"policy": plan.after})
                progress.record(f"wrote {plan.name}")
        except RaftError as exc:
            exc.details.update(written=done)
            raise
        done.append(plan.name)


def run(module: AnsibleModule) -> dict[str, object]:
    wanted = desired_policies(module.params)
    for text in wanted.values():
        tokens(text or "")  # reject a policy that cannot be parsed before anything is written
    leader = module_base.cluster_of(module).leader()
    plans = [plan_policy(leader, name, text) for name, text in wanted.items()]
    todo = [plan for plan in plans if plan.before != plan.after]
    if module.check_mode or len(todo) > 1:  # a single denied request cannot leave a partial change
        needs = {}
        for plan in todo:
            needs[unquote(plan.path)] = capabilities.DELETE if plan.after is None else capabilities.UPDATE
        capabilities.check(leader, needs)
    if not module.check_mode:
        write(leader, todo)
    written = [plan.name for plan in todo]
    diffs = [{"before_header": plan.name, "after_header": plan.name, **plan.diff()} for plan in todo]
    result: dict[str, object] = {"changed": bool(written), "written": written, "diff": diffs}
    if module.params["name"] is not None:
        (plan,) = plans
        result.update(policy=plan.after or "", diff=plan.diff())
    return result


def main() -> None:
    options: module_base.Spec = {
        **module_base.authentication(namespaced=True),
        "name": {"type": "str"},
        "policy": {"type": "raw"},
        "policies": {"type": "dict"},
        "state": {"type": "str", "choices": ["present", "absent"], "default": "present"},
    }
    module = module_base.api_module(
        options,
        required_one_of=[("name", "policies")],
        mutually_exclusive=[("name", "policies"), ("policy", "policies")],
    )
    module_base.run(module, run, assumed={"written": []})


if __name__ == "__main__":
    main()
