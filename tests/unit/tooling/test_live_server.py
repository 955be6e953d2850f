# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the release files that are made from BAO_BIN and BAO_BIN_OLDER."""

from __future__ import annotations

import zipfile

import pytest

from tools import live_server


@pytest.mark.parametrize(("product", "name"), [("OpenBao", "bao"), ("Vault", "vault")])
def test_a_renamed_binary_is_packed_under_its_official_name(tmp_path, product, name):
    program = tmp_path / "older"
    program.write_text(f"#!/bin/sh\necho '{product} v2.5.5, built today'\n")
    program.chmod(0o755)
    release = live_server.release(str(program), tmp_path)
    assert release.name.startswith(f"{name}_2.5.5_linux_")
    with zipfile.ZipFile(release) as packed:
        assert packed.namelist() == [name]
