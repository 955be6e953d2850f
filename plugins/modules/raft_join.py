#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: raft_join
short_description: Join a server to a Raft cluster
version_added: 0.1.0
description:
  - Joins the server at O(url) to the cluster at O(leader_api_addr). With a token, it waits until the leader lists the
    server. RV(membership) says whether that was confirmed.
  - With a Shamir seal, a join has two phases, the join request and the unseal. With O(shares_file), O(shares) or
    O(shares_command), this task does both.
  - A server that has joined already is only unsealed, so the same task brings it back after a restart.
  - Like M(holdfast.raft.raft_unseal), it keeps the old members of a recovered cluster from electing a second leader.
    That needs all servers in O(cluster_url), or in the variable C(holdfast_api).
  - The task fails for a server that belongs to another cluster or was removed from this one. The error says which data
    to wipe.
  - A new server of OpenBao or Vault is refused if its version is older than the leader's.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.task_lock
  - holdfast.raft._connection.one
  - holdfast.raft._shares
  - holdfast.raft._wait
attributes:
  check_mode:
    support: full
    details:
      - Check mode cannot predict whether the cluster will accept the server, or a sealed server the keys.
      - It does not unseal, so it cannot tell that a sealed server was removed, or has lost the data of its
        C(ha_storage). Nor can it tell whether the unseal will bring about an election.
options:
  url:
    description:
      - The API address of the server that joins. The variable C(holdfast_api) does not supply it.
    required: true
  node_id:
    description: The node ID in the joining server's configuration.
    type: str
    required: true
  cluster_url:
    description:
      - API addresses of cluster members, as reachable from the host where the module runs. The membership is read from
        them.
      - Defaults to O(leader_api_addr). With four or more servers, list them all, which saves a wait after a restart.
    type: list
    elements: str
  watched:
    description: Private. Further servers that may lead or must follow.
    type: list
    elements: str
    default: []
    version_added: 0.12.0
  leader_api_addr:
    description:
      - The API address of any cluster member, as reachable from the joining server.
      - A server with C(ha_storage) is unsealed first and finds the leader through its storage. This address is not sent
        to such a server, and O(auto_join) must not be set.
    type: str
  auto_join:
    description:
      - A discovery expression in go-discover syntax, such as C(provider=aws region=eu-central-1 tag_key=cluster
        tag_value=vault). Put a value in double quotes if it contains a space, an equals sign, a quote or a backslash.
      - If O(leader_api_addr) is also set, the server tries that address and the discovered ones in parallel. Only
        holdfast supports this. The module rejects the combination for OpenBao and Vault, whose own error does not
        explain the cause.
      - Discovery runs on the joining server, so it needs the provider's dependencies (C(holdfast_extras) in the
        playbooks).
      - The values of secret keys, such as C(secret_access_key), C(session_token) and C(password), are masked in the
        module's results and logs. Keep them in a variable that is never displayed or, better, in the server's
        environment.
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
    description: Like O(leader_ca_cert), but as a file on the host where the module runs.
    type: path
  leader_client_cert:
    description: Client certificate (PEM) for the leader.
    type: str
  leader_client_cert_file:
    description: Like O(leader_client_cert), but as a file on the host where the module runs.
    type: path
  leader_client_key:
    description: Key (PEM) of the client certificate.
    type: str
  leader_client_key_file:
    description: Like O(leader_client_key), but as a file on the host where the module runs.
    type: path
  leader_tls_servername:
    description: The name to verify the leader's certificate against. OpenBao uses it only if a certificate or a CA is
      also given.
    type: str
  retry:
    description:
      - Make the server retry in the background until it finds a cluster.
      - The module waits for the join. If O(wait_timeout) expires first, the error gives the number of attempts, the
        class of problem for each address, and where to find the details. The server keeps retrying.
      - With O(wait=false), the module returns immediately, with the same information in RV(join_status).
    type: bool
    default: false
  log_command:
    description:
      - The command that shows the joining server's log on its host. It is only quoted in messages, and never run.
      - For a node installed by the role P(holdfast.raft.holdfast_node#role), it is C(journalctl -u holdfast) under
        systemd. Without systemd, the log is C(holdfast.log) under C(holdfast_node_log_dir).
    type: str
  non_voter:
    description:
      - Join as a server that never votes. Needs OpenBao 2.2 or holdfast.
      - A server that loses this setting while joining is demoted afterwards.
    type: bool
    default: false
  keep_role:
    description:
      - Leave the role of a server that has joined already. M(holdfast.raft.raft_peer) can then change the roles of all
        members in a safe order.
    type: bool
    default: false
    version_added: 0.5.0
  wait_for:
    description:
      - The state to wait for, if the unseal keys and the token allow it. V(role) waits until the server is a voter, or
        a non-voter with O(non_voter=true).
      - V(member) waits only until the leader lists the server. Several servers can then become voters concurrently, and
        M(holdfast.raft.raft_peer) can wait for all of them.
    type: str
    choices: [member, role]
    default: role
  replace:
    description: Allow an empty server to take the place of a voter with the same node ID, for example after its disk
      was wiped or replaced. The old member is removed first, if that is safe. Without this option, the task fails for
      such a server. It is also needed for a non-voter at another address, if nothing shows whether that still runs.
      A member that is known to run at another address is never replaced.
    type: bool
    default: false
notes:
  - Only a token can read the members. Without one, the task compares the cluster IDs, leaders and log indexes of the
    servers. It fails for another cluster, and warns if their status leaves doubt. OpenBao does not report a removal, so
    that shows only after the cluster's next write. With C(ha_storage), only a token shows it.
  - That comparison needs a member that responds at O(cluster_url). Otherwise a server that follows a leader is
    believed. One that leads gets a warning, unless the task has only O(auto_join).
  - After a restart, an election may need servers that later tasks unseal. So the task waits at most 35 seconds for a
    leader, and then succeeds with a warning. It does not wait if O(cluster_url) shows that too many servers are sealed.
  - Without the unseal keys, a server with a Shamir seal stays sealed and is no member yet. The task warns of that,
    unless O(shares_file) is an empty string.
  - The module detects changes by comparing the server's state and the membership before and after, because the response
    of C(sys/storage/raft/join) does not show them.
  - If an interrupted join left a learner with this node ID that never came up, the learner is removed before the server
    joins again. An OpenBao or Vault server that was restarted before it received the data also needs an empty data
    directory.
  - The server needs its own C(cluster_addr), which the leader must reach. The task cannot check that beforehand.
    OpenBao and Vault remove a member that has the same address; see RV(displaced).
seealso:
  - module: holdfast.raft.raft_bootstrap
  - module: holdfast.raft.raft_peer
"""

EXAMPLES = r"""
- name: Join, unseal, and wait until the server votes
  holdfast.raft.raft_join:
    url: https://10.0.0.2:8200
    node_id: n2
    leader_api_addr: https://10.0.0.1:8200
    leader_ca_cert_file: /etc/pki/holdfast/ca.pem
    ca_cert: /etc/pki/holdfast/ca.pem
    shares_file: ~/.holdfast/init.json
    token_file: ~/.holdfast/init.json
  run_once: true
  delegate_to: localhost
  become: false

- name: Join with the CA, the keys and the token of holdfast_api, which also runs the task on the controller
  holdfast.raft.raft_join:
    url: https://10.0.0.3:8200
    node_id: n3
    leader_api_addr: https://10.0.0.1:8200
    leader_ca_cert_file: "{{ holdfast_api.ca_cert }}"
  run_once: true
  vars:
    holdfast_api:  # Usually set once, for the play or in the inventory.
      ca_cert: /etc/pki/holdfast/ca.pem
      shares_file: ~/.holdfast/init.json
      token_file: ~/.holdfast/init.json

- name: Add a non-voter that serves reads in another data centre (not with Vault's community edition)
  holdfast.raft.raft_join:
    url: https://10.1.0.1:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    node_id: far1
    leader_api_addr: https://10.0.0.1:8200
    leader_ca_cert_file: /etc/pki/holdfast/ca.pem
    non_voter: true
    shares_file: ~/.holdfast/init.json
    token_file: ~/.holdfast/init.json
  run_once: true
  delegate_to: localhost
  become: false

- name: Join through a load balancer, with a client certificate
  holdfast.raft.raft_join:
    url: https://10.0.0.2:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    node_id: n2
    leader_api_addr: https://balancer.example:8200
    leader_tls_servername: vault.example
    leader_ca_cert_file: /etc/pki/holdfast/ca.pem
    leader_client_cert_file: /etc/pki/holdfast/n2.pem
    leader_client_key_file: /etc/pki/holdfast/n2.key
    cluster_url: [https://10.0.0.1:8200]
    shares_file: ~/.holdfast/init.json
    token_file: ~/.holdfast/init.json
  run_once: true
  delegate_to: localhost
  become: false

- name: Let a holdfast server discover the cluster in the background, and report its progress
  holdfast.raft.raft_join:
    url: https://10.0.0.2:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    node_id: n2
    leader_ca_cert_file: /etc/pki/holdfast/ca.pem
    auto_join: provider=dns host=vault.example
    auto_join_port: 8200
    retry: true
    wait: false
  run_once: true
  delegate_to: localhost
  become: false
  register: joining

- name: Replace a server whose disk was lost, keeping its node ID
  holdfast.raft.raft_join:
    url: https://10.0.0.2:8200
    ca_cert: /etc/pki/holdfast/ca.pem
    node_id: n2
    leader_api_addr: https://10.0.0.1:8200
    leader_ca_cert_file: /etc/pki/holdfast/ca.pem
    replace: true
    wait_for: member
    shares_file: ~/.holdfast/init.json
    token_file: ~/.holdfast/init.json
  run_once: true
  delegate_to: localhost
  become: false
"""

RETURN = r"""
state:
  description: The server's state after the task. C(role) is C(voter), C(learner), C(non_voter), C(absent) or
    C(unknown). It is C(unknown) without a token or a leader, and with O(wait=false) during a new member's
    first seconds.
  returned: success
  type: dict
  sample: {initialized: true, sealed: false, role: voter}
  contains:
    joining:
      description: Whether the server is still retrying in the background.
      returned: with O(retry=true) and O(wait=false)
      type: bool
      sample: true
membership:
  description:
    - V(confirmed) means that the leader lists the server, and that the server is unsealed. That needs a token.
    - V(assumed) means that the task has no token or no member's address, and that nothing in the public status speaks
      against the membership. A removed server of an idle OpenBao cluster looks like that too.
    - V(unconfirmed) means that the server is still sealed or joining, that its cluster has no leader, or that its
      status leaves doubt.
  returned: success
  type: str
  sample: confirmed
  version_added: 0.10.0
displaced:
  description:
    - The node IDs of the members that OpenBao or Vault has removed, because this server has their C(cluster_addr). A
      warning or the error says how to bring them back.
    - Always empty without a token, and in check mode.
  returned: success, and on a failure that has displaced a member
  type: list
  elements: str
  sample: []
  version_added: 0.10.0
join_status:
  description:
    - The server's report of its join attempts. C(class) is C(no_answer), C(sealed) (also used for a cluster without a
      leader), C(mismatch) (a different seal type or cluster) or C(refused).
    - Also returned if O(wait_timeout) expires with O(retry=true).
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

import dataclasses
import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.address import is_same_url
from ..module_utils._base.errors import KeyStoreError, RaftError
from ..module_utils._base.masking import MaskingModule
from ..module_utils._base.symptoms import UNREACHED
from ..module_utils._cluster import admission, forecasting, module_base
from ..module_utils._cluster.election import no_leader_warning
from ..module_utils._cluster.raft import join_failures, join_request
from ..module_utils._cluster.raft.auto_join import secrets_in
from ..module_utils._cluster.raft.join import Join, Observation
from ..module_utils._cluster.raft.join_status import read_join_status
from ..module_utils._cluster.session import Cluster, read_nodes
from ..module_utils._http.client import Client, Settings

State = dict[str, t.Any]


class JoinModule(MaskingModule):
    """A module that also masks the secrets in `auto_join`.

    It does so before validation errors, the invocation or the log can reveal them.
    """

    def mask_further_secrets(self) -> None:
        module_base.mask(self, secrets_in(self.params.get("auto_join")))


def run(module: AnsibleModule) -> dict[str, object]:
    request = join_request.request_of(module.params)
    if module.check_mode:
        return _predict(module, request)
    settings = module_base.settings_of(module, extra_urls=_member_urls(module))
    job = _prepare(module, request, settings, module_base.shares_of(module))

    before = job.observe()  # This refuses a server that must not join.
    first_state = _first_state(job, before)
    try:
        after = job.perform(before)
    except RaftError as exc:
        error = join_failures.explain(exc, job, before, module.params["log_command"] or "")
        if error is exc:
            raise
        raise error from exc
    result = _result(job, first_state, after.state(), after)
    if warning := _warning(module, job, after.state(), after):
        module_base.warn(module, warning)
    return {**result, **_report_displaced(module, before, after), **_report_attempts(module, job)}


def _prepare(module: AnsibleModule, request: dict[str, object], settings: Settings, shares: list[str]) -> Join:
    """Build the join from the module's options."""
    params = module.params
    member_urls = _member_urls(module)
    others = [url for url in dict.fromkeys([*member_urls, *params["watched"]]) if not is_same_url(url, params["url"])]
    module_base.check_leaders(module, others, settings)
    cluster = None
    if member_urls and settings.token:
        cluster = Cluster(member_urls, settings)
    return Join(
        joiner=Client(params["url"], settings),
        node_id=params["node_id"],
        cluster=cluster,
        request=request,
        shares=shares,
        waiter=module_base.waiter_of(module),
        member_urls=member_urls,
        replace=params["replace"],
        keeps_role=params["keep_role"],
        waits=params["wait"],
        wait_for=params["wait_for"],
        watched_urls=params["watched"],
    )


def _first_state(job: Join, before: Observation) -> State:
    """Return the server's state before the task, for the diff."""
    if not job.in_background:
        return before.state()
    status = read_join_status(job.joiner)
    # A server that has found its cluster no longer retries, although its join is pending until it is unsealed.
    return {**before.state(), "joining": bool(status and status.pending) and not before.node.initialized}


def _result(job: Join, first_state: State, state: State, observed: Observation) -> dict[str, object]:
    """Return the result for a server that is in `state` after the task."""
    if job.in_background:
        state = {**state, "joining": not state["initialized"]}
    if state["sealed"] or state["role"] == "absent" or observed.lacks_leader or observed.doubt:
        membership = "unconfirmed"
    elif state["role"] == "unknown" and observed.member is None:
        membership = "unconfirmed" if job.cluster else "assumed"
    else:
        membership = "confirmed"
    return {**module_base.changes(first_state, state), "state": state, "membership": membership}


def _warning(module: AnsibleModule, job: Join, state: State, observed: Observation) -> str:
    """Return the warning for a server that is in `state` after the task and may be no member, or ""."""
    url = job.joiner.url
    if state["role"] not in ("absent", "unknown") or not state["initialized"]:
        return ""
    if state["sealed"] and module.params["shares_file"] == "":  # The keys are left out on purpose.
        return ""
    if state["sealed"] and not job.shares and observed.node.seal_type == "shamir":
        return f"{url} stays sealed, so its join is not confirmed. Give this task the unseal keys, or unseal it"
    if observed.lacks_leader:
        return no_leader_warning(url)
    if observed.doubt:
        return f"the membership of {url} is not confirmed: {observed.doubt}. With a token, the task reads the members"
    return ""


def _report_displaced(module: AnsibleModule, before: Observation, after: Observation) -> dict[str, object]:
    """Warn of the members that the join has displaced, and return their node IDs."""
    members = admission.displaced(before.view, after.view, after.node_id)
    if after.view:
        for member in members:
            module_base.warn(module, admission.describe_displacement(member, after.node_id, after.view))
    return {"displaced": [member.node_id for member in members]}


def _report_attempts(module: AnsibleModule, job: Join) -> dict[str, object]:
    """Warn of failed attempts in the background, and return the server's report of them."""
    status = read_join_status(job.joiner) if job.in_background else None
    if status is None:
        return {}
    if status.attempts:
        attempts = join_failures.describe_attempts(status, module.params["log_command"] or "")
        module_base.warn(module, f"{module.params['url']}: {attempts}")
    return {"join_status": status.as_result()}


def _predict(module: AnsibleModule, request: dict[str, object]) -> dict[str, object]:
    """Return the result for check mode, in which earlier tasks may not really have started or initialised a server."""
    params = module.params
    awaited_file = module_base.awaited(module)
    member_urls = _member_urls(module)
    settings = module_base.settings_of(module, needs_token=not awaited_file, extra_urls=member_urls)

    forecast = forecasting.Forecast.of(module)
    waiting_nodes = forecast.waiting([params["url"], *member_urls], settings)
    waiting_urls = [node.url for node in waiting_nodes]
    cluster_urls = member_urls or [params["url"]]
    cluster_waits = any(url.rstrip("/") in waiting_urls for url in cluster_urls)
    # A cluster that does not exist yet has no keys, wherever they will be stored.
    is_new = cluster_waits and not _any_initialized(member_urls, settings)
    lacks_keys = bool(awaited_file) or is_new
    job = _prepare(module, request, settings, [] if lacks_keys else module_base.shares_of(module))
    if job.node_id in forecast.removed:
        job = dataclasses.replace(job, replace=True)

    is_stopped = any(node.url == job.joiner.url and not node.reachable for node in waiting_nodes)
    if is_stopped:
        observed = job.assume(forecast.after_start(job.joiner.url))
        before = observed.state()
    else:
        observed = job.observe()
        before = _first_state(job, observed)
    if awaited_file and (observed.node.initialized or _any_initialized(member_urls, settings)):
        raise KeyStoreError(f"{awaited_file} cannot be read: No such file or directory")
    if is_stopped and observed.view_error and not cluster_waits:
        raise RaftError(observed.view_error, UNREACHED)

    if not waiting_urls:
        job.predict_unseal(observed)
    after = job.predict(observed, is_new_cluster=lacks_keys)
    if not waiting_urls and (warning := _warning(module, job, after, observed)):
        module_base.warn(module, warning)
    prediction = {**_result(job, before, after, observed), "displaced": []}
    if prediction["changed"]:
        group = "non_voters" if params["non_voter"] else "voters"
        new_member = {group: [job.node_id]}
        prediction.update(forecasting.predict(module, opened=[params["url"]], **new_member))
    prediction.update(forecasting.unchecked(module, "that the server can join", waiting_urls))
    return prediction


def _member_urls(module: AnsibleModule) -> list[str]:
    """Return the API addresses of the cluster to join. With auto_join, there may be none."""
    if module.params["cluster_url"]:
        return list(module.params["cluster_url"])
    if module.params["leader_api_addr"]:
        return [module.params["leader_api_addr"]]
    return []


def _any_initialized(urls: list[str], settings: Settings) -> bool:
    return any(node.initialized for node in read_nodes(urls, settings))


def main() -> None:
    file_options = {f"{name}_file": {"type": "path", "no_log": False} for name in join_request.PEM}
    text_or_file = [(name, f"{name}_file") for name in join_request.PEM]
    options: module_base.Spec = {
        **module_base.connection(many=False),
        **module_base.shares(),
        **module_base.waiting(),
        **file_options,
        "node_id": {"type": "str", "required": True},
        "cluster_url": {"type": "list", "elements": "str"},
        "watched": {"type": "list", "elements": "str", "default": []},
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
        "keep_role": {"type": "bool", "default": False},
        "wait_for": {"type": "str", "choices": ["member", "role"], "default": "role"},
        "replace": {"type": "bool", "default": False},
    }
    options["url"]["required"] = True  # holdfast_api does not supply it.
    module = module_base.api_module(options, JoinModule, mutually_exclusive=text_or_file)
    module_base.run(module, run)


if __name__ == "__main__":
    main()
