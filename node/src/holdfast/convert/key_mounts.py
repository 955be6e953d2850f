# SPDX-License-Identifier: Apache-2.0
"""The steps that PKI, SSH and transit mounts share in a move to or from holdfast.

Such a mount moves whole or not at all.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Collection, Iterator, Mapping

from holdfast.convert import differences
from holdfast.convert.behaviour.model import Difference
from holdfast.convert.move import Move
from holdfast.convert.report import NAMED_BY_OPERATOR, listed
from holdfast.core.mounts.entry import MountEntry
from holdfast.engines import asymmetric
from holdfast.framework.records import Record
from holdfast.framework.schema import Schema
from holdfast.logical.response import ApiError


class Draft:
    """The new data of one mount, before anything is written. Names and API paths are relative to the mount.

    - `records`: the new values, by name.
    - `copies`: the old name of each value that moves unchanged, by its new name.
    - `obstacles`: the reasons why the mount cannot move.
    - `differences`: an API path, the rows that may apply to it, and its new record.
    - `changed`: the API path and the field of each setting that the target shows differently, to the same effect.
    """

    def __init__(self, move: Move, mount: MountEntry) -> None:
        self.move = move
        self.mount = mount
        self.records: dict[str, Record | bytes] = {}
        self.copies: dict[str, str] = {}
        self.obstacles: list[str] = []
        self.differences: list[tuple[str, Mapping[Difference, object], Record]] = []
        self.changed: list[tuple[str, str]] = []
        self.untaken = {key.removeprefix(mount.data) for key in move.stores.old.keys(mount.data)}

    def take(self, *places: str) -> list[str]:
        """Claim and return the remaining names at `places`. One that ends in "/" stands for all names below it."""
        folders = tuple(place for place in places if place.endswith("/"))
        names = self.untaken.intersection(places)
        if folders:
            names.update(name for name in self.untaken if name.startswith(folders))
        self.untaken -= names
        return sorted(names)

    def read(self, name: str) -> Record:
        """Claim a name and return its old record, or {} if it has none."""
        self.untaken.discard(name)
        key = self.mount.data + name
        stores = self.move.stores
        return dict(stores.record(key)) if key in stores.old else {}

    @contextlib.contextmanager
    def checking(self, path: str) -> Iterator[None]:
        """Turn an ApiError or a parser's error into an obstacle that names the object at `path`."""
        try:
            with asymmetric.reading("record", "a known format"):
                yield
        except ApiError as error:
            self.obstacles.append(f"{path} ({error})")

    def known(self, record: Record, fields: Collection[str], harmless: Collection[str] = ()) -> Record:
        """Return the `fields` of a record. Raises ApiError if another one is set that is not `harmless`."""
        refuse(self.move.unknown_settings(record, {*fields, *harmless}))
        return {name: value for name, value in record.items() if name in fields}

    def enforced(self, record: Record, schema: Schema, harmless: Collection[str] = ()) -> Record:
        """Return a record with all fields of `schema`. Raises ApiError if it sets what holdfast does not enforce."""
        refuse(schema.problem(record))
        return schema.new() | self.known(record, schema.new(), harmless)


Rule = Callable[[Draft], None]
"""A function that fills in the draft for one type of mount."""


def refuse(reason: object) -> None:
    """Raise ApiError with the reason why an object cannot move, if there is one."""
    if reason:
        raise ApiError(400, str(reason))


def obstacle(rule: Rule, move: Move, mount: MountEntry) -> str:
    """Return why a mount does not move, or "". One that the operator has named stays behind even if it could move."""
    draft = Draft(move, mount)
    with draft.checking("its data"):
        rule(draft)
        for name in draft.untaken:
            short_name = "/".join(name.split("/")[:2])
            draft.obstacles.append(f"the record {short_name}")
    if draft.obstacles:
        return f"{move.target.title} cannot take over {listed(draft.obstacles)}"
    if move.report.accepts(mount.prefix):
        return NAMED_BY_OPERATOR
    return ""


def convert(rule: Rule, move: Move, mount: MountEntry) -> None:
    """Move a mount that has no obstacle."""
    draft = Draft(move, mount)
    stores = move.stores
    rule(draft)
    for path, applies, record in draft.differences:
        differences.check(move, mount.prefix + path, applies, record)
    for path, field in draft.changed:
        move.report.changed_settings.append((mount.prefix + path, field))
    for name, old in draft.copies.items():
        stores.put(mount.data + name, stores.take(mount.data + old))
    for name, value in draft.records.items():
        if isinstance(value, bytes):
            stores.put(mount.data + name, value)
        else:
            stores.put_record(mount.data + name, value)
    stores.drop_below(mount.data)
