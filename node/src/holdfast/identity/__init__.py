# SPDX-License-Identifier: Apache-2.0
"""Entities, groups and their aliases, which say who a client is across auth methods (docs/use/identity.md)."""
