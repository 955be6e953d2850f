# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A check of the token's permissions before any change is made."""

from __future__ import annotations

import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._errors import Forbidden

UPDATE = ("update",)
DELETE = ("delete",)
SUDO = ("update", "sudo")  # for endpoints that need a privileged token
PATHS_PER_REQUEST = 500  # By default, OpenBao accepts 1,000 strings in a request.

Needs = t.Mapping[str, t.Sequence[str]]  # path -> capabilities


def check(client: Client, needs: Needs) -> bool:
    """Raise Forbidden if the token lacks a capability in `needs`.

    Returns False if the token may not query its own capabilities (the `default` policy allows that), and True
    otherwise.
    """
    paths = list(needs)
    granted_by_path: dict[str, t.Any] = {}
    try:
        for first in range(0, len(paths), PATHS_PER_REQUEST):
            batch = paths[first : first + PATHS_PER_REQUEST]
            granted_by_path.update(client.put("sys/capabilities-self", {"paths": batch}).data)
    except Forbidden:
        return False
    for path, wanted in needs.items():
        granted = set(granted_by_path.get(path) or ())
        if "root" in granted:
            continue
        missing = [capability for capability in wanted if capability not in granted]
        if missing:
            reason = f"no policy of this token allows to {' and '.join(missing)} {path}"
            raise Forbidden(f"permission denied: {reason}", 403, client.url)
    return True
