# SPDX-License-Identifier: Apache-2.0
"""The conversion of a PKI mount's issuers, keys, roles and settings to and from holdfast."""

from __future__ import annotations

import hashlib

from holdfast.convert import pki_crls
from holdfast.convert.behaviour import rows
from holdfast.convert.key_mounts import Draft, refuse
from holdfast.convert.products import OPENBAO, VAULT, Product
from holdfast.convert.report import listed
from holdfast.engines import asymmetric
from holdfast.engines.pki import crl, schemas
from holdfast.engines.pki.authority import ISSUER_PREFIX, ISSUERS_KEY, KEY_PREFIX, KEYS_KEY, USAGES, Authority, Issuer
from holdfast.framework.records import SECOND, Record

_BUNDLE = "config/ca_bundle"
_BUNDLE_LOG = "config/legacyMigrationBundleLog"
_FIELDS = {
    ISSUERS_KEY: ("default", "default_follows_latest_issuer"),
    KEYS_KEY: ("default",),
    KEY_PREFIX: ("id", "name", "private_key_type", "private_key"),
    ISSUER_PREFIX: (
        "id",
        "name",
        "key_id",
        "certificate",
        "ca_chain",
        "manual_chain",
        "serial_number",
        "not_after_behavior",
        "usage",
        "revocation_signature_algorithm",
        "revoked",
        "revocation_time",
        "revocation_time_utc",
        "aia_uris",
        "last_modified",
        "version",
    ),
}
# The restrictions of a role that a product lacks, each with the value that restricts nothing.
_LACKING: dict[Product, Record] = {
    VAULT: {"allowed_ip_sans_cidr": None, "not_before": "", "not_after_bound": "permit"},
    OPENBAO: {"serial_number_source": "json-csr"},
}
# The values that OpenBao and Vault assume in a role that is older than the field, where holdfast's default differs.
_IN_OLD_ROLES = {"generate_lease": True, "require_cn": False, "use_csr_sans": False, "not_before_duration": 0}
_VAULT_TIDY = {
    "min_startup_backoff_duration": 300 * SECOND,
    "max_startup_backoff_duration": 900 * SECOND,
    "revocation_queue_safety_buffer": 48 * 3600 * SECOND,
}


def rule(draft: Draft) -> None:
    """Fill in the draft of a PKI mount."""
    _bundle(draft)
    authority = _authority(draft)
    for name in draft.take(schemas.ROLE_PREFIX):
        path = "roles/" + name.removeprefix(schemas.ROLE_PREFIX)
        with draft.checking(path):
            draft.records[name] = _role(draft, path, draft.read(name))
    for name, schema in ((schemas.URLS_KEY, schemas.URLS), (schemas.CLUSTER_KEY, schemas.CLUSTER)):
        with draft.checking("config/" + name.removeprefix("config/")):
            if record := draft.read(name):
                draft.records[name] = draft.enforced(record, schema)
    with draft.checking(schemas.TIDY_KEY):
        draft.records[schemas.TIDY_KEY] = _tidy(draft)
    with draft.checking("config/acme"):
        if draft.read("config/acme").get("enabled"):
            refuse("ACME is enabled")
    draft.take("acme/", "config/auto-tidy-last-run")
    pki_crls.convert(draft, authority)


def _bundle(draft: Draft) -> None:
    """Drop the CA of Vault before 1.11. Later versions keep it after they have made an issuer of it."""
    bundle = draft.read(_BUNDLE)
    log = draft.read(_BUNDLE_LOG)
    draft.take(_BUNDLE + ".bak")
    chain = bundle.get("ca_chain") or ()
    certificates = "".join([bundle.get("certificate") or "", *chain])
    digest = hashlib.sha256(certificates.encode()).hexdigest()
    if bundle and log.get("hash") != digest:
        draft.obstacles.append(f"{_BUNDLE} (upgrade to Vault 1.11 or later first)")
    if draft.move.outward:
        draft.records[_BUNDLE_LOG] = {"hash": digest, "migrationVersion": 2}


def _authority(draft: Draft) -> Authority:
    """Add the issuers and keys to the draft, and return them."""
    records = {}
    for place, fields in _FIELDS.items():
        for name in draft.take(place):
            with draft.checking(name):
                records[name] = draft.known(draft.read(name), fields)
    authority = Authority(records)
    for name, key in authority.keys.items():
        with draft.checking(f"key/{key.record['name'] or name}"):
            asymmetric.checked_public(key.private.public_key(), "CA")
    for name, issuer in authority.issuers.items():
        with draft.checking(f"issuer/{issuer.record['name'] or name}"):
            _issuer(draft, authority, issuer)
    draft.records.update(authority.records())
    return authority


def _issuer(draft: Draft, authority: Authority, issuer: Issuer) -> None:
    record = issuer.record
    can_sign_crls = issuer.can_sign_crls
    if record["key_id"] and authority.keys[record["key_id"]].private.public_key() != issuer.certificate.public_key():
        refuse("its key does not match its certificate")
    if issuer.behavior == "always_enforce_err" and draft.move.target is OPENBAO:
        refuse("leaf_not_after_behavior is always_enforce_err")
    if record.get("revocation_signature_algorithm", 0) not in crl.ALGORITHMS:
        refuse("its revocation_signature_algorithm is not supported")
    draft.enforced(issuer.urls, schemas.ISSUER_URLS)
    if not record.get("version") and record["usage"] & USAGES["crl-signing"]:  # Vault 1.11 had one usage for both.
        record["usage"] |= USAGES["ocsp-signing"]
        if not can_sign_crls:
            record["usage"] -= USAGES["crl-signing"]
    record["version"] = 1


def _role(draft: Draft, path: str, stored: Record) -> Record:
    target = draft.move.target
    role = draft.enforced(_IN_OLD_ROLES | stored, schemas.ROLE, ("no_store_metadata",))
    schemas.Role(role)
    lacking = [name for name, neutral in _LACKING.get(target, {}).items() if role[name] and role[name] != neutral]
    if lacking:
        refuse(f"it does not enforce {listed(lacking)}")
    if target is VAULT and role["not_before_bound"] != "permit":  # In Vault, no request can set not_before.
        draft.changed.append((path, "not_before_bound"))
    applies = {rows.NOT_BEFORE: "not_before_bound" not in stored, rows.CERTIFICATE_LEASES: role["generate_lease"]}
    draft.differences.append((path, applies, role))
    return role


def _tidy(draft: Draft) -> Record:
    """Return the settings of the regular tidy. They are always stored, because only holdfast tidies by default."""
    stored = draft.read(schemas.TIDY_KEY)
    settings = stored
    if not stored and draft.move.inward:
        settings = schemas.TIDY.new()
    record = draft.enforced(settings, schemas.AUTO_TIDY, _VAULT_TIDY)
    draft.differences.append((schemas.TIDY_KEY, {rows.AUTO_TIDY: not stored}, record))
    if not record["issuer_safety_buffer"]:
        record["issuer_safety_buffer"] = schemas.TIDY.new()["issuer_safety_buffer"]
    if not record["revoked_safety_buffer"]:
        record["revoked_safety_buffer"] = 0 if draft.move.inward else None
    if draft.move.target is VAULT:
        record |= _VAULT_TIDY
    return record
