# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the bulk reader against real servers."""

from __future__ import annotations

import json

import pytest
from framework.products import PRODUCTS
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._base import kv
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox.browser import Browser
from ansible_collections.holdfast.raft.plugins.module_utils._http.bulk import metadata
from ansible_collections.holdfast.raft.plugins.module_utils._http.host_client import Api

NAMES = ["a", "a/below", "a b&c+d", "Z", "ä", "b", "c", "d", "e", "f/1", "f/2", "f/3"]


@pytest.mark.parametrize("program", PRODUCTS)
def test_listed_metadata_is_that_of_single_reads_also_under_a_rate_limit(program, tmp_path, monkeypatch):
    monkeypatch.setattr(metadata, "BATCH_SIZE", 3)
    with SingleServer(program, tmp_path) as server:
        server.call("sys/mounts/kv", type="kv-v2")
        reader = Browser(Api(server.url, server.token))
        for name in [*NAMES, "b"]:
            reader.send("PUT", kv.quoted(f"kv/data/{name}"), json.dumps({"data": {"v": name}}).encode())
        server.call("kv/destroy/b", versions=[1])
        server.call("kv/metadata/b", max_versions=4, delete_version_after="1h", custom_metadata={"team": "web"})
        is_vault = server.request("LIST", "kv/detailed-metadata/").status_code == 404
        if program != HOLDFAST:
            server.call("sys/quotas/rate-limit/slow", rate=8)

        entries = list(metadata.listed(reader, "kv/", reader.secrets("kv/", True), is_offered=True))
        assert sorted(path for path, _metadata in entries) == sorted(NAMES)
        single = dict(zip(NAMES, reader.each(lambda name: reader.get(f"kv/metadata/{name}"), NAMES)))
        listed = {path: fields for path, fields in entries if fields}
        assert listed == {path: single[path] for path in listed}
        assert is_vault or {"b", "ä", "f/3"} <= set(listed)
        for path, fields in metadata.secrets(reader, "kv/", NAMES, is_offered=False):
            assert [data for _number, data in reader.versions("kv/", path, fields["versions"])] == [{"v": path}]
