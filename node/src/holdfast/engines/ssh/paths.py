# SPDX-License-Identifier: Apache-2.0
"""The `ssh` mount type. It has one CA, which is stored as Vault stores it."""

from __future__ import annotations

import time

from cryptography.hazmat.primitives.asymmetric import ed25519
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from holdfast import decoding
from holdfast.engines import asymmetric
from holdfast.engines.asymmetric import PrivateKey
from holdfast.engines.key_engine import KeyEngine, always, left_out, raw
from holdfast.engines.ssh import roles
from holdfast.engines.ssh.certificates import KEY_TYPES, Signer, SshKey
from holdfast.engines.ssh.roles import ROLE, ROLE_PREFIX
from holdfast.framework.pagination import PAGE, list_page
from holdfast.framework.records import Record, encode, load
from holdfast.framework.routes import DELETE, LIST, READ, UPDATE, MountRequest, MountRoute, Routes
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Response
from holdfast.storage.types import ABSENT, PreconditionFailed

PUBLIC_KEY = "config/ca_public_key"
PRIVATE_KEY = "config/ca_private_key"
_ROLE_VERSION = 3  # The layout of a role that both Vault and OpenBao read.
_RSA_BITS = 4096
_NO_CA = "keys haven't been configured yet; write to config/ca"
_HAS_CA = "keys are already configured; delete them before reconfiguring"
_NEW_KEY = (Parameter("key_type", help="rsa, ec or ed25519."), Parameter("key_bits", "int", "The size of the key."))
_REQUEST = (
    Parameter("valid_principals", "[]string", "The names of users or of the host."),
    Parameter("cert_type", help="user or host."),
    Parameter("ttl", "duration", "The lifetime."),
    Parameter("key_id", help="The name under which sshd logs the certificate."),
    Parameter("critical_options", "map", "Options such as force-command, instead of the role's."),
    Parameter("extensions", "map", "Extensions such as permit-pty, instead of the role's."),
)


def signer_of(record: Record) -> Signer:
    """Return the CA for the record of its private key."""
    return Signer(asymmetric.load_private(record["key"]))


async def _new_key(request: MountRequest) -> PrivateKey:
    name = fields.string(request.data, "key_type") or "rsa"
    requested_bits = fields.natural(request.data, "key_bits")
    kind, bits = KEY_TYPES.get(name, (name, 0))
    bits = bits or requested_bits
    if not bits and kind == "rsa":
        bits = _RSA_BITS
    return await asymmetric.generate(kind, bits, request.sender.gone)


def _private_text(key: PrivateKey) -> str:
    if isinstance(key, ed25519.Ed25519PrivateKey):
        return key.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption()).decode()
    return asymmetric.private_bytes(key).decode()


class Ssh(KeyEngine):
    """A certificate authority for OpenSSH."""

    kind = "ssh"

    async def _read_ca(self, request: MountRequest) -> Response | None:
        record, _ = await load(self.view, PUBLIC_KEY)
        if request.path == "public_key":
            return raw("text/plain", record["key"]) if record else None
        if record is None:
            raise ApiError(400, _NO_CA)
        return Response({"public_key": record["key"]})

    async def _write_ca(self, request: MountRequest) -> Response:
        public = fields.string(request.data, "public_key")
        private = fields.string(request.data, "private_key")
        has_no_key = not public and not private
        has_both_keys = bool(public and private)
        generates = fields.boolean(request.data, "generate_signing_key", has_no_key)
        is_consistent = has_no_key if generates else has_both_keys
        if not is_consistent:
            raise ApiError(400, "either set generate_signing_key, or give both public_key and private_key")
        if await self.view.version(PRIVATE_KEY) != ABSENT:
            raise ApiError(400, _HAS_CA)
        if generates:
            key = await _new_key(request)
            public = SshKey.of(key.public_key()).line
        else:
            with asymmetric.reading("private_key", "an RSA, ECDSA or Ed25519 key without a passphrase"):
                key = asymmetric.load_private(decoding.without_mark(private))
            await asymmetric.check_private(key, "private_key")
            public = decoding.without_mark(public)
            if SshKey.parse(public).key != key.public_key():
                raise ApiError(400, "public_key does not belong to private_key")
            line = SshKey.of(key.public_key()).line  # Hosts trust all that is published, so it must be this one key.
            if not public.startswith(line.strip()) or not public.strip().isprintable():
                public = line
        records = {PUBLIC_KEY: encode({"key": public}), PRIVATE_KEY: encode({"key": _private_text(key)})}
        try:
            await self.view.transaction({PRIVATE_KEY: ABSENT}, records)
        except PreconditionFailed:
            raise ApiError(400, _HAS_CA) from None
        return Response({"public_key": public})

    async def _delete_ca(self, _: MountRequest) -> None:
        await self.delete({}, PUBLIC_KEY, PRIVATE_KEY)

    async def _list_roles(self, request: MountRequest) -> Response:
        page = await list_page(self.view, ROLE_PREFIX, request.data)
        names = (page.data or {})["keys"]
        key_info = {name: {"key_type": "ca"} for name in names}
        return Response({"keys": names, "key_info": key_info})

    async def _read_role(self, request: MountRequest) -> Response | None:
        record, _ = await load(self.view, ROLE_PREFIX + request.params["role"])
        return None if record is None else Response(ROLE.shown(record))

    async def _write_role(self, request: MountRequest) -> None:
        if "/" in request.params["role"]:
            raise ApiError(400, "the name of a role cannot contain a slash")
        record = ROLE.new()
        ROLE.apply(record, request.data)
        roles.checked(record)
        record.update(key_type="ca", role_version=_ROLE_VERSION)
        await self.view.transaction({}, {ROLE_PREFIX + request.params["role"]: encode(record)})

    async def _delete_role(self, request: MountRequest) -> None:
        await self.delete({}, ROLE_PREFIX + request.params["role"])

    async def _sign(self, request: MountRequest) -> Response:
        name = request.params["role"]
        body = {}
        role = await self.cached(ROLE_PREFIX + name, roles.checked)
        if role is None:
            raise ApiError(400, f"unknown role: {name}")
        grant = roles.Grant(role, name, request.data, request.sender, self.limits)
        if request.path.startswith("issue/"):
            private = await _new_key(request)
            key = SshKey.of(private.public_key())
            body = {"private_key": _private_text(private), "private_key_type": asymmetric.describe(key.key)[0]}
        else:
            key = SshKey.parse(fields.string(request.data, "public_key"))
        certificate = grant.certificate(key, int(time.time()))
        signer = await self.cached(PRIVATE_KEY, signer_of)
        if signer is None:
            raise ApiError(400, _NO_CA)
        signed = await asymmetric.using(signer.key, lambda: signer.sign(certificate, role["algorithm_signer"]))
        body.update(serial_number=f"{certificate.serial:x}", signed_key=signed)
        return Response(body, warnings=grant.warnings or None)

    routes = Routes(
        MountRoute(
            "config/ca",
            {READ: _read_ca, UPDATE: _write_ca, DELETE: _delete_ca},
            "Generate, import or delete the CA's key, or read its public key.",
            parameters=(
                *_NEW_KEY,
                Parameter("generate_signing_key", "bool", "Generate a key. This is the default if none is given."),
                Parameter("private_key", help="The private key to import."),
                Parameter("public_key", help="Its public key."),
            ),
        ),
        MountRoute("public_key", {READ: _read_ca}, "Read the CA's public key as plain text.", public=True),
        MountRoute("roles", {LIST: _list_roles}, "List the roles.", parameters=PAGE),
        MountRoute(
            "roles/*role",  # A name may contain @.
            {READ: _read_role, UPDATE: _write_role, DELETE: _delete_role},
            "Read, replace or delete a role.",
            parameters=roles.PARAMETERS,
            defines_access=True,
        ),
        MountRoute(
            "sign/*role",
            {UPDATE: _sign},
            "Sign a public key.",
            parameters=(*_REQUEST, Parameter("public_key", help="The key, as in a .pub file.")),
            stateless=always,
        ),
        MountRoute(
            "issue/*role",
            {UPDATE: _sign},
            "Generate a key, and sign it.",
            parameters=(*_REQUEST, *_NEW_KEY),
            stateless=always,
        ),
        *left_out(roles.NO_PASSWORDS, "creds/*role", "verify", "lookup", "config/zeroaddress"),
        *left_out(
            "a mount has one CA; use another mount for a second one",
            "issuers",
            "issuers/*path",
            "issuer/*path",
            "config/issuers",
        ),
    )
