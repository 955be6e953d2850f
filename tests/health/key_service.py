# SPDX-License-Identifier: GPL-3.0-or-later
"""The key service of the transit seal: a real server at the controller's address in the lab."""

from __future__ import annotations

import pathlib
import shutil

from framework.single_server import Api, SingleServer
from hosts.lab import NETWORK

KEY = "transit/keys/unseal"
POLICY = """
path "transit/encrypt/unseal" { capabilities = ["update"] }
path "transit/decrypt/unseal" { capabilities = ["update"] }
"""


class KeyService:
    """A running key service, which ends with the lab. `seal` has the settings of a seal that uses it."""

    def __init__(self, program: str, home: pathlib.Path) -> None:
        server = SingleServer(program, home)
        address = f"{NETWORK}1:{server.port}"
        server.url = f"http://{address}"
        server.configuration["listener"]["tcp"]["address"] = address
        server.__enter__()
        server.call("sys/mounts/transit", type="transit")
        server.call(KEY, type="aes256-gcm96")
        server.call("sys/policies/acl/unseal", policy=POLICY)
        token = server.call("auth/token/create", policies=["unseal"], period="768h")["auth"]["client_token"]
        self.seal = {"address": server.url, "token": token, "mount_path": "transit", "key_name": "unseal"}
        self.server = server
        server.stop()
        shutil.copytree(home / "data", home / "saved")
        self.reset()

    def reset(self) -> None:
        """Restart the service with its first key and token."""
        self.server.wipe()
        shutil.copytree(self.server.home / "saved", self.server.home / "data", dirs_exist_ok=True)
        self.server.start()
        self.server.unseal(self.server.shares())

    def works(self) -> bool:
        """Return whether the seal's token can use its key."""
        client = Api(self.server.url, self.seal["token"])
        try:
            return client.request("POST", "transit/encrypt/unseal", {"plaintext": "AA=="}).ok
        except OSError:
            return False
