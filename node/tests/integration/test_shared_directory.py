# SPDX-License-Identifier: Apache-2.0
"""`storage "file"` with `ha_storage "raft"`: three servers on one directory, which one server has filled before."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.integration.sharing import Group, enter, filled_by_one, judge_pauses, without_ha_storage
from tests.polling import wait_for

pytestmark = pytest.mark.slow


@pytest.fixture
def group(tmp_path: Path) -> Iterator[Group]:
    found = Group(tmp_path, {"file": {"path": str(tmp_path / "shared")}}, {})
    yield found
    found.close()
    for server in found.servers.values():
        assert "Traceback" not in server.log.read_text()


def test_three_servers_on_one_directory(group: Group, tmp_path: Path) -> None:
    first = filled_by_one(group)
    refused = first.post("sys/storage/raft/join")
    assert (refused.status, "unable to fetch leadership entry" in refused.json["errors"][0]) == (500, True)
    assert first.post("sys/storage/raft/bootstrap").status == 200
    wait_for(lambda: first.get("sys/health").status == 200, "it leads")
    assert first.get("one/a").data == {"v": 1}
    group.mount()

    group.storage = {"file": {"path": str(tmp_path / "elsewhere")}}
    refused = group.server("n4").post("sys/storage/raft/join")
    text = "unable to fetch leadership entry: the storage is empty; check that this server uses the same storage"
    assert (refused.status, refused.json["errors"][0][: len(text)]) == (500, text)
    group.servers.pop("n4").kill()

    group.storage = {"file": {"path": str(tmp_path / "shared")}}
    for node_id in ("n2", "n3"):
        enter(group.grow(node_id))
    group.wait_voters(3)
    judge_pauses(group)

    leader = group.leader()
    version = leader.post("secret/data/a", {"data": {"v": 1}}).data["version"]
    leader.kill()
    assert group.leader(60).get("secret/data/a").data["metadata"]["version"] == version
    with pytest.raises(AssertionError, match="belongs to servers with ha_storage"), without_ha_storage(leader):
        pass
