# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that distinguish safe seal changes from those that would leave a server sealed."""

from __future__ import annotations

import base64
import json
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.blocks import (
    Blocks,
    Protection,
    change_error,
    describe,
    for_rollback,
    is_set_elsewhere,
    missing_settings,
)
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.rendering import protected

OLD, NEW = "a1" * 32, "b2" * 32
TRANSIT = {"address": "https://other:8200", "token": "s.secret", "mount_path": "transit", "key_name": "unseal"}
KNOWN, TYPE_ONLY, UNKNOWN, SHAMIR = (
    Protection("static", "old"),
    Protection("static"),
    Protection(),
    Protection("shamir"),
)


def blocks(seal: dict[str, t.Any]) -> Blocks:
    return describe(protected({"seal": json.dumps(seal), "audit": ""}, HOLDFAST))


def static(key_id: str, key: str, **more: object) -> dict[str, t.Any]:
    return {"static": {"current_key_id": key_id, "current_key": key, **more}}


PRESENT, BOTH = static("old", OLD), static("new", NEW, previous_key_id="old", previous_key=OLD)


@pytest.mark.parametrize(
    ("configured", "wanted", "protection", "force", "text"),
    [
        ({}, PRESENT, SHAMIR, False, ""),
        (PRESENT, {}, SHAMIR, False, ""),  # The migration is abandoned.
        ({"shamir": {}}, {}, SHAMIR, False, ""),
        (PRESENT, BOTH, KNOWN, False, ""),
        (PRESENT, static("old", OLD, disabled=True), KNOWN, False, ""),
        (PRESENT, {**static("old", OLD, disabled=True), "transit": TRANSIT}, KNOWN, False, ""),
        (PRESENT, static("old", base64.b64encode(bytes.fromhex(OLD)).decode()), KNOWN, False, ""),
        (PRESENT, static("old", "file:///etc/key"), KNOWN, False, ""),
        (PRESENT, static("none", ""), KNOWN, False, ""),  # seal.key is missing, which another check reports.
        (BOTH, static("new", NEW), Protection("static", "new"), False, ""),
        (static("old", OLD, disabled="true"), {}, UNKNOWN, False, ""),
        (PRESENT, {}, KNOWN, True, "holdfast_seal no longer has it"),
        (PRESENT, {}, UNKNOWN, False, "holdfast_seal no longer has it"),
        (PRESENT, {}, UNKNOWN, True, ""),
        (PRESENT, {"transit": TRANSIT}, TYPE_ONLY, False, "add disabled: true"),
        (static("old", OLD, disabled=True), {}, KNOWN, False, "remove it only after that"),
        (PRESENT, static("new", NEW), KNOWN, True, "protected by the seal key old, which is not among"),
        (PRESENT, static("new", NEW), UNKNOWN, False, "set holdfast_override=seal_change"),
        (PRESENT, static("new", NEW), TYPE_ONLY, True, ""),
        (PRESENT, static("new", NEW, disabled=True), KNOWN, False, "not among the keys"),
        (PRESENT, static("old", NEW), KNOWN, False, "not among the keys"),
        (BOTH, static("new", NEW), KNOWN, False, "protected by the seal key old"),
        (BOTH, PRESENT, UNKNOWN, False, "protected by the seal key new"),
        (BOTH, PRESENT, KNOWN, False, ""),
        (PRESENT, static("other", OLD), KNOWN, False, "Set current_key_id: 'old'"),
        (
            {"transit": TRANSIT},
            {"transit": {**TRANSIT, "token": "s.next", "mount_path": "moved"}},
            Protection("transit"),
            False,
            "",
        ),
        (
            {"transit": TRANSIT},
            {"transit": {**TRANSIT, "key_name": "next"}},
            Protection("transit", "v1"),
            False,
            "transit key unseal",
        ),
        ({"transit": TRANSIT}, {"transit": {**TRANSIT, "key_name": "next"}}, Protection("transit", "v1"), True, ""),
        ({"transit": TRANSIT}, {}, Protection("transit"), False, "Put transit back"),
    ],
)
def test_unsafe_seal_changes_are_reported(
    configured: dict[str, t.Any], wanted: dict[str, t.Any], protection: Protection, force: bool, text: str
) -> None:
    found = change_error(blocks(wanted), [blocks(configured)], protection, force)
    assert (text in found, bool(found)) == (True, bool(text)), found


@pytest.mark.parametrize(
    ("old", "new", "keeps_new"),
    [
        (PRESENT, BOTH, True),
        (static("old", OLD, previous_key_id="older", previous_key="c3" * 32), BOTH, True),
        (BOTH, static("new", NEW), False),
        (PRESENT, static("new", NEW), False),
        (PRESENT, static("new", "file:///missing", previous_key_id="old", previous_key=OLD), False),
        (PRESENT, {}, False),
        ({}, PRESENT, False),
    ],
)
def test_a_rollback_keeps_an_added_key(old: dict[str, t.Any], new: dict[str, t.Any], keeps_new: bool) -> None:
    before, after = (protected({"seal": json.dumps(seal), "audit": ""}, HOLDFAST) for seal in (old, new))
    assert (
        for_rollback(f"ui = false\n{before}", f"ui = true\n{after}") == f"ui = false\n{after if keeps_new else before}"
    )


def test_a_description_has_no_secret() -> None:
    text = json.dumps(blocks({**BOTH, "transit": TRANSIT}))
    assert not [secret for secret in (OLD[:8], NEW[:8], "s.secret") if secret in text]


@pytest.mark.parametrize(
    ("seal", "variables", "is_holdfast", "missing"),
    [
        ({"transit": TRANSIT}, [], True, []),
        ({"transit": {**TRANSIT, "mount_path": ""}}, ["BAO_TRANSIT_SEAL_TOKEN"], True, ["transit.mount_path"]),
        ({"transit": None}, [], True, ["transit.address", "transit.mount_path", "transit.key_name"]),
        ({"transit": None}, [], False, ["transit.mount_path", "transit.key_name"]),
        (
            {"transit": {}},
            ["VAULT_ADDR", "BAO_TOKEN", "TRANSIT_WRAPPER_MOUNT_PATH", "VAULT_TRANSIT_SEAL_KEY_NAME"],
            True,
            [],
        ),
        ({"awskms": {"region": "eu-west-1"}}, [], False, ["awskms.kms_key_id"]),
        ({"awskms": {}}, ["AWS_ACCESS_KEY_ID"], False, ["awskms.kms_key_id"]),
        ({"awskms": {}}, ["VAULT_AWSKMS_SEAL_KEY_ID"], False, []),
        (
            {"static": {"current_key": NEW, "previous_key": OLD}},
            [],
            True,
            ["static.current_key_id", "static.previous_key_id"],
        ),
        ({"gcpckms": {}}, [], False, []),
    ],
)
def test_missing_seal_settings_are_listed(
    seal: dict[str, t.Any], variables: list[str], is_holdfast: bool, missing: list[str]
) -> None:
    assert missing_settings(seal, variables, is_holdfast) == missing


@pytest.mark.parametrize(
    ("settings", "variables", "elsewhere"),
    [
        (["ui"], ["BAO_TOKEN"], False),
        (["seal"], [], True),
        ([], ["VAULT_SEAL_TYPE"], True),
        ([], ["BAO_STATIC_SEAL_CURRENT_KEY"], True),
    ],
)
def test_a_seal_configured_outside_the_seal_option_is_detected(
    settings: list[str], variables: list[str], elsewhere: bool
) -> None:
    assert is_set_elsewhere(settings, variables) == elsewhere
