# SPDX-License-Identifier: Apache-2.0
"""Fault-injection tests on whole clusters, with real processes, TLS, disks and concurrent clients.

The clients' history is checked for linearizability (tests/linearizability), and every acknowledged write must be on
every server's disk.

A normal run has a short round of each test. `HOLDFAST_FAULTS=long` runs them all for minutes. Each run prints its seed,
and `HOLDFAST_SEED=<n>` repeats its random choices, though not the interleaving of processes. After a failure,
history.jsonl and the server logs remain under pytest's tmp_path.
"""
