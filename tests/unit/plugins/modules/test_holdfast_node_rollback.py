# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the files that wait for a restart, and that a rollback restores."""

from __future__ import annotations

import json
import time

import pytest
from framework.intermediates import Issued

from ansible_collections.holdfast.raft.plugins.module_utils._host.node import instance, tls_files
from ansible_collections.holdfast.raft.plugins.module_utils._host.service import logrotate
from ansible_collections.holdfast.raft.tests.unit.plugins.certificates import issued
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import GIVEN, Host

OLD = "IP:127.0.0.1"
NEW = "IP:127.0.0.2"
MOVED = {"api_addr": "https://127.0.0.2:1"}


@pytest.fixture
def host(tmp_path):
    return Host(tmp_path)


def tls(host, *names, ca="pki", **options):
    return {**issued(host.root / ca, *names, **options), "_given": {**GIVEN, "tls": True, "ca": True}}


def has(host, options):
    """Return whether the certificate, the key and the CA in `options` are installed."""
    contents = [path.read_text() for path in (host.root / "config" / "a").iterdir() if path.is_file()]
    return all(options[f"tls_{name}_content"] in contents for name in ("cert", "key", "ca"))


@pytest.mark.parametrize("dropped", [OLD, "DNS:vault.example.com", "IP:2001:db8::1"])
def test_a_certificate_that_drops_a_name_follows_the_configuration(host, dropped, monkeypatch):
    old = tls(host, dropped)
    new = tls(host, NEW)
    host.run(**old)
    monkeypatch.setattr(tls_files, "served", lambda _listen: "the old one")
    pending = host.run(**new, **MOVED)
    assert (pending["restart"], pending["done"]) == (True, [])
    assert new["tls_key_content"].splitlines()[1] not in str(pending["pending_diff"])
    assert has(host, old)
    host.run("restarted", **new, **MOVED)
    assert has(host, new)
    restored = host.run("previous")
    assert has(host, old)
    assert (restored["api_addr"], restored["cluster_addr"]) == ("https://127.0.0.1:1", "https://127.0.0.1:2")


@pytest.mark.parametrize(
    "change",
    [
        {"cluster_name": "broken at check"},
        {"cluster_name": "broken at start"},
        {"settings": {"default_lease_ttl": "broken at check"}},
    ],
)
def test_a_failed_restart_or_reload_restores_the_certificate(host, change):
    old = tls(host, OLD)
    host.run(**old)
    with pytest.raises(ModuleFailed, match="runs with the old ones"):
        host.run(restart=True, **tls(host, NEW), **change)
    assert has(host, old)


@pytest.mark.parametrize(
    ("old_options", "names"), [({}, [OLD]), ({}, [OLD, NEW]), ({"age_days": 31}, [NEW]), ({"ca": "lost"}, [NEW])]
)
def test_a_certificate_that_locks_no_client_out_is_installed_for_good(host, old_options, names):
    host.run(**tls(host, OLD, **old_options))
    new = tls(host, *names)
    host.run(**new, **MOVED)
    assert has(host, new)
    host.run("restarted", **new, **MOVED)
    host.run("previous")
    assert has(host, new)


@pytest.mark.parametrize("retired", ["key", "ca"])
def test_a_late_rollback_undoes_no_rotation(host, retired):
    old = tls(host, OLD, ca="first")
    new = tls(host, NEW)
    both_cas = {"tls_ca_content": old["tls_ca_content"] + new["tls_ca_content"]}
    host.run(**old)
    host.run("restarted", **(new | both_cas), **MOVED)
    rotated = tls(host, NEW) | both_cas if retired == "key" else new
    host.run(**rotated, **MOVED)
    assert host.run("previous")["changed"]
    assert has(host, rotated)


def test_a_renewal_does_not_apply_half_of_an_address_change(host):
    old = tls(host, OLD)
    host.run(**old)
    with pytest.raises(ModuleFailed, match=r"lacks 127\.0\.0\.1"):
        host.run("renewed", **tls(host, NEW), **MOVED)
    assert has(host, old)


def test_the_audit_log_in_use_stays_rotated(host, monkeypatch):
    monkeypatch.setattr(logrotate, "DIRECTORY", str(host.root / "logrotate.d"))
    monkeypatch.setattr(instance.Instance, "is_system_service", True)

    def rotated_after(state, name):
        device = {"type": "file", "path": name, "options": {"file_path": f"{host.root}/audit/{name}.log"}}
        host.run(state, cluster_name=name, audit=json.dumps([device]))
        return next((host.root / "logrotate.d").iterdir()).read_text()

    assert "old.log" in rotated_after("present", "old")
    assert "old.log" in rotated_after("present", "new")
    assert "new.log" in rotated_after("restarted", "new")
    assert "old.log" in rotated_after("previous", "new")


@pytest.mark.parametrize(
    ("made", "wanted", "restores"), [("a", "a", True), ("a", "b", False), (None, "b", False), ("a", None, True)]
)
def test_a_rollback_restores_only_the_named_backup(host, made, wanted, restores):
    host.run()
    host.run("restarted", backup_id=made, **MOVED)
    result = host.run("previous", backup_id=wanted)
    assert result["changed"] == restores
    assert (result["api_addr"] != MOVED["api_addr"]) == restores


@pytest.mark.parametrize("state", ["present", "renewed"])
def test_a_renewed_intermediate_is_loaded(host, state):
    root = Issued("root")
    old = Issued("intermediate", root, age_days=80)
    server = Issued("n1", old, is_ca=False)
    options = {**tls(host, OLD), "tls_ca_content": root.pem, "tls_key_content": server.key_pem}
    host.run(**{**options, "tls_cert_content": server.pem + old.pem})
    options["tls_cert_content"] = server.pem + Issued("intermediate", root, renews=old).pem
    assert host.run(state, **options)["done"][-1] == "reload"
    assert host.run(state, **options)["done"] == []


def test_a_new_certificate_from_the_future_waits_for_the_check_of_the_clocks(host):
    old = tls(host, OLD)
    new = tls(host, OLD)
    host.run(**old)
    for options in (old, new):
        options["_given"]["certificate_period"] = [time.time() + 3600, time.time() + 7200]
    assert "needs_clock_check" not in host.run(**old)
    assert host.run(**new)["needs_clock_check"]
    assert has(host, old)


def test_a_server_that_verifies_its_clients_loads_a_changed_ca(host):
    options = {**tls(host, OLD), "listener_settings": {"tls_client_ca_file": str(host.root / "pki/ca.pem")}}
    host.run(**options)
    options["tls_ca_content"] += Issued("next").pem
    assert host.run("renewed", **options)["done"][-1] == "reload"
    assert host.run("renewed", **options)["done"] == []


@pytest.mark.parametrize(("state", "settings"), [("present", {}), ("present", {"log_level": "debug"}), ("renewed", {})])
def test_a_reload_without_effect_fails_and_restores_the_files(host, monkeypatch, state, settings):
    old = tls(host, OLD)
    new = tls(host, OLD, new_key=True)
    host.run(**old)
    monkeypatch.setattr(tls_files, "RELOAD_TIMEOUT_S", 0)
    monkeypatch.setattr(tls_files, "served", lambda _listen: tls_files.certificate_digest(old["tls_cert_content"]))
    with pytest.raises(ModuleFailed, match=r"has not loaded its new certificate, so its previous .* were restored"):
        host.run(state, **new, **settings)
    assert has(host, old)
