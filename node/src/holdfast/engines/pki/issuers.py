# SPDX-License-Identifier: Apache-2.0
"""The paths that read, change and delete issuers and keys."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Mapping
from typing import Any

from cryptography import x509

from holdfast.engines import asymmetric
from holdfast.engines.pki import crl
from holdfast.engines.pki.authority import BEHAVIORS, USAGES, Authority, Issuer, Key
from holdfast.engines.pki.schemas import ISSUER_URLS
from holdfast.engines.pki.store import Store
from holdfast.framework.pagination import PAGE, page_bounds
from holdfast.framework.records import Record, texts
from holdfast.framework.routes import DELETE, LIST, PATCH, READ, UPDATE, MountRequest, MountRoute
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Response

_ALGORITHM = "revocation_signature_algorithm"
_FOLLOWS = "default_follows_latest_issuer"


def _issuer_fields(issuer: Issuer) -> Record:
    record = issuer.record
    usages = [name for name, bit in USAGES.items() if record["usage"] & bit == bit]
    algorithm, _, _ = crl.algorithm_of(issuer)
    body = {
        "issuer_id": record["id"],
        "issuer_name": record["name"],
        "key_id": record.get("key_id"),
        "certificate": record.get("certificate"),
        "ca_chain": record.get("ca_chain"),
        "manual_chain": record.get("manual_chain"),
        "leaf_not_after_behavior": issuer.behavior,
        "usage": ",".join(usages),
        _ALGORITHM: algorithm,
        "revoked": bool(record.get("revoked")),
        **ISSUER_URLS.shown(issuer.urls),
    }
    if not issuer.urls:
        del body["enable_aia_url_templating"]
    if body["revoked"]:
        body.update(revocation_time=record["revocation_time"], revocation_time_rfc3339=record["revocation_time_utc"])
    return body


async def _list(store: Store, request: MountRequest) -> Response | None:
    authority = await store.authority()
    after, limit = page_bounds(request.data)
    if request.path.startswith("keys"):
        default = authority.key_config["default"]
        summaries = {name: {"key_name": key.record["name"]} for name, key in authority.keys.items()}
    else:
        default = authority.issuer_config["default"]
        summaries = {}
        for name, issuer in authority.issuers.items():
            summaries[name] = {
                "issuer_name": issuer.record["name"],
                "key_id": issuer.record["key_id"],
                "serial_number": issuer.record["serial_number"],
            }
    names = sorted(name for name in summaries if name > after)[: limit or None]
    if not names:
        return None
    info = {name: summaries[name] | {"is_default": name == default} for name in names}
    return Response({"keys": names, "key_info": info})


async def _read(store: Store, request: MountRequest) -> Response:
    try:
        authority = await store.authority()
        return Response(_issuer_fields(authority.issuer(request.params["issuer_ref"])))
    except ApiError as error:
        raise ApiError(500, *error.errors) from None  # Clients tell a deleted issuer by OpenBao's status and text.


async def _write(store: Store, request: MountRequest) -> Response:
    def change(authority: Authority) -> Issuer:
        issuer = authority.issuer(request.params["issuer_ref"])
        before = _issuer_fields(issuer)
        kept_fields = before if request.operation is PATCH else {"usage": before["usage"]}
        _apply(authority, issuer, kept_fields | request.data)
        return issuer

    return Response(_issuer_fields(await store.change(change)))


def _requested_algorithm(issuer: Issuer, data: Mapping[str, Any]) -> int:
    """Return the stored number of the algorithm for an issuer's CRL. Raises ApiError 400."""
    public_key = asymmetric.checked_public(issuer.certificate.public_key(), "issuer_ref")
    issuer_key_type, _ = asymmetric.describe(public_key)
    algorithms = {}
    for number, (name, key_type, _) in crl.ALGORITHMS.items():
        if key_type in ("", issuer_key_type):
            algorithms[name.lower()] = number
    algorithm = fields.string(data, _ALGORITHM).lower()
    if algorithm not in algorithms:
        choices = ", ".join(name for name in algorithms if name)
        raise ApiError(400, f"invalid {_ALGORITHM}: this issuer can use {choices}")
    return algorithms[algorithm]


def _requested_chain(authority: Authority, issuer: Issuer, data: Mapping[str, Any]) -> list[str]:
    """Return the IDs of the issuers in `manual_chain`. Raises ApiError 400."""
    chain = []
    for reference in texts(data, "manual_chain"):
        member = issuer if reference == "self" else authority.issuer(reference)
        chain.append(member.record["id"])
    has_duplicates = len(set(chain)) < len(chain)
    if chain and (chain[0] != issuer.record["id"] or has_duplicates):
        raise ApiError(400, "invalid manual_chain: it must begin with self, and name each issuer once")
    return chain


def _apply(authority: Authority, issuer: Issuer, data: Mapping[str, Any]) -> None:
    record = issuer.record
    authority.rename(issuer, fields.string(data, "issuer_name"))
    behavior = fields.string(data, "leaf_not_after_behavior") or "err"
    if behavior not in BEHAVIORS:
        raise ApiError(400, "invalid leaf_not_after_behavior: it must be err, truncate or permit")
    usages = set(texts(data, "usage"))
    impossible = {"crl-signing": not issuer.can_sign_crls, "issuing-certificates": record.get("revoked")}
    possible = [name for name in USAGES if not impossible.get(name)]
    if not usages.issubset(possible):
        raise ApiError(400, f"invalid usage: this issuer can have {', '.join(possible)}")
    algorithm = _requested_algorithm(issuer, data)
    chain = _requested_chain(authority, issuer, data)
    urls = ISSUER_URLS.new()
    ISSUER_URLS.apply(urls, data)
    record.update(
        not_after_behavior=BEHAVIORS.index(behavior),
        usage=sum(USAGES[name] for name in usages),
        revocation_signature_algorithm=algorithm,
        manual_chain=chain or None,
        aia_uris=urls if any(urls.values()) else None,
        last_modified=fields.format_time(time.time()),
    )


async def _revoke(store: Store, request: MountRequest) -> Response:
    def change(authority: Authority) -> Issuer:
        issuer = authority.issuer(request.params["issuer_ref"])
        now = time.time()
        if not issuer.record.get("revoked"):
            issuer.record.update(revoked=True, revocation_time=int(now), revocation_time_utc=fields.format_time(now))
            issuer.record["usage"] &= ~USAGES["issuing-certificates"]
        return issuer

    warning = "If another mount or CA has signed this issuer, revoke its serial number there too."
    return Response(_issuer_fields(await store.change(change)), warnings=[warning])


async def _delete(store: Store, request: MountRequest) -> None:
    def change(authority: Authority) -> None:
        entries: list[Issuer | Key] = []
        with contextlib.suppress(ApiError):  # It is already gone.
            if "issuer_ref" in request.params:
                entries = [authority.issuer(request.params["issuer_ref"])]
            elif "key_ref" in request.params:
                entries = [authority.key(request.params["key_ref"])]
            else:
                entries = [*authority.issuers.values(), *authority.keys.values()]
        for entry in entries:
            authority.remove(entry)

    await store.change(change)


async def _read_key(store: Store, request: MountRequest) -> Response:
    authority = await store.authority()
    return _key_response(authority.key(request.params["key_ref"]))


def _key_response(key: Key) -> Response:
    record = key.record
    identifier = x509.SubjectKeyIdentifier.from_public_key(key.private.public_key())
    names = {"key_id": record["id"], "key_name": record["name"], "key_type": record["private_key_type"]}
    return Response({**names, "subject_key_id": identifier.digest.hex(":")})


async def _write_key(store: Store, request: MountRequest) -> Response:
    def change(authority: Authority) -> Key:
        key = authority.key(request.params["key_ref"])
        authority.rename(key, fields.string(request.data, "key_name"))
        return key

    return _key_response(await store.change(change))


async def _read_default(store: Store, request: MountRequest) -> Response:
    authority = await store.authority()
    config = authority.key_config if request.path == "config/keys" else authority.issuer_config
    return Response(dict(config))


async def _write_default(store: Store, request: MountRequest) -> Response:
    fallback = "next" if request.path == "root/replace" else "default"
    reference = fields.string(request.data, "default") or fallback

    def change(authority: Authority) -> Record:
        if request.path == "config/keys":
            authority.key_config["default"] = authority.key(reference).record["id"]
            return authority.key_config
        config = authority.issuer_config
        config["default"] = authority.issuer(reference).record["id"]
        config[_FOLLOWS] = fields.boolean(request.data, _FOLLOWS, config[_FOLLOWS])
        return config

    return Response(await store.change(change))


_DEFAULT = Parameter("default", help="Its name or ID.")
_CONFIG = {READ: _read_default, UPDATE: _write_default}
ROUTES = (
    MountRoute("issuers", {LIST: _list}, "List the issuers.", parameters=PAGE, public=True),
    MountRoute("keys", {LIST: _list}, "List the keys.", parameters=PAGE),
    MountRoute(
        "issuer/:issuer_ref",
        {READ: _read, UPDATE: _write, PATCH: _write, DELETE: _delete},
        "Read, change or delete an issuer.",
        defines_access=True,
        parameters=(
            Parameter("issuer_name", help="Its name."),
            Parameter(
                "leaf_not_after_behavior", help="For a certificate that would outlive it: err, truncate or permit."
            ),
            Parameter("usage", "[]string", f"Any of {', '.join(USAGES)}."),
            Parameter("manual_chain", "[]string", "The issuers in its chain, beginning with self."),
            Parameter(_ALGORITHM, help="The algorithm for its CRL, such as SHA384WithRSA."),
            *ISSUER_URLS.parameters,
        ),
    ),
    MountRoute("issuer/:issuer_ref/revoke", {UPDATE: _revoke}, "Revoke an issuer, which then signs no certificate."),
    MountRoute(
        "key/:key_ref",
        {READ: _read_key, UPDATE: _write_key, DELETE: _delete},
        "Describe, rename or delete a key.",
        parameters=(Parameter("key_name", help="Its name."),),
    ),
    MountRoute(
        "config/issuers",
        _CONFIG,
        "Read or choose the default issuer.",
        parameters=(_DEFAULT, Parameter(_FOLLOWS, "bool", "Make each new issuer with a key the default.")),
    ),
    MountRoute("config/keys", _CONFIG, "Read or choose the default key.", parameters=(_DEFAULT,)),
    MountRoute("root/replace", {UPDATE: _write_default}, "Make the issuer next the default.", parameters=(_DEFAULT,)),
    MountRoute("root", {DELETE: _delete}, "Delete all issuers and keys.", sudo=frozenset({DELETE})),
)
