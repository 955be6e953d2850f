# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of installing packages, on a host whose dnf is a script with the real one's messages."""

from __future__ import annotations

import subprocess
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions import packages

DNF = """#!/bin/sh
echo "$https_proxy $*" >>"$0.calls"
case $* in
  *list\\ rclone) echo 'Error: No matching Packages to list' >&2; exit 1 ;;
  *install\\ rclone)
    # Python's gettext prefers LANGUAGE even to LC_ALL=C.
    if [ "$LANGUAGE" = fr ]; then echo 'Erreur : Impossible de trouver une correspondance: rclone' >&2
    else echo 'Error: Unable to find a match: rclone' >&2; fi
    exit 1 ;;
esac
"""


@pytest.fixture
def action(tmp_path):
    def execute(command):
        done = subprocess.run(
            ["/bin/sh", "-c", command], env={"PATH": str(tmp_path)}, capture_output=True, text=True, check=False
        )
        return {"rc": done.returncode, "stdout": done.stdout, "stderr": done.stderr}

    (tmp_path / "dnf").write_text(DNF)
    (tmp_path / "dnf").chmod(0o755)
    return types.SimpleNamespace(
        _low_level_execute_command=execute, _compute_environment_string=lambda: "https_proxy=proxy"
    )


def test_dnf_installs_with_the_environment_of_the_task(action, tmp_path):
    packages.install_package(action, {}, "bubblewrap")
    assert (tmp_path / "dnf.calls").read_text() == "proxy -q -y install bubblewrap\n"


def test_a_missing_rclone_names_epel(action):
    assert (packages.package_offered(action, "python3.12"), packages.package_offered(action, "rclone")) == (
        True,
        False,
    )
    with pytest.raises(Refused, match=r"Nothing was changed.*EPEL.*own binary"):
        packages.check_offered(action, "rclone")
    with pytest.raises(Refused, match=r"Unable to find a match: rclone.*EPEL"):
        packages.install_package(action, {}, "rclone")


def test_a_missing_rclone_names_epel_on_a_french_host(action):
    action._compute_environment_string = lambda: "LANGUAGE=fr"
    with pytest.raises(Refused, match="EPEL"):
        packages.install_package(action, {}, "rclone")


def test_a_held_lock_is_to_be_waited_for(action, monkeypatch):
    monkeypatch.setattr(packages, "_run", lambda *_arguments: (100, "E: Unable to acquire the dpkg frontend lock"))
    with pytest.raises(Refused, match=r"holds the package manager's lock.*wait for it"):
        packages.install_package(action, {}, "rclone")


def test_other_systems_use_the_module_package(action, tmp_path, monkeypatch):
    (tmp_path / "dnf").unlink()
    monkeypatch.setattr(packages, "_install_with_module", lambda _action, _variables, name: (1, f"zypper lacks {name}"))
    packages.check_offered(action, "rclone")
    with pytest.raises(Refused, match="zypper lacks rclone"):
        packages.install_package(action, {}, "rclone")
