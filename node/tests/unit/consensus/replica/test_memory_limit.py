# SPDX-License-Identifier: Apache-2.0
"""Tests of how a server determines its memory limit."""

from __future__ import annotations

from pathlib import Path

import pytest

from holdfast.consensus.replica import memory_limit

MIB = 1 << 20


@pytest.mark.parametrize(
    ("groups", "files", "least"),
    [
        ("0::/a.slice/b.service\n", {"a.slice/memory.max": 300, "a.slice/b.service/memory.max": "max"}, 300),
        ("0::/a.slice/b.service\n", {"a.slice/memory.max": 300, "a.slice/b.service/memory.max": 200}, 200),
        ("0::/../other\n", {"memory.max": 250}, 250),  # a container that sees its own group as the root
        (
            "4:cpu,memory:/x\n3:cpu:/y\n0::/\n",
            {"memory/x/memory.limit_in_bytes": 100, "memory/memory.limit_in_bytes": 1 << 42},
            100,
        ),
        ("0::/\n", {}, None),
        (None, {}, None),
    ],
)
def test_the_lowest_cgroup_limit_applies(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, groups: str | None, files: dict[str, int | str], least: int | None
) -> None:
    for name, value in files.items():
        path = tmp_path / "tree" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"{value * MIB if isinstance(value, int) else value}\n")
    if groups is not None:
        (tmp_path / "groups").write_text(groups)
    monkeypatch.setattr(memory_limit, "_GROUPS", tmp_path / "groups")
    monkeypatch.setattr(memory_limit, "_TREE", tmp_path / "tree")
    machine = memory_limit.limit()
    assert machine == least * MIB if least else machine > 256 * MIB


@pytest.mark.parametrize(("most", "size"), [(100, 25), (400, 160), (4096, 3116)])
def test_the_memory_budget_for_the_state(monkeypatch: pytest.MonkeyPatch, most: int, size: int) -> None:
    monkeypatch.setattr(memory_limit, "limit", lambda: most * MIB)
    assert memory_limit.fits((size - 1) * MIB, 0)
    assert not memory_limit.fits((size + 1) * MIB, 0)
    assert not memory_limit.fits((size - 1) * MIB, 10_000)
