# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the checks for fapolicyd, SELinux and FIPS mode, with files in place of the kernel's."""

from __future__ import annotations

import contextlib
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST, OPENBAO
from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import hardening

EARLY = (
    "allow perm=any uid=0 : dir=/\ndeny perm=any pattern=ld_so : all\ndeny perm=any all : ftype=application/x-bad-elf\n"
)
LIBRARIES = "deny_log perm=open all : ftype=application/x-sharedlib\n"
PROGRAMS = "allow perm=execute all : trust=1\ndeny_log perm=execute all : all\n"
OURS = "allow perm=any all : dir=/opt/server/\n"


@pytest.fixture
def module(tmp_path, monkeypatch):
    for name, place in {"SELINUX": "enforce", "FIPS": "fips", "FAPOLICYD": ""}.items():
        monkeypatch.setattr(hardening, name, str(tmp_path / place))
    found = types.SimpleNamespace(commands=[], status=0, get_bin_path=str)
    found.run_command = lambda command: found.commands.append(command) or (found.status, "", "")
    return found


@pytest.mark.parametrize(
    ("rules", "product", "permissive", "active", "refused"),
    [
        (EARLY + LIBRARIES + PROGRAMS, OPENBAO, 0, True, True),
        (EARLY + LIBRARIES + PROGRAMS, OPENBAO, 1, True, False),
        (EARLY + LIBRARIES + PROGRAMS, OPENBAO, 0, False, False),
        (EARLY + OURS + LIBRARIES + PROGRAMS, HOLDFAST, 0, True, False),
        (LIBRARIES + OURS + PROGRAMS, HOLDFAST, 0, True, True),
        (LIBRARIES + OURS + PROGRAMS, OPENBAO, 0, True, False),
        (PROGRAMS + OURS, OPENBAO, 0, True, True),
        (f"# {OURS}{PROGRAMS}", OPENBAO, 0, True, True),
        (OURS.replace("server/", "server2/") + PROGRAMS, OPENBAO, 0, True, True),
        (OURS.replace("/opt/server/", "/srv/,/opt/") + PROGRAMS, OPENBAO, 0, True, False),
        ("", OPENBAO, 0, True, True),
    ],
)
def test_fapolicyd_must_allow_the_prefix(module, tmp_path, rules, product, permissive, active, refused):
    (tmp_path / "fapolicyd.conf").write_text(f"permissive = {permissive}\n")
    (tmp_path / "compiled.rules").write_text(rules)
    module.status = 0 if active else 3
    with pytest.raises(Refused, match=OURS.strip()) if refused else contextlib.nullcontext():
        hardening.check_fapolicyd(module, product, "/opt/server")


def test_labels_are_restored_only_with_selinux(module, tmp_path):
    paths = [str(tmp_path), str(tmp_path / "missing")]
    hardening.restore_labels(module, paths)
    (tmp_path / "enforce").write_text("0")
    hardening.restore_labels(module, paths)
    assert module.commands == [["restorecon", "-R", str(tmp_path)]]


def test_fips_mode_and_unusual_audit_logs_get_warnings(module, tmp_path):
    directories = ["/var/log/audit-of-bao", "/var/logs"]
    (tmp_path / "fips").write_text("0\n")
    assert hardening.warnings(HOLDFAST, directories) == []
    for name in ("fips", "enforce"):
        (tmp_path / name).write_text("1\n")
    fips, audit = hardening.warnings(HOLDFAST, directories)
    assert "FIPS mode" in fips
    assert "in /var/logs." in audit
