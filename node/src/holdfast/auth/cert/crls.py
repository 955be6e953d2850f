# SPDX-License-Identifier: Apache-2.0
"""The CRLs of a cert auth method. As in OpenBao, only their serial numbers count, whoever has signed them."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import time
from collections.abc import Mapping
from datetime import datetime
from typing import NamedTuple

from holdfast.auth.cert import crl_parsing
from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.framework.records import Record, encode, load
from holdfast.framework.view import View
from holdfast.logical import fields
from holdfast.logical.response import ApiError
from holdfast.remote.client import RemoteError
from holdfast.remote.service import Service, is_url
from holdfast.storage.types import EntryTooLarge, PreconditionFailed, Version

PREFIX = "crls/"
_NEXT_UPDATE = "next_update"  # Only holdfast stores this Unix time, for a CRL without a URL. The others ignore it.
_DOWNLOAD_AHEAD_S = 600  # Two runs of the periodic work, so that a CRL is replaced before it is out of date.
_MAX_BYTES = 8_388_608  # About 150,000 certificates in PEM. Loading more could block the event loop.
_SHORTEN = "have the CA remove expired certificates from the CRL"
_LOG = logging.getLogger("holdfast.auth")


class _Summary(NamedTuple):
    """The parts of a stored CRL that logins and metrics need."""

    version: Version
    serials: frozenset[str]
    next_update: float


def _to_record(content: bytes, url: str = "") -> bytes:
    """Return the stored form of the CRLs in `content`. Raises ApiError 400."""
    crls = crl_parsing.parse(content)
    record: Record = {"cdp": None, "serials": {serial: {} for crl in crls for serial in crl.serials}}
    if url:
        next_download = time.time() + _DOWNLOAD_AHEAD_S  # A CRL without a next update is downloaded in each run.
        valid_until = min(crl.next_update or next_download for crl in crls)
        record["cdp"] = {"url": url, "valid_until": fields.format_time(int(valid_until))}
    elif next_updates := [crl.next_update for crl in crls if crl.next_update]:
        record[_NEXT_UPDATE] = int(min(next_updates))
    return encode(record)


def url_of(record: Record) -> str:
    """Return the URL of a stored CRL, or "" if it has none."""
    return str((record.get("cdp") or {}).get("url") or "")


def _next_update(record: Record) -> float:
    """Return the Unix time from which a stored CRL is out of date, or 0 if that is unknown."""
    if url_of(record):  # OpenBao stores the year 1 for a CRL without a next update.
        return max(datetime.fromisoformat(record["cdp"]["valid_until"]).timestamp(), 1)
    return float(record.get(_NEXT_UPDATE, 0))


class Crls:
    """The stored CRLs of one mount."""

    def __init__(self, view: View) -> None:
        self._view = view
        self._service = Service("", "the system's CA file", _MAX_BYTES, follows_redirects=True)
        self._cache: dict[str, _Summary] = {}

    async def revoked(self) -> list[frozenset[str]]:
        """Return the decimal serial numbers in each CRL."""
        return [summary.serials for summary in (await self._summaries()).values()]

    async def next_updates(self) -> dict[str, float]:
        """Return by name the Unix time from which each CRL is out of date, or 0 if that is unknown."""
        return {name: summary.next_update for name, summary in (await self._summaries()).items()}

    async def _summaries(self) -> dict[str, _Summary]:
        current = {}
        with TimeSlicer() as rest:
            for name in await self._view.list(PREFIX):
                await rest()
                summary = self._cache.get(name)
                if summary is None or summary.version != await self._view.version(PREFIX + name):
                    record, version = await load(self._view, PREFIX + name)
                    if record is None:
                        continue
                    summary = _Summary(version, frozenset(record.get("serials") or ()), _next_update(record))
                current[name] = summary
        self._cache = current
        return current

    async def read(self, name: str) -> Record:
        """Return the fields of a CRL that OpenBao shows. Raises ApiError 400 if there is none."""
        record, _ = await load(self._view, PREFIX + name)
        if record is None:
            raise ApiError(400, f"no such CRL {name}")
        return {field: value for field, value in record.items() if value and field != _NEXT_UPDATE}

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
        """Download each CRL that has a URL and whose next update is near. After a failure, the old one stays."""
        for name in await self._view.list(PREFIX):
            await asyncio.sleep(0)
            key = PREFIX + name
            record, version = await load(self._view, key)
            if not record or not url_of(record) or _next_update(record) > time.time() + _DOWNLOAD_AHEAD_S:
                continue
            try:
                value = await self._download(url_of(record))
                with contextlib.suppress(PreconditionFailed):  # An operator has replaced or deleted it meanwhile.
                    await self._store({key: version}, key, value)
            except (ApiError, EntryTooLarge) as error:
                details = {"crl": name, "reason": str(error)}
                _LOG.warning("a CRL for certificate logins is out of date, or soon will be", extra={"fields": details})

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
