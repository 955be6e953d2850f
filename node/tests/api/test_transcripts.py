# SPDX-License-Identifier: Apache-2.0
"""Replays of responses recorded from OpenBao 2.6.2.

Those that need Raft storage are in unit/api/test_transcripts.py.
"""

from __future__ import annotations

from typing import Any

from tests.transcripts import Call, Replay, needs_raft, records


def over_http(api: Any) -> Call:
    async def call(method: str, path: str, body: Any, token: str) -> tuple[int, Any]:
        answer = await api.call(method, path, body, token)
        assert answer.headers["cache-control"] == "no-store"
        assert not answer.body or answer.headers["content-type"] == "application/json"
        return answer.status, answer.body

    return call


async def test_init_seal_and_unseal(api: Any) -> None:
    replay = Replay(over_http(api))
    chosen = [record for record in records("uninitialised", "init", "sealed", "unseal") if not needs_raft(record)]
    assert len(chosen) == 37
    assert [item for record in chosen for item in await replay.play(record)] == []


async def test_kv_policies_and_tokens(api: Any) -> None:
    keys = (await api.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})).body
    assert (await api.call("PUT", "sys/unseal", {"key": keys["keys"][0]})).body["sealed"] is False
    replay = Replay(over_http(api), keys["keys"], keys["root_token"])
    chosen = [record for record in records("kv") if not needs_raft(record)]
    assert len(chosen) >= 25
    found = [item for record in chosen for item in await replay.play(record)]
    # The reason after this prefix is the HCL parser's own.
    assert [item for item in found if ".errors: ['failed to parse policy: " not in item] == []


async def test_a_sealed_server_refuses_everything_else(api: Any) -> None:
    keys = (await api.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})).body
    calls = (("GET", "secret/data/a"), ("LIST", "sys/policies/acl"), ("DELETE", "x"), ("PUT", "sys/step-down"))
    for method, path in calls:
        answer = await api.call(method, path, token=keys["root_token"])
        assert (answer.status, answer.body) == (503, {"errors": ["Vault is sealed"]})
