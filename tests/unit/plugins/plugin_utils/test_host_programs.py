# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the programs that are packed for the hosts, which have no Ansible."""

from __future__ import annotations

import io
import re
import zipfile

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._host_programs import pack


@pytest.mark.parametrize("modules", [("_drill.host", "_drill.inside"), ("_backup.job",)])
def test_a_packed_program_does_not_import_ansible(modules: tuple[str, ...]) -> None:
    with zipfile.ZipFile(io.BytesIO(pack(*modules))) as program:
        assert not [name for name in program.namelist() if re.search(rb"(?m)^(from|import) ansible\b", program.read(name))]
