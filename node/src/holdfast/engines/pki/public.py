# SPDX-License-Identifier: Apache-2.0
"""The paths that anyone may read: the certificates of CAs, their CRLs, and issued certificates."""

from __future__ import annotations

from cryptography.hazmat.primitives.serialization import Encoding

from holdfast.engines.key_engine import raw
from holdfast.engines.pki.encoding import pem, serial_key
from holdfast.engines.pki.schemas import CERTS, REVOKED
from holdfast.engines.pki.store import Store
from holdfast.framework.records import Record, load
from holdfast.framework.routes import READ, Handler, MountRequest, MountRoute
from holdfast.logical.response import Response

_CERTIFICATE = "application/pkix-cert"
_CHAIN = "application/pem-certificate-chain"
_CRL = "application/pkix-crl"
_PEM_FILE = "application/x-pem-file"


def _certificate(text: str, revoked: Record | None = None, **extra_fields: str) -> Response:
    revoked = revoked or {}
    body: Record = {"certificate": text, **extra_fields}
    if revoked.get("issuer_id"):
        body["issuer_id"] = revoked["issuer_id"]
    body["revocation_time"] = revoked.get("revocation_time", 0)
    body["revocation_time_rfc3339"] = revoked.get("revocation_time_utc", "")
    return Response(body)


async def _default(store: Store, request: MountRequest) -> Response:
    authority = await store.authority()
    path = request.path
    if not path.startswith("cert/") and not authority.issuer_config["default"]:
        return Response(status=204, bare=True)
    issuer = authority.issuer("default")
    if "crl" in path:
        published = await store.crl_of("default")
        if published is None:
            return Response(status=204, bare=True)
        if path == "crl":
            return raw(_CRL, published.der)
        if path == "crl/pem":
            return raw(_PEM_FILE, published.text)
        return _certificate(published.text)
    if path.endswith("ca_chain"):
        chain = issuer.chain_text
        if path == "ca_chain":
            return raw(_CERTIFICATE, chain)
        return _certificate(chain, ca_chain=chain)
    if path == "ca":
        return raw(_CERTIFICATE, issuer.certificate.public_bytes(Encoding.DER))
    if path == "ca/pem":
        return raw(_CHAIN, issuer.chain[0])
    return _certificate(issuer.chain[0])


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
    published = await store.crl_of(request.params["issuer_ref"])
    if published is None:
        return Response(status=204, bare=True)
    if request.path.endswith("/der"):
        return raw(_CRL, published.der)
    if request.path.endswith("/pem"):
        return raw(_PEM_FILE, published.file_text)
    return Response({"crl": published.file_text})


async def _issued(store: Store, request: MountRequest) -> Response | None:
    serial_text, _, form = request.params["serial"].partition("/")
    serial = serial_key(serial_text)
    if not serial or form not in ("", "raw", "raw/pem"):
        return None
    item = await store.view.get(CERTS + serial)
    if item is None:
        return None
    if form == "raw":
        return raw(_CERTIFICATE, item.value)
    if form == "raw/pem":
        return raw(_CHAIN, pem("CERTIFICATE", item.value))
    revoked, _ = await load(store.view, REVOKED + serial)
    for issuer in (await store.authority()).issuers.values():
        if issuer.record.get("revoked") and serial_key(issuer.record["serial_number"]) == serial:
            revoked = revoked or issuer.record
    return _certificate(pem("CERTIFICATE", item.value), revoked)


def _routes(prefix: str, paths: tuple[str, ...], handler: Handler, summary: str) -> list[MountRoute]:
    return [MountRoute(prefix + path, {READ: handler}, summary, public=True) for path in paths]


ROUTES = (
    *_routes("", ("ca", "ca/pem", "cert/ca"), _default, "Read the default issuer's certificate."),
    *_routes("", ("ca_chain", "cert/ca_chain"), _default, "Read the default issuer's chain."),
    *_routes("", ("crl", "crl/pem", "cert/crl"), _default, "Read the default issuer's CRL."),
    *_routes("issuer/:issuer_ref/", ("json", "pem", "der"), _issuer, "Read an issuer's certificate."),
    *_routes("issuer/:issuer_ref/", ("crl", "crl/pem", "crl/der"), _issuer_crl, "Read an issuer's CRL."),
    *_routes("", ("cert/*serial",), _issued, "Read a certificate. Add /raw for DER, or /raw/pem."),
)
