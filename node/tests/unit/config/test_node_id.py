# SPDX-License-Identifier: Apache-2.0
"""Tests that the node ID is validated when the configuration is loaded, before sys/init."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from holdfast.storage.directory import node_id_of
from holdfast.storage.registry.raft import RaftConfig
from holdfast.storage.types import StorageError

from .conftest import load, refusal


def configuration(node_id: str) -> str:
    storage = {"raft": {"path": "/data", "node_id": node_id}}
    return json.dumps({"storage": storage, "listener": {"tcp": {"address": "127.0.0.1:1", "tls_disable": True}}})


@pytest.mark.parametrize("node_id", ["model-vault/0", "vault_1 (rack 7)", "é" * 127, "-", "a\u200db"])
def test_valid_node_ids_are_accepted(tmp_path: Path, node_id: str) -> None:
    storage = load(tmp_path, configuration(node_id), "a.json").storage
    assert isinstance(storage, RaftConfig)
    assert storage.node_id == node_id


@pytest.mark.parametrize("node_id", [" ", "a\nb", "a\x7f", "a\0", "é" * 128, "\ud800"])
def test_invalid_node_ids_are_refused(tmp_path: Path, node_id: str) -> None:
    assert "node_id: the id of a server must be a string of 1 to 255 bytes" in refusal(
        tmp_path, configuration(node_id), "a.json"
    )
    (tmp_path / "node-id").write_text(f"a{node_id}\x01b", "utf-8", "surrogatepass")
    with pytest.raises(StorageError, match=r"must be a string|is not text"):
        node_id_of(tmp_path, "")
