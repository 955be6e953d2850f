# SPDX-License-Identifier: Apache-2.0
"""One change of entities and groups, and the order in which a large one is stored. This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from holdfast.identity import records
from holdfast.identity.records import Entity, Group, Principal, Salted
from holdfast.storage.batches import MAX_KEYS

Writes = dict[str, bytes | None]  # None deletes the key.


class Change:
    """The writes of one change. `replaced` has the old and the new form of each entity and group in it."""

    def __init__(self, salted: Salted) -> None:
        self._salted = salted
        self.replaced: list[tuple[Principal | None, Principal | None]] = []
        self._together: Writes = {}  # The records, and the memberships of groups.
        self._nests_groups = False
        self._earlier: dict[str, Writes] = defaultdict(dict)  # The memberships of entities, by entity ID.
        self._later: dict[str, Writes] = defaultdict(dict)

    def replace(self, old: Principal | None, new: Principal | None) -> None:
        """Store, change or delete an entity or group, together with its indexes."""
        before = records.entries(self._salted, old) if old else {}
        after = records.entries(self._salted, new) if new else {}
        record_key = records.record_key(new.kind(), new.id) if new else None
        for key, value in after.items():
            # The record's version must change even if its value does not.
            if key == record_key or before.get(key) != value:
                self._together[key] = value
        for key in before.keys() - after.keys():
            self._together.setdefault(key, None)  # An alias may have moved to another owner in this change.
        self.replaced.append((old, new))

    def set_member(self, group_id: str, kind: str, member_id: str, *, member: bool, stays: bool = False) -> None:
        """Add an entity or group to a group, or remove it.

        `stays` says that the entity belongs to the group before and after the change, once through a member group.
        """
        value = b"1" if member else None
        writes = dict.fromkeys(records.membership_keys(group_id, kind, member_id), value)
        if kind == Group.kind():
            self._together |= writes
            self._nests_groups = True
        elif member == stays:
            self._earlier[member_id].update(writes)
        else:
            self._later[member_id].update(writes)

    def __bool__(self) -> bool:
        return bool(self._together or self._earlier or self._later)

    def _owners(self, kind: type[Principal]) -> set[str]:
        return {principal.id for pair in self.replaced for principal in pair if isinstance(principal, kind)}

    def affects_others(self) -> bool:
        """Return whether the change can affect an entity whose record it does not write."""
        if self._nests_groups or self._owners(Group):
            return True
        members = self._earlier.keys() | self._later.keys()
        return not members.issubset(self._owners(Entity))

    def transactions(self) -> Iterator[Writes]:
        """Yield the writes as one transaction, or as several if there are so many that they would stall every server.

        After each transaction, an entity has exactly the access from before the change, or the one from after it. A
        mixture could grant more than both, because policies also deny. Entities therefore leave a group before its
        record and member groups change, and join it afterwards. All memberships of one entity change at once.
        If the change is interrupted, the same request completes it.
        """
        together = dict(self._together)
        written_entities = self._owners(Entity)
        earlier: list[Writes] = []
        later: list[Writes] = []
        for by_entity, parts in ((self._earlier, earlier), (self._later, later)):
            for entity_id, writes in by_entity.items():
                if entity_id in written_entities:
                    together |= writes
                else:
                    parts.append(writes)
        return _batches([*earlier, together, *later])


def _batches(parts: Iterable[Writes]) -> Iterator[Writes]:
    """Join consecutive parts into transactions of at most MAX_KEYS keys. A larger part is not split."""
    batch: Writes = {}
    for part in parts:
        if batch and len(batch) + len(part) > MAX_KEYS:
            yield batch
            batch = {}
        batch |= part
    if batch:
        yield batch
