# SPDX-License-Identifier: Apache-2.0
"""The fields of an SSH role, and its restrictions. Functions raise ApiError 400, and do no I/O."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from holdfast.engines.asymmetric import describe
from holdfast.engines.ssh.certificates import CERTIFICATE_TYPES, Certificate, SshKey
from holdfast.framework.caller import TEMPLATE, Caller
from holdfast.framework.records import SECOND, Record, nanoseconds, texts
from holdfast.framework.schema import Field, Schema, flag, period, text
from holdfast.logical import fields
from holdfast.logical.path_spec import MAX_STRING_CHARS, Parameter
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits

ROLE_PREFIX = "roles/"
NO_PASSWORDS = "holdfast has no one-time passwords (otp); use a role with key_type=ca"
_MAX_ENTRIES = 256  # OpenSSH reads at most 256 principals.
_MAX_CHARS = 4096


def _ttl(name: str, about: str) -> Field:
    return Field(
        Parameter(name, "duration", about),
        default="0s",
        parse=lambda data, _: fields.format_duration(nanoseconds(data, name) // SECOND),
        show=lambda value: int(fields.parse_duration(value)),
    )


def _default_options(data: Mapping[str, Any], name: str) -> dict[str, str]:
    value = data.get(name)
    if isinstance(value, list) and all(isinstance(part, dict) for part in value):  # As HCL writes a map.
        value = {key: item for part in value for key, item in part.items()}
    return _options({name: value}, name)


def _options(data: Mapping[str, Any], name: str) -> dict[str, str]:
    options = fields.pairs(data, name) or {}
    _check_texts(options, name)
    _check_texts(options.values(), name)
    return options


def _lengths(data: Mapping[str, Any], name: str) -> dict[str, list[int]]:
    lengths = {}
    sizes_by_type = fields.mapping(data, name) or {}
    for kind, value in sizes_by_type.items():
        sizes = [value] if isinstance(value, int) else texts({name: value}, name)
        lengths[kind] = [fields.natural({name: size}, name) for size in sizes]
    return lengths


def _map(name: str, about: str, **options: Any) -> Field:
    options.setdefault("parse", _default_options)
    return Field(Parameter(name, "map", about), show=lambda value: value or {}, **options)


ROLE = Schema(
    text("key_type", "Must be ca."),
    flag("allow_user_certificates", "Sign the keys of users."),
    flag("allow_host_certificates", "Sign the keys of hosts."),
    text("allowed_users", "The principals of users, with commas, or * for any."),
    text("default_user", "The principal if a request names none. It must be allowed too."),
    text("allowed_domains", "The domains of hosts, with commas, or * for any name."),
    flag("allow_bare_domains", "Allow those domains themselves."),
    flag("allow_subdomains", "Allow names below them."),
    flag("allow_empty_principals", "Allow a certificate without principals, which may be valid for anyone."),
    flag("allowed_users_template", "Fill in identity templates in allowed_users."),
    flag("default_user_template", "Fill in identity templates in default_user."),
    flag("allowed_domains_template", "Fill in identity templates in allowed_domains."),
    flag("default_extensions_template", "Fill in identity templates in default_extensions."),
    flag("allow_commas_in_identity_templates", "Let one template stand for several principals."),
    _ttl("ttl", "The lifetime of a certificate, or 0 for the mount's default."),
    _ttl("max_ttl", "The longest ttl, or 0 for the mount's."),
    period("not_before_duration", "How far the start lies in the past.", 30),
    text("allowed_critical_options", "The critical options that a request may set, with commas. Empty allows any."),
    text("allowed_extensions", "The extensions that a request may set, with commas, or * for any."),
    _map("default_critical_options", "The critical options if a request has none."),
    _map("default_extensions", "The extensions if a request has none."),
    flag("allow_user_key_ids", "Let a request set key_id."),
    text("key_id_format", "The key ID, with {{token_display_name}}, {{role_name}} and {{public_key_hash}}."),
    _map(
        "allowed_user_key_lengths",
        "The only types of key, with their sizes.",
        parse=_lengths,
        key="allowed_user_key_types_lengths",
    ),
    text("algorithm_signer", "The signature of an RSA key.", choices=("default", "rsa-sha2-256", "rsa-sha2-512")),
    text("issuer_ref", "A mount has only the issuer default.", choices=("default",)),
    text("cidr_list", "Not supported.", unsupported=NO_PASSWORDS, sparse=True),
    text("exclude_cidr_list", "Not supported.", unsupported=NO_PASSWORDS, sparse=True),
)
# These are stored as texts, but a policy must check each name between their commas.
_LISTS = ("allowed_users", "default_user", "allowed_domains", "allowed_critical_options", "allowed_extensions")


def _for_policies(parameter: Parameter) -> Parameter:
    if parameter.name in _LISTS:
        return replace(parameter, kind="[]string", longest=MAX_STRING_CHARS)
    return parameter


PARAMETERS = tuple(_for_policies(parameter) for parameter in ROLE.parameters)


def checked(record: Record) -> Record:
    """Return a stored role as a response shows it, unless it cannot be enforced."""
    role = ROLE.shown(record)
    if role["key_type"].lower() != "ca":
        raise ApiError(400, f"invalid key_type: {NO_PASSWORDS}")
    if problem := ROLE.problem(record):
        raise ApiError(400, problem)
    if not (role["allow_user_certificates"] or role["allow_host_certificates"]):
        raise ApiError(400, "set allow_user_certificates or allow_host_certificates")
    if 0 < role["max_ttl"] < role["ttl"]:
        raise ApiError(400, '"ttl" value must be less than "max_ttl" when both are specified')
    return role


class Grant:
    """All that a role allows one request to get, apart from its key. `warnings` belong in the response."""

    def __init__(self, role: Record, name: str, data: Mapping[str, Any], caller: Caller, limits: TtlLimits) -> None:
        self._role = role
        self._name = name
        self._caller = caller
        self.warnings: list[str] = []
        self._kind = fields.string(data, "cert_type") or "user"
        if self._kind not in CERTIFICATE_TYPES or not role[f"allow_{self._kind}_certificates"]:
            raise ApiError(400, f"cert_type '{self._kind[:20]}' is not allowed by role")
        self._key_id = fields.string(data, "key_id")
        if self._key_id and not role["allow_user_key_ids"]:
            raise ApiError(400, "setting key_id is not allowed by role")
        self._principals = self._checked_principals(texts(data, "valid_principals"))
        requested_ttl = nanoseconds(data, "ttl") // SECOND
        max_ttl = int(role["max_ttl"] or limits.longest)
        if requested_ttl > max_ttl:
            raise ApiError(400, f"ttl is larger than maximum allowed {max_ttl}")
        self._ttl = min(requested_ttl or role["ttl"] or int(limits.default), max_ttl)
        self._options = self._requested_options(data, "critical_options", "") or role["default_critical_options"]
        self._extensions = self._requested_options(data, "extensions", "*") or self._default_extensions()

    def certificate(self, key: SshKey, now: int) -> Certificate:
        """Return the contents of the certificate for a key, if the role allows its type and size."""
        self._check_key(key)
        display_name = self._caller.display_name
        values = {
            "token_display_name": display_name,
            "role_name": self._name,
            "public_key_hash": hashlib.sha256(key.blob).hexdigest(),
        }
        if self._role["key_id_format"]:
            pattern = self._role["key_id_format"]
        elif display_name:
            pattern = "vault-{{token_display_name}}-{{public_key_hash}}"
        else:
            pattern = "vault-{{public_key_hash}}"
        key_id = self._key_id or TEMPLATE.sub(lambda match: values.get(match[1], match[0]), pattern)
        _check_texts([key_id], "key_id")
        start = max(0, now - self._role["not_before_duration"])
        end = now + self._ttl
        return Certificate(key, self._kind, key_id, self._principals, start, end, self._options, self._extensions)

    def _check_key(self, key: SshKey) -> None:
        allowed = self._role["allowed_user_key_lengths"]
        if not allowed:
            return
        kind, bits = describe(key.key)
        type_names = [kind, key.name]
        if kind == "ec":
            type_names.append("ecdsa")
        sizes: list[int] = []
        for name in type_names:
            sizes += allowed.get(name) or ()
        if kind == "ed25519" and sizes:  # It has only one size.
            return
        if kind == "ec" and allowed.get(key.name):  # The name of the curve implies its size.
            return
        if bits not in sizes:
            raise ApiError(400, "public_key has a type or size that is not in the role's allowed_user_key_lengths")

    def _listed(self, field: str) -> list[str]:
        """Return the names in a field of the role. One whose template has no usable value is left out."""
        names = fields.parts(self._role[field], field)
        if not self._role[f"{field}_template"]:
            return names
        refused = "*" if self._role["allow_commas_in_identity_templates"] else "*,"
        expanded_names = []
        for name in names:
            expanded = self._caller.expanded(name, refused) or ""
            expanded_names += fields.parts(expanded, field)
        return expanded_names

    def _checked_principals(self, requested: list[str]) -> list[str]:
        role = self._role
        is_user = self._kind == "user"
        if any("," in name for name in requested):  # A policy has checked each item as one name.
            raise ApiError(400, "invalid valid_principals: an item of a list cannot contain a comma")
        uses_default = is_user and not any(requested) and role["default_user"]
        if uses_default:
            principals = sorted(set(self._listed("default_user")))
        else:
            principals = sorted({name for name in requested if name})
        _check_texts(principals, "valid_principals")
        if not principals and (uses_default or not role["allow_empty_principals"]):
            raise ApiError(400, "valid_principals is empty, and the role has no default_user for this caller")
        field = "allowed_users" if is_user else "allowed_domains"
        if role[field] != "*":
            allowed = self._listed(field)
            exact = allowed if is_user or role["allow_bare_domains"] else ()
            endings: tuple[str, ...] = ()
            if not is_user and role["allow_subdomains"]:
                endings = tuple(f".{domain}" for domain in allowed)
            for name in principals:
                if name not in exact and not name.endswith(endings):
                    raise ApiError(400, f"{name} is not a valid value for valid_principals")
        return principals

    def _requested_options(self, data: Mapping[str, Any], field: str, allows_all: str) -> dict[str, str]:
        requested = _options(data, field) if field in data else {}
        allowed = self._role[f"allowed_{field}"]
        if requested and allowed != allows_all:
            forbidden = sorted(requested.keys() - set(allowed.split(",")))
            if forbidden:
                raise ApiError(400, f"{field} [{' '.join(forbidden)}] are not on allowed list")
        return requested

    def _default_extensions(self) -> dict[str, str]:
        extensions = {}
        for name, value in self._role["default_extensions"].items():
            expanded = self._caller.expanded(value) if self._role["default_extensions_template"] else value
            if expanded is not None:
                extensions[name] = expanded
            elif self._caller.values is None:
                self.warnings.append(f"The extension {name} is left out, because this token has no entity.")
            else:
                raise ApiError(400, f"the template of {name} in default_extensions has no value for this entity")
        return extensions


def _check_texts(values: Iterable[str], field: str) -> None:
    for index, value in enumerate(values):
        if index >= _MAX_ENTRIES or len(value) > _MAX_CHARS or not value.isprintable():
            raise ApiError(
                400, f"invalid {field}: at most {_MAX_ENTRIES} entries of {_MAX_CHARS} printable characters are allowed"
            )
