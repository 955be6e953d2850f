# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The probe of the Raft files of running holdfast servers."""

from __future__ import annotations

import functools
import typing as t

from ..._base.errors import NotPossible
from ..._base.waiter import Waiter
from ..._cluster.models import ClusterView, Node
from ..._cluster.raft import verification
from ..._cluster.workers import for_each
from ..._host.probing import Probes
from ..._http.client import Client, Settings
from .evidence import Observation

# For more data, the last background pass is reported. A monitoring job would otherwise keep the disks busy.
LARGE_BYTES = 256 << 20
TIMEOUT_S = 10


def examine(
    observed: Observation, view: ClusterView, nodes: t.Sequence[Node], settings: Settings, probes: Probes
) -> Observation:
    """Add the result of each server's verification."""
    urls = [node.url for node in nodes if verification.is_verifiable(node) and not settings.refuses(node.url)]
    outcomes = for_each(urls, functools.partial(_examine, view, settings))
    for url, (result, own_probes) in zip(urls, outcomes):
        probes.failed += own_probes.failed
        probes.not_checked += own_probes.not_checked
        is_verified = not (own_probes.failed or own_probes.not_checked)
        observed = observed.with_probe(
            url, file_damage=result.damage, file_repairs=result.repairs, files_verified=is_verified
        )
    return observed


def _examine(view: ClusterView, settings: Settings, url: str) -> tuple[verification.Verification, Probes]:
    member = view.meant("", url)
    node_id = member.node_id if member else ""
    client = Client(url, settings)
    probes = Probes()
    result = verification.Verification()
    with probes.attempt("the files", of=node_id or url):
        result = verification.read_last(client, node_id)
        if result.size > LARGE_BYTES and not result.damage:
            raise NotPossible(_describe_age(result))
        result = verification.verify(client, node_id, Waiter(TIMEOUT_S))
        if not result.is_current and not result.damage:
            raise NotPossible(_describe_age(result))
    return result, probes


def _describe_age(result: verification.Verification) -> str:
    if result.age is None:
        return "their first verification has not ended yet"
    return f"they are large, and were last verified {result.age / 60:.0f} min ago"
