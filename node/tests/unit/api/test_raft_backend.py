# SPDX-License-Identifier: Apache-2.0
"""Tests of the membership and autopilot endpoints. Invalid input is covered in test_raft_input.py."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

RAFT = "sys/storage/raft/"


async def test_remove_peer(three: Any) -> None:
    assert (await three.call("POST", RAFT + "remove-peer", {"server_id": "nobody"}))[0] == 204
    assert (await three.call("POST", RAFT + "remove-peer", {"server_id": "raft3"}))[0] == 204
    _, body = await three.call("GET", RAFT + "configuration")
    assert [server["node_id"] for server in body["data"]["config"]["servers"]] == ["raft1", "raft2"]


@pytest.mark.parametrize("token", ["s.dr-secret", 5])
async def test_a_dr_operation_token_is_ignored_with_a_warning(
    three: Any, token: Any, caplog: pytest.LogCaptureFixture
) -> None:
    """The parameter only causes a warning. It does not replace X-Vault-Token."""
    wish = {"server_id": "raft3", "dr_operation_token": token}
    for empty in ("", None):
        status, _ = await three.call("POST", RAFT + "remove-peer", {"server_id": "nobody", "dr_operation_token": empty})
        assert status == 204
    for wrong in ("", "s.wrong"):
        assert (await three.call("POST", RAFT + "remove-peer", wish, token=wrong))[0] == 403
    assert "raft3" in three.cluster.world.servers
    status, body = await three.call("POST", RAFT + "remove-peer", wish)
    assert (status, body["data"]) == (200, None)
    assert body["warnings"] == [
        "dr_operation_token was ignored: this cluster is not a DR secondary, "
        "and the request was authorised by its X-Vault-Token"
    ]
    assert "raft3" not in three.cluster.world.servers
    assert "dr-secret" not in json.dumps(body) + caplog.text


async def test_the_last_voter_cannot_be_removed_or_demoted(leader: Any) -> None:
    await leader.cluster.add_server("raft2", "raft2.test:8201", False)
    for path in ("remove-peer", "demote"):
        status, body = await leader.call("POST", RAFT + path, {"server_id": "raft1"})
        assert status == 400
        assert "need at least one voter in configuration" in body["errors"][0]
    assert set(leader.cluster.world.servers) == {"raft1", "raft2"}


async def test_promote_and_demote(three: Any) -> None:
    status, body = await three.call("POST", RAFT + "promote", {"server_id": "raft3"})
    assert (status, body) == (500, {"errors": ["1 error occurred:\n\t* server is not a non-voter\n\n"]})
    assert (await three.call("POST", RAFT + "demote", {"server_id": "raft3"}))[0] == 204
    status, body = await three.call("POST", RAFT + "demote", {"server_id": "raft3"})
    assert (status, body) == (500, {"errors": ["1 error occurred:\n\t* server is already a non-voter\n\n"]})
    _, body = await three.call("GET", RAFT + "autopilot/state")
    assert body["data"]["non_voters"] == ["raft3"]
    assert (await three.call("POST", RAFT + "promote", {"server_id": "raft3"}))[0] == 204


async def test_autopilot_state_has_the_recorded_shape(three: Any) -> None:
    status, body = await three.call("GET", RAFT + "autopilot/state")
    assert status == 200
    assert set(body["data"]) == {"failure_tolerance", "healthy", "leader", "servers", "voters"}
    assert body["data"]["voters"] == ["raft1", "raft2", "raft3"]
    assert set(body["data"]["servers"]["raft2"]) >= {
        "id", "name", "address", "node_status", "last_contact", "last_term", "last_index", "healthy", "stable_since",
        "status", "version", "node_type",
    }  # fmt: skip
    assert body["data"]["servers"]["raft2"]["last_contact"] == "1.5s"
    assert body["data"]["servers"]["raft1"]["last_contact"] == "0s"


async def test_autopilot_has_no_state_yet(leader: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(leader.cluster, "autopilot_state", lambda: None)
    assert await leader.call("GET", RAFT + "autopilot/state") == (404, {"errors": []})


@pytest.mark.parametrize(("connected", "status"), [(True, "alive"), (False, "failed")])
async def test_a_server_that_has_just_stopped_is_not_alive(
    leader: Any, monkeypatch: pytest.MonkeyPatch, connected: bool, status: str
) -> None:
    """A server seals itself when it stops, so its last response makes it look like one that waits for its keys."""
    state = leader.cluster.autopilot_state()
    server = replace(state.servers[0], sealed=True, connected=connected)
    monkeypatch.setattr(leader.cluster, "autopilot_state", lambda: replace(state, servers=(server,)))
    assert (await leader.done("GET", RAFT + "autopilot/state"))["data"]["servers"]["raft1"]["node_status"] == status


async def test_autopilot_configuration(leader: Any) -> None:
    path = RAFT + "autopilot/configuration"
    defaults = {
        "cleanup_dead_servers": False,
        "dead_server_last_contact_threshold": "24h0m0s",
        "disable_upgrade_migration": False,
        "last_contact_threshold": "10s",
        "max_trailing_logs": 1000,
        "min_quorum": 0,
        "server_stabilization_time": "10s",
    }
    assert (await leader.call("GET", path))[1]["data"] == defaults
    changes = {"max_trailing_logs": 500, "last_contact_threshold": "15s", "disable_upgrade_migration": True}
    assert "[disable_upgrade_migration]" in (await leader.done("POST", path, changes))["warnings"][0]
    expected = {**defaults, "max_trailing_logs": 500, "last_contact_threshold": "15s"}
    assert (await leader.call("GET", path))[1]["data"] == expected
    assert leader.cluster.autopilot.last_contact_threshold == 15.0
    leader.cluster.autopilot = None
    leader.cluster.world.elect(leader.cluster)
    await leader.followed()
    assert leader.cluster.autopilot.max_trailing_logs == 500


async def test_ha_status(three: Any) -> None:
    _, body = await three.call("GET", "sys/ha-status")
    assert body["nodes"] == body["data"]["nodes"]
    own, second, _ = body["nodes"]
    assert own["active_node"] is True
    assert own["last_echo"] is None
    assert own["cluster_address"] == "https://raft1.test:8201"
    assert second["active_node"] is False
    assert second["last_echo"].endswith("Z")


async def test_no_raft_paths_without_raft(dev: Any) -> None:
    status, body = await dev.call("GET", RAFT + "configuration")
    assert (status, body) == (404, {"errors": ["1 error occurred:\n\t* unsupported path\n\n"]})


@pytest.mark.parametrize(("capability", "allowed"), [("read", "GET"), ("update", "POST"), ("list", "")])
async def test_verify_needs_a_policy(leader: Any, capability: str, allowed: str) -> None:
    token = await leader.token_with(f'path "{RAFT}verify" {{ capabilities = ["{capability}"] }}')
    for verb in ("GET", "POST"):
        assert (await leader.call(verb, RAFT + "verify", token=token))[0] == (200 if verb == allowed else 403)


async def test_verify_before_the_first_pass(leader: Any) -> None:
    _, body = await leader.call("GET", RAFT + "verify")
    assert body["data"] == {
        "node_id": "raft1",
        "state": "unchecked",
        "current": False,
        "running": False,
        "age": None,
        "bytes": 0,
        "damage": [],
        "repair_error": "",
        "repairs": 0,
    }


async def test_verify_needs_raft(dev: Any) -> None:
    assert [(await dev.call(verb, RAFT + "verify"))[0] for verb in ("GET", "POST")] == [404, 404]
