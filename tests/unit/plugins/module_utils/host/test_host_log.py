# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the choice of the errors to quote from a server's log."""

from __future__ import annotations

import json

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.log import errors_in

NOW = 1767268800  # 2026-01-01T12:00:00Z
SETUP = "core: post-unseal setup failed: no audit"


def entry(message, level="error", at="11:59:00Z", **more):
    return json.dumps(
        {"@level": level, "@message": message, "@module": "core", "@timestamp": f"2026-01-01T{at}", **more}
    )


FAILED = entry("post-unseal setup failed", error="no audit")
NOISE = [entry("entering standby mode", "info")] * 200


@pytest.mark.parametrize(
    ("lines", "errors"),
    [
        ([], []),
        (NOISE, []),
        ([entry("failed to accept connection", error="Raft RPC layer closed"), entry("unlocking HA lock failed")], []),
        ([FAILED, *NOISE], [SETUP]),
        ([FAILED] * 100, [SETUP]),
        ([FAILED, entry("a"), entry("b")], [SETUP, "core: b"]),
        ([entry("a"), entry("failed to heartbeat to")], ["core: a"]),
        ([entry("failed to heartbeat to 1"), entry("failed to heartbeat to 2")], ["core: failed to heartbeat to 2"]),
        ([entry("a", at="11:00:00Z")], []),
        ([entry("a", at="10:59:00.5-01:00")], ["core: a"]),
        ([entry("a", "warn"), entry("failed to unseal core", "warn")], ["core: failed to unseal core"]),
        (["2026-01-01T12:59:00.000+0100 [ERROR] core: a: error=b"], ["core: a: error=b"]),
        (["2026-01-01T12:00:00.000+0100 [ERROR] core: a"], []),
        (
            ["2026-01-01T11:59:00.000Z [ERROR] core: a:", "  error=", "  | one", "  | \t* two", "  "],
            ["core: a: error= one * two"],
        ),
        (["Error initializing listener: in use"], ["Error initializing listener: in use"]),
        (["Error initializing listener: in use", *NOISE], []),
        (["vault.service: Failed with result 'oom-kill'."], ["vault.service: Failed with result 'oom-kill'."]),
        (["[1]", '"text"', "7", "{}", '{"@level": "error"}'], []),
        ([entry("x" * 1000)], [f"core: {'x' * 594}"]),
        (
            ["Error: a.", "", "URL: PUT b", "Code: 403. Errors:", "", "* denied", "Stopped"],
            ["Error: a. URL: PUT b Code: 403. Errors: * denied"],
        ),
    ],
)
def test_errors_in(lines, errors):
    assert errors_in(lines, NOW) == errors


@pytest.mark.parametrize(
    ("text", "is_quoted"),
    [
        ('secrets.system.system_1a: error occurred during enable mount: error="path is already in use"', False),
        ("auth.ldap.auth_ldap_1a: bind failed", False),
        ("expiration: failed to revoke lease", False),
        ("secrets.kv.kv_1a: panic", True),
        ("storage.raft: no space left on device", True),
    ],
)
def test_the_errors_of_clients_do_not_explain_a_failure(text, is_quoted):
    assert bool(errors_in([f"2026-01-01T11:59:00.000Z [ERROR] {text}"], NOW, has_clients=True)) == is_quoted
