# SPDX-License-Identifier: Apache-2.0
"""The fields of roles and settings, with their storage keys. This module does no I/O."""

from __future__ import annotations

import base64
import ipaddress
import json
import re
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from holdfast.engines.asymmetric import reading, size_for
from holdfast.engines.pki import extensions
from holdfast.engines.pki.encoding import parse_time
from holdfast.engines.pki.names import MAX_SUBJECT_VALUES, SUBJECT, other_name
from holdfast.engines.pki.rules import NAMED_BOUNDS
from holdfast.framework.records import SECOND, Record, texts
from holdfast.framework.schema import Field, Schema, flag, number, period, text, words
from holdfast.logical import fields
from holdfast.logical.response import ApiError

ROLE_PREFIX = "role/"
CERTS = "certs/"
REVOKED = "revoked/"
URLS_KEY = "urls"
CLUSTER_KEY = "config/cluster"
CRL_KEY = "config/crl"
TIDY_KEY = "config/auto-tidy"
NO_DELTA = "holdfast has no delta CRLs, because the complete CRL is always current"
_URL = re.compile(r"([a-z][a-z0-9+.-]*://|\{\{cluster_(aia_)?path\}\})[!-~]*", re.IGNORECASE | re.ASCII)
_CN_KINDS = ["email", "hostname"]
_UNUSED = "Stored, but has no effect."
_HOUR = 3600


def _networks(data: Mapping[str, Any], name: str) -> list[Record]:
    with reading(name, "networks such as 10.0.0.0/8"):
        networks = [ipaddress.ip_network(cidr, strict=False) for cidr in texts(data, name)]
    records = []
    for network in networks:
        mask = base64.b64encode(network.netmask.packed).decode()
        records.append({"IP": str(network.network_address), "Mask": mask})
    return records


def _format_networks(stored: list[Record] | None) -> list[str]:
    cidrs = []
    for network in stored or ():
        mask = int.from_bytes(base64.b64decode(network["Mask"]))
        cidrs.append(f"{network['IP']}/{mask.bit_count()}")
    return cidrs


def _policies(data: Mapping[str, Any], name: str) -> list[str]:
    if not (isinstance(data[name], str) and data[name].lstrip().startswith("[")):
        return texts(data, name)
    policies = []
    with reading(name, "OIDs, or a JSON list of objects with oid, cps and notice"):
        for policy in json.loads(data[name]):
            policies.append({key: policy[key] for key in ("oid", "cps", "notice") if key in policy})
    return [json.dumps(policy, separators=(",", ":")) for policy in policies]


def _urls(data: Mapping[str, Any], name: str) -> list[str]:
    urls = [url for url in texts(data, name) if url]
    if not all(map(_URL.fullmatch, urls)):
        raise ApiError(400, f"invalid {name}: expected addresses such as http://pki.example.com/v1/pki/crl")
    return urls


def _duration_text(name: str, about: str, default: str) -> Field:
    def parse(data: Mapping[str, Any], _: str) -> str:
        value = fields.string(data, name) or default
        fields.duration({name: value}, name)  # The number 0.5 is a duration, but the text that is stored is none.
        return value

    return text(name, about, default, parse=parse, show=lambda value: value or default)


def _caseless(name: str, about: str, *default: str, **options: Any) -> Field:
    field = words(name, about, *default, **options)
    return replace(field, parameter=replace(field.parameter, normalize=str.lower))


def _subject_field(name: str) -> Field:
    stored_name = f"{name}_list" if name in ("ou", "organization") else ""
    return words(name, "A part of the subject.", key=stored_name)


ROLE = Schema(
    text("issuer_ref", "The issuer that signs.", "default", key="issuer", show=lambda value: value or "default"),
    period("ttl", "The lifetime of a certificate, or 0 for the mount's default.", key="ttl_duration"),
    period("max_ttl", "The longest ttl, or 0 for the mount's.", key="max_ttl_duration"),
    words("allowed_domains", "The domains for the next three settings.", key="allowed_domains_list"),
    flag("allow_bare_domains", "Allow those domains themselves."),
    flag("allow_subdomains", "Allow names below them, including wildcards."),
    flag("allow_glob_domains", "Let * in them stand for any characters."),
    flag("allowed_domains_template", "Fill in identity templates in allowed_domains."),
    flag("allow_globs_in_identity_templates", "Accept * in the value of an identity template."),
    flag("allow_wildcard_certificates", "Allow names with *.", True),
    flag("allow_localhost", "Allow localhost and localdomain.", True),
    flag("allow_token_displayname", "Allow the display name of the caller's token."),
    flag("allow_any_name", "Allow every host name and email address."),
    flag("enforce_hostnames", "Allow only valid host names.", True),
    flag("allow_ip_sans", "Allow IP addresses.", True),
    words("allowed_ip_sans_cidr", "The only networks for IP addresses.", parse=_networks, show=_format_networks),
    words("allowed_uri_sans", "The allowed URIs, with *."),
    flag("allowed_uri_sans_template", "Fill in identity templates in allowed_uri_sans."),
    words("allowed_other_sans", "The allowed other names, as OID;UTF8:pattern, or only *."),
    words("allowed_serial_numbers", "The allowed serial numbers in the subject, with *."),
    text("serial_number_source", "json ignores that of a CSR.", sparse=True, choices=("", "json-csr", "json")),
    words("allowed_user_ids", "The allowed user IDs in the subject, with *."),
    flag("require_cn", "Require a common name.", True),
    _caseless(
        "cn_validations",
        "The kinds of common name: email and hostname, or disabled for any text.",
        *_CN_KINDS,
        show=lambda value: [kind.lower() for kind in value or _CN_KINDS],
    ),
    flag("use_csr_common_name", "Take the common name from the CSR.", True),
    flag("use_csr_sans", "Take the other names from the CSR.", True),
    *(_subject_field(name) for name in SUBJECT),
    text("key_type", "rsa, ec, ed25519 or any.", choices=("rsa", "ec", "ed25519", "any")),
    number("key_bits", "The size of a new key, and the least size of a CSR's."),
    number("signature_bits", "The size of the hash: 256, 384 or 512."),
    flag("use_pss", "Sign with PSS, if the issuer has an RSA key."),
    _caseless(
        "key_usage", "The key usages.", "DigitalSignature", "KeyAgreement", "KeyEncipherment", key="key_usage_list"
    ),
    _caseless("ext_key_usage", "The extended key usages.", key="extended_key_usage_list"),
    words("ext_key_usage_oids", "Further extended key usages."),
    *(flag(name, f"Add the extended key usage {use}.", use.endswith("auth")) for name, use in extensions.FLAGS.items()),
    words("policy_identifiers", "The certificate policies.", parse=_policies),
    flag("basic_constraints_valid_for_non_ca", "Add an extension that says the certificate is no CA."),
    period("not_before_duration", "How far the start lies in the past.", 30),
    text("not_before", "A fixed start."),
    text("not_before_bound", "The limit of a request's not_before.", choices=("permit", "duration", "forbid")),
    text("not_after", "A fixed end."),
    text(
        "not_after_bound",
        "The limit of a request's not_after: permit, forbid, ttl-limited, or a time.",
        "permit",
        show=lambda value: value or "permit",
    ),
    flag("no_store", "Store no certificate. Standbys then sign too."),
    flag("generate_lease", "Must be false. Revoke certificates by serial number."),
)
URL_FIELDS = (
    words("issuing_certificates", "The addresses of the issuer's certificate.", parse=_urls),
    words("crl_distribution_points", "The addresses of the CRL.", parse=_urls),
    words("delta_crl_distribution_points", "Not supported.", unsupported=NO_DELTA),
    words("ocsp_servers", "The addresses of the OCSP responder.", parse=_urls),
)
TEMPLATING = "Fill in {{issuer_id}}, {{cluster_path}} and {{cluster_aia_path}}."
URLS = Schema(*URL_FIELDS, flag("enable_templating", TEMPLATING))
ISSUER_URLS = Schema(*URL_FIELDS, flag("enable_aia_url_templating", TEMPLATING, key="enable_templating"))
CLUSTER = Schema(text("path", "The address of this mount."), text("aia_path", "Its address for plain HTTP."))
CRL = Schema(
    _duration_text("expiry", "The lifetime of a CRL.", "72h"),
    flag("disable", "Publish empty CRLs."),
    flag("auto_rebuild", "Stored, but CRLs are always renewed."),
    _duration_text("auto_rebuild_grace_period", "The least time that a CRL has left, if over half of expiry.", "12h"),
    flag("allow_expired_cert_revocation", "Allow revoking an expired certificate."),
    flag("enable_delta", "Not supported.", unsupported=NO_DELTA),
    _duration_text("delta_rebuild_interval", _UNUSED, "15m"),
    flag("ocsp_disable", "Refuse OCSP requests."),
    _duration_text("ocsp_expiry", "How long clients may keep an OCSP response, or 0 for no nextUpdate.", "12h"),
)


def _tidy_fields(enabled: bool) -> tuple[Field, ...]:
    unused = ("tidy_invalid_certs", "tidy_revoked_cert_issuer_associations", "tidy_move_legacy_ca_bundle", "tidy_acme")
    return (
        flag("tidy_cert_store", "Remove expired certificates.", enabled),
        flag("tidy_revoked_certs", "Remove the revocations of expired certificates.", enabled),
        flag("tidy_expired_issuers", "Remove expired issuers, except the default one."),
        period("safety_buffer", "How long a certificate is kept after it has expired.", 72 * _HOUR),
        period("revoked_safety_buffer", "The same for a revocation, or 0 for safety_buffer.", sparse=True),
        period("issuer_safety_buffer", "The same for an issuer.", 8760 * _HOUR),
        period("acme_account_safety_buffer", _UNUSED, 720 * _HOUR),
        period("pause_duration", _UNUSED, show=lambda value: fields.format_duration(value / SECOND)),
        number("page_size", _UNUSED, 1000),
        *(flag(name, _UNUSED) for name in unused),
    )


TIDY = Schema(*_tidy_fields(False))
AUTO_TIDY = Schema(
    flag("enabled", "Tidy regularly.", True),
    period("interval_duration", "The time between two runs.", 12 * _HOUR),
    *_tidy_fields(True),
    flag("maintain_stored_certificate_counts", _UNUSED),
    flag("publish_stored_certificate_count_metrics", _UNUSED),
)


class Role:
    """A checked role.

    `values` has its fields as a response shows them. Raises ApiError 400 if it cannot be enforced.
    """

    def __init__(self, record: Record) -> None:
        if problem := ROLE.problem(record):
            raise ApiError(400, problem)
        values = self.values = ROLE.shown(record)
        if values["key_type"] != "any":
            values["key_bits"] = size_for(values["key_type"], values["key_bits"])
        if values["signature_bits"] not in (0, 256, 384, 512):
            raise ApiError(400, "invalid signature_bits: it must be 256, 384 or 512")
        if 0 < values["max_ttl"] < values["ttl"]:
            raise ApiError(400, '"ttl" value must be less than "max_ttl" value')
        if values["cn_validations"] != ["disabled"] and not set(values["cn_validations"]) <= set(_CN_KINDS):
            raise ApiError(400, "invalid cn_validations: it must be email, hostname, both, or disabled")
        for name in ("not_before", "not_after"):
            if values[name]:
                parse_time(values[name], name)
        bound = values["not_after_bound"]
        if bound and bound not in NAMED_BOUNDS:
            parse_time(bound, "not_after_bound")
        if values["allowed_other_sans"] != ["*"]:
            for pattern in values["allowed_other_sans"]:
                other_name(pattern, "allowed_other_sans")
        for name in SUBJECT:
            if len(values[name]) > MAX_SUBJECT_VALUES:
                raise ApiError(400, f"invalid {name}: it has more than {MAX_SUBJECT_VALUES} values")
        self.extensions = list(extensions.of_role(values))

    @classmethod
    def unrestricted(cls, settings: Mapping[str, Any]) -> Role:
        """Return a role that allows all names, for a CA or for sign-verbatim. `settings` has further fields."""
        lists = ("allowed_uri_sans", "allowed_other_sans", "allowed_serial_numbers", "allowed_user_ids")
        flags = ("enforce_hostnames", "require_cn", *extensions.FLAGS)
        record = ROLE.new() | dict.fromkeys(flags, False)
        for name in lists:
            record[name] = ["*"]
        ROLE.apply(record, {"allow_any_name": True, "cn_validations": "disabled", "key_type": "any", **settings})
        return cls(record)
