# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks that all files declare the same version."""

from __future__ import annotations

import pathlib
import shutil

import pytest
from framework import ROOT

from tools.release import version


def test_all_files_declare_the_same_version() -> None:
    assert len(set(version.versions(ROOT).values())) == 1


@pytest.mark.parametrize("place", version.PLACES)
def test_a_file_with_another_version_is_reported(
    place: str, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in version.PLACES:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tmp_path / name)
    changed = tmp_path / place
    changed.write_text(changed.read_text().replace(version.versions(ROOT)[place], "9.9.9"))
    monkeypatch.setattr(version, "ROOT", tmp_path)
    with pytest.raises(SystemExit, match=f"the version differs: .*{place} has 9.9.9"):
        version.main()
