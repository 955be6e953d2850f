# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of an installation whose Python was removed, moved or upgraded to another version."""

from __future__ import annotations

import os
import pathlib

import pytest

from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import GIVEN, Host

# A fake installer that skips a directory if it has the marker file, unless it is to repair it.
INSTALL = """
import pathlib, sys
home = (pathlib.Path(sys.argv[1]) / "current").resolve()
if "--repair" in sys.argv or not (home / ".complete").exists():
    (home / "bin" / "python").unlink(missing_ok=True)
    (home / "bin" / "python").symlink_to(sys.executable)
    for other in (home / "lib").glob("other"): other.rename(home / "lib" / ("python%d.%d" % sys.version_info[:2]))
    (home / ".complete").touch()
"""


@pytest.mark.parametrize("change", ["gone", "another version"])
def test_an_installation_that_lost_its_python_is_rebuilt(tmp_path: pathlib.Path, change: str) -> None:
    """The running server is not interrupted. Removing a server does not need a working installation."""
    host = Host(tmp_path)
    host.run()
    home = (tmp_path / "opt" / "current").resolve()

    def lose() -> None:
        if change == "gone":
            (home / "bin" / "python").unlink()
            (home / "bin" / "python").symlink_to("/no/such/python")
        else:
            next((home / "lib").glob("python*")).rename(home / "lib" / "other")

    lose()
    assert host.run("planned")["planned"] == [f"version {home.name}"]
    assert "archive_for" in host.run()
    (tmp_path / "install.py").write_text(INSTALL)
    given = {**GIVEN, "path": str(tmp_path / "archive"), "installer": str(tmp_path / "install.py")}
    for done in ([f"version {home.name}"], []):
        assert host.run(_given=given)["done"] == done
    lose()
    assert host.run("absent")["done"][0] == "stop"
    assert not home.exists()


@pytest.mark.parametrize("umask", [0o027, 0o077])
def test_parent_directories_are_accessible_to_the_server(tmp_path: pathlib.Path, umask: int) -> None:
    """On hardened hosts, root's umask would make them private."""
    before = os.umask(umask)
    try:
        Host(tmp_path).run(data_dir=str(tmp_path / "srv" / "data"))
    finally:
        os.umask(before)
    assert (tmp_path / "srv").stat().st_mode & 0o777 == 0o755
