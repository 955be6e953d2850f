# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A check of the token's permissions before any change is made."""

from __future__ import annotations

import typing as t

from .._base.errors import Forbidden
from .._http.client import Client

UPDATE = ("update",)
DELETE = ("delete",)
WRITE = ("create or update",)  # A new object needs the one on some paths, and the other on the rest.
SUDO = ("update", "sudo")  # for endpoints that need a privileged token
PATHS_PER_REQUEST = 500  # By default, OpenBao accepts 1,000 strings in a request.

Needs = t.Mapping[str, t.Sequence[str]]  # path -> capabilities


def missing(response: t.Mapping[str, t.Any], path: str, wanted: t.Sequence[str]) -> list[str] | None:
    """Return the capabilities that a response of sys/capabilities-self denies, or None if it does not cover `path`.

    OpenBao and Vault trim the spaces around a path, and so respond for another one. Only `root` holds for both.
    """
    if "root" in (response.get(path) or response.get(path.strip()) or ()):
        return []
    if path not in response:
        return None
    granted = response[path] or ()
    return [capability for capability in wanted if set(capability.split(" or ")).isdisjoint(granted)]


def check(client: Client, needs: Needs) -> bool:
    """Raise Forbidden if the token lacks a capability in `needs`.

    Returns False if the token may not query its own capabilities (the `default` policy allows that), or if the
    response leaves a path out, and True otherwise.
    """
    paths = list(needs)
    granted_by_path: dict[str, t.Any] = {}
    try:
        for first in range(0, len(paths), PATHS_PER_REQUEST):
            batch = paths[first : first + PATHS_PER_REQUEST]
            granted_by_path.update(client.put("sys/capabilities-self", {"paths": batch}).data)
            if "root" in (granted_by_path.get(batch[0]) or ()) and len(paths) > PATHS_PER_REQUEST:
                return True  # The other requests would say the same.
    except Forbidden:
        return False
    is_complete = True
    for path, wanted in needs.items():
        denied = missing(granted_by_path, path, wanted)
        if denied is None:
            is_complete = False
        elif denied:
            reason = f"no policy of this token allows to {' and '.join(denied)} {path}"
            raise Forbidden(f"permission denied: {reason}", 403, client.url)
    return is_complete
