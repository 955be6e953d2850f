# SPDX-License-Identifier: Apache-2.0
"""The steps of a conversion, from the old archive to the new one."""

from __future__ import annotations

import contextlib
import tempfile
import time
import zlib
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import BinaryIO

from holdfast.barrier.keyring import BarrierError
from holdfast.convert import audit, differences, logins, mounts, policies, system, tokens, unlock
from holdfast.convert.behaviour import rows
from holdfast.convert.credentials import Credentials
from holdfast.convert.encoding import unix_time
from holdfast.convert.move import Move
from holdfast.convert.products import AGENT_REGISTRY, HOLDFAST, OPENBAO, VAULT, Product
from holdfast.convert.report import ConversionError, Report, listed
from holdfast.convert.spool import Progress, Spool
from holdfast.convert.stores import Stores
from holdfast.core.mounts.entry import MOUNT_PREFIX
from holdfast.hcl.errors import ConfigError
from holdfast.logical.response import ApiError
from holdfast.seals.types import AutoSeal, SealConfig, SealError
from holdfast.snapshot.archive import SnapshotError


@dataclass(frozen=True, slots=True)
class Options:
    """The choices for one conversion.

    - `credentials`: returns the secrets. It is called once the snapshot is verified, with its product and seal.
    - `output`: opens the new archive. It is called only if nothing refuses the conversion, and is None for a dry run.
    - `seals`: the auto-unseal seals of a server configuration.
    - `folder`: the directory for temporary files, or None for the system's. They hold only encrypted values.
    """

    target: Product
    credentials: Callable[[Product, SealConfig], Credentials]
    output: Callable[[], contextlib.AbstractContextManager[BinaryIO]] | None = None
    leave_behind: Collection[str] = ()
    seals: Sequence[AutoSeal] = ()
    folder: Path | None = None
    progress: Progress = lambda stage, done, total: None
    target_version: str = ""


async def convert(archive: BinaryIO, options: Options) -> Report:
    """Convert a snapshot archive and return the report. Nothing is written if the report has refusals.

    Raises ConversionError if the snapshot cannot be read or opened, and OSError.
    """
    try:
        return await _convert(archive, options)
    except (SnapshotError, ConfigError) as error:
        raise ConversionError(str(error)) from None
    except SealError as error:
        raise ConversionError(f"the snapshot's seal cannot be used: {' '.join(str(error).split())}") from None


async def _convert(archive: BinaryIO, options: Options) -> Report:
    async with contextlib.AsyncExitStack() as stack:

        def spool() -> Spool:
            return Spool(stack.enter_context(tempfile.TemporaryFile(dir=options.folder)))

        old = spool()
        new = spool() if options.output else Spool(None)
        verified = old.read_archive(archive, options.progress)
        source = _product_of(old)
        target = options.target
        if source is target or (source, target) == (VAULT, OPENBAO):
            raise ConversionError(
                f"this is a snapshot of {source.title}, which {target.title} reads without conversion; restore it as "
                "it is"
            )
        config = unlock.seal_config(old)
        credentials = options.credentials(source, config)
        seal = await unlock.open_seal(old, config, credentials, options.seals)
        stack.push_async_callback(seal.close)
        keyring = await unlock.open_keyring(old, seal, verified)
        stores = Stores(old, new, keyring, options.progress)
        accepted = {name.strip("/") for name in options.leave_behind}
        report = Report(source.name, "", target.name, config.type, accepted)
        _apply_rules(Move(source, target, stores, report, credentials.tokens, options.target_version))
        if options.output and not report.refusals:
            with options.output() as out:
                meta = replace(verified.meta, size=new.size)
                await new.write_archive(out, meta, int(time.time()), seal, options.progress)
        return report


def _product_of(old: Spool) -> Product:
    """Return the product that wrote a snapshot, judging by its keys. OpenBao 2.0 has Vault's layout."""
    if "core/mounts" in old:
        return VAULT
    if old.keys(system.VERSIONS):
        return OPENBAO
    if old.keys(MOUNT_PREFIX):
        return HOLDFAST
    raise ConversionError("the snapshot has no mount table; use one that holdfast, OpenBao or Vault has saved")


def _record_version(move: Move) -> None:
    """Report the version that was installed last. holdfast stores none."""
    history = [move.stores.record(key) for key in move.stores.old.keys(system.VERSIONS)]
    history.sort(key=lambda item: unix_time(item["TimestampInstalled"]) or 0)
    move.report.version = history[-1]["Version"] if history else ""


def _add_notes(move: Move) -> None:
    report = move.report
    if move.inward:
        report.notes += (
            "Existing batch tokens and JWT wrapping tokens stop working. A snapshot does not show who holds them.",
            "holdfast does not encrypt the names of KV version 2 secrets, so anyone with a snapshot can read them.",
        )
    valid_names = {name.strip("/") for name in (*report.left_behind, *rows.NAMES, AGENT_REGISTRY)}
    if unused := report.accepted - valid_names:
        report.notes.append(f"These names match nothing that is left behind: {listed(unused)}.")


_STEPS = (
    _record_version,
    mounts.select,
    policies.convert,
    mounts.convert,
    logins.convert_token_roles,
    logins.convert_lockouts,
    tokens.convert,
    audit.convert,
    system.convert,
    mounts.drop_unmounted,
    system.drop_unknown,
    differences.report,
    _add_notes,
)


def _apply_rules(move: Move) -> None:
    try:
        for step in _STEPS:
            step(move)
    except BarrierError:
        problem = "cannot be decrypted with its keyring"
    except (ValueError, LookupError, TypeError, AttributeError, OverflowError, EOFError, zlib.error, ApiError):
        problem = "is missing or has an unknown format"
    else:
        return
    raise ConversionError(
        f"a record of the snapshot at {system.place_of(move.stores.last_read)} {problem}; try another snapshot, or a "
        "later version of holdfast"
    )
