# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what is hidden in the message of a server that fails to start."""

from __future__ import annotations

import json
import typing as t
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import private_values
from ansible_collections.holdfast.raft.plugins.module_utils._host.service.managers import Systemd
from ansible_collections.holdfast.raft.tests.unit.plugins.module_utils.host.test_host_config import options

FILE_DEVICE = {"type": "file", "options": {"file_path": "/no/such/requests.log", "format": "json"}}
HTTP_DEVICE = {"type": "http", "options": {"uri": "https://ada:word@logs.test/?key=abc"}}


@pytest.mark.parametrize(
    ("option", "value", "message", "hidden"),
    [
        ("seal", {"transit": {"any": "s.abcdef"}}, 'transit: bad token "s.abcdef"', "s.abcdef"),
        ("seal", {"pkcs11": {"pin": 1234}}, "1234 is wrong", "1234"),
        ("seal", {"transit": {"key_name": "production"}}, "open /srv/production/data", ""),
        ("seal", {"transit": {"mount_path": "transit"}}, 'Error configuring seal "transit"', ""),
        ("seal", {"transit": {"disable_renewal": "false"}}, "sealed: false", ""),
        ("seal", {"transit": {"tls_ca_cert": "/etc/missing.pem"}}, "open /etc/missing.pem", ""),
        ("service_environment", {"KEY": "/wJalrXUt"}, "bad key /wJalrXUt", "/wJalrXUt"),
        ("service_environment", {"KEY": "/wJal/rXUt"}, "bad key /wJal/rXUt", "/wJal/rXUt"),
        ("service_environment", {"GOMAXPROCS": 2}, "exit status 2", ""),
        ("audit", [FILE_DEVICE], "file: no json in /no/such/requests.log", ""),
        ("audit", [HTTP_DEVICE], 'Post "https://ada:***@logs.test/?key=abc"', "logs.test/?key=abc"),
        ("audit", ["no device"], "no device", ""),
    ],
)
def test_only_possible_secrets_are_hidden(option: str, value: t.Any, message: str, hidden: str) -> None:
    given = {**options(cluster_name="production"), option: json.dumps(value)}
    assert private_values.redact(given, message) == (message.replace(hidden, "…") if hidden else message)


def test_the_journal_of_a_failed_start_is_redacted() -> None:
    module = mock.Mock(run_command=lambda command: (1, "bad token s.abcdef" if "journalctl" in command else "", ""))
    service = Systemd(module, mock.Mock(), redact=lambda text: text.replace("s.abcdef", "…"))
    with pytest.raises(RaftError, match=r"its log: bad token …$"):
        service._call("restart", "unit")
