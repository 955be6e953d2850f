# SPDX-License-Identifier: Apache-2.0
"""The two-phase join between two cores over a real loopback connection."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509

from holdfast.api.status import seal_status
from holdfast.cluster.ca import new_request
from tests.http_stub import Candidate, Server, certificate, reasons, serving
from tests.polling import eventually
from tests.stores import keys_of, values_of

NewNode = Callable[..., Any]
GENERIC = "failed to join raft cluster: failed to get raft challenge"


async def test_a_sealed_leader_is_named(new_node: NewNode, tmp_path: Path) -> None:
    first, second = new_node("raft1"), new_node("raft2")
    pem, context = certificate(tmp_path)
    async with serving(first, context) as server:
        join = {"leader_api_addr": server.url, "leader_ca_cert": pem}
        status, body = await second.call("POST", "sys/storage/raft/join", join)
    assert status == 500
    assert body["errors"] == [f"{GENERIC}: {server.url}: the server responded with 503: Vault is sealed"]


async def test_join_as_recorded(cluster: Any, new_node: NewNode) -> None:
    node = new_node("raft2")
    async with serving(cluster) as server:
        join = {"leader_api_addr": server.url}
        assert await node.call("POST", "sys/storage/raft/join", join) == (200, {"joined": True})
        assert node.core.joining()
        body = seal_status(node.core)
        assert (body["initialized"], body["sealed"], body["t"], body["n"]) == (True, True, 3, 5)
        assert await node.call("GET", "sys/init") == (200, {"initialized": True})
        assert (await node.call("GET", "sys/health"))[0] == 503
        status, body = await node.call("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
        assert (status, body) == (400, {"errors": ["Vault is already initialized"]})
        for wrong, progress in (("11" * 33, 1), ("22" * 32 + "02", 2)):
            _, body = await node.call("PUT", "sys/unseal", {"key": wrong})
            assert body["progress"] == progress
        status, body = await node.call("PUT", "sys/unseal", {"key": "33" * 32 + "03"})
        assert (status, body) == (
            400,
            {"errors": ["error decrypting challenge: cipher: message authentication failed"]},
        )
        assert node.core.joining()
        assert seal_status(node.core)["progress"] == 0
        assert "raft2" not in cluster.cluster.world.servers
        for key in cluster.keys[:3]:
            status, body = await node.call("PUT", "sys/unseal", {"key": key})
            assert status == 200
        await eventually(lambda: not node.core.sealed())
    assert node.cluster.eligible
    assert (await node.call("GET", "sys/health"))[0] == 429
    assert (await node.call("GET", "auth/token/lookup-self", token=cluster.token))[0] == 307
    _, body = await cluster.call("GET", "sys/storage/raft/configuration")
    assert body["data"]["config"]["servers"] == [
        {"node_id": "raft1", "address": "raft1.test:8201", "leader": True, "protocol_version": "3", "voter": True},
        {"node_id": "raft2", "address": "raft2.test:8201", "leader": False, "protocol_version": "3", "voter": False},
    ]
    identity = node.cluster.identity
    certificate = x509.load_pem_x509_certificate(identity.cert_pem.encode())
    issuer = x509.load_pem_x509_certificate(identity.ca_pem.encode())
    certificate.verify_directly_issued_by(issuer)
    assert certificate.subject.rfc4514_string() == "CN=raft2"
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    assert names.get_values_for_type(x509.DNSName) == ["raft2"]
    assert await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": "http://127.0.0.1:1"}) == (
        200,
        {"joined": True},
    )
    await node.core.shutdown()


async def test_non_voter_is_honoured(cluster: Any, new_node: NewNode) -> None:
    node = new_node("raft2")
    async with serving(cluster) as server:
        await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url, "non_voter": True})
        await node.unseal(cluster.keys)
        await eventually(lambda: not node.core.sealed())
    assert cluster.cluster.world.servers["raft2"].permanent_non_voter
    await node.core.shutdown()


async def test_a_leader_that_restarted_between_the_phases(
    cluster: Any, new_node: NewNode, restart: Callable[[Any], Any]
) -> None:
    node, current = new_node("raft2"), [cluster]

    async def answer(path: str, body: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
        return *(await current[0].call("PUT", path, body, token="")), {}

    async with Server(answer) as server:
        await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url})
        await cluster.core.shutdown()
        current[0] = await restart(cluster)
        await current[0].unseal()
        await node.unseal(cluster.keys)
        await eventually(lambda: not node.core.sealed())
        assert not node.core.joining()
    await node.core.shutdown()
    await current[0].core.shutdown()


async def test_retry_continues_until_there_is_a_leader(new_node: NewNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("holdfast.cluster.joiner._RETRY_DELAY_S", 0.01)
    first, second = new_node("raft1"), new_node("raft2")
    async with serving(first) as server:
        body = {"leader_api_addr": server.url, "retry": True}
        assert await second.call("POST", "sys/storage/raft/join", body) == (200, {"joined": False})
        assert not second.core.joining()
        await first.init()
        await first.unseal()
        await eventually(second.core.joining)
        await second.unseal(first.keys)
        await eventually(lambda: not second.core.sealed())
    await second.core.shutdown()
    await first.core.shutdown()


async def test_redirects_are_followed_three_times_at_most(cluster: Any, new_node: NewNode, caplog: Any) -> None:
    async with serving(cluster) as target:

        async def once(path: str, _: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
            return 307, {}, {"Location": f"{target.url}/v1/{path}"}

        async with Server(once) as standby:
            node = new_node("raft2")
            assert await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": standby.url}) == (
                200,
                {"joined": True},
            )

    hops = [0]

    async def forever(path: str, _: dict[str, Any]) -> tuple[int, Any, dict[str, str]]:
        hops[0] += 1
        return 307, {}, {"Location": f"/v1/{path}?{hops[0]}"}

    async with Server(forever) as loop:
        status, body = await new_node("raft3").call("POST", "sys/storage/raft/join", {"leader_api_addr": loop.url})
    assert status == 500
    assert f"{loop.url}: no usable answer" in body["errors"][0]
    assert "more than 3 redirects" in reasons(caplog)
    assert hops == [4]


async def test_conflicts_are_refused_before_any_share_is_asked_for(
    cluster: Any, new_node: NewNode, tmp_path: Path
) -> None:
    world = cluster.cluster.world
    await cluster.cluster.add_server("raft2", "elsewhere:8201", False)
    pem, context = certificate(tmp_path)
    async with serving(cluster, context) as server:
        join = {"leader_api_addr": server.url, "leader_ca_cert": pem}
        node = new_node("raft2")
        status, body = await node.call("POST", "sys/storage/raft/join", join)
        assert status == 500
        assert "already in use by a live server at elsewhere:8201" in body["errors"][0]
        world.dead.add("raft2")
        assert (await node.call("POST", "sys/storage/raft/join", join))[0] == 200
        same = new_node("raft1")
        status, body = await same.call("POST", "sys/storage/raft/join", join)
        assert status == 500
        assert "that of the leader" in body["errors"][0]
        await cluster.cluster.add_server("raft9", "raft3.test:8201", False)
        status, body = await new_node("raft3").call("POST", "sys/storage/raft/join", join)
        assert status == 500
        assert "belongs to the server raft9" in body["errors"][0]


async def test_a_wiped_server_rejoins_as_a_learner(cluster: Any, new_node: NewNode) -> None:
    world = cluster.cluster.world
    await cluster.cluster.add_server("raft2", "raft2.test:8201", False)
    await cluster.cluster.promote("raft2")
    node = new_node("raft2")
    async with serving(cluster) as server:
        await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url})
        await node.unseal(cluster.keys)
        await eventually(lambda: not node.core.sealed())
    assert not world.servers["raft2"].voter
    await node.core.shutdown()


async def test_a_server_with_data_sends_no_join_and_a_former_member_gets_an_error(
    cluster: Any, new_node: NewNode
) -> None:
    stranger = new_node("other")
    await stranger.init(1, 1)
    async with serving(cluster) as server:
        joined = await stranger.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url})
        assert joined == (200, {"joined": True})
        assert server.asked == 0
        former = new_node("raft2")
        await former.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url})
        await former.unseal(cluster.keys)
        await eventually(lambda: not former.core.sealed())
        await cluster.call("POST", "sys/storage/raft/remove-peer", {"server_id": "raft2"})
        assert seal_status(former.core)["removed_from_cluster"] is True
        assert (await former.call("GET", "sys/health"))[0] == 530
        status, body = await former.call("GET", "auth/token/lookup-self", token=cluster.token)
        assert status == 503
        assert "removed from its cluster" in body["errors"][0]
        assert not former.cluster.eligible
        status, body = await former.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url})
        assert status == 400
        assert "wipe its data directory" in body["errors"][0]
    await former.core.shutdown()


async def test_error_messages_of_challenge_and_answer(cluster: Any) -> None:
    challenge, answer = "sys/storage/raft/bootstrap/challenge", "sys/storage/raft/bootstrap/answer"

    async def refused(path: str, body: dict[str, Any]) -> str:
        status, reply = await cluster.call("PUT", path, body, token="")
        assert status == 400
        return str(reply["errors"][0])

    good = {"server_id": "raft2", "answer": "QQ==", "cluster_addr": "raft2.test:8201"}
    assert await refused(challenge, {}) == "no server id provided"
    assert await refused(challenge, {"server_id": "x" * 16385}) == "server id exceeds max length"
    assert "without control characters" in await refused(challenge, {"server_id": "a\nb"})
    assert await refused(answer, {}) == "no server_id provided"
    assert await refused(answer, {"server_id": "raft2"}) == "no answer provided"
    assert await refused(answer, {"server_id": "raft2", "answer": "QQ=="}) == "no cluster_addr provided"
    assert await refused(answer, {**good, "answer": "!"}) == "could not base64 decode answer"
    assert await refused(answer, good) == "invalid answer given"
    world = cluster.cluster.world
    assert set(world.servers) == {"raft1"}


async def test_answer_demands_a_csr_and_a_sane_address(cluster: Any) -> None:
    joiner = Candidate(cluster)
    for csr, text in (("", "no csr provided"), ("rubbish", "not a PEM certificate request")):
        status, reply = await joiner.challenge(csr=csr)
        assert status == 400
        assert text in reply["errors"][0]
    status, body = await joiner.challenge()
    assert status == 200
    assert body["data"]["seal_config"]["secret_threshold"] == 3
    for change, text in (
        ({"csr": ""}, "invalid answer given"),
        ({"csr": "rubbish"}, "invalid answer given"),
        ({"csr": new_request("raft2")[1]}, "invalid answer given"),
        ({"server_id": "raft3"}, "invalid answer given"),
        ({"cluster_addr": "raft2"}, "is not of the form host:port"),
    ):
        status, reply = await joiner.send(joiner.answer(body["data"], **change))
        assert status == 400
        assert text in reply["errors"][0]
    assert set(cluster.cluster.world.servers) == {"raft1"}


async def test_tls_and_the_server_name_are_always_verified(
    cluster: Any, new_node: NewNode, tmp_path: Path, caplog: Any
) -> None:
    pem, context = certificate(tmp_path, "leader.example")
    async with serving(cluster, context) as server:
        node = new_node("raft2")
        status, body = await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url})
        assert status == 500
        assert "no usable answer" in body["errors"][0]
        assert "certificate is not accepted: self-signed certificate" in reasons(caplog)
        request = {"leader_api_addr": server.url, "leader_ca_cert": pem}
        status, body = await node.call("POST", "sys/storage/raft/join", request)
        assert status == 500
        assert "no usable answer" in body["errors"][0]
        assert "certificate is not accepted: IP address mismatch" in reasons(caplog)
        request["leader_tls_servername"] = "leader.example"
        assert await node.call("POST", "sys/storage/raft/join", request) == (200, {"joined": True})


async def test_sealing_the_leader_hands_over_and_a_standby_can_be_sealed(cluster: Any, new_node: NewNode) -> None:
    node = new_node("raft2")
    async with serving(cluster) as server:
        await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url})
        await node.unseal(cluster.keys)
        await eventually(lambda: not node.core.sealed())
    await cluster.cluster.promote("raft2")
    await cluster.call("POST", "sys/mounts/kv1", {"type": "kv"})
    await cluster.call("POST", "kv1/a", {"v": 1})
    assert (await cluster.call("PUT", "sys/seal"))[0] == 204
    assert cluster.core.sealed()
    status, body = await node.call("GET", "kv1/a", token=cluster.token)
    assert (status, body["data"]) == (200, {"v": 1})
    await cluster.unseal()
    assert (await cluster.call("GET", "sys/health"))[0] == 429
    assert (await cluster.call("PUT", "sys/seal", token="s.no"))[0] == 403
    assert (await cluster.call("PUT", "sys/seal"))[0] == 204
    assert cluster.core.sealed()
    await node.core.shutdown()


async def test_a_server_that_joins_after_a_restore_of_another_cluster(cluster: Any, new_node: NewNode) -> None:
    other = new_node("other")
    await other.init(1, 1)
    target, source = cluster.cluster.world.storage, other.cluster.world.storage
    await target.transaction({}, {}, await keys_of(target))
    await target.transaction({}, await values_of(source))
    await cluster.replaced()
    assert cluster.core.sealed()
    await cluster.unseal(other.keys)
    node = new_node("raft2")
    async with serving(cluster) as server:
        assert (await node.call("POST", "sys/storage/raft/join", {"leader_api_addr": server.url}))[0] == 200
        assert seal_status(node.core)["t"] == 1
        await node.unseal(other.keys)
        await eventually(lambda: not node.core.sealed())
    await node.core.shutdown()
