# SPDX-License-Identifier: Apache-2.0
"""Calculation of a token's TTL within the configured limits, as OpenBao does it. All times are in seconds."""

from __future__ import annotations

from dataclasses import dataclass

from holdfast.logical.fields import brief_duration
from holdfast.logical.response import ApiError

_DEFAULT_TTL_S = 2_764_800.0  # 768 hours.


@dataclass(slots=True)
class TtlLimits:
    """The `default_lease_ttl` and `max_lease_ttl` of the server or a mount.

    A reload or a tune changes them in place.
    """

    default: float = _DEFAULT_TTL_S
    longest: float = _DEFAULT_TTL_S


def time_to_live(
    limits: TtlLimits,
    *,
    wanted: float = 0.0,
    period: float = 0.0,
    max_ttl: float = 0.0,
    explicit_max: float = 0.0,
    age: float = 0.0,
) -> tuple[float, list[str]]:
    """Return the TTL from now for a token that is `age` seconds old, and warnings about any value that was capped.

    An argument of 0 means that it is not set. `max_ttl` is a role's limit. Unlike `explicit_max`, it does not limit the
    total lifetime of a periodic token. Raises ApiError 400 if the token is past its maximum TTL.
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
