# SPDX-License-Identifier: Apache-2.0
"""Tests that maximum-length input in any part of a request does not block the event loop.

A blocked leader loses its leadership. The nightly run detects stalls with `never_held`; other runs check the responses.
"""

from __future__ import annotations

import json
import socket
from collections.abc import Callable, Iterator

import pytest

from holdfast.api.table import router
from holdfast.core.request import AuthRequirement, BodyFormat
from holdfast.core.router import Route
from holdfast.logical.path_spec import MAX_COLLECTION_CHARS, Parameter
from holdfast.logical.response import Operation
from tests.integration.harness import Server, ServerGroup
from tests.modes import NIGHTLY

pytestmark = pytest.mark.slow

REPEATS = 2 if NIGHTLY else 1  # A single stall may be the machine's fault.
HEAD = 60_000  # bytes; 64 KiB are the limit
PARTS = ("a/", "a", "%41", "%2F", "%2E%2E%2F", "./", "//", "+/", "{{", "a,")
PLACES = (
    "",
    "auth/",
    "auth/token/",
    "sys/",
    "sys/mounts/",
    "sys/policies/acl/",
    "sys/internal/ui/mounts/",
    "secret/data/",
    "cubbyhole/",
)
HEADERS = (
    "X-Vault-Wrap-TTL", "X-Vault-Token", "X-Vault-Namespace", "X-Vault-MFA", "Authorization", "Content-Type",
    "X-Forwarded-For", "Connection", "Accept", "X-Vault-Index", "Transfer-Encoding", "Host",
)  # fmt: skip
HEADER_PARTS = ("1h", "a,", "a:", "a/", "; ", "Bearer ")
QUERIES = ("a&", "a=b&", "list=true&", "%41", "help=1&", ";", "=", "&")


def ask(server: Server, method: str, target: str, headers: dict[str, str], body: bytes = b"") -> bytes:
    """Send a request in one piece. Return the status line, or b"" if the server closed the connection."""
    lines = [f"{method} /v1/{target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items())]
    lines += [f"Content-Length: {len(body)}", "Connection: close", "", ""]
    with socket.create_connection(("127.0.0.1", server.api_port), timeout=60) as client:
        try:
            client.sendall("\r\n".join(lines).encode("latin-1") + body)
            return client.recv(4096).partition(b"\r\n")[0]
        except ConnectionError:
            return b""


def attempts(server: Server) -> Iterator[None]:
    """Yield once, and again if the server has logged anything meanwhile, because only a repeated stall counts."""
    if not NIGHTLY:
        yield
        return
    log_size = server.log.stat().st_size
    yield
    server.get("sys/health")  # A stall is logged after its step, which may already have sent the response.
    if server.log.stat().st_size > log_size:
        yield


def test_long_request_lines_and_headers(make_cluster: Callable[[int], ServerGroup]) -> None:
    """Send each request with and without a token."""
    cluster = make_cluster(1)
    cluster.mount()
    server = cluster.leader()
    plain = {"Host": "x"}
    for known in (plain, plain | {"X-Vault-Token": server.token}):
        for part in PARTS * REPEATS:
            for place in PLACES:
                ask(server, "GET", place + part * (HEAD // len(part)), known)
        for part in QUERIES * REPEATS:
            for place in ("sys/health", "secret/data/a", "secret/metadata"):
                ask(server, "GET", f"{place}?{part * (HEAD // len(part))}", known)
        for name in HEADERS:
            for part in HEADER_PARTS * REPEATS:
                ask(server, "GET", "sys/health", known | {name: part * (HEAD // len(part))})
    many = {f"a{number}": "b" for number in range(6000)}
    assert ask(server, "GET", "sys/health", plain | many).startswith(b"HTTP/1.1 200")
    assert ask(server, "GET", "sys/health", plain | {"a": "b" * 70_000}) == b"HTTP/1.1 400 Bad Request"


COMMAS = 300_000  # bytes
TEXTS = tuple(
    part * (COMMAS // len(part)) for part in ("a,", "1,", "1h", "a=b,", "a", "/", "{{", " ", "0", "\\u0041", "=")
)


def values(parameter: Parameter) -> list[bytes]:
    """Return long strings for any parameter, plus lists and objects if it accepts them."""
    found = [b'"%s"' % text.encode() for text in TEXTS]
    if parameter.kind.startswith("[]") or parameter.kind == "map":
        found += [b"[%s0]" % (b"0," * 100_000), b"[%s0]" % b"".join(b"%d," % number for number in range(50_000))]
    return found


def rows() -> list[Route]:
    return [
        row
        for row in router().routes
        if row.parameters and Operation.UPDATE in row.handlers and row.form is not BodyFormat.STREAM
    ]


@pytest.mark.parametrize("unauthenticated", [True, False])
@pytest.mark.nightly
def test_every_field_of_a_body(make_cluster: Callable[[int], ServerGroup], unauthenticated: bool) -> None:
    cluster = make_cluster(1)
    cluster.mount()
    server = cluster.leader()
    headers = {"Host": "x"} if unauthenticated else {"Host": "x", "X-Vault-Token": server.token}
    for row in rows():
        if unauthenticated and row.token is AuthRequirement.REQUIRED and row.open is None:
            continue
        target = "/".join("a" if part[:1] in ":*" else part for part in row.path.split("/"))
        others = {item.name: "a" for item in row.parameters if item.kind == "string"}
        for parameter in row.parameters:
            rest = json.dumps({name: value for name, value in others.items() if name != parameter.name})[1:-1]
            for value in values(parameter):
                body = b'{"%s": %s%s}' % (parameter.name.encode(), value, f", {rest}".encode() if rest else b"")
                for _ in attempts(server):
                    ask(server, "POST", target, headers, body)
    assert server.get("sys/health").status == 200


MEGABYTES = "//a-\n" * 600_000
UNAUTHENTICATED_LENGTH = 800_000  # characters; a body without a token may have 1 MiB


@pytest.mark.gate
def test_megabytes_in_every_field(make_cluster: Callable[[int], ServerGroup]) -> None:
    """Such fields are refused by length before they are inspected.

    Policies match every field against patterns.
    """
    cluster = make_cluster(1)
    cluster.mount()
    server = cluster.leader()
    assert server.post("sys/mounts/kv", {"type": "kv"}).status == 204
    names = {item.name for row in rows() for item in row.parameters} | {"v"}
    patterns = "\n".join(f'{json.dumps(name)} = ["*secret*"]' for name in sorted(names))
    rights = 'capabilities = ["create", "read", "update", "list", "sudo"]'
    rules = f'path "*" {{ {rights}\n denied_parameters = {{ {patterns} }} }}\npath "+/+/none" {{ {rights} }}'
    assert server.post("sys/policies/acl/all", {"policy": rules}).status == 204
    token = server.post("auth/token/create", {"policies": ["all"]}).json["auth"]["client_token"]
    for row in rows():
        target = "/".join("a" if part[:1] in ":*" else part for part in row.path.split("/"))
        unauthenticated = row.token is AuthRequirement.NONE
        for item in row.parameters:
            length = UNAUTHENTICATED_LENGTH if unauthenticated else len(MEGABYTES)
            if not NIGHTLY and not item.longest:
                length = MAX_COLLECTION_CHARS + 1  # Anything longer can only show a stall.
            body = json.dumps({item.name: MEGABYTES[:length]}).encode()
            for _ in attempts(server):
                answer = server.post(target, body, token=token)
                assert answer.status not in (0, 500), (row.path, item.name)
                assert unauthenticated or answer.json["errors"][0].startswith(f"{item.name} is too long"), answer.body
    for target, data in (
        ("kv/a", {"v": MEGABYTES}),
        ("kv/a", {MEGABYTES: 1}),
        ("kv/a", {"v": [0] * 1_400_000}),
        ("cubbyhole/a", {"ttl": MEGABYTES}),
        ("secret/data/a", {"data": {"a": MEGABYTES}}),
        ("secret/metadata/a", {"custom_metadata": {"a": MEGABYTES}}),
        ("secret/metadata/a", {"custom_metadata": {"a": "ä" * 1_000_000}}),
    ):
        for _ in attempts(server):
            assert server.post(target, data, token=token).status in (400, 413), target
    assert server.get("sys/health").status == 200


@pytest.mark.gate
def test_keys_with_thousands_of_folders(make_cluster: Callable[[int], ServerGroup]) -> None:
    """Building a string for each parent folder would take a gigabyte for seven keys."""
    server = make_cluster(1).leader()
    for name in "abcdefg":
        assert server.post(f"cubbyhole/{name}/{'a/' * 15_000}a", {"v": 1}).status == 204
    for _ in range(2):
        assert len(server.request("SCAN", "cubbyhole/").data["keys"]) == 7


@pytest.mark.gate
def test_versions_of_a_secret(make_cluster: Callable[[int], ServerGroup]) -> None:
    cluster = make_cluster(1)
    cluster.mount()
    server = cluster.leader()
    assert server.post("secret/data/a", {"data": {"ttl": "1h" * 400_000}}).status == 200
    for family in ("delete", "undelete", "destroy"):
        for versions in ("1," * 300_000, [1] * 400_000):
            assert server.post(f"secret/{family}/a", {"versions": versions}).status == 400
    assert server.post("sys/mounts/old", {"type": "kv"}).status == 204
    for _ in range(2):
        assert server.post("old/a", {"ttl": "1h" * 400_000}).status == 204
        assert server.get("old/a").status == 200
