# SPDX-License-Identifier: Apache-2.0
"""Invalid parameters of `join`. Each case also runs against an initialised server."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, ClassVar

import pytest

from holdfast.cluster.ca import new_request
from holdfast.discovery.registry import PROVIDERS
from holdfast.discovery.types import DiscoveryError, Finder
from tests.http_stub import ANSWER, CHALLENGE, Candidate, certificate, reasons

NewNode = Callable[..., Any]
JOIN = "sys/storage/raft/join"
GENERIC = "failed to join raft cluster: failed to get raft challenge"
NOWHERE = "http://127.0.0.1:1"
UNUSABLE = "no usable answer (unreachable, not TLS, or its certificate is not trusted); the log of this server says why"


class Vault:
    """A provider whose search fails with an error that reveals too much."""

    keys: ClassVar[Mapping[str, bool]] = {"secret_access_key": True, "region": False}

    def parse(self, settings: Mapping[str, str]) -> Finder:
        self.settings = settings
        return self

    async def addresses(self) -> list[str]:
        raise DiscoveryError(f"denied to {self.settings['secret_access_key']} at 10.0.0.9")


@pytest.fixture(autouse=True)
def provider(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(PROVIDERS, "vault", Vault)


OWN = [  # errors in the request itself are returned in full
    ({}, "leader_api_addr is missing: give the API address of a server of the cluster, or auto_join"),
    ({"leader_api_addr": "", "auto_join": ""}, "leader_api_addr is missing"),
    ({"leader_api_addr": "  ", "auto_join": " "}, "leader_api_addr is missing"),
    ({"leader_api_addr": None}, "leader_api_addr is missing"),
    ({"leader_api_addr": "127.0.0.1"}, "127.0.0.1: the address must be a URL like https://10.0.0.1:8200"),
    ({"leader_api_addr": "ftp://127.0.0.1"}, "ftp://127.0.0.1: the address must be a URL"),
    ({"leader_api_addr": "https://"}, "https://: the address must be a URL"),
    ({"leader_api_addr": "https://h:0"}, "https://h:0: the address must be a URL"),
    ({"leader_api_addr": "https://h:65536"}, "https://h:65536: the address must be a URL"),
    ({"leader_api_addr": "https://[::1:8200"}, "https://[::1:8200: the address must be a URL"),
    ({"leader_api_addr": "https://h\n/x y\ud800"}, "https://h?/x y\ufffd: the address must be a URL"),
    ({"leader_api_addr": "https://h/ x"}, "https://h/ x: the address must be a URL"),
    ({"leader_api_addr": "https://user:hunter2@h"}, "https://h: the address must be a URL"),
    ({"leader_api_addr": "https://h/?key=hunter2"}, "https://h/: the address must be a URL"),
    ({"leader_api_addr": "https://h/#hunter2"}, "https://h/: the address must be a URL"),
    ({"auto_join": "provider=nothing"}, "auto_join: the provider nothing does not exist here"),
    ({"auto_join": "nonsense"}, "auto_join: the expression must have the form key=value"),
    ({"auto_join": "region=x"}, "auto_join: the expression names no provider"),
    ({"auto_join": "provider=vault zone=x"}, "auto_join: the provider vault does not know the key zone"),
    ({"auto_join": "provider=vault secret_access_key=hunter2="}, "auto_join: the value of secret_access_key has an"),
    ({"auto_join": "provider=vault region=a region=b"}, "auto_join: the key region is given twice"),
    ({"leader_api_addr": NOWHERE, "leader_ca_cert": "bad"}, f"{NOWHERE}: leader_ca_cert is not a PEM certificate"),
    ({"leader_api_addr": NOWHERE, "leader_client_key": "hunter2"}, f"{NOWHERE}: leader_client_cert and leader_client"),
    ({"leader_api_addr": NOWHERE, "leader_client_cert": "x"}, "leader_client_key must be given together"),
    ({"leader_api_addr": NOWHERE, "leader_client_cert": "x", "leader_client_key": "hunter2"}, "leader_client_cert is"),
    ({"auto_join": "provider=vault", "leader_ca_cert": "bad"}, "auto_join: leader_ca_cert is not a PEM certificate"),
]
NETWORK = [  # details about the network are only logged, because the caller is unauthenticated
    ({"leader_api_addr": NOWHERE}, f"{NOWHERE}: {UNUSABLE}", f"{NOWHERE}: connection refused"),
    ({"leader_api_addr": "http://[::1]:1"}, f"http://[::1]:1: {UNUSABLE}", "http://[::1]:1: "),
    (
        {"auto_join": "provider=vault region=eu-1 secret_access_key=hunter2"},
        "auto_join: no server was found; the log of this server says why",
        "auto_join: denied to <hidden> at 10.0.0.9 (provider=vault region=eu-1 secret_access_key=<hidden>)",
    ),
    (
        {"leader_api_addr": NOWHERE, "auto_join": "provider=vault secret_access_key=hunter2"},
        f"auto_join: no server was found; the log of this server says why; {NOWHERE}: {UNUSABLE}",
        f"(provider=vault secret_access_key=<hidden>); {NOWHERE}: connection refused",
    ),
    (
        {"leader_api_addr": NOWHERE, "auto_join": "provider=nothing"},
        f"{NOWHERE}: {UNUSABLE}",
        "auto_join: the provider nothing does not exist here",
    ),
]


@pytest.mark.parametrize("retry", [False, True])
@pytest.mark.parametrize(("body", "text"), OWN)
async def test_permanent_errors_are_appended_to_openbaos_message(
    new_node: NewNode, caplog: Any, body: dict[str, Any], text: str, retry: bool
) -> None:
    node = new_node("raft2")
    status, answer = await node.call("POST", JOIN, {**body, "retry": retry})
    assert status == 500
    assert answer["errors"][0].startswith(GENERIC + ": ")
    assert text in answer["errors"][0]
    assert "hunter2" not in answer["errors"][0] + reasons(caplog)
    assert not node.core.initialized()
    assert (await node.call("GET", "sys/storage/raft/join-status"))[1]["pending"] is False


@pytest.mark.parametrize(("body", "told", "logged"), NETWORK)
async def test_network_details_are_logged_but_not_returned(
    new_node: NewNode, caplog: Any, body: dict[str, Any], told: str, logged: str
) -> None:
    node = new_node("raft2")
    status, answer = await node.call("POST", JOIN, body)
    assert status == 500
    assert answer["errors"][0].startswith(GENERIC + ": ")
    assert told in answer["errors"][0]
    assert logged in reasons(caplog)
    assert "hunter2" not in reasons(caplog)
    assert not node.core.initialized()


def _wrong(field: str, go: str, value: str) -> str:
    return (
        f"failed to decode JSON input: json: cannot unmarshal {value} into Go struct field JoinRequest.{field} of type "
        f"{go}"
    )


TEXTS = (
    "leader_api_addr",
    "auto_join",
    "auto_join_scheme",
    "leader_ca_cert",
    "leader_client_cert",
    "leader_client_key",
    "leader_tls_servername",
)
MALFORMED = [
    *(({name: 5}, _wrong(name, "string", "number")) for name in TEXTS),
    *(({name: ["x"]}, _wrong(name, "string", "array")) for name in TEXTS),
    *(({name: {}}, _wrong(name, "string", "object")) for name in TEXTS),
    *(({name: True}, _wrong(name, "string", "bool")) for name in TEXTS),
    *(({name: "yes"}, _wrong(name, "bool", "string")) for name in ("retry", "non_voter")),
    *(({name: 1}, _wrong(name, "bool", "number")) for name in ("retry", "non_voter")),
    ({"auto_join_port": -1}, _wrong("auto_join_port", "uint", "number -1")),
    ({"auto_join_port": 1.5}, _wrong("auto_join_port", "uint", "number 1.5")),
    ({"auto_join_port": "8200"}, _wrong("auto_join_port", "uint", "string")),
    ({"auto_join_port": 65536}, "invalid auto_join_port 65536; must be between 1 and 65535"),
    ({"auto_join_scheme": "ftp"}, 'invalid scheme "ftp"; must either be http or https'),
    ({"auto_join_scheme": "HTTP"}, 'invalid scheme "HTTP"; must either be http or https'),
]


@pytest.mark.parametrize(("body", "text"), MALFORMED)
async def test_malformed_requests(new_node: NewNode, body: dict[str, Any], text: str) -> None:
    status, answer = await new_node("raft2").call("POST", JOIN, {"leader_api_addr": NOWHERE, **body})
    assert (status, answer["errors"]) == (400, [text])


async def test_a_malformed_request_is_refused_on_an_initialised_server_too(leader: Any) -> None:
    assert await leader.call("POST", JOIN, {"auto_join_scheme": "ftp"}) == (
        400,
        {"errors": ['invalid scheme "ftp"; must either be http or https']},
    )
    assert (await leader.call("POST", JOIN, {"auto_join_port": 65536}))[0] == 400
    assert (await leader.call("POST", JOIN, {"leader_api_addr": 5}))[0] == 400
    assert await leader.call("POST", JOIN, {}) == (200, {"joined": True})
    assert await leader.call("POST", JOIN, {"unknown": 1, "retry": True}) == (200, {"joined": True})


@pytest.mark.parametrize("retry", [False, True])
async def test_a_key_that_does_not_belong_to_the_certificate(new_node: NewNode, tmp_path: Path, retry: bool) -> None:
    pem, _ = certificate(tmp_path)
    key, _ = new_request("x")
    for where in ({"leader_api_addr": "https://127.0.0.1:1"}, {"auto_join": "provider=vault secret_access_key=x"}):
        body = {**where, "leader_client_cert": pem, "leader_client_key": key, "retry": retry}
        status, answer = await new_node("raft2").call("POST", JOIN, body)
        assert (status, answer["errors"]) == (400, ["leader_client_key does not belong to leader_client_cert"])


async def test_join_fails_without_raft_storage(new_node: NewNode) -> None:
    node = new_node(raft=False)
    assert await node.call("POST", JOIN, {}) == (500, {"errors": ["raft backend not in use"]})
    assert (await node.call("POST", JOIN, {"auto_join_scheme": "ftp"}))[0] == 400


async def test_unsupported_methods_return_405(new_node: NewNode) -> None:
    node = new_node("raft2")
    for verb in ("GET", "DELETE", "LIST"):
        assert (await node.call(verb, JOIN))[0] == 405
    assert (await node.call("POST", "sys/storage/raft/join-status"))[0] == 405


WRONG: tuple[Any, ...] = ([], {})
OF_ANOTHER_TYPE = [
    *((path, name, value) for path in (CHALLENGE, ANSWER) for name in ("server_id", "cluster_addr") for value in WRONG),
    *((ANSWER, name, value) for name in ("answer", "csr") for value in WRONG),
    *((ANSWER, "non_voter", value) for value in ("perhaps", *WRONG)),
]


@pytest.mark.parametrize(("path", "name", "value"), OF_ANOTHER_TYPE)
async def test_the_leader_refuses_parameters_of_the_wrong_type(cluster: Any, path: str, name: str, value: Any) -> None:
    """Covers raft-api 1.8. test_join.py checks the order of the errors for missing parameters."""
    joiner = Candidate(cluster)
    _, found = await joiner.challenge()
    good = joiner.answer(found["data"])
    status, body = await cluster.call("PUT", path, {**good, name: value}, token="")
    assert status == 400
    assert f'error converting input for field "{name}"' in body["errors"][0]
    assert set(cluster.cluster.world.servers) == {"raft1"}
