# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of reading audit blocks, and of checking new ones on their host."""

from __future__ import annotations

import json
import os
import socket

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import OPENBAO
from ansible_collections.holdfast.raft.plugins.module_utils._host.checks import audit
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import rendering
from ansible_collections.holdfast.raft.tests.unit.plugins.module_utils.host.test_host_config import options

LOG = {"type": "file", "description": "", "options": {"file_path": "/log/a"}}
PREFIXED = {"type": "file", "options": {"file_path": "stdout", "prefix": "a"}}


def rendered(*devices):
    return rendering.protected(options(audit=list(devices)), OPENBAO)


def error(*devices, new=True, unit=False, **given):
    return audit.block_error(
        options(audit=list(devices), **given), audit.added("", rendered(*devices)) if new else [], unit
    )


@pytest.mark.parametrize(
    "text",
    [
        rendered({**LOG, "path": "log"}),
        'ui = true\n# audit "file" "old" {}\naudit "file" "log/" {\n options {\n file_path = "/log/a"\n }\n}',
        'audit {\n type = "file"\n path = "log"\n options = { file_path = "/log/a" }\n}',
        json.dumps({"audit": {"file": {"log": {"options": {"file_path": "/log/a"}}}}}),
        json.dumps({"audit": [{"file": [{"log": [{"options": [{"file_path": "/log/a"}]}]}]}]}),
    ],
)
def test_blocks_are_read_in_every_form(text):
    assert audit.declared(text) == {"log/": {**LOG, "local": False}}


def test_only_new_and_changed_blocks_count_as_added():
    same, changed = {**LOG, "path": "same"}, {**LOG, "description": "new"}
    assert audit.added(rendered(same, LOG), rendered(same, changed, {**LOG, "path": "new"})) == ["file/", "new/"]


def test_an_undeclared_device_gets_its_directory_but_no_block():
    device = {"type": "file", "options": {"file_path": "/log/a"}, "declare": False}
    assert (rendered(device), rendering.audit_directories(options(audit=[device]))) == ("", ["/log"])


@pytest.mark.parametrize(
    ("devices", "given", "text"),
    [
        ([LOG], {"unit": True}, ""),
        ([{"type": "file", "options": {"file_path": "audit.log"}}], {"unit": True}, "use an absolute path"),
        ([{"type": "file", "options": {"file_path": "/dev/stdout"}}], {"unit": True}, "or the word stdout"),
        ([{"type": "file", "options": {"path": "/home/a/audit.log"}}], {"unit": True}, "is hidden from the server"),
        ([PREFIXED], {}, "needs allow_audit_log_prefixing"),
        ([PREFIXED], {"settings": {"allow_audit_log_prefixing": True}}, ""),
        ([PREFIXED], {"hcl": "allow_audit_log_prefixing = true"}, ""),
        ([LOG, {**LOG, "path": "file/second"}], {}, "file/ and file/second/ overlap"),
        ([{"type": "file"}], {}, "needs the option file_path"),
        (
            [{"type": "file", "options": {"file_path": "/nonexistent/a", "mode": "0000"}}],
            {},
            "does not create /nonexistent/a",
        ),
    ],
)
def test_a_block_with_which_openbao_cannot_lead_is_found(devices, given, text):
    found = error(*devices, **given)
    assert text in found if text else not found


@pytest.mark.parametrize("kind", ["socket", "http"])
def test_the_receiver_of_a_new_device_must_accept_connections(kind):
    with socket.socket() as receiver:
        receiver.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{receiver.getsockname()[1]}"
        device = {
            "type": kind,
            "options": {"address": address} if kind == "socket" else {"uri": f"http://{address}/log"},
        }
        assert "accepts no connection from this host" in error(device)
        assert not error(device, new=False)
        assert not error({**device, "options": {**device["options"], "skip_test": True}})
        receiver.listen()
        assert not error(device)


def test_a_syslog_device_needs_a_syslog_service(monkeypatch, tmp_path):
    monkeypatch.setattr(audit, "SYSLOG", (str(tmp_path / "log"),))
    assert "needs a syslog service" in error({"type": "syslog"})
    (tmp_path / "log").touch()
    assert not error({"type": "syslog"})


def test_a_new_log_is_tried_before_the_restart(tmp_path):
    assert "(Is a directory)" in error({"type": "file", "options": {"file_path": str(tmp_path)}}, create_user=False)
    assert not error({"type": "file", "options": {"file_path": f"{tmp_path}/a"}}, create_user=False)


def test_a_device_that_is_about_to_arrive_is_tried_as_the_running_server(tmp_path):
    devices = {"file/": {"type": "file", "options": {"file_path": f"{tmp_path}/log/a"}, "entry": "{type: file}"}}
    (found,) = audit.arrival_errors(devices, os.getpid(), "openbao")
    assert [
        text
        for text in ("No such file", f"ReadWritePaths={tmp_path}/log ", "holdfast_audit: {type: file}")
        if text not in found
    ] == []
    assert "ReadWritePaths" not in audit.arrival_errors(devices, os.getpid(), "")[0]
    assert "not running" in audit.arrival_errors(devices, 0, "")[0]
    (tmp_path / "log").mkdir()
    assert audit.arrival_errors(devices, os.getpid(), "openbao") == []
