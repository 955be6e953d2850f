# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules for KV mounts. The drill also runs them on the hosts, so they need only the standard library."""

from __future__ import annotations

import typing as t
from urllib.parse import quote

from . import server_texts
from .duration import unix_time
from .errors import ApiError
from .waiter import Waiter

T = t.TypeVar("T")

ENGINES = ("kv", "generic")
TYPES = (*ENGINES, "cubbyhole")  # A cubbyhole works like version 1, but each token has its own.
UPGRADE_WAIT_S = 60.0
PAUSE_S = 0.1
CLOCK_TOLERANCE_S = 2  # A server reports its time in whole seconds.


def version(mount: t.Mapping[str, t.Any]) -> int:
    """Return the version of a KV mount or a cubbyhole, or 0 for any other type."""
    if mount.get("type") not in TYPES:
        return 0
    options = mount.get("options") or {}
    return 2 if str(options.get("version")) == "2" else 1


def quoted(path: str) -> str:
    """Return `path` as it appears in a URL."""
    return quote(path, safe="/@:").replace("//", "/%2F")  # A server redirects a path with two slashes in a row.


def is_upgrading(error: ApiError) -> bool:
    """Return whether the error is from a mount that upgrades its data.

    A new version 2 mount also does that for a moment.
    """
    return error.says(server_texts.KV_UPGRADING)


def retry(send: t.Callable[[], T], timeout: float = UPGRADE_WAIT_S) -> T:
    """Repeat a request while its mount is upgrading. After `timeout` seconds, raise the last ApiError."""
    for _round in Waiter(timeout).rounds(PAUSE_S):
        try:
            return send()
        except ApiError as exc:
            if not is_upgrading(exc):
                raise
            error = exc
    raise error


def deletion_time(metadata: t.Mapping[str, t.Any]) -> float:
    """Return the Unix time at which a version of a secret was or will be deleted, or 0 if it has none."""
    return unix_time(metadata.get("deletion_time")) or 0


def is_due(deletion: float, now: float) -> bool:
    """Return whether a version's deletion time has passed at the server's time `now`.

    Only then may the version be missing.
    """
    return 0 < deletion <= now + CLOCK_TOLERANCE_S


def by_folder(paths: t.Iterable[str]) -> dict[str, list[str]]:
    """Return the last parts of the paths, by their folders."""
    folders: dict[str, list[str]] = {}
    for path in paths:
        parent, slash, name = path.rpartition("/")
        folders.setdefault(parent + slash, []).append(name)
    return folders


def is_normal(folder: str, names: t.Iterable[str]) -> bool:
    """Return whether a folder's listing describes these names. A server may normalise others, such as `a//b`."""
    return {"", ".", ".."}.isdisjoint([*folder.split("/")[:-1], *names])


def undestroyed(versions: t.Mapping[str, t.Any]) -> list[str]:
    """Return the numbers of the versions in a secret's metadata that are not destroyed, oldest first."""
    return [number for number in sorted(versions, key=int) if not versions[number].get("destroyed")]
