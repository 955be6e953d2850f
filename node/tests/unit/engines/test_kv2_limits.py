# SPDX-License-Identifier: Apache-2.0
"""Each limit of a KV mount and of a secret, on both sides of its boundary and where no other limit applies."""

from __future__ import annotations

from datetime import datetime
from typing import Any

import pytest

from holdfast.storage.inmem import InmemStorage


@pytest.fixture
def storage() -> InmemStorage:
    return InmemStorage()


@pytest.mark.parametrize("operation", ["update", "patch"])
@pytest.mark.parametrize(
    ("mount", "secret", "kept"), [(0, 0, 10), (2, 0, 2), (0, 2, 2), (11, 0, 11), (2, 3, 3), (3, 2, 3)]
)
async def test_max_versions(kv2: Any, operation: str, mount: int, secret: int, kept: int) -> None:
    await kv2("update", "config", max_versions=mount)
    await kv2("update", "metadata/a", max_versions=secret)
    for _ in range(kept):
        await kv2("update", "data/a", data={"a": 1})
    assert (await kv2("read", "data/a", version=1))[0] == 200
    await kv2(operation, "data/a", data={"a": 2})
    assert (await kv2("read", "data/a", version=1))[0] == 404
    assert (await kv2("read", "data/a", version=2))[0] == 200


@pytest.mark.parametrize("operation", ["update", "patch"])
@pytest.mark.parametrize("required_by", ["config", "metadata/a"])
async def test_cas_required(kv2: Any, operation: str, required_by: str) -> None:
    await kv2("update", "data/a", data={"a": 1})
    await kv2("update", required_by, cas_required=True)
    for options, status in (({}, 400), ({"cas": 0}, 400), ({"cas": 2}, 400), ({"cas": 1}, 200)):
        assert (await kv2(operation, "data/a", data={"a": 2}, options=options))[0] == status


@pytest.mark.parametrize("operation", ["update", "patch"])
@pytest.mark.parametrize(("required_by", "version"), [("config", 1), ("metadata/a", 2)])
async def test_metadata_cas_required(kv2: Any, operation: str, required_by: str, version: int) -> None:
    for cas, status in ((1, 400), (0, 204)):
        assert (await kv2("update", "metadata/a", max_versions=5, metadata_cas=cas))[0] == status
    await kv2("update", required_by, metadata_cas_required=True)
    assert (await kv2(operation, "metadata/a", max_versions=6))[0] == 400
    for cas, status in ((version - 1, 400), (version + 1, 400), (version, 204)):
        assert (await kv2(operation, "metadata/a", max_versions=6, metadata_cas=cas))[0] == status


@pytest.mark.parametrize(
    ("mount", "secret", "delay"), [(0, 0, None), (60, 0, 60), (0, 60, 60), (60, 61, 60), (61, 60, 60), (-1, 60, None)]
)
async def test_delete_version_after(kv2: Any, mount: int, secret: int, delay: int | None) -> None:
    await kv2("update", "config", delete_version_after=f"{mount}s")
    await kv2("update", "metadata/a", delete_version_after=f"{secret}s")
    _, version = await kv2("update", "data/a", data={"a": 1})
    if delay is None:
        assert version["deletion_time"] == ""
    else:
        lifetime = datetime.fromisoformat(version["deletion_time"]) - datetime.fromisoformat(version["created_time"])
        assert lifetime.total_seconds() == delay


@pytest.mark.parametrize(
    ("field", "accepted", "refused"),
    [
        ("max_versions", 0, -1),
        ("delete_version_after", "0s", "-1s"),
        ("custom_metadata", dict.fromkeys(map(str, range(64)), "a"), dict.fromkeys(map(str, range(65)), "a")),
        ("custom_metadata", {"a" * 128: "a"}, {"a" * 129: "a"}),
        ("custom_metadata", {"a": "a" * 512}, {"a": "a" * 513}),
        ("custom_metadata", {"a": "ü" * 256}, {"a": "ü" * 256 + "a"}),
        ("custom_metadata", {"a": "a"}, {"": "a"}),
        ("custom_metadata", {"a": "a"}, {"a": ""}),
        ("custom_metadata", {"a b": "a"}, {"a\tb": "a"}),
        ("custom_metadata", {"a": "a b"}, {"a": "a\tb"}),
    ],
)
async def test_metadata_field(kv2: Any, field: str, accepted: Any, refused: Any) -> None:
    for operation in ("update", "patch"):
        assert (await kv2(operation, "metadata/a", **{field: accepted}))[0] == 204
        status, errors = await kv2(operation, "metadata/a", **{field: refused})
        assert status == 400
        assert field in errors[0]
