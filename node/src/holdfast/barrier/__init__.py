# SPDX-License-Identifier: Apache-2.0
"""The encryption layer between the core and storage.

It holds the keyring and the AES-256-GCM envelope in OpenBao's formats, and Shamir's secret sharing. It may import
`storage`. Its entry points are `barrier.Barrier`, `keyring.Keyring`, `memory.Key`, `shamir.split_key` and
`shamir.combine_key`.
"""
