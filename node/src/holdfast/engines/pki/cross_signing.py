# SPDX-License-Identifier: Apache-2.0
"""The paths that sign the certificate of another root, so that clients of the old root trust the new one."""

from __future__ import annotations

from cryptography import x509
from cryptography.hazmat import asn1

from holdfast.engines import asymmetric
from holdfast.engines.asymmetric import PrivateKey
from holdfast.engines.pki import encoding
from holdfast.engines.pki.authority import Issuer, extension
from holdfast.engines.pki.certificates import parse_ca, scheme, signed_like
from holdfast.engines.pki.encoding import children
from holdfast.engines.pki.extensions import Extension
from holdfast.engines.pki.store import Store
from holdfast.engines.pki.strict_der import FOURTH_FIELD, join, oid
from holdfast.framework.routes import UPDATE, MountRequest, MountRoute
from holdfast.logical import fields
from holdfast.logical.path_spec import MAX_PEM_CHARS, Parameter
from holdfast.logical.response import ApiError, Response

_MATCHING = "require_matching_certificate_algorithms"
# The extensions that describe a certificate's issuer instead of its subject.
_OF_THE_ISSUER = (
    x509.AuthorityInformationAccess.oid,
    x509.AuthorityKeyIdentifier.oid,
    x509.CRLDistributionPoints.oid,
    x509.FreshestCRL.oid,
    x509.IssuerAlternativeName.oid,
)


def _parse_root(text: str) -> x509.Certificate:
    """Parse the certificate of a self-issued CA. Raises ApiError 400."""
    with asymmetric.reading("certificate", "a certificate in PEM"):
        der = encoding.first_public_block(text, "certificate", encoding.MAX_IMPORT_BYTES)
    root = parse_ca(der, "certificate")
    if root.subject != root.issuer:
        raise ApiError(400, "invalid certificate: it is not self-issued; send its CSR to sign-intermediate")
    return root


def _extensions(certificate: x509.Certificate) -> dict[x509.ObjectIdentifier, bytes]:
    """Return the extensions as they are encoded, including those that the library cannot read."""
    wrapped = children(certificate.tbs_certificate_bytes)[-1]
    return {oid(children(der)[0]): der for der in children(encoding.content(wrapped))}


def _cross_signed(root: x509.Certificate, issuer: Issuer, key: PrivateKey, locations: list[Extension]) -> bytes:
    """Return the new certificate in DER. All that is not about its issuer is copied from the root byte by byte."""
    key_identifier = x509.SubjectKeyIdentifier.from_public_key(root.public_key())
    added = [(key_identifier, False), (issuer.identifier, False), *locations]
    model = x509.CertificateBuilder(
        issuer_name=issuer.subject,
        subject_name=root.subject,
        public_key=root.public_key(),
        serial_number=1,
        not_valid_before=root.not_valid_before_utc,
        not_valid_after=root.not_valid_after_utc,
        extensions=[x509.Extension(value.oid, critical, value) for value, critical in added],
    ).sign(key, **scheme(key))
    version, _, algorithm, _, validity, _, public, _ = children(model.tbs_certificate_bytes)
    kept = {kind: der for kind, der in _extensions(root).items() if kind not in _OF_THE_ISSUER}
    extensions = _extensions(model) | kept
    parts = [
        version,
        asn1.encode_der(root.serial_number),
        algorithm,
        issuer.subject.public_bytes(),
        validity,
        root.subject.public_bytes(),
        public,
        join([join(extensions.values())], FOURTH_FIELD),
    ]
    return signed_like(model, join(parts), key)


def _warnings(issuer: Issuer, subject: x509.Name) -> list[str] | None:
    constraints = extension(issuer.certificate, x509.BasicConstraints)
    # A CA with its issuer's name does not count towards the length of a chain.
    if constraints is not None and constraints.path_length == 0 and subject != issuer.subject:
        return ["The issuer's max_path_length is 0, so clients will reject a chain with this certificate."]
    return None


async def _sign(store: Store, request: MountRequest) -> Response:
    data = request.data
    root = _parse_root(fields.string(data, "certificate"))
    reference = request.params.get("issuer_ref") or fields.string(data, "issuer_ref") or "default"
    issuer, key = (await store.authority()).signer(reference)
    public = asymmetric.checked_public(root.public_key(), "certificate")
    root_type, _ = asymmetric.describe(public)
    issuer_type, _ = asymmetric.describe(key.public_key())
    if fields.boolean(data, _MATCHING) and root_type != issuer_type:
        raise ApiError(400, f"the certificate's key is {root_type} and the issuer's {issuer_type}; unset {_MATCHING}")
    locations = await store.locations(issuer.record)
    with asymmetric.reading("certificate", "a name and a lifetime that a new certificate can have"):
        der = await asymmetric.using(key, lambda: _cross_signed(root, issuer, key, locations))
    body = {"certificate": encoding.pem("CERTIFICATE", der), "issuing_ca": issuer.chain[0]}
    return Response(body, warnings=_warnings(issuer, root.subject))


_PARAMETERS = (
    Parameter("certificate", help="The certificate of a root CA, in PEM.", longest=MAX_PEM_CHARS),
    Parameter("issuer_ref", help="The issuer that signs."),
    Parameter(_MATCHING, "bool", "Refuse a certificate whose type of key is not the issuer's."),
)
ROUTES = tuple(
    MountRoute(path, {UPDATE: _sign}, "Cross-sign another root CA.", sudo=frozenset({UPDATE}), parameters=_PARAMETERS)
    for path in ("root/sign-self-issued", "issuer/:issuer_ref/sign-self-issued")
)
