# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that ask a real program for its types, and a real server for its mounts."""

from __future__ import annotations

import os

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.mounts import Mount, MountSurvey
from ansible_collections.holdfast.raft.plugins.module_utils._features.upgrade import types
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.plugins import PluginSetup
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.settings import Settings
from ansible_collections.holdfast.raft.plugins.module_utils._http.host_client import Api

pytestmark = pytest.mark.slow


def check(program, mounts):
    types.check(Settings.of_files(str(program), [], {}), PluginSetup(), mounts, "/proc/self", "The program")


def test_only_the_mounts_of_a_missing_type_are_refused(server):
    server.call("sys/auth/people", type="oidc")
    server.call("sys/mounts/keys", type="transit")
    api = Api(server.url, server.token)
    survey = MountSurvey(lambda path: api.request("GET", path).get("data", {}))
    survey.take()
    assert survey.mounts == [Mount("keys/", "secret", "transit"), Mount("auth/people/", "auth", "oidc")]

    missing = [Mount("auth/a/", "auth", "gone"), Mount("team/auth/b/", "auth", "gone")]
    message = f"cannot serve auth/a/, team/auth/b/, because the auth type gone {types.NOT_FOUND}. The server"
    with pytest.raises(Refused, match=message):
        check(os.environ.get("BAO_BIN") or server.program, [*survey.mounts, *missing])


@pytest.mark.parametrize("program", ["/bin/false", "/missing"])
def test_a_program_that_cannot_be_asked_is_refused(program):
    with pytest.raises(Refused, match="could not be asked"):
        check(program, [Mount("keys/", "secret", "transit")])
