# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs of recover_secrets without Ansible, in which one real server stands for both the snapshot and the cluster."""

from __future__ import annotations

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import Cluster
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets import report, transfer
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.extract import Extractor
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.live import LiveCluster
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.names import Wanted
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.recovery import Recovery
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Settings
from ansible_collections.holdfast.raft.plugins.module_utils._http.host_client import Api


class Run:
    """The items as they are now, which can be recovered later."""

    def __init__(self, server, items, to=""):
        self.server, self.wanted, key = server, Wanted.parse(items, to), transfer.new_key()
        extractor = Extractor(Api(server.url, server.token))
        self.found = transfer.decrypt(key, transfer.encrypt(key, extractor.parts(self.wanted.targets)))

    def __call__(self, overwrite=False, token="", meanwhile=lambda: None, unfinished=(), live=LiveCluster, check=False):
        settings = Settings(token or self.server.token, user_urls=(self.server.url,))
        recovery = Recovery(live(Cluster([self.server.url], settings)), self.wanted, overwrite)
        recovery.compare(self.found, unfinished)
        recovery.check_permissions()
        meanwhile()
        if not check:
            recovery.write()
        lines = [
            line.strip() for objects in recovery.objects.values() for line in report.item_lines(objects, (), overwrite)
        ]
        assert "value-" not in str(lines)
        return lines
