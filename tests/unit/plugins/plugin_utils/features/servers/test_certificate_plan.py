# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the plan for new certificates: the clocks, the files that clients need, and the advice after an expiry."""

from __future__ import annotations

import dataclasses
import datetime
import re
import time

import pytest
from framework.intermediates import Issued

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._base.next_steps import printed
from ansible_collections.holdfast.raft.plugins.module_utils._base.text import utc_time
from ansible_collections.holdfast.raft.plugins.module_utils._host.pki import certificate, chain, store
from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import clocks
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.certificates import plan_installation
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.options import pki_options
from ansible_collections.holdfast.raft.plugins.plugin_utils._playbooks.declarations import find_step
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    HOSTS,
    JUDGED,
    URLS,
    Servers,
    run_inputs,
)

HOUR = 3600
REFUSAL = r"controller's clock says .* UTC, but it is .* UTC on n1.*holdfast_override=controller_clock"
EXPIRED = f"no TLS connection to {URLS[0]}/v1/sys/seal-status: certificate verify failed: certificate has expired"


class Cluster:
    """The real certificates of three installed hosts and one client."""

    def __init__(self, home):
        self.pki = home / "pki"
        self.variables = {"holdfast_home": str(home), "holdfast_pki_client_names": ["app"]}
        self.warnings = []
        self.issue()
        self.install()

    def issue(self, playbook="build", **variables):
        return run_module(holdfast_pki.main, pki_options(run_inputs(playbook, **self.variables, **variables)))

    def read(self, name):
        return (self.pki / f"{name}.pem").read_text()

    def install(self):
        self.installed = {host: {"ca": self.read("ca"), "certificate": self.read(host)} for host in HOSTS}

    def age(self, name, days_left):
        """Backdate a certificate here and on the hosts, and return its expiry as a report gives it."""
        defaults = {option: spec.get("default") for option, spec in store.SPEC.items()}
        spec = dict(store.certificates({**defaults, **pki_options(run_inputs(**self.variables))}))[name]
        files = [str(self.pki / file) for file in (f"{name}.pem", f"{name}.key", "ca.pem", "ca.key")]
        end = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=days_left)
        certificate.issue(certificate.CertificatePaths(*files), spec, end - datetime.timedelta(days=spec.valid_days))
        self.install()
        return utc_time(end.timestamp())

    def supply(self, issuer, *cas, **options):
        """Replace the files by those of a user's CA."""
        self.variables["holdfast_pki"] = False
        (self.pki / "ca.pem").write_text("".join(ca.pem for ca in cas))
        for host in HOSTS:
            (self.pki / f"{host}.pem").write_text(Issued(host, issuer, is_ca=False, **options).pem + issuer.pem)

    def plan(self, playbook="build", host_offset=0, server_offsets=(), **variables):
        """Plan a run, and return what it would report about the clients' files."""
        inspection = {"running": True, "planned": ["reload"], "clock_offset": host_offset}
        hosts = {host: {"_holdfast_node_seen": {**inspection, **files}} for host, files in self.installed.items()}
        inputs = run_inputs(playbook, hosts=hosts, **{**self.variables, **variables})
        inputs = dataclasses.replace(inputs, warn=self.warnings.append)
        is_due = inputs.paths.certificates.issued_by_us and bool(store.due(pki_options(inputs)))
        nodes = [{"url": url, "clock_offset": offset} for url, offset in zip(URLS, server_offsets)]
        servers = Servers(preflight={**JUDGED, "certificates_due": is_due}, statuses={"nodes": nodes})
        plan = {
            **inputs.described(),
            **find_step(inputs.playbook, "plan").function(inputs, servers, {}),
            "run_hosts": inputs.play_hosts,
            "before": {"unsealed": list(HOSTS), "leaders": ["n1"]},
        }
        changes = [change for change in inputs.playbook.changes(inputs, plan) if change.warning]
        return "\n".join(line for change in changes for line in (change.warning, *printed(change.next_steps)))


@pytest.fixture
def cluster(tmp_path):
    return Cluster(tmp_path)


@pytest.mark.parametrize(
    ("offsets", "is_overridden", "expected"),
    [
        ([0, -240, 5 * HOUR], False, "^$"),
        ([], False, "^not checked"),
        ([-HOUR, 0], False, "^The controller's clock .* on n1, and the new a.pem .* NTP$"),
        ([-HOUR, -360], False, "^refused: .* on n1, n2, .* only from "),
        ([48 * HOUR], False, "^refused: .* only until "),
        ([-HOUR], True, "^The check controller_clock was overridden"),
        ([0], True, "^$"),
    ],
)
def test_a_certificate_needs_one_clock_that_accepts_it(offsets, is_overridden, expected):
    period = chain.Period(time.time() - 300, time.time() + 24 * HOUR)
    try:
        outcome = clocks.check({"a.pem": period}, dict(zip(HOSTS, offsets)), is_overridden)
    except RaftError as exc:
        outcome = f"refused: {exc}"
    assert re.search(expected, outcome)


@pytest.mark.parametrize("playbook", ["build", "renew_certificates"])
@pytest.mark.parametrize("name", ["ca", "n2", "client-app"])
def test_a_fast_clock_renews_nothing(cluster, playbook, name):
    cluster.age(name, 5)
    with pytest.raises(RaftError, match=REFUSAL):
        cluster.plan(playbook, -HOUR)
    cluster.plan(playbook, -HOUR, holdfast_override="controller_clock")
    assert "was overridden" in cluster.warnings[0]


@pytest.mark.parametrize("playbook", ["build", "renew_certificates", "rolling_restart"])
def test_a_run_that_installs_no_certificate_ignores_the_clocks(cluster, playbook):
    (cluster.pki / "n1.key").chmod(0o644)
    assert (cluster.plan(playbook, -HOUR), cluster.warnings) == ("", [])


def test_the_clocks_of_the_servers_count_even_outside_the_run(cluster):
    cluster.age("n1", 5)
    with pytest.raises(RaftError, match=REFUSAL):
        cluster.plan(server_offsets=[-HOUR] * 3)
    cluster.plan(server_offsets=[-HOUR, 0], limit=["n1"])
    assert "NTP" in cluster.warnings[0]


@pytest.mark.parametrize("playbook", ["build", "rolling_restart"])
def test_a_supplied_certificate_counts_with_its_own_start(cluster, playbook):
    root = Issued("root", age_days=9)
    cluster.supply(root, root, age_days=2)
    cluster.install()
    cluster.supply(root, root, age_days=1)
    cluster.plan(playbook, -HOUR)
    cluster.supply(Issued("new", root, age_days=0.01), root, age_days=1)
    with pytest.raises(RaftError, match=REFUSAL):
        cluster.plan(playbook, -HOUR)


def test_each_stage_of_a_rotation_names_its_files(cluster, monkeypatch):
    monkeypatch.setattr(store.ca_checks, "check_switched", lambda *_arguments: None)  # It would ask the servers.
    ca_end = cluster.age("ca", 200)
    stages = {
        "ca_begin": f"/ca.pem has changed.* before holdfast_rotate=ca_switch, and at the latest by {ca_end}",
        "ca_switch": f"/client-app.pem has changed.* before holdfast_rotate=ca_finish, .* by {ca_end}",
    }
    for stage, expected in stages.items():
        with pytest.raises(RaftError, match=REFUSAL):
            cluster.plan("rotate_certificates", -HOUR, holdfast_rotate=stage)
        assert re.fullmatch(f".*{expected}.*", cluster.plan("rotate_certificates", holdfast_rotate=stage))
        cluster.issue("rotate_certificates", holdfast_rotate=stage)
        cluster.install()
    assert "no deadline" in cluster.plan("rotate_certificates", -HOUR, holdfast_rotate="ca_finish")


@pytest.mark.parametrize("playbook", ["build", "renew_certificates"])
@pytest.mark.parametrize("name", ["ca", "client-app"])
@pytest.mark.parametrize("days_left", [5, -2])
def test_a_renewed_file_is_reported_with_its_deadline(cluster, playbook, name, days_left):
    end = cluster.age(name, days_left)
    deadline = f"by {end}" if days_left > 0 else "now"
    assert re.fullmatch(f".*/{name}.pem has changed. Give it .* client {deadline}, .*", cluster.plan(playbook))


def test_the_run_after_an_interrupted_renewal_reports_the_ca(cluster):
    end = cluster.age("ca", 5)
    cluster.issue()
    assert f"every client by {end}" in cluster.plan("renew_certificates")


def test_clients_need_a_new_ca_at_once(cluster):
    (cluster.pki / "ca.pem").unlink()
    report = cluster.plan(holdfast_pki_new_ca=True)
    assert "every client now" in report
    assert "that client now" in report


def test_a_users_next_root_is_due_when_it_signs(cluster):
    old_root = Issued("root", age_days=85)
    new_root = Issued("root")
    cluster.supply(old_root, old_root)
    cluster.install()
    cluster.supply(old_root, old_root, new_root)
    assert f"every client by {utc_time(chain.accepted_period(old_root.pem, '').end)}" in cluster.plan()
    cluster.supply(new_root, old_root, new_root)
    assert "every client now" in cluster.plan()


@pytest.mark.parametrize(
    ("playbook", "limit", "has_command"),
    [("build", [], False), ("build", ["n1"], True), ("renew_certificates", [], True)],
)
def test_a_snapshot_job_that_keeps_the_old_ca_gets_a_command(cluster, playbook, limit, has_command):
    cluster.age("ca", 5)
    report = cluster.plan(playbook, limit=limit, holdfast_snapshot_schedule={"to": "/backups"})
    assert ("snapshot_schedule" in report) == has_command


@pytest.mark.parametrize(("server", "has_command"), [("holdfast", False), ("OpenBao 2.6.2", True)])
def test_a_server_that_verifies_clients_with_the_old_ca_gets_a_restart(cluster, server, has_command):
    cluster.age("ca", 5)
    for inspection in cluster.installed.values():
        inspection["server"] = server
    report = cluster.plan("renew_certificates", holdfast_node_listener_settings={"tls_client_ca_file": "ca.pem"})
    assert ("rolling_restart" in report) == has_command


def test_a_rebuild_reports_the_files_of_its_first_build(cluster):
    assert "every client now" in cluster.plan(_hf_rebuilt=True, _hf_first_client_files={f"{cluster.pki}/ca.pem": "now"})


def test_only_the_playbooks_renew_an_expired_ca(cluster):
    cluster.age("ca", -2)
    with pytest.raises(ModuleFailed, match=r"expired at .*holdfast_pki_new_ca=true"):
        run_module(holdfast_pki.main, {"path": str(cluster.pki)})
    assert cluster.issue()["issued"] == {"ca.pem": ["expires soon"]}  # It has the same key, so the others stay.


def test_a_renewal_accepts_other_changes_only_after_the_expiry(cluster):
    cluster.age("n1", -2)
    with pytest.raises(RaftError, match="needs more than a renewal"):
        cluster.plan("renew_certificates", holdfast_pki_client_names=["new"])
    cluster.age("ca", -2)
    assert "every client now" in cluster.plan("renew_certificates", holdfast_pki_client_names=["new"])


@pytest.mark.parametrize(
    ("variables", "is_accepted"),
    [
        ({}, False),
        ({"holdfast_override": "older_certificates"}, False),
        ({"holdfast_pki_subject_alt_names": ["DNS:new"]}, True),
        ({"holdfast_pki": False}, False),
        ({"holdfast_pki": False, "holdfast_override": "young_certificates"}, False),
        ({"holdfast_pki": False, "holdfast_override": "older_certificates"}, True),
        ({"holdfast_pki": False, "holdfast_force": True}, True),
    ],
)
def test_an_older_certificate_needs_a_reissue_or_a_ca_of_your_own(cluster, variables, is_accepted):
    seen = {**cluster.installed["n1"], "losses": {"older_certificates": "older"}}
    inputs = run_inputs(hosts={"n1": {"_holdfast_node_seen": seen, **variables}}, **cluster.variables, **variables)
    pki = pki_options(inputs)
    is_due = bool(store.due(pki))
    if is_accepted:
        plan_installation(inputs, Servers(), pki, is_due)
        assert inputs.accepted_by_host == {"n1": ["older_certificates"]}
    else:
        with pytest.raises(RaftError, match="n1: the host's certificate is newer"):
            plan_installation(inputs, Servers(), pki, is_due)
