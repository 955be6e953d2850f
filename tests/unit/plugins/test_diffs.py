# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of a module's diff on the controller.

In the folder `modules`, ansible-test hides the controller's packages.
"""

from __future__ import annotations

from ansible.plugins.callback import CallbackBase

from ansible_collections.holdfast.raft.plugins.modules import raft_seal
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab


def test_ansible_can_render_the_diff_of_a_seal(lab: Lab) -> None:
    done = run_module(raft_seal.main, lab.params(lab.cluster("n1", "n2", "n3")), check=True)
    assert '"sealed": {' in CallbackBase()._get_diff(done["diff"])
