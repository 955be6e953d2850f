# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of the S3 server that other tests use."""

from __future__ import annotations

import pathlib

import live_server
import pytest
import s3_server
from drills import needs_bwrap
from local_cluster import free_base
from scheduled import needs_rclone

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
