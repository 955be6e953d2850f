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
# The hashes of released versions. Change one only if all servers are meant to restart.
RECORDED = [
    ({}, "83d70dd021567fe851fd47b76ba17cdbfff22c2d1f461b4db27edb760bb92b61-4f53cda1"),
    ({"service_manager": "process"}, "22bcb4491efe0104124ea99d71b7444162e6fd5a25aa9a063280e1cd4cc3b329-4f53cda1"),
    (
        {"_given": {**GIVEN, "tls": False, "ca": False}},
        "8866c3bef11c55e5afc8080c1d5ff3bf05308409aa32299419749c34c39d05df-4f53cda1",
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
        "4a01f1aea0ccb33b9eb3a5111b5e04162b906451fe36010722aad0f12c1de50d-4f53cda1",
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
        "4a6306a4811b626ea5806897c3e502f08139db38cc2fd1cd753094550f2947dc-4f53cda1",
    ),
    (
        {
            "non_voter": True,
            "retry_join": [{"leader_api_addr": "https://n2:8200"}],
            "service_environment": {"A": "b"},
            "_given": {**GIVEN, "extras": ["mdns"]},
        },
        "152dfb4b73febf7eed06e89d45fa03c5813dd8d77a6d51067ebdb84c5b87756d-24755fd6",
    ),
    (
        {
            "storage": "postgresql",
            "postgresql_url": "postgres://u:p@h/n",
            "ha_storage_settings": {"performance_multiplier": 2},
        },
        "27e8509d556a681ff81e2f998ab169ae600a115a6a1d551d3deb75afd5f5b77f-4f53cda1",
    ),
]


@pytest.mark.parametrize(("given", "recorded"), RECORDED)
def test_the_hash_matches_released_versions(given: dict[str, t.Any], recorded: str) -> None:
    wish = {
        "cluster_name": "production",
        "service_manager": "systemd",
        "python": sys.executable,
        "_given": GIVEN,
        **given,
    }
    host = types.SimpleNamespace(params=options(**wish), run_command=lambda _command: (0, PYTHON, ""))
    instance = Instance(t.cast(t.Any, host), dry=True)
    start = Wanted.of(instance, Node(instance).version.home).start
    assert start.digest == recorded
