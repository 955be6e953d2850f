# SPDX-License-Identifier: Apache-2.0
"""Raft consensus: elections, the log, membership, reads, snapshots and the cluster port (docs/develop/consensus.md).

`Raft` processes steps and messages and never blocks. In production, `Driver` connects it to the event loop and the
write-ahead log (WAL) thread. In tests, the simulator supplies its own clock, network and disk. The decision logic is in
separate modules of `raft`: `election`, `log_match`, `progress`, `quorum`, `reads`, `membership`, `autopilot` and
`snapshot_transfer`.

This package may import `state`. Its entry points are `replica.Replica` and, for requests with bodies,
`transport.streams`.
"""
