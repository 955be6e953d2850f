# SPDX-License-Identifier: GPL-3.0-or-later
"""Tables of the states in which a host keeps its unit, and the record of the unit that an adoption has replaced."""

from __future__ import annotations

import os

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._features.adopt.old_server import OldServer
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import failing


def other_version(host):
    host.install_program("2.0.0")


def no_program(host):
    os.unlink(host.layout.program)


def drop_in(host):
    host.write(f"{host.our_unit}.d/override.conf", "[Service]\nNice=1\n")
    host.write(f"{host.our_unit}.d/override.conf.vault.before-adoption", "[Service]\nNice=2\n")


def linked_unit(host):
    os.rename(host.layout.unit_file, host.root / "real.service")
    os.symlink(host.root / "real.service", host.layout.unit_file)


@pytest.mark.parametrize(
    ("change", "error"),
    [
        (other_version, "must be Vault"),
        (no_program, "is missing"),
        (drop_in, "drop-in"),
        (linked_unit, "symbolic link"),
    ],
)
def test_an_obstacle_that_appears_after_the_plan_stops_the_switch(host, change, error):
    options = host.options()
    change(host)
    files = host.files()
    with failing(f"this server keeps its unit, because .*{error}"):
        host.run(options, "adopt", "restarted")
    assert (host.files(), host.digest) == (files, "")


def test_a_process_that_differs_from_its_files_is_not_replaced(host, monkeypatch):
    options = host.options()
    monkeypatch.setattr(OldServer, "process_obstacles", lambda _server, _pid: ["it has other arguments"])
    with failing("keeps its unit, because it has other arguments"):
        host.run(options, "adopt", "restarted")
    with failing("run the playbook adopt"):
        host.run(options, "", "restarted")


@pytest.mark.parametrize("is_overwritten", [False, True])
def test_the_recorded_unit_comes_back_only_with_its_program(host, is_overwritten):
    if is_overwritten:
        os.rename(host.layout.unit_file, host.our_unit)
        host.loaded = str(host.our_unit)
        host.write(host.layout.unit_file, "")
    old_unit = host.running
    options = host.options()
    host.run(options, "adopt", "restarted")
    assert host.run(options, "adopt", "planned")["adoption"]["stage"] == "adopted"
    other_version(host)
    with failing("must be Vault 2.1.0"):
        host.run(options, "undo", "restarted")
    assert host.digest
    host.install_program("2.1.0")
    host.run(options, "undo", "restarted")
    assert (host.running, host.our_unit.exists()) == (old_unit, is_overwritten)
