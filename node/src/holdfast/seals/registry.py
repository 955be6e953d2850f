# SPDX-License-Identifier: Apache-2.0
"""The available seal types, keyed by the label of their `seal` block."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from holdfast.barrier.memory import Key
from holdfast.hcl.block import Block
from holdfast.seals import awskms, shamir, static, transit
from holdfast.seals.types import AutoSeal, Seal

Parse = Callable[[Block, Mapping[str, str], list[str]], AutoSeal]
"""(block, environment, warnings to add to) to checked settings. Raises ConfigError."""

AUTO: dict[str, Parse] = {
    "awskms": awskms.parse,
    "static": static.parse,
    "transit": transit.parse,
}

SHAMIR = shamir.KIND
"""The one seal that is no auto-unseal: its key exists only as unseal shares. Without a `seal` block it is this one."""
check_shared = shamir.check


def seal_of_shares(key: Key) -> Seal:
    """Return the Shamir seal for a key that was combined from unseal key shares."""
    return shamir.Shamir(key)
