#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_bootstrap
short_description: Initialise the first server of a cluster and store its unseal keys
version_added: 0.1.0
description:
  - Initialises O(url) if neither it nor any of O(peers) is initialised, and stores the response (the unseal keys and
    the root token).
  - With O(unseal=true), it also unseals that server, in a new cluster or after a restart.
  - With O(ha_storage=true), the module activates Raft on a server that stores its data elsewhere
    (C(sys/storage/raft/bootstrap)).
  - The response to the initialisation has the only copy of the keys, so the module waits at least ten minutes for it,
    whatever O(timeout) says.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.task_lock
  - holdfast.raft._connection.one
  - holdfast.raft._wait
options:
  url:
    description:
      - The API address of the server to initialise, such as C(https://10.0.0.1:8200).
      - Default is E(BAO_ADDR) or E(VAULT_ADDR). Without them, a task on the controller takes the first C(url) of the
        variable C(holdfast_api). With C(delegate_to), this needs C(become=false).
  peers:
    description:
      - API addresses of the cluster's other servers. If one of them is initialised, there is nothing to do.
      - Otherwise the module waits for unreachable peers. If a peer stays unreachable, nothing is initialised, because
        that peer might be initialised already.
      - The addresses in the variable C(holdfast_api) are peers too, unless this option is an empty list. They are also
        left out for a O(url) that is not among them, if the task has its own peers, or names another key store than
        C(holdfast_api) does.
    type: list
    elements: str
    default: []
  watched:
    description: Private. The servers that may lead or must follow, if they are not those in O(peers).
    type: list
    elements: str
    version_added: 0.12.0
  secret_shares:
    description: The number of unseal keys to generate (Shamir seal).
    type: int
    default: 5
  secret_threshold:
    description: The number of unseal keys required to unseal.
    type: int
    default: 3
  pgp_keys:
    description: Public PGP keys (base64), one for each unseal key. The server encrypts the unseal keys with them before
      it returns them.
    type: list
    elements: str
  pgp_key_files:
    description:
      - Like O(pgp_keys), but as files from C(gpg --export) on the host where the module runs. One unseal key is
        generated for each file.
      - holdfast needs its C(pgp) extra for this.
    type: list
    elements: path
  share_dir:
    description: With O(pgp_key_files), a directory that receives each encrypted unseal key as a separate file, such as
      C(ann.asc) for the PGP key C(ann.gpg). Each key holder can use their file as
      O(holdfast.raft.raft_unseal#module:shares_file). The encrypted keys are also stored in O(shares_file).
    type: path
  root_token_pgp_key:
    description: Public PGP key (base64) that the root token is encrypted with.
    type: str
  recovery_shares:
    description: The number of recovery keys to generate (auto-unseal). The module needs at least one.
    type: int
    default: 5
  recovery_threshold:
    description: The number of recovery keys required to authorise an operation.
    type: int
    default: 3
  recovery_pgp_keys:
    description: Like O(pgp_keys), for the recovery keys.
    type: list
    elements: str
  shares_file:
    description:
      - The file that stores the response as JSON, with mode 0600, on the host where the module runs. A missing
        directory is created with mode 0700. A file that already contains keys is never overwritten.
      - Set exactly one of O(shares_file), O(shares_command) and O(return_shares).
    type: path
  shares_command:
    description:
      - A command that stores the response. To save, it is called with the extra argument C(store) and the JSON on
        standard input. With the extra argument C(read), it must print that JSON.
      - If nothing is stored yet, C(read) must print nothing and exit with status 0.
    type: list
    elements: str
  unseal:
    description:
      - Also unseal O(url) with the stored keys. Cannot be combined with O(pgp_keys) or O(pgp_key_files).
      - Like M(holdfast.raft.raft_unseal), it keeps the old members of a recovered cluster from electing a second
        leader. That needs the other servers as peers.
    type: bool
    default: false
  ha_storage:
    description: Set this if Raft is used only for C(ha_storage). The server must be unsealed. The module uses O(token)
      or the stored root token.
    type: bool
    default: false
  return_shares:
    description: Return the response in RV(init) instead of storing it. Set C(no_log) on the task.
    type: bool
    default: false
  allow_ephemeral:
    description: Allow writing O(shares_file) and O(share_dir) to a path that is not known to be mounted into the AWX
      execution environment.
    type: bool
    default: false
notes:
  - C(sys/init) returns the keys only once. The module therefore tests the key store first (it creates, writes, syncs
    and reads back a file), and then saves the response in a single synced write.
  - While it runs, the module also locks the key store with a C(.lock) file next to O(shares_file), so that a run on
    another controller fails. That file stays, and records O(url) and O(peers) as the servers that the keys belong to.
  - If a run is killed after the response arrives but before it is saved, the next run reports this and explains what to
    do.
  - After a restart, an election may need servers that later tasks unseal. So the task waits at most 35 seconds for a
    leader, and then succeeds with a warning. Give O(peers) to save that wait, because they show that too many servers
    are sealed.
seealso:
  - module: holdfast.raft.raft_join
  - module: holdfast.raft.raft_unseal
"""

EXAMPLES = r"""
- name: Initialise a new cluster on its first server
  holdfast.raft.raft_bootstrap:
    url: https://10.0.0.1:8200
    peers: [https://10.0.0.2:8200, https://10.0.0.3:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    shares_file: ~/.holdfast/init.json
    unseal: true
  run_once: true
  delegate_to: localhost
  become: false

- name: Initialise the first server of holdfast_api, which also runs the task on the controller
  holdfast.raft.raft_bootstrap:
    unseal: true
  run_once: true
  vars:
    holdfast_api:  # Usually set once, for the play or in the inventory.
      url: [https://10.0.0.1:8200, https://10.0.0.2:8200]
      ca_cert: /etc/pki/holdfast/ca.pem
      shares_file: ~/.holdfast/init.json

- name: Give each of three people an unseal key that only they can decrypt
  holdfast.raft.raft_bootstrap:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    secret_threshold: 2
    pgp_key_files:
      - "{{ inventory_dir }}/keys/ann.asc"
      - "{{ inventory_dir }}/keys/bob.asc"
      - "{{ inventory_dir }}/keys/eve.asc"
    share_dir: ~/.holdfast/shares
    shares_file: ~/.holdfast/encrypted.json
  run_once: true
  delegate_to: localhost
  become: false

- name: Store the unseal keys in a password manager
  holdfast.raft.raft_bootstrap:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    shares_command: [/usr/local/bin/keep-shares, production]
    unseal: true
  run_once: true
  delegate_to: localhost
  become: false

- name: Initialise an auto-unseal server, which has recovery keys
  holdfast.raft.raft_bootstrap:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    recovery_shares: 5
    recovery_threshold: 3
    shares_file: ~/.holdfast/init.json
  run_once: true
  delegate_to: localhost
  become: false

- name: Activate Raft for a server that has its data in a database
  holdfast.raft.raft_bootstrap:
    url: https://10.0.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    ha_storage: true
    shares_file: ~/.holdfast/init.json
    unseal: true
  run_once: true
  delegate_to: localhost
  become: false
"""

RETURN = r"""
initialized_url:
  description: The API address of an initialised server. The other servers can join through it.
  returned: success
  type: str
  sample: https://10.0.0.1:8200
shares_file:
  description: The file with the unseal keys and the root token, if a file is used. Empty if the cluster was initialised
    by other means.
  returned: success
  type: str
  sample: /home/ops/.holdfast/init.json
share_files:
  description: The files in O(share_dir) that this call has written.
  returned: success
  type: list
  elements: str
  sample: [/home/ops/.holdfast/shares/ann.asc]
init:
  description: The response of C(sys/init), with O(return_shares=true).
  returned: when the server was initialised with O(return_shares=true), also if the module fails afterwards
  type: dict
  sample: {keys: ["…"], keys_base64: ["…"], root_token: "…"}
"""

import json
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.address import have_common_url
from ..module_utils._base.errors import RaftError
from ..module_utils._cluster import election, forecasting, module_base
from ..module_utils._cluster.seal import init as seal_init
from ..module_utils._cluster.seal import pgp
from ..module_utils._cluster.seal.key_store import CommandKeyStore, FileKeyStore, KeyStore, NoKeyStore
from ..module_utils._cluster.seal.one_leader import LeaderGuard
from ..module_utils._cluster.seal.unseal import needs_keys
from ..module_utils._http.client import Client


def run(module: AnsibleModule) -> dict[str, object]:
    key_store = _key_store(module.params)
    key_store.lock(change=not module.check_mode)
    try:
        job = _prepare(module, key_store)
        if module.check_mode:
            return _predict(module, job)
        before = job.observe()  # This refuses to lose or overwrite keys.
        result = _check_key_files(module, job)
        after = _perform(module, job, result)
        return {**module_base.changes(before, after), **result, "initialized_url": job.initialized_url}
    finally:
        key_store.release()


def _key_store(params: dict[str, t.Any]) -> KeyStore:
    if params["shares_file"]:
        return FileKeyStore(params["shares_file"], params["allow_ephemeral"])
    if params["shares_command"]:
        return CommandKeyStore(params["shares_command"])
    return NoKeyStore()


def _prepare(module: AnsibleModule, key_store: KeyStore) -> seal_init.Bootstrap:
    """Build the bootstrap from the module's options."""
    params = module.params
    if params["pgp_key_files"]:
        keys = [pgp.public_key(path) for path in params["pgp_key_files"]]
        params = {**params, "pgp_keys": keys, "secret_shares": len(keys)}
    return seal_init.Bootstrap(
        client=Client(params["url"], module_base.settings_of(module, needs_token=False)),
        peers=params["peers"],
        key_store=key_store,
        request=seal_init.request_of(params),
        waiter=module_base.waiter_of(module),
        patient=params["wait"] and not module.check_mode,
    )


def _guard(module: AnsibleModule, job: seal_init.Bootstrap) -> LeaderGuard:
    params = module.params
    others = params["peers"] if params["watched"] is None else params["watched"]
    return LeaderGuard([job.client.url, *others], job.client.settings, params["wait_timeout"])


def _check_key_files(module: AnsibleModule, job: seal_init.Bootstrap) -> dict[str, object]:
    """Check the files that hold or will hold the keys, and return the results that are known before any change."""
    params = module.params
    shares_file = params["shares_file"] or ""
    if shares_file and job.initialized_url and job.kept is None:
        module.warn(
            f"the cluster at {job.initialized_url} is initialised already and {shares_file} does not exist; its unseal "
            "keys are kept in another place. If you meant another cluster, check url, BAO_ADDR and VAULT_ADDR"
        )
        shares_file = ""
    if not job.initialized_url and params["share_dir"]:
        pgp.check_place(params["share_dir"], params["pgp_key_files"], params["allow_ephemeral"])
    return {"initialized_url": job.initialized_url, "shares_file": shares_file, "share_files": []}


def _perform(module: AnsibleModule, job: seal_init.Bootstrap, result: dict[str, object]) -> dict[str, object]:
    """Initialise the server, add its keys to `result`, and return its new state.

    A later error includes `result`, because the server issues the keys only once.
    """
    params = module.params
    _claim(job.key_store, params, proven=not job.initialized_url)
    response = job.initialize()
    if response is None:
        return _activate(module, job)
    try:
        if params["return_shares"]:
            result["init"] = json.loads(response)
        if params["share_dir"]:
            shares = json.loads(response)["keys_base64"]
            store = params["shares_file"] or "the key store"
            result["share_files"] = module_base.write_share_files(module, shares, store)
        return _activate(module, job)
    except RaftError as exc:
        exc.details.update(result)
        raise


def _activate(module: AnsibleModule, job: seal_init.Bootstrap) -> dict[str, object]:
    """Unseal the server and start Raft for its `ha_storage`, as far as the options ask, and return its new state."""
    params = module.params
    was_sealed = job.nodes[0].sealed
    if params["unseal"]:
        job.unseal(_guard(module, job), params["wait"])
    if params["ha_storage"] and not job.activate_ha_storage():
        module.warn(
            f"{params['url']} was not changed: other servers already form a cluster on its storage. Join it to that "
            "cluster with raft_join"
        )
    if job.lacks_leader:
        module.warn(election.no_leader_warning(job.client.url))
    after = job.observe()
    _claim(job.key_store, params, proven=was_sealed and not after["sealed"])
    return after


def _claim(key_store: KeyStore, params: dict[str, t.Any], proven: bool) -> None:
    """Record next to the key file that its unseal keys belong to the servers of this task.

    This happens only if the keys are `proven` to be theirs, or if one of these servers is already recorded there.
    """
    if not isinstance(key_store, FileKeyStore):
        return
    urls = list(dict.fromkeys([params["url"], *params["peers"]]))
    if proven or have_common_url(urls, key_store.servers()):
        key_store.claim(urls)


def _predict(module: AnsibleModule, job: seal_init.Bootstrap) -> dict[str, object]:
    """Return the result for check mode, in which earlier tasks may not really have started the servers."""
    params = module.params
    forecast = forecasting.Forecast.of(module)
    waiting = forecast.waiting([params["url"], *params["peers"]], job.client.settings)
    stopped_urls = [node.url for node in waiting if not node.reachable]
    if stopped_urls:
        before = job.assume([forecast.after_start(url) for url in stopped_urls])
    else:
        before = job.observe()
    result = _check_key_files(module, job)
    if not job.initialized_url and isinstance(job.key_store, FileKeyStore) and (obstacle := job.key_store.obstacle()):
        module.warn(f"a real run fails, unless an earlier task removes this cause: {obstacle}")
    if params["unseal"] and not stopped_urls and needs_keys(job.nodes[0]):
        _guard(module, job).predict(job.nodes[0])
    after = job.predict(unseal=params["unseal"], ha_storage=params["ha_storage"])
    if before != after:
        result.update(forecasting.predict(module, opened=[params["url"]]))
        result.update(forecasting.unchecked(module, "the servers' certificates and seals", stopped_urls))
    return {**module_base.changes(before, after), **result}


def main() -> None:
    options: module_base.Spec = {
        **module_base.connection(many=False),
        **module_base.waiting(),
        "peers": {"type": "list", "elements": "str", "default": []},
        "watched": {"type": "list", "elements": "str"},
        "secret_shares": {"type": "int", "default": 5, "no_log": False},
        "secret_threshold": {"type": "int", "default": 3, "no_log": False},
        "pgp_keys": {"type": "list", "elements": "str", "no_log": False},
        "pgp_key_files": {"type": "list", "elements": "path", "no_log": False},
        "share_dir": {"type": "path"},
        "root_token_pgp_key": {"type": "str", "no_log": False},
        "recovery_shares": {"type": "int", "default": 5},
        "recovery_threshold": {"type": "int", "default": 3},
        "recovery_pgp_keys": {"type": "list", "elements": "str", "no_log": False},
        "shares_file": {"type": "path"},
        "allow_ephemeral": {"type": "bool", "default": False},
        "shares_command": {"type": "list", "elements": "str"},
        "return_shares": {"type": "bool", "default": False},
        "unseal": {"type": "bool", "default": False},
        "ha_storage": {"type": "bool", "default": False},
    }
    module = module_base.api_module(
        options, mutually_exclusive=[("pgp_keys", "pgp_key_files")], required_by={"share_dir": ["pgp_key_files"]}
    )
    destinations = [name for name in ("shares_file", "shares_command", "return_shares") if module.params[name]]
    if len(destinations) != 1:
        module.fail_json(
            msg=(
                "set exactly one of shares_file, shares_command and return_shares: the server returns the unseal keys "
                "only once"
            )
        )
    if module.params["unseal"] and (module.params["pgp_keys"] or module.params["pgp_key_files"]):
        module.fail_json(msg="unseal is not possible with PGP keys: only their owners can decrypt the shares")
    module_base.run(module, run)


if __name__ == "__main__":
    main()
