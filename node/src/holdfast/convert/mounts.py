# SPDX-License-Identifier: Apache-2.0
"""The conversion of the mount tables, and the rule for the data of each type of mount.

To carry a new type, add a row to `KINDS`. A mount without a row for the target is left behind.
"""

from __future__ import annotations

import json
import re
import uuid
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from holdfast.api.tune import CONFIG_NAMES
from holdfast.auth.token.entry import TOKEN_TYPES
from holdfast.convert import (
    cert_logins,
    differences,
    encoding,
    key_mounts,
    kv,
    logins,
    losses,
    pki,
    role_methods,
    ssh,
    transit,
)
from holdfast.convert.behaviour import rows
from holdfast.convert.move import Move
from holdfast.convert.products import PRODUCTS, VAULT, Product
from holdfast.convert.report import listed
from holdfast.core.mounts.entry import CASE_SENSITIVE_ALIAS, UNMOUNTED_PREFIX, MountEntry, built_in
from holdfast.core.mounts.moves import MOVING_PREFIX
from holdfast.identity.records import RESERVED_POLICIES

_ALIASES = {"generic": "kv"}
_PLUGIN_FIELDS = ("plugin_version", "running_plugin_version", "running_sha256")
# The records that every identity store has, and those of its entities and groups.
_PLAIN_IDENTITY = re.compile(
    r"packer/(group/|local-aliases/)?buckets/|casesensitivity$|oidc_tokens/(named_keys/default$|public_keys/)"
    r"|oidc_provider/(assignment/allow_all|provider/default)$"
)
_IDENTITY_TOKENS = ("oidc_tokens/", "oidc_provider/")
_IDENTITY_OBJECTS = {"oidc_tokens/roles/": "role", "oidc_provider/client/": "client"}
# Storage keys and settings of OpenBao's engines that Vault would ignore or misread.
_OPENBAO_KEYS = {"jwt": ("cel/",), "oidc": ("cel/",), "pki": ("cel/",), "ssh": ("config/issuer/",)}
_OPENBAO_SETTINGS = re.compile(rb'"(token_strictly_bind_ip|soft_deleted)":true')
_LAST_SHARED_KEY_TYPE = 9  # The two products number later types of transit keys differently.


@dataclass(frozen=True, slots=True)
class Kind:
    """The rule for one type of mount.

    `convert` claims its data, and `targets` are the products that serve it. `obstacle` returns why one particular mount
    cannot move, or "".
    """

    convert: Callable[[Move, MountEntry], object]
    targets: tuple[Product, ...] = tuple(PRODUCTS.values())
    obstacle: Callable[[Move, MountEntry], str] = lambda move, mount: ""


def _elsewhere(move: Move, mount: MountEntry) -> None:
    """Do nothing, because another step converts the data of this built-in mount."""


def _carry(move: Move, mount: MountEntry) -> None:
    move.stores.carry_below(mount.data)


def _identity(move: Move, mount: MountEntry) -> None:
    """Move the entities and groups, and report the other settings of the identity store that stay behind."""
    identity = move.identity
    move.report.moves.update(entities=len(identity.entities), groups=len(identity.groups))
    if not move.involves_holdfast:
        _carry(move, mount)
        return
    _strip_reserved_policies(move)
    if move.outward:
        local_accessors = {entry.accessor for entry in move.mounts.values() if entry.local}
        identity.write_foreign(move.stores, mount.data, local_accessors)
    else:
        _move_identity_in(move, mount)


def _strip_reserved_policies(move: Move) -> None:
    """Normalise the policies of all entities and groups, and remove those that they must never have."""
    stripped = []
    for principal in move.identity.principals():
        names = {name.strip().lower() for name in principal.policies} - {""}
        principal.policies = sorted(names.difference(RESERVED_POLICIES))
        if len(principal.policies) < len(names):
            stripped.append(f"{principal.kind()} {principal.name}")
    if stripped:
        move.report.notes.append(f"These lose the policy {' or '.join(RESERVED_POLICIES)}: {listed(stripped)}.")


def _move_identity_in(move: Move, mount: MountEntry) -> None:
    """Write the identity store for holdfast, and report what it cannot take over."""
    stores = move.stores
    identity = move.identity
    report = move.report
    if same := listed(identity.same_names()):
        report.problems.append(
            f"holdfast ignores case in names, and cannot tell these apart: {same}; rename, merge or delete one of "
            "each, and save a new snapshot"
        )
    move.lost_groups = identity.empty_groups_without_alias()
    identity.write_own(stores)
    left_accessors = {entry.accessor for entry in move.left_mounts.values()}
    frozen_groups = [group for group in identity.groups.values() if any(map(group.alias_at, left_accessors))]
    if frozen := listed(group.name for group in frozen_groups):
        report.notes.append(
            "No login will update the members of these external groups, because their auth method stays behind: "
            f"{frozen}."
        )
    plain_keys = [key for key in stores.unclaimed(mount.data) if _PLAIN_IDENTITY.match(key, len(mount.data))]
    stores.drop(*plain_keys)
    dropped_count = 0
    for folder in _IDENTITY_TOKENS:
        dropped_count += stores.drop_below(mount.data + folder)
    if dropped_count:
        objects = losses.counted(stores.old, _IDENTITY_OBJECTS, mount.data) or "no role or client"
        report.left_behind["identity-tokens"] = (
            f"The keys and settings for identity tokens and for being an OIDC provider, with {objects}. Services can "
            "no longer get or verify these tokens, or sign users in through the cluster."
        )


def _with_holdfast(convert: Callable[[Move, MountEntry], None], obstacle: Callable[[Move, MountEntry], str]) -> Kind:
    """Return a rule that uses these functions to or from holdfast, and copies the mount from OpenBao to Vault."""

    def convert_or_carry(move: Move, mount: MountEntry) -> None:
        if move.involves_holdfast:
            convert(move, mount)
        else:
            _carry(move, mount)

    def find_obstacle(move: Move, mount: MountEntry) -> str:
        if move.involves_holdfast:
            return obstacle(move, mount)
        return _only_in_openbao(move, mount)

    return Kind(convert_or_carry, obstacle=find_obstacle)


def _key_mount(rule: key_mounts.Rule) -> Kind:
    """Return the rule for a type of mount that moves whole or not at all."""
    return _with_holdfast(partial(key_mounts.convert, rule), partial(key_mounts.obstacle, rule))


def _only_in_openbao(move: Move, mount: MountEntry) -> str:
    """Return the first thing in a mount of OpenBao that Vault's engine of the same type does not support, or ""."""
    for key in move.stores.unclaimed(mount.data):
        name = key.removeprefix(mount.data)
        if name.startswith(_OPENBAO_KEYS.get(mount.type, ())):
            return f"only OpenBao reads its record {name}"
        if setting := _OPENBAO_SETTINGS.search(move.stores.read(key)):
            return f"only OpenBao enforces {setting[1].decode()} in its record {name}"
        is_key = mount.type == "transit" and name.startswith("policy/")
        if is_key and move.stores.record(key)["type"] > _LAST_SHARED_KEY_TYPE:
            return f"Vault would misread the type of its key {name.removeprefix('policy/')}"
    return ""


_SHARED_ENGINES = ("database", "kubernetes", "ldap", "openldap", "rabbitmq", "totp")
_SHARED_AUTH = ("kerberos", "ldap", "radius")
_SHARED = Kind(_carry, (VAULT,), _only_in_openbao)
KINDS: dict[tuple[str, str], Kind] = {
    **{("mounts", name): _SHARED for name in _SHARED_ENGINES},
    **{("auth", name): _SHARED for name in _SHARED_AUTH},
    **{("auth", name): _with_holdfast(role_methods.convert, role_methods.obstacle) for name in role_methods.TYPES},
    ("mounts", "pki"): _key_mount(pki.rule),
    ("mounts", "ssh"): _key_mount(ssh.rule),
    ("mounts", "transit"): _key_mount(transit.rule),
    ("mounts", "system"): Kind(_elsewhere),
    ("mounts", "cubbyhole"): Kind(_elsewhere),
    ("mounts", "identity"): Kind(_identity),
    ("mounts", "kv"): Kind(kv.convert),
    ("auth", "token"): Kind(_elsewhere),
    ("auth", "approle"): Kind(logins.convert_approle),
    ("auth", "cert"): _with_holdfast(cert_logins.convert, cert_logins.obstacle),
    ("auth", "userpass"): Kind(logins.convert_userpass),
}
"""The rules by table and type."""


def select(move: Move) -> None:
    """Read the mount tables and the identity store, and decide which mounts move."""
    stores = move.stores
    report = move.report
    source_mounts = _read(move)
    if move.outward:
        move.identity.read_own(stores)
    else:
        by_path = {mount.prefix: mount for mount in (*built_in(), *source_mounts)}
        move.identity.read_foreign(stores, by_path["identity/"].data)
    for mount in source_mounts:
        if mount.next_options:
            report.problems.append(f"the mount {mount.path} is being upgraded; wait for that, and save a new snapshot")
        obstacle = _obstacle(move, mount)
        if not obstacle:
            move.mounts[mount.prefix] = mount
            continue
        move.left_mounts[mount.prefix] = mount
        has_data = stores.drop_below(mount.data) > 0
        is_built_in = mount.type != "kv" and mount.prefix in move.source.reserved
        if has_data or not is_built_in:
            report.left_behind[mount.prefix] = losses.of_mount(stores.old, mount, obstacle)
    for mount in built_in():
        move.mounts.setdefault(mount.prefix, mount)
    unfinished_count = stores.drop_below(UNMOUNTED_PREFIX) + stores.drop_below(MOVING_PREFIX)
    if unfinished_count:
        report.problems.append("a mount is being disabled, moved or upgraded; wait for that, and save a new snapshot")


def _read(move: Move) -> list[MountEntry]:
    """Claim the mount tables and return their entries. As in OpenBao, a whole table replaces single entries."""
    stores = move.stores
    records: list[dict[str, Any]] = []
    for key in ("core/mounts", "core/local-mounts", "core/auth", "core/local-auth"):
        entry_keys = stores.unclaimed(key + "/")
        if key in stores.old:
            records += stores.record(key)["entries"] or []
        else:
            records += map(stores.record, entry_keys)
        stores.drop(key, *entry_keys)
    mounts = [MountEntry.from_dict(raw) for raw in records if raw.get("namespace_id") in (None, "", "root")]
    if len(mounts) < len(records):
        move.report.left_behind["namespaces"] = losses.NAMESPACES
    paths = [mount.prefix for mount in mounts]
    if len(set(paths)) < len(paths):
        twice = listed(path for path in paths if paths.count(path) > 1)
        move.report.problems.append(f"two mounts have the path {twice}; disable or move it, and save a new snapshot")
    return [replace(mount, type=_ALIASES.get(mount.type, mount.type)) for mount in mounts]


def _obstacle(move: Move, mount: MountEntry) -> str:
    kind = KINDS.get((mount.table, mount.type))
    if kind is None or move.target not in kind.targets:
        return f"its type cannot move to {move.target.title}"
    if mount.more.get("running_sha256"):
        return "an external plugin serves it"
    if mount.more.get("tainted"):
        return "it was being disabled or moved when the snapshot was saved"
    if mount.prefix.startswith(move.target.reserved):
        return f"{move.target.title} has a built-in mount at that path"
    return kind.obstacle(move, mount)


def convert(move: Move) -> None:
    """Move the data of the selected mounts, and write the target's mount tables."""
    tables: dict[str, list[dict[str, Any]]] = {
        "core/mounts": [],
        "core/local-mounts": [],
        "core/auth": [],
        "core/local-auth": [],
    }
    for mount in move.mounts.values():
        for name in _PLUGIN_FIELDS:
            mount.more.pop(name, None)
        if move.outward and not mount.more.get(kv.BACKEND_UUID):
            mount.more[kv.BACKEND_UUID] = str(uuid.uuid4())
        if mount.type == "token" and mount.config.get("token_type", "default") == "default":
            mount.config["token_type"] = "default-service"  # noqa: S105
        if move.inward:
            _drop_unknown_settings(move, mount)
        _check_alias_case(move, mount)
        differences.check(move, mount.prefix, {rows.BATCH_TOKENS: "batch" in mount.config.get("token_type", "")})
        differences.check_roles(move, mount)
        KINDS[mount.table, mount.type].convert(move, mount)
        move.report.moves["mounts"] += 1
        if move.inward:
            move.stores.put(mount.key, mount.to_bytes())
            continue
        stored = json.loads(mount.to_bytes())
        if "token_type" in mount.config:
            stored["config"]["token_type"] = TOKEN_TYPES.index(mount.config["token_type"])
        table_key = f"core/local-{mount.table}" if mount.local else f"core/{mount.table}"
        tables[table_key].append(stored)
    for key, entries in tables.items():
        if move.target.whole_tables:
            table_type = "auth" if key.endswith("auth") else "mounts"
            move.stores.put(key, encoding.table(table_type, entries))
        else:
            for stored in entries:
                move.stores.put_record(f"{key}/{stored['uuid']}", stored)


def _check_alias_case(move: Move, mount: MountEntry) -> None:
    """Report a mount whose matching of names changes, and keep holdfast's default where the target can."""
    setting = mount.config.get(CASE_SENSITIVE_ALIAS)
    applies = {
        rows.ALIAS_CASE: setting is None and mount.is_case_sensitive_by_default,
        rows.ALIAS_SETTING: setting,
        rows.SECOND_SPELLING: setting and move.inward,
    }
    differences.check(move, mount.prefix, applies, mount.config)


def _drop_unknown_settings(move: Move, mount: MountEntry) -> None:
    """Remove the settings that holdfast would show but ignore, and ask for consent if one is set."""
    unknown_names = sorted(mount.config.keys() - CONFIG_NAMES - {"plugin_name"})
    set_names = [name for name in unknown_names if mount.config.pop(name)]
    if set_names:
        move.report.changed_settings += [(mount.prefix, name) for name in set_names]
        move.report.left_behind[f"{mount.prefix}tune"] = (
            f"The setting {listed(set_names)} of the mount {mount.prefix}, which holdfast does not have. It might be "
            "a restriction."
        )


def drop_unmounted(move: Move) -> None:
    """Report and drop the data that belongs to no mount. Run this after all mounts have moved."""
    mounted_prefixes = tuple(mount.data for mount in move.mounts.values())
    unclaimed = move.stores.unclaimed("logical/") + move.stores.unclaimed("auth/")
    keys = [key for key in unclaimed if not key.startswith(mounted_prefixes)]
    move.stores.drop(*keys)
    if keys:
        move.report.left_behind["unmounted-data"] = "Data that belongs to no mount, so that no client can read it."
