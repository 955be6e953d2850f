# SPDX-License-Identifier: Apache-2.0
"""The available auth methods, keyed by the type name used at `sys/auth`."""

from __future__ import annotations

from holdfast.auth.approle.paths import AppRole
from holdfast.auth.token.paths import TokenPaths
from holdfast.auth.userpass import Userpass
from holdfast.framework.backend import BackendType

AUTH: dict[str, type[BackendType]] = {
    "approle": AppRole,
    "token": TokenPaths,
    "userpass": Userpass,
}
