# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of how the controller identifies the package to install, before any change."""

from __future__ import annotations

import pathlib

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.release import package
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.release.package import Packages
from ansible_collections.holdfast.raft.tests.unit.plugins.releases import packed, program


def test_a_release_file_is_read_once_and_again_when_it_changes(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path, asked = tmp_path / "bao_2.6.2_Linux_x86_64.tar.gz", []
    monkeypatch.setattr(package, "read", lambda path, read=package.read: asked.append(path) or read(path))
    for number, version in enumerate(("2.6.2", "2.6.2", "2.6.1"), 1):
        if number != 2:
            packed(path, {"bao": program() + version.encode()})
        found = Packages(str(path), [], str(tmp_path / "cache")).described()
        assert (found.path, found.version, found.extras, found.release and found.release.server) == (
            str(path),
            "2.6.2",
            [],
            "OpenBao",
        )
        assert len(asked) == {1: 1, 2: 1, 3: 2}[number]


@pytest.mark.parametrize("name", ["nothing.tar.gz", "page.zip"])
def test_an_unusable_release_file_is_refused(tmp_path: pathlib.Path, name: str) -> None:
    (tmp_path / "page.zip").write_text("<html>")
    with pytest.raises(RaftError, match=rf"^holdfast_release: {tmp_path}/{name} .+\. Nothing was changed$"):
        Packages(str(tmp_path / name), [], str(tmp_path)).described()
