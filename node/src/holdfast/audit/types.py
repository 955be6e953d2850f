# SPDX-License-Identifier: Apache-2.0
"""The settings of audit devices, and the interface that each type of device implements."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

PendingWrite = asyncio.Future[str]
"""A future that resolves in bounded time to "" on success, or to an error message. It never raises."""

_TRUE = ("1", "t", "T", "TRUE", "true", "True")
_FALSE = ("0", "f", "F", "FALSE", "false", "False")
# The options that all device types share.
OPTIONS = ("elide_list_responses", "format", "hmac_accessor", "log_raw", "prefix", "skip_test")


class Sink(Protocol):
    """The output of an audit device. Its methods return immediately, and the operations are carried out in order."""

    def open(self) -> PendingWrite:
        """Open the audit device's output.

        A temporary condition, such as a pipe without a reader, is not a failure yet.
        """

    def write(self, line: Sequence[bytes]) -> PendingWrite:
        """Append one audit log line, given in chunks, opening the output first if necessary."""

    def close(self) -> None:
        """Close the audit device's output. A later write reopens it."""


@dataclass(frozen=True, slots=True)
class DeviceType:
    """A type of audit device.

    `options` names the options specific to this type. `sink` builds the output from them without doing I/O, and raises
    ValueError with a message if they are invalid.
    """

    sink: Callable[[Mapping[str, str]], Sink]
    options: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class DeviceConfig:
    """The settings of one audit device, from an `audit` block or an API request. `path` is its name and ends in "/"."""

    path: str
    type: str
    description: str = ""
    options: Mapping[str, str] = field(default_factory=dict)
    local: bool = False


@dataclass(frozen=True, slots=True)
class EntryFormat:
    """The options that control how a device's entries are formatted."""

    raw: bool = False
    hmac_accessor: bool = True
    elide_lists: bool = False
    prefix: str = ""
    skip_test: bool = False

    @classmethod
    def of(cls, options: Mapping[str, str]) -> EntryFormat:
        """Parse the format options of a device. Raises ValueError with a message if they are invalid."""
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
    """The audit settings of one server.

    - `declared`: the devices from its `audit` blocks.
    - `by_api`: whether devices may be enabled through the API.
    - `prefixing`: whether such devices may use the `prefix` option.
    - `kinds`: the available device types.
    """

    declared: tuple[DeviceConfig, ...] = ()
    by_api: bool = False
    prefixing: bool = False
    kinds: Mapping[str, DeviceType] = field(default_factory=dict)

    def parts(self, device: DeviceConfig) -> tuple[Sink, EntryFormat]:
        """Return a device's sink and entry format, without opening anything.

        Raises ValueError with a message for invalid settings.
        """
        kind = self.kinds.get(device.type)
        if kind is None:
            raise ValueError(f'unknown backend type: "{device.type}"')
        return kind.sink(device.options), EntryFormat.of(device.options)
