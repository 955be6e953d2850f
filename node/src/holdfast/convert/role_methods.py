# SPDX-License-Identifier: Apache-2.0
"""The conversion of JWT, OIDC and Kubernetes auth methods to and from holdfast.

All products store their settings and roles alike. A mount or role moves only if the target enforces all that it sets.
"""

from __future__ import annotations

from holdfast.auth import kubernetes, signatures
from holdfast.auth.jwt import schemas as jwt
from holdfast.auth.role_method import CONFIG, ROLES, SETTINGS
from holdfast.convert import differences, logins
from holdfast.convert.behaviour import rows
from holdfast.convert.behaviour.model import Difference
from holdfast.convert.move import Move
from holdfast.core.mounts.entry import MountEntry
from holdfast.framework.records import Record
from holdfast.logical.numbers import Number
from holdfast.logical.response import ApiError

_KUBERNETES = "kubernetes"
_SCHEMAS = {
    "jwt": (jwt.CONFIG, jwt.ROLE),
    "oidc": (jwt.CONFIG, jwt.ROLE),
    _KUBERNETES: (kubernetes.CONFIG, kubernetes.ROLE),
}
TYPES = tuple(_SCHEMAS)
_FOREIGN_CIDRS = "BoundCIDRs"  # The key of `bound_cidrs` in a Kubernetes role of OpenBao or Vault.


def mount_problem(move: Move, mount: MountEntry, folders: tuple[str, ...]) -> str:
    """Return why an auth method with a config and records in `folders` cannot move whatever they say, or ""."""
    target = move.target.title
    if not move.target.has_mfa and move.identity.any_login_needs_mfa(mount):
        return f"some of its logins may require MFA, which {target} does not have"
    for key in move.stores.unclaimed(mount.data):
        name = key.removeprefix(mount.data)
        if name != CONFIG and not name.startswith(folders):
            return f"{target} does not read its record {name}"
    return ""


def obstacle(move: Move, mount: MountEntry) -> str:
    """Return why a mount cannot move, or "" if it can."""
    stores = move.stores
    if problem := mount_problem(move, mount, (ROLES,)):
        return problem
    if mount.data + CONFIG not in stores.old:
        return ""
    config = stores.record(mount.data + CONFIG)
    schema = _SCHEMAS[mount.type][0]
    problem = schema.problem(config) if mount.type == _KUBERNETES else jwt.config_problem(config)
    if problem:
        return f"{move.target.title} cannot use its config ({problem})"
    return move.unknown_settings(config, schema.new())


def convert(move: Move, mount: MountEntry) -> None:
    """Move the settings of a mount, and those of its roles that the target enforces."""
    stores = move.stores
    schema = _SCHEMAS[mount.type][1]
    role_types = set()
    for key in stores.unclaimed(mount.data + ROLES):
        role = stores.record(key)
        if mount.type != _KUBERNETES:
            role["role_type"] = role.get("role_type") or "jwt"  # The oldest roles have no type.
        elif move.inward:
            role["bound_cidrs"] = role.pop(_FOREIGN_CIDRS, None) or role.get("bound_cidrs")
        role = SETTINGS.new() | schema.new() | role
        applies = logins.token_differences(move, mount, role) | {rows.NUMERIC_CLAIMS: _binds_a_number(role)}
        path = mount.prefix + key.removeprefix(mount.data)
        if logins.admit(move, "role", path, role, _problem(move, mount, role), applies):
            role_types.add(role.get("role_type", ""))
            if mount.type == _KUBERNETES and move.outward:
                role[_FOREIGN_CIDRS] = role["bound_cidrs"]
            stores.put_record(key, role)
        stores.drop(key)
    if mount.data + CONFIG in stores.old:
        _convert_config(move, mount, role_types)


def _convert_config(move: Move, mount: MountEntry, role_types: set[str]) -> None:
    """Move the settings of a mount that has roles of these types."""
    config = move.stores.record(mount.data + CONFIG)
    if mount.type == _KUBERNETES:
        config.setdefault("disable_iss_validation", False)  # Versions without this setting always check the issuer.
        applies = _of_kubernetes(config)
    else:
        applies = _of_jwt(move, config, role_types)
    differences.check(move, mount.prefix + CONFIG, applies, config)
    if move.outward:
        for name in ("jwt_validation_pubkeys", "pem_keys"):
            if config.get(name):  # The other products read one key from each item.
                config[name] = [block for text in config[name] for block in signatures.usable_blocks(text)]
    move.stores.put_record(mount.data + CONFIG, config)


def _binds_a_number(role: Record) -> bool:
    bound_claims = role.get("bound_claims") or {}
    for bound in bound_claims.values():
        alternatives = bound if isinstance(bound, list) else [bound]
        for value in alternatives:
            if isinstance(value, int | float | Number) and not isinstance(value, bool):
                return True
    return False


def _of_jwt(move: Move, config: Record, role_types: set[str]) -> dict[Difference, object]:
    """Return which differences apply to the settings of a JWT or OIDC mount that has roles of these types."""
    url = config.get("oidc_discovery_url")
    issuer = config.get("bound_issuer")
    return {
        # All products check the issuer of a browser login. Out of holdfast, the check must also hold for later roles.
        rows.JWT_ISSUER: url and not issuer and (move.outward or "jwt" in role_types),
        rows.DISCOVERY_URL: url,
        rows.PROVIDER_PROXY: url or config.get("jwks_url"),
        rows.CLIENT_SECRET: config.get("oidc_client_id") and not config.get("oidc_client_secret"),
    }


def _of_kubernetes(config: Record) -> dict[Difference, object]:
    """Return which differences apply to the settings of a Kubernetes mount."""
    return {
        rows.KUBERNETES_ISSUER: not (config["disable_iss_validation"] or config.get("issuer")),
        rows.KUBERNETES_CA: not config.get("ca_cert"),
        rows.KUBERNETES_REVIEWER: not (config.get("token_reviewer_jwt") or config.get("disable_local_ca_jwt")),
    }


def _problem(move: Move, mount: MountEntry, role: Record) -> str:
    """Return why a role cannot move, or "" if it can."""
    schema = _SCHEMAS[mount.type][1]
    try:
        if mount.type != _KUBERNETES:
            jwt.check_role(role)
    except ApiError as error:
        return str(error)
    return schema.problem(role) or logins.settings_problem(move, mount, role, {*SETTINGS.new(), *schema.new()})
