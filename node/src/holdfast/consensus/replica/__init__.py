# SPDX-License-Identifier: Apache-2.0
"""The runtime that connects the Raft algorithm to the event loop, the write-ahead log and the transport."""
