# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that holdfast_node refuses what a server with data would lose, and then leaves its files as they are."""

from __future__ import annotations

import datetime

import pytest
from framework.intermediates import Issued

from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_quorum.directory import DataDirectory
from ansible_collections.holdfast.raft.plugins.module_utils._host.node import losses
from ansible_collections.holdfast.raft.plugins.module_utils._host.node.identity import Stored
from ansible_collections.holdfast.raft.plugins.modules import holdfast_node
from ansible_collections.holdfast.raft.tests.unit.plugins.certificates import issued
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import GIVEN, Host
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node_data_move import OWN, store_data
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node_release import release

WITH_TLS = {**GIVEN, "tls": True, "ca": True}
NAME = "IP:127.0.0.1"


def with_data(tmp_path, version="", **options):
    """Return a host with a stopped server that has data, and the `_given` of its installation."""
    host = Host(tmp_path)
    given = WITH_TLS if "tls_ca_content" in options else GIVEN
    if version:
        host.prefix = str(tmp_path / "bao")
        given = release(host, version)
    host.run("configured", _given=given, **options)
    store_data(tmp_path / "data", OWN)
    return host, given


def files_of(host):
    return {path: path.read_bytes() for path in (host.root / "config").rglob("*") if path.is_file()}


def assert_refused(host, error, states=("present", "planned", "restarted", "configured"), **options):
    files = files_of(host)
    for state in states:
        for check in (False, True):
            with pytest.raises(ModuleFailed, match=error):
                host.run(state, check, **options)
    assert files_of(host) == files
    assert host.calls() == []


def test_a_server_keeps_its_ca(tmp_path):
    host, given = with_data(tmp_path, **issued(tmp_path / "first", NAME))
    other = issued(tmp_path / "second", NAME)
    assert_refused(host, "holdfast_override=other_ca", ("present", "planned", "renewed"), _given=given, **other)
    assert host.run("configured", True, _given={**given, "accepts": ["other_ca"]}, **other)["changed"]
    host.run("configured", _given={**given, "overrides": ["other_ca"]}, **other)
    assert other["tls_ca_content"].encode() in files_of(host).values()


def test_a_server_with_an_expired_certificate_keeps_its_ca(tmp_path):
    host, given = with_data(tmp_path, **issued(tmp_path / "first", NAME, age_days=40))
    assert_refused(host, "other_ca", ["present"], _given=given, **issued(tmp_path / "second", NAME))
    assert host.run("configured", _given=given, **issued(tmp_path / "first", NAME))["changed"]


def test_a_ca_can_be_replaced_through_a_bundle_of_both(tmp_path):
    old = issued(tmp_path / "first", NAME, age_days=1)
    new = issued(tmp_path / "second", NAME)
    bundle = {"tls_ca_content": old["tls_ca_content"] + new["tls_ca_content"]}
    host, given = with_data(tmp_path, **old)
    for options in ({**old, **bundle}, {**new, **bundle}, new):
        assert host.run("configured", _given=given, **options)["changed"]


@pytest.mark.parametrize(
    ("on_host", "on_controller", "issuer", "is_loss"),
    [
        ("old", "sibling", "sibling", True),
        ("old", "root", "sibling", False),
        ("old", "root old", "sibling", False),
        ("old", "foreign", "foreign", True),
        ("root", "sibling", "sibling", False),
        ("root", "foreign", "foreign", True),
        ("root", "foreign", "old", True),  # Only the CA file is wrong.
    ],
)
def test_an_intermediate_ca_gives_way_to_its_root(tmp_path, on_host, on_controller, issuer, is_loss):
    root = Issued("root")
    cas = {"root": root, "old": Issued("old", root), "sibling": Issued("sibling", root), "foreign": Issued("root")}

    def files(issuer, trusted):
        server = Issued("n1", cas[issuer], is_ca=False)
        ca = "".join(cas[name].pem for name in trusted.split())
        return {
            "tls_cert_content": server.pem + cas[issuer].pem,
            "tls_key_content": server.key_pem,
            "tls_ca_content": ca,
        }

    host, given = with_data(tmp_path, **files("old", on_host))
    if is_loss:
        assert_refused(host, "name the root", ["planned"], _given=given, **files(issuer, on_controller))
    else:
        assert host.run("configured", _given=given, **files(issuer, on_controller))["changed"]


def test_only_a_new_ca_lets_a_playbook_replace_it(tmp_path):
    host, given = with_data(tmp_path, **issued(tmp_path / "first", NAME))
    forced = {**given, "has_plan": True, "overrides": ["other_ca"]}
    assert_refused(host, "holdfast_pki_new_ca=true", ["planned"], _given=forced, **issued(tmp_path / "second", NAME))


@pytest.mark.parametrize("age_days", [2, 40])
def test_a_playbook_installs_an_older_certificate_only_if_its_plan_accepts_that(tmp_path, age_days):
    older = issued(tmp_path / "pki", NAME, age_days=age_days)
    host, given = with_data(tmp_path, **issued(tmp_path / "pki", NAME))
    given = {**given, "has_plan": True, "overrides": ["older_certificates"]}
    assert list(host.run("planned", _given=given, **older)["losses"]) == ["older_certificates"]
    assert_refused(host, "has a newer certificate", ("present", "renewed"), _given=given, **older)
    assert host.run("configured", _given={**given, "accepts": ["older_certificates"]}, **older)["changed"]


def test_an_expired_ca_is_no_loss(tmp_path, monkeypatch):
    host, given = with_data(tmp_path, **issued(tmp_path / "first", NAME, age_days=1))
    other = issued(tmp_path / "second", NAME)
    later = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=31)
    monkeypatch.setattr(losses, "time", type("Clock", (), {"time": later.timestamp}))
    assert host.run("configured", _given=given, **other)["changed"]


def test_a_server_without_data_takes_any_ca(tmp_path):
    host = Host(tmp_path)
    for name in ("first", "second"):
        assert host.run("configured", _given=WITH_TLS, **issued(tmp_path / name, NAME))["changed"]


def test_a_server_keeps_its_newer_certificate(tmp_path):
    older = issued(tmp_path / "pki", NAME, age_days=2)
    host, given = with_data(tmp_path, **issued(tmp_path / "pki", NAME))
    assert_refused(host, "older_certificates", ("present", "planned", "renewed"), _given=given, **older)
    host.run("configured", _given={**given, "overrides": ["older_certificates"]}, **older)
    assert older["tls_key_content"].encode() in files_of(host).values()


def test_a_server_keeps_its_newer_version(tmp_path):
    host, _given = with_data(tmp_path, "2.7.4")
    older = release(host, "2.6.6")
    assert_refused(host, "has run OpenBao 2.7.4", _given=older)
    assert host.run("planned", _given=release(host, "2.10.0"))["version"] == "openbao-2.10.0"
    assert host.run("configured", _given={**older, "overrides": ["older_version"]})["version"] == "openbao-2.6.6"


@pytest.mark.parametrize(
    ("others", "lost", "has_peers", "address", "error"),
    [
        ({"n2": "127.0.0.2:2"}, [], False, "127.0.0.1:3", "cannot change a member's address"),
        ({"n2": "127.0.0.2:2"}, [], False, "127.0.0.3:2", "cannot change a member's address"),
        ({"n2": "127.0.0.2:2"}, [], True, "127.0.0.1:3", ""),
        ({}, [], False, "127.0.0.1:3", ""),
        ({}, ["n2"], False, "127.0.0.1:3", "may take it back"),
        ({}, ["n2"], False, "127.0.0.3:2", ""),
    ],
)
def test_a_member_keeps_its_cluster_address(tmp_path, monkeypatch, others, lost, has_peers, address, error):
    host, given = with_data(tmp_path, "2.7.4", cluster_addr="https://127.0.0.1:2")
    monkeypatch.setattr(holdfast_node, "read_identity", lambda _directory: Stored("", {"n1": "127.0.0.1:2", **others}))
    monkeypatch.setattr(DataDirectory, "lost_members", lambda _self: lost)
    monkeypatch.setattr(DataDirectory, "has_peers", lambda _self: has_peers)
    planning = {"_given": {**given, "has_plan": True}, "cluster_addr": f"https://{address}"}
    if error and lost:  # No plan may open a fence.
        assert_refused(host, error, ["planned"], **planning)
    else:
        assert list(host.run("planned", **planning)["losses"]) == (["cluster_address"] if error else [])
    if error:
        assert_refused(host, error, ["present"], **planning)
        assert_refused(host, error, _given=given, cluster_addr=f"https://{address}")
        given = {**given, "overrides": ["cluster_address"]}
    assert host.run("configured", _given=given, cluster_addr=f"https://{address}")["changed"]
