# SPDX-License-Identifier: Apache-2.0
"""Runs the Raft state machine on the event loop, with a write-ahead log and a transport."""
