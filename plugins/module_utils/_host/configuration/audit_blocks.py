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
            for kind, path, body in hcl.named_blocks(item, "path"):
                device = Device(kind, path.strip("/"), hcl.value_of(body, "description"), _options(body))
                devices[f"{device.path}/"] = {**device.request(), "local": hcl.is_true(body, "local")}
    return devices


def _options(body: hcl.Body) -> dict[str, str]:
    options = {}
    for item in body:
        if item.name == "options":
            options.update({option.name: "".join(option.values) for option in item.body})
    return options
