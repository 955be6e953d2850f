# SPDX-License-Identifier: GPL-3.0-or-later
"""A pytest plugin that points hvac's tests at CLIENTS_ADDRESS with CLIENTS_TOKEN instead of starting a server."""

from __future__ import annotations

import os

import hvac
from tests.utils.server_manager import ServerManager


def start(manager: ServerManager) -> None:
    manager.root_token = os.environ["CLIENTS_TOKEN"]
    manager.client = hvac.Client(url=os.environ["CLIENTS_ADDRESS"], token=manager.root_token, allow_redirects=False)


ServerManager.start = start
ServerManager.initialize = ServerManager.unseal = lambda manager: None
