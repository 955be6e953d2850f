# SPDX-License-Identifier: Apache-2.0
"""Tests that security denials are logged without secrets and are rate-limited separately for each kind."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from holdfast.telemetry import redact
from tests.http_stub import Candidate, serving
from tests.polling import eventually

NewNode = Callable[..., Any]


@pytest.fixture(autouse=True)
def nothing_known() -> Iterator[None]:
    yield
    redact._known.clear()


def lines(caplog: Any, message: str) -> list[dict[str, Any]]:
    return [record.fields for record in caplog.records if record.message == message]


@pytest.mark.slow
async def test_a_flood_of_wrong_tokens_is_counted_and_hides_nothing_else(cluster: Any, caplog: Any) -> None:
    for number in range(12_000):
        assert (await cluster.call("GET", "sys/mounts", token=f"wrong-token-{number}"))[0] == 403
    status, _ = await cluster.call("PUT", "sys/storage/raft/bootstrap/answer", {"server_id": "evil"}, token="")
    assert status == 400
    told = lines(caplog, "a token was refused")
    assert 100 <= len(told) < 1000
    assert told[0] == {"path": "sys/mounts", "operation": "read", "reason": "permission denied"}
    left_out = cluster.pipeline._denials._lines["a token was refused"]._left_out
    assert len(told) + sum(fields.get("left_out", 0) for fields in told) + left_out == 12_000
    assert [fields["server_id"] for fields in lines(caplog, "a join was refused")] == ["evil"]
    assert "wrong-token" not in str([vars(record) for record in caplog.records])


async def test_each_kind_of_denial_is_logged(cluster: Any, new_node: NewNode, caplog: Any) -> None:
    _, body = await cluster.call("POST", "auth/token/create", {"policies": ["default"], "display_name": "app"})
    weak = body["auth"]["client_token"]
    assert (await cluster.call("GET", "sys/mounts", token=""))[0] == 403
    assert (await cluster.call("GET", "sys/mounts", token=weak))[0] == 403
    assert (await cluster.call("PUT", "sys/seal", token="s.unknown"))[0] == 403
    assert (await cluster.call("GET", f"sys/{weak}", token=weak))[0] == 403
    joiner = Candidate(cluster)
    _, made = await joiner.challenge()
    answer = joiner.answer(made["data"]) | {"non_voter": True}
    assert (await joiner.send(answer))[0] == 400
    sealed = new_node("other")
    await sealed.init(1, 1)
    assert (await sealed.call("PUT", "sys/unseal", {"key": "11" * 32}))[0] == 400
    assert len(lines(caplog, "a request without a token was refused")) == 1
    denied = {"operation": "read", "display_name": "token-app"}
    assert lines(caplog, "the policies of a token do not permit a request") == [
        {"path": "sys/mounts", **denied},
        {"path": "sys/<redacted>", **denied},
    ]
    assert lines(caplog, "a token was refused")[0]["path"] == "sys/seal"
    assert lines(caplog, "a join was refused")[0]["reason"] == "invalid answer given"
    assert "failed to decrypt keys" in lines(caplog, "an unseal share was refused")[0]["reason"]
    logged = str([vars(record) for record in caplog.records])
    for secret in (weak, answer["answer"], "11" * 32, *cluster.keys):
        assert secret not in logged


async def test_a_token_with_a_chosen_id_is_masked_everywhere(cluster: Any) -> None:
    for name, url in (("our-deploy-token", "https://our-deploy-token@host"), ("with/slash=and:more", "")):
        assert redact.redact(f"GET {name}") == f"GET {name}"
        assert (await cluster.call("POST", "auth/token/create", {"id": name}))[0] == 200
        for text in (f"token {name} x", url, f'{{"id": "{name}"}}'):
            assert name not in redact.redact(text)
        assert redact.redact("token of our deploy") == "token of our deploy"


@pytest.mark.parametrize(
    "address",
    [
        "https://user:hunter2@127.0.0.1:1",
        "https://user:hun?ter2@127.0.0.1:1",
        "https://user:hunter2/x@127.0.0.1:1",
        "https://user:x@hunter2@127.0.0.1:1",
        "user:hunter2@127.0.0.1",
        "https://127.0.0.1:1/?password=hunter2",
        "https://hunter2://x@127.0.0.1:1",
    ],
)
async def test_credentials_in_the_address_of_a_join_stay_out_of_the_log(
    new_node: NewNode, caplog: Any, address: str
) -> None:
    node = new_node("raft2")
    status, body = await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": address})
    assert status == 500
    told = str([vars(record) for record in caplog.records]) + str(body)
    assert "127.0.0.1" in told
    assert "ter2" not in told


async def test_a_single_use_token_cannot_seal_a_standby(cluster: Any, new_node: NewNode) -> None:
    """A standby cannot record the use, so a single-use token could otherwise seal all standbys."""
    node = new_node("raft2")
    async with serving(cluster) as server:
        await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url})
        await node.unseal(cluster.keys)
        await eventually(lambda: not node.core.sealed())
    _, body = await cluster.call("POST", "auth/token/create", {"num_uses": 1})
    once = body["auth"]["client_token"]
    status, body = await node.call("PUT", "sys/seal", token=once)
    assert (status, "cannot count the uses" in body["errors"][0]) == (400, True)
    assert not node.core.sealed()
    assert (await cluster.call("PUT", "sys/seal", token=once))[0] == 204
    assert cluster.core.sealed()
    await node.core.shutdown()
