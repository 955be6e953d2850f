# SPDX-License-Identifier: Apache-2.0
"""Tests of one round of a join's first phase: the addresses contacted, the winning response and the error classes."""

from __future__ import annotations

import asyncio
import base64
import logging
from collections.abc import Callable, Mapping
from types import SimpleNamespace
from typing import Any, ClassVar

import pytest

from holdfast.cluster import binding
from holdfast.cluster.failure import JoinError, JoinProgress
from holdfast.cluster.params import parse
from holdfast.cluster.probing import ChallengeClient
from holdfast.discovery.registry import PROVIDERS
from holdfast.discovery.types import DiscoveryError, Finder
from holdfast.remote.client import MAX_PARALLEL_SERVERS, RemoteClient, RemoteError

GOOD = {
    "challenge": base64.b64encode(b"x").decode(),
    "seal_config": {"type": "shamir", "secret_shares": 5, "secret_threshold": 3},
    "cluster": {"cluster_id": "c", "ca_pem": "p", "member": False},
}
Answers = dict[str, Any]


class Hosts:
    """A provider whose searches return the class attribute `found`, or raise it if it is an exception."""

    keys: ClassVar[Mapping[str, bool]] = {"secret": True}
    found: ClassVar[list[str] | Exception] = []
    hang: ClassVar[bool] = False

    def parse(self, settings: Mapping[str, str]) -> Finder:
        return self

    async def addresses(self) -> list[str]:
        if self.hang:
            await asyncio.sleep(60)
        if isinstance(self.found, Exception):
            raise self.found
        return self.found


class Network:
    """A fake network with a response per address: a dict is returned as `data`, an exception is raised, None hangs."""

    def __init__(self) -> None:
        self.answers: Answers = {}
        self.asked: list[str] = []
        self.cut: list[str] = []

    async def post(self, client: RemoteClient, path: str, body: dict[str, Any]) -> dict[str, Any]:
        assert path == "sys/storage/raft/bootstrap/challenge"
        assert binding.without(body, "csr") == {"server_id": "n9", "cluster_addr": "n9:8201"}
        self.asked.append(client.address)
        answer = self.answers.get(client.address, RemoteError("connection refused"))
        if answer is None:
            try:
                await asyncio.sleep(60)
            except asyncio.CancelledError:
                self.cut.append(client.address)
                raise
        if isinstance(answer, Exception):
            raise answer
        said = binding.digest(body, binding.without(answer, "challenge"))
        return {"ticket": base64.b64encode(said).decode(), **answer}


@pytest.fixture
def network(monkeypatch: pytest.MonkeyPatch) -> Network:
    made = Network()

    async def post(client: RemoteClient, path: str, body: dict[str, Any]) -> dict[str, Any]:
        return await made.post(client, path, body)

    monkeypatch.setattr(RemoteClient, "post", post)
    return made


@pytest.fixture
def finds(monkeypatch: pytest.MonkeyPatch) -> Callable[..., None]:
    """Return a function that sets the result of `provider=hosts`."""
    monkeypatch.setitem(PROVIDERS, "hosts", Hosts)

    def find(found: list[str] | Exception, *, hang: bool = False) -> None:
        monkeypatch.setattr(Hosts, "found", found)
        monkeypatch.setattr(Hosts, "hang", hang)

    return find


async def ask(*candidates: dict[str, Any]) -> str:
    """Return the address whose challenge wins."""
    cluster: Any = SimpleNamespace(node_id="n9", cluster_addr="n9:8201")
    asker = ChallengeClient(cluster, "shamir", logging.getLogger("holdfast.test"))
    return (await asker.first([parse(candidate) for candidate in candidates])).client.address


BOTH = {"leader_api_addr": "https://10.0.0.1:8200", "auto_join": "provider=hosts secret=hunter2"}


async def test_address_and_search_make_one_list_without_repeats(network: Network, finds: Any) -> None:
    finds(["10.0.0.1", "10.0.0.2", "10.0.0.2:8200", "10.0.0.3:8300"])
    network.answers["https://10.0.0.3:8300"] = GOOD
    assert await ask({**BOTH, "leader_api_addr": "HTTPS://10.0.0.1:8200/"}) == "https://10.0.0.3:8300"
    assert sorted(network.asked) == ["https://10.0.0.1:8200", "https://10.0.0.2:8200", "https://10.0.0.3:8300"]


async def test_all_addresses_are_probed_concurrently_and_the_losers_cancelled(network: Network, finds: Any) -> None:
    finds(["10.0.0.2", "10.0.0.3"])
    network.answers |= {"https://10.0.0.1:8200": None, "https://10.0.0.2:8200": None, "https://10.0.0.3:8200": GOOD}
    assert await ask(BOTH) == "https://10.0.0.3:8200"
    assert sorted(network.cut) == ["https://10.0.0.1:8200", "https://10.0.0.2:8200"]


@pytest.mark.parametrize(
    ("found", "reason"), [([], "no server was found"), (DiscoveryError("access is denied"), "access is denied")]
)
async def test_a_failed_search_is_only_logged_if_the_address_responds(
    network: Network, finds: Any, caplog: pytest.LogCaptureFixture, found: Any, reason: str
) -> None:
    finds(found)
    network.answers[BOTH["leader_api_addr"]] = GOOD
    assert await ask(BOTH) == BOTH["leader_api_addr"]
    (record,) = [record for record in caplog.records if record.message == "auto_join search failed"]
    assert vars(record)["fields"] == {"reasons": f"auto_join: {reason} (provider=hosts secret=<hidden>)"}


async def test_an_expression_that_cannot_be_used_does_not_hinder_the_address(network: Network, caplog: Any) -> None:
    network.answers[BOTH["leader_api_addr"]] = GOOD
    assert await ask({**BOTH, "auto_join": "secret=hunter2"}) == BOTH["leader_api_addr"]
    assert "auto_join search failed" in caplog.text


async def test_a_search_that_hangs_does_not_hold_up_the_address(
    network: Network, finds: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("holdfast.cluster.probing._SEARCH_GRACE_S", 0.01)
    finds([], hang=True)
    network.answers[BOTH["leader_api_addr"]] = GOOD
    assert await asyncio.wait_for(ask(BOTH), 5) == BOTH["leader_api_addr"]


async def test_errors_are_listed_in_a_fixed_order(network: Network, finds: Any) -> None:
    finds(["10.0.0.2", "10.0.0.1"])
    with pytest.raises(JoinError) as caught:
        await ask(BOTH, {"leader_api_addr": "http://n1.test"}, {"leader_api_addr": "nonsense"})
    assert str(caught.value) == (
        "http://n1.test: connection refused; https://10.0.0.1:8200: connection refused; "
        "https://10.0.0.2:8200: connection refused; "
        "nonsense: the address must be a URL like https://10.0.0.1:8200, without user name, query (?) or fragment (#)"
    )
    assert "refused" not in caught.value.told
    assert caught.value.told.count("no usable answer") == 3


async def test_the_number_of_probed_servers_is_limited(network: Network, finds: Any) -> None:
    finds([f"10.0.1.{number}" for number in range(MAX_PARALLEL_SERVERS + 3)])
    with pytest.raises(JoinError, match="3 more servers were found"):
        await ask({"auto_join": "provider=hosts"})
    assert len(network.asked) == MAX_PARALLEL_SERVERS


@pytest.mark.parametrize(
    ("scheme", "answer", "kind", "told"),
    [
        ("https", RemoteError("connection refused"), "no_answer", "no usable answer"),
        (
            "https",
            RemoteError("the server responded with 404, but not with a Vault API error"),
            "no_answer",
            "no usable answer",
        ),
        ("https", RemoteError("sealed", 503, trusted=True), "sealed", "sealed"),
        ("https", RemoteError("no leader", 500, trusted=True), "sealed", "no leader"),
        ("https", RemoteError("in use", 400, trusted=True), "refused", "in use"),
        ("https", {"challenge": "!"}, "no_answer", "no usable answer"),
        ("https", {}, "no_answer", "no usable answer"),
        (
            "https",
            {**GOOD, "seal_config": {"type": "kms", "secret_shares": 1, "secret_threshold": 1}},
            "mismatch",
            "mismatching seal types between raft leader (kms) and follower (shamir)",
        ),
        ("http", RemoteError("sealed", 503), "no_answer", "no usable answer"),
        ("http", RemoteError("in use", 400), "no_answer", "no usable answer"),
        (
            "http",
            {**GOOD, "seal_config": {"type": "kms", "secret_shares": 1, "secret_threshold": 1}},
            "no_answer",
            "no usable answer",
        ),
    ],
)
async def test_failures_are_classified(network: Network, scheme: str, answer: Any, kind: str, told: str) -> None:
    network.answers[f"{scheme}://[fd00::1]:8200"] = answer
    with pytest.raises(JoinError) as caught:
        await ask({"leader_api_addr": f"{scheme}://[fd00::1]:8200"})
    assert caught.value.told.startswith(f"{scheme}://[fd00::1]:8200: {told}")
    progress = JoinProgress()
    progress.begin()
    progress.failed(caught.value)
    status = progress.as_dict()
    assert status["candidates"] == [{"address": "[fd00::1]:8200", "class": kind}]
    assert status["attempts"] == 1
    progress.found()
    assert progress.as_dict() == {**status, "candidates": []}
