# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a change between OpenBao 2.6 in BAO_BIN_OLDER and a later one in BAO_BIN while no server leads."""

from __future__ import annotations

import os
import pathlib

import pytest
from framework.products import IS_OPENBAO, LIVE

from tools.gates.parts import version_of
from tools.live_server import release
from tools.local_cluster import LocalCluster

OLDER = os.environ.get("BAO_BIN_OLDER", "")

pytestmark = pytest.mark.gate


def test_a_stopped_server_changes_its_version_only_if_it_cannot_lead(tmp_path: pathlib.Path) -> None:
    if not (IS_OPENBAO and OLDER and "2.6." in version_of(OLDER)):
        pytest.skip("BAO_BIN_OLDER must name OpenBao 2.6, which cannot lead with the data of the one in BAO_BIN")
    cluster = LocalCluster(tmp_path)
    cluster.use_hosts("n1")
    releases = {program: str(release(program, tmp_path)) for program in (OLDER, LIVE)}

    def build(program: str, *arguments: str, fails: bool = False) -> None:
        cluster.variables = {"holdfast_release": releases[program], "holdfast_wait_timeout": 30}
        cluster.play("build", *arguments, fails=fails)

    def leads_with(program: str) -> bool:
        return cluster.get("sys/seal-status")["version"] in version_of(program) and cluster.leader() == "n1"

    try:
        build(OLDER)
        cluster.stop("n1")
        build(LIVE)
        assert leads_with(OLDER)
        build(LIVE)
        assert leads_with(LIVE)

        cluster.stop("n1")
        build(OLDER, fails=True)
        assert leads_with(LIVE)

        cluster.stop("n1")
        build(OLDER, "-e", "holdfast_override=older_version", fails=True)
        assert not cluster.get("sys/leader").get("is_self")
        build(LIVE)
        assert leads_with(LIVE)
    finally:
        cluster.stop_all()
