# SPDX-License-Identifier: Apache-2.0
"""Handlers for the data keys, `sys/key-status` and `sys/rotate`.

They follow OpenBao's API documentation and actual responses.
"""

from __future__ import annotations

from typing import Any

from holdfast.barrier.keyring import MAX_KEY_USES, MIN_KEY_USES, MIN_ROTATION_INTERVAL_S, RotationConfig
from holdfast.core.core import HoldfastCore
from holdfast.core.request import Request
from holdfast.core.router import Route
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Operation, Response

_READ, _UPDATE = Operation.READ, Operation.UPDATE


async def _status(core: HoldfastCore, _: Request) -> Response:
    barrier = core.unsealed().barrier
    active = barrier.keyring.active
    return Response(
        {"encryptions": barrier.encryptions, "install_time": active.installed, "term": active.term}, top_level=True
    )


async def _rotate(core: HoldfastCore, _: Request) -> None:
    await core.unsealed().data_keys.rotate()


async def _read_config(core: HoldfastCore, _: Request) -> Response:
    rotation = core.unsealed().barrier.keyring.rotation
    interval: Any = fields.format_duration(rotation.interval) if rotation.interval else 0
    return Response({"enabled": rotation.enabled, "interval": interval, "max_operations": rotation.max_operations})


async def _write_config(core: HoldfastCore, request: Request) -> None:
    data_keys, now = core.unsealed().data_keys, core.unsealed().barrier.keyring.rotation
    rotation = RotationConfig(
        fields.integer(request.data, "max_operations", now.max_operations),
        fields.duration(request.data, "interval", now.interval),
        fields.boolean(request.data, "enabled", now.enabled),
    )
    if 0 < rotation.interval < MIN_ROTATION_INTERVAL_S:
        raise ApiError(400, f"interval must be greater or equal to {fields.format_duration(MIN_ROTATION_INTERVAL_S)}")
    if not MIN_KEY_USES <= rotation.max_operations <= MAX_KEY_USES:
        raise ApiError(400, f"max_operations must be in the range [{MIN_KEY_USES},{MAX_KEY_USES}]")
    await data_keys.configure(rotation)


_CONFIG = (
    Parameter("enabled", "bool", "Whether the data key is rotated automatically."),
    Parameter("max_operations", "int", "How many values one key may encrypt."),
    Parameter("interval", "duration", "The maximum age of a key, or 0 for no limit."),
)

ROUTES = (
    Route("sys/key-status", {_READ: _status}, "Read the status of the active data key."),
    *(
        Route(
            path,
            {_UPDATE: _rotate},
            "Rotate the data key. New values are encrypted with the new key.",
            sudo=frozenset({_UPDATE}),
        )
        for path in ("sys/rotate", "sys/rotate/keyring")
    ),
    *(
        Route(
            path,
            {_READ: _read_config, _UPDATE: _write_config},
            "Read or change the settings for automatic key rotation.",
            parameters=_CONFIG,
        )
        for path in ("sys/rotate/config", "sys/rotate/keyring/config")
    ),
)
