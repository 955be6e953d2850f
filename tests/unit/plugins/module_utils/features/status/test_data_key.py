# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the ways in which a server shows that it has missed a new data key."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._features.status.rules import diagnose
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.tolerance import failure_tolerance
from ansible_collections.holdfast.raft.tests.unit.plugins.clusters import SEALED, evidence

ERROR = "no decryption key available for term 2"
FAILED = f'2026-01-01T00:00:00.000Z [ERROR] core: raft tls periodic upgrade check failed: error="{ERROR}"'
UPGRADED = "2026-01-01T00:00:00.000Z [INFO]  core: upgraded to new key term: term=2"
UNSEALED = "2026-01-01T00:00:00.000Z [INFO]  core: vault is unsealed"
STARTED = "==> OpenBao server started! Log data will stream in below:"


def logged(*lines):
    return {"report": {"log": lines}}


@pytest.mark.parametrize(
    ("facts", "rules"),
    [
        ({"n3": {"node": {"lacks_data_key": True}}}, ["data_key_missing"]),
        ({"n3": {"probe": {"client_error": f"status 500 ({ERROR})"}}}, ["data_key_missing"]),
        ({"n3": logged(STARTED, UNSEALED, FAILED)}, ["data_key_missing"]),
        ({"n3": SEALED | logged(FAILED)}, ["data_key_missing"]),
        ({"n3": logged(FAILED, UPGRADED)}, []),
        ({"n3": logged(FAILED, UNSEALED)}, []),
        ({"n3": logged(FAILED, STARTED)}, []),
        ({"n1": logged(FAILED)}, []),  # It leads.
        ({"product": "holdfast", "n3": logged(FAILED)}, []),
    ],
)
def test_a_server_without_the_key_is_named_and_not_counted(facts, rules):
    cluster = evidence(**{"product": "OpenBao", **facts})
    findings = diagnose(cluster)
    assert [(finding.rule, finding.server, finding.severity) for finding in findings] == [
        (rule, "n3", "problem") for rule in rules
    ]
    assert all(finding.commands for finding in findings)
    assert failure_tolerance(cluster, findings) == (0 if rules else 1)
