# SPDX-License-Identifier: Apache-2.0
"""Tests of audit devices in a core: log entries, the audit table and refused requests."""

from __future__ import annotations

import asyncio
import gzip
import hmac
import json
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from holdfast.audit.registry import DEVICES
from holdfast.audit.types import AuditSettings, DeviceConfig
from holdfast.core.audit import table as audit_table_module
from holdfast.core.audit.hashing import Salt, hashed
from holdfast.core.request import Request
from holdfast.core.router import Route, Router
from holdfast.logical.numbers import Encoded, Number
from holdfast.logical.response import Operation, Response, StandbyError
from holdfast.storage.types import NotLeader
from tests.mounts import Mounted
from tests.polling import eventually

BY_API = AuditSettings(by_api=True, prefixing=True, kinds=DEVICES)


def digest(key: bytes, text: str) -> str:
    return "hmac-sha256:" + hmac.new(key, text.encode(), "sha256").hexdigest()


def entries(path: Path) -> list[Any]:
    return [json.loads(line) for line in path.read_text().splitlines()]


def declaring(path: Path) -> AuditSettings:
    return replace(BY_API, declared=(DeviceConfig("main/", "file", "", {"file_path": str(path)}),))


async def enable(node: Any, path: Path | str, name: str = "main", **options: str) -> tuple[int, Any]:
    body = {"type": "file", "options": {"file_path": str(path), **options}}
    answer: tuple[int, Any] = await node.call("PUT", f"sys/audit/{name}", body)
    return answer


async def hash_of(node: Any, text: str) -> str:
    return str((await node.call("PUT", "sys/audit-hash/main", {"input": text}))[1]["hash"])


@pytest.fixture
def log(tmp_path: Path) -> Path:
    return tmp_path / "audit.log"


@pytest.fixture
async def node(new_node: Any) -> AsyncIterator[Any]:
    """Provide a leader with a `kv/` mount that allows enabling audit devices through the API."""
    found = new_node(audit=BY_API)
    await found.init()
    await found.unseal()
    await found.call("POST", "sys/mounts/kv", {"type": "kv", "config": {"audit_non_hmac_request_keys": ["owner"]}})
    yield found
    await found.core.shutdown()


def answering(node: Any, handler: Any) -> None:
    node.pipeline.router = Router((Route("sys/mine", {Operation.READ: handler}, ""),), node.pipeline.router.mounts)


@pytest.mark.parametrize("length", [1, 4094, 4095, 70_000])
async def test_short_and_long_values_are_hashed_alike(length: int) -> None:
    text, salt = "0." + "1" * length, Salt(b"k")
    data = {"text": text, "number": Number(text), text: [text], "open": text}
    found = json.loads(b"".join(await hashed(data, salt, {"open"}, "number".__eq__)))
    assert found == {"text": salt.hash(text), "number": salt.hash(text), text: [salt.hash(text)], "open": text}


async def test_which_values_are_hashed() -> None:
    long, time = "ä" * 200_000, "2020-01-01T00:00:00.5Z"
    data = {
        "a": ["x", "", 1, None, {"open": ["y", {"b": "z"}]}],
        "times": (time, "2020-13-01T00:00:00Z"),
        "numbers": [Number("1.10"), True, *range(1000)],
        long: long,
        "encoded": Encoded(b'{"c":"w"}'),
    }
    x, empty, z, no_time, big, w = (digest(b"k", text) for text in ("x", "", "z", "2020-13-01T00:00:00Z", long, "w"))
    assert json.loads(b"".join(await hashed(data, Salt(b"k"), {"open"}))) == {
        "a": [x, empty, 1, None, {"open": ["y", {"b": z}]}],
        "times": [time, no_time],
        "numbers": [1.1, True, *range(1000)],
        long: big,
        "encoded": {"c": w},
    }
    assert json.loads(b"".join(await hashed({"a": long}, None))) == {"a": long}


async def test_the_entries_of_a_write_and_a_read(node: Any, log: Path) -> None:
    assert (await enable(node, log))[0] == 204
    for _ in range(2):
        await node.call("PUT", "kv/a", {"word": "hush", "owner": "ann"})
    await node.call("GET", "kv/a")
    probe, _, created, _, updated, _, _, read = entries(log)
    token, word, owner = [await hash_of(node, text) for text in (node.token, "hush", "ann")]
    assert probe["request"]["path"] == "sys/audit/test"
    assert (created["request"]["operation"], updated["request"]["operation"]) == ("create", "update")
    assert created["request"]["data"] == {"word": word, "owner": "ann"}
    assert read["response"]["data"] == {"word": word, "owner": owner}
    assert (read["auth"]["client_token"], read["auth"]["policy_results"]) == (token, {"allowed": True})
    assert read["request"]["client_id"] == "0DHqvq2D77kL2/JTPSZkTMJbkFVmUu0TzMi0jiXcFy8="  # as OpenBao 2.6.2 writes it
    assert [read["request"][f"mount_{name}"] for name in ("point", "type", "class")] == ["kv/", "kv", "secret"]
    assert "hush" not in log.read_text()
    assert node.token not in log.read_text()


async def test_refused_requests_log_both_entries_without_echoing_input(node: Any, log: Path) -> None:
    await enable(node, log)
    issued = (await node.call("POST", "auth/token/create", {"policies": ["default"], "num_uses": 3}))[1]["auth"]
    await node.call("GET", "kv/a", token=issued["client_token"])
    await node.call("GET", "kv/a", token="s.unknown")
    assert "hush" in str(await node.call("POST", "auth/token/create", {"ttl": "hush"}))
    made, denied, _, unknown, end, _, invalid = entries(log)[3:]
    assert made["response"]["auth"]["accessor"] == await hash_of(node, issued["accessor"])
    assert (denied["type"], denied["auth"]["policy_results"]) == ("request", {"allowed": False})
    assert denied["auth"]["remaining_uses"] == 3
    assert (unknown["error"], unknown["auth"]) == ("permission denied", {"token_type": "default"})
    assert end["request"]["client_token"] == await hash_of(node, "s.unknown")
    assert "invalid request" in invalid["error"]
    assert not any(text in log.read_text() for text in ("hush", "s.unknown", issued["client_token"]))


async def test_audited_request_headers(node: Any, log: Path) -> None:
    await enable(node, log)
    place = "sys/config/auditing/request-headers"
    for name, body in (("User-Agent", {}), ("X-Secret", {"hmac": True}), ("X-Gone", {})):
        assert (await node.call("PUT", f"{place}/{name}", body))[0] == 204
    await node.call("DELETE", f"{place}/x-gone")
    assert (await node.call("PUT", f"{place}/a b"))[0] == (await node.call("GET", f"{place}/X-Gone"))[0] == 400
    assert (await node.call("GET", f"{place}/X-Secret"))[1]["data"] == {"X-Secret": {"hmac": True}}
    assert list((await node.call("GET", place))[1]["data"]["headers"]) == ["user-agent", "x-secret"]
    wanted = {"user-agent": ["curl"], "x-secret": [await hash_of(node, "hush")]}
    sent = {b"user-agent": b"curl", b"x-secret": b"hush", b"x-gone": b"1"}
    await node.pipeline.run(Request(Operation.READ, "kv/a", {}, node.token, headers=sent))
    assert entries(log)[-1]["request"]["headers"] == wanted


async def test_device_options(node: Any, log: Path) -> None:
    await node.call("PUT", "kv/a", {"word": "hush"})
    await enable(node, log, log_raw="true", elide_list_responses="true", prefix="@cee: ", skip_test="true")
    await node.call("GET", "kv/a")
    await node.call("LIST", "kv/")
    lines = log.read_text().splitlines()
    assert [line[:7] for line in lines] == ["@cee: {"] * 5
    assert [json.loads(line[6:])["response"]["data"] for line in lines[2::2]] == [{"word": "hush"}, {"keys": 1}]


@pytest.mark.parametrize("accessors", [True, False])
async def test_a_wrapped_response_is_hashed(node: Any, log: Path, accessors: bool) -> None:
    await enable(node, log, hmac_accessor=str(accessors))
    info = {"ttl": 60, "token": "t", "accessor": "a", "creation_path": "kv/a", "wrapped_accessor": "w"}
    hashes = {name: await hash_of(node, str(info[name])) for name in ("token", "accessor", "wrapped_accessor")}

    async def handler(*_: Any) -> Response:
        return Response(wrap_info=info)

    answering(node, handler)
    await node.pipeline.run(Request(Operation.READ, "sys/mine", {}, node.token, wrap_ttl=60.0))
    last = entries(log)[-1]
    assert last["request"]["wrap_ttl"] == 60
    assert last["response"]["wrap_info"] == info | (hashes if accessors else {"token": hashes["token"]})


@pytest.mark.parametrize("sealed", [True, False])
async def test_the_response_is_logged_when_the_server_seals_or_loses_leadership(
    node: Any, log: Path, sealed: bool
) -> None:
    await enable(node, log)

    async def handler(core: Any, _: Request) -> Response:
        if not sealed:
            raise NotLeader("not leader")
        await core.seal()
        return Response({"word": "hush"})

    answering(node, handler)
    if sealed:
        assert (await node.call("GET", "sys/mine"))[0] == 200
        assert (await node.call("GET", "sys/mine"))[0] == 503
        assert not node.core.audit.running
    else:
        with pytest.raises(StandbyError):
            await node.pipeline.run(Request(Operation.READ, "sys/mine", {}, node.token))
    assert [(entry["type"], "error" in entry) for entry in entries(log)[2:]] == [
        ("request", False),
        ("response", not sealed),
    ]


async def test_requests_need_at_least_one_working_device(node: Any, log: Path) -> None:
    await enable(node, log)
    assert "audit backend failed test message" in str(await enable(node, "/dev/full", "full"))
    assert (await enable(node, "/dev/full", "full", skip_test="true"))[0] == 204
    assert (await node.call("PUT", "kv/a", {"n": 1}))[0] == 204
    assert (await node.call("DELETE", "sys/audit/main"))[0] == 204
    status, body = await node.call("PUT", "kv/a", {"n": 2})
    assert (status, "the request is not carried out" in body["errors"][0]) == (500, True)
    for path in ("sys/seal-status", "sys/health", "sys/leader", "sys/init"):
        assert (await node.call("GET", path))[0] == 200
    node.core.audit.settings = declaring(log)  # recover by declaring a working device
    node.core.unsealed_state.audit.check_soon()
    while (answer := await node.call("GET", "kv/a"))[0] == 500:
        await asyncio.sleep(0.01)
    assert answer[1]["data"] == {"n": 1}


@pytest.mark.parametrize(
    ("name", "body", "text"),
    [
        ("main/below", {"type": "file"}, "path already in use"),
        ("b", {"type": "socket"}, 'unknown backend type: "socket"'),
        ("b", {"type": "file"}, "file_path is required"),
        ("b", {"type": "file", "options": {"file_path": "/dev/null/x"}}, "sanity check failed; unable to open"),
        ("b", {"type": "file", "options": {"file_path": "a\0"}}, "file_path cannot contain a null"),
    ],
)
async def test_a_device_that_is_refused_changes_nothing(node: Any, name: str, body: Any, text: str) -> None:
    await enable(node, "discard")
    status, answer = await node.call("PUT", f"sys/audit/{name}", body)
    assert (status, answer["errors"][0][: len(text)]) == (400, text)
    assert list((await node.call("GET", "sys/audit"))[1]["data"]) == ["main/"]


async def test_managing_devices_needs_sudo(node: Any, log: Path) -> None:
    policy = 'path "sys/audit*" { capabilities = ["read", "update", "delete"] }'
    await node.call("PUT", "sys/policies/acl/p", {"policy": policy})
    token = (await node.call("POST", "auth/token/create", {"policies": ["p"]}))[1]["auth"]["client_token"]
    for method, path in (("GET", "sys/audit"), ("PUT", "sys/audit/a"), ("DELETE", "sys/audit/a")):
        assert (await node.call(method, path, token=token))[0] == 403
    node.core.audit.settings = replace(BY_API, prefixing=False)
    assert await enable(node, log, prefix="x") == (400, {"errors": ["audit log prefixing is not allowed"]})
    node.core.audit.settings = replace(BY_API, by_api=False)
    assert "cannot enable audit device via API" in str(await enable(node, log))
    assert not log.exists()


async def test_table_and_salt_are_stored_as_openbao_does(node: Any, log: Path) -> None:
    await enable(node, log)
    barrier = node.core.unsealed_state.barrier
    value = (await barrier.get("core/audit")).value
    table = json.loads(gzip.decompress(value[1:]))
    (entry,) = table["entries"]
    assert (value[:1], table["type"], entry["table"], entry["accessor"][:11]) == (b"G", "audit", "audit", "audit_file_")
    salt = (await barrier.get(f"audit/{entry['uuid']}/salt")).value
    assert await hash_of(node, "x") == digest(salt, "x")
    await node.call("DELETE", "sys/audit/main")
    assert await barrier.list("audit/") == []


async def test_the_leader_syncs_the_audit_table_with_its_configuration(node: Any, log: Path, restart: Any) -> None:
    hashes = set()
    await node.core.shutdown()
    for path in (log, log.with_suffix(".moved"), None, log.with_suffix(".back")):
        again = await restart(node, audit=declaring(path) if path else BY_API)
        await again.unseal()
        listed = (await again.call("GET", "sys/audit"))[1]["data"]
        assert [device["options"]["file_path"] for device in listed.values()] == ([str(path)] if path else [])
        if path:
            assert [entry["request"]["path"] for entry in entries(path)] == ["sys/audit"] * 2  # its very first request
            assert "configuration-managed" in str(await again.call("DELETE", "sys/audit/main"))
            hashes.add(await hash_of(again, "x"))
        await again.core.shutdown()
    assert len(hashes) == 1


async def test_a_standby_picks_up_a_new_device_by_itself(
    leader: Any, standby: Any, log: Path, monkeypatch: Any
) -> None:
    monkeypatch.setattr(audit_table_module, "_POLL_INTERVAL_S", 0.01)
    leader.core.audit.settings = standby.core.audit.settings = BY_API
    await enable(leader, log)
    await eventually(lambda: standby.core.audit.running)
    assert (await standby.call("GET", "kv/a", token="s.unknown"))[0] == 403
    assert entries(log)[-1]["request"]["client_token"] == await hash_of(leader, "s.unknown")


@pytest.mark.parametrize(
    "body", [{"password": 73918264}, {'\'{"password":"73918264"}\'': ""}, {"password": "a", "73918264": ""}]
)
async def test_possible_passwords_are_hashed(node: Any, log: Path, body: Any) -> None:
    await node.done("POST", "sys/auth/userpass", {"type": "userpass"})
    await enable(node, log)
    for path in ("login", "users"):
        await node.call("POST", f"auth/userpass/{path}/ann", {**body, "token_ttl": 77})
    assert "73918264" not in log.read_text()
    assert entries(log)[-1]["request"]["data"]["token_ttl"] == 77


@pytest.mark.parametrize("other_fields", [0, pytest.param(1001, marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    "value", [73918264, 73918264.5, [73918264], {"a": [1, 73918264]}, "2020-01-02T03:04:05.73918264Z"]
)
async def test_a_credential_of_any_type_is_hashed_on_any_path(
    node: Any, log: Path, value: Any, other_fields: int
) -> None:
    for kind in ("approle", "userpass"):
        await node.done("POST", f"sys/auth/{kind}", {"type": kind})
    await node.done("POST", "auth/approle/role/web")
    await enable(node, log)
    for path, name in (
        ("auth/userpass/login/ann", "password"),
        ("auth/userpass/login/ann", "Password"),
        ("auth/userpass/users/ann@example.org", "password"),
        ("auth/usrpass/users/ann", "password"),
        ("aut/userpass/users/ann", "password"),
        ("auth/approle/login", "secret_id"),
        ("auth/token/lookup", "token"),
        ("sys/wrapping/lookup", "token"),
        ("sys/wrapping/lookup", "Token"),
        ("auth/approle/role/web/custom-secret-id", "secret_id"),
        ("sys/rotate/root/update", "key"),
    ):
        await node.call("POST", path, {name: value, **dict.fromkeys(map(str, range(other_fields)), 0)})
        assert "73918264" not in log.read_text(), path
        assert name in entries(log)[-1]["request"]["data"]


@pytest.mark.parametrize("wrap", [0, 60])
async def test_the_entry_of_a_login_names_the_user(node: Any, log: Path, wrap: float) -> None:
    await node.done("POST", "sys/auth/userpass", {"type": "userpass"})
    await node.done("POST", "auth/userpass/users/ann", {"password": "x", "token_policies": "app", "token_ttl": 60})
    await enable(node, log)
    answer = await node.done("POST", "auth/userpass/login/ann", {"password": "x"}, "", wrap=wrap)
    auth = entries(log)[-1]["auth"]
    issued = (await node.done("POST", "sys/wrapping/unwrap", None, answer["wrap_info"]["token"]) if wrap else answer)[
        "auth"
    ]
    assert auth == {
        "client_token": await hash_of(node, issued["client_token"]),
        "accessor": await hash_of(node, issued["accessor"]),
        "display_name": "userpass-ann",
        "policies": ["app", "default"],
        "token_policies": ["app", "default"],
        "metadata": {"username": "ann"},
        "entity_id": (await node.done("LIST", "identity/entity/id"))["data"]["keys"][0],
        "token_type": "service",
        "token_ttl": 60,
    }


async def test_the_entry_of_a_failed_login_has_its_cause(node: Any, log: Path) -> None:
    for kind in ("approle", "userpass"):
        await node.done("POST", f"sys/auth/{kind}", {"type": kind})
    await node.done("POST", "auth/userpass/users/ann", {"password": "x", "token_bound_cidrs": "10.0.0.0/8"})
    await node.done("POST", "auth/approle/role/web", {"role_id": "web"})
    await enable(node, log)
    for path, body, error in (
        ("userpass/login/ann", {"password": "y"}, "invalid credentials"),
        ("userpass/login/bob", {"password": "y"}, "invalid credentials"),
        ("userpass/login/ann", {}, "missing password"),
        ("userpass/login/ann", {"password": "x"}, "permission denied"),
        ("approle/login", {"role_id": "web", "secret_id": "y"}, "invalid credentials"),
        ("approle/login", {"role_id": "other", "secret_id": "y"}, "invalid credentials"),
    ):
        await node.call("POST", f"auth/{path}", body, "")
        assert entries(log)[-1]["error"] == error


class LosingRequests:
    """A device that fails to write request entries, and writes those of responses."""

    async def request(self, _request: Request) -> Any:
        return asyncio.ensure_future(asyncio.sleep(0, "the disk is full"))

    async def response(self, _request: Request, _outcome: Any) -> None:
        return None


async def test_a_secret_is_withheld_if_only_its_request_entry_fails(node: Any) -> None:
    await node.done("POST", "kv/a", {"v": "1"})
    node.core.audit.broker.devices = [LosingRequests()]
    for method, path in (("GET", "kv/a"), ("GET", "kv/missing"), ("POST", "kv/b")):
        status, answer = await node.call(method, path, {"v": "2"})
        assert (status, "is not carried out" in answer["errors"][0]) == (500, True)
    assert node.core.audit.broker.request_failures == 3
    node.core.audit.broker.devices = []
    assert (await node.call("GET", "kv/b"))[0] == 404


async def test_entries_follow_a_change_of_the_callers_policies(node: Any, log: Path) -> None:
    token = await Mounted(node, "kv").token_of_entity()
    entity = (await node.done("GET", "auth/token/lookup-self", token=token))["data"]["entity_id"]
    await enable(node, log)
    for policies in (["one"], ["two"]):
        await node.done("POST", f"identity/entity/id/{entity}", {"policies": policies})
        await node.done("POST", "cubbyhole/a", {"v": "1"}, token)
        assert [entry["auth"]["identity_policies"] for entry in entries(log)[-2:]] == [policies] * 2
        await node.call("GET", "kv/a", token=token)
        assert entries(log)[-1]["auth"]["policy_results"] == {"allowed": False}


async def test_small_data_is_hashed_like_any_other() -> None:
    data = {
        "a": "",
        "open": "x",
        "in": {"open": {"b": "y"}, "at": "2026-01-01T00:00:00Z", "n": Number("1.10"), "z": None},
    }
    small, stepwise = [
        await hashed(data, Salt(b"k"), {"open"}, credential) for credential in (None, lambda name: False)
    ]
    assert b"".join(small) == b"".join(stepwise)
