# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for servers that are out of service, and for clusters that serve no requests. No I/O."""

from __future__ import annotations

import time
import typing as t

from ..._base import server_texts
from ..._base.products import KINDS
from ..._base.text import utc_time
from ..._cluster import admission
from ..._host.log import EXIT_LINES, MAX_QUOTE
from ..._http.proxy import connect
from . import certificate_names, remedies
from .evidence import Evidence, ServerFacts
from .finding import Diagnosis, on_host, only_if, playbook

MIN_FREE_BYTES = 16 << 20  # OpenBao and Vault grow their files in steps of this size.
OLD_CLIENT_CA = "If the CA in its tls_client_ca_file was renewed or replaced, restart the server"
SPARE_DESCRIPTORS = 8
ENOUGH_DESCRIPTORS = 65536
NO_QUORUM = (
    "The cluster has no leader until a quorum of voters is back. Failing that, run recover_quorum "
    "(docs/operate/quorum-loss.md)"
)
REPAIR_ROUTE = "Repair the SSH login or the proxy (docs/start/bastion.md)"
RELOAD_DATA = "Restart it, so that it loads the cluster's current data"
REPAIR_STANDBY = "Correct the cause, such as a failing audit device or a missing plugin, and restart it"
REBUILD = "run the playbook rebuild (docs/operate/rebuild.md)"


def not_initialized(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a cluster whose servers all run without data."""
    if all(node.reachable and not node.initialized for node in evidence.nodes):
        if evidence.controller.has_keys:
            cause = (
                "no server is initialised, although this controller has the cluster's keys: the servers have lost "
                "their data"
            )
            yield Diagnosis(
                "",
                cause,
                "Check that their data volumes are mounted. Bring their data directories back. Recover from a snapshot "
                f"only if they are lost: {REBUILD}",
            )
        elif evidence.managed:
            yield Diagnosis("", "no server is initialised", "Build the cluster", [playbook("build")])
        else:
            program = KINDS[evidence.product].program if evidence.product else "vault"
            yield Diagnosis("", "no server is initialised", f"Log in to one of them, and run {program} operator init")


def missing_files(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a controller that lacks the CA or the token."""
    missing = evidence.controller.missing_files
    if missing and any(node.initialized for node in evidence.nodes):
        verb = "is" if len(missing) == 1 else "are"
        files = f"{' and '.join(missing)} {verb} not there"
        yield Diagnosis(
            "",
            f"the state cannot be seen: servers are initialised, but {files}",
            "Give holdfast_ca_cert, and a token with holdfast_token_file or BAO_TOKEN",
        )


def disk_full(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that has no space for its data."""
    readings = [number for number in (server.probe.free_bytes, server.report.free_bytes) if number is not None]
    free = min(readings, default=None)
    if free is None or free >= MIN_FREE_BYTES:
        return None
    return Diagnosis(
        server.name,
        f"the disk of {server.label} is full: {int(free) >> 20} MiB are free for "
        f"{server.report.data_dir or 'its data'}",
        "Free some space on that disk, or enlarge it. Do not delete anything in the data directory's raft folder",
        remedies.start(evidence, server) if server.stopped else [],
    )


def _is_stopped_or_sealed(server: ServerFacts) -> bool:
    return server.stopped or (server.node.reachable and server.node.sealed)


def out_of_memory(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that is stopped or sealed because the kernel killed it."""
    if not _is_stopped_or_sealed(server) or not server.report.logged("oom-kill", "oom killer"):
        return None
    state = "stopped" if server.stopped else "sealed"
    commands = remedies.start(evidence, server) if server.stopped else remedies.unseal(evidence)
    return Diagnosis(
        server.name,
        f"{server.label} was killed because it ran out of memory, and is {state}",
        "Give the host more memory, or raise MemoryMax= of the unit. Then bring the server back",
        commands,
    )


def out_of_descriptors(_evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that cannot open more files or connections."""
    report = server.report
    if not report.open_files_limit or report.open_files < report.open_files_limit - SPARE_DESCRIPTORS:
        return None
    limit = max(ENOUGH_DESCRIPTORS, 2 * report.open_files_limit)
    # In a container, even root may not exceed the hard limit.
    if report.open_files_hard_limit >= 2 * report.open_files_limit:
        limit = min(limit, report.open_files_hard_limit)
    return Diagnosis(
        server.name,
        f"{server.label} has run out of file descriptors: {report.open_files} are open, and its limit is "
        f"{report.open_files_limit}",
        f"Raise the limit of the running process. To keep it, set LimitNOFILE={limit} in a drop-in of its unit",
        [on_host(server.name, f"prlimit --pid {report.pid} --nofile={limit}")],
    )


def certificate_rejected(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that this controller does not trust, and say which side has to change."""
    expiry = server.probe.certificate_expiry
    error = server.node.error
    rejection = server.node.rejection
    if not server.node.untrusted:
        return None
    if expiry is not None and expiry <= evidence.observed.time:
        date = time.strftime("%Y-%m-%d", time.gmtime(expiry))
        cause = f"the certificate of {server.label} expired on {date} ({error})"
        return Diagnosis(server.name, cause, *remedies.renew_certificate(evidence, server))
    if rejection == "not_yet_valid":
        cause = f"the certificate of {server.label} or its CA is not valid yet ({error})"
        remedy = (
            f"This controller's clock says {utc_time(evidence.observed.time)}. If that is right, a wrong clock has "
            "issued the certificate, so replace it"
        )
        command = remedies.systemctl(server, "reload") if server.service else playbook("build", restart="false")
        return Diagnosis(server.name, cause, remedy, only_if("the clock of this controller is right", [command]))
    # These come from the server.
    restart = only_if("it has an old CA, and rejects all clients", remedies.restart_together(evidence, [server]))
    if rejection == "client_expired":
        cause = f"{server.label} rejects this controller's client certificate or its CA as expired ({error})"
        remedy = f"Renew the certificate in BAO_CLIENT_CERT. {OLD_CLIENT_CA}"
        commands = [playbook("renew_certificates")] if evidence.controller.own_ca else []
        return Diagnosis(server.name, cause, remedy, [*commands, *restart])
    if rejection in ("client_required", "client_unknown"):
        remedy = (
            "Name a client certificate that it accepts, and its key, in the environment variables BAO_CLIENT_CERT and "
            "BAO_CLIENT_KEY"
        )
        if rejection == "client_unknown":
            cause = f"{server.label} does not trust this controller's client certificate ({error})"
            return Diagnosis(server.name, cause, f"{remedy}. {OLD_CLIENT_CA}", restart)
        return Diagnosis(server.name, f"{server.label} demands a client certificate ({error})", remedy)
    if rejection == "other_name":
        return certificate_names.for_another_name(evidence, server)
    return Diagnosis(
        server.name,
        error,
        "Set holdfast_ca_cert to the CA that issued this server's certificate, or replace the certificate",
    )


def quorum_lost(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a cluster that would have no quorum even if every stopped server were started and unsealed.

    Servers that only this controller may have lost are left to the rule `unreachable`.
    """
    unreached = [server for server in evidence.servers if server.probe.port == "silent"]
    lost = []
    for server in evidence.voters:
        if server in unreached:
            lost.append(f"{server.name} cannot be reached from this controller ({server.node.error})")
        elif server.empty or server.node.removed or evidence.is_foreign(server):
            lost.append(f"{server.name} has no data of this cluster")
    if evidence.observed.leader or len(evidence.voters) - len(lost) >= evidence.quorum:
        return
    # An empty server may be one that has yet to join. That shows only once the others run, because they may then elect
    # a leader.
    with_data = [server for server in evidence.servers if not server.empty and not server.node.removed]
    may_return = any(_is_stopped_or_sealed(server) for server in with_data)
    reachable_voters = [server for server in evidence.voters if server not in unreached]
    if may_return and len(reachable_voters) >= evidence.quorum:
        return
    if len(unreached) == len(evidence.servers):
        cause = f"no server can be reached from this controller ({unreached[0].node.error})"
        remedy = "Check the addresses in the inventory and the network, and start the hosts"
        if unreached[0].has_route_failed:
            remedy = f"{REPAIR_ROUTE}, or start the hosts"
        yield Diagnosis("", cause, remedy if connect.has_routes() else f"{remedy}. {connect.ADVICE}")
        return
    states = ", ".join(lost)
    shortage = f"it needs {evidence.quorum} of its {len(evidence.voters)} voters, and {states}"
    witnesses = [server.name for server in with_data if server.unsealed and not evidence.is_foreign(server)]
    voters_with_data = [server for server in evidence.voters if server in with_data and not evidence.is_foreign(server)]
    if len(voters_with_data) < evidence.quorum:
        cause = f"the cluster has lost its quorum: {shortage}"
    elif evidence.observed.may_have_leader:
        return
    elif witnesses:
        cause = f"the cluster has lost its quorum: {shortage}. No leader responds to {', '.join(witnesses)} either"
    elif any(server.has_route_failed for server in unreached):
        return
    else:
        cause = f"no server that responds can tell whether the cluster has a quorum: {shortage}"
    if all(server in unreached or server.empty for server in evidence.servers):
        yield Diagnosis("", cause, f"Start the hosts that have data. If none is left, {REBUILD}")
        return
    variables = {}
    action = "Continue"
    if unreached:
        variables["remove"] = ",".join(server.name for server in unreached)
        action = "Start those hosts if you can. Otherwise continue"
    standbys = [server for server in with_data if server.expected.non_voter and server not in unreached]
    if evidence.controller.active_zone and standbys:
        zone = standbys[0].expected.zone
        commands = remedies.recover_quorum(evidence, "the lost hosts stay off", **variables, active_zone=zone)
        remedy = (
            f"{action} in the zone {zone}, and make it the inventory's holdfast_active_zone (docs/operate/sites.md)"
        )
    else:
        commands = remedies.recover_quorum(evidence, "they are lost for good", **variables)
        remedy = f"{action} from a surviving server (docs/operate/quorum-loss.md)"
    yield Diagnosis("", cause, remedy, commands)


def _quoted(servers: t.Iterable[ServerFacts]) -> str:
    """Return a sentence with the first error in the logs of these servers, to follow a cause, or ""."""
    for server in servers:
        if server.report.errors:
            return f". The log of {server.name} says: {server.report.errors[0]}"
    return ""


def no_active_server(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a cluster that elects a leader, which then cannot become active. Only OpenBao and Vault know this state."""
    unsealed = [server for server in evidence.servers if server.unsealed]
    failing = []
    for server in unsealed:
        if any(server_texts.SETUP_FAILED in error for error in server.report.errors):
            failing.append(server)
    if failing and not evidence.observed.leader:
        restarts = []
        for server in unsealed:
            restarts += remedies.restart(evidence, server)
        source = "the inventory" if evidence.managed else "their configuration"
        yield Diagnosis(
            "",
            f"no server is active, because each one fails after it has been elected{_quoted(failing)}",
            f"Correct that cause, which is probably the last change of {source}, and restart the servers",
            only_if("the cause is corrected", restarts),
        )


def no_leader(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a cluster in which enough servers run and still none is elected.

    Otherwise the other servers' faults are the cause.
    """
    running = [server for server in evidence.voters if server.unsealed and not evidence.is_foreign(server)]
    if evidence.observed.leader or len(running) < evidence.quorum:
        return
    commands = []
    if len(running) == len(evidence.voters):
        commands = remedies.recover_quorum(evidence, "the addresses have changed", recover_despite_quorum="true")
    names = ", ".join(server.name for server in running)
    yield Diagnosis(
        "",
        f"the cluster has no leader that is active, although {names} are unsealed{_quoted(running)}",
        "An election takes up to 30 seconds. If it does not end, too few voters reach each other: start any others, "
        "and open the cluster port. If their addresses have changed, recover the quorum (docs/operate/quorum-loss.md)",
        commands,
    )


def audit_blocked(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find a healthy leader that rejects authenticated requests, which it does if it cannot write its audit log."""
    leaders = [server for server in evidence.servers if server.node.is_leader and not evidence.is_foreign(server)]
    if leaders and evidence.observed.membership_status == 500:
        leader = leaders[0]
        line = leader.report.logged("audit")
        if line:
            reason = f"it cannot write its audit log ({line[:MAX_QUOTE]})"
        else:
            reason = "it probably cannot write its audit log"
        yield Diagnosis(
            leader.name,
            f"the leader, {leader.label}, rejects requests with status 500: {reason}",
            "Free some space for the audit log or repair the audit device, and then make the server reopen it",
            [remedies.systemctl(leader, "reload")],
        )


def standby_failing(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find standbys that fail requests which the leader serves. A load balancer's health check does not show that."""
    failing = [server for server in evidence.servers if server.fails_clients]
    restart = [remedies.rolling_restart(evidence, failing)]
    if not all(server.probe.is_stale and not server.report.obstacles for server in failing):
        restart = only_if("the cause is corrected", restart)
    for server in failing:
        cause = f"{server.label} fails its clients: {server.fails_clients}"
        if server.probe.is_stale:
            yield Diagnosis(server.name, cause, RELOAD_DATA, restart)
        else:
            remedy = f"{REPAIR_STANDBY}. {remedies.show_log(server)}"
            yield Diagnosis(server.name, cause + _quoted([server]), remedy, restart)
    listed_urls = [node.url for node in evidence.nodes]
    for member in evidence.unmatched:
        url = member.api_address
        probe = evidence.observed.probes.get(url)
        if probe and probe.client_error and url not in listed_urls:
            cause = f"{member.node_id} at {url} fails its clients: {probe.client_error}"
            yield Diagnosis(member.node_id, cause, RELOAD_DATA if probe.is_stale else REPAIR_STANDBY)


def outage(evidence: Evidence) -> str:
    """Return why no request is served although a quorum of servers is unsealed, or ""."""
    for check in (no_leader, audit_blocked):
        for diagnosis in check(evidence):
            return diagnosis.cause
    return ""


def stopped(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a host that is up while its server is not."""
    if not server.stopped:
        return None
    line = server.report.logged("error", "fatal", "panic", last=EXIT_LINES)
    remedy = "Start it" if evidence.observed.leader else f"Start it. {NO_QUORUM}"
    may_run = evidence.observed.may_have_leader or (server.member and server.member.healthy)
    if may_run and not server.report.commands:  # Its host was not inspected.
        remedy = "Start it. If it runs, a firewall or a proxy rejects this controller: open its port there"
        if advice := remedies.name_advice(server):
            remedy = f"Start it. If it runs: {advice}"
    cause = f"{server.label} is stopped ({server.node.error})"
    if line:
        cause += f". The last error in its log: {line[:MAX_QUOTE]}"
    return Diagnosis(server.name, cause, remedy, remedies.start(evidence, server))


def unreachable(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a host that cannot be reached.

    If the leader still hears from it, the fault is between the controller and the host.
    """
    if server.node.reachable or server.probe.port != "silent":
        return None
    cause = f"{server.label} cannot be reached from this controller ({server.node.error})"
    check = REPAIR_ROUTE if server.has_route_failed else "Check its address and the network from this controller"
    if server.member and server.member.healthy:
        state = "It leads the cluster" if server.member.leader else "The leader heard from it a moment ago"
        return Diagnosis(server.name, cause, f"{state}. {check}")
    if evidence.observed.may_have_leader:
        advice = "With a token that has the policy holdfast-status, status asks a standby whether the cluster serves"
        return Diagnosis(server.name, cause, f"{check}. {advice}")
    if server.has_route_failed and not evidence.observed.leader:
        return Diagnosis(
            server.name, cause, f"{check}, or start its host. If most voters are lost, see docs/operate/quorum-loss.md"
        )
    remedy = (
        "Start its host, or repair the network. If it is lost for good, remove it from the cluster and then from the "
        "inventory"
    )
    removal = playbook("shrink", f"only if {server.name} is lost for good", remove=server.name)
    return Diagnosis(server.name, cause, remedy, [removal] if evidence.observed.view else [])


def not_responding(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that accepts connections and does not report its status."""
    if server.node.reachable:
        return None
    error = server.node.error
    if server_texts.CANNOT_DECRYPT in error:
        cause = f"{server.label} cannot read its data, probably because it has its keys from before a restore ({error})"
        return Diagnosis(server.name, cause, RELOAD_DATA, remedies.restart(evidence, server))
    if server.node.port_state != "stalled":
        remedy = (
            "Check the scheme and the port in holdfast_node_api_addr, any client certificate, and any proxy or load "
            "balancer"
        )
        return Diagnosis(server.name, f"{server.label} does not report its status ({error})", remedy)
    remedy = f"If it is only slow, set BAO_CLIENT_TIMEOUT. If it hangs, restart it. {remedies.show_log(server)}"
    hangs = server.member is not None and server.member.healthy is False  # The leader does not hear from it either.
    commands = only_if("it hangs", remedies.restart(evidence, server)) if hangs else []
    return Diagnosis(server.name, f"{server.label} does not respond ({error}){_quoted([server])}", remedy, commands)


def sealed(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a sealed server. With auto-unseal, only a restart unseals it, and only if its seal works."""
    node = server.node
    if not node.reachable or not node.initialized or not node.sealed:
        return None
    if node.seal_type == "shamir" or node.migrates:
        remedy = "Unseal it"
        if server.member and server.member.last_index == 0 and admission.lacks_data(node, server.member):
            remedy += (
                f". If it has just joined, check that the leader reaches its cluster address {server.member.address}"
            )
        return Diagnosis(server.name, f"{server.label} is sealed", remedy, remedies.unseal(evidence))
    reason = server.report.seal_error or node.seal_warning
    reason = reason or server.report.logged(*server_texts.UNSEAL_FAILED)[:MAX_QUOTE]
    failure = f"its seal {node.seal_type} has not unsealed it"
    remedy = "the seal's key and credentials work, and restart the server. Restart only one server at a time"
    restart = remedies.restart(evidence, server)
    if reason:
        cause = f"{server.label} is sealed, and {failure} ({reason})"
        return Diagnosis(server.name, cause, f"Make sure that {remedy}", restart)
    return Diagnosis(
        server.name,
        f"{server.label} is sealed: someone has sealed it, as the playbook seal does, or {failure}",
        f"If it was sealed on purpose, restart it once it may serve again. Otherwise make sure that {remedy}",
        only_if("it may serve again", restart),
    )
