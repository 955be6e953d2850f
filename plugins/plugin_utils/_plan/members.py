# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The record on the controller of a cluster's name, ID and API addresses.

It outlasts a change of the inventory, so a rebuild can look for the old servers. See also decision 45.
"""

from __future__ import annotations

import json
import typing as t

from ...module_utils._base import durable
from ...module_utils._host.facts import text_of


class Members(t.NamedTuple):
    """The cluster that a home belongs to. The ID is empty if no server has told it."""

    name: str
    cluster_id: str
    servers: list[str]


def read(path: str) -> Members | None:
    """Return the record, or None if there is none. Raise ValueError if it is damaged."""
    try:
        with open(path, encoding="utf-8-sig") as stream:
            fields = json.load(stream)
        return Members(fields["name"], fields["cluster_id"], list(map(str, fields["servers"])))
    except FileNotFoundError:
        return None
    except (TypeError, KeyError) as exc:
        raise ValueError(path) from exc


def write(path: str, members: Members) -> None:
    """Replace the record if it has changed."""
    text = json.dumps(members._asdict())
    if text_of(path) != text:
        durable.write(path, text.encode(), 0o600)
