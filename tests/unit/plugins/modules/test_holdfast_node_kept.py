# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that holdfast_node gives the server of a quorum recovery only what it needs in order to serve."""

from __future__ import annotations

import json
import shutil

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import config
from ansible_collections.holdfast.raft.plugins.module_utils._host.node import host_setup
from ansible_collections.holdfast.raft.plugins.module_utils._host.service.managers import Systemd
from ansible_collections.holdfast.raft.tests.unit.plugins.certificates import issued
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node_losses import (
    NAME,
    files_of,
    with_data,
)

CLIENTS = "tls_require_and_verify_client_cert"
ASKS = {"asks_what_stays": True}
SETTINGS = {
    "audit": json.dumps([{"type": "file", "options": {"file_path": "stdout"}}]),
    "settings": {"max_lease_ttl": "24h"},
    "listener_settings": {CLIENTS: True},
    "listen_address": "127.0.0.1:1",
    "service_environment": json.dumps({"A": "b"}),
    "retry_join": [{"leader_api_addr": "https://127.0.0.2:1"}],
    "hcl": "ui = true",
}


class Survivor:
    """A stopped server with data, a certificate and SETTINGS."""

    def __init__(self, tmp_path, version="2.7.4", age_days=0):
        self.tls = issued(tmp_path / "pki", NAME, age_days=age_days)
        self.host, given = with_data(tmp_path, version, **self.tls, **SETTINGS)
        self.given = {**given, "tls": True, "ca": True}
        self.host.run("configured", _given=self.given, **self.tls, **SETTINGS)

    def recover(self, **options):
        given = {**self.given, "keeps_files": True, "keeps_plugins": True, "accepts": ["cluster_address"]}
        return self.host.run(_given=given, **{**self.tls, **options})

    def lines(self):
        return set(next((self.host.root / "config/a").glob("*.hcl")).read_text().splitlines())


@pytest.mark.parametrize("version", ["", "2.7.4"])
def test_a_survivor_keeps_its_files_without_their_variables(tmp_path, version):
    survivor = Survivor(tmp_path, version)
    files = files_of(survivor.host)
    assert survivor.recover()["pending"] == ["settings"]
    assert survivor.host.calls() == ["start"]
    assert files_of(survivor.host) == files


def test_an_undefined_variable_of_the_certificates_is_pending(tmp_path):
    survivor = Survivor(tmp_path)
    given = {**survivor.given, "variables": {"holdfast_pki_subject_alt_names": True}}
    survivor.host.run("configured", _given=given, **survivor.tls, **SETTINGS)
    assert survivor.recover(**SETTINGS)["pending"] == ["certificate variables"]
    survivor.given = given
    assert survivor.recover(**SETTINGS)["pending"] == []


@pytest.mark.parametrize(("edit", "pending"), [({}, []), ({"hcl": "ui = false"}, ["settings"])])
def test_a_new_port_changes_only_the_addresses(tmp_path, edit, pending):
    survivor = Survivor(tmp_path)
    before = survivor.lines()
    options = {**SETTINGS, **edit, "cluster_addr": "https://127.0.0.1:3"}
    assert survivor.recover(**options)["pending"] == pending
    assert survivor.lines() - before == {'cluster_addr = "https://127.0.0.1:3"', '  cluster_address = "0.0.0.0:3"'}
    assert survivor.host.run("planned", _given=survivor.given, **survivor.tls, **options)["restart"] is bool(pending)


@pytest.mark.parametrize(
    ("edit", "line"),
    [
        ({"listener_settings": {CLIENTS: False}}, f"  {CLIENTS} = false"),
        ({"retry_join": [{"leader_api_addr": "https://127.0.0.3:1"}]}, '    leader_api_addr = "https://127.0.0.3:1"'),
    ],
)
def test_a_survivor_gets_what_joins_need(tmp_path, edit, line):
    survivor = Survivor(tmp_path)
    before = survivor.lines()
    assert survivor.recover(**{**SETTINGS, **edit})["pending"] == []
    assert survivor.lines() - before == {line}


@pytest.mark.parametrize(("age_days", "pending"), [(1, ["certificate"]), (40, [])])
def test_only_an_expired_certificate_is_replaced(tmp_path, age_days, pending):
    survivor = Survivor(tmp_path, age_days=age_days)
    new = issued(tmp_path / "pki", NAME)
    assert survivor.recover(**SETTINGS, **new)["pending"] == pending
    assert (new["tls_key_content"].encode() in files_of(survivor.host).values()) is not bool(pending)


def test_a_wiped_host_gets_its_data_directory(tmp_path):
    survivor = Survivor(tmp_path)
    shutil.rmtree(tmp_path / "data/a")
    survivor.recover(**SETTINGS)
    assert (tmp_path / "data/a").is_dir()


def test_a_host_tells_what_it_can_keep(tmp_path):
    host = Survivor(tmp_path).host

    def keepable(**options):
        result = host.run(_given=ASKS, **options)
        return result["installation"], result["has_usable_files"]

    assert keepable() == ("openbao-2.7.4", True)
    assert keepable(node_id="n2") == ("openbao-2.7.4", False)
    (tmp_path / "bao/openbao-2.7.4/bin/bao").write_text("damaged")
    assert keepable() == ("", True)


@pytest.mark.root(reason="only root has units")
@pytest.mark.parametrize("cluster_addr", ["", "https://127.0.0.1:3003"])
def test_a_survivor_keeps_its_unit(tmp_path, monkeypatch, cluster_addr):
    survivor = Survivor(tmp_path)
    monkeypatch.setattr(config, "SYSTEMD", str(tmp_path))
    monkeypatch.setattr(Systemd, "_call", lambda *_arguments, **_options: "")
    monkeypatch.setattr(host_setup, "NEEDRESTART", (str(tmp_path), str(tmp_path)))
    monkeypatch.setattr(host_setup, "COMMANDS", str(tmp_path))
    options = {**SETTINGS, "service_manager": "systemd"}
    survivor.host.run("configured", _given=survivor.given, **survivor.tls, **options, unit_settings={"Nice": 1})
    unit = tmp_path / "openbao-a.service"
    before = set(unit.read_text().splitlines())
    assert survivor.recover(**options, cluster_addr=cluster_addr)["pending"] == ["settings"]
    changed = {line.rpartition("=")[0] for line in before.symmetric_difference(unit.read_text().splitlines())}
    assert changed == ({"Environment=HOLDFAST_CONFIG_HASH"} if cluster_addr else set())
