# SPDX-License-Identifier: Apache-2.0
"""Checks that block new features until an upgrade is finished.

Servers of an earlier version could not handle the data that these features write (docs/decisions/0014).
"""

from __future__ import annotations

from typing import Final

from holdfast.logical.response import ApiError
from holdfast.storage.types import RaftMembership

KEY_ROTATION_FORMAT: Final = 3  # The first format in which running servers pick up a new data key, root key or seal.
SAFEGUARDS_FORMAT: Final = (
    3  # The first format with logins, response wrapping and audit devices. Earlier versions enforce none of these.
)
# A marker that is stored when an auth method is configured. It is a key because a snapshot reveals keys but not values.
FORMAT_MARKER_KEY = "core/format"
SAFEGUARDED_PREFIXES = (
    FORMAT_MARKER_KEY,
    "audit/",
)  # Prefixes of the storage keys that exist only if those features are in use.


def require_format(cluster: RaftMembership | None, wanted: int, what: str) -> None:
    """Raise ApiError 400 if the cluster's data format is still older than `wanted`.

    `what` names the blocked feature and is the subject of the error message.
    """
    if cluster is not None and cluster.format < wanted:
        raise ApiError(
            400,
            f"{what} has to wait until the upgrade is finished, because earlier versions do not support it: when every server runs "
            "the new version, run 'holdfast operator raft finish-upgrade'",
        )
