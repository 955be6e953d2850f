# SPDX-License-Identifier: Apache-2.0
"""The version that Vault's clients see: an API level, with holdfast's own version as build metadata (decision 68)."""

from __future__ import annotations

API_LEVEL = "1.19.2"
_MARK = "+holdfast."


def for_clients(version: str) -> str:
    """Return what a server of this version reports in its seal status and its health."""
    return f"{API_LEVEL}{_MARK}{version}"


def own_version(reported: str) -> str:
    """Return holdfast's own version from a reported one. One without an API level is returned as it is."""
    return reported.rpartition(_MARK)[2]
