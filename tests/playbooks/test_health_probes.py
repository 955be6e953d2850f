# SPDX-License-Identifier: GPL-3.0-or-later
"""The probes of the seal and of the mounts, on real servers and with the policy holdfast-status."""

from __future__ import annotations

import json

import pytest
from framework import ROOT
from framework.processes import FAST
from framework.products import IS_VAULT, LIVE, LIVE_GATE
from framework.single_server import HOLDFAST, Api, SingleServer, kms_seal, transit_seal

from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_quorum.seal import key_service_error
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.settings import Settings
from ansible_collections.holdfast.raft.plugins.modules import raft_info, raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from tools.live_server import release
from tools.local_cluster import LocalCluster

PRODUCTS = [pytest.param(HOLDFAST, id="holdfast")]
if LIVE:
    PRODUCTS.append(pytest.param(LIVE, id="live", marks=pytest.mark.live))


def new_token(server, **settings):
    return server.request("POST", "auth/token/create", settings).json()["auth"]["client_token"]


def status_token(server):
    policy = (ROOT / "playbooks/files/policies/status.hcl").read_text()
    server.request("PUT", "sys/policies/acl/status", {"policy": policy}).raise_for_status()
    return new_token(server, policies=["status"])


def diagnosis(server, token):
    return run_module(raft_info.main, server.options(token=token, read_snapshot=True))


def rules(server, token):
    return [finding["rule"] for finding in diagnosis(server, token)["findings"]]


def error_on_host(server):
    file = server.home / "copy.json"
    file.write_text(json.dumps(server.configuration))
    settings = Settings.of_files("", [str(file)], {})
    return key_service_error(settings, settings.raft("path"))


@pytest.mark.parametrize("program", PRODUCTS)
def test_a_dead_transit_seal_is_found_at_once(program, tmp_path):
    with transit_seal(HOLDFAST, tmp_path / "service") as seal:
        service = Api(seal["address"], seal["token"])

        def grant(capability):
            policy = f'path "transit/+/unseal" {{ capabilities = ["{capability}"] }}'
            service.request("PUT", "sys/policies/acl/seal", {"policy": policy}).raise_for_status()

        grant("update")
        seal["token"] = new_token(service, policies=["seal"])
        with SingleServer(program, tmp_path / "server", {"transit": seal}) as server:
            for mount, kind in (("mounts/a b", "kv"), ("mounts/pki", "pki"), ("auth/people", "userpass")):
                server.request("POST", f"sys/{mount}", {"type": kind}).raise_for_status()
            token = status_token(server)
            healthy = diagnosis(server, token)
            assert (healthy["findings"], healthy["not_checked"], error_on_host(server)) == ([], [], "")

            grant("deny")
            assert rules(server, token) == ["seal_failing"]
            assert "answered 403" in error_on_host(server)
            with pytest.raises(ModuleFailed, match=r"the seal of \S+ does not work"):
                run_module(raft_snapshot.main, server.options(path=tmp_path / "a.snap"))

            grant("update")
            assert rules(server, server.token) == []

            service.request("POST", "transit/keys/unseal/rotate").raise_for_status()
            service.request("POST", "transit/keys/unseal/config", {"min_decryption_version": 2}).raise_for_status()
            if program == HOLDFAST:
                assert rules(server, token) == ["seal_failing"]
            else:
                assert "too old" in error_on_host(server)


@pytest.mark.gate
@pytest.mark.parametrize("program", PRODUCTS if IS_VAULT else PRODUCTS[:1])
def test_the_host_tries_aws_kms(program, tmp_path):
    with kms_seal() as seal, SingleServer(program, tmp_path, {"awskms": seal}) as server:
        assert (error_on_host(server), rules(server, server.token)) == ("", [])
        seal["kms_key_id"] = "alias/gone"
        assert "NotFoundException" in error_on_host(server)


@pytest.mark.gate
@pytest.mark.parametrize("program", [PRODUCTS[0], *LIVE_GATE])
def test_a_dead_seal_allows_only_the_restart_that_repairs_it(program, tmp_path, request):
    package = request.getfixturevalue("archive") if program == HOLDFAST else str(release(program, tmp_path))
    cluster = LocalCluster(tmp_path / "state", package)
    with transit_seal(HOLDFAST, tmp_path / "service") as seal:
        service = Api(seal["address"], seal["token"])
        seal["token"] = new_token(service)
        cluster.variables = {"holdfast_seal": {"transit": seal}, "holdfast_node_storage_settings": FAST}
        try:
            cluster.play("build")
            pids = [cluster.pid(host) for host in ("n1", "n2", "n3")]
            service.request("POST", "auth/token/revoke", {"token": seal["token"]}).raise_for_status()
            cluster.variables["holdfast_node_settings"] = {"default_lease_ttl": "1h"}
            for playbook, words in (
                ("status", "the seal transit of"),
                ("rolling_restart", "Nothing was restarted"),
                ("build", "Nothing was restarted"),
            ):
                output = cluster.play(playbook, "-v", fails=True).output
                assert words in output
                assert seal["token"] not in output
            assert [cluster.pid(host) for host in ("n1", "n2", "n3")] == pids

            seal["token"] = new_token(service)
            cluster.play("build")
            assert "is healthy, failure tolerance: 1" in cluster.play("status").output
        finally:
            cluster.stop_all()


@pytest.mark.live
@pytest.mark.skipif(not LIVE, reason="holdfast has no quotas")
def test_the_mounts_are_asked_within_the_global_rate_limit(tmp_path):
    with SingleServer(LIVE, tmp_path / "server") as server:
        for number in range(40):
            server.request("POST", f"sys/mounts/kv{number}", {"type": "kv"}).raise_for_status()
        token = status_token(server)
        quota = {"rate": 40, "block_interval": "5m"}
        server.request("POST", "sys/quotas/rate-limit/all", quota).raise_for_status()
        healthy = diagnosis(server, token)
        assert (healthy["findings"], healthy["not_checked"]) == ([], [])
