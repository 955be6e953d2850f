# SPDX-License-Identifier: Apache-2.0
"""Tokens: their records, validity, revocation and API paths."""
