#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_rekey
short_description: Replace the unseal keys or recovery keys of a cluster
version_added: 0.2.0
description:
  - Replaces the unseal keys and the root key or, with auto-unseal, the recovery keys. It then rotates the data
    encryption key. No server is restarted or sealed.
  - The new keys are stored in place of the old ones before the old ones stop working. The old keys are saved in
    O(backup_dir), because earlier snapshots need them.
  - Every run replaces the keys. After an interrupted run, the next run determines which keys are valid and continues
    with them.
  - On OpenBao and Vault, it warns of the members that are sealed or away, also in check mode. They miss the new keys,
    and need one more restart after they are back. It finds them among the given addresses, and in the membership if
    the token may read that.
  - Needs a token with the policy C(holdfast-rekey), which the playbook C(policies) writes.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  shares_file:
    description: The file with the current keys, as saved by M(holdfast.raft.raft_bootstrap). The new keys are written
      to it. Its format, other content and owner are preserved, and a symbolic link stays a link. If it is encrypted
      with Ansible Vault, the new keys and the saved old ones are encrypted with the same vault ID.
    type: path
  shares_command:
    description: A command that stores the keys instead of a file, as in M(holdfast.raft.raft_bootstrap).
    type: list
    elements: str
  backup_dir:
    description: The directory for the old keys. Keep it separate from the snapshots that they decrypt.
    type: path
    required: true
  key_dirs:
    description: Other directories where an earlier, interrupted run may have saved the old keys.
    type: list
    elements: path
    default: []
    version_added: 0.3.0
  secret_shares:
    description: The number of new keys. Defaults to the current number. With O(pgp_key_files), the number of files is
      used.
    type: int
  secret_threshold:
    description: The number of new keys required to unseal or to authorise an operation. Defaults to the current
      threshold.
    type: int
  pgp_key_files:
    description: Files with public PGP keys, one for each new key holder.
    type: list
    elements: path
  share_dir:
    description: With O(pgp_key_files), a directory that receives one file for each key holder.
    type: path
  allow_ephemeral:
    description: Allow writing the keys to a path that is not known to be mounted into the AWX execution environment.
    type: bool
    default: false
  force:
    description: Cancel a rekey that someone else has in progress.
    type: bool
    default: false
  rotate_root_key:
    description:
      - With auto-unseal, also rotate the root key. Otherwise, after a seal key rotation, the old seal key and an old
        snapshot together still reveal the root key.
      - Vault does not support this.
    type: bool
    default: false
    version_added: 0.3.0
  members:
    description: The API address of each member, by node ID. The warning about absent members then uses these names.
    type: dict
    default: {}
    version_added: 0.8.0
seealso:
  - module: holdfast.raft.raft_bootstrap
"""

EXAMPLES = r"""
- name: Replace the unseal keys after a key holder has left
  holdfast.raft.raft_rekey:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    shares_file: ~/.holdfast/init.json
    backup_dir: ~/.holdfast/old-keys
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
former_shares_file:
  description: The file with the previous keys. Empty in check mode.
  returned: success
  type: str
  sample: /home/ada/.holdfast/old-keys/before-rekey-20261224T101500Z-1f2e3d4c.keys.json
share_files:
  description: With O(share_dir), the file for each key holder.
  returned: success
  type: list
  elements: str
  sample: [/home/ada/shares/eva.asc]
absent_members:
  description: The state of each member of OpenBao or Vault that misses the new keys, by its node ID or its address.
  returned: success
  type: dict
  sample: {n3: is sealed}
  version_added: 0.8.0
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import ephemeral, progress
from ..module_utils._base.errors import RaftError, Refused
from ..module_utils._base.products import VAULT, has_auto_unseal, kind_of, rekey_path
from ..module_utils._cluster import capabilities, module_base
from ..module_utils._cluster.seal import pgp
from ..module_utils._cluster.seal.rekey import KeyLocation, Rekey, rekey
from ..module_utils._features.servers import data_key

ROTATE = "sys/rotate"  # rotates the data encryption key
ROTATE_ROOT = "sys/rotate/root"


def run(module: AnsibleModule) -> dict[str, object]:
    params = module.params
    public_keys = [pgp.public_key(path) for path in params["pgp_key_files"] or []]
    ephemeral.check(
        params["shares_file"] or params["backup_dir"],
        params["allow_ephemeral"] or bool(params["shares_command"]),
        is_key=True,
    )
    ephemeral.check(params["backup_dir"], params["allow_ephemeral"], is_key=True)
    if params["share_dir"] and public_keys:
        pgp.check_place(params["share_dir"], params["pgp_key_files"], params["allow_ephemeral"])
    location = KeyLocation(params["shares_file"] or "", params["shares_command"] or [])
    location.check_writable()
    cluster = module_base.cluster_of(module)
    leader = cluster.leader()
    status = leader.get("sys/seal-status").body
    if kind_of(status) is None:
        raise Refused(f"{leader.url} is not a holdfast, OpenBao or Vault server; nothing was changed")
    base = rekey_path(status)
    rotates_root_key = params["rotate_root_key"] and has_auto_unseal(status)
    if rotates_root_key and kind_of(status) == VAULT:
        raise Refused(
            "rotate_root_key: Vault cannot replace only its root key; nothing was changed. Leave the option out"
        )
    needs = {f"{base}/init": capabilities.UPDATE, f"{base}/update": capabilities.UPDATE, ROTATE: capabilities.SUDO}
    if rotates_root_key:
        needs[ROTATE_ROOT] = capabilities.SUDO
    capabilities.check(leader, needs)
    absent = data_key.find_absent(cluster, leader, params["members"])
    if absent:
        module.warn(data_key.describe_absent(absent, has_unseal_keys=not has_auto_unseal(status)))
    if module.check_mode:
        return {"changed": True, "former_shares_file": "", "share_files": [], "absent_members": absent}

    request = {
        "secret_shares": len(public_keys) or params["secret_shares"] or status.get("n") or 5,
        "secret_threshold": params["secret_threshold"] or status.get("t") or 3,
    }
    if public_keys:
        request["pgp_keys"] = public_keys
    response, former_file = rekey(
        Rekey(leader, base, has_auto_unseal(status)),
        location,
        params["backup_dir"],
        request,
        params["force"],
        params["key_dirs"],
    )
    module_base.mask(module, [*response["keys"], *response["keys_base64"]])
    progress.record("replaced the key shares")
    files: list[str] = []
    if public_keys and params["share_dir"]:
        files = module_base.write_share_files(module, response["keys_base64"], location.place)

    try:
        if rotates_root_key:
            leader.put(ROTATE_ROOT, {})
            progress.record("rotated the root key")
        leader.put(ROTATE, {})
    except RaftError as exc:
        keys = "the root key or the data key" if rotates_root_key else "the data key"
        raise RaftError(
            f"the new shares in {location.place} are valid, but {keys} was not rotated: {exc}. Until a rekey has "
            "finished, an old key and an old snapshot can still decrypt new data. Remove the cause, and run this again"
        ) from exc
    return {"changed": True, "former_shares_file": former_file, "share_files": files, "absent_members": absent}


def main() -> None:
    options: module_base.Spec = {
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
        "members": {"type": "dict", "default": {}},
    }
    module = module_base.api_module(options, required_by={"share_dir": ["pgp_key_files"]})
    if bool(module.params["shares_file"]) == bool(module.params["shares_command"]):
        module.fail_json(
            msg="set either shares_file or shares_command: the new shares take the place of the old ones there"
        )
    module_base.run(module, run)


if __name__ == "__main__":
    main()
