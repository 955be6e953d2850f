# SPDX-License-Identifier: Apache-2.0
"""Requests to a mount, as the core hands them over and through the pipeline."""

from __future__ import annotations

from typing import Any

from holdfast.framework.backend import BackendType
from holdfast.framework.routes import MountRequest
from holdfast.logical.response import Operation


def request_for(
    kind: type[BackendType], operation: Operation, path: str, data: dict[str, Any] | None = None, owner: str = ""
) -> MountRequest:
    """Build a request and match it to its route in the backend type `kind`."""
    return MountRequest(operation, path, data or {}, owner, *kind.routes.find(path))


class Mounted:
    """A client of a mount that is named after its type, on a node of tests/unit/conftest.py."""

    def __init__(self, node: Any, kind: str) -> None:
        self.node, self._kind = node, kind

    @classmethod
    async def new(cls, node: Any, kind: str) -> Mounted:
        await node.done("POST", f"sys/mounts/{kind}", {"type": kind})
        return cls(node, kind)

    async def tune(self, **settings: Any) -> None:
        await self.node.done("POST", f"sys/mounts/{self._kind}/tune", settings)

    async def status(self, method: str, path: str, /, token: str | None = None, **body: Any) -> int:
        status, _ = await self.node.call(method, f"{self._kind}/{path}", body, token)
        return status

    async def write(self, path: str, /, **body: Any) -> Any:
        return (await self.node.done("POST", f"{self._kind}/{path}", body) or {}).get("data")

    async def read(self, path: str, token: str | None = None) -> Any:
        return (await self.node.done("GET", f"{self._kind}/{path}", token=token))["data"]

    async def keys(self, path: str) -> Any:
        return (await self.node.done("LIST", f"{self._kind}/{path}"))["data"]["keys"]

    async def refusal(self, path: str, /, **body: Any) -> str:
        """Send a write that must get the status 400, and return its error."""
        status, answer = await self.node.call("POST", f"{self._kind}/{path}", body)
        assert status == 400, (path, list(body), answer)
        return str(answer["errors"][0])

    async def token_of_entity(self, **metadata: str) -> str:
        """Return a token that may write to the mount, and whose entity has this metadata."""
        policy = f'path "{self._kind}/*" {{ capabilities = ["update"] }}'
        await self.node.done("PUT", "sys/policies/acl/user", {"policy": policy})
        await self.node.done("POST", "auth/token/roles/user", {"allowed_entity_aliases": "ada"})
        auth = (await self.node.done("POST", "auth/token/create/user", {"entity_alias": "ada", "policies": ["user"]}))[
            "auth"
        ]
        await self.node.done("POST", f"identity/entity/id/{auth['entity_id']}", {"metadata": metadata})
        return str(auth["client_token"])
