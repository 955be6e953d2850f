# SPDX-License-Identifier: Apache-2.0
"""The paths for roles, and for issuing and signing the certificates of servers and clients."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping

from holdfast.engines import asymmetric
from holdfast.engines.key_engine import list_route
from holdfast.engines.pki import extensions, rules
from holdfast.engines.pki.authority import Authority
from holdfast.engines.pki.certificates import Draft, Output
from holdfast.engines.pki.names import Names, address_text
from holdfast.engines.pki.parsing import Csr, load_pem
from holdfast.engines.pki.schemas import ROLE, ROLE_PREFIX, Role
from holdfast.engines.pki.store import Store, stored_certificate
from holdfast.framework.records import encode, load
from holdfast.framework.routes import DELETE, PATCH, READ, UPDATE, MountRequest, MountRoute
from holdfast.logical import fields
from holdfast.logical.path_spec import MAX_COLLECTION_CHARS, Parameter
from holdfast.logical.response import ApiError, Response

REQUEST = (
    Parameter("common_name", help="The common name."),
    Parameter("alt_names", "[]string", "Further host names and email addresses."),
    Parameter("ip_sans", "[]string", "IP addresses.", normalize=address_text),
    Parameter("uri_sans", "[]string", "URIs."),
    Parameter("other_sans", "[]string", "Other names, as OID;UTF8:value."),
    Parameter("serial_number", help="A serial number in the subject."),
    Parameter("user_ids", "[]string", "User IDs in the subject."),
    Parameter("exclude_cn_from_sans", "bool", "Do not repeat the common name among the other names."),
    Parameter("ttl", "duration", "The lifetime."),
    Parameter("not_before", help="The start, such as 2030-01-01T00:00:00Z."),
    Parameter("not_after", help="The end, instead of ttl."),
    Parameter("format", help="pem, der or pem_bundle."),
    Parameter("private_key_format", help="pkcs8 for a private key in PKCS #8."),
)
CSR = Parameter("csr", help="The certificate signing request, in PEM.", longest=MAX_COLLECTION_CHARS)
NEW_KEY = (Parameter("key_type", help="rsa, ec or ed25519."), Parameter("key_bits", "int", "The size of the key."))
SIGNATURE = ("key_usage", "ext_key_usage", "ext_key_usage_oids", "signature_bits", "use_pss")
_LEAF = (*REQUEST, Parameter("remove_roots_from_chain", "bool", "Leave self-signed certificates out of ca_chain."))
_VERBATIM = (*SIGNATURE, "basic_constraints_valid_for_non_ca")
_NO_LEASE = (
    "generate_lease has no effect: no lease is made, so a certificate is not revoked with its token. "
    "Revoke it by its serial number."
)
_FROM_ROLE = (
    "ttl",
    "max_ttl",
    "not_before_duration",
    "not_before_bound",
    "not_after_bound",
    "no_store",
    "generate_lease",
    "issuer_ref",
    "basic_constraints_valid_for_non_ca",
)


def role_parameters(*names: str) -> list[Parameter]:
    """Return the fields of a role that a path without a role takes from its request."""
    return [parameter for parameter in ROLE.parameters if parameter.name in names]


async def _read_role(store: Store, request: MountRequest) -> Response | None:
    record, _ = await load(store.view, ROLE_PREFIX + request.params["name"])
    return None if record is None else Response(ROLE.shown(record))


async def _write_role(store: Store, request: MountRequest) -> Response:
    key = ROLE_PREFIX + request.params["name"]
    authority = await store.authority()

    async def attempt() -> Response:
        stored, version = await load(store.view, key)
        record = stored if request.operation is PATCH else ROLE.new()
        if record is None:
            raise ApiError(400, f"unknown role: {request.params['name']}")
        ROLE.apply(record, request.data)
        values = Role(record).values
        # As in OpenBao, the size of the hash depends on the role's type of key.
        if values["key_type"] == "rsa":
            bits = values["signature_bits"] or 256
        elif values["key_type"] == "ec":
            bits = values["signature_bits"]
        else:
            bits = 0
        record.update(key_bits=values["key_bits"], signature_bits=bits)
        warnings = [*extensions.unknown_usages(values), *_issuer_warnings(authority, values["issuer_ref"] or "default")]
        if values["generate_lease"] and values["no_store"]:
            record["generate_lease"] = False
            warnings.append("generate_lease is set to false, because no_store excludes it.")
        elif values["generate_lease"]:
            raise ApiError(
                400,
                "generate_lease is not supported: a certificate gets no lease, so it would stay valid after its token "
                "is revoked. Set generate_lease to false in this role, and revoke certificates by serial number",
            )
        await store.view.transaction({key: version}, {key: encode(record)})
        return Response(ROLE.shown(record), warnings=warnings or None)

    return await store.exclusively(attempt)


def _issuer_warnings(authority: Authority, reference: str) -> list[str]:
    """Return a warning if a role's issuer does not exist."""
    try:
        authority.issuer(reference)
    except ApiError:
        if reference == "default":
            return ["Issuing Certificate was set to default, but this mount has no default issuer yet"]
        return [f"Issuing Certificate was set to {reference} but no issuing certificate currently has that name"]
    return []


async def _delete_role(store: Store, request: MountRequest) -> None:
    await store.delete({}, ROLE_PREFIX + request.params["name"])


async def _issue(store: Store, request: MountRequest) -> Response:
    return await _certify(store, request, await store.role(request.params["role"]), None)


async def _sign(store: Store, request: MountRequest) -> Response:
    role = await store.role(request.params["role"])
    csr = Csr.parse(fields.string(request.data, "csr"))
    rules.check_key(role.values, csr.key)
    return await _certify(store, request, role, csr)


async def _sign_verbatim(store: Store, request: MountRequest) -> Response:
    data = request.data
    name = request.params.get("role") or fields.string(request.data, "role")
    role_values = (await store.role(name)).values if name else ROLE.defaults
    settings = {field: role_values[field] for field in _FROM_ROLE}
    settings |= {field: data[field] for field in _VERBATIM if field in data}
    role = Role.unrestricted(settings)
    csr = Csr.parse(fields.string(data, "csr"))
    return await _certify(store, request, role, csr, verbatim=True)


async def _certify(
    store: Store, request: MountRequest, role: Role, csr: Csr | None, *, verbatim: bool = False
) -> Response:
    data = request.data
    values = role.values
    output = Output.of(data)
    names = Names.requested(values, data, csr)
    without_roots = fields.boolean(data, "remove_roots_from_chain")
    await rules.check_names(values, names, request.sender)
    draft = Draft(role, names)
    private = None
    if csr is None:
        key_settings = data if values["key_type"] == "any" else values
        kind = fields.string(key_settings, "key_type")
        bits = fields.natural(key_settings, "key_bits")
        private = await asymmetric.generate(kind, bits, request.sender.gone)
        public = private.public_key()
    else:
        public = csr.key
    authority = await store.authority()
    issuer, key = authority.signer(request.params.get("issuer_ref") or values["issuer_ref"])
    valid = rules.validity(values, data, store.limits, int(time.time()), issuer.end, issuer.behavior)
    draft.add(await store.locations(issuer.record))
    if csr is not None and verbatim:
        draft.copy(csr)
    certificate = await draft.sign(public, valid, issuer, key)
    if not values["no_store"]:
        await store.view.transaction({}, stored_certificate(certificate))
    chain = issuer.chain
    body = output.issued(certificate, private, chain)
    body["not_before"] = int(valid.start)
    if without_roots:
        chain = [pem for pem in chain if not _is_root(pem)]
    if chain:
        body["ca_chain"] = [output.encode(pem) for pem in chain]
    ignored = [f"alt_names has {name}, which is not a host name and is left out" for name in names.ignored]
    warnings = valid.warnings + ignored
    if values["generate_lease"]:
        warnings.append(_NO_LEASE)
    return Response(body, warnings=warnings or None)


def _is_root(pem: str) -> bool:
    certificate = load_pem(pem)
    return certificate.issuer == certificate.subject


async def _stores_nothing(store: Store, params: Mapping[str, str]) -> bool:
    if "role" not in params:
        return False
    role = await store.cached(ROLE_PREFIX + params["role"], Role)
    return role is not None and bool(role.values["no_store"])


_AS_IT_IS = (
    _sign_verbatim,
    "Sign a CSR with its own names and extensions. A role only limits the lifetime.",
    (CSR, Parameter("role", help="The role."), *role_parameters(*_VERBATIM)),
)
_SIGNING = {
    "issue/:role": (_issue, "Generate a key, and issue a certificate for it.", NEW_KEY),
    "sign/:role": (_sign, "Issue a certificate for a CSR.", (CSR,)),
    "sign-verbatim": _AS_IT_IS,
    "sign-verbatim/:role": _AS_IT_IS,
}


def _signing_routes() -> Iterator[MountRoute]:
    """Yield each route that signs, both for the role's issuer and for one that the path names."""
    for path, (handler, summary, extra_parameters) in _SIGNING.items():
        parameters = (*_LEAF, *extra_parameters)
        for prefix in ("", "issuer/:issuer_ref/"):
            yield MountRoute(
                prefix + path, {UPDATE: handler}, summary, parameters=parameters, stateless=_stores_nothing
            )


ROUTES = (
    list_route("roles", ROLE_PREFIX, "List the roles."),
    MountRoute(
        "roles/:name",
        {READ: _read_role, UPDATE: _write_role, PATCH: _write_role, DELETE: _delete_role},
        "Read, replace, patch or delete a role.",
        parameters=ROLE.parameters,
        defines_access=True,
    ),
    *_signing_routes(),
)
