# SPDX-License-Identifier: Apache-2.0
"""What storage and restores have to know of the keys that the core stores; it is handed to them at their construction."""

from __future__ import annotations

from holdfast.barrier.keyring import KEYRING_KEY
from holdfast.seals.types import SEAL_CONFIG_KEY

KEPT = ("core/",)  # how a server is unsealed: it answers for that while everything else is being replaced
FIRST = KEYRING_KEY  # there from init on
REQUIRED = frozenset((KEYRING_KEY, SEAL_CONFIG_KEY))  # without these no server could ever be unsealed
