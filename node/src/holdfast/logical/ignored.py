# SPDX-License-Identifier: Apache-2.0
"""OpenBao's warnings about request fields that had no effect.

They matter because a misspelt field may be a security setting.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from holdfast.logical.response import Operation, Response

_PAGE = frozenset({"after", "limit"})


def warn(
    answer: Response | None,
    operation: Operation | None,
    data: Mapping[str, Any],
    known: Collection[str],
    path: Collection[str],
) -> None:
    """Add warnings about ignored request fields to a successful response that has a body.

    `known` names the route's fields. `path` names its path parameters, which override fields of the same name.
    """
    if not data or answer is None or answer.status is not None or answer.stream is not None:
        return
    if operation in (Operation.LIST, Operation.SCAN):
        known = _PAGE.union(known)
    ignored = sorted(name for name in data if name not in known and name not in path)
    replaced = sorted(name for name in data if name in path)
    warnings = []
    if ignored:
        warnings.append(f"Endpoint ignored these unrecognized parameters: [{' '.join(ignored)}]")
    if replaced:
        warnings.append(
            "Endpoint replaced the value of these parameters with the values captured from the endpoint's path: "
            f"[{' '.join(replaced)}]"
        )
    if warnings:
        answer.warnings = [*(answer.warnings or []), *warnings]
