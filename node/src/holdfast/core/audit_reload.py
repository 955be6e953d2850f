# SPDX-License-Identifier: Apache-2.0
"""Validation of `audit` blocks at startup and on reload.

A broken block that took effect could make every request fail.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence

from holdfast.audit.types import AuditSettings, DeviceConfig
from holdfast.core.core import HoldfastCore

_LOGGER = logging.getLogger("holdfast.audit")
_OPEN_TIMEOUT_S = 2.0  # Seconds to wait for a device to open. A slower device may still succeed, so it is not rejected.


async def check_start(settings: AuditSettings) -> str:
    """Return the reason why the server cannot start, or "" if it has no `audit` blocks or at least one device opens."""
    faults = await _unusable(settings, settings.declared)
    if faults and len(faults) == len(settings.declared):
        return f"{faults[0]}; correct its block, or give the server permission to write there"
    for fault in faults:
        _LOGGER.error("the server starts without one of its audit devices", extra={"fields": {"error": fault}})
    return ""


class AuditReloader:
    """A helper that applies reloaded audit settings in the background.

    A new reload cancels one that is still in progress.
    """

    def __init__(self) -> None:
        self._task: asyncio.Task[None] | None = None

    def reload(self, core: HoldfastCore, settings: AuditSettings) -> None:
        """Validate and apply `settings` in the background.

        If they are invalid, log the error and keep the old settings.
        """
        if self._task is not None:
            self._task.cancel()
        if settings != core.audit.settings:
            self._task = asyncio.get_running_loop().create_task(_apply_settings(core, settings))


async def _apply_settings(core: HoldfastCore, settings: AuditSettings) -> None:
    new = [device for device in settings.declared if device not in core.audit.settings.declared]
    faults = await _unusable(settings, new)
    if faults:
        _LOGGER.error("audit blocks not reloaded", extra={"fields": {"error": faults[0]}})
        return
    core.audit.settings = settings
    if core.unsealed_state is not None:
        core.unsealed_state.audit.check_soon()


async def _unusable(settings: AuditSettings, devices: Sequence[DeviceConfig]) -> list[str]:
    """Return an error message for each device that cannot be opened."""
    sinks = [settings.parts(device)[0] for device in devices]
    openings = [sink.open() for sink in sinks]
    for sink in sinks:
        sink.close()
    if openings:
        await asyncio.wait(openings, timeout=_OPEN_TIMEOUT_S)
    return [
        f"the audit device {device.path} cannot be used: {opening.result()}"
        for device, opening in zip(devices, openings, strict=True)
        if opening.done() and opening.result()
    ]
