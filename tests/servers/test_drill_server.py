# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the drill's work inside the sandbox, run without the sandbox.

They cover reading a server, restoring a snapshot, and the upgrade.
"""

from __future__ import annotations

import dataclasses
import os
import subprocess

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ApiError, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill import inside
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.contents import Reader
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate import copy, inventory
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox import isolation as sandbox
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox import server as temporary
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox.browser import Browser
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox.order import Order
from ansible_collections.holdfast.raft.plugins.module_utils._http.host_client import Api
from tools.local_cluster import free_base

pytestmark = pytest.mark.slow

BEGUN = 1_800_000_000
COUNTS = {"secrets": 5, "mounts": 6, "auth_methods": 1}


@pytest.fixture(scope="module")
def snapshot(server):
    """Fill the server, and provide its snapshot."""
    for path, version in (("one", "1"), ("team/two", "2"), ("holdfast", "1")):
        server.call(f"sys/mounts/{path}", type="kv", options={"version": version})
    server.call("holdfast/snapshot", begun=BEGUN)
    server.call("team/two/metadata/expiring", delete_version_after="9h")
    for path in ("one/a", "one/deep/er/b%20%3F%23"):
        server.call(path, v="1")
    for name in ("kept", "kept", "kept/below", "expiring", "deleted", "destroyed"):
        server.call(f"team/two/data/{name}", data={"v": name})
    server.call("team/two/data/deleted", "DELETE")
    server.call("team/two/destroy/destroyed", versions=[1])
    return server.request("GET", "sys/storage/raft/snapshot").content


def test_every_readable_version_of_every_secret_is_read(server, snapshot):
    before = Reader(Api(server.url, server.token)).read()
    versions = {
        f"team/two/{name} (version {number})"
        for name, number in (("kept", 1), ("kept", 2), ("kept/below", 1), ("expiring", 1))
    }
    assert set(before.hashes) == {"one/a", "one/deep/er/b ?#", "holdfast/snapshot", *versions}
    assert before.counts.items() >= COUNTS.items()
    server.call("one/a", v="2")
    server.call("team/two/destroy/kept", versions=[1])
    with pytest.raises(RaftError, match=r"these secrets differ: one/a, team/two/kept \(version 1\)$"):
        before.check_kept_in(Reader(Api(server.url, server.token)).read())


@pytest.fixture
def order(server, snapshot, tmp_path, monkeypatch):
    """Provide an order for the snapshot. Without a sandbox, the drill's server needs free ports and must be ended."""
    port, started, configuration, start = free_base(), [], temporary.configuration, subprocess.Popen
    monkeypatch.chdir(tmp_path)
    (tmp_path / sandbox.SNAPSHOT).write_bytes(snapshot)
    monkeypatch.setattr(temporary, "ADDRESS", f"127.0.0.1:{port}")
    monkeypatch.setattr(temporary, "WAIT_S", 30)
    monkeypatch.setattr(
        temporary,
        "configuration",
        lambda order: {**configuration(order), "cluster_addr": f"https://127.0.0.1:{port + 1}"},
    )
    monkeypatch.setattr(
        subprocess, "Popen", lambda *words, **options: started.append(start(*words, **options)) or started[-1]
    )
    yield Order("prod", "holdfast", server.program, [], "a.snap", 60, shares=server.shares())
    for process in started:
        process.kill()
        process.wait()


def test_a_snapshot_is_restored_and_read(order):
    found = {}
    inside.drill(order, found)
    assert found["counts"].items() >= COUNTS.items()
    assert (found["begun"], found["sealed"], "upgrade" in found) == (BEGUN, [], False)


def test_too_few_keys_fail_the_drill(order):
    with pytest.raises(RaftError, match="needs 2 unseal keys, and there are only 1"):
        inside.drill(dataclasses.replace(order, shares=order.shares[:1]), {})


def test_a_wrong_seal_key_fails_the_drill(order):
    with pytest.raises(RaftError, match="the seal key does not open the snapshot"):
        inside.drill(dataclasses.replace(order, seal_keys={"one": os.urandom(32).hex()}), {})


def test_a_server_that_ends_fails_the_drill(order):
    with pytest.raises(RaftError, match="the server ended with status 1 before it could start"):
        inside.drill(dataclasses.replace(order, program="/bin/false"), {})


def test_the_copy_of_a_move_names_an_unknown_mount_whose_plugin_does_not_run(order, monkeypatch):
    take, request = inventory.Survey.take, Browser.send

    def without_plugin(api, method, path, *more, **options):
        if path == "one/?help=1":
            raise ApiError(
                "no handler for route",
                404,
                path,
                ['no handler for route "one/". route entry found, but backend is nil.'],
            )
        return request(api, method, path, *more, **options)

    monkeypatch.setattr(Browser, "send", without_plugin)
    monkeypatch.setattr(
        inventory.Survey, "take", lambda survey: dataclasses.replace(take(survey), settings_only=["one/", "team/two/"])
    )
    found = {}
    copy.survey(
        dataclasses.replace(order, task={"key": "00" * 32, "products": ["holdfast"], "left_behind": [], "samples": {}}),
        found,
    )
    assert found["result"]["unreadable"] == {"one/": "cannot be used, because its plugin does not run"}
