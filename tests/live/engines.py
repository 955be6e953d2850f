# SPDX-License-Identifier: GPL-3.0-or-later
"""Two servers that get the same requests: holdfast, and the OpenBao or Vault in BAO_BIN."""

from __future__ import annotations

import contextlib
import os
import pathlib
import typing as t

from framework.products import IS_VAULT
from framework.single_server import HOLDFAST, SingleServer


class Server(SingleServer):
    def write(self, path: str, /, **body: object) -> t.Any:
        """Return the data of the response, or None if the request is refused."""
        response = self.request("POST", path, body)
        assert response.status_code < 500 or self.program != HOLDFAST, response.text
        return (response.json()["data"] if response.text else None) or {} if response.ok else None


@contextlib.contextmanager
def both(engine: str, place: pathlib.Path) -> t.Iterator[tuple[Server, Server]]:
    """Provide holdfast and the other product, each with a mount that is named after its engine."""
    with Server(HOLDFAST, place / "ours") as ours, Server(os.environ["BAO_BIN"], place / "theirs") as theirs:
        for server in (ours, theirs):
            assert server.write(f"sys/mounts/{engine}", type=engine) is not None
        yield ours, theirs


def shared(ours: dict[str, t.Any], theirs: dict[str, t.Any]) -> tuple[dict[str, t.Any], dict[str, t.Any]]:
    """Return two records for a comparison. With Vault, only the fields that both have count."""
    names = set(ours) & set(theirs) if IS_VAULT else {*ours, *theirs}
    return {name: ours.get(name) for name in names}, {name: theirs.get(name) for name in names}
