#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_rekey
short_description: Replace the unseal shares of a cluster
version_added: 0.2.0
description:
  - Replaces the unseal shares, and with them the root key; with an automatic seal the recovery shares. Then the cluster encrypts with a new
    data key. No server restarts, and none is sealed.
  - The new shares are kept in the place of the old ones before these stop working. The old ones stay in O(backup_dir), since they open the
    snapshots that were saved before.
  - Every call replaces them. After a run that was cut off, another one finds out which shares are valid, and goes on with them.
  - Needs a token with the policy C(holdfast-rekey), which the playbook C(policies) writes.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.full
  - holdfast.raft._attributes.actiongroup_raft
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._connection.token
options:
  shares_file:
    description: The file of the present shares, as M(holdfast.raft.raft_bootstrap) keeps them. The new ones are written there.
      The file keeps its format, its other content and its owner, and a symbolic link stays one. A file that is encrypted with Ansible Vault
      is refused.
    type: path
  shares_command:
    description: A program that keeps them instead, as in M(holdfast.raft.raft_bootstrap).
    type: list
    elements: str
  backup_dir:
    description: The directory for the old shares. Keep it apart from the snapshots that they open.
    type: path
    required: true
  key_dirs:
    description: Other directories where an earlier run, which was cut off, may have saved the old shares.
    type: list
    elements: path
    default: []
    version_added: 0.3.0
  secret_shares:
    description: Number of new shares; by default as many as there are. With O(pgp_key_files), their number.
    type: int
  secret_threshold:
    description: How many of them are needed, by default as many as until now.
    type: int
  pgp_key_files:
    description: Files of public PGP keys, one for each keeper of a new share.
    type: list
    elements: path
  share_dir:
    description: With O(pgp_key_files), a directory for one file for each keeper.
    type: path
  allow_ephemeral:
    description: Write them also in the container of a job, on a path that is not known to be mounted.
    type: bool
    default: false
  force:
    description: End the attempt of somebody else, who is replacing the shares at this moment.
    type: bool
    default: false
  rotate_root_key:
    description:
      - Replace the root key under an automatic seal, too. After a new seal key, the old one and an old snapshot would still give it away.
      - Vault cannot do that.
    type: bool
    default: false
    version_added: 0.3.0
seealso:
  - module: holdfast.raft.raft_bootstrap
"""

EXAMPLES = r"""
- name: Replace the unseal shares after a keeper has left
  holdfast.raft.raft_rekey:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    token_file: ~/.holdfast/init.json
    shares_file: ~/.holdfast/init.json
    backup_dir: ~/.holdfast/old-keys
  delegate_to: localhost
"""

RETURN = r"""
former_shares_file:
  description: The file with the shares that were valid until now. Empty in check mode.
  returned: success
  type: str
  sample: /home/ada/.holdfast/old-keys/before-rekey-20261224T101500Z-1f2e3d4c.keys.json
share_files:
  description: With O(share_dir), the file for each keeper.
  returned: success
  type: list
  elements: str
  sample: [/home/ada/shares/eva.asc]
"""

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils import _ephemeral, _module
from ansible_collections.holdfast.raft.plugins.module_utils._api import capabilities
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._products import VAULT, has_auto_unseal, kind_of, rekey_path
from ansible_collections.holdfast.raft.plugins.module_utils._seal import pgp
from ansible_collections.holdfast.raft.plugins.module_utils._seal.rekey import KeyLocation, Rekey, rekey

ROTATE = "sys/rotate"  # of the data key
ROTATE_ROOT = "sys/rotate/root"


def run(module: AnsibleModule) -> dict[str, object]:
    params = module.params
    keys = [pgp.public_key(path) for path in params["pgp_key_files"] or []]
    _ephemeral.check(params["shares_file"] or params["backup_dir"], params["allow_ephemeral"] or bool(params["shares_command"]))
    _ephemeral.check(params["backup_dir"], params["allow_ephemeral"])
    if params["share_dir"] and keys:
        pgp.check_place(params["share_dir"], params["pgp_key_files"], params["allow_ephemeral"])
    kept = KeyLocation(params["shares_file"] or "", params["shares_command"] or [])
    kept.check_writable()
    leader = _module.cluster_of(module).leader()
    status = leader.get("sys/seal-status").body
    if kind_of(status) is None:
        raise Refused(f"{leader.url} is no secret store; nothing was changed")
    base = rekey_path(status)
    new_root = params["rotate_root_key"] and has_auto_unseal(status)
    if new_root and kind_of(status) == VAULT:
        raise Refused("rotate_root_key: Vault cannot replace only its root key; nothing was changed. Leave the option out")
    rotations = dict.fromkeys([ROTATE, *([ROTATE_ROOT] if new_root else [])], capabilities.SUDO)
    capabilities.check(leader, {f"{base}/init": capabilities.UPDATE, f"{base}/update": capabilities.UPDATE, **rotations})
    if module.check_mode:
        return {"changed": True, "former_shares_file": "", "share_files": []}
    wish = {
        "secret_shares": len(keys) or params["secret_shares"] or status.get("n") or 5,
        "secret_threshold": params["secret_threshold"] or status.get("t") or 3,
        **({"pgp_keys": keys} if keys else {}),
    }
    answer, before = rekey(
        Rekey(leader, base, has_auto_unseal(status)), kept, params["backup_dir"], wish, params["force"], params["key_dirs"]
    )
    module.no_log_values.update(answer["keys"], answer["keys_base64"])
    files: list[str] = []
    if keys and params["share_dir"]:
        try:
            files = pgp.write(params["share_dir"], params["pgp_key_files"], answer["keys_base64"])
        except OSError as exc:
            module.warn(f"the encrypted shares are in {kept.place} only, since {params['share_dir']} cannot be written: {exc.strerror}")
    try:
        if new_root:
            leader.put(ROTATE_ROOT, {})
        leader.put(ROTATE, {})
    except RaftError as exc:
        if new_root:
            raise RaftError(
                f"the new shares in {kept.place} are valid, but the root key or the data key is the old one: {exc}. Until a rekey has "
                "replaced both, an old seal key and an old snapshot still open new data. Run this again"
            ) from exc
        module.warn(f"the new shares are valid, but the data key is the old one: {exc}. Run: operator rotate")
    return {"changed": True, "former_shares_file": before, "share_files": files}


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            **_module.connection(),
            **_module.authentication(),
            "shares_file": {"type": "path", "no_log": False},
            "shares_command": {"type": "list", "elements": "str", "no_log": False},
            "backup_dir": {"type": "path", "required": True},
            "key_dirs": {"type": "list", "elements": "path", "default": [], "no_log": False},
            "secret_shares": {"type": "int", "no_log": False},
            "secret_threshold": {"type": "int", "no_log": False},
            "pgp_key_files": {"type": "list", "elements": "path", "no_log": False},
            "share_dir": {"type": "path"},
            "allow_ephemeral": {"type": "bool", "default": False},
            "rotate_root_key": {"type": "bool", "default": False, "no_log": False},
            "force": {"type": "bool", "default": False},
        },
        required_by={"share_dir": ["pgp_key_files"]},
        supports_check_mode=True,
    )
    if bool(module.params["shares_file"]) == bool(module.params["shares_command"]):
        module.fail_json(msg="set either shares_file or shares_command: the new shares take the place of the old ones there")
    _module.run(module, run)


if __name__ == "__main__":
    main()
