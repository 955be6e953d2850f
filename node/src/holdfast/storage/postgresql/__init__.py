# SPDX-License-Identifier: Apache-2.0
"""The `postgresql` backend: OpenBao's table, plus a fence table that records which process may write.

`statements` holds the SQL, `failures` translates database errors, and `table` manages the connections.
"""
