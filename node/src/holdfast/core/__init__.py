# SPDX-License-Identifier: Apache-2.0
"""The server's core, independent of HTTP: the request pipeline, routing, policies, mounts, and init, unseal and seal.

The handlers and their routes are in `holdfast.api`. Tokens are in `holdfast.auth`.
"""
