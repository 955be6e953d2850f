# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rules for OpenBao's namespaces that have their own seal. No I/O.

OpenBao shares the key of such a namespace only with standbys that answer reads themselves.
"""

from __future__ import annotations

import typing as t

from ..._cluster.namespaces import commands, describe
from .evidence import Evidence
from .finding import Diagnosis

ALTERNATIVE = "To keep such namespaces unsealed, set disable_standby_reads to false (docs/operate/load-balancer.md)"


def namespace_sealed(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find the namespaces that wait for their key holders."""
    paths = [path for path, is_sealed in evidence.observed.own_seals.items() if is_sealed]
    if not paths:
        return
    remedy = f"Let the key holders run {commands('unseal', paths)}"
    if has_forwarding_standbys(evidence):
        remedy += f". {ALTERNATIVE}"
    yield Diagnosis("", f"sealed, and not serving: {describe(paths)}", remedy)


def namespace_would_seal(evidence: Evidence) -> t.Iterator[Diagnosis]:
    """Find the unsealed namespaces that would not survive a failover."""
    paths = unsealed(evidence)
    if paths and has_forwarding_standbys(evidence):
        cause = f"a change of leader would seal {describe(paths)}, because standbys that forward reads get no key"
        yield Diagnosis("", cause, f"Have the key holders ready. {ALTERNATIVE}")


def unsealed(evidence: Evidence) -> list[str]:
    """Return the unsealed namespaces that have their own seal."""
    return [path for path, is_sealed in evidence.observed.own_seals.items() if not is_sealed]


def has_forwarding_standbys(evidence: Evidence) -> bool:
    """Return whether a server that could win an election forwards its reads."""
    standbys = [server for server in evidence.servers if server.unsealed and not server.node.is_leader]
    return any(server.may_lead and not server.probe.serves_reads for server in standbys)
