# SPDX-License-Identifier: Apache-2.0
"""A client for another server's API: a cluster to join, or a server that holds the seal key.

This package imports no other holdfast package. Its entry point is `client.RemoteClient`.
"""
