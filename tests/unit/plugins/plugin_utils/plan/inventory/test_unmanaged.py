# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of group selection and allowed playbooks for unmanaged servers."""

from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.unmanaged import (
    group_of,
    unit_error,
    unmanaged_error,
)


@pytest.mark.parametrize(
    ("groups", "given", "found"),
    [
        ({"holdfast": ["a"], "vault": ["b"]}, "", "holdfast"),
        ({"vault": ["b"]}, "", "vault"),
        ({"openbao": ["b"], "vault": []}, "", "openbao"),
        ({"holdfast": [], "openbao": ["b"]}, "", "openbao"),
        ({"openbao": ["a"], "vault": ["b"]}, "", "holdfast"),
        ({"openbao": ["a"], "vault": ["b"]}, "vault", "vault"),
        ({"servers": ["a"]}, "", "holdfast"),
        ({"servers": ["a"], "vault": ["b"]}, "servers", "servers"),
    ],
)
def test_the_inventory_group_is_selected(groups: dict[str, list[str]], given: str, found: str) -> None:
    assert group_of(groups, given) == found


@pytest.mark.parametrize(
    ("group", "given", "service", "installs", "text"),
    [
        ("holdfast", "", "", True, ""),
        ("vault", "vault", "", True, ""),  # The user has built holdfast servers in this group.
        ("vault", "", "", True, "set holdfast_service to their systemd unit, such as vault"),
        ("openbao", "", "", False, "give -e holdfast_group=openbao"),
        ("vault", "", "vault", False, ""),
        ("vault", "", "vault", True, "holdfast_service=vault"),
        ("holdfast", "", "bao", True, "work with unmanaged servers: status"),
    ],
)
def test_unsuitable_playbooks_are_refused(group: str, given: str, service: str, installs: bool, text: str) -> None:
    found = unmanaged_error(group, given, service, installs)
    assert bool(found) == bool(text)
    assert text in found
    assert not found or "nothing was changed" in found


LOADED = {"LoadState": "loaded", "ActiveState": "active", "UnitFileState": "enabled"}


@pytest.mark.parametrize(
    ("seen", "reboot", "text"),
    [
        ({"status": LOADED}, True, ""),
        ({"status": {**LOADED, "ActiveState": "failed"}}, False, ""),
        ({"status": {**LOADED, "UnitFileState": "disabled"}}, False, ""),
        ({"status": {**LOADED, "UnitFileState": "disabled"}}, True, "systemctl enable vault"),
        ({"status": {"LoadState": "not-found"}}, False, "no service vault"),
        ({"status": {"LoadState": "masked"}}, False, "(masked)"),
        ({"status": {}, "msg": "Failed to find required executable systemctl."}, False, "executable systemctl)"),
        ({}, False, "systemd reports no status"),
    ],
)
def test_the_systemd_unit_is_validated(seen: dict[str, t.Any], reboot: bool, text: str) -> None:
    found = unit_error(seen, "vault", reboot)
    assert bool(found) == bool(text)
    assert text in found
