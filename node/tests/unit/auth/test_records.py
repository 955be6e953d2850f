# SPDX-License-Identifier: Apache-2.0
"""Tests that auth methods store the same records as OpenBao 2.6.2 does for the same requests."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

RECORDED = json.loads((Path(__file__).parents[2] / "fixtures" / "auth-records.json").read_text(encoding="utf-8"))
_RANDOM = {"hmac_key", "secret_id_accessor", "secret_id_hmac", "creation_time", "last_updated_time", "PasswordHash"}


def view_of(node: Any, kind: str) -> Any:
    opened = node.core.unsealed()
    return opened.barrier.view(opened.mounts.auth[kind + "/"].entry.data)


def shape(stored: dict[str, str]) -> list[Any]:
    """Return the records with random values (hashes, keys, times) reduced to their length or type."""
    found = []
    for key, text in stored.items():
        record = json.loads(text) if key != "salt" else {"length": len(text)}
        same = {name: type(value).__name__ if name in _RANDOM else value for name, value in record.items()}
        found.append((re.sub("[0-9a-f]{64}", "#", key), json.dumps(same, sort_keys=True), text.endswith("\n")))
    return sorted(found)


async def test_stored_keys_and_fields_match_openbao(dev: Any) -> None:
    for path, body in RECORDED["made by"]:
        assert (await dev.call("POST", path, body))[0] in (200, 204)
    for kind, theirs in RECORDED["stored"].items():
        view = view_of(dev, kind)
        ours = {key: (await view.get(key)).value.decode() async for page in view.scan("") for key in page}
        assert shape(ours) == shape(theirs)


async def test_logins_work_with_records_stored_by_openbao(dev: Any) -> None:
    for kind, theirs in RECORDED["stored"].items():
        assert (await dev.call("POST", f"sys/auth/{kind}", {"type": kind}))[0] == 204
        await view_of(dev, kind).transaction({}, {key: text.encode() for key, text in theirs.items()})
    secret = "for-tests-only"
    for path, body, seconds, metadata in (
        ("approle/login", {"role_id": "id-of-web", "secret_id": secret}, 3600, {"a": "b", "role_name": "web"}),
        ("approle/login", {"role_id": "id-of-near", "secret_id": secret}, 768 * 3600, {"role_name": "near"}),
        ("userpass/login/ann", {"password": secret}, 60, {"username": "ann"}),
    ):
        auth = (await dev.call("POST", "auth/" + path, body, "", address="127.0.0.1"))[1]["auth"]
        assert (auth["lease_duration"], auth["metadata"]) == (seconds, metadata)
    for role, left in (("web", 2), ("near", 0)):
        (accessor,) = (await dev.call("LIST", f"auth/approle/role/{role}/secret-id"))[1]["data"]["keys"]
        path = f"auth/approle/role/{role}/secret-id-accessor/lookup"
        assert (await dev.call("POST", path, {"secret_id_accessor": accessor}))[1]["data"]["secret_id_num_uses"] == left
