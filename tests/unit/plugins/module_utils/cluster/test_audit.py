# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of parsing and comparing audit device definitions."""

from __future__ import annotations

import contextlib
import typing as t

import pytest
import yaml

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.audit import (
    Device,
    check_unchanged,
    clash,
    devices_in,
    entry,
    openbao_error,
)

FILE = {"type": "file", "options": {"file_path": "/var/log/vault-audit/requests.log", "log_raw": True}}


def test_a_device_is_converted_to_an_api_request() -> None:
    (device,) = devices_in([FILE])
    assert device == Device("file", "file", "", {"file_path": "/var/log/vault-audit/requests.log", "log_raw": "true"})
    assert device.directory == "/var/log/vault-audit"
    (named,) = devices_in(
        [{"type": "file", "path": "to-stdout/", "description": "all", "options": {"file_path": "/dev/stdout"}}]
    )
    assert (named.path, named.directory) == ("to-stdout", "")
    assert named.request() == {"type": "file", "description": "all", "options": {"file_path": "/dev/stdout"}}


@pytest.mark.parametrize(
    ("known", "like"),
    [
        (
            {
                "type": "file",
                "options": {"file_path": "/var/log/vault-audit/requests.log", "log_raw": "true", "mode": "0600"},
            },
            True,
        ),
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
        ([{**FILE, "declare": "no"}], "declare must be true or false"),
        ([FILE, FILE], "two audit devices have the path file"),
        (
            [{"type": "file", "options": {"file_path": "/var/log/my secret/audit"}}],
            "a character that is special to systemd",
        ),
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
    with pytest.raises(RaftError, match="another path") if on_vault else contextlib.nullcontext():
        check_unchanged(wanted, {"file/": enabled})
    assert ("another path" in clash(wanted[0], {"file/": enabled}, ["file/"])) is on_openbao


@pytest.mark.parametrize(
    ("device", "text"),
    [
        (FILE, ""),
        ({"type": "file", "options": {"path": "/a", "mode": "0000", "hmac_accessor": "F"}}, ""),
        ({"type": "syslog"}, ""),
        ({"type": "socket", "options": {"address": "a:1", "write_timeout": "1m30s"}}, ""),
        ({"type": "http", "options": {"uri": "https://a", "headers": '{"A": ["secret"]}'}}, ""),
        ({**FILE, "path": "/"}, "more than slashes"),
        ({"type": "kafka"}, "one of the types file, http, socket, syslog"),
        ({"type": "file"}, "needs the option file_path"),
        ({"type": "socket"}, "needs the option address"),
        ({"type": "http"}, "needs the option uri"),
        ({"type": "syslog", "options": {"format": "jsonx"}}, "format of the audit device syslog/ must be json"),
        ({"type": "syslog", "options": {"log_raw": "yes"}}, "must be true or false"),
        ({"type": "file", "options": {"file_path": "/a", "mode": "rw"}}, "must be an octal number"),
        ({"type": "socket", "options": {"address": "a:1", "write_timeout": "soon"}}, "must be a duration"),
        ({"type": "http", "options": {"uri": "https://a", "headers": '{"A": "secret"}'}}, "a list for each header"),
    ],
)
def test_a_device_that_openbao_cannot_set_up_is_found(device, text):
    found = openbao_error(Device.of(device))
    assert text in found if text else not found
    assert "secret" not in found


def test_the_suggested_entry_describes_the_device_without_its_secrets():
    known = {"type": "file", "description": "for: all", "options": {"file_path": "/a", "mode": "0640"}}
    device = Device.of(yaml.safe_load(entry("log/", known, declare=False)))
    assert (device.path, device.is_same(known), device.declare) == ("log", True, False)
    assert (
        entry("http/", {"type": "http", "options": {"uri": "https://secret@a"}})
        == "{type: http, path: http, options: {uri: …}}"
    )
