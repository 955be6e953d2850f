# SPDX-License-Identifier: Apache-2.0
"""The paths that list certificates."""

from __future__ import annotations

from cryptography import x509
from cryptography.x509.oid import NameOID

from holdfast.engines import asymmetric
from holdfast.engines.pki import parsing
from holdfast.engines.pki.authority import extension
from holdfast.engines.pki.schemas import CERTS, REVOKED
from holdfast.engines.pki.store import Store
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.framework.pagination import PAGE, listing, page_bounds
from holdfast.framework.records import Record
from holdfast.framework.routes import LIST, MountRequest, MountRoute
from holdfast.logical.response import ApiError, Response

_MAX_DNS_NAMES = 5
_ED25519_BITS = 256
_TIME = "%Y-%m-%dT%H:%M:%SZ"
_ATTRIBUTE_NAMES = {NameOID.SERIAL_NUMBER: "SERIALNUMBER", NameOID.POSTAL_CODE: "POSTALCODE"}


async def _serials(store: Store, request: MountRequest) -> list[str]:
    after, limit = page_bounds(request.data)
    prefix = REVOKED if "revoked" in request.path else CERTS
    serials = await store.view.list(prefix, after.replace(":", "-"), limit)
    with TimeSlicer() as rest:
        for index, serial in enumerate(serials):
            serials[index] = serial.replace("-", ":")
            await rest()
    return serials


async def _list(store: Store, request: MountRequest) -> Response:
    return listing(await _serials(store, request))


def _details(der: bytes) -> Record:
    """Describe a stored certificate. Raises ApiError 400 if it cannot be parsed."""
    with asymmetric.reading("certificate", "a well-formed certificate"):
        certificate = parsing.load(der)
        common_names = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
        alternatives = extension(certificate, x509.SubjectAlternativeName)
        dns_names = alternatives.get_values_for_type(x509.DNSName) if alternatives else []
        public = certificate.public_key()
        key_type, bits = asymmetric.describe(public) if isinstance(public, asymmetric.PublicKey) else ("unknown", 0)
        return {
            "common_name": common_names[-1].value if common_names else "",
            "issuer": certificate.issuer.rfc4514_string(_ATTRIBUTE_NAMES),
            "key_type": key_type,
            "key_bits": _ED25519_BITS if key_type == "ed25519" else bits,
            "not_before": certificate.not_valid_before_utc.strftime(_TIME),
            "not_after": certificate.not_valid_after_utc.strftime(_TIME),
            "dns_names": dns_names[:_MAX_DNS_NAMES] or None,
        }


async def _list_details(store: Store, request: MountRequest) -> Response:
    serials = await _serials(store, request)
    details = {}
    warnings = None
    with TimeSlicer() as rest:
        for serial in serials:
            await rest()
            item = await store.view.get(CERTS + serial.replace(":", "-"))
            if item is None:  # A tidy has just removed it.
                continue
            try:
                details[serial] = _details(item.value)
            except ApiError:
                details[serial] = {}
                warnings = ["Certificates that cannot be parsed have no details. Read them at cert/SERIAL."]
    if not details:
        return listing([])
    return Response({"keys": list(details), "key_info": details}, warnings=warnings)


ROUTES = (
    MountRoute("certs", {LIST: _list}, "List the serial numbers of the stored certificates.", parameters=PAGE),
    MountRoute("certs/revoked", {LIST: _list}, "List those of the revoked ones.", parameters=PAGE),
    MountRoute("certs/detailed", {LIST: _list_details}, "List the certificates with their names.", parameters=PAGE),
)
