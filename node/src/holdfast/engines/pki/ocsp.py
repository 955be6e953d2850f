# SPDX-License-Identifier: Apache-2.0
"""The OCSP responder (RFC 6960, docs/decisions/0063). It signs each response from the current revocations."""

from __future__ import annotations

import base64
import time
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ed25519
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509 import ocsp
from cryptography.x509.ocsp import OCSPCertStatus, OCSPResponseStatus

from holdfast.engines import asymmetric
from holdfast.engines.key_engine import always, raw
from holdfast.engines.pki import crl, parsing, schemas
from holdfast.engines.pki.authority import Authority, Issuer
from holdfast.engines.pki.certificates import scheme
from holdfast.engines.pki.encoding import SEQUENCE, children, element, serial_text
from holdfast.engines.pki.store import Store
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.framework.records import load
from holdfast.framework.routes import READ, UPDATE, MountRequest, MountRoute
from holdfast.logical import fields
from holdfast.logical.response import ApiError, Response

_CONTENT_TYPE = "application/ocsp-response"
_MAX_REQUEST_BYTES = 2047
_MAX_NONCE_BYTES = 128
_MAX_FAST_KEY_BITS = 256  # Such a key signs in less time than it takes to pass the work to a thread.
_HTTP_STATUS = {
    OCSPResponseStatus.MALFORMED_REQUEST: 400,
    OCSPResponseStatus.UNAUTHORIZED: 401,
    OCSPResponseStatus.TRY_LATER: 429,
}
# Anyone can fill this queue, so clients with a token must not wait in it.
_SIGNERS = asymmetric.Workers("ocsp")


@dataclass(frozen=True, slots=True)
class _Query:
    """The certificate that a client asks about, and the nonce that it expects back."""

    algorithm: hashes.HashAlgorithm
    name_hash: bytes
    key_hash: bytes
    serial: int
    nonce: x509.OCSPNonce | None

    @classmethod
    def of(cls, request: MountRequest) -> _Query:
        """Parse the path of a GET or the body of a POST. Raises ApiError 400."""
        with asymmetric.reading("request", "an OCSP request"):
            der = request.body
            if request.operation is READ:
                der = base64.b64decode(request.params["request"], validate=True)
            if len(der) > _MAX_REQUEST_BYTES:
                raise ValueError
            parsed = _load_first(der)
            algorithm = parsed.hash_algorithm
            if not len(parsed.issuer_name_hash) == len(parsed.issuer_key_hash) == algorithm.digest_size:
                raise ValueError
            if parsed.serial_number < 0:
                raise ValueError
            return cls(algorithm, parsed.issuer_name_hash, parsed.issuer_key_hash, parsed.serial_number, _nonce(parsed))


def _load_first(der: bytes) -> ocsp.OCSPRequest:
    """Parse a request. As in OpenBao, only the first of several certificates counts."""
    try:
        return ocsp.load_der_ocsp_request(der)
    except NotImplementedError:  # The request is well-formed, but the library takes only one certificate.
        parts = children(children(der)[0])
        shortened = [element(SEQUENCE, children(part)[0]) if part[0] == SEQUENCE else part for part in parts]
        return ocsp.load_der_ocsp_request(element(SEQUENCE, element(SEQUENCE, b"".join(shortened))))


def _nonce(request: ocsp.OCSPRequest) -> x509.OCSPNonce | None:
    """Return the request's nonce. A responder may ignore it, so an unusable one is no error."""
    try:
        nonce = request.extensions.get_extension_for_class(x509.OCSPNonce).value
    except (x509.ExtensionNotFound, x509.DuplicateExtension, ValueError):
        return None
    return nonce if 0 < len(nonce.nonce) <= _MAX_NONCE_BYTES else None


async def _named_issuers(authority: Authority, query: _Query) -> list[Issuer]:
    """Return the issuers with the query's name and key, if the mount has that key."""
    issuers = []
    with TimeSlicer() as rest:
        for issuer in authority.issuers.values():
            await rest()
            if issuer.record["key_id"] and issuer.digests(query.algorithm.name) == (query.name_hash, query.key_hash):
                issuers.append(issuer)
    return issuers


async def _status(
    store: Store, authority: Authority, issuer: Issuer, serial: int
) -> tuple[OCSPCertStatus, datetime | None]:
    """Return the status of an issuer's certificate, and the time of its revocation."""
    record, _ = await load(store.view, schemas.REVOKED + serial_text(serial, "-"))
    if record and crl.belongs_to(authority, issuer)(crl.Entry.of(record)):
        return OCSPCertStatus.REVOKED, datetime.fromtimestamp(record["revocation_time"], UTC)
    for child in authority.issuers.values():  # A revoked issuer has no record if its serial number was taken.
        has_revoked_serial = child.record.get("revoked") and child.certificate.serial_number == serial
        if has_revoked_serial and issuer.record["id"] in authority.parents(child):
            return OCSPCertStatus.REVOKED, datetime.fromtimestamp(child.record["revocation_time"], UTC)
    if record:  # The client may have named the wrong issuer of a revoked certificate.
        return OCSPCertStatus.UNKNOWN, None
    return OCSPCertStatus.GOOD, None


def _draft(
    query: _Query, status: OCSPCertStatus, revoked_at: datetime | None, lifetime: float
) -> ocsp.OCSPResponseBuilder:
    now = datetime.fromtimestamp(int(time.time()), UTC)
    draft = ocsp.OCSPResponseBuilder().add_response_by_hash(
        issuer_name_hash=query.name_hash,
        issuer_key_hash=query.key_hash,
        serial_number=query.serial,
        algorithm=query.algorithm,
        cert_status=status,
        this_update=now,
        next_update=now + timedelta(seconds=lifetime) if lifetime > 0 else None,
        revocation_time=revoked_at,
        revocation_reason=None,
    )
    return draft.add_extension(query.nonce, critical=False) if query.nonce else draft


def _key_holder(ca: x509.Certificate) -> x509.Certificate:
    """Return a certificate from which the library can take a CA's public key. It never leaves the server."""
    if not parsing.is_loose(ca):
        return ca
    name = x509.Name([])
    builder = x509.CertificateBuilder(name, name, ca.public_key(), 1, ca.not_valid_before_utc, ca.not_valid_after_utc)
    return builder.sign(ed25519.Ed25519PrivateKey.generate(), None)


async def _signed(draft: ocsp.OCSPResponseBuilder, authority: Authority, signer: Issuer) -> Response:
    """Sign a response with the hash of the issuer's CRLs. As in OpenBao, it never has PSS, which Go cannot verify."""
    key = authority.keys[signer.record["key_id"]].private
    _, _, bits = crl.algorithm_of(signer)
    draft = draft.responder_id(ocsp.OCSPResponderEncoding.HASH, _key_holder(signer.certificate))
    sign = partial(draft.sign, key, scheme(key, bits)["algorithm"])
    is_fast = getattr(key, "key_size", 0) <= _MAX_FAST_KEY_BITS
    try:
        signed = sign() if is_fast else await _SIGNERS.run(sign)
    except ApiError:  # The queue is full.
        return _failure(OCSPResponseStatus.TRY_LATER)
    return raw(_CONTENT_TYPE, signed.public_bytes(Encoding.DER))


def _failure(status: OCSPResponseStatus) -> Response:
    response = raw(_CONTENT_TYPE, ocsp.OCSPResponseBuilder.build_unsuccessful(status).public_bytes(Encoding.DER))
    response.status = _HTTP_STATUS[status]
    return response


async def _respond(store: Store, request: MountRequest) -> Response:
    config = await store.settings(schemas.CRL_KEY, schemas.CRL)
    if config["ocsp_disable"]:
        return _failure(OCSPResponseStatus.UNAUTHORIZED)
    try:
        query = _Query.of(request)
    except ApiError:
        return _failure(OCSPResponseStatus.MALFORMED_REQUEST)
    authority = await store.authority()
    issuers = await _named_issuers(authority, query)
    if issuers:
        status, revoked_at = await _status(store, authority, issuers[0], query.serial)
    else:
        status, revoked_at = OCSPCertStatus.UNKNOWN, None
        if default := authority.issuers.get(authority.issuer_config["default"]):
            issuers = [default]
    signer = next((issuer for issuer in issuers if issuer.may("ocsp-signing")), None)
    if signer is None:
        return _failure(OCSPResponseStatus.UNAUTHORIZED)
    draft = _draft(query, status, revoked_at, fields.parse_duration(config["ocsp_expiry"]))
    return await _signed(draft, authority, signer)


ROUTES = (
    MountRoute(
        "ocsp", {UPDATE: _respond}, "Respond to an OCSP request in DER.", public=True, binary=True, stateless=always
    ),
    MountRoute("ocsp/*request", {READ: _respond}, "Respond to an OCSP request in base64.", public=True),
)
