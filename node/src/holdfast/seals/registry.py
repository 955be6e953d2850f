# SPDX-License-Identifier: Apache-2.0
"""The available seal types, keyed by the label of their `seal` block."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from holdfast.barrier.memory import Key
from holdfast.hcl.block import Block
from holdfast.seals import awskms, shamir, static, transit
from holdfast.seals.types import AutoSeal, Seal

Parse = Callable[[Block, Mapping[str, str], list[str]], AutoSeal]
"""A function that validates a `seal` block, given the environment and a list to add warnings to. Raises ConfigError."""

AUTO: dict[str, Parse] = {
    "awskms": awskms.parse,
    "static": static.parse,
    "transit": transit.parse,
}

SHAMIR = shamir.KIND
"""The default seal, and the only one without auto-unseal. Operators hold its key as unseal key shares."""
check_shared = shamir.check


def seal_of_shares(key: Key) -> Seal:
    """Return the Shamir seal for a key that was combined from unseal key shares."""
    return shamir.Shamir(key)
