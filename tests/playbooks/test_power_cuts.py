# SPDX-License-Identifier: GPL-3.0-or-later
"""Real power cuts after playbooks: what a successful run has stored or deleted on the controller or a host stays so."""

from __future__ import annotations

import hashlib
import json
import os
import pathlib
import runpy
import shutil
import typing as t

import pytest
from framework import ROOT

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.root(reason="only root can mount a loop device")

LoopDisk = runpy.run_path(str(ROOT / "node" / "tests" / "power.py"))["LoopDisk"]
STATIC_SEAL = {"static": {}}


class Machine(LocalCluster):
    """A controller and one server. Keys, snapshots, configuration, program and Ansible's temporary files share a disk.

    The server's data and log are elsewhere, so that its own syncs commit nothing.
    """

    def __init__(self, disk: t.Any, elsewhere: pathlib.Path, archive: str) -> None:
        super().__init__(elsewhere, archive)
        self._disk = disk
        self.home = disk.path / "home"
        self.program = disk.path / "opt" / "current"
        self.use_hosts("n1")
        self.variables = {
            "holdfast_home": str(self.home / "local"),
            "holdfast_snapshot_dir": str(self.home / "snapshots"),
            "holdfast_old_keys_dir": str(self.home / "old-keys"),
            "holdfast_node_prefix": str(disk.path / "opt"),
            "holdfast_node_config_dir": str(disk.path / "etc"),
        }

    @property
    def environment(self) -> dict[str, str]:
        return {**super().environment, "ANSIBLE_HOME": str(self._disk.path / "ansible")}

    def play_and_cut(self, playbook: str, **variables: object) -> None:
        """Run a playbook, and compare the files with those after a cut, before and after the journal's next commit."""
        self.play(playbook, "-e", json.dumps(variables, default=str))
        before = stored_files(self._disk.path)
        assert any(name.startswith("home/") for name in before)
        for commits_journal in (False, True):
            with self._disk.after_a_cut(commits_journal) as root:
                after = stored_files(root)
            different = sorted(name for name in {*before, *after} if before.get(name) != after.get(name))
            assert not different, f"a cut after {playbook} changes {len(different)} files: {different[:10]}"


def stored_files(root: pathlib.Path) -> dict[str, object]:
    """Return the mode and hash of each file, and the target of each link. Empty lock files do not matter."""
    files: dict[str, object] = {}
    for directory in ("home", "opt", "etc"):
        for path in (root / directory).rglob("*"):
            name = str(path.relative_to(root))
            if path.is_symlink():
                files[name] = os.readlink(path)
            elif path.is_file() and (path.stat().st_size or not name.endswith(".lock")):
                files[name] = (path.stat().st_mode, hashlib.sha256(path.read_bytes()).hexdigest())
    return files


@pytest.fixture
def machine(tmp_path: pathlib.Path, archive: str) -> t.Iterator[Machine]:
    with LoopDisk(tmp_path / "disk", 300) as disk:
        machine = Machine(disk, tmp_path, archive)
        try:
            yield machine
        finally:
            machine.stop_all()


def test_the_program_and_the_last_keys_survive(machine: Machine) -> None:
    machine.variables["holdfast_seal"] = STATIC_SEAL
    machine.play_and_cut("build")
    keys = {path.read_bytes() for path in machine.home.glob("local/secrets/*") if path.suffix != ".lock"}
    assert len(keys) == 2

    machine.stop("n1")
    for path in machine.program.glob("lib/*/site-packages/holdfast/*.py"):
        path.write_bytes(b"")
    machine.play_and_cut("build")

    machine.play_and_cut("decommission", holdfast_confirm="local")
    assert {path.read_bytes() for path in machine.home.glob("old-keys/*")} == keys


@pytest.mark.gate
def test_unseal_keys_and_certificates_survive(machine: Machine) -> None:
    snapshot = machine.home / "snapshots" / "first.snap"
    old_keys = machine.state / "old.json"
    machine.play_and_cut("build")
    machine.play_and_cut("snapshot", holdfast_snapshot_file=snapshot)
    shutil.copy(machine.home / "local" / "secrets" / "init.json", old_keys)
    machine.play_and_cut("rekey")
    machine.play_and_cut("restore", holdfast_snapshot_file=snapshot, holdfast_restore_shares_file=old_keys)
    machine.play_and_cut("rotate_certificates", holdfast_force=True)
    for stage in ("ca_begin", "ca_switch", "ca_finish"):
        machine.play_and_cut("rotate_certificates", holdfast_rotate=stage)
    machine.play_and_cut("clean")


@pytest.mark.gate
def test_seal_keys_survive(machine: Machine) -> None:
    snapshot = machine.home / "snapshots" / "last.snap"
    machine.play_and_cut("build")
    machine.variables["holdfast_seal"] = STATIC_SEAL
    machine.play_and_cut("build")
    machine.play_and_cut("rekey", holdfast_rotate_seal_key=True)
    machine.play_and_cut("snapshot", holdfast_snapshot_file=snapshot)
    machine.stop_all()
    shutil.rmtree(machine.state / "cluster" / "lib")
    machine.play_and_cut("rebuild", holdfast_snapshot_file=snapshot, holdfast_confirm="local", holdfast_take_over=True)
    machine.variables["holdfast_seal"] = {"static": {"disabled": True}}
    machine.play_and_cut("build")


@pytest.mark.gate
def test_build_repairs_what_status_finds_without_a_restart(machine: Machine) -> None:
    machine.play("build")
    pid = machine.pid("n1")
    next(machine.program.glob("lib/*/site-packages/holdfast/cli/__init__.py")).unlink()
    report = " ".join(machine.play("status", fails=True).output.split())
    assert "cli/__init__.py is missing" in report
    assert ".complete" not in report
    machine.play_and_cut("build")
    machine.play("status")
    assert machine.pid("n1") == pid
