# SPDX-License-Identifier: Apache-2.0
"""The stored state of a PKI mount, and the caches that a server keeps of it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Collection, Mapping
from typing import TypeVar

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from holdfast.engines import asymmetric
from holdfast.engines.key_engine import KeyEngine
from holdfast.engines.pki import crl, extensions, schemas
from holdfast.engines.pki.authority import ISSUER_PREFIX, ISSUERS_KEY, KEY_PREFIX, KEYS_KEY, Authority, Issuer
from holdfast.engines.pki.encoding import serial_text
from holdfast.engines.pki.schemas import CERTS, REVOKED, Role
from holdfast.eventloop import clock
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.framework.records import Record, encode, load
from holdfast.framework.view import View
from holdfast.logical.response import ApiError
from holdfast.logical.ttl import TtlLimits
from holdfast.storage.types import Version

T = TypeVar("T")


def stored_certificate(certificate: x509.Certificate) -> dict[str, bytes]:
    """Return the storage entry of a certificate."""
    return {CERTS + serial_text(certificate.serial_number, "-"): certificate.public_bytes(Encoding.DER)}


async def signers(issuers: Mapping[str, Issuer], certificate: x509.Certificate) -> list[str]:
    """Return the IDs of the issuers that have signed a certificate, without blocking the event loop."""
    signer_ids = []
    issuer_name = certificate.issuer
    for name, issuer in sorted(issuers.items()):
        if issuer.subject == issuer_name:
            await asyncio.sleep(0)
            if issuer.has_signed(certificate):
                signer_ids.append(name)
    return signer_ids


class Store(KeyEngine):
    """One mount. `tidy_status` describes this server's last tidy, which began at the clock's time `tidied`."""

    def __init__(self, view: View, limits: TtlLimits | None = None) -> None:
        super().__init__(view, limits)
        self.tidy_status: Record = {"state": "Inactive"}
        self.tidied = clock.now()
        self._authority: tuple[Authority, Version] | None = None
        self._entries: dict[str, crl.Entry] = {}
        self._crls: dict[str, crl.Published] = {}  # By the ID of the issuer, for the edition `_edition`.
        self._edition: crl.Edition | None = None
        self._signing = asyncio.Lock()

    async def role(self, name: str) -> Role:
        """Return a role. Raises ApiError 400 if there is none."""
        role = await self.cached(schemas.ROLE_PREFIX + name, Role)
        if role is None:
            raise ApiError(400, f"unknown role: {name}")
        return role

    async def authority(self) -> Authority:
        """Return the issuers and keys, which must not be changed."""
        cached = self._authority
        if cached is None or cached[1] != await self.view.version(ISSUERS_KEY):
            cached = self._authority = await self._load_authority()
        return cached[0]

    async def _load_authority(self) -> tuple[Authority, Version]:
        while True:
            version = await self.view.version(ISSUERS_KEY)
            keys = [ISSUERS_KEY, KEYS_KEY]
            for prefix in (ISSUER_PREFIX, KEY_PREFIX):
                keys += [prefix + name for name in await self.view.list(prefix)]
            records = {}
            for key in keys:
                record, _ = await load(self.view, key)
                if record:
                    records[key] = record
            if version == await self.view.version(ISSUERS_KEY):
                return Authority(records), version

    async def change(self, change: Callable[[Authority], T], extra_puts: Mapping[str, bytes] = {}) -> T:
        """Apply `change` to the issuers and keys, commit them with `extra_puts`, and return its result."""

        async def attempt() -> T:
            authority, version = await self._load_authority()
            before = {key: encode(record) for key, record in authority.records().items()}
            earlier_issuers = dict(authority.issuers)
            result = change(authority)
            parents = {}
            for issuer_id, issuer in authority.issuers.items():
                parents[issuer_id] = await signers(authority.issuers, issuer.certificate)
            authority.link(parents)
            after = {key: encode(record) for key, record in authority.records().items()}
            puts = {key: value for key, value in after.items() if value != before.get(key) or key == ISSUERS_KEY}
            puts |= await self._issuer_revocations(earlier_issuers | authority.issuers)
            deletes = before.keys() - after.keys()
            await self.publish({ISSUERS_KEY: version}, {**puts, **extra_puts}, deletes)
            self._authority = None
            return result

        return await self.exclusively(attempt)

    async def _issuer_revocations(self, issuers: Mapping[str, Issuer]) -> dict[str, bytes]:
        """Return the missing entries that keep revoked issuers on their parents' CRLs after they are deleted."""
        puts = {}
        for name, issuer in issuers.items():
            key = REVOKED + serial_text(issuer.certificate.serial_number, "-")
            if not issuer.record.get("revoked") or await self.view.get(key):
                continue
            ((certificate_key, der),) = stored_certificate(issuer.certificate).items()
            parents = await signers(issuers, issuer.certificate)
            stored = await self.view.get(certificate_key)
            if not parents or name in parents:
                continue
            # Another CA may have given the same serial number to another certificate.
            if stored is None or stored.value == der:
                record = crl.revocation(issuer.certificate, parents[0], issuer.record["revocation_time"])
                puts.update({key: encode(record), certificate_key: der})
        return puts

    async def publish(
        self, expected: Mapping[str, Version], puts: Mapping[str, bytes], deletes: Collection[str] = ()
    ) -> None:
        """Commit a change together with a new edition of the CRLs. Call this within `exclusively`."""
        state, version = await load(self.view, crl.STATE_KEY)
        now = time.time()
        config = await self.settings(schemas.CRL_KEY, schemas.CRL)
        state = crl.Edition.current(state, config, now).next_state(now)
        preconditions = {**expected, crl.STATE_KEY: version}
        await self.view.transaction(preconditions, {**puts, crl.STATE_KEY: encode(state)}, deletes)

    async def store_settings(self, key: str, version: Version, record: Record) -> None:
        """Commit settings, which may change the CRLs."""
        await self.publish({key: version}, {key: encode(record)})

    async def locations(self, issuer: Record) -> list[extensions.Extension]:
        """Return the extensions with the addresses of an issuer, given its record. Its own replace the mount's."""
        issuer_urls = issuer.get("aia_uris") or {}
        if any(issuer_urls.get(field.stored) for field in schemas.URL_FIELDS):
            urls = schemas.URLS.shown(issuer_urls)
        else:
            urls = await self.settings(schemas.URLS_KEY, schemas.URLS)
        values = {"issuer_id": issuer["id"]}
        if urls["enable_templating"]:
            cluster = await self.settings(schemas.CLUSTER_KEY, schemas.CLUSTER)
            for name, value in cluster.items():
                values[f"cluster_{name}"] = value
        return list(extensions.locations(urls, values))

    async def crl_of(self, reference: str) -> crl.Published | None:
        """Return an issuer's current CRL, or None if it may not sign one."""
        async with self._signing:
            # The state is read first, so that a CRL is never older than the edition under which it is cached.
            state, _ = await load(self.view, crl.STATE_KEY)
            config = await self.settings(schemas.CRL_KEY, schemas.CRL)
            authority = await self.authority()
            edition = crl.Edition.current(state, config, time.time())
            if edition != self._edition:
                self._edition = edition
                self._crls = {}
            issuer = crl.signer_for(authority, authority.issuer(reference))
            if issuer is None:
                return None
            name = issuer.record["id"]
            key = authority.keys[issuer.record["key_id"]].private
            if name not in self._crls:
                entries = [] if config["disable"] else await self._revocations(authority, issuer)
                der = await asymmetric.using(key, lambda: crl.sign(issuer, key, edition, entries))
                self._crls[name] = crl.Published(der)
            return self._crls[name]

    async def _revocations(self, authority: Authority, issuer: Issuer) -> Collection[bytes]:
        belongs = crl.belongs_to(authority, issuer)
        entries = {}
        der_by_serial = {entry.serial: entry.der for entry in crl.revoked_issuers(authority) if belongs(entry)}
        with TimeSlicer() as rest:
            async for page in self.view.scan(REVOKED):
                for key in page:
                    await rest()
                    if key not in self._entries:
                        record, _ = await load(self.view, key)
                        if record:
                            self._entries[key] = crl.Entry.of(record)
                    if entry := self._entries.get(key):
                        entries[key] = entry
                        if belongs(entry):
                            der_by_serial[entry.serial] = entry.der
        self._entries = entries
        return der_by_serial.values()
