#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: migration_target
short_description: Internal. List and remove the new cluster's mounts during a migration
version_added: 0.3.0
description:
  - Internal. This is a step of the playbook C(holdfast.raft.migrate).
  - It lists what a restore into this cluster would destroy, and removes the mounts that were left behind.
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
  remove:
    description: The API paths of the mounts to remove with their data, such as V(consul/) or V(auth/github/).
    type: list
    elements: str
    default: []
  settings:
    description: The C(changed_settings) of a report. Those with a C(value) are written, and other fields are kept.
    type: list
    elements: dict
    default: []
    version_added: 0.5.0
  revoke_jobs_of:
    description: The hosts whose tokens for scheduled snapshots are revoked.
    type: list
    elements: str
    default: []
    version_added: 0.4.0
  declare:
    description:
      - The types of mounts whose fields are returned in RV(declared), such as V(pki) or V(auth/jwt).
      - Each type is mounted at C(holdfast-probe/) for a moment, even in check mode.
    type: list
    elements: str
    default: []
    version_added: 0.4.0
  probe_tls:
    description: Private. Whether to fill RV(admits_tls12). A server logs the handshake if it refuses it.
    type: bool
    default: false
seealso:
  - module: holdfast.raft.migration_proof
  - module: holdfast.raft.raft_snapshot
"""

EXAMPLES = r"""
- name: Find out whether the new cluster is empty
  holdfast.raft.migration_target:
    url: [https://10.0.0.1:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/new/init.json
  delegate_to: localhost
"""

RETURN = r"""
contents:
  description: The mounts and policies that neither the server nor the playbooks have created for their own use.
  returned: success
  type: list
  elements: str
  sample: [secret/, auth/approle/, policy app]
declared:
  description: The fields that the product declares, by the type of mount and the path below it.
  returned: success
  type: dict
  sample: {"totp/keys/{}": [account_name, algorithm]}
  version_added: 0.4.0
types:
  description: The plugins in the cluster's catalog, by kind. Empty if it has none, or if the token may not read it.
  returned: success
  type: dict
  sample: {auth: [approle], secret: [pki], database: [mysql-database-plugin]}
  version_added: 0.5.0
admits_tls12:
  description: Private. Whether each HTTPS address admits TLS 1.2, or null if the handshake does not show that.
  returned: success
  type: dict
  sample: {"https://10.0.0.1:8200": true}
rotations:
  description: The time at which the password of each static role was last changed.
  returned: success
  type: dict
  sample: {database/static-roles/app: "2026-01-01T02:00:00Z"}
  version_added: 0.4.0
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import kv, progress
from ..module_utils._cluster import module_base
from ..module_utils._cluster.contents.reader import Reader
from ..module_utils._cluster.contents.source import mounts_of
from ..module_utils._features.migrate import target, tls12


def run(module: AnsibleModule) -> dict[str, object]:
    params = module.params
    with Reader(module_base.cluster_of(module).leader()) as reader:
        removed = [path for path in mounts_of(reader) if path in params["remove"]]
        revoked = target.snapshot_tokens(reader, params["revoke_jobs_of"]) if params["revoke_jobs_of"] else []
        settings = target.missing_settings(reader, params["settings"])
        if not module.check_mode:
            for setting in settings:
                reader.leader.patch(kv.quoted(setting["name"]), {setting["field"]: setting["value"]})
                progress.record(f"set {setting['field']} in {setting['name']}")
            for path in removed:
                reader.leader.delete(target.table_entry(path))
                progress.record(f"removed {path}")
            for accessor in revoked:
                reader.leader.put("auth/token/revoke-accessor", {"accessor": accessor})
                progress.record("revoked a snapshot job's token")
        return {
            "changed": bool(removed or revoked or settings),
            "contents": target.contents(reader, removed),
            "declared": target.declared(reader, params["declare"]),
            "types": target.plugin_types(reader),
            "rotations": target.rotations(reader),
            "admits_tls12": tls12.probe(reader.leader.settings) if params["probe_tls"] else {},
        }


def main() -> None:
    options: module_base.Spec = {
        "remove": {"type": "list", "elements": "str", "default": []},
        "settings": {"type": "list", "elements": "dict", "default": []},
        "revoke_jobs_of": {"type": "list", "elements": "str", "default": []},
        "declare": {"type": "list", "elements": "str", "default": []},
        "probe_tls": {"type": "bool", "default": False},
    }
    module = module_base.api_module(options)
    module_base.run(module, run)


if __name__ == "__main__":
    main()
