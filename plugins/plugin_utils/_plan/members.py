# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The record on the controller of a cluster's name, ID, API addresses and history.

It outlasts a change of the inventory, so a rebuild can look for the old servers. See also decision 45.
"""

from __future__ import annotations

import json
import typing as t

from ...module_utils._base import durable
from ...module_utils._base.address import have_common_url
from ...module_utils._base.results import Inspection
from ...module_utils._cluster.backup import history
from ...module_utils._host.configuration import lasting
from ...module_utils._host.facts import text_of


class Members(t.NamedTuple):
    """The cluster that a home belongs to. The ID is empty if no server has told it."""

    name: str
    cluster_id: str
    servers: list[str]
    lineage: history.Lineage | None = None  # None means unknown, as in a record of version 0.6.0 or earlier.
    wiped: list[str] | None = None  # the former addresses whose servers the playbook shrink has wiped
    discarded: list[str] | None = None  # the histories whose hosts the old side has taken over
    lost: list[str] | None = None  # the hosts that a quorum recovery has left out, and that have not joined since
    variables: list[str] | None = None  # the lasting variables that are set for all servers, for a run with --limit

    def after(self, earlier: Members | None, with_data: t.Collection[str] = ()) -> Members:
        """Return this record, completed with what still holds of the `earlier` one.

        The wiped addresses, the discarded histories, the lost hosts and the variables always stay. The lineage stays if
        the cluster is the same, and has one of its earlier servers.

        `with_data` lists the servers that had data before the run. If none of them is in the earlier record, a failover
        test has ended: the original servers have taken back the recovered hosts. The test's history is then discarded.
        """
        if earlier is None:
            return self
        all_wiped = {*(earlier.wiped or ()), *(self.wiped or ())}
        wiped = [url for url in all_wiped if not have_common_url([url], self.servers)]
        record = self._replace(wiped=sorted(wiped) or None, discarded=earlier.discarded, lost=earlier.lost)
        record = record._replace(variables=earlier.variables)
        if earlier.lineage is None or not have_common_url(self.servers, earlier.servers):
            return record
        if self.cluster_id and earlier.cluster_id and self.cluster_id != earlier.cluster_id:
            return record
        record = record._replace(cluster_id=self.cluster_id or earlier.cluster_id, lineage=earlier.lineage)
        if earlier.lineage and with_data and not have_common_url(with_data, earlier.servers):
            discarded = [*(earlier.discarded or ()), history.id_of(earlier.lineage)]
            return record._replace(lineage=earlier.lineage[:-1], discarded=discarded)
        return record


def read(path: str) -> Members | None:
    """Return the record, or None if there is none. Raise ValueError if it is damaged."""
    try:
        with open(path, "rb") as stream:
            fields = json.load(stream)
        members = Members(fields["name"], fields["cluster_id"], list(map(str, fields["servers"])))
        if "wiped" in fields:
            members = members._replace(wiped=list(map(str, fields["wiped"])))
        if "discarded" in fields:
            members = members._replace(discarded=list(map(str, fields["discarded"])))
        if "lost" in fields:
            members = members._replace(lost=list(map(str, fields["lost"])))
        if "variables" in fields:
            members = members._replace(variables=sorted(set(fields["variables"]) & set(lasting.VARIABLES)))
        if "lineage" not in fields:
            return members
        lineage = history.parse(" ".join(fields["lineage"]))
        if list(lineage) != fields["lineage"]:
            raise ValueError(path)
        return members._replace(lineage=lineage)
    except FileNotFoundError:
        return None
    except (TypeError, KeyError) as exc:
        raise ValueError(path) from exc


def read_if_intact(path: str) -> Members | None:
    """Return the record, or None if it is missing or cannot be used."""
    try:
        return read(path)
    except (OSError, ValueError):
        return None


def lost_hosts(path: str) -> list[str]:
    """Return the hosts that a quorum recovery has left out, as far as this controller knows."""
    record = read_if_intact(path)
    return list(record.lost or ()) if record else []


def shared_variables(inspections: t.Iterable[Inspection]) -> set[str]:
    """Return the lasting variables that are set for all these servers, and that a new one needs too."""
    names = {name for name, variable in lasting.VARIABLES.items() if variable.is_shared}
    return names.intersection(*(inspection.get("set_variables", ()) for inspection in inspections))


def write(path: str, members: Members) -> None:
    """Replace the record if it has changed."""
    text = json.dumps({name: value for name, value in members._asdict().items() if value is not None})
    if text_of(path) != text:
        durable.write_note(path, text)
