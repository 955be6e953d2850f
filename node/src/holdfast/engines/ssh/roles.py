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
_MAX_ENTRIES, _MAX_CHARS = 256, 4096  # OpenSSH reads at most 256 principals.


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
    found = fields.pairs(data, name) or {}
    _check_texts(found, name)
    _check_texts(found.values(), name)
    return found


def _lengths(data: Mapping[str, Any], name: str) -> dict[str, list[int]]:
    return {
        kind: [
            fields.natural({name: one}, name)
            for one in ([sizes] if isinstance(sizes, int) else texts({name: sizes}, name))
        ]
        for kind, sizes in (fields.mapping(data, name) or {}).items()
    }


def _map(name: str, about: str, **more: Any) -> Field:
    return Field(Parameter(name, "map", about), show=lambda value: value or {}, **{"parse": _default_options, **more})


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
    *(
        flag(f"{name}_template", f"Fill in identity templates in {name}.")
        for name in ("allowed_users", "default_user", "allowed_domains", "default_extensions")
    ),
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
    *(
        text(name, "Not supported.", unsupported=NO_PASSWORDS, sparse=True)
        for name in ("cidr_list", "exclude_cidr_list")
    ),
)
# These are stored as texts, but a policy must check each name between their commas.
_LISTS = ("allowed_users", "default_user", "allowed_domains", "allowed_critical_options", "allowed_extensions")
PARAMETERS = tuple(
    replace(one, kind="[]string", longest=MAX_STRING_CHARS) if one.name in _LISTS else one for one in ROLE.parameters
)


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
        self._role, self._name, self._caller = role, name, caller
        self.warnings: list[str] = []
        self._kind = fields.string(data, "cert_type") or "user"
        if self._kind not in CERTIFICATE_TYPES or not role[f"allow_{self._kind}_certificates"]:
            raise ApiError(400, f"cert_type '{self._kind[:20]}' is not allowed by role")
        self._key_id = fields.string(data, "key_id")
        if self._key_id and not role["allow_user_key_ids"]:
            raise ApiError(400, "setting key_id is not allowed by role")
        self._principals = self._checked_principals(texts(data, "valid_principals"))
        asked, longest = nanoseconds(data, "ttl") // SECOND, int(role["max_ttl"] or limits.longest)
        if asked > longest:
            raise ApiError(400, f"ttl is larger than maximum allowed {longest}")
        self._ttl = min(asked or role["ttl"] or int(limits.default), longest)
        self._options = self._asked(data, "critical_options", "") or role["default_critical_options"]
        self._extensions = self._asked(data, "extensions", "*") or self._default_extensions()

    def certificate(self, key: SshKey, now: int) -> Certificate:
        """Return the contents of the certificate for a key, if the role allows its type and size."""
        self._check_key(key)
        own = self._caller.display_name
        values = {
            "token_display_name": own,
            "role_name": self._name,
            "public_key_hash": hashlib.sha256(key.blob).hexdigest(),
        }
        pattern = (
            self._role["key_id_format"] or "vault-" + "{{token_display_name}}-" * bool(own) + "{{public_key_hash}}"
        )
        key_id = self._key_id or TEMPLATE.sub(lambda found: values.get(found[1], found[0]), pattern)
        _check_texts([key_id], "key_id")
        start = max(0, now - self._role["not_before_duration"])
        return Certificate(
            key, self._kind, key_id, self._principals, start, now + self._ttl, self._options, self._extensions
        )

    def _check_key(self, key: SshKey) -> None:
        if allowed := self._role["allowed_user_key_lengths"]:
            kind, bits = describe(key.key)
            sizes = [
                size
                for name in (kind, key.name, *(["ecdsa"] if kind == "ec" else []))
                for size in allowed.get(name) or ()
            ]
            is_implied = sizes if kind == "ed25519" else kind == "ec" and allowed.get(key.name)
            if bits not in sizes and not is_implied:
                raise ApiError(400, "public_key has a type or size that is not in the role's allowed_user_key_lengths")

    def _listed(self, field: str) -> list[str]:
        """Return the names in a field of the role. One whose template has no usable value is left out."""
        names = fields.parts(self._role[field], field)
        if not self._role[f"{field}_template"]:
            return names
        refused = "" if self._role["allow_commas_in_identity_templates"] else ","
        return [part for name in names for part in fields.parts(self._caller.expanded(name, refused) or "", field)]

    def _checked_principals(self, asked: list[str]) -> list[str]:
        role, is_user = self._role, self._kind == "user"
        if any("," in name for name in asked):  # A policy has checked each item as one name.
            raise ApiError(400, "invalid valid_principals: an item of a list cannot contain a comma")
        uses_default = is_user and not any(asked) and role["default_user"]
        principals = sorted(set(self._listed("default_user") if uses_default else filter(None, asked)))
        _check_texts(principals, "valid_principals")
        if not principals and (uses_default or not role["allow_empty_principals"]):
            raise ApiError(400, "valid_principals is empty, and the role has no default_user for this caller")
        field = "allowed_users" if is_user else "allowed_domains"
        if role[field] != "*":
            allowed = self._listed(field)
            exact = allowed if is_user or role["allow_bare_domains"] else ()
            endings = tuple(f".{domain}" for domain in allowed) if not is_user and role["allow_subdomains"] else ()
            for name in principals:
                if name not in exact and not name.endswith(endings):
                    raise ApiError(400, f"{name} is not a valid value for valid_principals")
        return principals

    def _asked(self, data: Mapping[str, Any], field: str, allows_all: str) -> dict[str, str]:
        asked, allowed = _options(data, field) if field in data else {}, self._role[f"allowed_{field}"]
        if asked and allowed != allows_all and (others := sorted(asked.keys() - set(allowed.split(",")))):
            raise ApiError(400, f"{field} [{' '.join(others)}] are not on allowed list")
        return asked

    def _default_extensions(self) -> dict[str, str]:
        found = {}
        for name, value in self._role["default_extensions"].items():
            expanded = self._caller.expanded(value) if self._role["default_extensions_template"] else value
            if expanded is not None:
                found[name] = expanded
            elif self._caller.values is None:
                self.warnings.append(f"The extension {name} is left out, because this token has no entity.")
            else:
                raise ApiError(400, f"the template of {name} in default_extensions has no value for this entity")
        return found


def _check_texts(values: Iterable[str], field: str) -> None:
    for index, value in enumerate(values):
        if index >= _MAX_ENTRIES or len(value) > _MAX_CHARS or not value.isprintable():
            raise ApiError(
                400, f"invalid {field}: at most {_MAX_ENTRIES} entries of {_MAX_CHARS} printable characters are allowed"
            )
