# SPDX-License-Identifier: Apache-2.0
"""Seals, which protect the root key while the server is sealed. Each type has its own module.

To add a type, write a `parse` function that turns its block into an `AutoSeal`, and list it in `registry`. This package
may import `barrier` and `hcl`. Its entry points are `types.Seal`, `types.AutoSeal`, `registry.AUTO` and
`registry.seal_of_shares`.
"""
