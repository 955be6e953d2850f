# SPDX-License-Identifier: Apache-2.0
"""The signing of certificates, and the forms in which responses have them. This module does no I/O."""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from cryptography.hazmat.primitives.serialization import Encoding

from holdfast.engines import asymmetric
from holdfast.engines.asymmetric import PrivateKey, PublicKey
from holdfast.engines.pki import encoding, parsing
from holdfast.engines.pki.authority import Issuer, extension
from holdfast.engines.pki.extensions import Extension
from holdfast.engines.pki.names import Names
from holdfast.engines.pki.parsing import Csr
from holdfast.engines.pki.rules import Validity
from holdfast.engines.pki.schemas import Role
from holdfast.engines.pki.strict_der import join
from holdfast.framework.records import Record
from holdfast.logical import fields
from holdfast.logical.response import ApiError

_HASHES = {256: hashes.SHA256(), 384: hashes.SHA384(), 512: hashes.SHA512()}
_CURVE_HASHES = {384: 384, 521: 512}


def scheme(key: PrivateKey, bits: int = 0, pss: bool = False) -> dict[str, Any]:
    """Return the arguments with which the library's builders sign. A size of 0 selects the hash that fits the key."""
    if isinstance(key, rsa.RSAPrivateKey):
        digest = _HASHES[bits or 256]
        rsa_padding = padding.PSS(padding.MGF1(digest), digest.digest_size) if pss else None
        return {"algorithm": digest, "rsa_padding": rsa_padding}
    if isinstance(key, ec.EllipticCurvePrivateKey):
        return {"algorithm": _HASHES[bits or _CURVE_HASHES.get(key.key_size, 256)]}
    return {"algorithm": None}


def parse_ca(der: bytes, field: str) -> x509.Certificate:
    """Parse a client's certificate of a CA. Raises ApiError 400."""
    encoding.refuse_pkcs7(der, field)
    certificate = parsing.load(der, field)
    for name in (certificate.issuer, certificate.subject):
        parsing.checked_name(name, field)
    constraints = extension(certificate, x509.BasicConstraints)
    if constraints is None or not constraints.ca:
        raise ApiError(400, f"invalid {field}: {certificate.subject.rfc4514_string()[:200]} is not a CA")
    with asymmetric.reading(field, "a CA with an RSA, ECDSA or Ed25519 key"):
        asymmetric.checked_public(certificate.public_key(), field)
    with asymmetric.reading(field, "a CA whose lifetime begins before it ends"):
        if certificate.not_valid_after_utc < certificate.not_valid_before_utc:
            raise ValueError
    return certificate


def signed_like(model: x509.Certificate | x509.CertificateRevocationList, body: bytes, key: PrivateKey) -> bytes:
    """Return a certificate or a CRL in DER that has `body` as its signed part, and the algorithm of `model`."""
    digest: Any = model.signature_hash_algorithm
    if isinstance(key, rsa.RSAPrivateKey):
        rsa_padding: Any = model.signature_algorithm_parameters
        signature = key.sign(body, rsa_padding, digest)
    elif isinstance(key, ec.EllipticCurvePrivateKey):  # All servers then return the same bytes.
        signature = key.sign(body, ec.ECDSA(digest, deterministic_signing=True))
    else:
        signature = key.sign(body)
    algorithm = encoding.children(model.public_bytes(Encoding.DER))[1]
    return join([body, algorithm, encoding.element(encoding.BIT_STRING, b"\0" + signature)])


def _with_exact_issuer(certificate: x509.Certificate, issuer: Issuer | None, key: PrivateKey) -> x509.Certificate:
    """Return the certificate with the issuer's name as the CA encodes it. The library writes only strict DER."""
    if issuer is None or not parsing.is_loose(issuer.certificate):
        return certificate
    version, serial, algorithm, _name, *rest = encoding.children(certificate.tbs_certificate_bytes)
    body = join([version, serial, algorithm, issuer.subject.public_bytes(), *rest])
    return parsing.load_leaf(signed_like(certificate, body, key))


class Draft:
    """The subject and extensions of a certificate that is not signed yet."""

    def __init__(self, role: Role, names: Names) -> None:
        self._role = role.values
        self.subject = names.subject(role.values)
        self.extensions: dict[x509.ObjectIdentifier, x509.Extension[x509.ExtensionType]] = {}
        self.add(role.extensions)
        if alternatives := names.alternatives():
            self.add([(x509.SubjectAlternativeName(alternatives), not self.subject.rdns)])

    def add(self, extensions: Iterable[Extension]) -> None:
        """Add extensions. Each replaces an earlier one of its type."""
        for value, critical in extensions:
            self.extensions[value.oid] = x509.Extension(value.oid, critical, value)

    def copy(self, csr: Csr) -> None:
        """Take the subject and the extensions from a CSR, except the one that could make it a CA."""
        self.subject = csr.subject
        self.extensions.pop(x509.SubjectAlternativeName.oid, None)
        for requested in csr.copyable_extensions():
            self.extensions[requested.oid] = requested

    async def sign(
        self, public: PublicKey, valid: Validity, issuer: Issuer | None, key: PrivateKey
    ) -> x509.Certificate:
        """Return the certificate for the key `public`. Without an issuer, it is self-signed."""
        key_id = x509.SubjectKeyIdentifier.from_public_key(public)
        self.extensions.setdefault(key_id.oid, x509.Extension(key_id.oid, False, key_id))
        if issuer:
            authority_key_id = issuer.identifier
            issuer_name = issuer.subject
        else:
            authority_key_id = x509.AuthorityKeyIdentifier(key_id.digest, None, None)
            issuer_name = self.subject
        self.add([(authority_key_id, False)])
        builder = x509.CertificateBuilder(
            issuer_name=issuer_name,
            subject_name=self.subject,
            public_key=public,
            serial_number=x509.random_serial_number(),
            not_valid_before=datetime.fromtimestamp(int(valid.start), UTC),
            not_valid_after=datetime.fromtimestamp(int(valid.end), UTC),
            extensions=list(self.extensions.values()),
        )
        with asymmetric.reading("csr", "names and extensions that a certificate can have"):
            certificate = await asymmetric.using(
                key, lambda: _with_exact_issuer(builder.sign(key, **self._scheme(key)), issuer, key)
            )
        if len(certificate.public_bytes(Encoding.DER)) > encoding.MAX_IMPORT_BYTES:
            raise ApiError(
                400, "the certificate is too large; ask for fewer alt_names, uri_sans, other_sans or user_ids"
            )
        return certificate

    async def request(self, key: PrivateKey) -> x509.CertificateSigningRequest:
        """Return a CSR for this draft."""
        builder = x509.CertificateSigningRequestBuilder(self.subject, list(self.extensions.values()))
        return await asymmetric.using(key, lambda: builder.sign(key, **self._scheme(key)))

    def _scheme(self, key: PrivateKey) -> dict[str, Any]:
        return scheme(key, self._role["signature_bits"], self._role["use_pss"])


@dataclass(frozen=True, slots=True)
class Output:
    """The format that a request asks for."""

    form: str
    pkcs8: bool

    @classmethod
    def of(cls, data: Mapping[str, Any]) -> Output:
        """Read `format` and `private_key_format`. Raises ApiError 400."""
        form = fields.string(data, "format") or "pem"
        key_form = fields.string(data, "private_key_format")
        if form not in ("pem", "der", "pem_bundle"):
            raise ApiError(400, "invalid format: it must be pem, der or pem_bundle")
        if key_form not in ("", "der", "pem", "pkcs8"):
            raise ApiError(400, "invalid private_key_format: it must be der, pem or pkcs8")
        return cls(form, key_form == "pkcs8")

    def encode(self, pem: str) -> str:
        """Return a PEM block in this format."""
        if self.form == "der":
            _, der = encoding.pem_blocks(pem, "certificate")[0]
            return base64.b64encode(der).decode()
        return pem.strip()

    def fields(self, name: str, pem: bytes, key: PrivateKey | None, chain: Sequence[str] = ()) -> Record:
        """Return the field `name` for a certificate or CSR, and those for its private key if there is one."""
        body = {name: self.encode(pem.decode())}
        if key is not None:
            body["private_key"] = self.encode(asymmetric.private_bytes(key, pkcs8=self.pkcs8).decode())
            body["private_key_type"] = asymmetric.describe(key.public_key())[0]
        if self.form == "pem_bundle":
            blocks = [body.get("private_key"), body[name], *chain]
            body[name] = "\n".join(block for block in blocks if block)
        return body

    def issued(self, certificate: x509.Certificate, key: PrivateKey | None, chain: Sequence[str]) -> Record:
        """Return the fields for a new certificate. `chain` begins with its issuer, and is empty for a root."""
        pem = certificate.public_bytes(Encoding.PEM)
        issuer_pem = chain[0] if chain else pem.decode()
        return {
            **self.fields("certificate", pem, key, chain),
            "issuing_ca": self.encode(issuer_pem),
            "serial_number": encoding.serial_text(certificate.serial_number),
            "expiration": int(certificate.not_valid_after_utc.timestamp()),
        }
