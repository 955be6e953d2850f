# SPDX-License-Identifier: Apache-2.0
"""Tests of the rules that decide to which releases, policies and secrets a row of the table applies."""

from __future__ import annotations

import json

import pytest

from holdfast.convert.behaviour import acl, objects, rows
from holdfast.convert.behaviour.model import Difference, Outcome, Server


def blocks(rules: dict[str, str]) -> list[acl.Block]:
    return [acl.Block(path, {"capabilities": words.split()}) for path, words in rules.items()]


@pytest.mark.parametrize(
    ("row", "source", "target", "outcome"),
    [
        (rows.PARAMETER_LISTS, "vault 1.20.4", "openbao", Outcome.NONE),
        (rows.PARAMETER_LISTS, "vault 1.21.0", "openbao", Outcome.CONSENT),
        (rows.PARAMETER_LISTS, "vault 1.9.0", "vault 2.0.1+ent", Outcome.CONSENT),
        (rows.PARAMETER_LISTS, "openbao v2.6.2", "vault", Outcome.CONSENT),
        (rows.RSA_PADDING, "vault 1.18.5", "holdfast", Outcome.NONE),
        (rows.RSA_PADDING, "holdfast", "vault", Outcome.NONE),
        (rows.CERT_RENEWAL, "vault", "openbao 2.0.0-HEAD", Outcome.CONSENT),
        (rows.PARAMETER_LISTS, "vault 0.0.0-HEAD", "vault 0.0.0-HEAD", Outcome.NONE),
        (rows.NOT_BEFORE, "vault", "openbao 2.2.0", Outcome.CONSENT),
    ],
)
def test_the_versions_decide(row: Difference, source: str, target: str, outcome: Outcome) -> None:
    assert row.outcome(Server(*source.split()), Server(*target.split())) is outcome


@pytest.mark.parametrize(
    ("rules", "row"),
    [
        ({"identity/group/name/admins": "deny"}, rows.IDENTITY_CASE),
        ({"identity/entity/name/adm*": "deny"}, rows.IDENTITY_CASE),
        ({"identity/+/name/admins": "deny"}, rows.IDENTITY_CASE),
        ({"identity/group/name/*": "deny"}, None),
        ({"identity/group/id/a": "deny"}, None),
        ({"identity/*": "read update", "identity/group/name/admins": "read"}, rows.IDENTITY_CASE),
        ({"identity/*": "read list", "identity/group/name/admins": "read update"}, None),
        ({"auth/+/role/app*": "read update", "auth/+/role/app-admin": "read"}, rows.NAME_CASE),
        ({"auth/approle/role/app/secret-id": "update"}, None),
        ({"sys/policies/acl/App": "update"}, rows.RULE_IN_CAPITALS),
        ({"sys/revoke/*": "update"}, rows.LEASE_PATHS),
        ({"sys/renew": "update", "sys/leases/renew": "update"}, None),
    ],
)
def test_the_rows_of_a_policy(rules: dict[str, str], row: Difference | None) -> None:
    applies = acl.of_policy(blocks(rules))
    assert [row for row, value in applies.items() if value] == ([row] if row else [])


@pytest.mark.parametrize(
    ("rules", "other_rules", "row"),
    [
        ({"kv/*": "list", "kv/a/*": "deny"}, {}, rows.LIST_RULES),
        ({"kv/*": "list", "kv/a/*": "read"}, {}, rows.LIST_RULES),
        ({"kv/*": "deny", "kv/a/*": "list"}, {}, rows.LIST_RULES),
        ({"kv/*": "list", "kv/+/a": "deny"}, {}, rows.LIST_RULES),
        ({"kv/+/a": "deny"}, {"kv/*": "list"}, rows.LIST_RULES),
        ({"kv/a/*": "read"}, {"kv/*": "list"}, rows.COMBINED_LIST_RULES),
        ({"kv/*": "list", "kv/+/a/*": "deny"}, {}, None),
        ({"kv/*": "list", "kv/a*": "deny"}, {}, None),
        ({"kv/*": "list", "kv/a/*": "deny", "kv/a": "deny"}, {}, None),
        ({"kv/*": "list", "kv/a/*": "read list"}, {}, None),
        ({"kv/a/*": "list"}, {"kv/b/*": "deny"}, None),
        ({"secret/*": "list", "secret/data/a/*": "deny"}, {}, None),
    ],
)
def test_rules_that_disagree_about_a_list(rules: dict[str, str], other_rules: dict[str, str], row: object) -> None:
    policies = {"p": blocks(rules), "other": blocks(other_rules)}
    assert set(acl.list_conflicts(policies, {"secret/": "kv2"})) == ({(row, "p", True)} if row else set())


@pytest.mark.parametrize(
    ("wide", "denied", "differs"),
    [
        ("*", "auth/*", False),
        ("*", "sys/*", False),
        ("*", "sys/leases/revoke/*", False),
        ("*", "sys/policies/acl/*", True),
        ("*", "old/*", True),
        ("*", "secret/a/*", False),
        ("*", "secret/metadata/*", True),
        ("*", "secret/metadata/{{identity.entity.name}}/*", True),
        ("secret/*", "secret/+/a", True),
        ("*", "+/metadata/a", True),
        ("*", "transit/keys/+/config", False),
        ("*", "transit/keys/*", True),
        ("auth/*", "auth/+/role/+/role-id", False),
        ("auth/*", "auth/+/role/+/secret-id", True),
    ],
)
def test_only_folders_with_a_list_count(wide: str, denied: str, differs: bool) -> None:
    mounts = {"secret/": "kv2", "old/": "kv", "transit/": "transit", "auth/apps/": "approle"}
    assert any(acl.list_conflicts({"p": blocks({wide: "list", denied: "deny"})}, mounts)) == differs


@pytest.mark.parametrize(
    ("path", "body", "row"),
    [
        ("identity/group/name/admins", {"policy": "write", "denied_parameters": {"a": []}}, rows.IDENTITY_CASE),
        ("identity/group/name/admins", {"capabilities": []}, rows.IDENTITY_CASE),
        ("identity/group/name/admins", {"policy": "read"}, rows.COMBINED_IDENTITY_CASE),
        ("identity/group/name/admins", {"policy": "write"}, None),
        ("identity/entity/name/{{identity.entity.name}}", {"policy": "read"}, None),
        ("auth/approle/role/admin", {"policy": "read"}, rows.COMBINED_NAME_CASE),
        ("auth/approle/role/app/role-id", {"policy": "read"}, None),
        ("sys/policies/acl/admin", {"capabilities": []}, None),
    ],
)
def test_a_name_that_another_policy_grants(path: str, body: dict[str, object], row: Difference | None) -> None:
    policies = {"p": [acl.Block(path, body)], "wide": blocks({"identity/*": "update", "auth/*": "update"})}
    assert list(acl.name_conflicts(policies)) == ([(row, "p", True)] if row else [])


def test_each_limit_of_a_request() -> None:
    nested = json.loads("[" * 100 + "]" * 100)
    for row, largest, too_large in (
        (rows.MANY_STRINGS, {"a": ["b"] * 999}, {"a": ["b"] * 1000}),
        (rows.MANY_ENTRIES, [1] * 10_000, [1] * 10_001),
        (rows.DEEP_VALUES, nested, [nested]),
    ):
        assert not objects.of_request(largest)[row]
        assert objects.of_request(too_large)[row]
