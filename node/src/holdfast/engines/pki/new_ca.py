# SPDX-License-Identifier: Apache-2.0
"""The paths that generate, sign and import the certificates and keys of CAs."""

from __future__ import annotations

import asyncio
import time
import uuid
from collections.abc import Mapping
from functools import partial
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from holdfast.engines import asymmetric
from holdfast.engines.asymmetric import PrivateKey
from holdfast.engines.pki import encoding, extensions, rules
from holdfast.engines.pki.authority import Authority, Issuer, extension
from holdfast.engines.pki.certificates import Draft, Output, parse_ca
from holdfast.engines.pki.issuing import CSR, NEW_KEY, REQUEST, SIGNATURE, role_parameters
from holdfast.engines.pki.names import SUBJECT, Names
from holdfast.engines.pki.parsing import Csr
from holdfast.engines.pki.schemas import Role
from holdfast.engines.pki.store import Store, stored_certificate
from holdfast.framework.records import Record
from holdfast.framework.routes import UPDATE, Handler, MountRequest, MountRoute
from holdfast.logical import fields
from holdfast.logical.path_spec import MAX_PEM_CHARS, Parameter
from holdfast.logical.response import ApiError, Response

_SETTINGS = (*SUBJECT, *SIGNATURE, "not_before_duration")


def _draft(data: Mapping[str, Any], csr: Csr | None = None) -> tuple[Role, Draft]:
    settings = {name: data[name] for name in _SETTINGS if name in data}
    settings.setdefault("key_usage", [])
    settings["use_csr_common_name"] = not data.get("common_name")
    settings["use_csr_sans"] = False
    role = Role.unrestricted(settings)
    return role, Draft(role, Names.requested(role.values, data, csr))


def _make_ca(draft: Draft, data: Mapping[str, Any], parent: Issuer | None) -> None:
    if not draft.subject.rdns:
        raise ApiError(400, "the common_name field is required, because a CA needs a subject")
    constraints = extension(parent.certificate, x509.BasicConstraints) if parent else None
    length = fields.integer(data, "max_path_length") if "max_path_length" in data else -1
    if constraints is not None and constraints.path_length is not None:
        if not constraints.path_length:
            raise ApiError(400, "the issuer's max_path_length is 0, so it cannot sign another CA")
        if not 0 <= length < constraints.path_length:
            length = constraints.path_length - 1
    requested_usage = draft.extensions.get(x509.KeyUsage.oid)
    usages = {"certsign", "crlsign"}
    if requested_usage and getattr(requested_usage.value, "digital_signature", False):
        usages.add("digitalsignature")
    draft.add(extensions.key_usage(usages))
    path_length = length if length >= 0 else None
    draft.add([(x509.BasicConstraints(ca=True, path_length=path_length), True)])
    draft.add(extensions.name_constraints(data))


def _length_warnings(data: Mapping[str, Any]) -> list[str]:
    if data.get("max_path_length", -1) in ("", None):
        return ["An empty max_path_length means 0, so this CA cannot sign another CA. Use -1 for no limit."]
    return []


async def _key(store: Store, request: MountRequest) -> tuple[PrivateKey, PrivateKey | None]:
    """Return the key that the path's type asks for, and the same again if the response may have it."""
    kind = request.params.get("type", "existing")
    data = request.data
    if kind == "existing":
        authority = await store.authority()
        reference = fields.string(data, "key_ref") or "default"
        return authority.key(reference).private, None
    if kind not in ("internal", "exported"):
        raise ApiError(400, "invalid type: the path must end in internal, exported or existing")
    key_type = fields.string(data, "key_type") or "rsa"
    key = await asymmetric.generate(key_type, fields.natural(data, "key_bits"), request.sender.gone)
    exported = key if kind == "exported" else None
    return key, exported


def _add_key(private: PrivateKey, data: Mapping[str, Any], authority: Authority) -> Record:
    key, is_new = authority.add_key(private)
    if is_new:
        authority.rename(key, fields.string(data, "key_name"))
    return {"key_id": key.record["id"], "key_name": key.record["name"]}


async def _generate_root(store: Store, request: MountRequest) -> Response:
    data = request.data
    identifier = str(uuid.uuid4())
    output = Output.of(data)
    role, draft = _draft(data)
    _make_ca(draft, data, None)
    draft.add(await store.locations({"id": identifier}))
    valid = rules.validity(role.values, data, store.limits, int(time.time()))
    valid.warnings.extend(_length_warnings(data))
    key, exported = await _key(store, request)
    certificate = await draft.sign(key.public_key(), valid, None, key)

    def add(authority: Authority) -> Record:
        key_fields = _add_key(key, data, authority)
        name = fields.string(data, "issuer_name")
        if not name and request.path.startswith("root/rotate"):
            taken_names = {other.record["name"] for other in authority.issuers.values()}
            if "next" not in taken_names:
                name = "next"
        issuer, _ = authority.add_issuer(certificate, identifier)
        authority.rename(issuer, name)
        return {**key_fields, "issuer_id": identifier, "issuer_name": name}

    names = await store.change(add, stored_certificate(certificate))
    return Response(output.issued(certificate, exported, ()) | names, warnings=valid.warnings or None)


async def _generate_csr(store: Store, request: MountRequest) -> Response:
    output = Output.of(request.data)
    _, draft = _draft(request.data)
    if fields.boolean(request.data, "add_basic_constraints"):
        draft.add([(x509.BasicConstraints(ca=True, path_length=None), True)])
    key, exported = await _key(store, request)
    csr = (await draft.request(key)).public_bytes(Encoding.PEM)
    names = await store.change(partial(_add_key, key, request.data))
    body = output.fields("csr", csr, exported) | {"key_id": names["key_id"]}
    try:
        Csr.parse(csr.decode())
    except ApiError as error:  # Another CA may still sign it.
        return Response(body, warnings=[f"holdfast cannot sign this CSR ({error}). Ask for fewer or shorter names."])
    return Response(body)


async def _sign_intermediate(store: Store, request: MountRequest) -> Response:
    data = request.data
    csr = Csr.parse(fields.string(request.data, "csr"))
    reference = request.params.get("issuer_ref") or fields.string(data, "issuer_ref") or "default"
    issuer, key = (await store.authority()).signer(reference)
    output = Output.of(data)
    role, draft = _draft(data, csr)
    draft.add(await store.locations(issuer.record))
    if fields.boolean(data, "use_csr_values"):
        draft.copy(csr)
    _make_ca(draft, data, issuer)
    if identifier := fields.string(data, "skid"):
        with asymmetric.reading("skid", "hexadecimal digits"):
            digest = bytes.fromhex(identifier.replace(":", "").replace("-", ""))
            draft.add([(x509.SubjectKeyIdentifier(digest), False)])
    enforces = issuer.behavior == "always_enforce_err" or fields.boolean(data, "enforce_leaf_not_after_behavior")
    behavior = issuer.behavior if enforces else "permit"
    valid = rules.validity(role.values, data, store.limits, int(time.time()), issuer.end, behavior)
    valid.warnings.extend(_length_warnings(data))
    if valid.end > issuer.end:
        valid.warnings.append(
            "This CA expires after its issuer. Its certificates stop verifying when the issuer expires."
        )
    certificate = await draft.sign(csr.key, valid, issuer, key)
    await store.view.transaction({}, stored_certificate(certificate))
    chain = [certificate.public_bytes(Encoding.PEM).decode(), *issuer.chain]
    body = output.issued(certificate, None, issuer.chain)
    body["ca_chain"] = [output.encode(pem) for pem in chain]
    return Response(body, warnings=valid.warnings or None)


async def _bundle(data: Mapping[str, Any], field: str) -> tuple[list[x509.Certificate], list[PrivateKey]]:
    certificates = []
    keys = []
    for label, der in encoding.pem_blocks(fields.string(data, field), field, encoding.MAX_IMPORT_BYTES):
        await asyncio.sleep(0)
        if label.endswith("PRIVATE KEY"):
            with asymmetric.reading(field, "an RSA, ECDSA or Ed25519 key without a password"):
                keys.append(asymmetric.load_private(encoding.pem(label, der)))
            await asymmetric.check_private(keys[-1], field)
        elif label not in ("EC PARAMETERS", "X509 CRL"):
            certificates.append(parse_ca(der, field))
    return certificates, keys


async def _import(store: Store, request: MountRequest) -> Response:
    field = "certificate" if request.path.endswith("set-signed") else "pem_bundle"
    certificates, keys = await _bundle(request.data, field)
    if keys and request.path.endswith(("set-signed", "import/cert")):
        raise ApiError(400, f"invalid {field}: this path takes no private key; use issuers/import/bundle")

    def add(authority: Authority) -> Response:
        added_keys = [authority.add_key(key) for key in keys]
        added_issuers = [authority.add_issuer(certificate) for certificate in certificates]
        body: Record = {}
        for kind, entries in (("keys", added_keys), ("issuers", added_issuers)):
            body[f"imported_{kind}"] = [entry.record["id"] for entry, is_new in entries if is_new] or None
            body[f"existing_{kind}"] = [entry.record["id"] for entry, is_new in entries if not is_new] or None
        body["mapping"] = {issuer.record["id"]: issuer.record["key_id"] for issuer, _ in added_issuers}
        if certificates and not any(body["mapping"].values()):
            return Response(body, warnings=["This mount has no key for these issuers, so they cannot sign."])
        return Response(body)

    return await store.change(add)


async def _new_key(store: Store, request: MountRequest) -> Response:
    if "type" in request.params:
        key, exported = await _key(store, request)
    else:
        certificates, keys = await _bundle(request.data, "pem_bundle")
        if certificates or len(keys) != 1:
            raise ApiError(400, "invalid pem_bundle: expected one private key")
        key = keys[0]
        exported = None
    body = await store.change(partial(_add_key, key, request.data))
    body["key_type"] = asymmetric.describe(key.public_key())[0]
    if exported:
        body["private_key"] = asymmetric.private_bytes(key).decode().strip()
    return Response(body)


def _routes(paths: str, handler: Handler, summary: str, *parameters: Parameter) -> list[MountRoute]:
    return [MountRoute(path, {UPDATE: handler}, summary, parameters=parameters) for path in paths.split()]


_KEY_NAME = Parameter("key_name", help="A name for the new key.")
_KEY = (*NEW_KEY, _KEY_NAME, Parameter("key_ref", help="The key for the type existing."))
_NAMES = (*REQUEST, *role_parameters(*_SETTINGS))
_LIMITS = (
    Parameter("max_path_length", "int", "How many CAs may follow this one in a chain, or -1 for any number."),
    *(Parameter(name, "[]string", "A name constraint.") for name in extensions.CONSTRAINT_FIELDS),
)
_BUNDLE = Parameter("pem_bundle", help="Certificates and private keys in PEM.", longest=MAX_PEM_CHARS)
ROUTES = (
    *_routes(
        "root/generate/:type root/rotate/:type issuers/generate/root/:type",
        _generate_root,
        "Generate a root CA. The type is internal, exported or existing.",
        *_NAMES,
        *_KEY,
        *_LIMITS,
        Parameter("issuer_name", help="A name for the new issuer."),
    ),
    *_routes(
        "intermediate/generate/:type issuers/generate/intermediate/:type intermediate/cross-sign",
        _generate_csr,
        "Generate the CSR of an intermediate CA.",
        *_NAMES,
        *_KEY,
        Parameter("add_basic_constraints", "bool", "Say in the CSR that it is for a CA."),
    ),
    *_routes(
        "root/sign-intermediate issuer/:issuer_ref/sign-intermediate",
        _sign_intermediate,
        "Sign the CSR of an intermediate CA.",
        CSR,
        *_NAMES,
        *_LIMITS,
        Parameter("issuer_ref", help="The issuer that signs."),
        Parameter("use_csr_values", "bool", "Take the subject and the extensions from the CSR."),
        Parameter("skid", help="The subject key identifier."),
        Parameter("enforce_leaf_not_after_behavior", "bool", "Limit the lifetime as that of any other certificate."),
    ),
    *_routes(
        "intermediate/set-signed",
        _import,
        "Import the signed certificate of an intermediate CA, and those above it.",
        Parameter("certificate", help="The certificates in PEM.", longest=MAX_PEM_CHARS),
    ),
    *_routes("config/ca issuers/import/bundle issuers/import/cert", _import, "Import CAs.", _BUNDLE),
    *_routes("keys/generate/:type", _new_key, "Generate a key.", *NEW_KEY, _KEY_NAME),
    *_routes("keys/import", _new_key, "Import a key.", _BUNDLE, _KEY_NAME),
)
