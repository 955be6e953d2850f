# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the filter `repository`, and of the error that advises it."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory import repository, templates


@pytest.mark.parametrize(
    ("entries", "inventory_dir", "is_job", "root"),
    [
        (["site/.git"], "site", False, "site"),
        (["site/.git"], "site/inventory/production", False, "site"),
        ([".git", "site/ansible.cfg"], "site/inventory", False, "site"),
        (["runner/project/.git"], "runner/inventory", True, "runner/project"),
        (["site/.git", "site/project/a"], "site/inventory", False, "site"),
        (["site/.git"], "site/inventory", True, "site"),  # ansible-navigator keeps the user's directories.
        ([], "site/inventory", False, "site/inventory"),
    ],
)
def test_the_root_is_found(monkeypatch, tmp_path, entries, inventory_dir, is_job, root):
    monkeypatch.setattr(repository, "under_runner", lambda: is_job)
    if not entries:  # The temporary directory may be inside a repository.
        monkeypatch.setattr(repository, "ROOT_ENTRIES", ["no such entry"])
    for entry in entries:
        (tmp_path / entry).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / entry).touch()
    assert repository.repository(str(tmp_path / inventory_dir)) == str(tmp_path / root)


@pytest.mark.parametrize(
    ("file", "is_job", "is_advised"),
    [
        ("inventory/web.hcl", True, True),
        ("inventory/../policies/web.hcl", True, True),
        ("project/web.hcl", True, False),
        ("inventory/web.hcl", False, False),
    ],
)
def test_a_job_that_misses_a_file_below_inventory_dir_gets_advice(monkeypatch, tmp_path, file, is_job, is_advised):
    monkeypatch.setattr(repository, "under_runner", lambda: is_job)
    (tmp_path / "project").mkdir()
    assert ("holdfast.raft.repository" in templates._missing_file_reason(f"{tmp_path}/{file}")) is is_advised
