# SPDX-License-Identifier: GPL-3.0-or-later
"""A test that the files of Ansible's real password lookup are detected.

That depends on the version of ansible-core.
"""

from __future__ import annotations

import multiprocessing
from concurrent.futures import ProcessPoolExecutor

import pytest
from ansible.parsing.dataloader import DataLoader
from ansible.plugins.loader import lookup_loader

from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible.generated import GeneratedFiles


def generate_files(home):
    generated = GeneratedFiles("~/.holdfast")
    lookup_loader.get("password", loader=DataLoader(), templar=None).run([f"{home}/new", f"{home}/existing"], {})
    (home / "unrelated").touch()
    (home / ".holdfast" / "new").touch()
    return generated.by_password_lookup(), generated.paths()


@pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
def test_only_new_secrets_are_detected(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "existing").write_text("password\n")
    (tmp_path / ".holdfast").mkdir()
    (tmp_path / ".holdfast" / "existing").touch()
    with ProcessPoolExecutor(1, multiprocessing.get_context("fork")) as worker:  # An audit hook cannot be removed.
        by_lookup, paths = worker.submit(generate_files, tmp_path).result(60)
    assert by_lookup == {f"{tmp_path}/new"}
    assert paths == {f"{tmp_path}/new", f"{tmp_path}/.holdfast/new"}
