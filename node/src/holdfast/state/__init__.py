# SPDX-License-Identifier: Apache-2.0
"""The replicated state: an ordered map of ciphertext with a revision per key, its commands and its file formats.

This package uses no clock, network or secrets, and only `files` touches the disk. It imports no other holdfast package.
Its entry points are `machine.State`, `files` and `records`.
"""
