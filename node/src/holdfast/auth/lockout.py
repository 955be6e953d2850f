# SPDX-License-Identifier: Apache-2.0
"""When failed logins lock somebody out, as OpenBao counts them. Pure; times in seconds."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from holdfast.auth.records import SECOND, Record, nanoseconds, seconds
from holdfast.logical import fields
from holdfast.logical.response import ApiError

TUNED = "user_lockout_config"  # in the settings of a mount
# The stored durations of a mount, by their names in a request.
_DURATIONS = {"lockout_duration": "lockout_duration", "lockout_counter_reset_duration": "lockout_counter_reset"}
_FIELDS = ("lockout_threshold", *_DURATIONS, "lockout_disable")


@dataclass(frozen=True, slots=True)
class FailedLogins:
    """How many logins of somebody have failed in a row, and when the last one did."""

    count: int = 0
    last: float = 0.0


@dataclass(frozen=True, slots=True)
class LockoutRule:
    """So many failures, none later than `lockout_counter_reset` after the one before, lock out for `lockout_duration`."""

    lockout_threshold: int = 5
    lockout_duration: float = 900.0
    lockout_counter_reset: float = 900.0
    disable_lockout: bool = False

    def one_more(self, before: FailedLogins, now: float) -> FailedLogins:
        """The failures with one that happens now."""
        return FailedLogins(1 if now > before.last + self.lockout_counter_reset else before.count + 1, now)

    def locks(self, failures: FailedLogins, now: float) -> bool:
        """Whether these failures keep somebody out now."""
        return (
            not self.disable_lockout
            and failures.count >= self.lockout_threshold
            and now - failures.last < self.lockout_duration
        )


@dataclass(frozen=True, slots=True)
class LockoutConfig:
    """What the configuration says: a rule for each kind of auth method, or for "all". `disabled`: of the environment, which
    has the last word."""

    rules: Mapping[str, LockoutRule] = field(default_factory=dict)
    disabled: bool | None = None

    def rule(self, kind: str, config: Mapping[str, Any]) -> LockoutRule:
        """That of a mount with the settings `config`, which come before the configuration."""
        rule, own = self.rules.get(kind) or self.rules.get("all") or LockoutRule(), config.get(TUNED) or {}
        rule = LockoutRule(
            own.get("lockout_threshold") or rule.lockout_threshold,
            seconds(own, "lockout_duration") or rule.lockout_duration,
            seconds(own, "lockout_counter_reset") or rule.lockout_counter_reset,
            own.get("disable_lockout") or rule.disable_lockout,
        )
        return rule if self.disabled is None else replace(rule, disable_lockout=self.disabled)


def tuned(before: Record, data: Mapping[str, Any]) -> Record:
    """What a mount stores, with the `user_lockout_config` of a request laid over. Raises ApiError 400."""
    if unknown := sorted(set(data) - set(_FIELDS)):
        raise ApiError(400, f"{TUNED} has no key {unknown[0][:100]}; it has {', '.join(_FIELDS)}")
    given = {name: 0 if value == "system" else value for name, value in data.items() if value not in (None, "")}
    found = before | {stored: nanoseconds(given, name) for name, stored in _DURATIONS.items() if name in given}
    if "lockout_threshold" in given:
        found["lockout_threshold"] = fields.natural(given, "lockout_threshold")
    if "lockout_disable" in given:
        found["disable_lockout"] = fields.boolean(given, "lockout_disable")
    return {name: value for name, value in found.items() if value}


def shown(own: Record) -> dict[str, Any]:
    """What a mount stores, as the API shows it."""
    return {
        "user_lockout_counter_reset_duration": own.get("lockout_counter_reset", 0) // SECOND,
        "user_lockout_disable": own.get("disable_lockout", False),
        "user_lockout_duration": own.get("lockout_duration", 0) // SECOND,
        "user_lockout_threshold": own.get("lockout_threshold", 0),
    }
