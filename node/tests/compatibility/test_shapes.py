# SPDX-License-Identifier: Apache-2.0
"""Tests that the status responses have the fields and JSON types that were recorded from OpenBao and Vault."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.compatibility.shapes import RECORDINGS, observe

# docs/compatibility.md lists these differences under "Status responses".
ABSENT = {"mount_type:string", "ha_connection_healthy:boolean", "last_request_forwarding_heartbeat_ms:integer"}
EMPTY_DATES = {"build_date:time": "build_date:string", "commit_date:time": "commit_date:string"}


def _path(field: str) -> str:
    return field.partition(":")[0]


def _differences(fields: list[str], recorded_fields: list[str]) -> list[str]:
    expected = {EMPTY_DATES.get(field, field) for field in recorded_fields} - ABSENT
    for name in ("Counters[]", "Samples[]"):  # A quiet interval has none.
        if f"{name}:object" not in fields:
            expected = {field for field in expected if not field.startswith(name)}
    known_paths = set(map(_path, expected))
    missing = [f"lacks {field}" for field in expected.difference(fields)]
    mistyped = [f"has {field}" for field in set(fields) - expected if _path(field) in known_paths]
    return sorted(missing + mistyped)


@pytest.mark.slow
def test_status_responses_have_the_fields_and_types_of_each_product(tmp_path: Path) -> None:
    _version, shapes = observe(tmp_path)
    recordings = sorted(RECORDINGS.glob("*.json"))
    assert {file.name.partition("-")[0] for file in recordings} == {"bao", "vault"}
    differences = []
    for file in recordings:
        recorded = json.loads(file.read_text(encoding="utf-8"))
        assert recorded.keys() == shapes.keys()
        for response, fields in shapes.items():
            differences += [f"{file.stem}: {response}: {text}" for text in _differences(fields, recorded[response])]
    assert differences == []
