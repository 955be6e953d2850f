# SPDX-License-Identifier: Apache-2.0
"""Requests as the core hands them to a mount."""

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
