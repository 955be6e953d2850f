# SPDX-License-Identifier: Apache-2.0
"""Replay of OpenBao 2.6.2 responses to rekey and key rotation requests, using this run's keys and nonces."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from tests.transcripts import FREE, differences

RECORDS = json.loads((Path(__file__).parents[3] / "fixtures" / "other_keys.json").read_text(encoding="utf-8"))
OWN = FREE | {"verification_nonce"}


class Values:
    """Values from earlier responses for the placeholders `<share 1>`, `<new 1>`, `<nonce>` and `<verification>`."""

    def __init__(self, shares: list[str]) -> None:
        self._known = {f"<share {number}>": share for number, share in enumerate(shares, 1)}

    def fill(self, body: dict[str, Any]) -> dict[str, Any]:
        return {
            name: self._known.get(value, value) if isinstance(value, str) else value for name, value in body.items()
        }

    def learn(self, path: str, answer: Any) -> None:
        found = (answer.get("data") or answer) if isinstance(answer, dict) else {}
        if path.endswith("/verify") and found.get("nonce"):
            self._known["<verification>"] = found["nonce"]
        elif found.get("nonce"):
            self._known["<nonce>"] = found["nonce"]
        if found.get("verification_nonce"):
            self._known["<verification>"] = found["verification_nonce"]
        for number, share in enumerate(found.get("keys") or (), 1):
            self._known[f"<new {number}>"] = share


@pytest.mark.parametrize("scenario", sorted(RECORDS))
async def test_key_operations_respond_as_recorded(leader: Any, scenario: str) -> None:
    values, found = Values(leader.keys), []
    for method, path, body, status, expected in RECORDS[scenario]:
        ours, answer = await leader.call(method, path, values.fill(body))
        if "lease_id" in answer:
            answer["request_id"] = ""
        values.learn(path, answer)
        where = f"{method} {path} {body}"
        found += [f"{where}: {ours} != {status}"] if ours != status else []
        found += [f"{where}: {item}" for item in differences(answer, expected, free=OWN)]
    assert found == []
