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
    tidy(params, {})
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
        tidy({"peers": ["https://a", " "]}, {})


@pytest.mark.parametrize(
    ("name", "option", "value", "expected"),
    [
        ("leader_api_addr", {"type": "str"}, "https://a:8200\n", "https://a:8200"),
        ("node_id", {}, " n1\r\n", "n1"),
        ("ca_cert", {"type": "path"}, " ~/ca.pem\n", os.path.expanduser("~/ca.pem")),
        ("node_id", {}, " ", " "),
        ("node_id", {}, "n1 ", "n1 "),
        ("cluster_name", {}, "production ", "production "),
        ("instance", {}, "blue ", "blue "),
        ("common_name", {}, "Our CA\n", "Our CA\n"),
        ("postgresql_table", {}, "secrets\n", "secrets\n"),
        ("table", {}, "secrets\n", "secrets\n"),
        ("hash_key", {"no_log": True}, " secret\n", " secret\n"),
        ("hcl", {}, "ui = true\n", "ui = true\n"),
        ("policy", {}, 'path "a" {}\n', 'path "a" {}\n'),
        ("leader_ca_cert", {}, "two\nlines\n", "two\nlines\n"),
        ("log_command", {}, "echo \\ ", "echo \\ "),
        ("seal", {"type": "json"}, "{} ", "{} "),
    ],
)
def test_a_single_value_is_stripped_unless_its_whitespace_may_matter(name, option, value, expected) -> None:
    params = {name: value}
    tidy(params, {name: option})
    assert params == {name: expected}


def test_an_existing_path_keeps_its_whitespace(tmp_path) -> None:
    (tmp_path / "keys ").touch()
    params = {"path": f"{tmp_path}/keys "}
    tidy(params, {"path": {"type": "path"}})
    assert params == {"path": f"{tmp_path}/keys "}


def test_a_url_loses_its_final_slash() -> None:
    params = {"url": "https://a:8200/ ", "peers": ["https://b/vault//", "https://"], "path": "a/"}
    tidy(params, {name: {} for name in params})
    assert params == {"url": "https://a:8200", "peers": ["https://b/vault", "https://"], "path": "a/"}
