# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the search for the CAs on which a server depends, through a real handshake."""

from __future__ import annotations

import time

import pytest
from framework.intermediates import Issued

from ansible_collections.holdfast.raft.plugins.module_utils._features.status import probes
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Settings
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub, server_context


@pytest.mark.parametrize(
    ("sent", "trusted", "days_left"),
    [
        ("middle", "root", {"middle": 20, "root": 5}),
        ("", "root middle", {"middle": 20, "root": 5}),
        ("middle", "", {"middle": 20}),
        ("middle root", "middle", {"middle": 20}),
        ("middle", "unused root", {"middle": 20, "root": 5}),
        ("middle", "root renewed", {"middle": 20, "root": 89}),
        ("middle renewed", "root", {"middle": 20, "root": 5}),
        ("", "unused", {}),
    ],
)
def test_only_the_cas_that_a_client_uses_count(tmp_path, sent, trusted, days_left):
    root = Issued("root", age_days=85)
    cas = {
        "root": root,
        "middle": Issued("middle", root, age_days=70),
        "renewed": Issued("root", age_days=1, renews=root),
        "unused": Issued("root", age_days=99),
    }
    server = Issued("n1", cas["middle"], is_ca=False)
    (tmp_path / "server.pem").write_text(server.pem + "".join(cas[name].pem for name in sent.split()))
    (tmp_path / "server.key").write_text(server.key_pem)
    (tmp_path / "ca.pem").write_text("".join(cas[name].pem for name in trusted.split()), newline="\r\n")
    stub = HttpStub(None, server_context(tmp_path))
    try:
        probe = probes.listener(stub.url, Settings(ca_cert=str(tmp_path / "ca.pem")))
    finally:
        stub.stop()
    assert {ca["name"]: round((ca["end"] - time.time()) / 86400) for ca in probe.authorities} == days_left
    assert all(ca["is_root"] == (ca["name"] == "root") for ca in probe.authorities)
