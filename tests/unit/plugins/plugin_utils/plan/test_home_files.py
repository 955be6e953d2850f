# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the list of files that a run has changed in a repository."""

from __future__ import annotations

import math
import shutil
import subprocess

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import home_files

ENCRYPTED = "$ANSIBLE_VAULT;1.1;AES256\n3030\n"


def write(home, **files):
    for name, text in files.items():
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(text)


def test_new_changed_and_deleted_files_are_named_and_plain_keys_apart(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write(tmp_path, **{"env": "a", "cluster.json": "same", "pki/n1.key": ENCRYPTED})
    home = home_files.Home(str(tmp_path), math.inf)
    (tmp_path / "pki/n1.key").unlink()
    write(tmp_path, **{"env": "b", "cluster.json": "same", "pki/n2.key": ENCRYPTED, "secrets/init.json": "keys"})
    write(tmp_path, **{"snapshots/a.snap": "", "backup-reminders": "", "lib/n1/raft.db": ""})
    assert home_files.describe(home.changed_files()) == [
        "changed in the repository, to be committed: env, pki/n1.key, pki/n2.key",
        "changed in the repository, to be encrypted first: secrets/init.json",
    ]


def test_a_file_that_the_run_wrote_before_the_home_was_known_counts(tmp_path):
    write(tmp_path, password="generated")
    assert home_files.Home(str(tmp_path), 0).changed_files() == [str(tmp_path / "password")]


@pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
def test_a_deleted_file_counts_only_if_git_tracks_it(tmp_path):
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    write(tmp_path, tracked="", untracked="")
    subprocess.run(["git", "-C", tmp_path, "add", "tracked"], check=True)
    home = home_files.Home(str(tmp_path), math.inf)
    for name in ("tracked", "untracked"):
        (tmp_path / name).unlink()
    assert home.changed_files() == [str(tmp_path / "tracked")]


@pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
def test_what_git_ignores_is_left_out(tmp_path):
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    write(tmp_path, **{".gitignore": "*.key"})
    home = home_files.Home(str(tmp_path / "home"), math.inf)
    write(tmp_path / "home", **{"a.key": "", "a.pem": ""})
    assert home.changed_files() == [str(tmp_path / "home" / "a.pem")]
