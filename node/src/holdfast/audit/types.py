# SPDX-License-Identifier: Apache-2.0
"""What is said of audit devices, in a configuration or to the API, and what a kind of device has to be."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

PendingWrite = asyncio.Future[str]
"""Ends with "" when an entry has been written, else with why not; in a bounded time, and never with an exception."""

_TRUE = ("1", "t", "T", "TRUE", "true", "True")
_FALSE = ("0", "f", "F", "FALSE", "false", "False")
OPTIONS = ("elide_list_responses", "format", "hmac_accessor", "log_raw", "prefix", "skip_test")  # of every kind


class Sink(Protocol):
    """Where the lines of a device go. Nothing here waits for it, and what is asked is done in its order."""

    def open(self) -> PendingWrite:
        """Get ready to write. What is only away for now, such as the reader of a pipe, is no failure yet."""

    def write(self, line: Sequence[bytes]) -> PendingWrite:
        """Add one line, given in pieces; it is opened where it is not."""

    def close(self) -> None:
        """Give up what is held. A later write takes it anew."""


@dataclass(frozen=True, slots=True)
class DeviceType:
    """A type of device. `sink` reads the `options` that are its own, and touches nothing; it raises ValueError with a sentence."""

    sink: Callable[[Mapping[str, str]], Sink]
    options: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class DeviceConfig:
    """One device, as a block or a request describes it. `path` is its name, and ends in "/"."""

    path: str
    type: str
    description: str = ""
    options: Mapping[str, str] = field(default_factory=dict)
    local: bool = False


@dataclass(frozen=True, slots=True)
class EntryFormat:
    """How the entries of a device are written."""

    raw: bool = False
    hmac_accessor: bool = True
    elide_lists: bool = False
    prefix: str = ""
    skip_test: bool = False

    @classmethod
    def of(cls, options: Mapping[str, str]) -> EntryFormat:
        """Raises ValueError with a sentence."""
        if (form := options.get("format", "json")) != "json":
            raise ValueError(f'unknown format type "{form}"')
        return cls(
            _flag(options, "log_raw", False),
            _flag(options, "hmac_accessor", True),
            _flag(options, "elide_list_responses", False),
            options.get("prefix", ""),
            _flag(options, "skip_test", False),
        )


def _flag(options: Mapping[str, str], name: str, default: bool) -> bool:
    if name not in options:
        return default
    if options[name] not in (*_TRUE, *_FALSE):
        raise ValueError(f"{name} must be true or false")
    return options[name] in _TRUE


@dataclass(frozen=True, slots=True)
class AuditSettings:
    """Of one server: the devices that its configuration declares, what it allows, and the kinds that there are."""

    declared: tuple[DeviceConfig, ...] = ()
    by_api: bool = False
    prefixing: bool = False
    kinds: Mapping[str, DeviceType] = field(default_factory=dict)

    def parts(self, device: DeviceConfig) -> tuple[Sink, EntryFormat]:
        """What the device is made of; nothing is opened. Raises ValueError with a sentence."""
        kind = self.kinds.get(device.type)
        if kind is None:
            raise ValueError(f'unknown backend type: "{device.type}"')
        return kind.sink(device.options), EntryFormat.of(device.options)
