# SPDX-License-Identifier: Apache-2.0
"""Invalid requests to sys/storage/raft, which must change nothing. The numbers refer to node/tests/facts.md.

test_join_input.py covers the parameters of `join`, its challenge and its answer. test_snapshot.py covers snapshot
archives.
"""

from __future__ import annotations

from typing import Any

import pytest

from holdfast.api.table import router
from holdfast.core.request import AuthRequirement, BodyFormat
from holdfast.core.router import Route
from holdfast.logical.response import Operation

RAFT = "sys/storage/raft/"
ROUTES = [route for route in router().routes if route.path.startswith(RAFT)]
REMOVE, PROMOTE, DEMOTE, AUTOPILOT = "remove-peer", "promote", "demote", "autopilot/configuration"


def wrong(name: str, reason: str) -> str:
    return f'Field validation failed: error converting input for field "{name}": {reason}'


def no_text(name: str) -> str:
    return wrong(name, f"'{name}' expected type 'string', got another type")


def no_number(name: str) -> str:
    return wrong(name, f"'{name}' cannot be read as a whole number")


QUORUM = (
    "min_quorum must be set when cleanup_dead_servers is set and it should at least be 3; cleanup_dead_servers: true, "
)
SILENT = "dead_server_last_contact_threshold"
DR = "dr_operation_token"
DURATIONS = ("last_contact_threshold", SILENT, "server_stabilization_time")
NUMBERS = ("max_trailing_logs", "min_quorum")
REFUSED: list[tuple[str, str, dict[str, Any], str]] = [
    ("1.4 without server_id", REMOVE, {}, "no server id provided"),
    ("1.4 empty server_id", REMOVE, {"server_id": ""}, "no server id provided"),
    ("1.4 server_id null", REMOVE, {"server_id": None}, "no server id provided"),
    ("1.4 server_id a list", REMOVE, {"server_id": ["raft3"]}, no_text("server_id")),
    ("1.4 server_id an object", REMOVE, {"server_id": {"a": 1}}, no_text("server_id")),
    ("1.4 dr_operation_token a list", REMOVE, {"server_id": "raft3", DR: ["x"]}, no_text(DR)),
    ("1.4 dr_operation_token an object", REMOVE, {"server_id": "raft3", DR: {"a": 1}}, no_text(DR)),
    *(
        (f"1.5 {path} {name}", path, body, text)
        for path in (PROMOTE, DEMOTE)
        for name, body, text in (
            ("without server_id", {}, "no server id provided"),
            ("empty server_id", {"server_id": ""}, "no server id provided"),
            ("server_id a list", {"server_id": ["raft3"]}, no_text("server_id")),
            ("unknown server_id", {"server_id": "nobody"}, "server nobody not found in raft configuration"),
        )
    ),
    *(
        (f"1.10 {name} no duration", AUTOPILOT, {name: "x"}, wrong(name, 'time: invalid duration "x"'))
        for name in DURATIONS
    ),
    *(
        (f"1.10 {name} too long", AUTOPILOT, {name: "9" * 19 + "h"}, wrong(name, "time: invalid duration"))
        for name in DURATIONS
    ),
    *((f"1.10 {name} a list", AUTOPILOT, {name: []}, wrong(name, "time: invalid duration")) for name in DURATIONS),
    *(
        (f"1.10 {name} zero", AUTOPILOT, {name: "0s"}, f"{name} must be greater than zero; received: 0s")
        for name in DURATIONS
    ),
    *(
        (f"1.10 {name} negative", AUTOPILOT, {name: -1}, f"{name} must be greater than zero; received: -1")
        for name in DURATIONS
    ),
    *((f"1.10 {name} a text", AUTOPILOT, {name: "x"}, no_number(name)) for name in NUMBERS),
    *((f"1.10 {name} a fraction", AUTOPILOT, {name: 1.5}, no_number(name)) for name in NUMBERS),
    *((f"1.10 {name} an object", AUTOPILOT, {name: {"a": 1}}, no_number(name)) for name in NUMBERS),
    *((f"1.10 {name} above 64 bits", AUTOPILOT, {name: 10**22}, no_number(name)) for name in NUMBERS),
    *(
        (f"1.10 {name} negative", AUTOPILOT, {name: -3}, f"{name} must not be negative; received: -3")
        for name in NUMBERS
    ),
    (
        "1.10 max_trailing_logs zero",
        AUTOPILOT,
        {"max_trailing_logs": 0},
        ("max_trailing_logs must be greater than zero; received: 0"),
    ),
    *(
        (f"1.6a {name} {value}", "verify", {name: value}, wrong(name, reason))
        for name in ("max_age", "wait")
        for value, reason in (("x", 'time: invalid duration "x"'), (-1, "cannot provide negative value '-1'"))
    ),
    ("1.10 cleanup_dead_servers a text", AUTOPILOT, {"cleanup_dead_servers": "yes"}, "cannot be read as a boolean"),
    ("1.10 cleanup_dead_servers 5", AUTOPILOT, {"cleanup_dead_servers": 5}, "cannot be read as a boolean"),
    ("1.10 cleanup_dead_servers a list", AUTOPILOT, {"cleanup_dead_servers": []}, "cannot be read as a boolean"),
    ("1.10 cleanup without min_quorum", AUTOPILOT, {"cleanup_dead_servers": True}, QUORUM + "min_quorum: 0x0"),
    (
        "1.10 cleanup with min_quorum 2",
        AUTOPILOT,
        {"cleanup_dead_servers": True, "min_quorum": 2},
        QUORUM + "min_quorum: 0x2",
    ),
    (
        "1.10 cleanup after less than a minute",
        AUTOPILOT,
        {"cleanup_dead_servers": True, "min_quorum": 3, SILENT: 59},
        f"{SILENT} should not be set to less than 1m; received: 59",
    ),
]


@pytest.mark.parametrize(("path", "body", "text"), [row[1:] for row in REFUSED], ids=[row[0] for row in REFUSED])
async def test_refused_requests_change_nothing(three: Any, path: str, body: dict[str, Any], text: str) -> None:
    async def state() -> list[Any]:
        return [await three.call("GET", RAFT + name) for name in ("configuration", AUTOPILOT)]

    before = await state()
    status, answer = await three.call("POST", RAFT + path, body)
    assert status == 400
    assert text in answer["errors"][0]
    assert await state() == before


def test_every_parameter_has_an_invalid_input_case() -> None:
    named = {(path, name) for _, path, body, _ in REFUSED for name in body}
    for route in ROUTES:
        path = route.path.removeprefix(RAFT)
        if path not in ("join", "upgrade") and not path.startswith("bootstrap/"):
            assert {name for where, name in named if where == path} == {item.name for item in route.parameters}, path


VERBS = {
    "GET": Operation.READ,
    "POST": Operation.UPDATE,
    "PUT": Operation.UPDATE,
    "DELETE": Operation.DELETE,
    "LIST": Operation.LIST,
    "SCAN": Operation.SCAN,
}
SHORT = [route.path.removeprefix(RAFT) for route in ROUTES]


@pytest.mark.parametrize("route", ROUTES, ids=[f"1.1 {path}" for path in SHORT])
async def test_unsupported_operations_are_refused(leader: Any, route: Route) -> None:
    """LIST and SCAN return 404 instead of 405, because they address another path, which ends in a slash."""
    for verb, operation in VERBS.items():
        if operation not in route.handlers:
            listing = route.form is not BodyFormat.BARE and verb in ("LIST", "SCAN")
            assert (await leader.call(verb, route.path))[0] == (404 if listing else 405), verb


@pytest.mark.parametrize("route", ROUTES, ids=[f"0.3 {path}" for path in SHORT])
async def test_only_the_join_endpoints_need_no_token(leader: Any, route: Route) -> None:
    """Only the endpoints that a server needs in order to join work without a token."""
    free = SHORT[ROUTES.index(route)] in ("join", "join-status", "bootstrap", "bootstrap/challenge", "bootstrap/answer")
    assert (route.token is AuthRequirement.NONE) is free
    for verb, operation in VERBS.items():
        for token in ("", "s.wrong"):
            if operation in route.handlers:
                assert ((await leader.call(verb, route.path, token=token))[0] == 403) is not free, verb


@pytest.mark.parametrize(
    "path", ["snapshot-auto/config", "snapshot-auto/config/daily", "snapshot-auto/status/daily", "x"]
)
async def test_1_11_unsupported_paths_return_404(leader: Any, path: str) -> None:
    """Scheduled snapshots exist only in Vault Enterprise."""
    for verb in VERBS:
        answer = await leader.call(verb, RAFT + path)
        assert answer == (404, {"errors": ["1 error occurred:\n\t* unsupported path\n\n"]})
