# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rule for a server of OpenBao or Vault that has missed a new data key. No I/O.

A standby that forwards requests hides this fault until it must decrypt a new entry, such as the next leader's address.
"""

from __future__ import annotations

from ..._base import server_texts
from ..._base.products import HOLDFAST
from . import availability, remedies
from .evidence import Evidence, ServerFacts
from .finding import Diagnosis


def data_key_missing(evidence: Evidence, server: ServerFacts) -> Diagnosis | None:
    """Find a server that cannot decrypt the current data. If it is elected, it seals itself."""
    if not _lacks_key(server):
        return None
    cause = f"{server.label} cannot lead: it has missed a new data key"
    if sealed := availability.sealed(evidence, server):
        remedy = "Unseal it, which loads the key. With auto-unseal, that needs a restart"
        return Diagnosis(server.name, f"{cause}, and has sealed itself", remedy, sealed.commands)
    # One run must restart all of them. The restart check allows the first restart although the others are unhealthy.
    servers = [other for other in evidence.servers if other.unsealed and _lacks_key(other)]
    return Diagnosis(
        server.name, cause, "Restart it, which loads the key", [remedies.rolling_restart(evidence, servers)]
    )


def _lacks_key(server: ServerFacts) -> bool:
    node = server.node
    if not node.reachable or node.is_leader or node.product == HOLDFAST.name:
        return False
    if node.lacks_data_key or server.probe.has_old_data_key or server_texts.NO_DATA_KEY in server.fails_clients:
        return True
    return server_texts.NO_DATA_KEY in server.report.logged(server_texts.NO_DATA_KEY, *server_texts.KEYS_LOADED)
