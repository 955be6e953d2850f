# SPDX-License-Identifier: Apache-2.0
"""Envelope, statuses and texts of logical requests (reference/api.md: HTTP contract)."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from holdfast.logical.response import ApiError, Operation, Response
from holdfast.storage.types import EntryTooLarge, MembershipRefused, NoSpace, OutcomeUnknown, PreconditionFailed


async def test_envelope(running: Any, connection: Any) -> None:
    running.core.answer = lambda request: Response(data={"keys": ["a"]}, warnings=["w"], lease_duration=5)
    answer = await connection.ask("GET", "/v1/secret/a")
    body = answer.json()
    assert answer.status == 200
    assert body.pop("request_id") == running.core.requests[0].request_id
    assert body == {
        "lease_id": "", "renewable": False, "lease_duration": 5, "data": {"keys": ["a"]},
        "wrap_info": None, "warnings": ["w"], "auth": None,
    }  # fmt: skip
    assert answer.headers["cache-control"] == "no-store"
    assert answer.headers["content-type"] == "application/json"
    assert "server" not in answer.headers
    assert "date" in answer.headers


async def test_top_level_repeats_data(running: Any, connection: Any) -> None:
    running.core.answer = lambda request: Response(data={"secret/": {"type": "kv"}}, top_level=True)
    body = (await connection.ask("GET", "/v1/sys/mounts")).json()
    assert body["secret/"] == body["data"]["secret/"] == {"type": "kv"}


@pytest.mark.parametrize(
    ("method", "status", "body"),
    [("GET", 404, b'{"errors":[]}\n'), ("LIST", 404, b'{"errors":[]}\n'), ("POST", 204, b""), ("DELETE", 204, b"")],
)
async def test_a_handler_that_returns_none(
    running: Any, connection: Any, method: str, status: int, body: bytes
) -> None:
    running.core.answer = lambda request: None
    answer = await connection.ask(method, "/v1/secret/a", {} if method == "POST" else None)
    assert (answer.status, answer.body) == (status, body)
    assert answer.headers["content-type"] == "application/json"


async def test_operations_and_data(running: Any, connection: Any) -> None:
    await connection.ask("GET", "/v1/secret/data/a?version=2&x=1&x=2")
    await connection.ask("GET", "/v1/secret/metadata?list=true")
    await connection.ask("GET", "/v1/secret/metadata?scan=true&after=q")
    await connection.ask("PUT", "/v1/secret/a", {"k": 1})
    await connection.ask("PATCH", "/v1/secret/a", {"k": 2}, Content_Type="application/merge-patch+json")
    await connection.ask("GET", "/v1/a%20b/c%2Fd")
    seen = [(request.operation, request.path, request.data) for request in running.core.requests]
    assert seen == [
        (Operation.READ, "secret/data/a", {"version": "2", "x": ["1", "2"]}),
        (Operation.LIST, "secret/metadata/", {}),
        (Operation.SCAN, "secret/metadata/", {"after": "q"}),
        (Operation.UPDATE, "secret/a", {"k": 1}),
        (Operation.PATCH, "secret/a", {"k": 2}),
        (Operation.READ, "a b/c/d", {}),
    ]


PATHS = [
    ("GET", "/v1/secret/a"),
    ("POST", "/v1/auth/token/create"),
    ("POST", "/v1/auth/userpass/login/a"),
    ("LIST", "/v1/secret/a"),
    ("PUT", "/v1/sys/init"),
    ("PUT", "/v1/sys/unseal"),
    ("PUT", "/v1/sys/seal"),
    ("PUT", "/v1/sys/storage/raft/join"),
    ("PUT", "/v1/sys/storage/raft/bootstrap/answer"),
    ("GET", "/v1/sys/seal-status"),
]


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ("bad", 'error parsing X-Vault-Wrap-TTL header: time: invalid duration "bad"'),
        ("--0", 'error parsing X-Vault-Wrap-TTL header: time: invalid duration "--0"'),
        ("-5s", "error parsing X-Vault-Wrap-TTL header: requested wrap ttl cannot be negative"),
    ],
)
async def test_an_invalid_wrap_ttl_is_refused_without_effect(running: Any, value: str, text: str) -> None:
    connection = await running.connect()
    for method, path in PATHS:
        body: dict[str, Any] | None = {} if method in ("PUT", "POST") else None
        answer = await connection.ask(method, path, body, X_Vault_Wrap_TTL=value)
        assert (answer.status, answer.json()) == (400, {"errors": [text]}), path
    assert not running.core.requests
    assert not running.core.calls


@pytest.mark.parametrize(("value", "seconds"), [("", 0), ("0", 0), ("0s", 0), (" 0 ", 0), ("60", 60), ("1m30s", 90)])
async def test_the_wrap_ttl_header_is_parsed(running: Any, connection: Any, value: str, seconds: int) -> None:
    assert (await connection.ask("GET", "/v1/secret/a", X_Vault_Wrap_TTL=value)).status == 200
    assert running.core.requests[0].wrap_ttl == seconds


async def test_an_unwrappable_request_is_refused_before_it_has_any_effect(running: Any, connection: Any) -> None:
    """Otherwise init would return its keys unwrapped. Status endpoints ignore the header, as they hold no secrets."""
    for path, more in (("/v1/sys/init", {}), ("/v1/secret/a", {"X_Vault_Wrap_Format": "jwt"})):
        assert (await connection.ask("PUT", path, {}, X_Vault_Wrap_TTL="60", **more)).status == 400
    assert not running.core.requests
    assert not running.core.calls
    assert (await connection.ask("GET", "/v1/sys/health", X_Vault_Wrap_TTL="60")).json()["sealed"] is False


@pytest.mark.parametrize(
    ("name", "value", "status"),
    [
        ("X-Vault-MFA", "totp:123456", 200),
        ("X-Vault-MFA", "totp", 200),
        ("X-Vault-MFA", "totp:", 400),
        ("X-Vault-MFA", ":123456", 400),
        ("X-Vault-Inline-Auth-Path", "auth/userpass/login/a", 400),
        ("X-Vault-Policy-Override", "true", 200),
    ],
)
async def test_other_feature_headers(connection: Any, name: str, value: str, status: int) -> None:
    assert (await connection.ask("GET", "/v1/secret/a", **{name: value})).status == status


async def test_the_first_of_repeated_headers_wins(running: Any, connection: Any) -> None:
    head = b"GET /v1/a HTTP/1.1\r\nHost: t\r\n"
    await connection.send(head + b"X-Vault-Token: one\r\nX-Vault-Token: two\r\n\r\n")
    assert (await connection.answer()).status == 200
    assert running.core.requests[0].token == "one"
    await connection.send(head + b"X-Vault-Wrap-TTL: 60\r\nX-Vault-Wrap-TTL: 0\r\n\r\n")
    assert (await connection.answer()).status == 200
    assert running.core.requests[1].wrap_ttl == 60


async def test_tokens_and_namespace(running: Any, connection: Any) -> None:
    await connection.ask("GET", "/v1/a", X_Vault_Token="one")
    await connection.ask("GET", "/v1/a", Authorization="bearer two")
    await connection.ask("GET", "/v1/a", X_Vault_Token="one", Authorization="Bearer two", X_Vault_Namespace="root/")
    answer = await connection.ask("GET", "/v1/a", X_Vault_Namespace="ns1/")
    assert (answer.status, answer.json()["errors"]) == (
        404,
        ["namespaces are not supported; leave the namespace header out"],
    )
    await connection.ask("GET", "/v1/a", Authorization="Basic eA==")
    assert [(request.token, request.namespace) for request in running.core.requests] == [
        ("one", ""), ("two", ""), ("one", ""), ("", ""),
    ]  # fmt: skip


@pytest.mark.parametrize(
    ("error", "status", "texts"),
    [
        (ApiError(403, "permission denied"), 403, ["permission denied"]),
        (ApiError(404), 404, []),
        (EntryTooLarge("too big"), 413, ["too big"]),
        (NoSpace("disk full"), 507, ["disk full"]),
        (MembershipRefused("last voter"), 400, ["last voter"]),
        (PreconditionFailed("core/x"), 409, ["the data was changed by another request; retry"]),
        (
            OutcomeUnknown("leadership was lost"),
            500,
            ["the outcome of this request is unknown; check the result before retrying: leadership was lost"],
        ),
    ],
)
async def test_errors_map_to_statuses_and_messages(
    running: Any, connection: Any, error: Exception, status: int, texts: list[str]
) -> None:
    running.core.answer = lambda request: error
    answer = await connection.ask("POST", "/v1/secret/a", {"k": 1})
    assert answer.status == status
    assert answer.json() == {"errors": texts}


async def test_not_found_with_data_keeps_the_envelope(running: Any, connection: Any) -> None:
    running.core.answer = lambda request: ApiError(404, data={"data": None})
    answer = await connection.ask("GET", "/v1/secret/data/a")
    assert answer.status == 404
    assert answer.json()["data"] == {"data": None}
    running.core.answer = lambda request: ApiError(404, warnings=["use data/"])
    answer = await connection.ask("GET", "/v1/secret/a")
    assert (answer.status, answer.json()["warnings"], answer.json()["data"]) == (404, ["use data/"], None)


async def test_unexpected_error_hides_everything(running: Any, connection: Any, caplog: Any) -> None:
    running.core.answer = lambda request: RuntimeError("the token is s.abcdefghijklmnopqrstuvwx")
    answer = await connection.ask("GET", "/v1/secret/a")
    request_id = running.core.requests[0].request_id
    assert (answer.status, answer.json()) == (500, {"errors": [f"internal error, request id {request_id}"]})
    record = next(record for record in caplog.records if record.message == "unexpected error")
    assert record.fields["request_id"] == request_id
    assert "RuntimeError" in record.fields["traceback"]
    for _ in range(100):  # repeating such a request cannot fill the disk with log lines
        assert (await connection.ask("GET", "/v1/secret/a")).status == 500
    assert sum(record.message == "unexpected error" for record in caplog.records) < 50


@pytest.mark.parametrize(
    ("body", "text"),
    [
        (b"{", "failed to decode JSON input: unexpected EOF"),
        (b'{"a":1', "failed to decode JSON input: unexpected EOF"),
        (b'{"a":"x', "failed to decode JSON input: unexpected EOF"),
        (b"{]", "failed to decode JSON input: invalid character ']' at offset 1"),
        (
            b"[1]",
            "failed to decode JSON input: json: cannot unmarshal array into Go value of type map[string]interface {}",
        ),
        (b'{"a":NaN}', "failed to decode JSON input: invalid character 'N' looking for beginning of value"),
        (b"\xff\xfe\xff", "failed to decode JSON input: the document is not UTF-8"),
        (b"[" * 100_000, "failed to decode JSON input: the document is nested too deeply"),
    ],
)
async def test_bad_json(running: Any, connection: Any, body: bytes, text: str) -> None:
    answer = await connection.ask("POST", "/v1/secret/a", body)
    assert (answer.status, answer.json()) == (400, {"errors": [text]})
    assert running.core.requests == []


FORM = "application/x-www-form-urlencoded"


@pytest.mark.parametrize(
    ("body", "kind", "data"),
    [
        (b"a=1&b=x%20y+z&a=2&c=", FORM, {"a": "1,2", "b": "x y z", "c": ""}),
        ("k=ü&l=%C3%BC".encode(), FORM + "; charset=utf-8", {"k": "ü", "l": "ü"}),
        (b'{"a": 1}', FORM, {"a": 1}),  # as curl sends it
        (b' \n{"a": 1}', FORM, {"a": 1}),
        (b"", FORM, {}),
    ],
)
async def test_form_bodies_are_decoded(
    running: Any, connection: Any, body: bytes, kind: str, data: dict[str, Any]
) -> None:
    assert (await connection.ask("POST", "/v1/a", body, Content_Type=kind)).status == 200
    assert running.core.requests[0].data == data


@pytest.mark.parametrize(
    ("body", "kind", "text"),
    [
        (b"a=1", "text/plain", "failed to decode JSON input"),
        (b"a=%ff", FORM, "error parsing form data: it is not UTF-8"),
        (b"a=" + b"x" * 70_000, FORM, "error parsing form data: it may have"),
    ],
)
async def test_invalid_form_bodies_are_refused(
    running: Any, connection: Any, body: bytes, kind: str, text: str
) -> None:
    answer = await connection.ask("POST", "/v1/a", body, Content_Type=kind)
    assert answer.status == 400
    assert text in answer.json()["errors"][0]
    assert running.core.requests == []


async def test_patch_requires_the_merge_patch_content_type(running: Any, connection: Any) -> None:
    answer = await connection.ask("PATCH", "/v1/secret/a", {})
    assert (answer.status, answer.json()) == (400, {"errors": ["mime: no media type"]})
    answer = await connection.ask("PATCH", "/v1/secret/a", {}, Content_Type="application/json")
    assert (answer.status, answer.json()["errors"][0].endswith("+json, provided application/json")) == (415, True)
    assert running.core.requests == []


@pytest.mark.parametrize(
    ("method", "path", "status"),
    [
        ("GET", "/ui/", 404),
        ("GET", "/", 404),
        ("HEAD", "/v1/secret/a", 405),
        ("OPTIONS", "/v1/secret/a", 400),
        ("OPTIONS", "/v1/sys/health", 405),
        ("LIST", "/v1/sys/health", 405),
        ("LIST", "/v1/sys/storage/raft/snapshot", 404),
        ("POST", "/v1/secret/a/", 400),
        ("DELETE", "/v1/secret/a/", 400),
        ("GET", "/v1/a%00b", 400),
        ("GET", "/v1/a%ffb", 400),
        ("GET", "/v1/a?list=maybe", 400),
        ("GET", "/v1/a?list=true&scan=true", 400),
    ],
)
async def test_refused_before_the_core(running: Any, connection: Any, method: str, path: str, status: int) -> None:
    answer = await connection.ask(method, path, {} if method == "POST" else None)
    assert answer.status == status
    assert running.core.requests == []


@pytest.mark.parametrize(
    ("path", "location"),
    [
        ("/v1/secret/../sys/mounts?x=1", "/v1/sys/mounts?x=1"),
        ("/v1/a%20b/../c%2Fd//e", "/v1/c%2Fd/e"),
        ("/v1/a//b", "/v1/a/b"),
        ("/v1/a/./b/", "/v1/a/b/"),
    ],
)
async def test_unclean_paths_are_redirected(running: Any, connection: Any, path: str, location: str) -> None:
    answer = await connection.ask("GET", path)
    assert (answer.status, answer.headers["location"]) == (307, location)
    assert running.core.requests == []


@pytest.mark.parametrize(
    ("path", "text"),
    [
        ("/v1/secret/users/..%2Fadmin", "relative paths not supported"),
        ("/v1/secret/%2e%2e/a", "relative paths not supported"),
        ("/v1/secret/a/%2E/b", "relative paths not supported"),
        ("/v1/secret/%zz", "two hexadecimal digits"),
        ("/v1/secret/a%2", "two hexadecimal digits"),
    ],
)
async def test_encoded_path_segments_are_never_resolved(running: Any, connection: Any, path: str, text: str) -> None:
    """Otherwise quoted user input could lead a client to another secret. OpenBao refuses these paths too."""
    answer = await connection.ask("GET", path)
    assert answer.status == 400
    assert text in answer.json()["errors"][0]
    assert running.core.requests == []


async def test_encoded_slashes_are_part_of_a_name(running: Any, connection: Any) -> None:
    assert (await connection.ask("GET", "/v1/secret/a%2F%2Fb")).status != 307
    assert running.core.requests[0].path == "secret/a//b"
    assert running.core.requests[0].target() == "/v1/secret/a/%2Fb"


async def test_dots_inside_names_are_names(running: Any, connection: Any) -> None:
    assert (await connection.ask("GET", "/v1/secret/.hidden/a..b")).status == 200
    assert running.core.requests[0].path == "secret/.hidden/a..b"


async def test_body_limit(serve: Any) -> None:
    async with serve(max_request_size=100) as running:
        connection = await running.connect()
        for _ in range(2):  # the connection stays usable
            answer = await connection.ask("POST", "/v1/a", b'{"a":"' + b"x" * 200 + b'"}')
            assert (answer.status, answer.json()) == (413, {"errors": ["http: request body too large"]})
        await connection.send(b"POST /v1/a HTTP/1.1\r\nHost: t\r\nTransfer-Encoding: chunked\r\n\r\n")
        await connection.send(*[b"40\r\n" + b"x" * 64 + b"\r\n"] * 2)
        assert (await connection.answer()).status == 413
        assert running.core.requests == []


async def test_request_duration(serve: Any) -> None:
    async with serve(max_request_duration=0.05) as running:
        running.core.answer = lambda request: asyncio.sleep(30)
        answer = await (await running.connect()).ask("GET", "/v1/a")
        assert answer.status == 503
        assert "max_request_duration" in answer.json()["errors"][0]


async def test_body_that_never_comes(serve: Any) -> None:
    async with serve(read_timeout=0.05) as running:
        connection = await running.connect()
        await connection.send(b'POST /v1/a HTTP/1.1\r\nHost: t\r\nContent-Length: 100\r\n\r\n{"a"')
        assert (await connection.answer()).status == 408
        assert running.core.requests == []


async def test_extra_headers(serve: Any) -> None:
    async with serve(extra_headers=((b"x-vault-raft-node-id", b"n1"),)) as running:
        answer = await (await running.connect()).ask("GET", "/v1/a")
        assert answer.headers["x-vault-raft-node-id"] == "n1"


async def test_storage_paths_are_for_the_root_namespace(running: Any, connection: Any) -> None:
    answer = await connection.ask("GET", "/v1/sys/storage/raft/configuration", X_Vault_Namespace="ns")
    assert (answer.status, answer.json()) == (400, {"errors": ["operation unavailable in namespaces"]})
