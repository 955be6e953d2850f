# SPDX-License-Identifier: Apache-2.0
"""The auth methods that this server has, by the type that `sys/auth` names."""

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
