# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import os

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._base.lists import tidy


def test_insignificant_whitespace_is_stripped() -> None:
    params = {
        "node_ids": ["n1", " n2"],
        "pgp_key_files": ["/a", " ~/b"],
        "shares_command": ["sh", "-c", " cat  x", ""],
        "shares": ["abc ", ""],
        "servers": [{"host": "a"}],
        "path": " a",
        "peers": None,
    }
    tidy(params)
    assert params == {
        "node_ids": ["n1", "n2"],
        "pgp_key_files": ["/a", os.path.expanduser("~/b")],
        "shares_command": ["sh", "-c", " cat  x", ""],
        "shares": ["abc", ""],
        "servers": [{"host": "a"}],
        "path": " a",
        "peers": None,
    }


def test_an_empty_element_is_refused() -> None:
    with pytest.raises(RaftError, match="a peer in peers is empty"):
        tidy({"peers": ["https://a", " "]})
