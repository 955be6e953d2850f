# SPDX-License-Identifier: Apache-2.0
"""The paths that revoke certificates."""

from __future__ import annotations

import time

from cryptography import x509

from holdfast.engines import asymmetric
from holdfast.engines.pki import crl, parsing, schemas
from holdfast.engines.pki.encoding import first_public_block, refuse_pkcs7, serial_key, serial_text
from holdfast.engines.pki.schemas import CERTS, REVOKED
from holdfast.engines.pki.store import Store, stored_certificate
from holdfast.framework.records import encode, load
from holdfast.framework.routes import READ, UPDATE, MountRequest, MountRoute
from holdfast.logical import fields
from holdfast.logical.path_spec import MAX_PEM_CHARS, MAX_STRING_CHARS, Parameter
from holdfast.logical.response import ApiError, Response
from holdfast.storage.types import ABSENT


async def _named(store: Store, request: MountRequest) -> tuple[x509.Certificate, bool]:
    """Return the certificate that a request names or has, and whether it is stored."""
    serial = fields.string(request.data, "serial_number")
    text = fields.string(request.data, "certificate")
    if bool(serial) == bool(text):
        raise ApiError(400, "give either serial_number or certificate")
    submitted = None
    if text:
        with asymmetric.reading("certificate", "a certificate in PEM"):
            der = first_public_block(text, "certificate")
            refuse_pkcs7(der, "certificate")
            submitted = parsing.load_leaf(der)
            serial = serial_text(submitted.serial_number)
    if not serial_key(serial):
        raise ApiError(400, "invalid serial_number: expected pairs of hexadecimal digits, such as 3f:a0:5c")
    item = await store.view.get(CERTS + serial_key(serial))
    if item is None:
        if submitted is None:
            raise ApiError(
                400, f"certificate with serial {serial} not found. With no_store, send the certificate itself"
            )
        return submitted, False
    stored = parsing.load_leaf(item.value)
    if submitted not in (None, stored):
        raise ApiError(400, "invalid certificate: another one with its serial number is stored")
    return stored, True


def _private_key(text: str) -> asymmetric.PrivateKey:
    """Parse the key at the start of a bundle. Parsing a longer key could block the event loop."""
    if len(text) > MAX_STRING_CHARS:
        text, _, _ = text[:MAX_STRING_CHARS].partition("-----BEGIN CERTIFICATE")
    return asymmetric.load_private(text)


async def _revoke(store: Store, request: MountRequest) -> Response:
    certificate, is_stored = await _named(store, request)
    issuers = (await store.authority()).issuers
    signer = ""
    for issuer_id, issuer in issuers.items():
        if issuer.has_signed(certificate):
            signer = issuer_id
            break
    if not signer and not is_stored:
        raise ApiError(400, "invalid certificate: no issuer of this mount has signed it")
    for issuer_id, issuer in issuers.items():
        if issuer.certificate == certificate:
            raise ApiError(
                400, f"adding issuer (id: {issuer_id}) to its own CRL is not allowed; use issuer/{issuer_id}/revoke"
            )
    if request.path == "revoke-with-key":
        with asymmetric.reading("private_key", "the certificate's private key in PEM"):
            private = _private_key(fields.string(request.data, "private_key"))
            if private.public_key() != certificate.public_key():
                raise ValueError
        await asymmetric.check_private(private, "private_key")
    key = REVOKED + serial_text(certificate.serial_number, "-")

    async def attempt() -> Response:
        record, _ = await load(store.view, key)
        now = time.time()
        if record is None:
            config = await store.settings(schemas.CRL_KEY, schemas.CRL)
            if certificate.not_valid_after_utc.timestamp() < now and not config["allow_expired_cert_revocation"]:
                return Response(warnings=["The certificate has already expired, so it is not added to the CRL."])
            record = crl.revocation(certificate, signer, now)
            puts = {key: encode(record)}
            if not is_stored:
                puts |= stored_certificate(certificate)
            await store.publish({key: ABSENT}, puts)
        times = {
            "revocation_time": record["revocation_time"],
            "revocation_time_rfc3339": record.get("revocation_time_utc"),
        }
        warnings = None if signer else ["Its issuer has been deleted. Import that again to publish a CRL."]
        return Response({**times, "state": "revoked"}, warnings=warnings)

    return await store.exclusively(attempt)


async def _rotate(store: Store, _: MountRequest) -> Response:
    await store.exclusively(lambda: store.publish({}, {}))
    return Response({"success": True})


def _normalized_serial(text: str) -> str:
    """Return the one spelling of a serial number that policies compare. Any other text stays as it is."""
    return serial_key(text).replace("-", ":") or text


_NAMED = (
    Parameter("serial_number", help="The serial number.", normalize=_normalized_serial),
    Parameter("certificate", help="The certificate in PEM, if it is not stored.", longest=MAX_PEM_CHARS),
)
ROUTES = (
    MountRoute("revoke", {UPDATE: _revoke}, "Revoke a certificate.", parameters=_NAMED),
    MountRoute(
        "revoke-with-key",
        {UPDATE: _revoke},
        "Revoke a certificate whose key the caller has.",
        parameters=(*_NAMED, Parameter("private_key", help="Its private key in PEM.", longest=MAX_PEM_CHARS)),
    ),
    MountRoute("crl/rotate", {READ: _rotate}, "Renew the CRLs now."),
)
