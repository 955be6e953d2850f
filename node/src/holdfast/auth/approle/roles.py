# SPDX-License-Identifier: Apache-2.0
"""The stored record of an AppRole role, and how requests change it. This module does no I/O."""

from __future__ import annotations

import uuid
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from holdfast.auth import networks
from holdfast.auth.settings import TokenSettings
from holdfast.framework.records import SECOND, Record, given, nanoseconds, seconds
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits

SECRET_IDS, LOCAL_SECRET_IDS = "secret_id/", "secret_id_local/"
MAX_ID_BYTES = 4096  # Maximum bytes in a role name, a role ID or a secret ID.
SETTINGS = TokenSettings(policies="policies", period="period")
PARAMETERS = (
    Parameter("role_id", help="The ID that identifies the role in a login. Defaults to a UUID.", normalize=str.strip),
    Parameter("bind_secret_id", "bool", "Whether a login needs a secret ID. Defaults to true."),
    Parameter(
        "secret_id_bound_cidrs",
        "[]string",
        "CIDR blocks from which logins are allowed.",
        normalize=networks.canonical,
    ),
    Parameter(
        "bound_cidr_list",
        "[]string",
        "A legacy alias of secret_id_bound_cidrs.",
        normalize=networks.canonical,
        same_as="secret_id_bound_cidrs",
    ),
    Parameter("secret_id_num_uses", "int", "How many logins a secret ID allows, or 0 for no limit."),
    Parameter("secret_id_ttl", "duration", "Time to live of a secret ID, or 0 for no limit."),
    Parameter("local_secret_ids", "bool", "Can be set only on a new role. Stored, but has no effect."),
    *SETTINGS.parameters,
)


@dataclass(frozen=True, slots=True)
class RoleField:
    """A role setting with its own path below the role, so that a policy can grant access to only that setting.

    - `names`: the request fields of the setting.
    - `reset`: the value that a delete gives to the first field.
    - `missing`: the error for a write that has none of the fields.
    - `conflict`: the error for a TTL that would exceed the maximum TTL.
    """

    names: tuple[str, ...]
    reset: Any
    missing: str = ""
    conflict: str = ""


PARTS = {
    "policies": RoleField(("token_policies", "policies"), []),
    "secret-id-bound-cidrs": RoleField(("secret_id_bound_cidrs",), None, "missing bound_cidr_list"),
    "bound-cidr-list": RoleField(("bound_cidr_list",), None),
    "token-bound-cidrs": RoleField(("token_bound_cidrs",), None),
    "bind-secret-id": RoleField(("bind_secret_id",), True),
    "secret-id-num-uses": RoleField(("secret_id_num_uses",), 0),
    "secret-id-ttl": RoleField(("secret_id_ttl",), 0),
    "period": RoleField(("token_period", "period"), 0, "missing period"),
    "token-num-uses": RoleField(("token_num_uses",), 0),
    "token-ttl": RoleField(("token_ttl",), 0, conflict="token_ttl should not be greater than token_max_ttl"),
    "token-max-ttl": RoleField(
        ("token_max_ttl",), 0, conflict="token_max_ttl should be greater than or equal to token_ttl"
    ),
}


def new(data: Mapping[str, Any]) -> Record:
    """Return the record of a new role with default settings.

    Only the immutable `local_secret_ids` is read from `data`.
    """
    return {
        **SETTINGS.new(),
        "role_id": str(uuid.uuid4()),
        "hmac_key": str(uuid.uuid4()),
        "secret_id_num_uses": 0,
        "secret_id_ttl": 0,
        "bind_secret_id": True,
        "bound_cidr_list_list": None,
        "secret_id_bound_cidrs": None,
        "lower_case_role_name": True,
        "secret_id_prefix": LOCAL_SECRET_IDS if fields.boolean(data, "local_secret_ids") else SECRET_IDS,
    }


def changed(role: Record, data: Mapping[str, Any], limits: TtlLimits) -> tuple[Record, list[str]]:
    """Return a copy of `role` updated with the fields of a request, and any warnings.

    Raises ApiError 400 for invalid values.
    """
    role, warnings = dict(role), []
    for kind in ("service", "batch"):
        if data.get("token_type") == f"default-{kind}":
            data = {**data, "token_type": kind}
            warnings.append(f"default-{kind} has no useful meaning; adjusting to {kind}")
    SETTINGS.apply(role, data)
    if "local_secret_ids" in data and fields.boolean(data, "local_secret_ids") != is_local(role):
        raise ApiError(400, "local_secret_ids can only be modified during role creation")
    if "role_id" in data:
        role["role_id"] = usable(fields.string(data, "role_id"), "role_id")
        if not role["role_id"]:
            raise ApiError(400, "invalid role_id supplied, or failed to generate a role_id")
    if "bind_secret_id" in data:
        role["bind_secret_id"] = fields.boolean(data, "bind_secret_id")
    for name in ("bound_cidr_list", "secret_id_bound_cidrs"):
        if name in data:
            bound = None if data[name] is None else networks.given(data, name, masked=True)
            role |= {"secret_id_bound_cidrs": bound, "bound_cidr_list_list": None}
    if "secret_id_num_uses" in data:
        role["secret_id_num_uses"] = fields.integer(data, "secret_id_num_uses")
        if role["secret_id_num_uses"] < 0:
            raise ApiError(400, "secret_id_num_uses cannot be negative")
    if given(data, "secret_id_ttl", "duration"):
        role["secret_id_ttl"] = nanoseconds(data, "secret_id_ttl")
    if "period" in data and seconds(role, "period") > limits.longest:
        period, longest = fields.format_duration(seconds(role, "period")), fields.format_duration(limits.longest)
        raise ApiError(400, f'period of "{period}" is greater than the backend\'s maximum lease TTL of "{longest}"')
    if role["token_max_ttl"] > limits.longest * SECOND:
        warnings.append(
            "token_max_ttl is greater than the backend mount's maximum TTL value; issued tokens' max TTL value will be "
            "truncated"
        )
    if not (role["bind_secret_id"] or bound_cidrs(role) or role["token_bound_cidrs"]):
        raise ApiError(400, "at least one constraint should be enabled on the role")
    return role, warnings


def usable(text: str, name: str) -> str:
    """Return a role name, role ID or secret ID without surrounding white space, such as a file's final newline.

    Raises ApiError 400, naming the field `name`, if the value is too long.
    """
    if len(text.encode()) > MAX_ID_BYTES:
        raise ApiError(400, f"{name} is longer than maximum of {MAX_ID_BYTES} bytes")
    return text.strip()


def is_local(role: Record) -> bool:
    """Return whether the role has `local_secret_ids`, with which OpenBao would not replicate its secret IDs."""
    return role.get("secret_id_prefix") == LOCAL_SECRET_IDS


def bound_cidrs(role: Record) -> list[str]:
    """Return the CIDR blocks from which the role allows logins. An empty list allows any address."""
    return list(role.get("bound_cidr_list_list") or role.get("secret_id_bound_cidrs") or ())


def shown(role: Record) -> dict[str, Any]:
    """Return the response data for a read of the role."""
    return {
        "bind_secret_id": role["bind_secret_id"],
        "local_secret_ids": is_local(role),
        "secret_id_bound_cidrs": bound_cidrs(role) or role.get("secret_id_bound_cidrs"),
        "secret_id_num_uses": role["secret_id_num_uses"],
        "secret_id_ttl": seconds(role, "secret_id_ttl"),
        **SETTINGS.shown(role),
    }
