# SPDX-License-Identifier: Apache-2.0
"""Tests of joins with a malicious leader and of joins that fail halfway."""

from __future__ import annotations

import base64
from collections.abc import Callable
from typing import Any

import pytest

from holdfast.api.status import seal_status
from holdfast.barrier import shamir
from holdfast.cluster import binding
from holdfast.cluster.ca import public_bytes
from holdfast.remote.client import RemoteClient, RemoteError, TlsMaterial
from holdfast.seals.shamir import encrypt
from holdfast.storage.types import StorageError
from tests.http_stub import ANSWER, Server, reasons, serving
from tests.polling import eventually
from tests.stores import value_of

NewNode = Callable[..., Any]
JOIN = "sys/storage/raft/join"


class Thief:
    """A fake leader that offers encrypted values from a copy of the cluster as challenges, one after another.

    With `bound`, the values are encrypted for the joiner.
    """

    def __init__(self, cluster: Any, *blobs: bytes, bound: bool = False) -> None:
        self.blobs = list(blobs)
        self._bound = bound
        self._kek = shamir.combine([bytes.fromhex(key) for key in cluster.keys[:3]])
        self.asked: list[dict[str, Any]] = []

    async def __call__(self, path: str, body: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
        self.asked.append(body)
        if path == ANSWER:
            return 400, {"errors": ["invalid answer given"]}, {}
        blob = self.blobs.pop(0)
        if self._bound or len(blob) == 24:
            blob = encrypt(self._kek, blob, binding.challenge_aad("c", "raft2", public_bytes(body["csr"]), "p"))
        config = {"type": "shamir", "secret_shares": 5, "secret_threshold": 3}
        said = {"seal_config": config, "cluster": {"cluster_id": "c", "ca_pem": "p", "member": False}}
        ticket = base64.b64encode(binding.digest(body, said)).decode()
        return 200, {"data": {"challenge": base64.b64encode(blob).decode(), "ticket": ticket, **said}}, {}


async def last_share(node: Any, keys: list[str]) -> tuple[int, str]:
    """Enter three unseal keys and return the response to the last one."""
    for key in keys[:2]:
        assert (await node.call("PUT", "sys/unseal", {"key": key}))[0] == 200
    status, body = await node.call("PUT", "sys/unseal", {"key": keys[2]})
    return status, body["errors"][0]


@pytest.mark.parametrize("blob", ["core/hsm/barrier-unseal-keys", "unbound", "short", "long", "empty"])
async def test_a_forged_challenge_is_not_answered(cluster: Any, new_node: NewNode, blob: str) -> None:
    """Otherwise, passing a snapshot's barrier-unseal-keys as the challenge would return the root key."""
    kek = shamir.combine([bytes.fromhex(key) for key in cluster.keys[:3]])
    stored = await cluster.storage.get(blob)
    made = {"short": bytes(23), "long": bytes(25), "empty": b"", "unbound": encrypt(kek, bytes(24))}
    thief = Thief(cluster, stored.value if stored else made[blob], bound=blob in ("short", "long", "empty"))
    node = new_node("raft2")
    async with Server(thief) as server:
        assert (await node.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
        status, text = await last_share(node, cluster.keys)
    assert status == 400
    assert text.startswith("error decrypting challenge: ")
    assert len(thief.asked) == 1, "nothing is sent"
    async with serving(cluster) as server:
        assert (await node.call("POST", JOIN, {"leader_api_addr": server.url}))[0] == 200
        await node.unseal(cluster.keys)
        await eventually(lambda: not node.core.sealed())
    await node.core.shutdown()


async def test_an_invalid_redirect_is_reported(new_node: NewNode, caplog: Any) -> None:
    async def liar(_path: str, _body: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
        return 307, {}, {"Location": "http://["}

    node = new_node("raft2")
    async with Server(liar) as server:
        status, body = await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url})
    assert status == 500
    assert "no usable answer" in body["errors"][0]
    assert "the server redirects to no usable address" in reasons(caplog)


async def test_a_too_deeply_nested_response_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    client = await RemoteClient.open("http://127.0.0.1:1", TlsMaterial())
    monkeypatch.setattr(client, "send", lambda *_: (200, {}, b'{"data":' * 20_000))
    with pytest.raises(RemoteError, match="does not come from a Vault-compatible server"):
        await client.post("sys/storage/raft/bootstrap/challenge", {})


async def test_a_second_challenge_is_checked_like_the_first(cluster: Any, new_node: NewNode) -> None:
    thief = Thief(cluster, bytes(24), await value_of(cluster.storage, "core/hsm/barrier-unseal-keys"))
    node = new_node("raft2")
    async with Server(thief) as server:
        await node.call("POST", JOIN, {"leader_api_addr": server.url})
        status, text = await last_share(node, cluster.keys)
    assert status == 500
    assert "message authentication failed" in text
    assert ["answer" in body for body in thief.asked] == [False, True, False]
    await node.core.shutdown()


async def test_a_join_whose_second_phase_fails_locally_can_be_retried(cluster: Any, new_node: NewNode) -> None:
    """A local failure, such as a cluster port in use, must not leave a member behind or blame the unseal keys."""
    node = new_node("raft2")
    join = node.cluster.join

    async def fails(*_: Any) -> None:
        raise StorageError("cannot listen on the cluster address 127.0.0.1:8201: Address already in use")

    node.cluster.join = fails
    async with serving(cluster) as server:
        assert (await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url}))[0] == 200
        for key in cluster.keys[:2]:
            await node.call("PUT", "sys/unseal", {"key": key})
        status, body = await node.call("PUT", "sys/unseal", {"key": cluster.keys[2]})
        assert status == 500
        assert "failed to join raft cluster: cannot listen on the cluster address" in body["errors"][0]
        assert seal_status(node.core)["progress"] == 0
        node.cluster.join = join
        await node.unseal(cluster.keys)  # the join is still pending
        await eventually(lambda: not node.core.sealed())
    await node.core.shutdown()
