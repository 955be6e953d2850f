# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The explanation of a failed join, from what the servers report afterwards."""

from __future__ import annotations

import contextlib

from ..._base import progress, server_texts
from ..._base.address import is_same_url
from ..._base.errors import ApiError, RaftError, TimedOut
from ..._base.products import HOLDFAST
from ..._base.symptoms import STAYS_SEALED
from ..._base.waiter import Waiter
from .. import admission
from ..models import Node
from ..seal.unseal import NoData
from ..session import ELECTION_TIMEOUT_S, read_nodes, try_node
from ..workers import impatient
from .join import Join, NoLeaderInStorage, Observation
from .join_status import JoinStatus, read_join_status


def explain(error: RaftError, job: Join, before: Observation, log_command: str) -> RaftError:
    """Return the error to report, which is `error` itself if there is nothing to add."""
    after = _observe_again(job)
    displaced = admission.displaced(before.view, after.view, job.node_id)
    if displaced and after.view:
        for member in displaced:
            progress.record(f"the leader removed {member.node_id}")
        descriptions = [admission.describe_displacement(member, job.node_id, after.view) for member in displaced]
        message = f"{'. '.join(descriptions)}. The join itself has failed: {error}"
        return RaftError(message, *error.symptoms, **error.details, displaced=[member.node_id for member in displaced])
    if message := _describe_missing_data(error, job, before, after):
        return RaftError(message, STAYS_SEALED, *error.symptoms, **error.details)
    if isinstance(error, TimedOut) and job.request.get("retry"):
        return _with_attempts(error, job, after, log_command)
    if isinstance(error, ApiError):
        return _with_advice(error, job, log_command)
    return error


def _observe_again(job: Join) -> Observation:
    view = None
    if job.cluster:
        job.cluster.forget()  # The join may have displaced the leader.
        with contextlib.suppress(RaftError):  # This must not replace the join's own error.
            view = job.cluster.view_after_election(Waiter(ELECTION_TIMEOUT_S))
    return Observation(job.node_id, try_node(job.joiner), view)


def _describe_missing_data(error: RaftError, job: Join, before: Observation, after: Observation) -> str:
    """Return the message for a server that was admitted and has not received the data, or else ""."""
    url = job.joiner.url
    member = after.member
    cause = admission.describe_missing_data(url, member)
    remedy = admission.MISSING_DATA_REMEDY
    if isinstance(error, ApiError) and error.says(server_texts.ALREADY_BOOTSTRAPPED):
        address = f". The leader tries it at {member.address}" if member else ""
        return f"{admission.describe_restart(url)}{address} ({'; '.join(error.errors)})"
    if isinstance(error, NoData):
        return f"{cause}. {remedy}"
    if member and admission.lacks_data(after.node, member):
        if isinstance(error, TimedOut):
            return f"{error}: {cause}. If much data is still on its way, run again. {remedy}"
        if isinstance(error, ApiError) and error.says(server_texts.CHALLENGE_IS_USED):
            return f"{cause}. {remedy}"
    has_waited = isinstance(error, TimedOut) and not isinstance(error, NoLeaderInStorage)
    if has_waited and after.view is None and _seems_to_lack_data(before.node, after.node):
        return (
            f"{error}: probably {cause}. {remedy}. If a member has the same cluster_addr, OpenBao and Vault have "
            "removed that member. With a token, the task reports the address and such a member"
        )
    return ""


def _seems_to_lack_data(before: Node, after: Node) -> bool:
    """Return whether the public status is that of a server which waits for the data of its join."""
    if not after.initialized:
        return False
    if after.shared:
        return after.outside
    return after.sealed and not (before.initialized and after.threshold)  # The threshold is part of the data.


def _with_advice(error: ApiError, job: Join, log_command: str) -> ApiError:
    advice = []
    if error.says(server_texts.NO_CHALLENGE):
        advice.append(_leader_advice(job))
    if error.says(server_texts.ADDRESS_OF_A_NEEDED_VOTER):
        advice.append(f"{job.joiner.url} has the cluster_addr of a member: give it its own, and restart it")
    if error.status == 500 and log_command:
        advice.append(_log_advice(log_command))
    if not advice:
        return error
    explained = ApiError("; ".join([str(error), *advice]), error.status, error.url, error.errors)
    explained.own_symptoms += error.symptoms
    return explained


def _with_attempts(error: TimedOut, job: Join, after: Observation, log_command: str) -> TimedOut:
    """Return a copy of the timeout that also says why the attempts in the background have failed."""
    status = read_join_status(job.joiner)
    details = dict(error.details)
    if status:
        details["join_status"] = status.as_result()
    explanation = describe_attempts(status, log_command)
    if status is None and after.node.outside:
        explanation = f"{_leader_advice(job)}; {explanation}"
    return TimedOut(f"{error}; {explanation}", **details)


def describe_attempts(status: JoinStatus | None, log_command: str) -> str:
    """Describe the failed join attempts, and say where to find their exact causes."""
    advice = _log_advice(log_command)
    return f"{status}; {advice}" if status and status.pending else advice


def _leader_advice(job: Join) -> str:
    """Return advice for a joining server that cannot talk to the leader and gives no reason."""
    contact_urls = [url for url in job.member_urls if is_same_url(url, job.request.get("leader_api_addr", ""))]
    contacts = read_nodes(contact_urls or job.member_urls, impatient(job.joiner.settings))
    if contacts and all(node.reachable and node.sealed for node in contacts):
        urls = ", ".join(node.url for node in contacts)
        if any(node.initialized for node in contacts):
            return f"{urls} is sealed, so it admits no server. Unseal it first: raft_unseal, or the playbook unseal"
        return f"{urls} is not initialised, so it admits no server. Name a member of the cluster, or use raft_bootstrap"
    is_plain_http = job.request.get("leader_api_addr", "").startswith("http://")
    if is_plain_http and try_node(job.joiner, only_seal=True).product == HOLDFAST.name:
        return (
            "without TLS, holdfast gives the reason only in its log. The joining server may not reach the leader, or "
            "it has the node_id or the cluster_addr of a member"
        )
    remedy = "check leader_api_addr, leader_ca_cert_file and leader_tls_servername"
    if "leader_ca_cert" not in job.request:
        remedy = "give the CA of that certificate with leader_ca_cert_file, and check leader_api_addr"
    return (
        "the joining server cannot reach the leader, or does not trust the leader's certificate. If it has a proxy "
        "(HTTPS_PROXY, as in holdfast_environment), add the leader's name or domain to NO_PROXY, where a network "
        f"matches only IP addresses. Otherwise {remedy}"
    )


def _log_advice(log_command: str) -> str:
    command_hint = f", shown on its host by: {log_command}" if log_command else ""
    return f"the exact reasons are in the log of that server{command_hint}"
