#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: migration_proof
short_description: Prove that a new cluster has the data of the old one
version_added: 0.3.0
description:
  - Records an inventory of the old cluster through its API, and later compares the new cluster with it. The task fails
    on any difference, and on anything that cannot be read. It reports names and counts, never values.
  - It compares mounts and their settings, policies, every KV secret with its metadata and readable versions, AppRoles
    and their secret IDs, users, token roles, JWT, OIDC and Kubernetes roles, entities, groups, tokens and their
    capabilities, and audit devices and their salts. Times may differ by less than a second.
  - Between Vault and OpenBao it also compares OIDC and MFA settings, and every configuration, role and key that
    C(sys/) and the built-in types of mounts declare. It never reads a path that issues credentials.
  - With holdfast on either side, it compares the issuers, keys, roles, settings, certificates and revocations of PKI,
    SSH and transit mounts. Each issuer must serve its CRL, and each transit key must accept ciphertexts, signatures and
    HMACs that the old cluster has made. For a move to holdfast, give O(report) in both states.
  - A field that only the old cluster returns is a difference, unless it has its default value.
  - If M(holdfast.raft.migration_canaries) ran before the recording, the comparison also logs in with the canaries.
  - Use the same token in both states. It must be allowed to read everything and to use the transit keys, as a root
    token is.
notes:
  - The API does not show passwords, private keys, deleted versions, leases or the cubbyholes of other tokens, so they
    are not compared.
  - A token that expires before the comparison is not a difference. Its child tokens are, because the API does not show
    a token's parent.
  - In the playbook C(migrate), the comparison also revokes each token that was made just before the snapshot and was
    revoked after it.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
attributes:
  check_mode:
    support: full
    details:
      - Reads the cluster, but writes no file and does not log in with the canaries.
  diff_mode:
    support: none
  idempotent:
    support: partial
    details:
      - V(recorded) always writes the file.
options:
  state:
    description: V(recorded) writes the inventory of the old cluster. V(compared) compares the new cluster with it.
    type: str
    required: true
    choices: [recorded, compared]
  path:
    description:
      - The file of the inventory, which gets the mode 0600. It holds names and expiry times, and an HMAC in place of
        each value.
      - It also holds the samples that the transit keys have made.
    type: path
    required: true
  run_id:
    description: The text that identifies the move. The key of the HMACs is derived from it and the task's token.
    type: str
    required: true
  report:
    description:
      - The JSON report of C(holdfast operator raft snapshot convert), or the result of
        M(holdfast.raft.migration_check).
      - What it leaves behind, replaces or lists as C(accepted) is not a difference. A token, user or role that it drops
        must not exist in the new cluster.
    type: dict
  hash_key:
    description: The key of the HMACs, in place of the derived one.
    type: str
    version_added: 0.4.0
seealso:
  - module: holdfast.raft.migration_check
  - module: holdfast.raft.migration_canaries
"""

EXAMPLES = r"""
- name: Record the old cluster
  holdfast.raft.migration_proof:
    url: https://old.example.com:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/old.json
    state: recorded
    path: ~/.holdfast/inventory.json
    run_id: move-1
  run_once: true
  delegate_to: localhost

- name: Compare the new cluster with it
  holdfast.raft.migration_proof:
    url: https://new.example.com:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/old.json
    state: compared
    path: ~/.holdfast/inventory.json
    run_id: move-1
    report: "{{ report }}"
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
counts:
  description: The number of objects that were recorded or found equal, by kind.
  returned: when the cluster was read
  type: dict
  sample: {mount: 9, policy: 4, secret: 120, token: 3, canary: 3}
differences:
  description: The first 1,000 differences, one for each object. The name of a token is its accessor.
  returned: when the cluster was read
  type: list
  elements: dict
  sample: [{kind: secret, name: kv/app/db, problem: differs in value of version 2}]
known_secrets:
  description: The number of KV secrets, and the names of those that some versions cannot store again, for
    M(holdfast.raft.migration_check).
  returned: when O(state=recorded)
  type: dict
  sample: {count: 120, large: [kv/app/hosts]}
  version_added: 0.5.0
settings_only:
  description: The mounts whose settings were compared, but not their contents, and the sealed namespaces.
  returned: when the cluster was read
  type: list
  elements: str
  sample: [openldap/]
not_compared:
  description: The number of objects that were not compared, by the reason.
  returned: when O(state=compared) and the cluster was read
  type: dict
  sample: {left behind: 2, expired: 1}
fields_not_compared:
  description: The differences that the report accepts, each as the object and its field.
  returned: when O(state=compared) and the cluster was read
  type: list
  elements: str
  sample: ["pki/roles/web:serial_number_source"]
"""

import collections
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import server_texts
from ..module_utils._base.errors import ApiError, RaftError, Refused
from ..module_utils._base.text import counted, shortened
from ..module_utils._cluster import module_base
from ..module_utils._cluster import token as api_token
from ..module_utils._cluster.contents.reader import Reader
from ..module_utils._features.migrate import record
from ..module_utils._features.migrate.canaries import Canaries, derive
from ..module_utils._features.migrate.check import token_refusal
from ..module_utils._features.migrate.comparison import Comparison, Expected, difference
from ..module_utils._features.migrate.findings import UNUSABLE
from ..module_utils._features.migrate.inventory import Survey

MAX_RETURNED = 1000
MAX_IN_MESSAGE = 10


def unreadable(survey: Survey) -> list[dict[str, str]]:
    """Return a difference for each path that could not be read."""
    return [difference("path", path, reason) for path, reason in sorted(survey.unreadable.items())]


def conclude(differences: list[dict[str, str]], problem: str, advice: str, **result: t.Any) -> dict[str, t.Any]:
    """Return the result, or raise RaftError with it if there are differences."""
    if not differences:
        return {**result, "differences": []}
    counts = collections.Counter(entry["kind"] for entry in differences)
    names = shortened([" ".join(entry.values()) for entry in differences], MAX_IN_MESSAGE, separator="; ", last="; ")
    raise RaftError(
        f"{problem} ({counted(counts)}): {names}. {advice}", **result, differences=differences[:MAX_RETURNED]
    )


def revoke(reader: Reader, inventory: record.Inventory, accessors: t.Iterable[str]) -> None:
    """Revoke each token in its own namespace, because no other one accepts its accessor."""
    namespaces = [item.name for item in inventory.items if item.kind == "namespace"]
    owners = {item.name: item.owner for item in inventory.items if item.kind == "token"}
    for accessor in accessors:
        namespace = max((path for path in namespaces if owners[accessor].startswith(path)), key=len, default="")
        try:
            reader.leader.below(namespace).put("auth/token/revoke-accessor", {"accessor": accessor})
        except ApiError as exc:
            if not exc.says(*server_texts.UNKNOWN_ACCESSOR):
                raise


def recorded(module: AnsibleModule, reader: Reader, hasher: record.Hasher, expected: Expected) -> dict[str, t.Any]:
    survey = Survey(reader, hasher, [reader.product, expected.to or reader.product], expected.left_behind)
    inventory = survey.take()
    result = conclude(
        unreadable(survey),
        "the old cluster cannot be read completely",
        "Nothing was recorded. Use a root token, and look up any other error in the server's log",
        counts=dict(collections.Counter(item.kind for item in inventory.items)),
        settings_only=[*inventory.settings_only, *inventory.sealed],
    )
    inventory.canaries = Canaries(reader.leader, module.params["run_id"]).exist()
    inventory.own_token = api_token.renewable_accessor(reader.leader)
    if not module.check_mode:
        record.save(inventory, module.params["path"])
    secrets = {"count": survey.secret_count, "large": sorted(survey.large_secrets)}
    return {**result, "changed": True, "known_secrets": secrets}


def compared(module: AnsibleModule, reader: Reader, hasher: record.Hasher, expected: Expected) -> dict[str, t.Any]:
    old = record.load(module.params["path"])
    if old.key_check != hasher.check:
        raise Refused(
            f"{module.params['path']} was recorded with another token or run_id: use the same ones as for "
            "state=recorded"
        )
    survey = Survey(reader, hasher, [old.product, reader.product], expected.left_behind, old.samples)
    new = survey.take()
    comparison = Comparison(old, new, expected, reader.now())
    if not module.check_mode:
        revoke(reader, new, comparison.stale_tokens)
    unusable = {path for path in survey.unreadable if f"{path}:{UNUSABLE}" in expected.accepted}
    all_differences = [*unreadable(survey), *comparison.differences]
    differences = [entry for entry in all_differences if entry["name"] not in unusable]
    if old.canaries and not module.check_mode:
        problems = Canaries(reader.leader, module.params["run_id"]).login_errors(expected.dropped)
        differences += [difference("canary", name, problem) for name, problem in problems.items() if problem]
        comparison.counts["canary"] = sum(not problem for problem in problems.values())

    finding_names = [finding.name for finding in comparison.findings]
    accepted = [name for name in finding_names if name in expected.accepted]
    accepted += [f"{path}:{UNUSABLE}" for path in sorted(unusable)]
    unaccepted = [name for name in finding_names if name not in expected.accepted]
    unread_namespaces = {*old.sealed, *new.sealed, *old.unread_namespaces()}
    advice = "Do not use the new cluster"
    if unaccepted:
        names = shortened(unaccepted, MAX_IN_MESSAGE)
        advice += f". To accept differences in another move, name them in leave_behind: {names}"
    return conclude(
        differences,
        "the new cluster differs from the old one",
        advice,
        changed=bool(comparison.stale_tokens),
        counts=dict(comparison.counts),
        settings_only=sorted(unread_namespaces | (set(old.settings_only) & set(new.settings_only))),
        not_compared=dict(comparison.excused),
        fields_not_compared=accepted,
    )


def run(module: AnsibleModule) -> dict[str, t.Any]:
    expected = Expected.of(module.params["report"])
    cluster = module_base.cluster_of(module)
    hash_key = module.params["hash_key"] or derive(cluster.settings.token, module.params["run_id"], "inventory")
    hasher = record.Hasher(hash_key)
    with Reader(cluster.leader()) as reader:
        if refusal := token_refusal(reader):
            raise Refused(refusal)
        if module.params["state"] == "recorded":
            return recorded(module, reader, hasher, expected)
        return compared(module, reader, hasher, expected)


def main() -> None:
    options: module_base.Spec = {
        "state": {"type": "str", "required": True, "choices": ["recorded", "compared"]},
        "path": {"type": "path", "required": True},
        "run_id": {"type": "str", "required": True},
        "report": {"type": "dict"},
        "hash_key": {"type": "str", "no_log": True},
    }
    module = module_base.api_module(options)
    module_base.run(module, run)


if __name__ == "__main__":
    main()
