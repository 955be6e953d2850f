# SPDX-License-Identifier: Apache-2.0
"""The operations that a policy can allow on a server's routes, for the reports of gained rights."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any

from holdfast.core.mounts.table import MountTable
from holdfast.core.policy.gains import Endpoint
from holdfast.core.request import AuthRequirement, BaseRoute
from holdfast.logical.path_spec import Grants, PathSpec
from holdfast.logical.response import Operation


def policy_endpoints(
    routes: Iterable[BaseRoute[Any]], mounts: MountTable, is_new: Callable[[str, str, Operation], bool]
) -> Iterator[Endpoint]:
    """Yield all that a policy can allow on the built-in routes and the present mounts.

    `is_new` gets the type of the mount, which is "" for a built-in route, the route's path and the operation.
    """
    specs: list[tuple[str, str, PathSpec[Any]]] = [
        ("", "", route) for route in routes if route.token is AuthRequirement.REQUIRED and not route.mounted
    ]
    for mount in mounts.all():
        rows = mount.engine.routes.rows if mount.engine else ()
        specs += ((mount.entry.prefix, mount.entry.type, row) for row in rows if not (row.login or row.public))
    for prefix, kind, spec in specs:
        for operation in spec.handlers:
            grants = spec.grants if operation is Operation.UPDATE else Grants.NEVER
            new = is_new(kind, spec.path, operation)
            yield Endpoint(prefix + spec.path, operation, operation in spec.sudo, grants, new)
