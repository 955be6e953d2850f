# SPDX-License-Identifier: Apache-2.0
"""The core's storage keys that need special treatment.

The storage backend and the restore code get them as arguments.
"""

from __future__ import annotations

from holdfast.barrier.keyring import KEYRING_KEY
from holdfast.seals.types import SEAL_CONFIG_KEY

# Prefixes that must stay readable while the rest of the state is replaced, because they describe how to unseal.
ALWAYS_READABLE_PREFIXES = ("core/",)
FIRST_STORED_KEY = KEYRING_KEY  # A key that exists from initialisation on.
REQUIRED = frozenset((KEYRING_KEY, SEAL_CONFIG_KEY))  # No server could be unsealed without these keys.
