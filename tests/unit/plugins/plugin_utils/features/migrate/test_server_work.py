# SPDX-License-Identifier: GPL-3.0-or-later
"""A table of the contents that keep a migration from replacing a cluster's data."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate import server_work
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import failing
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import StepFunction

EMPTY = {
    "sys/mounts": {"sys/": {"type": "system"}, "holdfast/": {"type": "kv"}},
    "sys/auth": {"token/": {"type": "token"}},
    "sys/policies/acl": {"keys": ["root", "default", "holdfast-members"]},
}


def contents_of(lab, path, response):
    cluster = lab.cluster("n1")
    responses = {name: (200, {"data": data}) for name, data in EMPTY.items()}
    lab.nodes["n1"].responses = {**responses, path: response}
    return run_module(StepFunction(server_work.read_new_cluster), lab.params(cluster)).contents


@pytest.mark.parametrize(
    ("path", "data", "contents"),
    [
        ("sys/mounts", {}, []),
        ("sys/mounts", {"holdfast-apps/": {"type": "kv"}}, ["holdfast-apps/"]),
        ("sys/auth", {"people/": {"type": "userpass"}}, ["auth/people/"]),
        ("sys/policies/acl", {"keys": ["root", "apps"]}, ["policy apps"]),
    ],
)
def test_everything_that_an_operator_has_made_is_named(lab, path, data, contents):
    assert contents_of(lab, path, (200, {"data": {**EMPTY[path], **data}})) == contents


@pytest.mark.parametrize("path", EMPTY)
def test_a_list_that_cannot_be_read_is_not_empty(lab, path):
    with failing(path):
        contents_of(lab, path, (403, ["permission denied"]))
