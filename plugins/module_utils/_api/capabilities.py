# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A check of the token's permissions before any change is made."""

from __future__ import annotations

import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._api.client import Client
from ansible_collections.holdfast.raft.plugins.module_utils._errors import Forbidden

UPDATE, DELETE = ("update",), ("delete",)
SUDO = ("update", "sudo")  # for endpoints that need a privileged token
PATHS_PER_REQUEST = 500  # By default, OpenBao accepts 1,000 strings in a request.

Needs = t.Mapping[str, t.Sequence[str]]  # path -> capabilities


def check(client: Client, needs: Needs) -> bool:
    """Raise Forbidden if the token lacks a capability in `needs`.

    Returns False if the token may not query its own capabilities (the `default` policy allows that), and True
    otherwise.
    """
    paths, found = list(needs), dict[str, t.Any]()
    try:
        for first in range(0, len(paths), PATHS_PER_REQUEST):
            found.update(client.put("sys/capabilities-self", {"paths": paths[first : first + PATHS_PER_REQUEST]}).data)
    except Forbidden:
        return False
    for path, wanted in needs.items():
        has = set(found.get(path) or ())
        missing = [] if "root" in has else [capability for capability in wanted if capability not in has]
        if missing:
            allows = f"no policy of this token allows to {' and '.join(missing)} {path}"
            raise Forbidden(f"permission denied: {allows}", 403, client.url)
    return True
