# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the files of released versions never change, and that each version has one commit everywhere."""

from __future__ import annotations

import hashlib
import json
import pathlib

from ansible_collections.holdfast.raft.tests.released.versions import COMMITS, LATEST

ROOT = pathlib.Path(__file__).resolve().parents[3]
RELEASED = ROOT / "tests" / "released"


def test_the_files_of_released_versions_are_unchanged() -> None:
    lines = (RELEASED / "SHA256SUMS").read_text().splitlines()
    expected = {name: checksum for checksum, name in map(str.split, lines)}
    files = [path for path in RELEASED.glob("[0-9]*/**/*") if path.is_file()]
    actual = {str(path.relative_to(RELEASED)): hashlib.sha256(path.read_bytes()).hexdigest() for path in files}
    assert actual == expected


def test_the_data_come_from_the_commits_of_their_versions() -> None:
    manifests = RELEASED.glob("*/data/manifest.json")
    commits = {path.parts[-3]: json.loads(path.read_bytes())["commit"] for path in manifests}
    assert commits
    assert commits.items() <= COMMITS.items()


def test_only_the_latest_release_has_its_interface_recorded() -> None:
    files = {str(path.relative_to(RELEASED)) for path in RELEASED.glob("[0-9]*/*") if path.is_file()}
    names = ("surface.json", "requests.jsonl", "configure.jsonl", "inventory.yml")
    assert files == {f"{LATEST}/{name}" for name in names}


def test_the_manual_names_the_commit_of_each_version() -> None:
    page = (ROOT / "docs/operate/upgrade-notes.md").read_text(encoding="utf-8")
    for version, commit in COMMITS.items():
        assert f"| {version} | `{commit[:12]}` |" in page
