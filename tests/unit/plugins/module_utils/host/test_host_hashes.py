# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the configuration hash is stable.

A different hash for the same options would restart every deployed server.
"""

from __future__ import annotations

import json
import sys
import types
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._host.node.instance import Instance
from ansible_collections.holdfast.raft.plugins.module_utils._host.node.lifecycle import Node
from ansible_collections.holdfast.raft.plugins.module_utils._host.node.wanted import Wanted
from ansible_collections.holdfast.raft.tests.unit.plugins.module_utils.host.test_host_config import options

GIVEN = {"version": "0.1.0-1f2e3d4c", "extras": [], "path": "", "tls": True, "ca": True}
PYTHON = json.dumps({"version": [3, 11, 2], "soabi": "cpython-311-x86_64-linux-gnu", "target": "", "places": []})
# The hashes of released versions, except that a systemd unit also forbids swap.
# Change one only if all servers are meant to restart.
RECORDED = [
    ({}, "b959f683fe581fad85fc52fb32a05e50cc8a92fcb75b2dd322b0fb6a01289c52-4f53cda1"),
    ({"service_manager": "process"}, "22bcb4491efe0104124ea99d71b7444162e6fd5a25aa9a063280e1cd4cc3b329-4f53cda1"),
    (
        {"_given": {**GIVEN, "tls": False, "ca": False}},
        "107e4e2a785d6ffd1cb644b06568141ba959d1711780dda26a3e7e8e59afb061-4f53cda1",
    ),
    (
        {
            "instance": "b",
            "config_dir": "/srv/etc",
            "data_dir": "/srv/lib/",
            "prefix": "/srv/opt/",
            "user": "vault",
            "group": "secrets",
        },
        "225788bbccba6d63f756e457413bdf44d2bdcd798c9ef81cc0b0043fe8a5e77b-4f53cda1",
    ),
    (
        {
            "settings": {"telemetry": {"prometheus_retention_time": "1h"}, "max_lease_ttl": "2h"},
            "listener_settings": {
                "x_forwarded_for_hop_skips": 1,
                "custom_response_headers": {"default": {"X-A": ["b"]}},
            },
            "storage_settings": {"performance_multiplier": 2},
            "log_format": "standard",
            "tls_min_version": "tls12",
        },
        "8d45d2caf89a123a8376edbb0344020dc104e77b004bc8c85a0b4777143358ba-4f53cda1",
    ),
    (
        {
            "non_voter": True,
            "retry_join": [{"leader_api_addr": "https://n2:8200"}],
            "service_environment": {"A": "b"},
            "_given": {**GIVEN, "extras": ["mdns"]},
        },
        "1c0ac073329b94df206a521e8da04e06e266345767a6a508b47099d60805073a-24755fd6",
    ),
    (
        {
            "storage": "postgresql",
            "postgresql_url": "postgres://u:p@h/n",
            "ha_storage_settings": {"performance_multiplier": 2},
        },
        "a13d5fb7865fada474605bb43f8ff3066660bd50181b14b5cf456ae3a70ef534-4f53cda1",
    ),
]


@pytest.mark.parametrize(("given", "recorded"), RECORDED)
def test_the_hash_matches_released_versions(
    given: dict[str, t.Any], recorded: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    wish = {
        "cluster_name": "production",
        "service_manager": "systemd",
        "python": sys.executable,
        "_given": GIVEN,
        **given,
    }
    monkeypatch.setattr(sys, "executable", "the module's own Python")  # The server's is that of the recording.
    host = types.SimpleNamespace(params=options(**wish), run_command=lambda _command: (0, PYTHON, ""))
    instance = Instance(t.cast(t.Any, host), dry=True)
    start = Wanted.of(instance, Node(instance).version.home).start
    assert start.digest == recorded
