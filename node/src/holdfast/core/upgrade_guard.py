# SPDX-License-Identifier: Apache-2.0
"""What waits for the end of an upgrade, since servers of an earlier version could not go on with it (docs/decisions/0014)."""

from __future__ import annotations

from typing import Final

from holdfast.logical.response import ApiError
from holdfast.storage.types import RaftMembership

OTHER_KEYS: Final = 3  # the format with which servers take up another data key, root key or seal while they run
SAFEGUARDS: Final = (
    3  # the format with logins, wrapped answers and audit devices: an earlier version would enforce none of it
)
MARK = "core/format"  # stored with the settings of an auth method: a snapshot shows its keys, and no values
SAFEGUARDED = (MARK, "audit/")  # how keys begin that only a state with such safeguards has


def needs_format(cluster: RaftMembership | None, wanted: int, what: str) -> None:
    """Raises ApiError 400 while the cluster may still write an earlier format than `wanted`. `what` begins the sentence."""
    if cluster is not None and cluster.format < wanted:
        raise ApiError(
            400,
            f"{what} has to wait until the upgrade is finished, since an earlier version could not follow: when every server runs "
            "the new version, run 'holdfast operator raft finish-upgrade'",
        )
