# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a restore's warning about credentials in other systems, with the mount tables of one real server."""

from __future__ import annotations

import pytest
from ansible.module_utils.basic import AnsibleModule
from framework import ROOT
from framework.products import IS_OPENBAO, PRODUCTS
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module


@pytest.fixture(params=PRODUCTS)
def server(request, tmp_path):
    with SingleServer(request.param, tmp_path) as running:
        yield running


def test_a_restore_names_the_mounts_that_act_on_other_systems(server, tmp_path, monkeypatch):
    warnings = []
    monkeypatch.setattr(AnsibleModule, "warn", lambda _module, text: warnings.append(text))
    options = server.options(path=tmp_path / "a.snap")
    keys = {"cluster_shares_file": str(server.keys)}

    def restore(check=True, **more):
        warnings.clear()
        run_module(raft_snapshot.main, {**options, "state": "restored", **more}, check)
        return [text for text in warnings if "other systems" in text]

    server.call("sys/policies/acl/restore", policy=(ROOT / "playbooks/files/policies/restore.hcl").read_text())
    token = server.call("auth/token/create", policies=["restore"])["auth"]["client_token"]
    limited = {"token": token, "allow_newer_token": True}
    server.call("sys/mounts/apps", type="kv")
    server.call("apps/a", value="one")
    run_module(raft_snapshot.main, options)
    assert restore(**keys, **limited) == []
    assert restore() == []
    if server.program == HOLDFAST:
        assert restore(**limited) == []
        return
    (warning,) = restore(**limited)
    assert warning.startswith("it is unknown whether")

    server.call("sys/mounts/removed", type="database")
    server.call("removed/roles/web", db_name="main", creation_statements="select 1")
    run_module(raft_snapshot.main, options)
    server.call("sys/mounts/removed", "DELETE")
    namespace = ""
    if IS_OPENBAO:
        server.call("sys/namespaces/team")
        server.call("team/sys/namespaces/shop")
        namespace = "team/shop/"
    server.call(f"{namespace}sys/mounts/queue", type="rabbitmq")

    (warning,) = restore()
    assert f": {namespace}queue/ (rabbitmq). It is unknown whether other mounts do" in warning
    names = ", ".join(sorted([f"{namespace}queue/ (rabbitmq)", "removed/ (database)"]))
    for check in (True, False):
        (warning,) = restore(check, **keys, **limited)
        assert f": {names}. The server revokes" in warning
