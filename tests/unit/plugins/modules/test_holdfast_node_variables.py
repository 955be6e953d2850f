# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that holdfast_node refuses what a server with data would lose, and then leaves its files as they are."""

from __future__ import annotations

import json

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import lasting
from ansible_collections.holdfast.raft.tests.unit.plugins.certificates import issued
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import GIVEN, Host
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node_data_move import OWN, store_data
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node_losses import (
    NAME,
    WITH_TLS,
    assert_refused,
    files_of,
)

OPTIONS = {
    "holdfast_audit": {"audit": json.dumps([{"type": "file", "options": {"file_path": "stdout"}}])},
    "holdfast_environment": {"service_environment": json.dumps({"TZ": "UTC"})},
    "holdfast_node_hcl": {"hcl": "ui = true"},
    "holdfast_node_listener_settings": {"listener_settings": {"max_request_size": 1000}},
    "holdfast_node_settings": {"settings": {"max_lease_ttl": "24h"}},
    "holdfast_node_storage_settings": {"storage_settings": {"max_entry_size": 1000}},
}
SETTINGS = "holdfast_node_settings"


def defining(base=GIVEN, **states):
    return {**base, "variables": states}


def installed(tmp_path, name, state="configured", base=GIVEN, **options):
    host = Host(tmp_path)
    host.run(state, _given=defining(base, **{name: True}), **OPTIONS.get(name, {}), **options)
    store_data(tmp_path / "data", OWN)
    return host


def remove_record(host):
    (path,) = (host.root / "config").rglob("*.hcl")
    lines = path.read_text().splitlines(keepends=True)
    assert lines.pop(1).startswith(lasting.RECORD)
    path.write_text("".join(lines))


@pytest.mark.parametrize("has_record", [True, False])
@pytest.mark.parametrize("name", OPTIONS)
def test_only_an_empty_value_removes_a_setting(tmp_path, name, has_record):
    host = installed(tmp_path, name)
    files = files_of(host)
    if not has_record:
        remove_record(host)
    assert_refused(host, f"set `{name}: ", ("present", "planned"))
    assert host.run("configured", _given=defining(**{name: False}))["set_variables"] == []
    assert files_of(host) != files
    assert not host.run("configured")["changed"]


@pytest.mark.parametrize(
    "settings",
    [
        {"listener": {"tcp": [{"address": "127.0.0.1:9101", "tls_disable": True}]}},
        {"plugin": {"secret": {"aws": {"command": "aws", "version": "v0.1.0"}}}},
    ],
    ids=["listener", "plugin"],
)
def test_a_server_without_a_record_keeps_a_block_of_a_type_that_the_role_writes_too(tmp_path, settings):
    host = Host(tmp_path)
    host.run("configured", _given=defining(**{SETTINGS: True}), settings=settings)
    store_data(tmp_path / "data", OWN)
    remove_record(host)
    assert_refused(host, f"set `{SETTINGS}: ", ("present", "planned"))


def test_the_record_needs_no_restart_and_no_reload(tmp_path):
    host = installed(tmp_path, SETTINGS, "present")
    files = files_of(host)
    remove_record(host)
    result = host.run("present", _given=defining(**{SETTINGS: True}), restart=True, **OPTIONS[SETTINGS])
    assert (result["done"], result["restart"]) == ([f"file {result['configuration']}"], False)
    assert files_of(host) == files


def test_a_run_that_accepts_a_missing_variable_keeps_its_record(tmp_path):
    host = installed(tmp_path, "holdfast_zone")
    assert not host.run("configured", _given={**GIVEN, "accepts": ["holdfast_zone"]})["changed"]
    assert_refused(host, "holdfast_zone")


def test_a_server_without_data_needs_no_earlier_variable(tmp_path):
    host = Host(tmp_path)
    host.run("configured", _given=defining(**{SETTINGS: True}), **OPTIONS[SETTINGS])
    assert host.run("configured")["set_variables"] == []


def test_a_renewal_needs_only_the_variables_of_the_certificate(tmp_path):
    files = issued(tmp_path / "pki", NAME)
    host = installed(tmp_path, SETTINGS, base=WITH_TLS, **files)
    assert not host.run("renewed", _given=WITH_TLS, **files)["changed"]
    host.run("configured", _given=defining(WITH_TLS, holdfast_pki_subject_alt_names=True, **{SETTINGS: False}), **files)
    assert_refused(host, "holdfast_pki_subject_alt_names", ["renewed"], _given=WITH_TLS, **files)
