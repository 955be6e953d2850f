# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the error for an inventory that replaces all hosts at once."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._base.symptoms import HAS_KEYS
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import (
    URLS,
    run_inputs,
    step,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import named

ERROR = "no server is initialised, and init.json holds unseal keys already"


@pytest.mark.parametrize("playbook", ["build", "grow", "shrink"])
@pytest.mark.parametrize(
    ("leader_urls", "message"),
    [
        (URLS[2:], "^The cluster runs on n3,.*grow first, then retire"),
        ([], f"^{ERROR}.*grow first, then retire"),
        (URLS[:1], f"^{ERROR}$"),
    ],
)
def test_the_error_says_to_grow_first(playbook, leader_urls, message):
    def run_module(module, **options):
        if named(module, options)[0] != "statuses":
            raise RaftError(ERROR, HAS_KEYS)
        return [Node(url, initialized=True, is_leader=True) for url in leader_urls]

    with pytest.raises(RaftError, match=message):
        step(playbook, "plan")(run_inputs(playbook, groups={"holdfast_retired": ["n3"]}), run_module, {})
