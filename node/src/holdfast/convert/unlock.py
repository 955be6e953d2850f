# SPDX-License-Identifier: Apache-2.0
"""Opening the keyring of a snapshot with unseal keys or an auto-unseal seal."""

from __future__ import annotations

import os
from collections.abc import Sequence
from itertools import combinations, islice

from holdfast.barrier import shamir
from holdfast.barrier.keyring import KEYRING_KEY, BarrierError, Keyring
from holdfast.convert.credentials import Credentials
from holdfast.convert.report import ConversionError
from holdfast.convert.spool import Spool
from holdfast.hcl.block import from_plain
from holdfast.seals.registry import AUTO, SHAMIR, seal_of_shares
from holdfast.seals.types import SEAL_CONFIG_KEY, UNSEAL_KEYS_KEY, AutoSeal, Seal, SealConfig, SealError, open_root_key
from holdfast.snapshot.archive import SnapshotError, Verified, parse_sums

_MAX_COMBINATIONS = 1000


def seal_config(old: Spool) -> SealConfig:
    """Return the seal configuration of a snapshot. Raises ConversionError if the converter cannot open that seal."""
    for key in (SEAL_CONFIG_KEY, KEYRING_KEY):
        if key not in old:
            raise ConversionError(f"the snapshot does not contain {key}, so it cannot be opened; save a new one")
    config = SealConfig.from_bytes(old.get(SEAL_CONFIG_KEY))
    if config.type not in (SHAMIR, *AUTO):
        raise ConversionError(
            f"the snapshot has the seal {config.type}, which holdfast cannot open; migrate the cluster to one of the "
            f"seals {', '.join((SHAMIR, *AUTO))}, and save a new snapshot"
        )
    if UNSEAL_KEYS_KEY not in old:
        raise ConversionError("the snapshot has unseal keys from before Vault 1.3; rekey, and save a new snapshot")
    return config


async def open_seal(old: Spool, config: SealConfig, credentials: Credentials, configured: Sequence[AutoSeal]) -> Seal:
    """Return the snapshot's seal, which the caller closes. Raises ConversionError, ConfigError and SealError."""
    if config.type == SHAMIR:
        return await _combined(old, config.threshold, credentials)
    if config.type in credentials.seal:
        block = from_plain(credentials.seal[config.type], "standard input")
        configured = [AUTO[config.type](block, os.environ, [])]
    for settings in configured:
        if settings.kind == config.type:
            return await settings.open()
    raise ConversionError(
        f"the snapshot has the seal {config.type}, which unseal keys and recovery keys do not open; name a "
        "configuration that has its seal block with --config"
    )


async def _combined(old: Spool, threshold: int, credentials: Credentials) -> Seal:
    """Return the Shamir seal of the first combination of key shares that opens the root key."""
    if len(credentials.shares) < threshold:
        raise ConversionError(
            f"the snapshot needs {threshold} of its unseal keys, and {len(credentials.shares)} were given; "
            "pass them on standard input, one per line, in hex or base64"
        )
    for shares in islice(combinations(credentials.shares, threshold), _MAX_COMBINATIONS):
        try:
            seal = seal_of_shares(shamir.combine_key(shares, threshold))
            await open_root_key(seal, old.get(UNSEAL_KEYS_KEY))
        except (SealError, shamir.ShamirError):
            continue
        return seal
    raise ConversionError("the unseal keys do not open the snapshot; use those that were valid when it was saved")


async def open_keyring(old: Spool, seal: Seal, archive: Verified) -> Keyring:
    """Return the snapshot's keyring, after checking that a holder of the seal wrote the archive.

    Raises ConversionError, and SealError if the seal does not open the root key.
    """
    try:
        keyring = Keyring.open(await open_root_key(seal, old.get(UNSEAL_KEYS_KEY)), old.get(KEYRING_KEY))
    except BarrierError:
        raise ConversionError("the snapshot's root key does not open its keyring; use another snapshot") from None
    try:
        intact = parse_sums(bytes(await seal.unwrap(archive.sealed))) == parse_sums(archive.sums)
    except (SealError, SnapshotError):
        intact = False
    if not intact:
        raise ConversionError("the snapshot does not match its sealed checksums; use the file as the server saved it")
    return keyring
