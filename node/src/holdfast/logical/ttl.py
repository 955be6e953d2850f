# SPDX-License-Identifier: Apache-2.0
"""How long a token may live: what is asked for within the limits of the server, counted as OpenBao does. Pure; in seconds."""

from __future__ import annotations

from dataclasses import dataclass

from holdfast.logical.fields import brief_duration
from holdfast.logical.response import ApiError

_MOST = 2_764_800.0  # 768 h


@dataclass(slots=True)
class TtlLimits:
    """`default_lease_ttl` and `max_lease_ttl` of the configuration or of a mount; a reload or a tune changes them."""

    default: float = _MOST
    longest: float = _MOST


def time_to_live(
    limits: TtlLimits,
    *,
    wanted: float = 0.0,
    period: float = 0.0,
    max_ttl: float = 0.0,
    explicit_max: float = 0.0,
    age: float = 0.0,
) -> tuple[float, list[str]]:
    """How long a token that is `age` old lives from now on, and what was shortened. 0: nothing was asked for.

    `max_ttl` is that of a role: unlike `explicit_max` it does not end a token that has a period.
    Raises ApiError 400 when its time is over.
    """
    warnings: list[str] = []
    longest = min(explicit_max or limits.longest, max_ttl or limits.longest, limits.longest)
    if period > longest:
        warnings.append(
            f'period of "{brief_duration(period)}" exceeded the effective max_ttl of "{brief_duration(longest)}"; '
            "period value is capped accordingly"
        )
    seconds = min(period, longest) or wanted or limits.default
    if period and not explicit_max:
        return seconds, warnings
    left = (explicit_max if period else longest) - age
    if left <= 0:
        raise ApiError(400, "past the max TTL, cannot renew")
    if seconds > left:
        warnings.append(
            f'TTL of "{brief_duration(seconds)}" exceeded the effective max_ttl of "{brief_duration(left)}"; '
            "TTL value is capped accordingly"
        )
    return min(seconds, left), warnings
