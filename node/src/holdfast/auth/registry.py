# SPDX-License-Identifier: Apache-2.0
"""The available auth methods, keyed by the type name used at `sys/auth`."""

from __future__ import annotations

from holdfast.auth.approle.paths import AppRole
from holdfast.auth.cert.paths import Cert
from holdfast.auth.jwt.paths import Jwt, Oidc
from holdfast.auth.kubernetes import Kubernetes
from holdfast.auth.token.paths import TokenPaths
from holdfast.auth.userpass import Userpass
from holdfast.framework.backend import BackendType

AUTH: dict[str, type[BackendType]] = {
    "approle": AppRole,
    "cert": Cert,
    "jwt": Jwt,
    "kubernetes": Kubernetes,
    "oidc": Oidc,
    "token": TokenPaths,
    "userpass": Userpass,
}
