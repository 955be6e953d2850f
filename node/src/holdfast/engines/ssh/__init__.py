# SPDX-License-Identifier: Apache-2.0
"""The SSH secrets engine, which signs the keys of users and hosts (docs/use/ssh.md)."""
