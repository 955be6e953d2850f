# SPDX-License-Identifier: Apache-2.0
"""The stored record of a secret ID, and the checks on its source addresses. This module does no I/O."""

from __future__ import annotations

import base64
import contextlib
import uuid
from collections.abc import Mapping
from datetime import datetime
from typing import Any

from holdfast.auth import networks
from holdfast.auth.approle import roles
from holdfast.framework.records import SECOND, Record, given, nanoseconds, seconds
from holdfast.logical import fields, numbers
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits

_NEVER = "0001-01-01T00:00:00Z"
PARAMETERS = (
    Parameter("metadata", help="Metadata for its tokens: a JSON object encoded as a string, or a=b,c=d."),
    Parameter(
        "cidr_list",
        "[]string",
        "CIDR blocks from which it can be used. They must be within the role's.",
        normalize=networks.canonical,
    ),
    Parameter(
        "token_bound_cidrs",
        "[]string",
        "CIDR blocks from which its tokens can be used. They must be within the role's.",
        normalize=networks.canonical,
    ),
    Parameter("num_uses", "int", "How many logins it allows; at most the role's secret_id_num_uses."),
    Parameter("ttl", "duration", "Time to live; at most the role's secret_id_ttl."),
)


def new(role: Record, data: Mapping[str, Any], limits: TtlLimits, now: float) -> Record:
    """Build the record of a new secret ID from a request.

    Raises ApiError 400 if the request exceeds the role's limits.
    """
    if not role["bind_secret_id"]:
        raise ApiError(400, "bind_secret_id is not set on the role")
    bound = networks.given(data, "cidr_list", masked=True)
    _check_within(bound, roles.bound_cidrs(role))
    tokens_bound = networks.given(data, "token_bound_cidrs", masked=True)
    _check_within(tokens_bound, role["token_bound_cidrs"] or [])
    most, longest = role["secret_id_num_uses"], role["secret_id_ttl"]
    uses = fields.integer(data, "num_uses") if "num_uses" in data else most
    if uses < 0:
        raise ApiError(400, "num_uses cannot be negative")
    if most and not 0 < uses <= most:
        raise ApiError(400, "num_uses cannot be higher than the role's secret_id_num_uses")
    ttl = nanoseconds(data, "ttl") if given(data, "ttl", "duration") else longest
    if longest and not 0 < ttl <= longest:
        raise ApiError(400, "ttl cannot be longer than the role's secret_id_ttl")
    return {
        "secret_id_accessor": str(uuid.uuid4()),
        "secret_id_num_uses": uses,
        "secret_id_ttl": ttl,
        "creation_time": fields.format_time(now),
        "expiration_time": fields.format_time(now + min(ttl / SECOND, limits.longest)) if ttl else _NEVER,
        "last_updated_time": fields.format_time(now),
        "metadata": metadata_of(fields.string(data, "metadata")),
        "cidr_list": bound,
        "token_cidr_list": tokens_bound,
        "SecretIDNumUses": 0,
    }


def _check_within(own: list[str], of_role: list[str]) -> None:
    if not networks.within(own, of_role):
        raise ApiError(
            400,
            f"failed to verify subset relationship between CIDR blocks on the role {_listed(of_role)} and CIDR blocks "
            f"on the secret ID {_listed(own)}",
        )


def _listed(blocks: list[str]) -> str:
    return "[" + " ".join(f'"{block}"' for block in blocks) + "]"


def check_address(role: Record, secret: Record, address: str) -> None:
    """Raise ApiError 400 unless the secret ID and the role's current settings both allow a login from `address`."""
    # The token will be bound to this address.
    of_token = secret.get("token_cidr_list") if role.get("token_strictly_bind_ip") else None
    for bound, what in (
        (secret.get("cidr_list"), "secret ID"),
        (of_token, "secret ID"),
        (roles.bound_cidrs(role), "role"),
    ):
        if bound and not networks.holds(bound, address):
            raise ApiError(
                400,
                f'source address "{networks.plain(address)}" unauthorized by CIDR restrictions on the {what}',
                cause=f"source address unauthorized by CIDR restrictions on the {what}",
            )


def metadata_of(text: str) -> dict[str, str]:
    """Parse the metadata of a secret ID. Raises ApiError 400 if it is invalid.

    It is a JSON object of strings, or comma-separated key=value pairs, which are converted to lower case. Either form
    may be base64-encoded.
    """
    text = text.strip()
    with contextlib.suppress(ValueError):
        text = base64.b64decode(text, validate=True).decode()
    try:
        found = numbers.decode(text.encode())
    except (ValueError, RecursionError):
        pairs = [part.lower().split("=") for part in fields.parts(text, "metadata")]
        found = {pair[0].strip(): pair[1].strip() for pair in pairs} if all(len(pair) == 2 for pair in pairs) else None
    if not isinstance(found, dict) or not all(
        name and value and isinstance(value, str) for name, value in found.items()
    ):
        raise ApiError(
            400, 'failed to parse metadata: write it as {"a": "b"} or as a=b,c=d, with non-empty keys and values'
        )
    return found


def expired(secret: Record, now: float) -> bool:
    """Return whether the secret ID has expired at the time `now`."""
    end = secret.get("expiration_time") or _NEVER
    return end != _NEVER and datetime.fromisoformat(end).timestamp() <= now


def shown(secret: Record) -> dict[str, Any]:
    """Return the response data for a lookup of the secret ID."""
    same = (
        "cidr_list",
        "creation_time",
        "expiration_time",
        "last_updated_time",
        "metadata",
        "secret_id_accessor",
        "secret_id_num_uses",
    )
    return {
        **{name: secret.get(name) for name in same},
        "secret_id_ttl": seconds(secret, "secret_id_ttl"),
        "token_bound_cidrs": secret.get("token_cidr_list") or [],
    }
