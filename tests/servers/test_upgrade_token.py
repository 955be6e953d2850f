# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the policy holdfast-upgrade lets the check of differences see all that the root token sees."""

from __future__ import annotations

import pathlib

import pytest
from framework import ROOT, experiments
from framework.products import IS_OPENBAO, LIVE
from framework.single_server import Api, SingleServer
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.behaviour.model import CHECKED
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents import version_changes
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents.reader import Reader
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.modules import upgrade_rules
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module

pytestmark = [pytest.mark.live, pytest.mark.skipif(not LIVE, reason="BAO_BIN is not set")]
POLICY = (ROOT / "playbooks/files/policies/upgrade.hcl").read_text()
SECRETS = ("secret/config", "secret/roles/web", "apps/eu/data/roles/web")


def findings_of(client: Api) -> version_changes.Findings:
    """Check the server as if it ran an early version, so that as many rows as possible apply."""
    with Reader(Client(client.url, Settings(token=client.token, user_urls=(client.url,)))) as reader:
        reader.version = "2.0.0" if IS_OPENBAO else "1.18.0"
        return version_changes.examine(reader, CHECKED[reader.product])


def fill(server: Api) -> None:
    experiments.prepare(server)
    server.call("sys/mounts/secret", type="kv")
    server.call("sys/mounts/apps/eu", type="kv", options={"version": "2"})
    until(lambda: experiments.works(server, "apps/eu/config", max_versions=20))
    for path in SECRETS:
        server.call(path, data={"password": "hidden"})
    server.call("sys/mounts/ca/web", type="pki")
    server.call("ca/web/roles/r", key_type="ec", allowed_domains=["example."])
    server.call("ssh/roles/r", key_type="ca", allow_host_certificates=True, **experiments.HOSTS)
    server.call("transit/keys/k", type="rsa-2048")
    server.call("sys/auth/cert", type="cert")
    with experiments.kubernetes_api() as api_url:
        experiments.pod(server, api_url)
    experiments.user(server, experiments.rule(f"kv/{experiments.TEAM}", 'allowed_parameters = {a = ["b"]}'), "*")
    if IS_OPENBAO:
        server.call("identity/oidc/client/app")
        server.call("sys/namespaces/team")
        server.call("team/sys/mounts/pki", type="pki")
        server.call("team/pki/roles/r", key_type="ec", allowed_domains=["example."])


def test_the_token_gets_the_verdict_of_the_root_token_and_reads_no_secret(tmp_path: pathlib.Path) -> None:
    with SingleServer(LIVE, tmp_path) as server:
        fill(server)
        token = server.call("auth/token/create", policies=["holdfast-upgrade"])["auth"]["client_token"]
        operator = Api(server.url, token)
        [unread] = findings_of(operator).obstacles
        assert not unread.is_certain

        rules = run_module(upgrade_rules.main, server.options())["rules"]
        server.call("sys/policies/acl/holdfast-upgrade", policy=POLICY + rules)
        findings = findings_of(operator)
        assert findings == findings_of(server)
        assert {operator.request("GET", path).status_code for path in SECRETS} == {403}

    text = " ".join([*(obstacle.text for obstacle in findings.obstacles), *findings.warnings])
    affected = ["acl/trial", "ssh/roles/r"]
    if IS_OPENBAO:
        affected += ["apps/eu/", "ca/web/roles/r", "team/pki/roles/r", "auth/kubernetes/"]
    assert [path for path in affected if path not in text] == []
    assert "acl/holdfast-upgrade" not in text
