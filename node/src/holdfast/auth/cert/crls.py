# SPDX-License-Identifier: Apache-2.0
"""The CRLs of a cert auth method. As in OpenBao, only their serial numbers count, whoever has signed them."""

from __future__ import annotations

import asyncio
import contextlib
import logging
from base64 import b64decode
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import NamedTuple

from cryptography.hazmat import asn1

from holdfast.auth.cert.certificate import PARSE_ERRORS
from holdfast.engines.pki import encoding, strict_der
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.framework.records import Record, encode, load
from holdfast.framework.view import View
from holdfast.logical import fields
from holdfast.logical.response import ApiError
from holdfast.remote.client import RemoteError
from holdfast.remote.service import Service, is_url
from holdfast.storage.types import EntryTooLarge, PreconditionFailed, Version

PREFIX = "crls/"
_PEM_START = b"-----BEGIN X509 CRL-----"
_MAX_BYTES = 8_388_608  # About 150,000 certificates in PEM. Loading more could block the event loop.
_SHORTEN = "have the CA remove expired certificates from the CRL"
_LOG = logging.getLogger("holdfast.auth")


class _Crl(NamedTuple):
    """The decimal serial numbers in a CRL, and the Unix time from which it is out of date."""

    serials: list[str]
    next_update: float


def _parse(der: bytes) -> _Crl:
    """Read only the parts of a CRL that count, because the others may not be strict DER."""
    body, _algorithm, _signature = strict_der.split(der)
    _algorithm, _issuer, this_update, *optional = (
        part for part in strict_der.split(body) if part[0] not in (encoding.INTEGER, strict_der.FIRST_FIELD)
    )
    entries = encoding.children(optional.pop()) if optional and optional[-1][0] == encoding.SEQUENCE else []
    times = [strict_der.unix_time(part) for part in (this_update, *optional)]
    serials = []
    for entry in entries:
        asn1.decode_der(asn1.TLV, entry)  # This checks its length.
        serials.append(str(asn1.decode_der(int, encoding.children(entry)[0])))
    return _Crl(serials, times[-1])


def _to_record(content: bytes, url: str = "") -> bytes:
    """Return the stored form of one CRL in DER, or of any number in PEM. Raises ApiError 400."""
    try:
        blocks = [b64decode(block.partition(b"-----END")[0]) for block in content.split(_PEM_START)[1:]]
        crls = [_parse(der) for der in blocks or [content]]
        serials: Record = {serial: {} for crl in crls for serial in crl.serials}
        next_update = min(crl.next_update for crl in crls)
    except PARSE_ERRORS:
        raise ApiError(400, "failed to parse CRL: it must be an X.509 CRL in PEM, or in DER at a URL") from None
    source = {"url": url, "valid_until": fields.format_time(next_update)} if url else None
    return encode({"cdp": source, "serials": serials})


class Crls:
    """The stored CRLs of one mount."""

    def __init__(self, view: View) -> None:
        self._view = view
        self._service = Service("", "the system's CA file", _MAX_BYTES)
        self._serials: dict[str, tuple[Version, frozenset[str]]] = {}

    async def revoked(self) -> list[frozenset[str]]:
        """Return the decimal serial numbers in each CRL."""
        current = {}
        with TimeSlicer() as rest:
            for name in await self._view.list(PREFIX):
                await rest()
                cached = self._serials.get(name)
                if cached is None or cached[0] != await self._view.version(PREFIX + name):
                    record, version = await load(self._view, PREFIX + name)
                    cached = version, frozenset((record or {}).get("serials") or ())
                current[name] = cached
        self._serials = current
        return [serials for _, serials in current.values()]

    async def read(self, name: str) -> Record:
        """Return a CRL's record. Raises ApiError 400 if there is none."""
        record, _ = await load(self._view, PREFIX + name)
        if record is None:
            raise ApiError(400, f"no such CRL {name}")
        return record

    async def write(self, name: str, pem: str, url: str) -> None:
        """Store the CRL in `pem`, or else the one at `url`. Raises ApiError 400 or EntryTooLarge."""
        if len(pem) > _MAX_BYTES:
            raise ApiError(400, f"crl has more than {_MAX_BYTES} bytes; {_SHORTEN}")
        if pem:
            value = await asyncio.to_thread(_to_record, pem.encode(errors="replace"))
        elif url:
            value = await self._download(url)
        else:
            raise ApiError(400, "one of 'crl' or 'url' must be provided")
        await self._store({}, PREFIX + name, value)

    async def delete(self, name: str) -> None:
        """Delete a CRL. Raises ApiError 400 if there is none."""
        await self._view.read_barrier()
        await self.read(name)
        await self._view.transaction({}, {}, (PREFIX + name,))

    async def refresh(self) -> None:
        """Download each CRL that has a URL and is past its next update. After a failure, the old one stays in force."""
        for name in await self._view.list(PREFIX):
            await asyncio.sleep(0)
            key = PREFIX + name
            record, version = await load(self._view, key)
            source = (record or {}).get("cdp")
            if not source or datetime.fromisoformat(source["valid_until"]) > datetime.now(UTC):
                continue
            try:
                value = await self._download(source["url"])
                with contextlib.suppress(PreconditionFailed):  # An operator has replaced or deleted it meanwhile.
                    await self._store({key: version}, key, value)
            except (ApiError, EntryTooLarge) as error:
                details = {"crl": name, "reason": str(error)}
                _LOG.warning("a CRL for certificate logins is out of date", extra={"fields": details})

    async def _store(self, preconditions: Mapping[str, Version], key: str, value: bytes) -> None:
        try:
            await self._view.transaction(preconditions, {key: value})
        except EntryTooLarge as error:
            raise EntryTooLarge(f"{error}; raise max_entry_size, or {_SHORTEN}") from None

    async def _download(self, url: str) -> bytes:
        if not is_url(url):
            raise ApiError(400, "invalid CRL url: it must be an http or https URL without a user name")
        try:
            status, body = await self._service.fetch(url, None, {})
            if status != 200:
                raise RemoteError(f"it responded with status {status}")
        except RemoteError as error:
            raise ApiError(400, f"cannot download the CRL: {error}; correct url, or give the CRL in crl") from None
        return await asyncio.to_thread(_to_record, body, url)
