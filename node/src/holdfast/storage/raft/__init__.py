# SPDX-License-Identifier: Apache-2.0
"""The `raft` backend: `Storage` and its roles on a `Replica` (consensus). backend.py puts the parts together.

Its parts are `RaftLifecycle` (the server on its directory), `Requests` and `Forwarding` (between servers), and one part per role.
Nothing is imported here: reading the configuration must not load the Raft layer.
"""
