# SPDX-License-Identifier: GPL-3.0-or-later
"""Damage to an installed program is found, and the installer repairs it."""

from __future__ import annotations

import base64
import hashlib
import os
import pathlib
import shutil
import subprocess
import zipfile

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.installation import integrity
from ansible_collections.holdfast.raft.tests.unit.roles.test_archive_builder import load

pytestmark = pytest.mark.slow

PACKAGES = "lib/*/site-packages"
SOURCES = {
    "holdfast/__init__.py": "",
    "holdfast/__main__.py": "import sys\ndef main():\n    print(flush=True)\n    sys.stdin.read()\n",
    "holdfast/late.py": "VALUE = 'imported only on demand'\n",
}


class Installation:
    """A small holdfast that the real installer has installed from a real archive."""

    def __init__(self, root: pathlib.Path) -> None:
        self._prefix = root / "opt"
        self._archive = root / "archive.tar"
        (root / "wheels").mkdir()
        with zipfile.ZipFile(root / "wheels" / "holdfast-1-py3-none-any.whl", "w") as wheel:
            record = "holdfast-1.dist-info/RECORD,,\n"
            for name, text in SOURCES.items():
                wheel.writestr(name, text)
                digest = base64.urlsafe_b64encode(hashlib.sha256(text.encode()).digest()).decode().rstrip("=")
                record += f"{name},sha256={digest},{len(text)}\n"
            wheel.writestr("holdfast-1.dist-info/RECORD", record)
        load("build_archive").pack(self._archive, root / "wheels", {})
        self.repair()
        self.home = (self._prefix / "current").resolve()

    def repair(self) -> None:
        load("install").install(self._prefix, "1", self._archive, check=False, repair=True)

    def file(self, pattern: str) -> pathlib.Path:
        return next(self.home.glob(pattern))

    def damage(self, pid: int = 0) -> str:
        return integrity.damage(str(self.home), "holdfast", pid)


def empty(path: pathlib.Path) -> None:
    path.write_bytes(b"")


def truncate(path: pathlib.Path) -> None:
    os.truncate(path, path.stat().st_size - 12)


def flip(path: pathlib.Path) -> None:
    """Change one bit, and keep the size and the time of the last modification."""
    status = path.stat()
    content = path.read_bytes()
    path.write_bytes(content[:-3] + bytes([content[-3] ^ 1]) + content[-2:])
    os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))


@pytest.fixture(scope="module")
def installation(tmp_path_factory: pytest.TempPathFactory) -> Installation:
    return Installation(tmp_path_factory.mktemp("installation"))


@pytest.mark.parametrize(
    ("pattern", "change"),
    [
        (f"{PACKAGES}/holdfast/late.py", empty),
        (f"{PACKAGES}/holdfast/late.py", flip),
        (f"{PACKAGES}/holdfast/late.py", os.unlink),
        (f"{PACKAGES}/holdfast/__pycache__/late.*", truncate),
        (f"{PACKAGES}/*.dist-info/RECORD", empty),
        ("lib", shutil.rmtree),
        ("bin/holdfast", truncate),
        ("bin/python", os.unlink),
        ("pyvenv.cfg", os.unlink),
        ("libexec/supervise.py", truncate),
    ],
)
def test_damage_is_found_and_repaired(installation, pattern, change):
    assert installation.damage() == ""
    change(installation.file(pattern))
    damage = installation.damage()
    installation.repair()
    assert damage
    assert installation.damage() == ""


@pytest.mark.parametrize(("pattern", "change"), [("bin/holdfast", truncate), ("lib", shutil.rmtree)])
def test_an_installation_without_a_record_is_kept_while_it_starts(installation, pattern, change):
    installation.file(integrity.RECORD).unlink()
    assert installation.damage() == ""
    change(installation.file(pattern))
    damage = installation.damage()
    installation.repair()
    assert damage


@pytest.mark.parametrize("change", [empty, os.unlink])
def test_bytecode_that_python_replaces_is_no_damage(installation, change):
    installation.repair()
    change(installation.file(f"{PACKAGES}/holdfast/__pycache__/late.*"))
    assert installation.damage() == ""


def test_the_files_of_a_running_server_are_read_only_after_a_change(installation, monkeypatch):
    installation.repair()
    with subprocess.Popen([installation.file("bin/holdfast")], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        server.stdout.readline()
        with monkeypatch.context() as patch:
            patch.setattr(integrity, "file_digest", pytest.fail)
            assert installation.damage(server.pid) == ""
        flip(installation.file(f"{PACKAGES}/holdfast/late.py"))
        assert "late.py differs" in installation.damage(server.pid)
    installation.repair()


def test_a_repair_never_takes_a_file_away(installation, monkeypatch):
    """A running server imports modules on demand."""
    files = [path for path in installation.home.rglob("*") if path.is_file()]
    replace = os.replace
    missing = []

    def watch(source, target):
        missing.append([path for path in files if not path.exists()])
        replace(source, target)

    monkeypatch.setattr(os, "replace", watch)
    installation.repair()
    assert missing
    assert not any(missing)
    assert not [path for path in installation.home.glob("bin/*") if b".unpack-" in path.read_bytes()]
