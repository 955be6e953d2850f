# SPDX-License-Identifier: Apache-2.0
"""The paths that anyone may read: the certificates of CAs, their CRLs, and issued certificates."""

from __future__ import annotations

from cryptography.hazmat.primitives.serialization import Encoding

from holdfast.engines.key_engine import raw
from holdfast.engines.pki.encoding import pem, serial_key
from holdfast.engines.pki.schemas import CERTS, REVOKED
from holdfast.engines.pki.store import Store
from holdfast.framework.records import Record, load
from holdfast.framework.routes import READ, MountRequest, MountRoute
from holdfast.logical.response import Response

_CERTIFICATE, _CHAIN = "application/pkix-cert", "application/pem-certificate-chain"
_CRL, _PEM_FILE = "application/pkix-crl", "application/x-pem-file"


def _certificate(text: str, revoked: Record | None = None, **more: str) -> Response:
    revoked = revoked or {}
    found = {"certificate": text, **more, **({"issuer_id": revoked["issuer_id"]} if revoked.get("issuer_id") else {})}
    times = revoked.get("revocation_time", 0), revoked.get("revocation_time_utc", "")
    return Response({**found, "revocation_time": times[0], "revocation_time_rfc3339": times[1]})


async def _default(store: Store, request: MountRequest) -> Response:
    authority, path = await store.authority(), request.path
    if not path.startswith("cert/") and not authority.issuer_config["default"]:
        return Response(status=204, bare=True)
    issuer = authority.issuer("default")
    if "crl" in path:
        der = await store.crl_of("default")
        if not der:
            return Response(status=204, bare=True)
        if path == "crl":
            return raw(_CRL, der)
        return raw(_PEM_FILE, pem("X509 CRL", der)) if path == "crl/pem" else _certificate(pem("X509 CRL", der))
    if path.endswith("ca_chain"):
        chain = "\n".join(issuer.chain)
        return raw(_CERTIFICATE, chain) if path == "ca_chain" else _certificate(chain, ca_chain=chain)
    if path == "ca":
        return raw(_CERTIFICATE, issuer.certificate.public_bytes(Encoding.DER))
    return raw(_CHAIN, issuer.chain[0]) if path == "ca/pem" else _certificate(issuer.chain[0])


async def _issuer(store: Store, request: MountRequest) -> Response:
    issuer = (await store.authority()).issuer(request.params["issuer_ref"])
    record = issuer.record
    if request.path.endswith("/der"):
        return raw(_CERTIFICATE, issuer.certificate.public_bytes(Encoding.DER))
    if request.path.endswith("/pem"):
        return raw(_CHAIN, record["certificate"])
    names = {"issuer_id": record["id"], "issuer_name": record["name"]}
    return Response({"certificate": record["certificate"], "ca_chain": record["ca_chain"], **names})


async def _issuer_crl(store: Store, request: MountRequest) -> Response:
    der = await store.crl_of(request.params["issuer_ref"])
    if not der:
        return Response(status=204, bare=True)
    if request.path.endswith("/der"):
        return raw(_CRL, der)
    text = pem("X509 CRL", der) + "\n"
    return raw(_PEM_FILE, text) if request.path.endswith("/pem") else Response({"crl": text})


async def _issued(store: Store, request: MountRequest) -> Response | None:
    given, _, form = request.params["serial"].partition("/")
    serial = serial_key(given)
    item = await store.view.get(CERTS + serial) if serial and form in ("", "raw", "raw/pem") else None
    if item is None:
        return None
    if form:
        return raw(_CERTIFICATE, item.value) if form == "raw" else raw(_CHAIN, pem("CERTIFICATE", item.value))
    revoked, _ = await load(store.view, REVOKED + serial)
    for issuer in (await store.authority()).issuers.values():
        if issuer.record.get("revoked") and serial_key(issuer.record["serial_number"]) == serial:
            revoked = revoked or issuer.record
    return _certificate(pem("CERTIFICATE", item.value), revoked)


ROUTES = tuple(
    MountRoute(above + path, {READ: handler}, summary, public=True)
    for above, paths, handler, summary in (
        ("", ("ca", "ca/pem", "cert/ca"), _default, "Read the default issuer's certificate."),
        ("", ("ca_chain", "cert/ca_chain"), _default, "Read the default issuer's chain."),
        ("", ("crl", "crl/pem", "cert/crl"), _default, "Read the default issuer's CRL."),
        ("issuer/:issuer_ref/", ("json", "pem", "der"), _issuer, "Read an issuer's certificate."),
        ("issuer/:issuer_ref/", ("crl", "crl/pem", "crl/der"), _issuer_crl, "Read an issuer's CRL."),
        ("", ("cert/*serial",), _issued, "Read a certificate. Add /raw for DER, or /raw/pem."),
    )
    for path in paths
)
