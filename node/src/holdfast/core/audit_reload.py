# SPDX-License-Identifier: Apache-2.0
"""`audit` blocks are tried before they count, at the start and at a reload: a wrong one would have every request refused."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence

from holdfast.audit.types import AuditSettings, DeviceConfig
from holdfast.core.audit.table import check_format
from holdfast.core.core import HoldfastCore
from holdfast.logical.response import ApiError

_LOGGER = logging.getLogger("holdfast.audit")
_OPENING = 2.0  # seconds that a device may take to open; one that is slower may come yet, and is not refused


async def check_start(settings: AuditSettings) -> str:
    """Why a server cannot start, "" when it can: it has no blocks, or can open one."""
    faults = await _unusable(settings, settings.declared)
    if faults and len(faults) == len(settings.declared):
        return f"{faults[0]}; correct its block, or let the server write there"
    for fault in faults:
        _LOGGER.error("the server starts without one of its audit devices", extra={"fields": {"error": fault}})
    return ""


class AuditReloader:
    """Of one server. Of two reloads the later one counts."""

    def __init__(self) -> None:
        self._task: asyncio.Task[None] | None = None

    def take_up(self, core: HoldfastCore, settings: AuditSettings) -> None:
        """Have `settings` count soon. What is wrong with them is logged, and the old ones stay."""
        if self._task is not None:
            self._task.cancel()
        if settings != core.audit.settings:
            self._task = asyncio.get_running_loop().create_task(_take_up(core, settings))


async def _take_up(core: HoldfastCore, settings: AuditSettings) -> None:
    new = [device for device in settings.declared if device not in core.audit.settings.declared]
    try:
        check_format(core.cluster, settings)
        faults = await _unusable(settings, new)
    except ApiError as error:
        faults = [str(error)]
    if faults:
        _LOGGER.error("audit blocks not reloaded", extra={"fields": {"error": faults[0]}})
        return
    core.audit.settings = settings
    if core.unsealed_state is not None:
        core.unsealed_state.audit.look()


async def _unusable(settings: AuditSettings, devices: Sequence[DeviceConfig]) -> list[str]:
    """A sentence for each device that cannot be opened."""
    sinks = [settings.parts(device)[0] for device in devices]
    openings = [sink.open() for sink in sinks]
    for sink in sinks:
        sink.close()
    if openings:
        await asyncio.wait(openings, timeout=_OPENING)
    return [
        f"the audit device {device.path} cannot be used: {opening.result()}"
        for device, opening in zip(devices, openings, strict=True)
        if opening.done() and opening.result()
    ]
