# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of parsing and comparing audit device definitions."""

from __future__ import annotations

import contextlib
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._audit import Device, check_unchanged, devices_in
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError

FILE = {"type": "file", "options": {"file_path": "/var/log/vault-audit/requests.log", "log_raw": True}}


def test_a_device_is_converted_to_an_api_request() -> None:
    (device,) = devices_in([FILE])
    assert device == Device("file", "file", "", {"file_path": "/var/log/vault-audit/requests.log", "log_raw": "true"})
    assert device.directory == "/var/log/vault-audit"
    (named,) = devices_in([{"type": "file", "path": "to-stdout/", "description": "all", "options": {"file_path": "/dev/stdout"}}])
    assert (named.path, named.directory) == ("to-stdout", "")
    assert named.request() == {"type": "file", "description": "all", "options": {"file_path": "/dev/stdout"}}


@pytest.mark.parametrize(
    ("known", "like"),
    [
        ({"type": "file", "options": {"file_path": "/var/log/vault-audit/requests.log", "log_raw": "true", "mode": "0600"}}, True),
        ({"type": "file", "options": {"file_path": "/elsewhere", "log_raw": "true"}}, False),
        ({"type": "syslog", "options": None}, False),
    ],
)
def test_a_device_is_compared_with_an_existing_one(known: dict[str, t.Any], like: bool) -> None:
    assert devices_in([FILE])[0].is_like(known) is like


@pytest.mark.parametrize(
    ("given", "text"),
    [
        ({"type": "file"}, "must be a list"),
        (["file"], "is a dictionary with a type"),
        ([{"options": {}}], "is a dictionary with a type"),
        ([{"type": "file", "file_path": "secret"}], "has no key file_path: device settings belong under options"),
        ([{"type": "http", "options": {"headers": {"Authorization": "secret"}}}], "must be a dictionary of strings"),
        ([{"type": "file", "options": {"mode": 0o640}}], "must be a string, such as '0640'"),
        ([FILE, FILE], "two audit devices have the path file"),
        ([{"type": "file", "options": {"file_path": "/var/log/my secret/audit"}}], "a character that is special to systemd"),
    ],
)
def test_invalid_devices_are_refused(given: t.Any, text: str) -> None:
    with pytest.raises(RaftError, match=text) as refused:
        devices_in(given)
    assert "secret" not in str(refused.value)


@pytest.mark.parametrize(
    ("change", "on_vault", "on_openbao"),
    [
        ({}, False, False),
        ({"path": "other", "options": {"file_path": "/b"}}, False, False),
        ({"options": {"file_path": "/b", "mode": "0640"}}, True, True),
        ({"type": "syslog"}, True, True),
        ({"options": {"file_path": "/a"}}, False, True),
        ({"description": "new"}, False, True),
    ],
)
def test_a_changed_device_is_refused(change: dict[str, object], on_vault: bool, on_openbao: bool) -> None:
    enabled = {"type": "file", "description": "", "options": {"file_path": "/a", "mode": "0640"}}
    wanted = devices_in([{**enabled, "path": "file", **change}])
    for exactly, refused in ((False, on_vault), (True, on_openbao)):
        with pytest.raises(RaftError, match="another path") if refused else contextlib.nullcontext():
            check_unchanged(wanted, {"file/": enabled}, exactly)
