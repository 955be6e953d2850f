# SPDX-License-Identifier: Apache-2.0
"""Unsealing, seal migration, rekey and key rotation."""
