# SPDX-License-Identifier: Apache-2.0
"""The available secrets engines, keyed by the type name used at `sys/mounts`."""

from __future__ import annotations

from holdfast.engines.cubbyhole import Cubbyhole
from holdfast.engines.kv import Kv
from holdfast.engines.pki.paths import Pki
from holdfast.engines.ssh.paths import Ssh
from holdfast.engines.transit.paths import Transit
from holdfast.framework.backend import BackendType

ENGINES: dict[str, type[BackendType]] = {
    "kv": Kv,
    "kv-v1": Kv,
    "kv-v2": Kv,
    "cubbyhole": Cubbyhole,
    "pki": Pki,
    "ssh": Ssh,
    "transit": Transit,
}
