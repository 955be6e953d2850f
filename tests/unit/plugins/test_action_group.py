# SPDX-License-Identifier: GPL-3.0-or-later
"""The action group in meta/runtime.yml matches the documentation of the modules."""

from __future__ import annotations

import pathlib

import yaml

PLUGINS = pathlib.Path(__file__).resolve().parents[3] / "plugins"


def test_the_action_group_matches_the_module_documentation() -> None:
    """`module_defaults` has no effect on a module that is missing from the group."""
    said = {path.stem for path in (PLUGINS / "modules").glob("*.py") if "holdfast.raft._connection" in path.read_text()}
    assert set(yaml.safe_load((PLUGINS.parent / "meta" / "runtime.yml").read_text())["action_groups"]["raft"]) == said
