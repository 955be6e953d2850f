# SPDX-License-Identifier: Apache-2.0
"""Tests that requests whose work grows with the stored data do not block the event loop; see `never_held`."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from tests.integration.harness import ServerGroup
from tests.modes import NIGHTLY
from tests.polling import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.gate]

Make = Callable[[int], ServerGroup]
# Both are more than a batch. The larger numbers can only show a stall.
TOKENS, KEYS = (2500, 4000) if NIGHTLY else (1100, 1100)


def many(ask: Callable[[int], Any], numbers: Iterable[int]) -> list[Any]:
    with ThreadPoolExecutor(16) as pool:
        return list(pool.map(ask, numbers))


def test_a_token_with_many_children_is_revoked(make_cluster: Make) -> None:
    server = make_cluster(1).leader()
    parent = server.post("auth/token/create", {"policies": ["default"], "ttl": "1h"}).json["auth"]["client_token"]
    body = {"policies": ["default"], "ttl": "1h"}
    rights = {"policy": 'path "auth/token/create" { capabilities = ["update"] }'}
    assert server.post("sys/policies/acl/default", rights).status in (200, 204)

    def child(_: int) -> str:
        answer = server.request("POST", "auth/token/create", body, token=parent)
        assert answer.status == 200, answer.body
        return str(answer.json["auth"]["client_token"])

    children = many(child, range(TOKENS))
    assert len(server.request("LIST", "auth/token/accessors").data["keys"]) == TOKENS + 2
    assert server.post("auth/token/revoke", {"token": parent}).status == 204
    for token in (parent, *children[::100]):
        assert server.post("auth/token/create", body, token=token).status == 403
    assert len(server.request("LIST", "auth/token/accessors").data["keys"]) == 1


def test_large_policies_are_read_after_a_restart(make_cluster: Make) -> None:
    cluster = make_cluster(1)
    cluster.mount()
    server = cluster.leader()
    rules = "\n".join(f'path "secret/data/{number}/*" {{ capabilities = ["read"] }}' for number in range(400))
    rules += '\npath "secret/data/shared" { capabilities = ["read"] }'
    assert server.post("secret/data/shared", {"data": {"a": 1}}).status == 200

    def prepare(number: int) -> str:
        assert server.post(f"sys/policies/acl/p{number}", {"policy": rules}).status in (200, 204)
        answer = server.post("auth/token/create", {"policies": [f"p{number}"]})
        return str(answer.json["auth"]["client_token"])

    tokens = many(prepare, range(8))
    for number in range(60):
        assert server.post(f"sys/mounts/m{number}", {"type": "kv"}).status == 204
    server.kill()
    server.start()
    cluster.unseal(server)
    wait_for(lambda: server.get("sys/health").status == 200, "the server leads")

    def read(number: int) -> int:
        return server.get("secret/data/shared", token=tokens[number % len(tokens)]).status

    assert set(many(read, range(64))) == {200}
    shown = server.get("sys/internal/ui/mounts", token=tokens[0]).data["secret"]
    assert "secret/" in shown
    assert not any(name.startswith("m") for name in shown)


def test_a_mount_with_many_keys_is_removed(make_cluster: Make) -> None:
    server = make_cluster(1).leader()
    assert server.post("sys/mounts/kv", {"type": "kv"}).status == 204
    assert set(many(lambda number: server.post(f"kv/{number}", {"a": 1}).status, range(KEYS))) == {204}
    assert len(server.request("LIST", "kv/").data["keys"]) == KEYS
    assert len(server.request("SCAN", "kv/").data["keys"]) == KEYS
    assert server.request("DELETE", "sys/mounts/kv").status == 204
    assert server.post("sys/mounts/kv", {"type": "kv"}).status == 204
    assert server.request("LIST", "kv/").status == 404
