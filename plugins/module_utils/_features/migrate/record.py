# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The inventory of a cluster, in which an HMAC stands for each value, and the file that holds it."""

from __future__ import annotations

import base64
import dataclasses
import functools
import gzip
import hmac
import io
import json
import sys
import typing as t

from ..._base import durable
from ..._base.duration import unix_time
from ..._base.errors import RaftError

FORMAT = 1
WHOLE = ""  # In `Item.expires`, the object itself rather than one field.
_ITEMS_FOLLOW = b',"items":[\n'
_END = b"]}"
_COMPACT = json.JSONEncoder(separators=(",", ":"), default=dict)
_CANONICAL = json.JSONEncoder(sort_keys=True, default=lambda number: {"\0number": str(number)})


class Hashes(t.Mapping[str, str]):
    """The HMACs of an object's fields, in a quarter of the memory of a dictionary."""

    __slots__ = ("_positions", "_text")

    def __init__(self, fields: t.Mapping[str, str]) -> None:
        names = tuple(sorted(fields))
        self._positions = _positions(names)
        self._text = ",".join([fields[name] for name in names])

    def __getitem__(self, field: str) -> str:
        return self._text.split(",")[self._positions[field]]

    def __iter__(self) -> t.Iterator[str]:
        return iter(self._positions)

    def __len__(self) -> int:
        return len(self._positions)

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Hashes):
            return self._text == other._text and self._positions == other._positions
        return super().__eq__(other)


@functools.lru_cache(maxsize=4096)
def _positions(names: tuple[str, ...]) -> dict[str, int]:
    """Return the position of each name, in a dictionary that all objects with these fields share."""
    return {name: position for position, name in enumerate(names)}


class Item(t.NamedTuple):
    """One object of a cluster.

    - `fields`: an HMAC for each field.
    - `expires`: the Unix time at which the server removes a field, or the object, by itself.
    - `owner`: the name under which a report may leave it behind, if its own name does not begin with that.
    - `exact`: as in `tables.Listing`.
    - `policies`: the names of a token's policies.
    - `route`: the mount's type and the path below it, such as `auth/jwt/role/{}`, if that path declares its fields.
    - `defaults`: the fields that have their default value.
    - `created`: the Unix time at which a token was made.
    - `from_login`: whether an entity has nothing but what a login gives it.
    - `members`: the entities of an external group.
    - `entity`: the ID of a token's entity.
    - `has_parent`: whether a token ends when another one does.
    """

    kind: str
    name: str
    fields: t.Mapping[str, str]
    expires: t.Mapping[str, int] = {}
    owner: str = ""
    exact: bool = True
    policies: t.Sequence[str] = ()
    route: str = ""
    defaults: t.Sequence[str] = ()
    created: int = 0
    from_login: bool = False
    members: t.Sequence[str] = ()
    entity: str = ""
    has_parent: bool = False


@dataclasses.dataclass
class Inventory:
    """All objects of a cluster.

    `settings_only` names the mounts whose contents were not read. `declared` has the fields of each route.
    `sealed` names the namespaces that were sealed or locked.

    `samples` has what its transit keys have made; see key_samples.py. `limited_roles` are the AppRoles whose secret IDs
    have limited uses. `began` and `ended` are the server's times of the reading.

    If the cluster was in use, `busy_since` is the start of a reading before the snapshot. `recent` then names the
    tokens and the logins' entities that this reading lacked, and `renewed` the tokens that were renewed since.
    `lapsed` names the tokens whose parents may have expired since.

    `own_token` is the accessor of the run's token if that is renewable. The run renews it in both clusters.
    """

    product: str
    key_check: str
    canaries: bool = False
    items: list[Item] = dataclasses.field(default_factory=list)
    settings_only: list[str] = dataclasses.field(default_factory=list)
    declared: dict[str, list[str]] = dataclasses.field(default_factory=dict)
    samples: dict[str, list[t.Sequence[str]]] = dataclasses.field(default_factory=dict)
    limited_roles: list[str] = dataclasses.field(default_factory=list)
    began: float = 0
    ended: float = 0
    busy_since: float = 0
    recent: list[str] = dataclasses.field(default_factory=list)
    renewed: list[str] = dataclasses.field(default_factory=list)
    lapsed: list[str] = dataclasses.field(default_factory=list)
    own_token: str = ""
    sealed: list[str] = dataclasses.field(default_factory=list)

    def unread_namespaces(self) -> list[str]:
        """Return the namespaces that only have their names here, as all do in a file of version 0.11.0 or earlier."""
        return [item.name for item in self.items if item.kind == "namespace" and item.name in self.settings_only]


class Hasher:
    """The HMACs of one run.

    Each includes the object's name, so the file does not show which objects have equal values.
    """

    def __init__(self, key: str) -> None:
        self._keyed = hmac.new(key.encode(), digestmod="sha256")
        self.check = self.exact("", "key check")

    def exact(self, name: str, value: object) -> str:
        """Return the HMAC of a value in which every detail counts."""
        digest = self._keyed.copy()
        digest.update(_CANONICAL.encode([name, value]).encode())
        return digest.digest()[:12].hex()

    def settings(self, name: str, values: t.Mapping[str, t.Any], keep_empty: bool = False) -> dict[str, str]:
        """Return an HMAC for each field, regardless of how a product writes times, empty values and the order of lists.

        A time gets two HMACs, of its second rounded down and rounded to the nearest. See `same`.
        """
        hashes = {}
        times: dict[str, str] = {}  # A secret has the same time in several fields.
        for field, value in values.items():
            if not value and not keep_empty:
                continue
            if isinstance(value, str) and value in times:
                hashes[field] = times[value]
            elif moment := unix_time(value):
                times[value] = f"{self.exact(name, int(moment))} {self.exact(name, int(moment + 0.5))}"
                hashes[field] = times[value]
            elif (simple := plain(value)) is not None or keep_empty:
                hashes[field] = self.exact(name, simple)
        return hashes


def same(old: str | None, new: str | None) -> bool:
    """Return whether two HMACs stand for the same value.

    Times that are less than half a second apart share one of their two.
    """
    if old == new:
        return True
    if not old or not new:
        return False
    return any(first == second for first, second in zip(old.split(), new.split()))


def plain(value: t.Any) -> t.Any:
    """Return a setting in one spelling, with None for every kind of empty value."""
    if isinstance(value, dict):
        fields = {key: plain(inner) for key, inner in value.items()}
        non_empty = {key: inner for key, inner in fields.items() if inner is not None}
        return non_empty or None
    if isinstance(value, list):
        return sorted(map(plain, value), key=lambda inner: json.dumps(inner, sort_keys=True, default=str)) or None
    moment = unix_time(value)
    if moment is not None:
        value = int(moment)
    return value or None


def _lines(inventory: Inventory) -> t.Iterator[bytes]:
    """Yield an inventory as JSON. Each item has its own line, so that it can be read with little memory."""
    attributes = {"format": FORMAT, **vars(inventory)}
    del attributes["items"]
    yield _COMPACT.encode(attributes)[:-1].encode() + _ITEMS_FOLLOW
    for position, item in enumerate(inventory.items):
        separator = "," if position else ""
        yield f"{separator}{_COMPACT.encode(item)}\n".encode()
    yield _END


def _parse(lines: t.Iterator[bytes]) -> Inventory:
    first_line = next(lines, b"")
    if first_line.endswith(_ITEMS_FOLLOW):
        attributes = json.loads(first_line + _END)
        item_lines = iter(lambda: next(lines, b"").strip(b",\n"), _END)  # An early end gives invalid JSON.
        stored_items = map(json.loads, item_lines)
    else:  # A stored file of version 0.4.0 or earlier is one line.
        attributes = json.loads(first_line)
        stored_items = attributes["items"]
    if attributes.pop("format") != FORMAT:
        raise ValueError
    attributes["items"] = [_item(*stored) for stored in stored_items]
    return Inventory(**attributes)


def _item(kind: str, name: str, fields: t.Mapping[str, str], *details: t.Any) -> Item:
    """Return a stored item. It shares its empty containers with all others."""
    given = {attribute: value for attribute, value in zip(Item._fields[3:], details) if value not in ([], {})}
    return Item(sys.intern(kind), name, Hashes(fields), **given)


def pack(inventory: Inventory) -> str:
    """Return an inventory as compressed text, for its way from a host to the controller."""
    compressed = io.BytesIO()
    with gzip.GzipFile(fileobj=compressed, mode="wb", compresslevel=1) as stream:
        stream.writelines(_lines(inventory))
    return base64.b64encode(compressed.getvalue()).decode()


def unpack(text: str) -> Inventory:
    """Return the inventory that `pack` has encoded."""
    with gzip.GzipFile(fileobj=io.BytesIO(base64.b64decode(text))) as stream:
        return _parse(iter(stream))


def save(inventory: Inventory, path: str) -> None:
    """Replace the file at `path` in one step. Only its owner may read it."""
    content = io.BytesIO()
    content.writelines(_lines(inventory))
    try:
        durable.write(path, content.getvalue())
    except OSError as exc:
        raise RaftError(
            f"the inventory cannot be written to {path}: {exc.strerror}. Give a path in a writable directory"
        ) from exc


def load(path: str) -> Inventory:
    """Read the file that `save` wrote."""
    advice = "Record it in the old cluster with state=recorded"
    try:
        with open(path, "rb") as file:
            inventory = _parse(file)
        if not inventory.items:
            raise ValueError
        return inventory
    except OSError as exc:
        raise RaftError(f"the inventory {path} cannot be read: {exc.strerror}. {advice}") from exc
    except (ValueError, KeyError, TypeError, AttributeError):
        raise RaftError(f"{path} is damaged, or is not an inventory of this version. {advice}") from None
