# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules for the differences that logins cause after the snapshot. This module does no I/O."""

from __future__ import annotations

import collections
import re
import typing as t

from .findings import NEW_LOGINS, RENEWALS
from .record import WHOLE, Inventory, Item

CLOCK_TOLERANCE_S = 2  # The server tells its time in whole seconds.
GENERATED_NAME = re.compile(r"entity_[0-9a-f]{8}(\.\w+)?")  # The suffix is the ID of a namespace.


def is_from_login(entity: t.Mapping[str, t.Any]) -> bool:
    """Return whether an entity has nothing but what a first login gives it."""
    aliases = entity.get("aliases") or []
    if len(aliases) != 1 or aliases[0].get("custom_metadata"):
        return False
    if any(entity.get(field) for field in ("policies", "metadata", "disabled", "merged_entity_ids")):
        return False
    return bool(GENERATED_NAME.fullmatch(entity.get("name", "")))


def mark(inventory: Inventory, earlier: Inventory) -> None:
    """Record in `inventory` what logins and renewals have done since `earlier`."""
    earlier_items = {(item.kind, item.name): item for item in earlier.items}
    inventory.busy_since = earlier.began
    for item in inventory.items:
        earlier_item = earlier_items.get((item.kind, item.name))
        if earlier_item is None:
            if item.kind == "token" or item.from_login:
                inventory.recent.append(item.name)
        elif item.kind == "token" and item.name != inventory.own_token and _lasts_longer(item, earlier_item):
            inventory.renewed.append(item.name)
    # Groups are read after the entities, so they can have members that are newer still.
    entities = {item.name for item in (*earlier.items, *inventory.items) if item.kind == "entity"}
    inventory.recent += sorted({member for item in inventory.items for member in item.members} - entities)
    tokens = {item.name: item for item in (*earlier.items, *inventory.items) if item.kind == "token"}
    expired = [token for token in tokens.values() if is_expired(token, inventory.ended)]
    inventory.lapsed = sorted(_possible_children(expired, earlier.items))


def is_expired(token: Item, now: float) -> bool:
    return WHOLE in token.expires and token.expires[WHOLE] <= now + CLOCK_TOLERANCE_S


def _possible_children(parents: t.Iterable[Item], items: t.Iterable[Item]) -> set[str]:
    """Return the tokens that `parents` may have made. No server shows a token's parent, but both have one entity."""
    lifetimes = collections.defaultdict(list)
    for parent in parents:
        if parent.entity:
            lifetimes[parent.entity].append((parent.created, parent.expires[WHOLE]))
    children = set()
    for item in items:
        if item.has_parent and any(start <= item.created <= end for start, end in lifetimes[item.entity]):
            children.add(item.name)
    return children


def _lasts_longer(token: Item, other: Item) -> bool:
    return token.expires.get(WHOLE, 0) > other.expires.get(WHOLE, 0)


class Logins:
    """The logins that are marked in the old cluster's inventory.

    The methods take an object in the old and the new cluster, and the fields in which it differs.
    """

    def __init__(self, inventory: Inventory) -> None:
        self._inventory = inventory
        self._recent = frozenset(inventory.recent)
        self._renewed = frozenset(inventory.renewed)
        self._lapsed = frozenset(inventory.lapsed)

    def expired_with_parents(self, new: Inventory, now: float) -> set[str]:
        """Return the tokens that the new cluster may lack because their parents have expired there."""
        lost_renewals = self._renewed - {item.name for item in new.items}
        items = self._inventory.items
        expired = [item for item in items if is_expired(item, now) or item.name in lost_renewals]
        return (_possible_children(expired, items) | self._lapsed) - self._recent

    def consent_for(self, old: Item | None, new: Item | None, fields: set[str]) -> str:
        """Return the consent that accepts a difference, or "" if there is none."""
        if old is None:
            return ""
        if old.kind == "token" and (new is None or (fields == {"expire_time"} and _lasts_longer(old, new))):
            if old.name in self._renewed:
                return RENEWALS
            return NEW_LOGINS if old.name in self._recent else ""
        if old.from_login and old.name in self._recent:
            return NEW_LOGINS if new is None or fields <= {"aliases", "last_update_time"} else ""
        if new and set(old.members) > set(new.members) and fields <= {"member_entity_ids", "last_update_time"}:
            return NEW_LOGINS if set(old.members) - set(new.members) <= self._recent else ""
        return ""

    def is_stale(self, old: Item | None, new: Item | None, fields: set[str]) -> bool:
        """Return whether a recent or lapsed token has ended, or has lost uses or time, after the snapshot."""
        if new is None or new.kind != "token" or not self._inventory.busy_since:
            return False
        if old:
            is_shortened = fields == {"expire_time"} and WHOLE in old.expires and _lasts_longer(new, old)
            return old.name in self._recent and ("num_uses" in fields or is_shortened)
        if new.name in self._lapsed:
            return True
        return (
            self._inventory.busy_since - CLOCK_TOLERANCE_S <= new.created <= self._inventory.ended + CLOCK_TOLERANCE_S
        )
