# SPDX-License-Identifier: Apache-2.0
"""The `raft` backend, which implements the storage interfaces on top of a consensus `Replica`.

backend.py assembles it from `RaftLifecycle` (start and stop), `Requests` and `Forwarding` (between servers), and one
class per interface. This file imports nothing, so that parsing the configuration does not load the Raft layer.
"""
