# SPDX-License-Identifier: Apache-2.0
"""The transit secrets engine, which encrypts and signs with keys that stay in the cluster (docs/use/transit.md)."""
