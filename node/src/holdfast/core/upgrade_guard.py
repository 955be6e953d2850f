# SPDX-License-Identifier: Apache-2.0
"""Checks that block new features until an upgrade is finished.

Servers of an earlier version could not handle the data that these features write (docs/decisions/0014).
"""

from __future__ import annotations

from typing import Final

from holdfast.auth.token.records import ROLE_PREFIX
from holdfast.barrier.barrier import Barrier
from holdfast.framework.backend import BATCH_TOKENS_FORMAT, CERTIFICATES_FORMAT
from holdfast.identity import records as identity
from holdfast.logical.response import ApiError
from holdfast.storage.types import ABSENT, RaftMembership

KEY_ROTATION_FORMAT: Final = 3  # The first format in which running servers pick up a new data key, root key or seal.
# The first format with logins, response wrapping and audit devices. Earlier versions enforce none of these.
SAFEGUARDS_FORMAT: Final = 3
ROLES_AND_MOVES_FORMAT: Final = 4  # The first format with token roles, moves of mounts and upgrades of KV mounts.
IDENTITY_FORMAT: Final = 4  # The first format with entities, groups, and JWT, OIDC and Kubernetes logins.
TEMPLATE_SLASHES_FORMAT: Final = 5  # The first format with policies that allow slashes in identity templates.
# For each format, a marker that is stored with its mounts or policies. A snapshot reveals keys but not values.
FORMAT_MARKER_KEY = "core/format"
FORMAT_MARKERS = {
    SAFEGUARDS_FORMAT: FORMAT_MARKER_KEY,
    IDENTITY_FORMAT: "core/format-4",
    TEMPLATE_SLASHES_FORMAT: "core/format-5",
    CERTIFICATES_FORMAT: "core/format-6",
    BATCH_TOKENS_FORMAT: "core/format-7",
}
MOVING_PREFIX = "core/moving/"  # Followed by the ID of a move of a mount whose old tokens are still being revoked.
# For each format, the prefixes of the storage keys that exist only if its features are in use.
_PREFIXES = {
    SAFEGUARDS_FORMAT: (FORMAT_MARKER_KEY, "audit/"),
    IDENTITY_FORMAT: (ROLE_PREFIX, MOVING_PREFIX, identity.PREFIX, FORMAT_MARKERS[IDENTITY_FORMAT]),
    TEMPLATE_SLASHES_FORMAT: (FORMAT_MARKERS[TEMPLATE_SLASHES_FORMAT],),
    CERTIFICATES_FORMAT: (FORMAT_MARKERS[CERTIFICATES_FORMAT],),
    BATCH_TOKENS_FORMAT: (FORMAT_MARKERS[BATCH_TOKENS_FORMAT],),
}


def later_prefixes(cluster: RaftMembership | None) -> tuple[str, ...]:
    """Return the prefixes of the storage keys that the cluster must not hold until its upgrade is finished."""
    if cluster is None:
        return ()
    return tuple(prefix for since, prefixes in _PREFIXES.items() if cluster.format < since for prefix in prefixes)


async def logins_get_entities(cluster: RaftMembership | None, barrier: Barrier) -> bool:
    """Return whether a login may get an entity, which makes its token unreadable for earlier versions.

    Without Raft, no step finishes an upgrade. Data from an earlier version then waits until an operator uses identity.
    """
    if cluster is not None:
        return cluster.format >= IDENTITY_FORMAT
    signs = FORMAT_MARKERS[IDENTITY_FORMAT], identity.PREFIX + identity.REVISION
    return any([await barrier.version(key) != ABSENT for key in signs])


def writes_format(cluster: RaftMembership | None, wanted: int) -> bool:
    """Return whether the features of the data format `wanted` may be used."""
    return cluster is None or cluster.format >= wanted


def require_format(cluster: RaftMembership | None, wanted: int, what: str) -> None:
    """Raise ApiError 400 if the cluster's data format is still older than `wanted`.

    `what` names the blocked feature and is the subject of the error message.
    """
    if not writes_format(cluster, wanted):
        raise ApiError(
            400,
            f"{what} has to wait until the upgrade is finished, because earlier versions do not support it: when "
            "every server runs the new version, run 'holdfast operator raft finish-upgrade'",
        )
