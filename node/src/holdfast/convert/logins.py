# SPDX-License-Identifier: Apache-2.0
"""The conversion of users, AppRole roles, token roles and lockouts.

All products store these alike. A record is dropped if the target would not enforce one of its restrictions, and older
field names that holdfast does not read are replaced.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping

from holdfast.auth import networks, userpass
from holdfast.auth.approle import roles, secret_ids
from holdfast.auth.approle.store import ROLES, SALT, Role, accessor_key, role_id_key
from holdfast.auth.token import roles as token_roles
from holdfast.auth.token.records import ROLE_PREFIX
from holdfast.convert import differences, templates
from holdfast.convert.behaviour import rows
from holdfast.convert.behaviour.model import Difference
from holdfast.convert.move import Move
from holdfast.convert.products import VAULT
from holdfast.core.login import lockout
from holdfast.core.mounts.entry import MountEntry
from holdfast.framework.records import Record
from holdfast.logical import globs
from holdfast.storage.types import ABSENT

_BATCH_TYPES = (2, 4)  # The stored numbers of batch and default-batch.
_HARMLESS = ("alias_metadata",)  # Fields that holdfast ignores, and that restrict nothing by themselves.
_USER_FIELDS = {*userpass.SETTINGS.new(), "PasswordHash", "Password"}
_ROLE_FIELDS = {*roles.new({}), "bound_cidr_list"}
_TOKEN_ROLE_FIELDS = {*token_roles.new("")}
_SECRET_ID_FIELDS = {*secret_ids.shown({}), "token_cidr_list", "SecretIDNumUses"}


def admit(move: Move, kind: str, path: str, record: Record, reason: str, applies: Mapping[Difference, object]) -> bool:
    """Report a user or role as dropped if there is a `reason`, and otherwise as moved. Return whether it moves.

    `applies` is for `differences.check`, which may drop it too, or change `record`.
    """
    if not reason:
        reason = differences.check(move, path, applies, record)
    if reason:
        move.report.log_in_again.append((kind, path, reason))
        return False
    move.report.moves[kind + "s"] += 1
    return True


def settings_problem(move: Move, mount: MountEntry, record: Record, known: Collection[str]) -> str:
    """Return why the target would not enforce the settings of a user or role with the fields `known`, or ""."""
    return templates.alias_metadata_problem(move, mount, record) or move.unknown_settings(record, {*known, *_HARMLESS})


def token_differences(move: Move, mount: MountEntry, record: Record) -> dict[Difference, object]:
    """Return which differences apply to the token settings that all users and roles have."""
    address = rows.APPROLE_ADDRESS if mount.type == "approle" else rows.LOGIN_ADDRESS
    return {
        address: record.get("token_strictly_bind_ip") and mount.type != "token",
        rows.BATCH_TOKENS: record.get("token_type") in _BATCH_TYPES,
        rows.ALIAS_METADATA: templates.rules_with_alias_metadata(move, mount, record),
    }


def _login_problem(move: Move, mount: MountEntry, alias: str, record: Record, known: Collection[str]) -> str:
    """Return why a user or an AppRole role cannot move, or "" if it can. `alias` is its name or role ID."""
    move.aliases[mount.accessor, lockout.identifier(alias)] = alias
    needs_mfa = move.identity.login_needs_mfa(mount, alias)
    if problem := settings_problem(move, mount, record, known):
        return problem
    return move.mfa_reason if needs_mfa else ""


def convert_userpass(move: Move, mount: MountEntry) -> None:
    """Move the users of a userpass mount."""
    stores = move.stores
    prefix = mount.data + "user/"
    for key in stores.unclaimed(prefix):
        name = key.removeprefix(prefix)
        user = stores.record(key)
        reason = _login_problem(move, mount, name, user, _USER_FIELDS)
        if not user.get("PasswordHash"):
            reason = "its password is stored without a hash"
        applies = token_differences(move, mount, user)
        if admit(move, "user", f"{mount.prefix}users/{name}", user, reason, applies):
            stores.carry(key)
        stores.drop(key)


def convert_approle(move: Move, mount: MountEntry) -> None:
    """Move the roles of an AppRole mount, with those of their secret IDs that are valid."""
    stores = move.stores
    salt = b""
    if mount.data + SALT in stores.old:
        salt = stores.read(mount.data + SALT)
        stores.carry(mount.data + SALT)
    for key in stores.unclaimed(mount.data + ROLES):
        name = key.removeprefix(mount.data + ROLES)
        defaults = {"bind_secret_id": False, "secret_id_num_uses": 0, "secret_id_ttl": 0}
        record = {**roles.SETTINGS.new(), **defaults, **stores.record(key)}
        if legacy_cidrs := record.pop("bound_cidr_list", ""):
            record["secret_id_bound_cidrs"] = [network.strip() for network in legacy_cidrs.split(",")]
        path = f"{mount.prefix}role/{name}"
        index = mount.data + role_id_key(salt, record["role_id"])
        reason = _login_problem(move, mount, record["role_id"], record, _ROLE_FIELDS)
        if admit(move, "role", path, record, reason, token_differences(move, mount, record)):
            stores.put_record(key, record)
            role = original_role = Role(name, record, ABSENT)
            if index in stores.old and index not in stores.new:
                if not record.get("lower_case_role_name"):  # Its secret IDs are stored under the name as first written.
                    original_role = Role(stores.record(index)["name"], record, ABSENT)
                stores.put_record(index, {"name": name})
            for secret_id_key in stores.unclaimed(mount.data + original_role.folder):
                _convert_secret_id(move, mount, salt, role, secret_id_key)
    # What remains belongs to dropped or deleted roles, or to invalid secret IDs.
    for folder in (ROLES, "role_id/", roles.SECRET_IDS, roles.LOCAL_SECRET_IDS, "accessor/", "accessor_local/"):
        stores.drop_below(mount.data + folder)


def _convert_secret_id(move: Move, mount: MountEntry, salt: bytes, role: Role, key: str) -> None:
    stores = move.stores
    secret = move.stores.record(key)
    accessor = secret["secret_id_accessor"]
    index = mount.data + accessor_key(salt, role.folder, accessor)
    if index not in stores.old or secret_ids.expired(secret, time.time()):
        return
    reason = move.unknown_settings(secret, _SECRET_ID_FIELDS)
    outside = not networks.within(secret.get("cidr_list") or (), roles.bound_cidrs(role.record))
    path = f"{mount.prefix}role/{role.name}/secret-id-accessor/{accessor}"
    if admit(move, "secret_id", path, secret, reason, {rows.SECRET_ID_NETWORKS: outside}):
        secret["secret_id_num_uses"] = secret.get("secret_id_num_uses") or secret.get("SecretIDNumUses", 0)
        stores.put_record(mount.data + role.folder + key.rpartition("/")[2], {**secret, "SecretIDNumUses": 0})
        stores.carry(index)


def convert_token_roles(move: Move) -> None:
    """Move the token roles."""
    for key in move.stores.unclaimed(ROLE_PREFIX):
        name = key.removeprefix(ROLE_PREFIX)
        stored = move.stores.record(key)
        role = token_roles.new(name) | {"renewable": False}
        role |= {field: value for field, value in stored.items() if value is not None}
        for older in ("period", "explicit_max_ttl", "bound_cidrs"):
            role["token_" + older] = role["token_" + older] or role[older]
        mount = move.mounts["auth/token/"]
        applies = token_differences(move, mount, role)
        omits_default = role["token_no_default_policy"]
        applies[rows.NO_DEFAULT_POLICY] = omits_default and not token_roles.lists_policies(role)
        applies[rows.ROOT_ROLE_NETWORKS] = role["token_bound_cidrs"] and _issues_lasting_root_tokens(role)
        reason = settings_problem(move, mount, role, _TOKEN_ROLE_FIELDS)
        if admit(move, "token_role", f"auth/token/roles/{name}", role, reason, applies):
            move.stores.put_record(key, role)
        move.stores.drop(key)


def _issues_lasting_root_tokens(role: Record) -> bool:
    """Return whether a token role can issue a root token that does not expire."""

    def names_root(field: str) -> bool:
        if "root" in role[field]:
            return True
        return any(globs.matches("root", pattern.split("*")) for pattern in role[field + "_glob"])

    limits_policies = role["allowed_policies"] or role["allowed_policies_glob"]
    if not names_root("allowed_policies") and limits_policies:
        return False
    if names_root("disallowed_policies"):
        return False
    return not role["token_period"] and not role["token_explicit_max_ttl"]


def convert_lockouts(move: Move) -> None:
    """Move the lockouts of users and roles. Run this after the auth methods have moved."""
    mounts = {mount.accessor: mount for mount in move.mounts.values()}
    latest: dict[str, tuple[int, bytes]] = {}
    for key in move.stores.unclaimed(lockout.PREFIX):
        accessor, _, alias = key.removeprefix(VAULT.lockouts).removeprefix(lockout.PREFIX).partition("/")
        time_and_value = move.stores.record(key), move.stores.take(key)
        if accessor not in mounts:
            continue
        if mounts[accessor].type == "userpass":
            alias = alias.lower()
        if move.inward:
            alias = lockout.identifier(alias)
        else:
            alias = move.aliases.get((accessor, alias), alias)
        new_key = f"{move.target.lockouts}{accessor}/{alias}"
        latest[new_key] = max(time_and_value, latest.get(new_key, time_and_value))
    for new_key, (_, value) in latest.items():
        move.stores.put(new_key, value)
    if latest:
        move.report.notes.append(
            "Users and roles that are locked out stay locked out. Unless their mount sets lockout_duration, the "
            "user_lockout block of the new servers decides for how long."
        )
