# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The audit devices that a server's configuration declares. No I/O."""

from __future__ import annotations

import typing as t

from ..._base import hcl
from ..._base.errors import RaftError
from ..._cluster.audit import Device


def declared(configuration: str) -> dict[str, dict[str, t.Any]]:
    """Return the devices that a configuration in HCL or JSON declares, as sys/audit lists them.

    An invalid text declares none.
    """
    try:
        items = hcl.read(configuration)
    except RaftError:
        return {}
    devices: dict[str, dict[str, t.Any]] = {}
    for item in items:
        if item.name == "audit":
            devices.update(_blocks(item.labels, item.body))
    return devices


def _blocks(labels: tuple[str, ...], body: t.Sequence[hcl.Item]) -> t.Iterator[tuple[str, dict[str, t.Any]]]:
    """Yield the path and the device of each block. The type and the path are labels, nested blocks or settings."""
    if len(labels) < 2 and not hcl.value_of(body, "path"):
        for item in body:
            yield from _blocks((*labels, item.key, *item.labels), item.body)
        return
    padded_labels = (*labels, "", "")
    kind = hcl.value_of(body, "type") or padded_labels[0]
    path = hcl.value_of(body, "path") or padded_labels[1]
    options = {}
    for item in body:
        if item.name == "options":
            options.update({option.name: "".join(option.values) for option in item.body})
    device = Device(kind, path.strip("/"), hcl.value_of(body, "description"), options)
    yield f"{device.path}/", {**device.request(), "local": hcl.is_true(body, "local")}
