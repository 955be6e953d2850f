# SPDX-License-Identifier: Apache-2.0
"""The rules for locking users out after failed logins, as in OpenBao. Times are in seconds. This module does no I/O."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from holdfast.framework.records import SECOND, Record, nanoseconds, seconds
from holdfast.logical import fields
from holdfast.logical.response import ApiError

LOCKOUT_CONFIG_FIELD = "user_lockout_config"  # The key in a mount's settings.
# Maps the name of each duration in a request to its stored name.
_DURATIONS = {"lockout_duration": "lockout_duration", "lockout_counter_reset_duration": "lockout_counter_reset"}
_FIELDS = ("lockout_threshold", *_DURATIONS, "lockout_disable")


@dataclass(frozen=True, slots=True)
class FailedLogins:
    """The number of consecutive failed logins of a user, and the time of the last one."""

    count: int = 0
    last: float = 0.0


@dataclass(frozen=True, slots=True)
class LockoutRule:
    """The settings for user lockout.

    A user is locked out for `lockout_duration` after `lockout_threshold` failures. The count restarts if more than
    `lockout_counter_reset` passes between two failures.
    """

    lockout_threshold: int = 5
    lockout_duration: float = 900.0
    lockout_counter_reset: float = 900.0
    disable_lockout: bool = False

    def one_more(self, before: FailedLogins, now: float) -> FailedLogins:
        """Return a user's failed logins (`before`) with one more failure at the time `now`.

        The count restarts at 1 if the previous failure is older than `lockout_counter_reset`.
        """
        return FailedLogins(1 if now > before.last + self.lockout_counter_reset else before.count + 1, now)

    def locks(self, failures: FailedLogins, now: float) -> bool:
        """Return whether `failures` lock the user out at the time `now`."""
        return (
            not self.disable_lockout
            and failures.count >= self.lockout_threshold
            and now - failures.last < self.lockout_duration
        )


@dataclass(frozen=True, slots=True)
class LockoutConfig:
    """The server's lockout configuration, with a rule for each auth method type or for "all".

    `disabled` comes from the environment. If it is not None, it overrides all other settings.
    """

    rules: Mapping[str, LockoutRule] = field(default_factory=dict)
    disabled: bool | None = None

    def rule(self, kind: str, config: Mapping[str, Any]) -> LockoutRule:
        """Return the lockout rule for a mount of type `kind`.

        The mount's own settings in `config` override the server's.
        """
        rule, own = (
            self.rules.get(kind) or self.rules.get("all") or LockoutRule(),
            config.get(LOCKOUT_CONFIG_FIELD) or {},
        )
        rule = LockoutRule(
            own.get("lockout_threshold") or rule.lockout_threshold,
            seconds(own, "lockout_duration") or rule.lockout_duration,
            seconds(own, "lockout_counter_reset") or rule.lockout_counter_reset,
            own.get("disable_lockout") or rule.disable_lockout,
        )
        return rule if self.disabled is None else replace(rule, disable_lockout=self.disabled)


def tuned(before: Record, data: Mapping[str, Any]) -> Record:
    """Return a mount's stored lockout settings updated with a request's `user_lockout_config`.

    Raises ApiError 400 if it is invalid.
    """
    if unknown := sorted(set(data) - set(_FIELDS)):
        raise ApiError(
            400, f"{LOCKOUT_CONFIG_FIELD} has no key {unknown[0][:100]}; the valid keys are {', '.join(_FIELDS)}"
        )
    given = {name: 0 if value == "system" else value for name, value in data.items() if value not in (None, "")}
    found = before | {stored: nanoseconds(given, name) for name, stored in _DURATIONS.items() if name in given}
    if "lockout_threshold" in given:
        found["lockout_threshold"] = fields.natural(given, "lockout_threshold")
    if "lockout_disable" in given:
        found["disable_lockout"] = fields.boolean(given, "lockout_disable")
    return {name: value for name, value in found.items() if value}


def shown(own: Record) -> dict[str, Any]:
    """Return a mount's stored lockout settings as the API shows them."""
    return {
        "user_lockout_counter_reset_duration": own.get("lockout_counter_reset", 0) // SECOND,
        "user_lockout_disable": own.get("disable_lockout", False),
        "user_lockout_duration": own.get("lockout_duration", 0) // SECOND,
        "user_lockout_threshold": own.get("lockout_threshold", 0),
    }
