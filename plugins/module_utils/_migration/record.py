# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The inventory of a cluster, in which an HMAC stands for each value, and the file that holds it."""

from __future__ import annotations

import calendar
import contextlib
import dataclasses
import hmac
import json
import os
import re
import tempfile
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError

FORMAT = 1
WHOLE = ""  # In `Item.expires`, the object itself rather than one field.
_TIME = re.compile(r"(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d)(\.\d+)?(?:Z|([+-])(\d\d):(\d\d))")


class Item(t.NamedTuple):
    """One object of a cluster.

    - `fields`: an HMAC for each field.
    - `expires`: the Unix time at which the server removes a field, or the object, by itself.
    - `owner`: the name under which a report may leave it behind, if its own name does not begin with that.
    - `exact`: as in `tables.Listing`.
    - `policies`: the names of a token's policies.
    """

    kind: str
    name: str
    fields: t.Mapping[str, str]
    expires: t.Mapping[str, int] = {}
    owner: str = ""
    exact: bool = True
    policies: t.Sequence[str] = ()


@dataclasses.dataclass
class Inventory:
    """All objects of a cluster. `settings_only` names the mounts whose contents were not read."""

    product: str
    key_check: str
    canaries: bool = False
    items: list[Item] = dataclasses.field(default_factory=list)
    settings_only: list[str] = dataclasses.field(default_factory=list)


def seconds(value: object) -> float | None:
    """Return the Unix time of an RFC 3339 text, or None for anything else. Go's zero time is 0."""
    match = _TIME.fullmatch(value) if isinstance(value, str) else None
    if not match:
        return None
    if int(match[1]) < 1970 or not 1 <= int(match[2]) <= 12:
        return 0.0
    offset = int(f"{match[8]}1") * (int(match[9]) * 3600 + int(match[10]) * 60) if match[8] else 0
    return calendar.timegm(tuple(map(int, match.groups()[:6]))) + float(match[7] or 0) - offset


class Hasher:
    """The HMACs of one run. Each includes the object's name, so the file does not show which objects have equal values."""

    def __init__(self, key: str) -> None:
        self._key = key.encode()
        self.check = self.exact("", "key check")

    def exact(self, name: str, value: object) -> str:
        """Return the HMAC of a value in which every detail counts."""
        text = json.dumps([name, value], sort_keys=True, default=lambda number: {"\0number": str(number)})
        return hmac.digest(self._key, text.encode(), "sha256")[:12].hex()

    def settings(self, name: str, values: t.Mapping[str, t.Any], keep_empty: bool = False) -> dict[str, str]:
        """Return an HMAC for each field, regardless of how a product writes times, empty values and the order of lists.

        A time gets two HMACs, of its second rounded down and rounded to the nearest. See `same`.
        """
        found = {}
        for field, value in values.items():
            if moment := seconds(value):
                found[field] = f"{self.exact(name, int(moment))} {self.exact(name, int(moment + 0.5))}"
            elif (plain := _plain(value)) is not None or keep_empty:
                found[field] = self.exact(name, plain)
        return found


def same(old: str | None, new: str | None) -> bool:
    """Return whether two HMACs stand for the same value. Times that are less than half a second apart share one of their two."""
    return old == new or bool(old and new and any(first == second for first, second in zip(old.split(), new.split())))


def _plain(value: t.Any) -> t.Any:
    """Return a setting in one spelling, with None for every kind of empty value."""
    if isinstance(value, dict):
        return {key: plain for key, inner in value.items() if (plain := _plain(inner)) is not None} or None
    if isinstance(value, list):
        return sorted(map(_plain, value), key=lambda inner: json.dumps(inner, sort_keys=True, default=str)) or None
    moment = seconds(value)
    return (value if moment is None else int(moment)) or None


def save(inventory: Inventory, path: str) -> None:
    """Replace the file at `path` in one step. Only its owner may read it."""
    partial = ""
    try:
        handle, partial = tempfile.mkstemp(prefix=".inventory-", dir=os.path.dirname(os.path.abspath(path)))
        with os.fdopen(handle, "w", encoding="ascii") as file:
            file.write(json.dumps({"format": FORMAT, **vars(inventory)}, separators=(",", ":")))
            file.flush()
            os.fsync(file.fileno())
        os.replace(partial, path)
    except OSError as exc:
        with contextlib.suppress(OSError):
            os.unlink(partial)
        raise RaftError(f"the inventory cannot be written to {path}: {exc.strerror}. Give a path in a writable directory") from exc


def load(path: str) -> Inventory:
    """Read the file that `save` wrote."""
    advice = "Record it in the old cluster with state=recorded"
    try:
        with open(path, encoding="ascii") as file:
            stored = json.load(file)
        if stored.pop("format") != FORMAT or not stored["items"]:
            raise ValueError
        return Inventory(**{**stored, "items": [Item(*item) for item in stored["items"]]})
    except OSError as exc:
        raise RaftError(f"the inventory {path} cannot be read: {exc.strerror}. {advice}") from exc
    except (ValueError, KeyError, TypeError, AttributeError):
        raise RaftError(f"{path} is damaged, or is not an inventory of this version. {advice}") from None
