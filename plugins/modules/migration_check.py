#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: migration_check
short_description: Report what a move to another product would break
version_added: 0.3.0
description:
  - Reads the old cluster through its API, and changes nothing. The task succeeds even if there are RV(refusals).
  - From Vault to OpenBao, it finds external plugins, policies that OpenBao cannot parse, templated rules that it would
    ignore, mounts, database connections and transit keys of types that it lacks, and settings that it does not declare.
  - From Vault to OpenBao, and between versions of one product, it finds the policies, roles, keys and logins that would
    behave differently. If the new cluster has lower limits for requests, it reads each KV secret to measure it.
  - The playbook C(holdfast.raft.migrate) also compares the old cluster with a copy in the new product, which finds
    more.
  - In every direction it checks what no snapshot shows, which is the storage, the edition, the servers' TTL settings
    and the task's token.
  - The result can be passed to M(holdfast.raft.migration_proof) as its report.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  to:
    description: The product of the new cluster.
    type: str
    required: true
    choices: [holdfast, openbao, vault]
  to_version:
    description: The version of the new cluster. The default is the old cluster's within one product, and otherwise
      any OpenBao from 2.6.6 to 2.7.4, or any Vault from 1.19 to 2.0.1.
    type: str
    version_added: 0.5.0
  leave_behind:
    description: The API paths of the mounts that may stay behind, such as V(consul/), and the names of the accepted
      RV(findings).
    type: list
    elements: str
    default: []
  settings:
    description: From Vault to OpenBao, report each setting that is not at its default, and that OpenBao 2.6 does not
      declare.
    type: bool
    default: true
    version_added: 0.4.0
  types:
    description: The plugins of a new OpenBao cluster, as lists below C(auth), C(secret) and C(database). The default is
      those that O(to_version) has built in, or else those of OpenBao 2.6.
    type: dict
    version_added: 0.5.0
  known_secrets:
    description: The result of M(holdfast.raft.migration_proof) with this name. The secrets are then not all read again.
    type: dict
    version_added: 0.5.0
    suboptions:
      count:
        description: The number of KV secrets.
        type: int
        required: true
      large:
        description: The names of the secrets whose size is to be checked.
        type: list
        elements: str
        required: true
seealso:
  - module: holdfast.raft.migration_proof
"""

EXAMPLES = r"""
- name: Check whether Vault's data would work in OpenBao
  holdfast.raft.migration_check:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    to: openbao
    leave_behind: [consul/]
  register: report
  failed_when: report.refusals | length > 0
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
ok:
  description: Whether there are no refusals.
  returned: success
  type: bool
  sample: true
from:
  description: The product and version of the old cluster.
  returned: success
  type: dict
  sample: {product: vault, version: 2.0.1}
to:
  description: The product of the new cluster.
  returned: success
  type: str
  sample: openbao
seal:
  description: The type of the old cluster's seal.
  returned: success
  type: str
  sample: shamir
moves:
  description: The numbers of objects in the old cluster, without the mounts in RV(left_behind).
  returned: success
  type: dict
  sample: {mounts: 5, auth_methods: 2, policies: 4, secrets: 120, tokens: 9}
left_behind:
  description: The mounts that OpenBao cannot serve, and whether O(leave_behind) names them.
  returned: success
  type: list
  elements: dict
  sample: [{name: consul/, what: OpenBao has no secrets engine of the type consul., accepted: true}]
findings:
  description: The settings that the new product would drop, read or apply differently, and whether O(leave_behind)
    names them.
  returned: success
  type: list
  elements: dict
  sample: [{name: "auth/jwt/config:jwks_pairs", what: OpenBao drops jwks_pairs of this configuration., accepted: false}]
  version_added: 0.4.0
accepted:
  description: The entries of O(leave_behind) that name a finding. M(holdfast.raft.migration_proof) excuses these
    differences.
  returned: success
  type: list
  elements: str
  sample: ["auth/jwt/config:jwks_pairs"]
  version_added: 0.4.0
changed_settings:
  description: The settings that keep a behaviour in the new cluster. The playbook C(holdfast.raft.migrate) writes them
    after the restore.
  returned: success
  type: list
  elements: dict
  sample: [{name: pki/roles/web, field: not_before_bound, value: forbid}]
  version_added: 0.5.0
remove_after:
  description: The API paths of the mounts to remove from the new cluster after the restore.
  returned: success
  type: list
  elements: str
  sample: [consul/, auth/github/]
refusals:
  description: The reasons why the move must not be made, each with its remedy.
  returned: success
  type: list
  elements: str
  sample: [The old cluster is in the middle of a seal migration. Finish that first.]
consents:
  description: Private. Those of RV(refusals) that O(leave_behind) can lift.
  returned: success
  type: list
  elements: str
  sample: []
admits_tls12:
  description: Private. Whether each HTTPS address admits TLS 1.2, or null if the handshake does not show that.
  returned: success
  type: dict
  sample: {"https://10.0.0.1:8200": true}
audit_devices:
  description: The audit devices by path. The value of an option that may be a secret is replaced by its hash.
  returned: success
  type: dict
  sample: {file/: {type: file, description: "", options: {file_path: /var/log/vault/audit.log}, local: false}}
audit_files:
  description: The files of the audit devices. The new servers must be able to write them.
  returned: success
  type: list
  elements: str
  sample: [/var/log/vault/audit.log]
notes:
  description: Other things to know before the move.
  returned: success
  type: list
  elements: str
  sample: [The token of this run expires in 50 minutes. It must last until the move has ended.]
"""

import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._cluster import module_base
from ..module_utils._cluster.contents.reader import Reader
from ..module_utils._features.migrate import tls12
from ..module_utils._features.migrate.check import Check
from ..module_utils._features.migrate.tables import PRODUCTS


def run(module: AnsibleModule) -> dict[str, t.Any]:
    with Reader(module_base.cluster_of(module, only_reports=True).leader()) as reader:
        params = module.params
        check = Check(
            reader,
            params["to"],
            params["leave_behind"] or (),
            params["settings"],
            params["types"],
            params["to_version"] or "",
        )
        report = check.report(params["known_secrets"])
        return {"changed": False, **report, "admits_tls12": tls12.probe(reader.leader.settings)}


def main() -> None:
    options: module_base.Spec = {
        "to": {"type": "str", "required": True, "choices": list(PRODUCTS)},
        "to_version": {"type": "str"},
        "leave_behind": {"type": "list", "elements": "str", "default": []},
        "settings": {"type": "bool", "default": True},
        "known_secrets": {
            "type": "dict",
            "no_log": False,
            "options": {
                "count": {"type": "int", "required": True},
                "large": {"type": "list", "elements": "str", "required": True},
            },
        },
        "types": {"type": "dict"},
    }
    module = module_base.api_module(options)
    module_base.run(module, run, assumed={"changed": False})


if __name__ == "__main__":
    main()
