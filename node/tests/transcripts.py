# SPDX-License-Identifier: Apache-2.0
"""Responses recorded from OpenBao 2.6.2, and helpers that compare keys, values and error messages with ours."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Sequence
from itertools import zip_longest
from pathlib import Path
from typing import Any

from tests.shares import strange_share

TRANSCRIPTS: list[dict[str, Any]] = json.loads(
    (Path(__file__).parent / "fixtures" / "transcripts.json").read_text(encoding="utf-8")
)
WRONG_SHARE = "11" * 33
# Keys that our responses have in addition to OpenBao's.
OURS = {"build_date", "removed_from_cluster", "sealed"}
# Fields that OpenBao omits and Vault always sends, with their values when they are empty.
EMPTY_LEADER = {
    "is_self": False,
    "active_time": "0001-01-01T00:00:00Z",
    "leader_address": "",
    "leader_cluster_address": "",
    "performance_standby": False,
    "performance_standby_last_remote_wal": 0,
}
_EMPTY_IN_VAULT = {
    **EMPTY_LEADER,
    "enterprise": False,
    "echo_duration_ms": 0,
    "clock_skew_ms": 0,
    "replication_primary_canary_age_ms": 0,
    "disable_upgrade_migration": False,
}
# Server-specific values, of which only the type is compared.
FREE = frozenset((
    "accessor", "uuid", "nonce", "version", "commit_date", "storage_type", "server_time_utc", "cluster_name",
    "cluster_id", "request_id", "created_time", "updated_time", "deletion_time", "creation_time", "modified", "id",
    "install_time", "encryptions", "running_plugin_version", "client_token", "keys_base64", "keys", "root_token",
    "current_metadata_version",
))  # fmt: skip


def differences(ours: Any, theirs: Any, path: str = "", free: frozenset[str] = FREE) -> list[str]:
    """Return the differences between our body and the recorded one. For keys in `free`, only the type is compared."""
    name = path.rsplit(".", 1)[-1]
    if isinstance(theirs, dict):
        if not isinstance(ours, dict):
            return [f"{path}: {ours!r} is no object"]
        theirs = {key: value for key, value in _EMPTY_IN_VAULT.items() if key in ours} | theirs
        found = [f"{path}.{key}: missing" for key in theirs if key not in ours]
        found += [f"{path}.{key}: is not in OpenBao's answer" for key in ours if key not in theirs and key not in OURS]
        for key in theirs:
            if key in ours:
                found += differences(ours[key], theirs[key], f"{path}.{key}", free)
        return found
    if isinstance(theirs, list) and isinstance(ours, list) and theirs and isinstance(theirs[0], dict):
        pairs = enumerate(zip_longest(ours, theirs))
        return [found for at, pair in pairs for found in differences(*pair, f"{path}[{at}]", free)]
    if name in free or (isinstance(theirs, str) and theirs.startswith("<")):
        return [] if type(ours) is type(theirs) else [f"{path}: {ours!r} is of another type than {theirs!r}"]
    if isinstance(theirs, list) and name != "errors":
        return [] if isinstance(ours, list) and sorted(ours) == sorted(theirs) else [f"{path}: {ours!r} != {theirs!r}"]
    return [] if ours == theirs else [f"{path}: {ours!r} != {theirs!r}"]


Call = Callable[[str, str, Any, str], Awaitable[tuple[int, Any]]]


class Replay:
    """A replay of one server's records using this run's unseal keys and tokens. `call` returns status and body."""

    def __init__(self, call: Call, keys: Sequence[str] = (), root: str = "", free: frozenset[str] = FREE) -> None:
        self.call = call
        self.shares = list(keys)
        self.root = root
        self.free = free
        self.limited = ""

    def _fill(self, value: Any) -> Any:
        if isinstance(value, dict):
            return {key: self._fill(item) for key, item in value.items()}
        if isinstance(value, str) and value.startswith("<share "):
            return self.shares[int(value[7:-1]) - 1]
        if value == WRONG_SHARE:
            return strange_share(self.shares)
        return b"{" if value == "<1 bytes>" else value

    def _token(self, record: dict[str, Any]) -> str:
        if not record["request"].get("token"):
            return ""
        if record["note"] in ("allowed", "denied"):
            return self.limited
        return "s.unknownunknownunknownunk" if record["note"] == "bad token" else self.root

    async def play(self, record: dict[str, Any]) -> list[str]:
        """Send the recorded request and return the differences from the recorded response."""
        request, response = record["request"], record["response"]
        status, body = await self.call(
            request["method"], request["path"], self._fill(request["body"]), self._token(record)
        )
        if request["path"] == "sys/init" and status == 200 and request["method"] == "PUT":
            self.shares, self.root = body["keys"], body["root_token"]
        if request["path"] == "auth/token/create":
            self.limited = body["auth"]["client_token"]
        found = [] if status == response["status"] else [f"status {status} != {response['status']}"]
        found += differences(body, response["body"], free=self.free)
        return [
            f"{record['scenario']}: {request['method']} {request['path']} {request['body']}: {item}" for item in found
        ]


def records(*scenarios: str, server: str = "raft1") -> list[dict[str, Any]]:
    """Return the records of one server in `scenarios`."""
    return [
        record
        for record in TRANSCRIPTS
        if "request" in record and record["scenario"] in scenarios and record["request"].get("node", "raft1") == server
    ]


def needs_raft(record: dict[str, Any]) -> bool:
    return bool(record["request"]["path"].startswith("sys/storage/raft/"))
