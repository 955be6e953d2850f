# SPDX-License-Identifier: Apache-2.0
"""Snapshots of each product for the converter's tests.

They start from one that OpenBao has saved, and can be added to.
"""

from __future__ import annotations

import contextlib
import io
import json
from collections.abc import Collection
from dataclasses import replace
from pathlib import Path
from typing import Any

from holdfast.barrier.keyring import Keyring
from holdfast.convert import credentials, encoding, run, unlock
from holdfast.convert.products import HOLDFAST, OPENBAO, VAULT, Product
from holdfast.convert.report import Report
from holdfast.convert.spool import Spool
from holdfast.core.mounts.entry import MountEntry
from holdfast.seals.types import Seal
from holdfast.snapshot.archive import Meta

_FILE = Path(__file__).parents[2] / "fixtures" / "openbao-2.6.2.snap"
_KEYS = _FILE.with_suffix(".snap.json").read_bytes()
_ORIGINALS: dict[str, Snapshot] = {}  # by product; each test gets a copy


def _quiet(stage: str, done: int, total: int) -> None:
    """Ignore the progress."""


class Snapshot:
    """An opened snapshot. `values` has the encrypted value of each key, and a conversion is given `tokens`."""

    def __init__(self, product: Product, values: dict[str, bytes], meta: Meta, seal: Seal, keyring: Keyring) -> None:
        self.product, self.values = product, values
        self.tokens: list[str] = []
        self._meta, self._seal, self._keyring = meta, seal, keyring

    @classmethod
    async def read(cls, product: Product, archive: bytes) -> Snapshot:
        spool = Spool(io.BytesIO())
        verified = spool.read_archive(io.BytesIO(archive), _quiet)
        seal = await unlock.open_seal(spool, unlock.seal_config(spool), credentials.parse(_KEYS), ())
        keyring = await unlock.open_keyring(spool, seal, verified)
        return cls(product, {key: spool.get(key) for key in spool.keys("")}, verified.meta, seal, keyring)

    @classmethod
    async def of(cls, product: Product) -> Snapshot:
        """Return a snapshot of `product` that converts without consent."""
        if product.name not in _ORIGINALS:
            recorded = await cls.read(OPENBAO, _FILE.read_bytes())
            _ORIGINALS[product.name] = recorded if product is OPENBAO else await recorded.converted(product)
        original = _ORIGINALS[product.name]
        return cls(product, dict(original.values), original._meta, original._seal, original._keyring)

    def put(self, key: str, value: Any) -> None:
        """Store bytes as they are, and anything else as JSON."""
        self.values[key] = self._keyring.encrypt(key, value if isinstance(value, bytes) else json.dumps(value).encode())

    def plain(self, key: str) -> bytes:
        return self._keyring.decrypt(key, self.values[key])

    def get(self, key: str) -> Any:
        return encoding.decode(self.plain(key))

    def mount(self, path: str, kind: str, **more: Any) -> str:
        """Add a mount at an API path, and return the prefix of its data."""
        table = "auth" if path.startswith("auth/") else "mounts"
        mount = MountEntry(path.removeprefix("auth/"), kind, table=table, accessor=f"{kind}_1", **more)
        stored = json.loads(mount.to_bytes())
        if self.product is VAULT:
            self.put(f"core/{table}", encoding.table(table, [*self.get(f"core/{table}")["entries"], stored]))
        else:
            self.put(mount.key if self.product is HOLDFAST else f"core/{table}/{mount.uuid}", stored)
        return mount.data

    async def convert(
        self, target: Product, leave_behind: Collection[str] = (), version: str = ""
    ) -> tuple[Report, bytes]:
        """Return the report and the new archive, which is empty if the conversion is refused."""
        spool, old, new = Spool(io.BytesIO()), io.BytesIO(), io.BytesIO()
        for key, value in self.values.items():
            spool.add(key, value)
        await spool.write_archive(old, replace(self._meta, size=spool.size), 0, self._seal, _quiet)
        old.seek(0)
        given = credentials.parse(_KEYS)
        given.tokens += self.tokens
        options = run.Options(target, lambda *_: given, lambda: contextlib.nullcontext(new), leave_behind)
        return await run.convert(old, replace(options, target_version=version)), new.getvalue()

    async def converted(self, target: Product, leave_behind: Collection[str] = ()) -> Snapshot:
        report, archive = await self.convert(target, leave_behind)
        assert report.refusals == []
        return await self.read(target, archive)
