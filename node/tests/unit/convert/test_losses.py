# SPDX-License-Identifier: Apache-2.0
"""Tests of what a conversion's report says about the things that stay behind."""

from __future__ import annotations

from typing import Any

import pytest

from holdfast.convert.products import HOLDFAST, OPENBAO, VAULT, Product
from holdfast.core.lifecycle.autopilot_config import AUTOPILOT_KEY
from tests.unit.convert.snapshots import Snapshot

# Keys that Vault 2.0.1 has stored by itself, after its engines and auth methods were used.
BOOKKEEPING = (
    "core/canary-keyring",
    "core/cluster/feature-flags",
    "core/cluster/local/name",
    "core/raft/autopilot/state",
    "pki-certificate-counts/2026/12",
    "sys/activation-flags",
    "sys/billing/local/2026/12/ssh/credential-count",
    "sys/counters/activity/log/entity/1798357185/0",
)


@pytest.mark.parametrize("named", [[], ["agent-registry/"]])
async def test_the_bookkeeping_of_vault_is_not_mentioned(named: list[str]) -> None:
    old = await Snapshot.of(VAULT)
    before, _ = await old.convert(HOLDFAST)
    old.mount("agent-registry/", "agent_registry")
    for key in BOOKKEEPING:
        old.put(key, {})
    report, archive = await old.convert(HOLDFAST, named)
    assert report.as_dict() == before.as_dict()
    assert (report.left_behind, report.refusals) == ({}, [])
    assert not set(BOOKKEEPING) & set((await Snapshot.read(HOLDFAST, archive)).values)


@pytest.mark.parametrize(("removes", "number"), [(True, 1), (False, 2)])
async def test_the_removal_of_dead_servers_is_kept(removes: bool, number: int) -> None:
    expected = {"cleanup_dead_servers": removes, "cleanup_dead_servers_value": number}
    for source, target, outdated in (
        (VAULT, HOLDFAST, {"cleanup_dead_servers": not removes}),
        (HOLDFAST, OPENBAO, {"cleanup_dead_servers_value": 3 - number}),
    ):
        old = await Snapshot.of(source)
        old.put(AUTOPILOT_KEY, {**expected, **outdated})
        assert (await old.converted(target)).get(AUTOPILOT_KEY) == expected


async def test_an_agent_registry_that_is_in_use_needs_consent() -> None:
    old = await Snapshot.of(VAULT)
    old.put(old.mount("agent-registry/", "agent_registry") + "registration/a", {})
    assert "agent-registry/" in (await old.convert(HOLDFAST))[0].refusals[0]


@pytest.mark.parametrize(
    ("key", "name"),
    [
        ("future/2026/12", "unknown-future"),
        ("core/future/feature", "unknown-core-future"),
        ("sys/a:b,c/", "unknown-sys-a-b-c"),
        ("{users}rules/a", "unknown-auth-people-rules"),
    ],
)
async def test_an_unknown_record_is_dropped_only_with_consent(key: str, name: str) -> None:
    old = await Snapshot.of(OPENBAO)
    key = key.format(users=old.mount("auth/people/", "userpass"))
    old.put(key, {})
    for target in (HOLDFAST, VAULT):
        report, archive = await old.convert(target)
        assert report.refusals == [f"the move would leave behind {name}; name each with --leave-behind to accept that"]
        assert "might hold a restriction" in report.left_behind[name]
        assert not archive
        assert key not in (await old.converted(target, [name])).values


@pytest.mark.parametrize(
    ("path", "kind", "more", "keys", "words"),
    [
        ("t/", "transit", {}, "policy/a policy/b archive/a archive/b", "2 keys. Data that was encrypted with its keys"),
        (
            "p/",
            "pki",
            {},
            "config/issuer/a config/issuers config/key/a config/keys certs/a certs/b role/a crls/a",
            "1 issuer, 1 key, 2 certificates, 1 role. Its certificates stay valid",
        ),
        ("d/", "database", {}, "config/a role/a static-role/a", "1 connection, 1 role, 1 static role. Clients get no"),
        ("auth/l/", "ldap", {}, "config user/a group/a group/b", "1 user, 2 groups. Nobody can log in"),
        ("c/", "consul", {}, "config/access", "It has settings or other data."),
        ("e/", "totp", {}, "", "It is empty."),
        ("k/", "kv", {"more": {"tainted": True}}, "a b/c", "It has 2 secrets."),
        (
            "k/",
            "kv",
            {"options": {"version": "2"}, "more": {"tainted": True, "backend_aware_uuid": "u"}},
            "u/metadata/a u/versions/a u/salt",
            "It has 1 secret.",
        ),
    ],
)
async def test_a_mount_is_described_by_its_objects(path: str, kind: str, more: Any, keys: str, words: str) -> None:
    old = await Snapshot.of(OPENBAO)
    data = old.mount(path, kind, **more)
    for key in keys.split():
        old.put(data + key, {})
    assert words in (await old.convert(HOLDFAST))[0].left_behind[path]


async def test_settings_of_the_cluster_are_counted() -> None:
    old = await Snapshot.of(OPENBAO)
    for key in ("sys/password_policy/a", "sys/password_policy/b", "sys/quotas/config", "sys/quotas/rate-limit/a"):
        old.put(key, {})
    left = (await old.convert(HOLDFAST))[0].left_behind
    assert left["password-policies"].endswith("has 2 password policies.")
    assert left["quotas"].endswith("has 1 rate limit.")


async def test_a_lockout_moves_and_the_report_says_for_how_long() -> None:
    old = await Snapshot.of(VAULT)
    old.mount("auth/people/", "userpass")
    old.put("core/login/lockedUsers/root/userpass_1/ann", 1798357185)
    assert "stay locked out" in " ".join((await old.convert(HOLDFAST))[0].notes)
    assert (await old.converted(HOLDFAST)).get("core/login/lockedUsers/userpass_1/ann") == 1798357185


@pytest.mark.parametrize(("more", "moves"), [("", True), ('path "secret/*" { capabilities = ["read"] }', False)])
async def test_vaults_own_policy_does_not_prevent_the_way_back(more: str, moves: bool) -> None:
    old = await Snapshot.of(OPENBAO)
    rules = {"cubbyhole/control-group": '"update", "create", "read"', "sys/wrapping/unwrap": '"update"'}
    text = "".join(f'path "{path}" {{ capabilities = [{words}] }}\n' for path, words in rules.items())
    old.put("sys/policy/control-group", {"Raw": text + more, "Version": 2})
    report, _ = await old.convert(VAULT)
    assert ["control-group" in refusal for refusal in report.refusals] == ([] if moves else [True])


async def test_an_unknown_setting_of_a_mount_is_dropped_only_with_consent() -> None:
    old = await Snapshot.of(VAULT)
    old.mount("auth/people/", "userpass", config={"only_on_weekdays": True, "identity_token_key": ""})
    report, archive = await old.convert(HOLDFAST)
    assert (list(report.left_behind), archive) == (["auth/people/tune"], b"")
    report, archive = await old.convert(HOLDFAST, ["auth/people/tune"])
    assert report.changed_settings == [("auth/people/", "only_on_weekdays")]
    assert stored_config(await Snapshot.read(HOLDFAST, archive), "people/") == {}


@pytest.mark.parametrize(
    ("source", "target", "setting", "expected"),
    [
        (OPENBAO, HOLDFAST, True, True),
        (OPENBAO, HOLDFAST, False, False),
        (HOLDFAST, OPENBAO, None, True),
        (HOLDFAST, OPENBAO, False, False),
    ],
)
async def test_the_case_sensitivity_of_aliases_is_kept(
    source: Product, target: Product, setting: bool | None, expected: bool
) -> None:
    old = await Snapshot.of(source)
    old.mount("auth/ci/", "jwt", config={} if setting is None else {"case_sensitive_alias": setting})
    assert stored_config(await old.converted(target, ["alias-case"]), "ci/") == {"case_sensitive_alias": expected}


def stored_config(snapshot: Snapshot, path: str) -> Any:
    """Return the settings of an auth method in a snapshot of holdfast or OpenBao."""
    entries = [snapshot.get(key) for key in snapshot.values if key.startswith("core/auth/")]
    (entry,) = [entry for entry in entries if entry["path"] == path]
    return entry["config"]
