# SPDX-License-Identifier: Apache-2.0
"""Requests as the core hands them to a mount."""

from __future__ import annotations

from typing import Any

from holdfast.logical.answer import Operation
from holdfast.mount.kind import MountKind
from holdfast.mount.routes import MountRequest


def request_for(
    kind: type[MountKind], operation: Operation, path: str, data: dict[str, Any] | None = None, owner: str = ""
) -> MountRequest:
    """With its row among the routes of `kind`."""
    return MountRequest(operation, path, data or {}, owner, *kind.routes.find(path))
