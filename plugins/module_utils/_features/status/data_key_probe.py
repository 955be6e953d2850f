# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The search for standbys of OpenBao with an outdated data key. Only those that answer reads report their key."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.waiter import Waiter
from ..._cluster.models import Node
from ..._host.probing import Probes
from ..._http.client import Client
from .evidence import Observation
from .standbys import MAX_LAG_S

SUBJECT = "the data key"
KEY_STATUS = "sys/key-status"


def read_term(server: Client) -> int:
    """Return the number of the newest data key."""
    return int(server.get(KEY_STATUS).data["term"])


def examine(observed: Observation, leader: Client, standbys: t.Sequence[Node], probes: Probes) -> Observation:
    """Mark the standbys that keep an older data key than the leader."""
    for node in standbys:
        if observed.probes[node.url].serves_reads and not node.lacks_data_key:
            with probes.attempt(SUBJECT, of=node.url, kind="data_key"):
                observed = observed.with_probe(node.url, has_old_data_key=_lags(node, leader))
    return observed


def _lags(node: Node, leader: Client) -> bool:
    standby = Client(node.url, dataclasses.replace(leader.settings, recent=None))
    current_term = read_term(leader)
    return Waiter(MAX_LAG_S).poll(lambda: read_term(standby) < current_term, lambda lags: not lags)
