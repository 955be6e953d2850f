# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The order of the checks that a build can complete, made before its first change, and the requests for them."""

from __future__ import annotations

import dataclasses
import os
import typing as t

from ..._base import overrides
from ..._base.errors import (
    Forbidden,
    NotPossible,
    RaftError,
    Refused,
)
from ..._base.products import HOLDFAST
from ..._base.results import Preflight
from ..._base.waiter import Waiter
from ..._cluster import module_base, token
from ..._cluster.anonymous import cut_off, find_other_programs
from ..._cluster.key_checks import shares as share_checks
from ..._cluster.models import Node
from ..._cluster.module_base import Caller
from ..._cluster.raft.restart_check import ClusterObservation, observe
from ..._cluster.seal.health import seal_errors
from ..._cluster.seal.unseal import SHAMIR, opens_by_restart
from ..._cluster.session import Cluster, read_nodes
from ..status import info
from . import audit as audit_checks
from . import certificates, credentials, data_format, installation, members, seal
from .request import HostFacts, Request
from .work import (
    UNCHANGED,
    Host,
    Work,
    common_seal_type,
    is_silent,
    leader_among,
    work_of,
    work_of_recovery,
)

HOST_FIELDS = ("host", "node_id", "url", "non_voter", "present", "running", "state", "restart")
ELECTION_WAIT_S = 15.0


def preflight(module: Caller, request: Request) -> Preflight:
    """Return the work of a run, and change nothing. Raise Refused if the run could not complete."""
    return check_run(module, request).result()


def check_run(module: Caller, request: Request) -> PlannedRun:
    """Make the checks of `preflight`, without the requests for its result."""
    module_base.mask(module, filter(None, [request.audit_devices]))
    installation.check_libraries()
    run = PlannedRun(module, request)
    run.read_servers()
    run.check_installation()
    certificates.check_ca(request, run.settings)
    run.certificates_due = certificates.check_certificates(request, run.settings.ca_cert or "")
    run.work = work_of(run.hosts, run.nodes, no_ca=run.lacks_ca)
    run.read_keys()
    run.postpone_restarts()
    run.plan_recovery()
    if request.installs:
        seal.check_seal(module, request, list(run.nodes.values()), run.settings)

    if not run.work.initialized:
        installation.check_oldest(request.servers)
        credentials.check_init(module, request)
    elif run.work.restarting or not run.keys.interrupted:  # raft_bootstrap explains an interrupted initialisation.
        credentials.check_shares(run.work, run.leave_sealed, run.shares_problem)
        run.read_membership()
        run.postpone_without_leader()
        run.check_token()
        run.test_seal()
        run.check_shares_fit()
        run.check_audit()
        run.read_data_format()
        run.check_joins_and_restarts()
    return run


class PlannedRun:
    """The state that the steps of `preflight` share. Each check raises Refused if the run could not complete."""

    def __init__(self, module: Caller, request: Request) -> None:
        self.module = module
        self.request = request
        self.hosts = [_host(entry) for entry in self.request.hosts]
        self.urls = [host.url for host in self.hosts]
        self.leave_sealed: bool = self.request.leave_sealed
        self.settings, self.token_problem = credentials.read_settings(module, self.urls)

        ca_cert = module.params["ca_cert"]
        self.lacks_ca = bool(ca_cert) and not os.path.exists(ca_cert)
        replaces_ca = bool(ca_cert) and self.request.new_ca
        # A new CA cannot verify the servers' current certificates, so they cannot be queried yet.
        self.can_query = not (self.lacks_ca or replaces_ca)

        # The steps fill these in.
        self.nodes: dict[str, Node] = {}
        self.certificates_due = False
        self.is_denied = False
        self.has_old_format = False
        self.work = Work(initialized=False)
        self.keys = credentials.Keys([])
        self.shares_problem = ""
        self.postponed: list[Host] = []
        self.lacks_leader = False
        self.keeps_programs = False
        self.observed = ClusterObservation(None, {})
        self.seal_errors: dict[str, str] = {}

    def read_servers(self) -> None:
        is_up_to_date = all(host.running and not host.restart for host in self.hosts)
        if is_up_to_date and not self.request.recovery:
            # The checks and the summary ask the same questions.
            self.settings = dataclasses.replace(self.settings, recent={})
        if self.can_query:
            self.nodes = {node.url: node for node in read_nodes(self.urls, self.settings)}
        unsealed = [node for node in self.nodes.values() if not node.sealed]
        self.seal_errors = {node.url: node.seal_warning for node in unsealed if node.seal_warning}

    def check_installation(self) -> None:
        """Check the product and version to install, and that its addresses are free and can be reached."""
        if not self.request.installs:
            return
        product = installation.kind_to_install(self.request.servers, self.nodes.values())
        other_programs = find_other_programs(self.urls, self.settings, self.nodes, product)
        installation.check_servers(self.hosts, other_programs, product)

        stopped_hosts = [host for host in self.hosts if host.present and not host.running]
        urls = [host.url for host in stopped_hosts if host.host not in self.request.opening]
        installation.check_reachable(self.hosts, cut_off(urls, self.settings), self.request.port_advice)

    def read_keys(self) -> None:
        """Read the unseal keys. Without another token, use the one that is stored with them."""
        self.keys = credentials.read_keys(self.module)
        self.shares_problem = self.keys.problem
        if not self.shares_problem:
            self.shares_problem = credentials.shares_problem(
                self.work, self.keys.shares, credentials.key_source(self.module)
            )
        if not self.settings.token:
            self.settings = dataclasses.replace(self.settings, token=self.keys.token)

    def postpone_restarts(self) -> None:
        """Set aside restarts that are switched off, or that only bring new defaults and would leave a server sealed."""
        lacks_keys = self.keys.problem or len(self.keys.shares) < self.work.threshold
        optional_hosts = []
        if self.work.threshold and (self.leave_sealed or lacks_keys):
            optional_hosts = [entry["host"] for entry in self.request.hosts if entry["new_defaults"]]

        restarting = []
        for host in self.work.restarting:
            if self.request.restart and host.host not in optional_hosts:
                restarting.append(host)
            else:
                self.postponed.append(host)
        self.work = dataclasses.replace(self.work, restarting=tuple(restarting))

    def plan_recovery(self) -> None:
        """Replace the work with that of a quorum recovery, if the run is one."""
        if self.request.recovery:
            unmanaged_nodes = () if self.request.installs else self.nodes.values()
            self.work = work_of_recovery(self.work, self.hosts, unmanaged_nodes)

    def read_membership(self) -> None:
        if not self.settings.token or not self.can_query:
            return
        if self.request.recovery and not leader_among(self.nodes.values()):
            return  # The servers may still name the lost leader, and its timeout would prolong the outage.
        patient = bool(self.work.restarting and not self.work.sealed)
        cluster = self._cluster()
        try:
            self.observed = _observe_cluster(cluster, self.hosts, patient)
        except Forbidden as exc:
            self.token_problem = f"{exc}{module_base.token_source(self.module)}"
            self.is_denied = not token.has_ended(exc)
            if not self.is_denied:
                self.token_problem += f"; {token.ENDED}"
        else:
            module_base.renew_token(cluster)

    def postpone_without_leader(self) -> None:
        """Set aside the restarts of a build that no leader could check, even after the servers are unsealed."""
        request = self.request
        work = self.work
        self.lacks_leader = request.repairs and not self._has_leader()
        if not self.lacks_leader:
            return
        stuck = self._stuck()
        unseals = bool(work.sealed) and not self.leave_sealed
        is_checked_later = request.checks_after_unseal and unseals and not (work.joining or stuck)
        self.keeps_programs = request.changes_program and not is_checked_later

        voters = [host for host in self.hosts if not host.non_voter]
        unsealed = [host for host in voters if host.url in self.nodes and not self.nodes[host.url].sealed]
        has_failed_to_elect = len(unsealed) > len(voters) / 2 and not unseals
        if has_failed_to_elect or (self.keeps_programs and work.sealed):
            self.postponed += [host for host in work.restarting if host not in stuck]
            self.work = dataclasses.replace(work, restarting=tuple(stuck))

    def check_token(self) -> None:
        if self.request.recovery and not leader_among(self.nodes.values()):
            return  # Nobody can log in yet.
        needs_token = self.work.restarting or self.work.joining or self.request.recovery
        if not needs_token:
            return
        problem = self.token_problem
        if not problem and not self.settings.token:
            problem = f"there is no token in {credentials.key_source(self.module)}"
        credentials.check_token(self.work, self.leave_sealed, problem, self.is_denied)

    def test_seal(self) -> None:
        """Test the auto-unseal before a restart. The leader of OpenBao or Vault stands in for its standbys."""
        if not self.work.restarting or self.observed.view is None:
            return
        unsealed = [node for node in self.nodes.values() if not node.sealed]
        if all(node.seal_type == SHAMIR for node in unsealed):
            return
        try:
            self.seal_errors = seal_errors(unsealed, self.settings)
        except NotPossible as exc:
            self.module.warn(f"the seal was not tested through the API: {exc}")
        except RaftError as exc:
            self.seal_errors = {node.url: f"its test has failed: {exc}" for node in unsealed}
        leader = leader_among(unsealed)
        if leader and leader.product != HOLDFAST.name and leader.url in self.seal_errors:
            self.seal_errors = {node.url: self.seal_errors[leader.url] for node in unsealed}

    def check_shares_fit(self) -> None:
        """Check that the unseal keys belong to this cluster, if the run needs them."""
        if self.shares_problem or self.observed.view is None:
            return
        if not self.work.threshold or not self.work.needing_shares(self.leave_sealed):
            return
        proofs = share_checks.prove_keys(self._cluster().leader(), self.keys.shares)
        with overrides.checking(overrides.KEY_VERIFICATION, overrides.KEY_VERIFICATION.name in self.request.override):
            if proofs.snapshot_error and self.work.restarting:
                raise Refused(
                    f"the unseal keys cannot be verified before a restart, because the leader sends no snapshot: "
                    f"{proofs.snapshot_error}; {UNCHANGED}. Run the playbook status. If the restart is "
                    f"the repair, set {overrides.KEY_VERIFICATION.setting}"
                )
        if proofs.shares.status == "wrong":
            problem = f"those in {credentials.key_source(self.module)} do not open the cluster's root key"
            credentials.check_shares(self.work, self.leave_sealed, problem)

    def check_audit(self) -> None:
        changing = bool(self.work.restarting or self.work.joining or self.work.sealed or self.postponed)
        if self.request.audit_devices:
            audit_checks.check_devices(self.module, self.request, self._cluster(), self.observed, changing)

    def read_data_format(self) -> None:
        """Find out whether a running cluster of holdfast has an old data format, if the run starts a server in it."""
        starts_servers = self.work.restarting or self.work.joining or self.work.sealed
        if self.request.recovery or not starts_servers:
            return
        running = [node for node in self.nodes.values() if node.initialized and node.product == HOLDFAST.name]
        voter_count = len([host for host in self.hosts if not host.non_voter and host not in self.work.joining])
        if not leader_among(running) and len(running) <= voter_count / 2:
            return  # The stopped servers are enough to open the data with the new version.
        leader = self._cluster().leader() if self.observed.view is not None else None
        self.has_old_format = data_format.is_old([node.version for node in running], leader)

    def check_joins_and_restarts(self) -> None:
        """Match the hosts with the members, and check that each join can succeed and each restart is safe."""
        if not self.can_query or self.request.recovery:
            return
        if self.request.installs:
            members.check_identities(self.hosts, self.nodes, self.observed)
        else:
            self.hosts, self.work = members.with_member_ids(self.hosts, self.work, self.observed)
        try:
            members.check_joins(self.work, self.observed, self.leave_sealed)
            members.check_restarts(self.work, self.hosts, self.observed, self.leave_sealed)
        except Refused:
            # A rejected certificate would be the real cause.
            certificates.check_rejections(self.nodes.values(), self.settings, self.request.address_advice)
            raise

    def result(self) -> Preflight:
        work = self.work
        nodes = self.nodes.values()
        seal_type = common_seal_type(nodes)
        versions = {node.version for node in nodes if node.initialized and node.version}
        failing_seals = {host.host: self.seal_errors[host.url] for host in self.hosts if host.url in self.seal_errors}
        member_ids = {}
        if not self.request.installs:
            member_ids = {host.host: host.node_id for host in self.hosts}

        result: Preflight = {
            "initialized": work.initialized,
            "nothing_due": members.is_settled(work, self.hosts, self.observed),
            "has_leader": self._has_leader(),
            "leader": self.observed.leader_id,
            "roles": self.observed.view.summary() if self.observed.view else {},
            "versions": sorted(versions),
            "certificates_due": self.certificates_due,
            "restarting": _names(members.leader_last(work.restarting, self.observed)),
            "postponed_restarts": _names(members.leader_last(self.postponed, self.observed)),
            "stuck": _names(self._stuck()),
            "seal_errors": failing_seals,
            "product": next((node.product for node in nodes if node.product), ""),
            "unsealing": _names(work.sealed),
            "joining": _names(work.joining),
            "called": member_ids,
            "shares": not self.shares_problem or self.keys.interrupted or not work.threshold,
            "automatic": work.initialized and seal_type != SHAMIR,
            "seal_type": seal_type,
            "token": bool(self.settings.token and not self.token_problem),
            "without_data": _names(work.fresh),
            "urls_to_call": self._usable_urls(),
        }
        if self.lacks_leader:
            result["lacks_leader"] = True
            result["keeps_programs"] = self.keeps_programs
        if self.has_old_format:
            result["old_format"] = True
        if self.settings.login_error:
            result["login_error"] = self.settings.login_error
        if result["nothing_due"]:
            result["info"] = dataclasses.asdict(info.read(list(self.nodes), self.settings))
        return result

    def _has_leader(self) -> bool:
        return self.observed.view is not None or any(node.is_leader for node in self.nodes.values())

    def _stuck(self) -> list[Host]:
        """Return the outdated servers whose auto-unseal has failed."""
        urls = {node.url for node in self.nodes.values() if node.sealed and opens_by_restart(node)}
        return [host for host in self.work.restarting if host.url in urls]

    def _usable_urls(self) -> list[str]:
        """Return the API addresses of the run's hosts, except those that respond only after a restart."""
        outdated = [*self.work.restarting, *self.postponed]
        present = [host for host in self.hosts if host.present]
        return [host.url for host in present if not is_silent(host, self.nodes, outdated)]

    def _cluster(self) -> Cluster:
        return Cluster(self.urls, self.settings)


def _host(entry: HostFacts) -> Host:
    fields: dict[str, t.Any] = {name: value for name, value in entry.items() if name in HOST_FIELDS}
    return Host(**fields)


def _names(hosts: t.Iterable[Host]) -> list[str]:
    return [host.host for host in hosts]


def _observe_cluster(cluster: Cluster, hosts: list[Host], patient: bool) -> ClusterObservation:
    """Observe the cluster.

    With `patient`, wait for an election to finish and for autopilot to learn the voters' health.
    """
    urls = {host.node_id: host.url for host in hosts}
    timeout = ELECTION_WAIT_S if patient else 0.0

    def shows_health(observed: ClusterObservation) -> bool:
        return observed.view is not None and all(server.healthy is not None for server in observed.view.voters)

    return Waiter(timeout).poll(lambda: observe(cluster, urls), shows_health)
