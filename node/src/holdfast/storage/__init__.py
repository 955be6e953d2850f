# SPDX-License-Identifier: Apache-2.0
"""Storage backends: an ordered map of ciphertext, with optional high availability, membership and snapshots.

This package may import `consensus`, `state` and `hcl`. It knows nothing about HTTP, tokens or plaintext. Its entry
points are `types` (the interfaces), `registry` (the available backends) and `member` (the interface of their settings).
"""
