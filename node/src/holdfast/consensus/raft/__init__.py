# SPDX-License-Identifier: Apache-2.0
"""The Raft algorithm: elections, log replication, reads and membership."""
