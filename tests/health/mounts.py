# SPDX-License-Identifier: GPL-3.0-or-later
"""The cluster's mounts, and a client that uses them and remembers what it has stored."""

from __future__ import annotations

import base64
import uuid

from .cluster import Cluster, require
from .server import Server

PLAINTEXT = base64.b64encode(b"a secret").decode()
PASSWORD = "a password for tests"


class Mounts:
    """A client of new kv, transit, pki and userpass mounts. Its methods raise an OSError if a request fails."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.acknowledged_keys: set[str] = set()
        leader = require("there is a leader", cluster.leader)
        cluster.write(leader, "sys/mounts/notes", type="kv")
        cluster.write(leader, "sys/mounts/transit", type="transit")
        cluster.write(leader, "transit/keys/app")
        cluster.write(leader, "sys/mounts/pki", type="pki", config={"max_lease_ttl": "87600h"})
        cluster.write(leader, "pki/root/generate/internal", common_name="Test CA", key_type="ec", ttl="87600h")
        cluster.write(leader, "pki/roles/web", allow_any_name=True, key_type="ec", ttl="1h")
        cluster.write(leader, "sys/auth/userpass", type="userpass")
        cluster.write(leader, "auth/userpass/users/ann", password=PASSWORD)
        self._ciphertext = cluster.write(leader, "transit/encrypt/app", plaintext=PLAINTEXT)["data"]["ciphertext"]

    def store(self, server: Server) -> bool:
        """Write a new key through this server."""
        key = uuid.uuid4().hex
        self._cluster.write(server, f"notes/{key}", value=key)
        self.acknowledged_keys.add(key)
        return True

    def use_all(self, server: Server) -> bool:
        """Use each mount through this server, and return whether all results are right."""
        self.store(server)
        issued = self._cluster.write(server, "pki/issue/web", common_name="web.example.com")
        login = self._cluster.write(server, "auth/userpass/login/ann", password=PASSWORD)
        return bool(self._decrypts(server) and issued["data"]["certificate"] and login["auth"]["client_token"])

    def has_all_data(self, server: Server) -> bool:
        """Return whether the transit key and all acknowledged writes still exist."""
        for key in self.acknowledged_keys:
            if self._cluster.read(server, f"notes/{key}")["data"] != {"value": key}:
                return False
        return self._decrypts(server)

    def _decrypts(self, server: Server) -> bool:
        response = self._cluster.write(server, "transit/decrypt/app", ciphertext=self._ciphertext)
        return response["data"]["plaintext"] == PLAINTEXT
