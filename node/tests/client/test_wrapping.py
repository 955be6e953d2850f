# SPDX-License-Identifier: Apache-2.0
"""Tests of response wrapping with hvac on three real servers. A wrapped response can be unwrapped only once."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import Any

import pytest
from hvac.exceptions import InvalidRequest

from tests.client.ways import SECRET, VAGUE, Cluster, Way, client, role, secret_of, together
from tests.integration.harness import Answer, Server

pytestmark = pytest.mark.slow

SPENT = "wrapping token is not valid or does not exist"
UNKNOWN = b"the outcome of this request is unknown"


def wrap(root: Any) -> str:
    """Wrap SECRET and return the wrapping token."""
    return str(root.sys.wrap(SECRET, ttl=600)["wrap_info"]["token"])


def unwrap(server: Server, token: str, by_root: bool = False) -> Answer:
    """Unwrap by authenticating with the wrapping token or, if `by_root`, by sending it in the body."""
    if by_root:
        return server.post("sys/wrapping/unwrap", {"token": token})
    return server.post("sys/wrapping/unwrap", token=token)


def given(answers: list[Answer]) -> int:
    """Return how many of the responses contain the secret."""
    assert all(answer.data == SECRET for answer in answers if answer.status == 200)
    return sum(SECRET["password"].encode() in answer.body for answer in answers)


def test_wrapped_responses(way: Way) -> None:
    root = way.cluster.root(way.first)
    name, login = role(root)
    secret_id = root.auth.approle.generate_secret_id(name, wrap_ttl="10m")
    assert (secret_id["data"], secret_id["wrap_info"]["ttl"]) == (None, 600)
    read = root.read("secret/data/app", wrap_ttl="10m")["wrap_info"]["token"]
    logged_in = client(way.first).write_data("auth/approle/login", data=login, wrap_ttl="10m")
    assert logged_in["auth"] is None
    spent = wrap(root)
    assert client(way.first, spent).sys.unwrap()["data"] == SECRET

    server = way.then()
    root, token = way.cluster.root(server), secret_id["wrap_info"]["token"]
    about = client(server).write_data("sys/wrapping/lookup", data={"token": token})["data"]
    assert (about["creation_path"], about["creation_ttl"]) == (f"auth/approle/role/{name}/secret-id", 600)
    machine = client(server)
    machine.auth.approle.login(login["role_id"], client(server, token).sys.unwrap()["data"]["secret_id"])
    assert secret_of(machine) == SECRET
    anew = root.write_data("sys/wrapping/rewrap", data={"token": read})["wrap_info"]
    assert anew["creation_path"] == "secret/data/app"
    assert machine.sys.unwrap(anew["token"])["data"]["data"] == SECRET
    auth = client(server, logged_in["wrap_info"]["token"]).sys.unwrap()["auth"]
    assert auth["accessor"] == logged_in["wrap_info"]["wrapped_accessor"]
    assert secret_of(client(server, auth["client_token"])) == SECRET
    for used in (spent, token, read, anew["token"]):
        with pytest.raises(InvalidRequest, match=SPENT):
            root.sys.unwrap(used)


@pytest.mark.parametrize("by_root", [(False, False), (False, True), (True, True)], ids=["itself", "mixed", "in a body"])
def test_of_two_unwraps_at_once_one_succeeds(cluster: Cluster, by_root: tuple[bool, bool]) -> None:
    root, servers = cluster.root(), cluster.running()
    for number in range(30):
        token = wrap(root)
        answers = together([partial(unwrap, servers[(number + n) % 3], token, by_root[n]) for n in range(2)])
        assert given(answers) == 1, [answer.body for answer in answers]
        assert max(answer.status for answer in answers) in {400, 403, *VAGUE}, [answer.body for answer in answers]


def test_the_leader_is_killed_between_two_unwraps(cluster: Cluster) -> None:
    leader, root = cluster.leader(), cluster.root()
    kept, *tokens = (wrap(root) for _ in range(4))
    assert [unwrap(at, token).data for at, token in zip(cluster.running(), tokens, strict=True)] == [SECRET] * 3
    leader.kill()
    cluster.serving()
    assert {unwrap(at, token).status for at in cluster.running() for token in tokens} == {400}
    assert [unwrap(at, kept).status for at in cluster.running()] == [200, 400]


def test_the_leader_is_killed_during_unwraps(cluster: Cluster) -> None:
    """Unwrap each token on two servers and once more later.

    A secret may be lost only after an "outcome unknown" error.
    """
    leader, root, servers = cluster.leader(), cluster.root(), cluster.running()
    tokens = [wrap(root) for _ in range(90)]

    def twice(number: int) -> list[Answer]:
        if number == len(tokens) // 3:  # while the other threads wait for their answers
            leader.kill()
        return together([partial(unwrap, servers[(number + n) % 3], tokens[number], number % 2 == n) for n in range(2)])

    with ThreadPoolExecutor(12) as pool:
        tried = list(pool.map(twice, range(len(tokens))))
    cluster.serving()
    for token, answers in zip(tokens, tried, strict=True):
        last = unwrap(cluster.leader(), token)
        unknown = any(answer.status in {0, *VAGUE} or UNKNOWN in answer.body for answer in answers)
        assert last.status in (200, 400), last.body
        assert given([*answers, last]) in ((0, 1) if unknown else (1,)), [(a.status, a.body) for a in answers]
