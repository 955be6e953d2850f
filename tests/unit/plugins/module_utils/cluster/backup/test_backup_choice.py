# SPDX-License-Identifier: GPL-3.0-or-later
"""The table of which stored snapshot a name, a cluster ID or `latest` means."""

from __future__ import annotations

import re

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.choice import choose, is_valid
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.backup.names import SnapshotName
from ansible_collections.holdfast.raft.plugins.module_utils._features.drill.selection import Selection

NOW = 1_800_000_000
A, B, C = (letter * 8 + "-0000-1111" for letter in "abc")
A1, A2, B1, C1, CUT, FUTURE = (
    SnapshotName.new("prod", identity, NOW - age).file
    for identity, age in ((A, 90), (A, 80), (B, 70), (C, 60), (A, 5), (A, -9999))
)
A_ROLLBACK = SnapshotName(NOW - 75, "prod", A[:8], occasion="upgrade").file
OTHER = SnapshotName.new("prod-2", A, NOW).file


def stored(*names: str) -> list[str]:
    return [CUT, *(name + ending for name in (*names, FUTURE, OTHER) for ending in ("", ".sha256"))]


@pytest.mark.parametrize(
    ("names", "wanted", "running", "rebuilt", "expected"),
    [
        pytest.param([A1, A2], "latest", A, False, A2, id="rolled back"),
        pytest.param([A1, A2], "latest", B, False, A2, id="rebuilt without a snapshot"),
        pytest.param([A1, A2, B1], "latest", B, True, A2, id="rebuilt once"),
        pytest.param([A1, A2, B1, C1], A[:8], C, True, A2, id="short ID"),
        pytest.param([A1, A2, B1, C1], A, "", False, A2, id="whole ID"),
        pytest.param([A_ROLLBACK, B1], "latest", "", False, B1, id="left by an earlier cluster"),
        pytest.param([A1, A_ROLLBACK], "latest", "", False, A_ROLLBACK, id="saved for a rollback"),
        pytest.param([A1, A2, B1], A1, B, True, A1, id="named"),
        pytest.param([], OTHER, B, True, OTHER, id="named, of another name"),
    ],
)
def test_the_chosen_snapshot(names: list[str], wanted: str, running: str, rebuilt: bool, expected: str) -> None:
    assert is_valid(wanted)
    assert choose(stored(*names), "prod", wanted, NOW, running, rebuilt).file == expected


@pytest.mark.parametrize(
    ("names", "wanted", "running", "rebuilt", "message"),
    [
        (
            [A1, A2, B1],
            "latest",
            B,
            False,
            rf"ambiguous.*aaaaaaaa has 2 snapshots from {A1} to {A2}; ID b+ \(the running cluster\) has",
        ),
        ([A1, B1], "latest", A, False, "ambiguous"),
        ([A1, B1], "latest", "", True, "ambiguous"),
        ([A1, B1, C1], "latest", C, True, "ambiguous"),
        ([B1], "latest", B, True, "no complete snapshot of an earlier cluster"),
        ([], "latest", A, False, "no complete snapshot of a cluster named prod$"),
        ([A1], B, A, False, f"with the ID {B}.*{A1}"),
        ([A1], A2, A, False, f"there is no {A2}"),
        ([A1], CUT, A, False, "never finished"),
    ],
)
def test_refusals_list_what_is_stored(names: list[str], wanted: str, running: str, rebuilt: bool, message: str) -> None:
    with pytest.raises(Refused, match=message):
        choose(stored(*names), "prod", wanted, NOW, running, rebuilt)


@pytest.mark.parametrize("wanted", ["20260103", "yesterday", "old.snap", A1[:-6], f"{A[:8]}-2026T", B1])
def test_without_a_match_the_newest_are_listed_with_their_times(wanted: str) -> None:
    names = [SnapshotName.new("prod", A, NOW - age).file for age in range(100, 107)]
    with pytest.raises(Refused) as refusal:
        choose(stored(*names), "prod", wanted, NOW)
    listed = re.findall(r"(\S+) of [\d-]+ [\d:]+ UTC", str(refusal.value))
    assert listed == names[:5]


@pytest.mark.parametrize("wanted", ["newest", "abc", "yesterday.snap", f"../{A1}", f"{A1}.sha256"])
def test_other_words_are_invalid(wanted: str) -> None:
    assert not is_valid(wanted)


def test_an_empty_cluster_that_a_migration_has_replaced_is_chosen_only_by_its_id() -> None:
    files = [*stored(A1, A2, B1), "prod-bbbbbbbb.replaced"]
    assert [choose(files, "prod", wanted, NOW).file for wanted in ("latest", B)] == [A2, B1]
    assert Selection.of(dict.fromkeys(files, 1), "there", "prod", "", "", NOW).warnings == []
