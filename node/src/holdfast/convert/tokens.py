# SPDX-License-Identifier: Apache-2.0
"""The conversion of tokens, with their cubbyholes and leases.

OpenBao and Vault store each token, and holdfast only its HMAC. All tokens can therefore move into holdfast, but only
those that the operator presents can move out.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field, replace

from holdfast.auth.token import records
from holdfast.auth.token.batch import LONGEST_TTL_PREFIX
from holdfast.auth.token.entry import WRAPPING, TokenEntry
from holdfast.auth.token.records import ACCESSOR_PREFIX, ID_PREFIX, PARENT_PREFIX, SALT_KEY, salted_id
from holdfast.auth.token.signed import SIGNING_KEY, token_id
from holdfast.convert import differences, foreign_tokens
from holdfast.convert.behaviour import objects, rows
from holdfast.convert.foreign_tokens import LEASE_INDEX, LEASES
from holdfast.convert.move import Move
from holdfast.core.mounts.entry import AUTH_PATH
from holdfast.framework.records import Record
from holdfast.logical import numbers
from holdfast.logical.response import Response

_ENVELOPE = frozenset(Response().envelope(""))


@dataclass(slots=True)
class _Token:
    """A token that is valid by itself.

    `name` is what its children have as `entry.parent`, and `problem` is why it cannot move. `key` is its storage key.
    """

    name: str = field(repr=False)
    key: str
    entry: TokenEntry
    problem: str = ""


def convert(move: Move) -> None:
    """Move the valid tokens that gain nothing in the target, and report the others."""
    stores = move.stores
    salt = stores.read(SALT_KEY)
    stores.carry(SALT_KEY)
    if move.outward:
        moved = _move_out(move, salt)
    else:
        moved = _movable(move, list(_read_foreign(move)))
        for token in moved:
            if move.inward:
                _move_in(move, salt, token)
            else:
                _carry(move, salt, token)
        _convert_leases(move)
    _check_kubernetes_mounts(move, moved)
    for prefix in (ID_PREFIX, ACCESSOR_PREFIX, PARENT_PREFIX, LONGEST_TTL_PREFIX, move.mounts["cubbyhole/"].data):
        stores.drop_below(prefix)


def _check_kubernetes_mounts(move: Move, moved: list[_Token]) -> None:
    login_paths = {token.entry.path for token in moved}
    for mount in move.mounts.values():
        if (mount.table, mount.type) == ("auth", "kubernetes"):
            has_tokens = any(path.startswith(mount.prefix) for path in login_paths)
            differences.check(move, mount.prefix, objects.of_kubernetes_mount(has_tokens))


def _parents_first(tokens: list[_Token]) -> list[tuple[_Token, _Token | None]]:
    """Return each token with its parent, after that parent. Tokens with a missing ancestor are left out."""
    children = defaultdict(list)
    for token in tokens:
        children[token.entry.parent].append(token)
    ordered: list[tuple[_Token, _Token | None]] = [(token, None) for token in children.pop("", ())]
    for parent, _ in ordered:
        ordered += [(child, parent) for child in children.pop(parent.name, ())]
    return ordered


def _movable(move: Move, tokens: list[_Token]) -> list[_Token]:
    """Return the tokens of OpenBao or Vault that move, and report the others. A token moves only with its parent."""
    moving: dict[str, _Token] = {}
    for token, parent in _parents_first(tokens):
        if parent is not None and parent.name not in moving:
            continue
        token.problem = token.problem or _check_differences(move, token.entry)
        if not token.problem:
            moving[token.name] = token
    for token in tokens:
        if token.name not in moving:
            reason = token.problem or "its parent does not move"
            move.report.log_in_again.append(("token", token.entry.accessor, reason))
    move.report.moves["tokens"] = len(moving)
    return list(moving.values())


def _read_foreign(move: Move) -> Iterator[_Token]:
    stores = move.stores
    for key in stores.unclaimed(ID_PREFIX):
        stored = stores.record(key)
        lease_key = foreign_tokens.lease_key(stored["path"], key.removeprefix(ID_PREFIX))
        has_lease = lease_key in stores.old
        lease = stores.record(lease_key) if has_lease else None
        entry = foreign_tokens.decode(stored, lease)
        if entry.num_uses < 0 or entry.expired():
            continue
        needs_lease = entry.policies != ["root"] or entry.ttl
        if has_lease or not needs_lease:
            yield _Token(stored["id"], key, entry, _foreign_problem(move, stored, entry))


def _foreign_problem(move: Move, stored: Record, entry: TokenEntry) -> str:
    """Return why a token of OpenBao or Vault cannot move, or "" if it can."""
    mount = move.mount_of(entry.path)
    if mount is None and entry.path.startswith(AUTH_PATH):
        return "its auth method has been disabled"
    if mount is not None and mount.prefix in move.left_mounts:
        return f"it is from {mount.prefix}, which is left behind"
    if not move.inward:
        return ""
    entity = move.identity.entity(entry.entity_id)
    if entry.entity_id and entity is None:
        return "its entity has been deleted"
    if entity is not None and entity.id in move.lost_groups:
        return f"its entity leaves the external group {move.lost_groups[entity.id]}, which has no alias"
    login_mount = None
    if mount is not None and mount.table == "auth" and mount.type != "token":
        login_mount = mount
    needs_mfa = move.identity.needs_mfa(login_mount, entity)
    if problem := move.unknown_settings(stored, foreign_tokens.FIELDS):
        return problem
    return move.mfa_reason if needs_mfa else ""


def _cubbyhole(move: Move, salt: bytes, token: str, entry: TokenEntry) -> str:
    """Return the folder in which OpenBao and Vault store the cubbyhole of `token`."""
    return foreign_tokens.cubbyhole(salt, move.mounts["cubbyhole/"].uuid, token, entry.cubbyhole_id)


def _move_in(move: Move, salt: bytes, token: _Token) -> None:
    stores = move.stores
    mount = move.mount_of(token.entry.path)
    entry = token.entry
    entity = move.identity.entity(entry.entity_id)
    entity_id = entity.id if entity else ""
    salted_parent = salted_id(salt, entry.parent) if entry.parent else ""
    internal_meta = None
    if mount is not None and mount.type != "token":
        internal_meta = {**(entry.internal_meta or {}), "mount_accessor": mount.accessor}
    entry = replace(
        entry,
        entity_id=entity_id,
        parent=salted_parent,
        cubbyhole_id=_cubbyhole(move, salt, token.name, entry),
        internal_meta=internal_meta,
    )
    for key, value in records.values(salted_id(salt, token.name), salted_id(salt, entry.accessor), entry).items():
        stores.put(key, value)
    folder = f"{move.mounts['cubbyhole/'].data}{entry.cubbyhole_id}/"
    if entry.policies == [WRAPPING] and folder + "response" in stores.old:
        response = numbers.decode_stored(stores.record(folder + "response")["response"].encode())
        known = {name: value for name, value in response.items() if name in _ENVELOPE}
        stores.put_record(folder + "response", {"response": numbers.encode(known).decode()})
    stores.carry_below(folder)


def _carry(move: Move, salt: bytes, token: _Token) -> None:
    """Move a token from OpenBao to Vault, which store it alike."""
    stores = move.stores
    entry = token.entry
    name = token.key.removeprefix(ID_PREFIX)
    for key in (
        token.key,
        foreign_tokens.lease_key(entry.path, name),
        ACCESSOR_PREFIX + foreign_tokens.index(salt, entry.accessor),
        records.link(foreign_tokens.index(salt, entry.parent), name),
    ):
        if key in stores.old:
            stores.carry(key)
    cubbyhole_id = _cubbyhole(move, salt, token.name, entry)
    stores.carry_below(f"{move.mounts['cubbyhole/'].data}{cubbyhole_id}/")


def _convert_leases(move: Move) -> None:
    """Move the leases of secrets if the target has leases, and report those that nothing will revoke."""
    stores = move.stores
    lost = Counter[str]()
    for key in stores.unclaimed(LEASES):
        if not stores.record(key).get("auth"):
            mount = move.mount_of(key.removeprefix(LEASES))
            if mount is not None and mount.prefix in move.left_mounts:
                lost[mount.prefix] += 1
            elif mount is None or move.inward:
                lost["leases"] += 1
            else:
                stores.carry(key)
                move.report.moves["leases"] += 1
        stores.drop(key)
    for key in stores.unclaimed(LEASE_INDEX):
        if LEASES + stores.take(key).decode() in stores.new:
            stores.carry(key)
    for name, count in lost.items():
        sentence = f"Leases of secrets that the new cluster will neither renew nor revoke: {count}."
        move.report.left_behind[name] = f"{move.report.left_behind.get(name, '')} {sentence}".strip()


def _read_own(move: Move) -> Iterator[_Token]:
    accessors = {mount.accessor for mount in move.mounts.values()}
    for key in move.stores.unclaimed(ID_PREFIX):
        entry = TokenEntry.from_bytes(move.stores.read(key))
        issuer = (entry.internal_meta or {}).get("mount_accessor")
        if entry.num_uses < 0 or entry.expired():
            continue
        if issuer is None or issuer in accessors:
            problem = _check_differences(move, entry) or move.unknown_settings(entry.more, ())
            yield _Token(key.removeprefix(ID_PREFIX), key, entry, problem)


def _check_differences(move: Move, entry: TokenEntry) -> str:
    """Report how the target treats a token differently. Return why it cannot move, or "" if it can."""
    has_own_limit = entry.explicit_max_ttl or entry.period
    applies = {
        rows.TOKEN_NETWORKS: entry.bound_cidrs and not entry.ttl,
        rows.TOKEN_RENEWAL: entry.role and entry.renewable and has_own_limit,
    }
    # A role may have thousands of tokens, and it is what the operator knows.
    if entry.role:
        name = f"tokens of auth/token/roles/{entry.role}"
    else:
        name = f"the token with the accessor {entry.accessor}"
    return differences.check(move, name, applies)


def _move_out(move: Move, salt: bytes) -> list[_Token]:
    """Move and return the presented tokens. Each becomes a child of its nearest ancestor that moves, or an orphan."""
    stores = move.stores
    report = move.report
    signing_key = stores.read(SIGNING_KEY) if SIGNING_KEY in stores.old else None
    ids = [token_id(token, signing_key) for token in move.presented]
    presented = {salted_id(salt, token): token for token in ids}
    moved = []
    # For each token, the ID of the parent for its children, and the earliest expiry of their ancestors that do not
    # move.
    inherited: dict[str, tuple[str, float | None]] = {"": ("", None)}
    for token, _ in _parents_first(list(_read_own(move))):
        entry = token.entry
        parent, deadline = inherited[token.entry.parent]
        expires = min(filter(None, (deadline, entry.expires)), default=None)
        plain_token = presented.pop(token.name, "")
        if token.problem or not plain_token:
            reason = token.problem if plain_token else "it was not presented, and holdfast stores only its hash"
            report.log_in_again.append(("token", entry.accessor, reason))
            inherited[token.name] = parent, expires
            continue
        inherited[token.name] = plain_token, None
        if deadline is not None:  # It must not outlive the ancestors that would have revoked it.
            max_ttl: float = int(deadline - entry.creation_time) or 1
            if entry.explicit_max_ttl:
                max_ttl = min(entry.explicit_max_ttl, max_ttl)
            entry = replace(entry, expires=expires, explicit_max_ttl=max_ttl, ttl=entry.ttl or max_ttl)
            entry.renewable = entry.renewable and not entry.role
        for key, value in foreign_tokens.encode(salt, plain_token, parent, entry).items():
            stores.put(key, value)
        cubbyholes = move.mounts["cubbyhole/"].data
        old_folder = f"{cubbyholes}{entry.cubbyhole_id}/"
        new_folder = f"{cubbyholes}{_cubbyhole(move, salt, plain_token, entry)}/"
        for key in stores.unclaimed(old_folder):
            stores.put(new_folder + key.removeprefix(old_folder), stores.take(key))
        moved.append(token)
    report.kept_tokens = [token.entry.accessor for token in moved]
    report.moves["tokens"] = len(report.kept_tokens)
    if presented:
        report.notes.append(f"Presented tokens that are not valid in the snapshot: {len(presented)}.")
    if not report.kept_tokens:
        report.notes.append("No token moves. To keep a root token, give it as root_token on standard input.")
    return moved
