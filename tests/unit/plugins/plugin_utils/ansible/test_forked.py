# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the decision to run modules in a fork."""

from __future__ import annotations

import sys

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible import forked, preloading


@pytest.fixture(autouse=True)
def usual_controller(monkeypatch):
    monkeypatch.delenv(forked.SWITCH, raising=False)
    assert forked.can_fork()


@pytest.mark.parametrize("name", [name for name in forked.NEEDED if "Direction" not in name])
def test_a_missing_name_turns_the_fork_off(monkeypatch, name):
    monkeypatch.delattr(name.replace(":", "."))
    assert not forked.can_fork()


def test_a_missing_module_turns_the_fork_off(monkeypatch):
    monkeypatch.setitem(sys.modules, forked.JSON, None)
    assert not forked.can_fork()


@pytest.mark.parametrize(("value", "forks"), [("0", False), ("false", False), ("1", True), ("", True)])
def test_the_switch(monkeypatch, value, forks):
    monkeypatch.setenv("HOLDFAST_FORK", value)
    assert forked.can_fork() == forks


def test_a_missing_library_is_left_for_the_module_to_report(monkeypatch):
    monkeypatch.setitem(sys.modules, "requests", None)
    preloading.preload()
    preloading.import_pending()
    preloading.preload_module("holdfast.raft.raft_join")
    assert f"{forked.PACKAGES['holdfast.raft']}.raft_join" in sys.modules
