# SPDX-License-Identifier: GPL-3.0-or-later
"""OpenBao's namespaces on a real server."""

from __future__ import annotations

import pytest

from framework.products import OPENBAO_VERSION
from framework.single_server import Api
from framework.waiting import until

NEEDS_OPENBAO = [
    pytest.mark.live,
    pytest.mark.gate,
    pytest.mark.skipif(OPENBAO_VERSION < (2, 6), reason="it needs OpenBao 2.6 or later as BAO_BIN"),
]
SEAL = 'seal "shamir" {\n  shares = 1\n  threshold = 1\n}'


def endpoint(path: str) -> str:
    parent, slash, name = path.removesuffix("/").rpartition("/")
    return f"{parent}{slash}sys/namespaces/{name}"


def create(server: Api, path: str, has_seal: bool = False) -> str:
    """Create a namespace such as `a/b/` with the KV mount `kv`, and return its unseal key if it has one."""
    key = ""
    if has_seal:
        key = server.call(endpoint(path), seal=SEAL)["data"]["key_shares"][0]
        unseal(server, path, key)
    else:
        server.call(endpoint(path))
    until(lambda: server.request("POST", f"{path}sys/mounts/kv", {"type": "kv"}).ok)
    return key


def unseal(server: Api, path: str, key: str) -> None:
    server.call(f"{endpoint(path)}/unseal", key=key)
    until(lambda: server.request("GET", f"{path}sys/mounts").ok)


def is_sealed(server: Api, path: str) -> bool:
    return server.read(f"{endpoint(path)}/seal-status")["sealed"]


def delete(server: Api, path: str) -> None:
    server.call(endpoint(path), "DELETE")
    until(lambda: server.request("GET", endpoint(path)).status_code in (204, 404))
