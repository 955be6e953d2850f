# SPDX-License-Identifier: Apache-2.0
"""Replay of OpenBao 2.6.2 responses about auth methods, token roles, mounts and response wrapping, in recorded order.

A record consists of method, path, body, options, status and response. The options are:
- `token` and `wrap`: the request's token and wrapping TTL.
- `keep`: values of the response that later requests refer to as `<name>`.
- `settle`: the request starts background work, which has ended before the next request.
- `ours`: our status and first error or warning, where docs/compatibility.md documents a difference.
"""

from __future__ import annotations

import json
import re
import time
from pathlib import Path
from typing import Any

import pytest

from tests.transcripts import differences

RECORDS = json.loads((Path(__file__).parents[2] / "fixtures" / "logins.json").read_text(encoding="utf-8"))
FREE = frozenset({"creation_time", "last_renewal_time", "ttl", "keys", "current_metadata_version"})


@pytest.mark.parametrize("scenario", sorted(RECORDS))
async def test_logins_respond_as_recorded(dev: Any, scenario: str, monkeypatch: pytest.MonkeyPatch) -> None:
    now = time.time()
    monkeypatch.setattr(time, "time", lambda: now)  # the remaining lease time is compared
    known: dict[str, str] = {}
    found = []

    def fill(value: Any) -> Any:
        return json.loads(re.sub(r"<(\w+)>", lambda name: known[name[1]], json.dumps(value)))

    for method, path, body, options, status, expected in RECORDS[scenario]:
        token, wrap = fill(options.get("token")), options.get("wrap", 0)
        ours, answer = await dev.call(method, fill(path), fill(body), token, wrap=wrap, address="127.0.0.1")
        for name, place in options.get("keep", {}).items():
            known[name] = answer[place.split(".")[0]][place.split(".")[1]]
        if options.get("settle"):
            await dev.core.unsealed().moves.finish()
            await dev.core.unsealed().upgrades.finish()
        if "ours" in options:
            status, text = options["ours"]
            answer, expected = (answer.get("errors") or answer["warnings"])[0] if answer else "", text
        elif "lease_id" in answer:
            answer = {name: answer[name] for name in ("lease_duration", "data", "wrap_info", "warnings", "auth")}
        where = f"{method} {path} {body}"
        found += [f"{where}: {ours} != {status}"] if ours != status else []
        found += [f"{where}: {item}" for item in differences(answer, expected, free=FREE) if expected is not None]
    assert not found, "\n".join(found)
