# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The program that restores the old cluster's snapshot in a sandbox on a new host, and takes its inventory."""

from __future__ import annotations

import typing as t

from ..._base import server_texts
from ..._cluster.contents.source import Copy, Unreadable
from ..._host.sandbox.browser import Browser
from ..._host.sandbox.order import Order
from ..drill import inside
from . import tables
from .inventory import Survey
from .record import Hasher, pack


def survey(order: Order, report: dict[str, t.Any]) -> None:
    """Add the copy's inventory to `report`, with the paths that it cannot serve.

    `order.task` has the arguments of the Survey.
    """
    # The migration moves no mount to another version of its plugin, so the copy must not either.
    with inside.restored(order, report, moves_mounts=False) as server:
        copy = Copy(server.api, order.product, report["version"])
        Browser(server.api).disable_audit()
        task = order.task
        reading = Survey(copy, Hasher(task["key"]), task["products"], task["left_behind"], task["samples"])
        inventory = reading.take()
        for item in inventory.items:
            if probe := tables.PROBES.get(item.route):
                folder, _separator, name = item.name.rsplit("/", 2)
                try:
                    copy.ask(f"{folder}/{probe.format(name)}", {})
                except Unreadable as exc:
                    if not exc.says(*server_texts.NO_NETWORK):
                        reading.unreadable[item.name] = f"cannot be used (status {exc.status})"
        for mount in inventory.settings_only:  # No request has reached these, so their plugins may be missing.
            if Browser(server.api).is_broken(mount):
                reading.unreadable[mount] = "cannot be used, because its plugin does not run"
        report["result"] = {"inventory": pack(inventory), "unreadable": reading.unreadable}


def main() -> None:
    inside.main(survey)
