# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that secrets in files without a name stay in memory, with any build of Python."""

from __future__ import annotations

import os
import pathlib
import sys

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.memory_file import memory_file
from ansible_collections.holdfast.raft.plugins.module_utils._http.tls import unnamed_file

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has files in memory")


def test_a_private_key_stays_in_memory(monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    with unnamed_file("a private key") as path:
        assert os.readlink(path).startswith("/memfd:")
        assert pathlib.Path(path).read_text() == "a private key"


def test_other_programs_do_not_inherit_the_file():
    with memory_file() as stream:
        assert not os.get_inheritable(stream.fileno())
