# SPDX-License-Identifier: Apache-2.0
"""Tests that a snapshot from OpenBao 2.6.2 decrypts with its unseal keys, which proves that the formats match."""

from __future__ import annotations

import base64
import itertools
import json
from typing import Any

import pytest

from holdfast.barrier import shamir
from holdfast.barrier.barrier import Barrier
from holdfast.barrier.keyring import Keyring
from holdfast.seals import types as seal
from holdfast.seals.shamir import Shamir, decrypt
from holdfast.storage.inmem import InmemStorage
from tests.stores import values_of


def test_any_three_shares_verify_the_archive(archive: dict[str, bytes], facts: dict[str, Any]) -> None:
    shares = [bytes.fromhex(key) for key in facts["keys"]]
    for chosen in itertools.combinations(shares, facts["threshold"]):
        kek = shamir.combine_key(chosen, facts["threshold"])
        assert decrypt(kek, archive["SHA256SUMS.sealed"]) == archive["SHA256SUMS"]
    with pytest.raises(seal.SealError):
        decrypt(shamir.combine(shares[:2]), archive["SHA256SUMS.sealed"])


async def test_unseal_keys_decrypt_the_keyring_and_a_secret(entries: dict[str, bytes], facts: dict[str, Any]) -> None:
    storage = InmemStorage()
    await storage.transaction({}, entries)
    config = seal.SealConfig.from_bytes(entries[seal.SEAL_CONFIG_KEY])
    assert (config.shares, config.threshold) == (5, 3)
    kek = shamir.combine([bytes.fromhex(key) for key in facts["keys"][2:]])
    root_key = await seal.open_root_key(Shamir(kek), entries[seal.UNSEAL_KEYS_KEY])
    barrier = Barrier(storage)
    barrier.open(Keyring.open(root_key, entries["core/keyring"]))
    mounts = [json.loads(value) for value in (await values_of(barrier, "core/mounts/")).values()]
    kv1 = next(mount for mount in mounts if mount["path"] == "kv1/")
    for name, secret in facts["kv_v1"]["secrets"].items():
        item = await barrier.get(f"logical/{kv1['uuid']}/{name}")
        assert item is not None
        assert json.loads(item.value) == secret
    kek_item = await barrier.get("core/shamir-kek")
    assert kek_item is not None
    assert kek_item.value == kek
    root_item = await barrier.get("core/root-key")
    assert root_item is not None
    assert base64.b64decode(json.loads(root_item.value)["Value"]) == root_key
