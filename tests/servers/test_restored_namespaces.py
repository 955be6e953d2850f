# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that what clients write in a namespace with its own seal stays readable after a restore."""

from __future__ import annotations

import contextlib
import re

import pytest
from ansible.module_utils.basic import AnsibleModule
from framework import ROOT, namespaces
from framework.processes import FAST, ServerProcess
from framework.products import LIVE
from framework.single_server import Api, SingleServer, leader_of
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.restore import Restore
from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

pytestmark = namespaces.NEEDS_OPENBAO
POLICY = (ROOT / "playbooks/files/policies/restore.hcl").read_text()
# Release 0.11.0 had no rule that seals a namespace, or that begins with a wildcard.
OLD_POLICY = re.sub(r'path "(\+/[^"]*|[^"]*/seal)" \{[^}]*\}', "", POLICY)


@pytest.fixture
def server(tmp_path):
    with SingleServer(LIVE, tmp_path) as running:
        yield running


@pytest.fixture
def warnings(monkeypatch):
    texts = []
    monkeypatch.setattr(AnsibleModule, "warn", lambda _module, text: texts.append(text))
    return texts


def token_with(server, policy):
    server.call("sys/policies/acl/restore", policy=policy)
    return server.call("auth/token/create", policies=["restore"])["auth"]["client_token"]


def save(server):
    run_module(raft_snapshot.main, server.options(path=server.home / "a.snap"))


def restore(server, check=False, **options):
    options = server.options(path=server.home / "a.snap", state="restored", allow_newer_token=True, **options)
    return run_module(raft_snapshot.main, options, check)


def assert_writes_last(server, keys):
    """Unseal the namespaces and write in them. Both that and the snapshot's secret must outlast a restart."""
    for path, key in keys.items():
        namespaces.unseal(server, path, key)
        server.call(f"{path}kv/after", value="new")
    server.stop()
    server.start()
    server.unseal(server.shares())
    for path, key in keys.items():
        namespaces.unseal(server, path, key)
        assert [server.read(f"{path}kv/{name}")["value"] for name in ("before", "after")] == ["old", "new"]


def create_all(server, *paths):
    keys = {path: namespaces.create(server, path, has_seal=True) for path in paths}
    for path in paths:
        server.call(f"{path}kv/before", value="old")
    return keys


def test_rotated_removed_and_returning_namespaces(server, warnings):
    namespaces.create(server, "outer/")
    keys = create_all(server, "team/", "team/deep/", "outer/own/", "deleted/")
    token = token_with(server, OLD_POLICY)
    save(server)
    token_with(server, POLICY)
    namespaces.delete(server, "deleted/")
    namespaces.create(server, "newer/", has_seal=True)
    for path in ("team/", "team/deep/", "outer/own/"):
        server.call(f"{path}sys/rotate")
    server.call("team/sys/rotate/root")

    restore(server, check=True, token=token, cluster_shares_file=server.keys)
    assert any("namespaces deleted/, outer/own/, team/, team/deep/ sealed" in text for text in warnings)
    assert any("removes the namespace newer/" in text for text in warnings)
    assert not namespaces.is_sealed(server, "team/")

    restore(server, token=token)
    assert all(namespaces.is_sealed(server, path) for path in ("team/", "outer/own/", "deleted/"))
    # The removed namespace's keys must not encrypt the data of another one.
    server.request("POST", "sys/namespaces/newer", {})
    assert not server.request("POST", "newer/sys/mounts/kv", {"type": "kv"}).ok
    assert_writes_last(server, keys)


def test_a_token_that_may_not_seal_is_refused_only_if_the_keys_differ(server):
    namespaces.create(server, "outer/")
    keys = create_all(server, "team/", "outer/own/")
    token = token_with(server, OLD_POLICY)
    save(server)
    restore(server, token=token)
    assert server.read("team/kv/before")

    for path in keys:
        server.call(f"{path}sys/rotate")
    server.call("team/kv/marker", value="kept")
    with pytest.raises(ModuleFailed, match="outer/own/, team/ must be sealed"):
        restore(server, token=token, cluster_shares_file=server.keys)
    assert server.read("team/kv/marker")

    for path in keys:
        server.call(f"{namespaces.endpoint(path)}/seal")
    restore(server, token=token, cluster_shares_file=server.keys)
    assert_writes_last(server, keys)


def test_the_playbook_works_with_the_shipped_policy(server):
    namespaces.create(server, "outer/")
    keys = create_all(server, "outer/own/")
    token = token_with(server, POLICY)
    save(server)
    server.call("outer/own/sys/rotate")
    output = server.play("restore", holdfast_snapshot_file=server.home / "a.snap", holdfast_token=token)
    assert "bao namespace unseal -namespace=outer own" in output
    assert_writes_last(server, keys)


def test_a_namespace_that_is_unsealed_during_the_upload_is_sealed_again(server, monkeypatch):
    keys = create_all(server, "team/")
    save(server)
    server.call("team/sys/rotate")
    send = Restore.send

    def unseal_and_send(job, leader):
        namespaces.unseal(server, "team/", keys["team/"])
        return send(job, leader)

    monkeypatch.setattr(Restore, "send", unseal_and_send)
    restore(server)
    assert_writes_last(server, keys)


@pytest.mark.parametrize("forwards_reads", [True, False])
def test_a_former_leader_keeps_no_newer_keys(tmp_path, forwards_reads):
    settings = {"disable_standby_reads": forwards_reads}
    with contextlib.ExitStack() as stack:
        first = SingleServer(LIVE, tmp_path / "n1", settings=settings)
        first.configuration["storage"]["raft"].update(FAST)
        stack.enter_context(first)
        servers = [first]
        for name in ("n2", "n3"):
            process = ServerProcess(LIVE, tmp_path / name, name, tuning=FAST)
            process.configuration.update(settings)
            stack.callback(process.start().stop)
            joining = Api(process.url, first.token)
            joining.call("sys/storage/raft/join", leader_api_addr=first.url)
            for share in first.shares()[:2]:
                joining.call("sys/unseal", key=share)
            servers.append(joining)
        first.call("sys/storage/raft/autopilot/configuration", server_stabilization_time="1s")
        until(lambda: len(first.read("sys/storage/raft/autopilot/state")["voters"]) == 3)
        (key,) = create_all(first, "team/").values()

        def move_leadership():
            former = leader_of(servers)
            former.call("sys/step-down")
            leader = leader_of([server for server in servers if server is not former])
            namespaces.unseal(leader, "team/", key)
            return leader

        save(first)
        first.call("team/sys/rotate")
        move_leadership()
        options = {"url": [server.url for server in servers], "cluster_shares_file": first.keys}
        if forwards_reads:
            with pytest.raises(ModuleFailed, match="The data is restored") as failure:
                restore(first, **options)
            assert first.url in failure.value.result["stale_standbys"]
            first.stop()
            first.start()
            for share in first.shares()[:2]:
                first.call("sys/unseal", key=share)
            until(lambda: leader_of(servers).read("sys/storage/raft/autopilot/state")["healthy"])
        else:
            restore(first, **options)
        for _attempt in range(10):
            if move_leadership() is first:
                break
        assert leader_of(servers) is first
        first.call("team/kv/after", value="new")
        first.call("sys/namespaces/team/seal")
        namespaces.unseal(first, "team/", key)
        assert first.read("team/kv/after") == {"value": "new"}
