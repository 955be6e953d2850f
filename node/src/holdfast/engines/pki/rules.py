# SPDX-License-Identifier: Apache-2.0
"""The restrictions of a role on names, keys and lifetimes. Functions raise ApiError 400, and do no I/O."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from holdfast.engines.asymmetric import PublicKey, describe
from holdfast.engines.pki.encoding import parse_time
from holdfast.engines.pki.names import HOSTNAME, LABEL, Names, other_name, to_ascii
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.framework.caller import Caller
from holdfast.framework.records import SECOND, Record, nanoseconds
from holdfast.logical import fields, globs
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits

NAMED_BOUNDS = ("permit", "forbid", "ttl-limited")  # Any other not_after_bound is a time.
_WILDCARD_LABEL = re.compile(rf"(?:{LABEL})?\*(?:{LABEL})?")
_LOCAL = ("localhost", "localdomain")
_BACKDATE_S = 30


async def check_names(role: Record, names: Names, caller: Caller) -> None:
    """Refuse a name that the role does not allow. It makes no difference whether it came from a CSR."""
    if role["require_cn"] and not names.common:
        raise ApiError(
            400, "the common_name field is required, in the request or in its CSR, unless require_cn is false"
        )
    domains = _patterns(role, "allowed_domains", caller)
    if names.common and role["cn_validations"] != ["disabled"]:
        kind = "email" if "@" in names.common else "hostname"
        if kind not in role["cn_validations"] or not _allows(role, domains, names.common, caller):
            raise _refusal("common name", names.common)
    with TimeSlicer() as rest:  # Each of many names may be compared with thousands of patterns.
        for label, name, is_allowed in _verdicts(role, domains, names, caller):
            if not is_allowed:
                raise _refusal(label, name)
            await rest()


def _verdicts(role: Record, domains: Sequence[str], names: Names, caller: Caller) -> Iterator[tuple[str, str, bool]]:
    """Yield the kind and text of each name but the common one, and whether the role allows it."""
    for label, listed in (("subject alternate name", names.dns), ("email address", names.emails)):
        for name in listed:
            yield label, name, ("@" in name) == (listed is names.emails) and _allows(role, domains, name, caller)
    networks = [ipaddress.ip_network(one) for one in role["allowed_ip_sans_cidr"]] if names.addresses else []
    for address in names.addresses:
        is_inside = not networks or any(address in network for network in networks)
        yield "ip_sans: address", str(address), role["allow_ip_sans"] and is_inside
    uris = _patterns(role, "allowed_uri_sans", caller)
    for uri in names.uris:
        yield "uri_sans: URI", uri, _matches(uri, uris)
    if names.serial:
        yield "serial_number", names.serial, _matches(names.serial, role["allowed_serial_numbers"])
    users = role["allowed_user_ids"]
    for user in names.user_ids:
        yield "user_id", user, user.lower() in map(str.lower, users) or _matches(user, users)
    if names.others and role["allowed_other_sans"] != ["*"]:
        allowed = [other_name(text, "allowed_other_sans") for text in role["allowed_other_sans"]]
        for oid, value in names.others:
            patterns = (pattern for own, pattern in allowed if own == oid)
            yield "other_sans: name", f"{oid};UTF8:{value}", _matches(value, patterns)


def _allows(role: Record, domains: Sequence[str], name: str, caller: Caller) -> bool:
    """Return whether the role allows a host name or an email address."""
    user, is_email, host = name.rpartition("@")
    wildcard = ""
    if "*" in host:
        wildcard, _, host = host.partition(".")
        if is_email or not role["allow_wildcard_certificates"] or "*" in host or wildcard.count("*") > 1:
            return False
    if "@" in user:
        return False
    if role["enforce_hostnames"] and (
        ((host or not wildcard) and not HOSTNAME.fullmatch(to_ascii(host)))
        or (wildcard and not _WILDCARD_LABEL.fullmatch(wildcard))
    ):
        return False
    if role["allow_any_name"] or (role["allow_localhost"] and host in _LOCAL):
        return True
    parents = [*domains, *(_LOCAL if role["allow_localhost"] else ())]
    if role["allow_token_displayname"] and (own := caller.display_name):
        if name == own:
            return True
        parents.append(own.rpartition("@")[2] if is_email else own)
    if role["allow_subdomains"] and any(
        host.endswith(f".{parent}") or (wildcard and host.lower() == parent.lower()) for parent in parents
    ):
        return True
    bare = (name.lower(), host.lower()) if is_email else (name.lower(),)
    if role["allow_bare_domains"] and any(domain.lower() in bare for domain in domains):
        return True
    return bool(role["allow_glob_domains"]) and _matches(name, (domain for domain in domains if "*" in domain))


def _patterns(role: Record, field: str, caller: Caller) -> list[str]:
    """Return a role's patterns for this caller. One whose template has no usable value is left out."""
    refused = "" if role["allow_globs_in_identity_templates"] else "*"
    found = (caller.expanded(one, refused) for one in role[field]) if role[f"{field}_template"] else role[field]
    return [one for one in found if one]


def _matches(name: str, patterns: Iterable[str]) -> bool:
    return any(globs.matches(name, pattern.split("*")) for pattern in patterns)


def _refusal(kind: str, name: str) -> ApiError:
    return ApiError(400, f"{kind} {name} not allowed by this role")


def check_key(role: Record, key: PublicKey) -> None:
    """Refuse a CSR's key if it has another type or fewer bits than the role asks for."""
    kind, bits = describe(key)
    if role["key_type"] not in ("any", kind):
        raise ApiError(400, f"invalid csr: role requires keys of type {role['key_type']}")
    if role["key_type"] in ("rsa", "ec") and bits < role["key_bits"]:
        raise ApiError(
            400, f"invalid csr: role requires a minimum of a {role['key_bits']}-bit key, and it has {bits} bits"
        )


@dataclass(slots=True)
class Validity:
    """The Unix times between which a certificate is valid, and warnings about a shortened lifetime."""

    start: float
    end: float
    warnings: list[str]


def validity(
    role: Record,
    data: Mapping[str, Any],
    limits: TtlLimits,
    now: float,
    issuer_end: float = 0,
    behavior: str = "permit",
) -> Validity:
    """Return the validity of a new certificate. `behavior` says what happens if it would outlive its issuer."""
    found = Validity(_start(role, data, now), *_end(role, data, limits, now))
    if behavior != "permit" and found.end > issuer_end:
        if behavior != "truncate" or issuer_end <= now:
            raise ApiError(
                400,
                f"cannot satisfy request, as TTL would result in notAfter of {fields.format_time(found.end)} that is "
                f"beyond the expiration of the CA certificate at {fields.format_time(issuer_end)}; ask for a shorter "
                "ttl",
            )
        found.end = issuer_end
    bound = role["not_after_bound"]
    if bound not in NAMED_BOUNDS and found.end > parse_time(bound, "not_after_bound"):
        raise ApiError(400, f"the role's not_after_bound is {bound}; ask for a shorter ttl or an earlier not_after")
    if found.end < found.start:
        raise ApiError(400, "not_after is earlier than not_before")
    return found


def _start(role: Record, data: Mapping[str, Any], now: float) -> float:
    if role["not_before"]:
        return parse_time(role["not_before"], "not_before")
    if not (asked := fields.string(data, "not_before")):
        return max(0, now - int(role["not_before_duration"] or _BACKDATE_S))
    start, bound = parse_time(asked, "not_before"), role["not_before_bound"]
    if bound == "forbid" or (bound == "duration" and start < now - role["not_before_duration"]):
        raise ApiError(400, f"this not_before is not allowed, because the role's not_before_bound is {bound}")
    return start


def _end(role: Record, data: Mapping[str, Any], limits: TtlLimits, now: float) -> tuple[float, list[str]]:
    asked, fixed = nanoseconds(data, "ttl") // SECOND, role["not_after"] or fields.string(data, "not_after")
    ttl, longest = asked or role["ttl"] or limits.default, role["max_ttl"] or limits.longest
    if not fixed:
        if ttl <= longest:
            return now + ttl, []
        wanted, limit = map(fields.format_duration, (ttl, longest))
        return now + longest, [f'TTL "{wanted}" is longer than permitted maxTTL "{limit}", so maxTTL is being used']
    if asked:
        raise ApiError(400, "give either ttl or not_after, which the role may also set")
    end, bound = parse_time(fixed, "not_after"), role["not_after_bound"]
    if not role["not_after"] and (bound == "forbid" or (bound == "ttl-limited" and end > now + min(ttl, longest))):
        raise ApiError(400, f"this not_after is not allowed, because the role's not_after_bound is {bound}")
    return end, []
