# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of the S3 server that other tests use."""

from __future__ import annotations

import pathlib

import pytest
from framework import s3_server
from framework.drills import needs_bwrap
from framework.scheduled import needs_rclone

from tools import live_server
from tools.local_cluster import free_base

pytestmark = [pytest.mark.slow, needs_bwrap, needs_rclone]


def test_it_shares_no_sockets_with_servers_in_other_network_namespaces(tmp_path):
    if not (weed := live_server.seaweedfs()):
        pytest.skip("there is no micromamba or conda to install an S3 server")
    port = free_base()

    def sockets():
        return {path: path.stat().st_mtime_ns for path in pathlib.Path("/tmp").glob(f"seaweedfs-*-{port}.sock")}

    before = sockets()
    with s3_server.running(weed, tmp_path, port):
        assert sockets() == before
