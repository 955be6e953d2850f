# SPDX-License-Identifier: Apache-2.0
"""The Raft state machine: elections, log replication, reads and membership."""
