# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The check that a new certificate is valid by the clocks of the servers, and not only by the controller's."""

from __future__ import annotations

import time
import typing as t

from ....module_utils._base import overrides
from ....module_utils._base.errors import RaftError
from ....module_utils._base.text import utc_time
from ....module_utils._host.pki.chain import Period

UNREADABLE = (
    "not checked: the controller's clock, because no server or host has reported its time. If that clock is ahead, "
    "clients will reject the new certificates"
)


def check(periods: t.Mapping[str, Period], offsets: t.Mapping[str, float], is_overridden: bool) -> str:
    """Raise RaftError if a certificate is valid by none of the hosts' clocks. Otherwise return a warning, or "".

    `periods` has the validity of each new file. `offsets` has the seconds by which each known clock is ahead of the
    controller's.
    """
    if not offsets:
        return UNREADABLE
    now = time.time()
    warning = ""
    for file, period in periods.items():
        rejecting = {host: offset for host, offset in offsets.items() if not period.contains(now + offset)}
        if not rejecting:
            continue
        cause = _describe(file, period, rejecting, now)
        if len(rejecting) < len(offsets):
            warning = warning or f"{cause}. Synchronise the clocks with NTP"
        elif is_overridden:
            return overrides.CONTROLLER_CLOCK.notice
        else:
            raise RaftError(
                f"{cause}. Clients would reject that certificate, so it was not installed. Correct the controller's "
                f"clock, and run again. Only if that clock is right, set {overrides.CONTROLLER_CLOCK.setting}",
                overrides.CONTROLLER_CLOCK.symptom,
            )
    return warning


def _describe(file: str, period: Period, offsets: t.Mapping[str, float], now: float) -> str:
    host_time = now + min(offsets.values(), key=abs)
    limit = f"from {utc_time(period.start)}" if host_time < period.start else f"until {utc_time(period.end)}"
    return (
        f"The controller's clock says {utc_time(now)}, but it is {utc_time(host_time)} on {', '.join(offsets)}, and "
        f"the new {file} is valid only {limit}"
    )
