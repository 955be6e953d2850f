#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: standby_reload
short_description: Internal. Private. Make OpenBao's standbys load restored data
description:
  - Internal. Its options and results are private, and may change in any version.
  - The playbooks use it once they have stored a restored snapshot's keys. In your own play,
    M(holdfast.raft.raft_snapshot) does the same.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
  - holdfast.raft._shares
attributes:
  diff_mode:
    support: none
  idempotent:
    support: none
options:
  seal_key_file:
    description: The file with the key of the C(static) seal, to verify the recovery keys.
    type: path
  listed:
    description: The standbys that the restore has listed, as in its result C(standby_obstacles).
    type: dict
  restarted:
    description: The API address of a standby that has been restarted. The module then only waits until it serves.
    type: str
  wait_timeout:
    description: The maximum time to wait, in seconds.
    type: int
    default: 120
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
resealed:
  description: The API addresses of the standbys that were sealed and unsealed.
  returned: without O(restarted)
  type: list
  elements: str
  sample: [https://10.0.0.2:8200]
stale:
  description: The other standbys that answer requests themselves, each with the reason why it was not resealed.
  returned: without O(restarted)
  type: dict
  sample: {"https://10.0.0.3:8200": no unseal keys were given}
lost:
  description: The API addresses of the standbys that were sealed or stopped during the restore.
  returned: without O(restarted)
  type: list
  elements: str
  sample: [https://10.0.0.4:8200]
key_error:
  description: The reason why the keys are not known to be the cluster's, or an empty string.
  returned: without O(restarted)
  type: str
  sample: no unseal keys were given
"""

import contextlib

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.errors import KeyStoreError, RaftError
from ..module_utils._base.products import OPENBAO
from ..module_utils._cluster import module_base
from ..module_utils._cluster.raft import standbys
from ..module_utils._cluster.seal.key_sources import seal_key_from_file
from ..module_utils._cluster.snapshot.present import read_start
from ..module_utils._cluster.snapshot.stalls import describe_loss
from ..module_utils._http.client import Client


def read_keys(module: AnsibleModule, leader: Client) -> standbys.Keys:
    """Return whichever keys and seal records can be read. No server is sealed without them."""
    contents = None
    shares = []
    seal_keys = []
    with contextlib.suppress(RaftError):
        contents = read_start(leader)
    try:
        shares = module_base.shares_of(module)
        if module.params["seal_key_file"]:
            seal_keys.append(seal_key_from_file(module.params["seal_key_file"]))
    except KeyStoreError as exc:
        return standbys.Keys(contents, shares, read_error=str(exc))
    return standbys.Keys(contents, shares, seal_keys)


def run(module: AnsibleModule) -> dict[str, object]:
    cluster = module_base.cluster_of(module)
    waiter = module_base.waiter_of(module)
    if module.params["restarted"]:
        standbys.wait_until_serving(cluster, module.params["restarted"], waiter)
        return {"changed": False}

    keys = read_keys(module, cluster.leader())
    obstacles = standbys.find(cluster, keys, waiter, module.params["listed"])
    if module.check_mode:
        stale = {name: obstacle for name, obstacle in obstacles.items() if obstacle}
    else:
        stale = standbys.reseal_all(cluster, obstacles, keys, waiter)
    resealed = [name for name in obstacles if name not in stale]
    lost = [name for name, obstacle in stale.items() if obstacle == standbys.LOST]
    for url in lost:
        module.warn(describe_loss(url, OPENBAO))
        del stale[url]
    return {
        "changed": bool(resealed),
        "resealed": resealed,
        "stale": stale,
        "lost": lost,
        "key_error": keys.proof_error(),
    }


def main() -> None:
    options: module_base.Spec = {
        **module_base.shares(),
        "seal_key_file": {"type": "path", "no_log": False},
        "listed": {"type": "dict"},
        "restarted": {"type": "str"},
        "wait_timeout": {"type": "int", "default": 120},
    }
    module = module_base.api_module(options)
    module_base.run(module, run)


if __name__ == "__main__":
    main()
