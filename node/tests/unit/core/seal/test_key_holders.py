# SPDX-License-Identifier: Apache-2.0
"""Tests of how key holders authorise an operation with unseal keys or recovery keys."""

from __future__ import annotations

from typing import Any

import pytest

from holdfast.barrier import shamir
from holdfast.barrier.memory import Key
from holdfast.core.seal.key_holders import KeyHolders
from holdfast.logical.response import ApiError
from tests.polling import eventually


async def test_a_threshold_of_unseal_keys_authorises(leader: Any) -> None:
    holders: KeyHolders = leader.core.unsealed().keyholders
    assert (await holders.threshold(), (await holders.config()).shares, await holders.unseal()) == (3, 5, True)
    shares = [Key.from_hex(share) for share in leader.keys]
    await holders.prove(shamir.combine_key(shares[1:4], 3))
    with pytest.raises(ApiError, match="these key shares do not combine to this cluster's key") as refused:
        await holders.prove(Key(32))
    assert refused.value.status == 400


async def test_with_auto_unseal_the_recovery_keys_authorise(pocket: Any) -> None:
    node = await pocket("raft9")
    _, made = await node.call("PUT", "sys/init", {"recovery_shares": 5, "recovery_threshold": 3})
    await eventually(node.core.is_active)
    holders: KeyHolders = node.core.unsealed().keyholders
    assert (await holders.threshold(), (await holders.config()).shares, await holders.unseal()) == (3, 5, False)
    shares = [Key.from_hex(share) for share in made["recovery_keys"]]
    await holders.prove(shamir.combine_key(shares[2:], 3))
    with pytest.raises(ApiError, match="these key shares do not combine to this cluster's key"):
        await holders.prove(Key(32))
    await node.core.shutdown()


async def test_a_cluster_may_have_no_recovery_keys(pocket: Any) -> None:
    node = await pocket("raft9")
    _, made = await node.call("PUT", "sys/init", {})
    assert "recovery_keys" not in made
    await eventually(node.core.is_active)
    holders: KeyHolders = node.core.unsealed().keyholders
    for ask in (holders.threshold, lambda: holders.prove(Key(32))):
        with pytest.raises(ApiError, match="this cluster has no recovery keys") as refused:
            await ask()
        assert refused.value.status == 400
    await node.core.shutdown()
