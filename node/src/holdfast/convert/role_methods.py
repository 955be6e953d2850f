# SPDX-License-Identifier: Apache-2.0
"""The conversion of JWT, OIDC and Kubernetes auth methods to and from holdfast.

All products store their settings and roles alike. A mount or role moves only if the target enforces all that it sets.
"""

from __future__ import annotations

from holdfast.auth import kubernetes
from holdfast.auth.jwt import schemas as jwt
from holdfast.auth.records import Record
from holdfast.auth.role_method import CONFIG, ROLES, SETTINGS
from holdfast.convert import logins
from holdfast.convert.move import Move
from holdfast.core.mounts.entry import MountEntry
from holdfast.logical.response import ApiError

_KUBERNETES = "kubernetes"
_SCHEMAS = {
    "jwt": (jwt.CONFIG, jwt.ROLE),
    "oidc": (jwt.CONFIG, jwt.ROLE),
    _KUBERNETES: (kubernetes.CONFIG, kubernetes.ROLE),
}
TYPES = tuple(_SCHEMAS)
_FOREIGN_CIDRS = "BoundCIDRs"  # The key of `bound_cidrs` in a Kubernetes role of OpenBao or Vault.


def obstacle(move: Move, mount: MountEntry) -> str:
    """Return why a mount cannot move, or "" if it can."""
    stores, target = move.stores, move.target.title
    if not move.target.has_mfa and move.identity.any_login_needs_mfa(mount):
        return f"some of its logins may require MFA, which {target} does not have"
    for key in stores.unclaimed(mount.data):
        name = key.removeprefix(mount.data)
        if name != CONFIG and not name.startswith(ROLES):
            return f"{target} does not read its record {name}"
    if mount.data + CONFIG not in stores.old:
        return ""
    config, schema = stores.record(mount.data + CONFIG), _SCHEMAS[mount.type][0]
    problem = schema.problem(config) if mount.type == _KUBERNETES else jwt.config_problem(config)
    return f"{target} cannot use its config ({problem})" if problem else move.unknown_settings(config, schema.new())


def convert(move: Move, mount: MountEntry) -> None:
    """Move the settings of a mount, and those of its roles that the target enforces."""
    stores, schema = move.stores, _SCHEMAS[mount.type][1]
    if mount.data + CONFIG in stores.old:
        _convert_config(move, mount)
    for key in stores.unclaimed(mount.data + ROLES):
        role = stores.record(key)
        if mount.type != _KUBERNETES:
            role["role_type"] = role.get("role_type") or "jwt"  # The oldest roles have no type.
        elif move.inward:
            role["bound_cidrs"] = role.pop(_FOREIGN_CIDRS, None) or role.get("bound_cidrs")
        role = SETTINGS.new() | schema.new() | role
        if logins.admit(move, "role", mount.prefix + key.removeprefix(mount.data), role, _problem(move, mount, role)):
            if mount.type == _KUBERNETES and move.outward:
                role[_FOREIGN_CIDRS] = role["bound_cidrs"]
            stores.put_record(key, role)
        stores.drop(key)


def _convert_config(move: Move, mount: MountEntry) -> None:
    config, is_kubernetes = move.stores.record(mount.data + CONFIG), mount.type == _KUBERNETES
    if is_kubernetes:
        config.setdefault("disable_iss_validation", False)  # Versions without this setting always check the issuer.
    target, complete = move.target.title, config.get("ca_cert") and config.get("token_reviewer_jwt")
    notes = (
        (
            is_kubernetes and move.inward and not (complete or config.get("disable_local_ca_jwt")),
            f"holdfast does not read the files of a pod. If {mount.prefix} relies on them, set its kubernetes_ca_cert "
            "and token_reviewer_jwt.",
        ),
        (
            is_kubernetes and move.outward and not config.get("ca_cert"),
            f"Unless {target} runs in a pod, nobody can log in at {mount.prefix} until you set its kubernetes_ca_cert.",
        ),
        (
            is_kubernetes and not (config["disable_iss_validation"] or config.get("issuer")),
            f"{mount.prefix} validates the issuer but names none. holdfast then demands kubernetes/serviceaccount, and "
            "OpenBao and Vault accept any. Set its issuer or disable_iss_validation.",
        ),
        (
            move.outward and config.get("oidc_client_id") and not config.get("oidc_client_secret"),
            f"In {target}, nobody can log in with a browser at {mount.prefix} until you set its oidc_client_secret.",
        ),
    )
    move.report.notes += (note for applies, note in notes if applies)
    move.stores.put_record(mount.data + CONFIG, config)


def _problem(move: Move, mount: MountEntry, role: Record) -> str:
    """Return why a role cannot move, or "" if it can."""
    schema = _SCHEMAS[mount.type][1]
    try:
        if mount.type != _KUBERNETES:
            jwt.check_role(role)
    except ApiError as error:
        return str(error)
    return schema.problem(role) or logins.settings_problem(move, mount, role, {*SETTINGS.new(), *schema.new()})
