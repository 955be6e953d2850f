# SPDX-License-Identifier: Apache-2.0
"""The kv engine: which of its two versions a mount has."""

from __future__ import annotations

from collections.abc import Mapping

from holdfast.engines.kv1 import Kv1
from holdfast.engines.kv2 import Kv2
from holdfast.framework.backend import BackendType
from holdfast.framework.view import View
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits

_BY_NAME = {"kv-v1": "1", "kv-v2": "2"}


class Kv(BackendType):
    """`kv` with `options.version` "1" or "2"; `kv-v1` and `kv-v2` name both at once."""

    kind = "kv"

    @classmethod
    def parse(cls, name: str, options: Mapping[str, str]) -> dict[str, str]:
        """As `BackendType.parse`."""
        found = {**options, **({"version": _BY_NAME[name]} if name in _BY_NAME else {})}
        if found.get("version", "1") not in ("1", "2"):
            raise ApiError(400, f'invalid version "{found["version"]}" of the kv engine; it must be 1 or 2')
        return found

    @classmethod
    def open(cls, options: Mapping[str, str], view: View, limits: TtlLimits) -> BackendType:
        """As `BackendType.open`."""
        return (Kv2 if options.get("version") == "2" else Kv1)(view, limits)
