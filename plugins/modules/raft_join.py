#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_join
short_description: Let a server join a Raft cluster
version_added: 0.1.0
description:
  - Makes the server at O(url) a member of the cluster of O(leader_api_addr), and waits until it is one.
  - A join with a Shamir seal has two phases; with O(shares_file), O(shares) or O(shares_command) both happen in this one call.
  - Whether anything changed comes from the states of the server and of the membership before and after, since the answers of
    C(sys/storage/raft/join) do not tell.
  - A server that belongs to another cluster, or was removed from this one, is refused; the error says what to wipe.
  - What an interrupted join left behind (a learner of this node_id that never came up) is removed before the server joins again.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._attributes.actiongroup_raft
  - holdfast.raft._connection
  - holdfast.raft._connection.one
  - holdfast.raft._connection.token
  - holdfast.raft._shares
  - holdfast.raft._wait
attributes:
  check_mode:
    support: full
    details: Whether the cluster will accept the server is not known before it is asked.
  diff_mode:
    support: full
  idempotent:
    support: full
options:
  url:
    description:
      - The API address of the server that joins.
  node_id:
    description:
      - The node_id of the server that joins, as its configuration has it.
    type: str
    required: true
  cluster_url:
    description:
      - API addresses, as seen from where the module runs, of members of the cluster, to read the membership from (needs a token).
      - Default is O(leader_api_addr).
    type: list
    elements: str
  leader_api_addr:
    description:
      - The API address, as seen from the joining server, of any member of the cluster.
      - A server with C(ha_storage) is unsealed first and finds the leader through its storage, so this is not sent to it, and
        O(auto_join) has to be left out.
    type: str
  auto_join:
    description:
      - A discovery expression, such as C(provider=aws region=eu-central-1 tag_key=cluster tag_value=vault), in the syntax of
        go-discover. A value with a space, an equals sign, a quote or a backslash stands in double quotes.
      - Together with O(leader_api_addr) the servers that are found are asked besides that one, all at once. Only holdfast can do
        that; the module refuses both for OpenBao and Vault, which would answer with an error that does not say why.
      - The joining server does the search, so it must have what its provider needs (for the playbooks, C(holdfast_extras)).
      - The values of keys that hold secrets by their name (C(secret_access_key), C(session_token), C(password) and the like) are
        masked in all that the module returns and logs. Keep them in a variable that is not shown itself, or better in the
        environment of the server.
    type: str
  auto_join_scheme:
    description: The scheme of discovered addresses.
    type: str
    choices: [http, https]
  auto_join_port:
    description: The port of discovered addresses.
    type: int
  leader_ca_cert:
    description: CA certificate (PEM) that the joining server checks the leader's certificate with.
    type: str
  leader_ca_cert_file:
    description: A file, where the module runs, that holds it.
    type: path
  leader_client_cert:
    description: Client certificate (PEM) for the leader.
    type: str
  leader_client_cert_file:
    description: A file, where the module runs, that holds it.
    type: path
  leader_client_key:
    description: Key (PEM) of the client certificate.
    type: str
  leader_client_key_file:
    description: A file, where the module runs, that holds it.
    type: path
  leader_tls_servername:
    description:
      - The name that the leader's certificate is checked for. OpenBao uses it only when a certificate or a CA is given.
    type: str
  retry:
    description:
      - Let the server ask again and again, in the background, until it finds a cluster.
      - The module waits for that, too. When O(wait_timeout) passes before, it says how often the server has tried, which class of
        problem each address has, and where the exact reasons are; the server goes on.
      - With O(wait=false) it returns at once, with the same in RV(join_status).
    type: bool
    default: false
  log_command:
    description:
      - The command that shows the log of the joining server, on its host. It is only named in messages, never run.
      - For a node of the role P(holdfast.raft.holdfast_node#role) it is C(journalctl -u holdfast) under systemd, else it shows the file
        C(holdfast.log) below C(holdfast_node_log_dir).
    type: str
  non_voter:
    description:
      - Join as a server that never votes. Needs OpenBao 2.2 or holdfast.
      - A server that loses this setting while joining is demoted afterwards.
    type: bool
    default: false
  wait_for:
    description:
      - What to wait for, if the shares and token permit. V(role) waits until it votes, or is a non-voter with O(non_voter=true).
      - V(member) waits only until the leader lists it. This lets several servers become voters concurrently, while
        M(holdfast.raft.raft_peer) waits for all of them.
    type: str
    choices: [member, role]
    default: role
  replace:
    description:
      - A voter of this node_id is a member, but the server is empty (its disk was wiped or replaced). Remove the old one first, if
        that is safe, and let the server join again. Without this option such a server is refused.
    type: bool
    default: false
seealso:
  - module: holdfast.raft.raft_bootstrap
  - module: holdfast.raft.raft_peer
"""

EXAMPLES = r"""
- name: Let it find the cluster by itself, and look how far it has come
  holdfast.raft.raft_join:
    url: https://10.0.0.2:8200
    node_id: n2
    leader_api_addr: https://10.0.0.1:8200
    auto_join: provider=dns host=vault.example
    retry: true
    wait: false
  delegate_to: localhost
  register: joining

- name: Join, unseal, and wait until the server votes
  holdfast.raft.raft_join:
    url: https://10.0.0.2:8200
    node_id: n2
    leader_api_addr: https://10.0.0.1:8200
    leader_ca_cert_file: /etc/pki/holdfast/ca.pem
    ca_cert: /etc/pki/holdfast/ca.pem
    shares_file: ~/.holdfast/init.json
    token_file: ~/.holdfast/init.json
  delegate_to: localhost
  become: false

- name: Add a server that answers reads and never votes, in another data centre
  holdfast.raft.raft_join:
    url: https://10.1.0.1:8200
    node_id: far1
    leader_api_addr: https://10.0.0.1:8200
    leader_ca_cert_file: /etc/pki/holdfast/ca.pem
    non_voter: true
    shares_file: ~/.holdfast/init.json
    token_file: ~/.holdfast/init.json
  delegate_to: localhost

- name: Join a cluster that asks for client certificates and is reached through a balancer
  holdfast.raft.raft_join:
    url: https://10.0.0.2:8200
    node_id: n2
    leader_api_addr: https://balancer.example:8200
    leader_tls_servername: vault.example
    leader_ca_cert_file: /etc/pki/holdfast/ca.pem
    leader_client_cert_file: /etc/pki/holdfast/n2.pem
    leader_client_key_file: /etc/pki/holdfast/n2.key
    cluster_url: [https://10.0.0.1:8200]
    shares_file: ~/.holdfast/init.json
    token_file: ~/.holdfast/init.json
  delegate_to: localhost

- name: Replace a server whose disk was lost, under its name
  holdfast.raft.raft_join:
    url: https://10.0.0.2:8200
    node_id: n2
    leader_api_addr: https://10.0.0.1:8200
    replace: true
    wait_for: member
    shares_file: ~/.holdfast/init.json
    token_file: ~/.holdfast/init.json
  delegate_to: localhost
"""

RETURN = r"""
state:
  description: The server after the call. C(role) is C(voter), C(learner), C(non_voter), C(absent), or C(unknown) without a token and
    with O(wait=false) in the first seconds of a member.
  returned: success
  type: dict
  sample: {initialized: true, sealed: false, role: voter}
  contains:
    joining:
      description: Whether the server goes on asking in the background.
      returned: with O(retry=true) and O(wait=false)
      type: bool
      sample: true
join_status:
  description:
    - What the server says of its attempts to join. C(class) is C(no_answer), C(sealed) (or without a leader), C(mismatch) (another
      seal type or cluster) or C(refused).
    - Also part of a failure by O(wait_timeout) with O(retry=true).
  returned: with O(retry=true) and O(wait=false), when the server is holdfast
  type: dict
  sample:
    pending: true
    since: "2026-11-26T13:40:01Z"
    attempts: 7
    candidates:
      - address: 10.0.0.1:8200
        class: no_answer
"""

from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils import _module
from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._api.session import Cluster, read_nodes
from ansible_collections.holdfast.raft.plugins.module_utils._errors import KeyStoreError, RaftError, TimedOut
from ansible_collections.holdfast.raft.plugins.module_utils._raft import join
from ansible_collections.holdfast.raft.plugins.module_utils._raft.auto_join import secrets_in


class JoinModule(AnsibleModule):  # type: ignore[misc]  # ansible-core has no types
    """Masks the secrets of the expression before anything can be shown: options that are refused, the invocation, the log of modules."""

    def _load_params(self) -> None:
        super()._load_params()
        self.no_log_values.update(secrets_in(self.params.get("auto_join")))


def run(module: AnsibleModule) -> dict[str, object]:
    params = module.params
    request = join.request_of(params)
    awaited = _module.awaited(module)
    members = params["cluster_url"] or [url for url in [params["leader_api_addr"]] if url]
    settings = _module.settings_of(module, needs_token=not awaited, given=members)
    job = join.Join(
        joiner=Client(params["url"], settings),
        node_id=params["node_id"],
        cluster=Cluster(members, settings) if members and settings.token else None,
        request=request,
        shares=[] if awaited else _module.shares_of(module),
        role="non_voter" if params["non_voter"] else "voter",
        wait_for=params["wait_for"],
        replace=params["replace"],
        waiter=_module.waiter_of(module),
        log_command=params["log_command"] or "",
        background=params["retry"] and not params["wait"],
        predicted=bool(awaited),
    )
    before = job.observe()
    if module.check_mode:
        if awaited and (job.node.initialized or any(node.initialized for node in read_nodes(members, settings))):
            raise KeyStoreError(f"{awaited} cannot be read: No such file or directory")
        after = job.predict()
        return {**_module.changes(before, after), "state": after}
    try:
        job.join()
        after = job.finish(params["wait"])
    except RaftError as exc:
        exc.details.update({"changed": True} if job.asked else {})
        if isinstance(exc, TimedOut) and params["retry"]:
            raise job.explained(exc) from None
        raise
    result = {**_module.changes(before, after), "state": after}
    status = job.status() if job.background else None
    if status is not None:
        result["join_status"] = status.as_result()
        if status.attempts:
            _module.warn(module, f"{params['url']}: {job.told(status)}")
    return result


def main() -> None:
    pem = ("leader_ca_cert", "leader_client_cert", "leader_client_key")
    module = JoinModule(
        argument_spec={
            **_module.connection(many=False),
            **_module.authentication(),
            **_module.shares(),
            **_module.waiting(),
            **{f"{name}_file": {"type": "path", "no_log": False} for name in pem},
            "node_id": {"type": "str", "required": True},
            "cluster_url": {"type": "list", "elements": "str"},
            "leader_api_addr": {"type": "str"},
            "auto_join": {"type": "str"},
            "auto_join_scheme": {"type": "str", "choices": ["http", "https"]},
            "auto_join_port": {"type": "int"},
            "leader_ca_cert": {"type": "str"},
            "leader_client_cert": {"type": "str"},
            "leader_client_key": {"type": "str", "no_log": True},
            "leader_tls_servername": {"type": "str"},
            "retry": {"type": "bool", "default": False},
            "log_command": {"type": "str"},
            "non_voter": {"type": "bool", "default": False},
            "wait_for": {"type": "str", "choices": ["member", "role"], "default": "role"},
            "replace": {"type": "bool", "default": False},
        },
        mutually_exclusive=[
            *[(name, f"{name}_file") for name in pem],
        ],
        supports_check_mode=True,
    )
    _module.run(module, run)


if __name__ == "__main__":
    main()
