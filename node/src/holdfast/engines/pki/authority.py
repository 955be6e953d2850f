# SPDX-License-Identifier: Apache-2.0
"""The issuers and keys of a mount, and the changes to them. This module does no I/O."""

from __future__ import annotations

import hashlib
import re
import time
import uuid
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import TypeVar

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from holdfast.engines import asymmetric
from holdfast.engines.asymmetric import PrivateKey
from holdfast.engines.pki import parsing
from holdfast.engines.pki.encoding import SEQUENCE, children, content, serial_text
from holdfast.framework.records import Record
from holdfast.logical import fields
from holdfast.logical.response import ApiError

ISSUER_PREFIX = "config/issuer/"
KEY_PREFIX = "config/key/"
# Every change of an issuer or key also writes the first of these, so its version stands for all of them.
ISSUERS_KEY = "config/issuers"
KEYS_KEY = "config/keys"
USAGES = {"crl-signing": 4, "issuing-certificates": 2, "ocsp-signing": 8, "read-only": 0}
BEHAVIORS = ("err", "truncate", "permit", "always_enforce_err")  # By their stored numbers. Only Vault has the last.
_NAME = re.compile(r"\w([\w.-]{0,254}\w)?", re.ASCII)
_MAX_ENTRIES = 200
E = TypeVar("E", bound=x509.ExtensionType)


def extension(certificate: x509.Certificate, kind: type[E]) -> E | None:
    """Return a certificate's extension of one type, or None."""
    for candidate in certificate.extensions:
        if isinstance(candidate.value, kind):
            return candidate.value
    return None


@dataclass
class Key:
    """A private key with its stored record."""

    record: Record = field(repr=False)

    @cached_property
    def private(self) -> PrivateKey:
        """Return the parsed key."""
        return asymmetric.load_private(self.record["private_key"])


@dataclass
class Issuer:
    """A CA's certificate with its stored record."""

    record: Record
    _digests: dict[str, tuple[bytes, bytes]] = field(default_factory=dict, init=False, repr=False, compare=False)

    @cached_property
    def certificate(self) -> x509.Certificate:
        """Return the parsed certificate."""
        return parsing.load_pem(self.record["certificate"])

    @cached_property
    def subject(self) -> x509.Name:
        """Return the CA's name."""
        return self.certificate.subject

    @cached_property
    def parent_name(self) -> x509.Name:
        """Return the name of the CA that has signed this one."""
        return self.certificate.issuer

    @cached_property
    def identifier(self) -> x509.AuthorityKeyIdentifier:
        """Return the extension by which certificates and CRLs refer to this CA's key."""
        key_identifier = extension(self.certificate, x509.SubjectKeyIdentifier)
        key_identifier = key_identifier or x509.SubjectKeyIdentifier.from_public_key(self.certificate.public_key())
        return x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(key_identifier)

    @cached_property
    def end(self) -> float:
        """Return the Unix time at which the certificate expires."""
        return self.certificate.not_valid_after_utc.timestamp()

    @property
    def chain(self) -> list[str]:
        """Return this certificate and those above it, as PEM."""
        chain = self.record.get("ca_chain") or [self.record["certificate"]]
        return [pem.strip() for pem in chain]

    @cached_property
    def chain_text(self) -> str:
        """Return the chain as one text, which all responses share."""
        return "\n".join(self.chain)

    @property
    def behavior(self) -> str:
        """Return the name of what happens to a certificate that would outlive this one."""
        return BEHAVIORS[int(self.record["not_after_behavior"])]

    @property
    def can_sign_crls(self) -> bool:
        """Return whether the certificate's key usage allows CRLs."""
        usage = extension(self.certificate, x509.KeyUsage)
        return usage is None or usage.crl_sign

    @property
    def urls(self) -> Record:
        """Return the issuer's own addresses, as they are stored."""
        return self.record.get("aia_uris") or {}

    def digests(self, algorithm: str) -> tuple[bytes, bytes]:
        """Return the hashes of the name and the key, by which an OCSP request refers to this CA."""
        if algorithm not in self._digests:
            sequences = [part for part in children(self.certificate.tbs_certificate_bytes) if part[0] == SEQUENCE]
            _, key_bits = children(sequences[-1])
            name_hash = hashlib.new(algorithm, self.subject.public_bytes())
            key_hash = hashlib.new(algorithm, content(key_bits)[1:])  # The first byte counts the unused bits.
            self._digests[algorithm] = name_hash.digest(), key_hash.digest()
        return self._digests[algorithm]

    def may(self, usage: str) -> bool:
        """Return whether the issuer has its private key, and the setting `usage` has this value."""
        return bool(self.record["key_id"] and self.record["usage"] & USAGES[usage])

    def is_like(self, other: Issuer) -> bool:
        """Return whether both have the same name and key, and so are the same CA for a client."""
        return self.subject == other.subject and self.certificate.public_key() == other.certificate.public_key()

    def has_signed(self, certificate: x509.Certificate) -> bool:
        """Return whether this CA has issued a certificate."""
        return parsing.is_issued_by(certificate, self.certificate)


class Authority:
    """All issuers and keys by their IDs, from their records by storage key. Methods raise ApiError 400."""

    def __init__(self, records: Mapping[str, Record]) -> None:
        self.issuers: dict[str, Issuer] = {}
        self.keys: dict[str, Key] = {}
        for storage_key, record in records.items():
            if storage_key.startswith(ISSUER_PREFIX):
                self.issuers[record["id"]] = Issuer(record)
            elif storage_key.startswith(KEY_PREFIX):
                self.keys[record["id"]] = Key(record)
        issuer_defaults = {"default": "", "default_follows_latest_issuer": False}
        self.issuer_config: Record = issuer_defaults | records.get(ISSUERS_KEY, {})
        self.key_config: Record = {"default": ""} | records.get(KEYS_KEY, {})

    def records(self) -> dict[str, Record]:
        """Return the records by storage key."""
        records = {ISSUERS_KEY: self.issuer_config, KEYS_KEY: self.key_config}
        for issuer_id, issuer in self.issuers.items():
            records[ISSUER_PREFIX + issuer_id] = issuer.record
        for key_id, key in self.keys.items():
            records[KEY_PREFIX + key_id] = key.record
        return records

    def issuer(self, reference: str) -> Issuer:
        """Return the issuer with this ID or name, or the default one."""
        return self.issuers[_resolve("issuer", self.issuers, self.issuer_config, reference)]

    def key(self, reference: str) -> Key:
        """Return the key with this ID or name, or the default one."""
        return self.keys[_resolve("key", self.keys, self.key_config, reference)]

    def signer(self, reference: str) -> tuple[Issuer, PrivateKey]:
        """Return an issuer that may sign certificates, and its key."""
        issuer = self.issuer(reference)
        if not issuer.may("issuing-certificates") or issuer.record.get("revoked"):
            cause = "is revoked" if issuer.record.get("revoked") else "lacks its key or the usage issuing-certificates"
            raise ApiError(400, f"the issuer {reference} {cause}; use another issuer_ref")
        return issuer, self.keys[issuer.record["key_id"]].private

    def rename(self, entry: Issuer | Key, name: str) -> None:
        """Give an issuer or a key a name, or none."""
        field = "key_name" if isinstance(entry, Key) else "issuer_name"
        siblings = self.keys if isinstance(entry, Key) else self.issuers
        if name:
            if name.lower() == "default" or not _NAME.fullmatch(name):
                raise ApiError(400, f"invalid {field}: use letters, digits, dots and hyphens, and not the word default")
            for sibling in siblings.values():
                if sibling is not entry and name in (sibling.record["name"], sibling.record["id"]):
                    raise ApiError(400, f"{field} is already in use")
        entry.record["name"] = name

    def add_key(self, private: PrivateKey) -> tuple[Key, bool]:
        """Return the entry for a key, and whether it is new. Issuers that were waiting for it get it."""
        public = private.public_key()
        for existing in self.keys.values():
            if existing.private.public_key() == public:
                return existing, False
        key_id = _new_id(self.keys)
        encoded = asymmetric.private_bytes(private).decode()
        key_type, _ = asymmetric.describe(public)
        key = Key({"id": key_id, "name": "", "private_key_type": key_type, "private_key": encoded})
        self.keys[key_id] = key
        if not self.key_config["default"]:
            self.key_config["default"] = key_id
        for issuer in self.issuers.values():
            if issuer.certificate.public_key() == public:
                self._give_key(issuer, key_id)
        return key, True

    def add_issuer(self, certificate: x509.Certificate, identifier: str = "") -> tuple[Issuer, bool]:
        """Return the entry for a CA's certificate, and whether it is new."""
        for existing in self.issuers.values():
            if existing.certificate == certificate:
                return existing, False
        issuer_id = _new_id(self.issuers, identifier)
        issuer = self.issuers[issuer_id] = Issuer(
            {
                "id": issuer_id,
                "name": "",
                "key_id": "",
                "certificate": certificate.public_bytes(Encoding.PEM).decode(),
                "manual_chain": None,
                "serial_number": serial_text(certificate.serial_number),
                "not_after_behavior": 0,
                "revocation_signature_algorithm": 0,
                "revoked": False,
                "last_modified": fields.format_time(time.time()),
                "version": 1,
            }
        )
        issuer.record["usage"] = sum(USAGES.values())
        if not issuer.can_sign_crls:
            issuer.record["usage"] -= USAGES["crl-signing"]
        for key_id, key in self.keys.items():
            if key.private.public_key() == certificate.public_key():
                self._give_key(issuer, key_id)
        return issuer, True

    def _give_key(self, issuer: Issuer, key_id: str) -> None:
        issuer.record["key_id"] = key_id
        if not self.issuer_config["default"] or self.issuer_config["default_follows_latest_issuer"]:
            self.issuer_config["default"] = issuer.record["id"]

    def remove(self, entry: Issuer | Key) -> None:
        """Remove an issuer, or a key that no issuer uses."""
        entry_id = entry.record["id"]
        for issuer in self.issuers.values():
            if issuer.record["key_id"] == entry_id:
                raise ApiError(400, f"the issuer {issuer.record['id']} uses this key; delete that first")
        if isinstance(entry, Key):
            del self.keys[entry_id]
            config = self.key_config
        else:
            del self.issuers[entry_id]
            config = self.issuer_config
        if config["default"] == entry_id:
            config["default"] = ""

    def parents(self, issuer: Issuer) -> list[str]:
        """Return the IDs of the issuers that have signed this one."""
        parent_ids = []
        for candidate_id, candidate in sorted(self.issuers.items()):
            if candidate.subject == issuer.parent_name and candidate.has_signed(issuer.certificate):
                parent_ids.append(candidate_id)
        return parent_ids

    def link(self, parents: Mapping[str, list[str]]) -> None:
        """Set each issuer's chain, from the result of `parents` for each ID. A manual chain takes precedence."""
        for name, issuer in self.issuers.items():
            stored_chain = issuer.record.get("manual_chain") or ()
            manual = [member for member in stored_chain if member in self.issuers]
            if manual:
                chain = manual
            else:
                chain = [name]
                for member in chain:  # The chain grows until it has all ancestors.
                    chain += sorted(set(parents[member]).difference(chain))
            issuer.record["manual_chain"] = manual or None
            issuer.record["ca_chain"] = [self.issuers[member].record["certificate"] for member in chain]


def _new_id(entries: Mapping[str, object], chosen: str = "") -> str:
    if len(entries) >= _MAX_ENTRIES:
        raise ApiError(400, f"a mount holds at most {_MAX_ENTRIES} issuers and as many keys; delete unused ones")
    return chosen or str(uuid.uuid4())


def _resolve(kind: str, entries: Mapping[str, Issuer | Key], config: Record, reference: str) -> str:
    if reference == "default":
        if config["default"] not in entries:
            raise ApiError(
                400, f"no default {kind} currently configured; generate or import a CA, or set config/{kind}s"
            )
        return str(config["default"])
    for name, entry in entries.items():
        if reference and reference in (name, entry.record["name"]):
            return name
    raise ApiError(400, f"unable to find PKI {kind} for reference: {reference[:100]}")
