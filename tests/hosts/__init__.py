# SPDX-License-Identifier: GPL-3.0-or-later
"""Scenarios on real hosts.

The collection is installed from its artefact and manages Debian machines with systemd over SSH.
"""
