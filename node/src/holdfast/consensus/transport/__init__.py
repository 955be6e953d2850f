# SPDX-License-Identifier: Apache-2.0
"""TLS connections between the servers of a cluster, and their messages."""
