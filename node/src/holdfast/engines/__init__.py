# SPDX-License-Identifier: Apache-2.0
"""Secrets engines.

Each accesses its mount's decrypted storage through a `View`, and is independent of tokens and HTTP.
"""
