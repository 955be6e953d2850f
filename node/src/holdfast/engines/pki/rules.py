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
    for host in names.dns:
        yield "subject alternate name", host, "@" not in host and _allows(role, domains, host, caller)
    for email in names.emails:
        yield "email address", email, "@" in email and _allows(role, domains, email, caller)
    if names.addresses:
        networks = [ipaddress.ip_network(cidr) for cidr in role["allowed_ip_sans_cidr"]]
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
        is_listed = user.lower() in map(str.lower, users)
        yield "user_id", user, is_listed or _matches(user, users)
    if names.others and role["allowed_other_sans"] != ["*"]:
        allowed = [other_name(text, "allowed_other_sans") for text in role["allowed_other_sans"]]
        for oid, value in names.others:
            patterns = (pattern for allowed_oid, pattern in allowed if allowed_oid == oid)
            yield "other_sans: name", f"{oid};UTF8:{value}", _matches(value, patterns)


def _is_valid_host(wildcard: str, host: str) -> bool:
    """Return whether a name is well formed. `wildcard` is its first label if that has a `*`, and `host` the rest."""
    is_only_wildcard = wildcard and not host
    if not is_only_wildcard and not HOSTNAME.fullmatch(to_ascii(host)):
        return False
    return not wildcard or bool(_WILDCARD_LABEL.fullmatch(wildcard))


def _allows(role: Record, domains: Sequence[str], name: str, caller: Caller) -> bool:
    """Return whether the role allows a host name or an email address."""
    user, is_email, host = name.rpartition("@")
    wildcard = ""
    if "*" in host:
        wildcard, _, host = host.partition(".")
        if is_email or not role["allow_wildcard_certificates"]:
            return False
        if "*" in host or wildcard.count("*") > 1:
            return False
    if "@" in user:
        return False
    if role["enforce_hostnames"] and not _is_valid_host(wildcard, host):
        return False
    if role["allow_any_name"] or (role["allow_localhost"] and host in _LOCAL):
        return True
    parents = list(domains)
    if role["allow_localhost"]:
        parents += _LOCAL
    display_name = caller.display_name
    if role["allow_token_displayname"] and display_name:
        if name == display_name:
            return True
        own_domain = display_name.rpartition("@")[2] if is_email else display_name
        parents.append(own_domain)
    if role["allow_subdomains"]:
        for parent in parents:
            if host.endswith(f".{parent}"):
                return True
            if wildcard and host.lower() == parent.lower():
                return True
    bare = (name.lower(), host.lower()) if is_email else (name.lower(),)
    if role["allow_bare_domains"] and any(domain.lower() in bare for domain in domains):
        return True
    if not role["allow_glob_domains"]:
        return False
    return _matches(name, (domain for domain in domains if "*" in domain))


def _patterns(role: Record, field: str, caller: Caller) -> list[str]:
    """Return a role's patterns for this caller. One whose template has no usable value is left out."""
    refused = "" if role["allow_globs_in_identity_templates"] else "*"
    patterns = role[field]
    if role[f"{field}_template"]:
        patterns = [caller.expanded(pattern, refused) for pattern in patterns]
    return [pattern for pattern in patterns if pattern]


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
    start = _start(role, data, now)
    end, warnings = _end(role, data, limits, now)
    if behavior != "permit" and end > issuer_end:
        if behavior != "truncate" or issuer_end <= now:
            raise ApiError(
                400,
                f"cannot satisfy request, as TTL would result in notAfter of {fields.format_time(end)} that is "
                f"beyond the expiration of the CA certificate at {fields.format_time(issuer_end)}; "
                "ask for a shorter ttl",
            )
        end = issuer_end
    bound = role["not_after_bound"]
    if bound not in NAMED_BOUNDS and end > parse_time(bound, "not_after_bound"):
        raise ApiError(400, f"the role's not_after_bound is {bound}; ask for a shorter ttl or an earlier not_after")
    if end < start:
        raise ApiError(400, "not_after is earlier than not_before")
    return Validity(start, end, warnings)


def _start(role: Record, data: Mapping[str, Any], now: float) -> float:
    if role["not_before"]:
        return parse_time(role["not_before"], "not_before")
    requested_start = fields.string(data, "not_before")
    if not requested_start:
        return max(0, now - int(role["not_before_duration"] or _BACKDATE_S))
    start = parse_time(requested_start, "not_before")
    bound = role["not_before_bound"]
    too_early = bound == "duration" and start < now - role["not_before_duration"]
    if bound == "forbid" or too_early:
        raise ApiError(400, f"this not_before is not allowed, because the role's not_before_bound is {bound}")
    return start


def _end(role: Record, data: Mapping[str, Any], limits: TtlLimits, now: float) -> tuple[float, list[str]]:
    requested_ttl = nanoseconds(data, "ttl") // SECOND
    not_after = role["not_after"] or fields.string(data, "not_after")
    ttl = requested_ttl or role["ttl"] or limits.default
    max_ttl = role["max_ttl"] or limits.longest
    if not not_after:
        if ttl <= max_ttl:
            return now + ttl, []
        wanted = fields.format_duration(ttl)
        limit = fields.format_duration(max_ttl)
        return now + max_ttl, [f'TTL "{wanted}" is longer than permitted maxTTL "{limit}", so maxTTL is being used']
    if requested_ttl:
        raise ApiError(400, "give either ttl or not_after, which the role may also set")
    end = parse_time(not_after, "not_after")
    bound = role["not_after_bound"]
    if role["not_after"]:
        return end, []
    too_late = bound == "ttl-limited" and end > now + min(ttl, max_ttl)
    if bound == "forbid" or too_late:
        raise ApiError(400, f"this not_after is not allowed, because the role's not_after_bound is {bound}")
    return end, []
