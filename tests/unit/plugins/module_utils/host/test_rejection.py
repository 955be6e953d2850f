# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the explanation for a rejected configuration."""

from __future__ import annotations

from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.rejection import TABLES, explain

OPTIONS = {**{table: {} for table in TABLES}, "settings": {"ui": "yes", "a": "text", "telemetry": {"b": "Off"}}}


def test_an_error_about_a_boolean_names_the_settings() -> None:
    message = explain("cannot parse '' as bool", OPTIONS)
    assert "Write holdfast_node_settings.ui, holdfast_node_settings.telemetry.b as true or false" in message


def test_other_errors_only_lose_their_colours() -> None:
    assert explain("\x1b[31mport in use\x1b[0m", OPTIONS) == "port in use"
