# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The state of a cluster, as one reading has found it. No I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._cluster.models import Node, Server
from .evidence import Observation

NOTHING_OBSERVED = Observation(time=0)


@dataclasses.dataclass(frozen=True)
class ClusterState:
    """The status of each address, and what the API has revealed beyond that."""

    nodes: t.Sequence[Node] = ()
    observed: Observation = NOTHING_OBSERVED
    leader: str = ""  # its API address, even if only a standby names it
    autopilot: dict[str, t.Any] = dataclasses.field(default_factory=dict)  # its configuration
    token_known: bool = True
    stored_keys: dict[str, t.Any] = dataclasses.field(default_factory=dict)  # the proofs of the keys that were given
    error: str = ""  # the reason why nothing could be read, for a caller that tolerates that

    @property
    def members(self) -> t.Sequence[Server]:
        """Return the members, or none if the membership cannot be read."""
        return self.observed.view.servers if self.observed.view else ()

    @property
    def membership_error(self) -> str:
        return self.observed.membership_error

    @property
    def initialized(self) -> bool:
        return any(node.initialized for node in self.nodes)

    @property
    def sealed(self) -> list[str]:
        return [node.url for node in self.nodes if node.reachable and node.sealed]

    @property
    def not_answering(self) -> list[str]:
        return [node.url for node in self.nodes if not node.reachable]

    @classmethod
    def from_dict(cls, data: t.Mapping[str, t.Any]) -> ClusterState:
        """Rebuild a state that an earlier task has returned, from the result of `dataclasses.asdict`."""
        nodes = [Node(**fields) for fields in data["nodes"]]
        return cls(**{**data, "nodes": nodes, "observed": Observation.from_dict(data["observed"])})
