# SPDX-License-Identifier: Apache-2.0
"""The `kv` mount type, which selects version 1 or 2 of the key/value secrets engine."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime

from holdfast.engines.kv1 import Kv1
from holdfast.engines.kv2 import Kv2
from holdfast.engines.kv2_model import Config, Metadata
from holdfast.framework.backend import BackendType
from holdfast.framework.view import View
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits

_BY_NAME = {"kv-v1": "1", "kv-v2": "2"}


class Kv(BackendType):
    """A factory for KV backends, chosen by `options.version` ("1" or "2").

    The types `kv-v1` and `kv-v2` imply the version.
    """

    kind = "kv"

    @classmethod
    def parse(cls, name: str, options: Mapping[str, str]) -> dict[str, str]:
        """Return the options for a new KV mount, with the version that `name` implies.

        Raises ApiError 400 for an unknown version.
        """
        mount_options = dict(options)
        if name in _BY_NAME:
            mount_options["version"] = _BY_NAME[name]
        if mount_options.get("version", "1") not in ("1", "2"):
            raise ApiError(400, f'invalid version "{mount_options["version"]}" of the kv engine; it must be 1 or 2')
        return mount_options

    @classmethod
    def needs_upgrade(cls, options: Mapping[str, str], changes: Mapping[str, str]) -> bool:
        """Return whether `changes` turn version 1 into version 2.

        Raises ApiError 400 for any other change of version.
        """
        version = options.get("version", "1")
        wanted = cls.parse(cls.kind, changes).get("version", version)
        if wanted < version:
            raise ApiError(400, f"cannot downgrade mount from version {version}")
        return wanted != version

    @classmethod
    def upgraded(cls, key: str, value: bytes) -> dict[str, bytes]:
        """Return the storage entries of KV version 2 in which the secret `key` has `value` as its first version."""
        now = datetime.now(UTC)
        metadata = Metadata.new(now)
        metadata.oldest_version, _ = metadata.add_version(Config(), now)
        return {f"metadata/{key}": metadata.to_bytes(), f"versions/{key}/1": value}

    @classmethod
    def open(cls, options: Mapping[str, str], view: View, limits: TtlLimits) -> BackendType:
        """Return the KV backend of the version that `options` selects."""
        if options.get("version") == "2":
            return Kv2(view, limits)
        return Kv1(view, limits)
