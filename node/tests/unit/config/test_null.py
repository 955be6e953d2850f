# SPDX-License-Identifier: Apache-2.0
"""Tests that null in JSON means "not set". Templates write null for an empty variable."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from holdfast.config import build, listener, load_config, unsupported
from holdfast.storage.registry import postgresql, raft

from .conftest import load, refusal

RAFT = {"path": "/data", "node_id": "n1"}
LISTENER = {"address": "127.0.0.1:1", "tls_disable": True}


def configuration(storage: Any, tcp: Any, **top: Any) -> str:
    return json.dumps({"storage": storage, "listener": tcp, **top})


def test_null_means_unset_for_every_key_and_block(tmp_path: Path) -> None:
    plain = load(tmp_path, configuration({"raft": RAFT}, [{"tcp": LISTENER}]), "a.json")
    stanza = dict.fromkeys([*raft.RETRY_JOIN, *raft.RETRY_JOIN_FILES])
    storage = dict.fromkeys([*raft.RAFT, "retry_join", *build._IN_STORAGE, "unknown"]) | RAFT
    tcp = dict.fromkeys(
        [*listener._KEYS, *listener._PROXIES, *unsupported.LISTENER, "custom_response_headers", "telemetry"]
    )
    top = dict.fromkeys([*build.TOP, *unsupported.TOP, "ha_storage", "seal", "audit", "backend", "Seal"])
    full = configuration({"raft": storage, "inmem": None}, [None, {"tcp": tcp | LISTENER}], **top)
    assert load(tmp_path, full, "b.json") == plain
    with_nulls = {"raft": storage | {"retry_join": [None, {"leader_api_addr": "http://a:1"} | dict.fromkeys(stanza)]}}
    assert (
        load(tmp_path, configuration(with_nulls, {"tcp": LISTENER}, seal={"awskms": None}), "c.json").seal == plain.seal
    )


@pytest.mark.parametrize(
    "headers", [None, {"default": None}, {"default": {"X-Mine": None}}, {"200": {"X-Mine": [None]}}]
)
def test_null_response_headers_are_ignored(tmp_path: Path, headers: Any) -> None:
    (found,) = load(
        tmp_path, configuration({"inmem": {}}, {"tcp": LISTENER | {"custom_response_headers": headers}}), "a.json"
    ).listeners
    assert "x-mine" not in str(found.custom_response_headers).lower()


def test_null_for_a_required_setting_is_refused(tmp_path: Path) -> None:
    assert "no storage block" in refusal(tmp_path, configuration({"raft": None}, {"tcp": LISTENER}), "a.json")
    assert "needs a path" in refusal(tmp_path, configuration({"raft": {"path": None}}, {"tcp": LISTENER}), "a.json")


def test_a_later_file_unsets_nothing(tmp_path: Path) -> None:
    directory = tmp_path / "d"
    directory.mkdir()
    (directory / "1.json").write_text(configuration({"inmem": {}}, {"tcp": LISTENER}, log_level="debug"))
    (directory / "2.json").write_text('{"log_level": null, "storage": null, "listener": null}')
    assert load_config(directory, {}).log_level == "debug"


def test_null_in_postgresql_settings_is_accepted(tmp_path: Path) -> None:
    settings = dict.fromkeys([*postgresql._HA, "connection_url"]) | {"connection_url": "postgres://a/b"}
    assert load(tmp_path, configuration({"postgresql": settings}, {"tcp": LISTENER}), "a.json")
