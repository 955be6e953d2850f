# SPDX-License-Identifier: Apache-2.0
"""The secret engines that this server has, by the types that `sys/mounts` names."""

from __future__ import annotations

from holdfast.engines.cubbyhole import Cubbyhole
from holdfast.engines.kv import Kv
from holdfast.framework.backend import BackendType

ENGINES: dict[str, type[BackendType]] = {
    "kv": Kv,
    "kv-v1": Kv,
    "kv-v2": Kv,
    "cubbyhole": Cubbyhole,
}
