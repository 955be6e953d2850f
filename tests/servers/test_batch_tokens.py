# SPDX-License-Identifier: GPL-3.0-or-later
"""Batch tokens: the server's table of cases on BAO_BIN, their configuration, and moves between the products."""

from __future__ import annotations

import asyncio
import gzip
import runpy

import pytest
from framework import ROOT
from framework.configurations import entry, settles
from framework.products import LIVE
from framework.single_server import HOLDFAST, Api, SingleServer
from test_cert_logins import entries_in
from test_converted_identity import move

from ansible_collections.holdfast.raft.plugins.modules import config_export
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module

SETTINGS = (
    entry("sys/auth/jobs", type="approle", config={"token_type": "default-batch"}),
    entry("auth/jobs/role/job", token_type="batch", bind_secret_id=False, token_bound_cidrs=["127.0.0.0/8"]),
    entry("auth/token/roles/job", token_type="batch", orphan=True, renewable=False),
)


def token_types(server):
    return [
        server.read(path)["token_type"] for path in ("sys/auth/jobs/tune", SETTINGS[1]["path"], SETTINGS[2]["path"])
    ]


def log_in(server):
    return server.call("auth/jobs/login", **server.read("auth/jobs/role/job/role-id"))["auth"]


@pytest.mark.live
@pytest.mark.gate
def test_the_other_product_passes_the_table(tmp_path):
    differences = runpy.run_path(str(ROOT / "node" / "tests" / "batch_tokens.py"))["differences"]
    with SingleServer(LIVE, tmp_path / "other") as other:

        async def call(method, path, body, token):
            response = Api(other.url, token).request(method, path, body)
            return response.status_code, response.text and response.json()

        wrong = asyncio.run(differences(call, other.token))
    assert not wrong, "\n".join(wrong)


@pytest.mark.live
@pytest.mark.gate
@pytest.mark.parametrize("inward", [True, False])
def test_a_move_keeps_the_setting_and_ends_the_tokens(tmp_path, inward):
    with SingleServer(HOLDFAST, tmp_path / "holdfast") as holdfast, SingleServer(LIVE, tmp_path / "other") as other:
        old, new = (other, holdfast) if inward else (holdfast, other)
        settles(old, *SETTINGS)
        old_token = log_in(old)["client_token"]
        report = move(old, new)
        assert any("batch tokens from" in note and "auth/jobs/role/job" in note for note in report["notes"])
        assert token_types(new) == ["default-batch", "batch", "batch"]
        snapshot = gzip.decompress(new.request("GET", "sys/storage/raft/snapshot").content)
        assert b"sys/token/batch/" not in snapshot
        auth = log_in(new)
        assert auth["token_type"] == "batch"
        for token, status in ((auth["client_token"], 200), (old_token, 403)):
            assert Api(new.url, token).request("GET", "auth/token/lookup-self").status_code == status


def test_the_declared_setting_settles_and_is_exported(server, tmp_path):
    settles(server, *SETTINGS)
    run_module(config_export.main, server.options(path=tmp_path / "export.yml"))
    server.call("sys/auth/jobs", "DELETE")
    server.call("auth/token/roles/job", "DELETE")
    settles(server, *entries_in(tmp_path / "export.yml"))
    assert token_types(server) == ["default-batch", "batch", "batch"]
