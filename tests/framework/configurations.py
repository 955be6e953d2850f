# SPDX-License-Identifier: GPL-3.0-or-later
"""A real server of each product, and functions that apply entries of a configuration to it."""

from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.modules import api_objects
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import run_module
from framework.products import PRODUCTS
from framework.single_server import SingleServer

PASSWORD = "correct-horse-battery"
RULES = 'path "apps/data/web" {\n  capabilities = ["read"]\n}\n'


@pytest.fixture(scope="module", params=PRODUCTS)
def server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[SingleServer]:
    with SingleServer(request.param, tmp_path_factory.mktemp("configured")) as found:
        yield found


@pytest.fixture
def warnings(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    texts: list[str] = []
    monkeypatch.setattr(api_objects.QuietModule, "warn", lambda _module, text: texts.append(text))
    return texts


def apply(server: SingleServer, *objects: object, check: bool = False, **options: object) -> dict[str, t.Any]:
    return run_module(api_objects.main, server.options(objects=list(objects), **options), check)


def entry(path: str, write_only: object = None, **data: object) -> dict[str, t.Any]:
    return {"path": path, "data": data, "write_only": write_only}


def absent(path: str) -> dict[str, str]:
    return {"path": path, "state": "absent"}


def settles(server: SingleServer, *objects: object, **options: object) -> dict[str, t.Any]:
    """Apply a change, which check mode must predict and a second run must find in place."""
    predicted = apply(server, *objects, check=True, **options)
    result = apply(server, *objects, **options)
    assert result["changed"]
    assert (predicted["written"], predicted["deleted"]) == (result["written"], result["deleted"])
    assert not apply(server, *objects, **options)["changed"]
    return result


def exists(server: SingleServer, path: str) -> bool:
    return server.request("GET", path).ok


def login(server: SingleServer, mount: str, password: str) -> str:
    response = server.request("PUT", f"auth/{mount}/login/ann", {"password": password})
    return response.json()["auth"]["client_token"] if response.ok else ""
