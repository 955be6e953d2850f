# SPDX-License-Identifier: Apache-2.0
"""Tests that each row of the table of differences is found in both directions, and only where it applies."""

from __future__ import annotations

import re
import time
from collections.abc import Callable
from typing import Any, NamedTuple

import pytest
from cryptography.hazmat.primitives.asymmetric import rsa

from holdfast.auth.approle import roles
from holdfast.auth.approle.store import SALT, Role, accessor_key
from holdfast.auth.token import records
from holdfast.auth.token.entry import TokenEntry
from holdfast.convert import foreign_tokens
from holdfast.convert.behaviour import rows
from holdfast.convert.products import HOLDFAST, OPENBAO, VAULT, Product
from holdfast.convert.report import Report
from holdfast.core.policy.store import Policy
from holdfast.engines.kv2_model import Config
from holdfast.framework.records import SECOND
from holdfast.protobuf import number
from holdfast.storage.types import ABSENT
from tests.cert_logins import ROOT
from tests.unit.convert.engines import pki, ssh, transit
from tests.unit.convert.snapshots import Snapshot

Fill = Callable[[Snapshot], object]
URL, NETWORKS = "https://login.example/tenant", ["192.0.2.0/24"]
DISCOVERY, KEYS = {"oidc_discovery_url": URL}, {"jwt_validation_pubkeys": ["key"]}
JWT_ROLE = {"role_type": "jwt", "user_claim": "sub", "bound_audiences": ["a"]}
BROWSER = {"role_type": "oidc", "allowed_redirect_uris": ["https://app.example"]}
KUBERNETES = {"host": "https://k8s.example", "ca_cert": "ca", "token_reviewer_jwt": "t", "disable_iss_validation": True}
CONFIG, ROLE, POLICY, TOKEN_ROLE = "auth/m/config", "auth/m/role/r", "sys/policies/acl/p", "auth/token/roles/r"
TOKEN = "s.aaaaaaaaaaaaaaaaaaaaaaaa"


def jwt(config: dict[str, Any], **role: Any) -> Fill:
    def fill(old: Snapshot) -> None:
        data = old.mount("auth/m/", "jwt")
        old.put(data + "config", config)
        old.put(data + "role/r", JWT_ROLE | role)

    return fill


def kubernetes(**config: Any) -> Fill:
    return lambda old: old.put(old.mount("auth/m/", "kubernetes") + "config", KUBERNETES | config)


def cert(has_token: bool = False, **config: Any) -> Fill:
    def fill(old: Snapshot) -> None:
        data = old.mount("auth/m/", "cert")
        old.put(data + "config", config)
        old.put(data + "cert/r", {"Certificate": ROOT.pem})
        if has_token and old.product is not HOLDFAST:
            old.put(foreign_tokens.lease_key("auth/m/login", "hash"), {"auth": {"renewable": True}})

    return fill


def login_crl(url: str = "") -> Fill:
    def fill(old: Snapshot) -> None:
        source = {"url": url, "valid_until": "2030-01-01T00:00:00Z"} if url else None
        old.put(old.mount("auth/m/", "cert") + "crls/ca", {"cdp": source, "serials": {}})

    return fill


def approle(networks: list[str] | None = None, **settings: Any) -> Fill:
    """Return a function that adds a role with one secret ID for `networks`."""

    def fill(old: Snapshot) -> None:
        data, role = old.mount("auth/m/", "approle"), Role("r", roles.new({}) | {"role_id": "id"} | settings, ABSENT)
        old.put(data + SALT, b"salt")
        old.put(data + "role/r", role.record)
        old.put(data + accessor_key(b"salt", role.folder, "a"), {})
        old.put(data + role.folder + "hash", {"secret_id_accessor": "a", "cidr_list": networks})

    return fill


def token_role(**settings: Any) -> Fill:
    return lambda old: old.put(records.ROLE_PREFIX + "r", {"name": "r", **settings})


def token(path: str = "auth/token/create", **settings: Any) -> Fill:
    def fill(old: Snapshot) -> None:
        salt, now = old.plain(records.SALT_KEY), time.time()
        entry = TokenEntry(
            accessor="a",
            parent="",
            policies=["root"],
            path=path,
            display_name="",
            creation_time=now,
            **settings,
        )
        if old.product is HOLDFAST:
            values = records.values(records.salted_id(salt, TOKEN), records.salted_id(salt, "a"), entry)
        else:
            values = foreign_tokens.encode(salt, TOKEN, "", entry)
        for key, value in values.items():
            old.put(key, value)
        old.tokens.append(TOKEN)

    return fill


def policy(path: str, body: str = "", capability: str = "update") -> Fill:
    text = f'path "{path}" {{\ncapabilities = ["{capability}"]\n{body}\n}}'
    return lambda old: old.put("sys/policy/p", {"Version": 2, "Raw": text})


def nested_rules(old: Snapshot) -> None:
    text = 'path "kv1/*" { capabilities = ["list"] }\npath "kv1/a/*" { capabilities = ["deny"] }'
    old.put("sys/policy/p", {"Version": 2, "Raw": text})


def rsa_key(old: Snapshot) -> None:
    numbers = rsa.generate_private_key(65537, 2048).private_numbers()
    private = {"N": numbers.public_numbers.n, "E": 65537, "D": numbers.d, "Primes": [numbers.p, numbers.q]}
    transit(type=3, keys={"1": {"rsa_key": private}})(old)


def alias_metadata(old: Snapshot) -> None:
    policy("secret/{{identity.entity.aliases.jwt_1.custom_metadata.team}}")(old)
    jwt(KEYS, alias_metadata={"team": "a"})(old)


def metadata_cas(old: Snapshot) -> None:
    data = old.mount("m/", "kv", options={"version": "2"}, more={"backend_aware_uuid": "u"})
    if old.product is HOLDFAST:
        old.put(data + "config", Config(metadata_cas_required=True).to_bytes())
    else:
        old.put(data + "u/config", number(400, True))


def kubernetes_token(old: Snapshot) -> None:
    kubernetes()(old)
    token("auth/m/login")(old)


def alias_case(kind: str = "jwt", **config: bool) -> Fill:
    return lambda old: old.mount("auth/m/", kind, config=dict(config))


def version_limit(old: Snapshot) -> None:
    data = old.mount("m/", "kv", options={"version": "2"}, more={"backend_aware_uuid": "u"})
    if old.product is HOLDFAST:
        old.put(data + "config", Config(max_versions=20).to_bytes())
    else:
        old.put(data + "u/config", number(1, 20))


class Case(NamedTuple):
    """A snapshot's object, and what happens to it in a move into holdfast and in a move out of it."""

    name: str
    fill: Fill
    path: str
    inward: str
    outward: str
    other: Product = OPENBAO


CASES = [
    Case("jwt-issuer", jwt(DISCOVERY), CONFIG, "consent", "store"),
    Case("jwt-issuer", jwt(DISCOVERY), CONFIG, "consent", "store", VAULT),
    Case("jwt-issuer", jwt(DISCOVERY, **BROWSER), CONFIG, "", "store"),
    Case("jwt-issuer", jwt(DISCOVERY | {"bound_issuer": "a"}), CONFIG, "", ""),
    Case("jwt-issuer", jwt(KEYS), CONFIG, "", ""),
    Case("discovery-url", jwt(DISCOVERY | {"bound_issuer": URL}), CONFIG, "", "note"),
    Case("provider-proxy", jwt({"jwks_url": URL}), CONFIG, "note", ""),
    Case("oidc-client-secret", jwt(DISCOVERY | {"bound_issuer": URL, "oidc_client_id": "a"}), CONFIG, "", "consent"),
    Case("numeric-claims", jwt(KEYS, bound_claims={"a": ["x", 1]}), ROLE, "consent", "consent"),
    Case("numeric-claims", jwt(KEYS, bound_claims={"a": True, "b": "1"}), ROLE, "", ""),
    Case("kubernetes-issuer", kubernetes(disable_iss_validation=False), CONFIG, "store", "store"),
    Case("kubernetes-issuer", kubernetes(disable_iss_validation=False, issuer="a"), CONFIG, "", ""),
    Case("kubernetes-ca", kubernetes(ca_cert=""), CONFIG, "consent", "consent"),
    Case("kubernetes-reviewer", kubernetes(token_reviewer_jwt=""), CONFIG, "consent", ""),
    Case("kubernetes-reviewer", kubernetes(token_reviewer_jwt="", disable_local_ca_jwt=True), CONFIG, "", ""),
    Case("kubernetes-renewal", kubernetes_token, "auth/m/", "consent", "consent"),
    Case("kubernetes-renewal", kubernetes_token, "auth/m/", "", "", VAULT),
    Case("kubernetes-renewal", kubernetes(), "auth/m/", "note", "note"),
    Case("approle-bind-ip", approle(token_strictly_bind_ip=True), ROLE, "store", "drop"),
    Case("bind-ip", jwt(KEYS, token_strictly_bind_ip=True), ROLE, "", ""),
    Case("bind-ip", jwt(KEYS, token_strictly_bind_ip=True), ROLE, "", "drop", VAULT),
    Case("secret-id-networks", approle(["10.0.0.0/8"], secret_id_bound_cidrs=NETWORKS), ROLE, "drop", "consent"),
    Case("secret-id-networks", approle(NETWORKS, secret_id_bound_cidrs=NETWORKS), ROLE, "", ""),
    Case("alias-case", alias_case(), "auth/m/", "note", "store"),
    Case("alias-case", alias_case(), "auth/m/", "note", "consent", VAULT),
    Case("alias-case", alias_case(case_sensitive_alias=True), "auth/m/", "consent", ""),
    Case("alias-case", alias_case("userpass", case_sensitive_alias=True), "auth/m/", "", "consent", VAULT),
    Case("alias-case", alias_case(case_sensitive_alias=False), "auth/m/", "", "", VAULT),
    Case("alias-case", alias_case("userpass"), "auth/m/", "", "", VAULT),
    Case("alias-metadata", alias_metadata, ROLE, "consent", "consent", VAULT),
    Case("alias-metadata", jwt(KEYS, alias_metadata={"team": "a"}), ROLE, "", "", VAULT),
    Case("batch-tokens", approle(token_type=2), ROLE, "note", "note"),
    Case("batch-tokens", token_role(token_type=4), TOKEN_ROLE, "note", "note"),
    Case("no-default-policy", token_role(token_no_default_policy=True), TOKEN_ROLE, "store", "drop"),
    Case("no-default-policy", token_role(token_no_default_policy=True, allowed_policies=["a"]), TOKEN_ROLE, "", ""),
    Case("root-role-networks", token_role(bound_cidrs=NETWORKS), TOKEN_ROLE, "consent", "consent"),
    Case(
        "root-role-networks",
        token_role(bound_cidrs=NETWORKS, allowed_policies_glob=["r*"]),
        TOKEN_ROLE,
        "consent",
        "consent",
    ),
    Case("root-role-networks", token_role(bound_cidrs=NETWORKS, allowed_policies=["a"]), TOKEN_ROLE, "", ""),
    Case("root-role-networks", token_role(bound_cidrs=NETWORKS, disallowed_policies=["root"]), TOKEN_ROLE, "", ""),
    Case("root-role-networks", token_role(bound_cidrs=NETWORKS, period=SECOND), TOKEN_ROLE, "", ""),
    Case("token-networks", token(bound_cidrs=NETWORKS), "a", "consent", "drop"),
    Case("token-renewal", token(role="r", renewable=True, period=60), "a", "consent", "drop"),
    Case("token-renewal", token(renewable=True, period=60), "a", "", ""),
    Case("strict-matching", policy("sys/mounts", capability="deny"), POLICY, "consent", "consent"),
    Case("strict-matching", policy("secret/a", capability="deny"), POLICY, "", ""),
    Case("respelled-path", policy("sys/mounts/a/", 'required_parameters = ["a"]'), "policy p", "refuse", "refuse"),
    Case("parameter-values", policy("secret/a", 'allowed_parameters = {a = ["1"]}'), POLICY, "consent", "consent"),
    Case("parameter-values", policy("secret/a", "allowed_parameters = {a = []}"), POLICY, "", ""),
    Case("parameter-forms", policy("secret/a", "allowed_parameters = {a = []}"), POLICY, "consent", "consent"),
    Case("parameter-forms", policy("secret/a", "allowed_parameters = {a = []}"), POLICY, "", "", VAULT),
    Case("final-slash", policy("secret/a/", capability="read"), POLICY, "consent", "consent"),
    Case("final-dot", pki({"role/r": {"allowed_domains_list": ["example."]}}), "m/roles/r", "", "consent"),
    Case("max-versions", version_limit, "m/", "", "note"),
    Case("denied-wildcards", policy("sys/mounts/*", 'denied_parameters = {a = ["x*y"]}'), "p", "consent", "refuse"),
    Case("denied-wildcards", policy("sys/mounts/*", 'denied_parameters = {a = ["x*"]}'), "p", "", ""),
    Case("pagination-limit", policy("kv1/*", "pagination_limit = 5", "list"), POLICY, "consent", "consent"),
    Case("pagination-limit", policy("secret/*", "pagination_limit = 5", "scan"), POLICY, "consent", "consent"),
    Case("pagination-limit", policy("secret/*", "pagination_limit = 5", "list"), POLICY, "", ""),
    Case("metadata-cas", metadata_cas, "m/", "", ""),
    Case("crl-renewal", pki(), "m/config/crl", "", "consent"),
    Case("auto-tidy", pki(), "m/config/auto-tidy", "store", "store"),
    Case("auto-tidy", pki({"config/auto-tidy": {"enabled": True}}), "m/config/auto-tidy", "", ""),
    Case("not-before", pki(), "m/roles/r", "store", "", VAULT),
    Case("not-before", pki(), "m/roles/r", "", ""),
    Case(
        "role-templates",
        pki({"role/r": {"allowed_domains_template": True}}),
        "m/roles/r",
        "consent note",
        "consent",
        VAULT,
    ),
    Case(
        "role-templates", ssh({"roles/r": {"allowed_users_template": True}}), "m/roles/r", "consent", "consent", VAULT
    ),
    Case("role-templates", ssh(), "m/roles/r", "", "", VAULT),
    Case("strict-matching", policy("identity/group/name/admins", capability="deny"), POLICY, "note", "consent"),
    Case("list-rules", nested_rules, POLICY, "consent", "consent", VAULT),
    Case("list-rules", nested_rules, POLICY, "", ""),
    Case("cert-listener", cert(), "auth/m/", "consent", "consent"),
    Case("crl-download", login_crl("http://ca.test/crl"), "auth/m/crls/ca", "consent", ""),
    Case("crl-download", login_crl(), "auth/m/crls/ca", "", ""),
    Case("crl-url", login_crl("https://ann:secret@ca.test/crl"), "auth/m/crls/ca", "consent", ""),
    Case("crl-url", login_crl("http://ca.test/crl"), "auth/m/crls/ca", "", ""),
    Case("cert-renewal", cert(), "auth/m/", "note", "", VAULT),
    Case("cert-renewal", cert(has_token=True), "auth/m/", "consent", "", VAULT),
    Case("cert-renewal", cert(has_token=True, disable_binding=True), "auth/m/", "", "", VAULT),
    Case("lease-paths", policy("sys/revoke-prefix/*"), POLICY, "", "consent"),
    Case("certificate-leases", pki({"role/r": {"generate_lease": True}}), "m/roles/r", "consent", "consent"),
    Case("any-key-type", pki({"role/r": {"key_type": "any"}}), "m/roles/r", "note", "consent", VAULT),
    Case("rsa-padding", rsa_key, "m/keys/k", "consent", "", VAULT),
    Case("rsa-padding", transit(), "m/keys/k", "", "", VAULT),
]


def outcome(report: Report, name: str, path: str) -> str:
    """Return how a report treats one row for the object at `path`, or "" if it does not mention them."""
    deviations = [row.deviation.replace("`", "") for row in rows.TABLE if row.name == name]
    mentions = re.compile("|".join(map(re.escape, deviations))).search
    notes = [note for note in report.notes if mentions(note) and path in note]
    found = {
        "consent": path in report.left_behind.get(name, "") and name in report.refusals[-1],
        "store": notes and path in dict(report.changed_settings) and "To keep" in notes[0],
        "note": notes and "To keep" not in notes[0],
        "drop": any(mentions(reason) and one.startswith(path) for _, one, reason in report.log_in_again),
        "refuse": any(mentions(problem) and path in problem for problem in report.problems),
    }
    return " ".join(kind for kind, value in found.items() if value)


async def reported(fill: Fill, source: Product, target: Product) -> Report:
    old = await Snapshot.of(source)
    fill(old)
    return (await old.convert(target))[0]


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
async def test_a_row_has_its_outcome_in_each_direction(case: Case) -> None:
    inward, outward = await reported(case.fill, case.other, HOLDFAST), await reported(case.fill, HOLDFAST, case.other)
    assert [outcome(report, case.name, case.path) for report in (inward, outward)] == [case.inward, case.outward]


def test_every_row_has_a_case_and_a_usable_name() -> None:
    tested_below = {"template-values", "repeated-attribute"}
    found_through_the_api = {"request-limits", "public-clients", "control-groups", "key-named-path"}
    assert {case.name for case in CASES} == rows.NAMES - tested_below - found_through_the_api
    assert all(re.fullmatch(r"[a-z-]+", name) for name in rows.NAMES)


@pytest.mark.parametrize(
    ("fill", "refusal", "harmless_version", "version"),
    [
        (policy("a", 'denied_parameters = {a = ["1"]}'), "parameter-values", "1.19.0", "2.0.1"),
        (policy("a", 'capabilities = ["read"]'), "sets capabilities twice", "1.19.0", "2.0.1"),
        (policy("a", "allowed_parameters = {b = [], b = []}"), "sets b twice", "1.19.0", "2.0.1"),
        (nested_rules, "list-rules", "2.0.3", "2.0.1"),
    ],
)
async def test_the_version_of_vault_decides(fill: Fill, refusal: str, harmless_version: str, version: str) -> None:
    old = await Snapshot.of(OPENBAO)
    fill(old)
    accepted = ["parameter-forms"]  # It depends on the version of OpenBao alone.
    assert (await old.convert(VAULT, accepted, harmless_version))[0].refusals == []
    assert refusal in (await old.convert(VAULT, accepted, version))[0].refusals[0]


@pytest.mark.parametrize(("version", "note_count"), [("2.7.4", 0), ("2.8.0", 1), ("", 0)])
async def test_a_target_that_is_newer_than_the_table_gets_one_note(version: str, note_count: int) -> None:
    report = (await (await Snapshot.of(HOLDFAST)).convert(OPENBAO, version=version))[0]
    assert (report.refusals, sum("after OpenBao 2.7.4" in note for note in report.notes)) == ([], note_count)


async def test_the_roles_of_a_copied_mount_are_checked() -> None:
    report = await reported(pki({"role/r": {"allowed_domains_template": True}}), OPENBAO, VAULT)
    assert outcome(report, "role-templates", "m/roles/r") == "consent"


async def test_a_template_for_metadata_needs_consent_for_vault() -> None:
    report = await reported(policy("secret/{{identity.entity.metadata.team}}"), HOLDFAST, VAULT)
    assert report.left_behind["template-values"].endswith("affected: p.")


@pytest.mark.parametrize("source", [HOLDFAST, OPENBAO], ids=lambda product: product.name)
async def test_rows_for_only_vault_apply_to_both_other_products(source: Product) -> None:
    assert outcome(await reported(metadata_cas, source, VAULT), "metadata-cas", "m/") == "consent"


async def test_rows_for_both_products_do_not_apply_between_them() -> None:
    report = await reported(token_role(token_no_default_policy=True, bound_cidrs=NETWORKS), OPENBAO, VAULT)
    assert (report.left_behind, report.changed_settings, report.moves["token_roles"]) == ({}, [], 1)


@pytest.mark.parametrize(
    ("fill", "source", "target", "path", "field", "value"),
    [
        (jwt(DISCOVERY), HOLDFAST, VAULT, CONFIG, "bound_issuer", URL),
        (kubernetes(disable_iss_validation=False), HOLDFAST, OPENBAO, CONFIG, "issuer", "kubernetes/serviceaccount"),
        (kubernetes(disable_iss_validation=False), VAULT, HOLDFAST, CONFIG, "disable_iss_validation", True),
        (approle(token_strictly_bind_ip=True), OPENBAO, HOLDFAST, ROLE, "token_strictly_bind_ip", False),
        (token_role(token_no_default_policy=True), VAULT, HOLDFAST, TOKEN_ROLE, "token_no_default_policy", False),
    ],
)
async def test_a_setting_that_keeps_the_behaviour_is_stored(
    fill: Fill, source: Product, target: Product, path: str, field: str, value: object
) -> None:
    old = await Snapshot.of(source)
    before = set(old.values)
    fill(old)
    [key] = [key for key in set(old.values) - before if key.endswith(path.split("/", 2)[2])]
    report, archive = await old.convert(target, ["alias-case"])
    assert [name for changed_path, name in report.changed_settings if changed_path == path] == [field]
    assert (await Snapshot.read(target, archive)).get(key)[field] == value


async def test_the_report_names_every_object_and_consent_moves_them_unchanged() -> None:
    old, keys = await Snapshot.of(OPENBAO), [f"{records.ROLE_PREFIX}r{at}" for at in range(30)]
    for key in keys:
        old.put(key, {"token_bound_cidrs": NETWORKS})
    text = (await old.convert(HOLDFAST))[0].left_behind["root-role-networks"]
    assert len(set(re.findall(r"auth/token/roles/r\d+", text))) == len(keys)
    new = await old.converted(HOLDFAST, ["root-role-networks"])
    assert all(new.get(key)["token_bound_cidrs"] == NETWORKS for key in keys)


@pytest.mark.parametrize("token_type", [1, 2])
async def test_a_role_keeps_its_token_type(token_type: int) -> None:
    old = await Snapshot.of(OPENBAO)
    token_role(token_type=token_type)(old)
    new = await old.converted(HOLDFAST)
    assert new.get(records.ROLE_PREFIX + "r")["token_type"] == token_type


async def test_a_role_that_does_not_move_needs_no_consent() -> None:
    report = await reported(jwt(DISCOVERY, bound_claims={"a": 1}, bound_future="x"), OPENBAO, HOLDFAST)
    assert (report.left_behind, [name for _, name, _ in report.log_in_again]) == ({}, [ROLE])


async def test_a_policy_keeps_its_setting_for_slashes_between_openbao_and_holdfast() -> None:
    key, text = "sys/policy/project", 'path "secret/{{identity.entity.name}}/*" { capabilities = ["read"] }'
    source = await Snapshot.of(OPENBAO)
    source.put(key, {"Raw": text, "AllowSlashesInIdentityTemplates": True})
    own = await source.converted(HOLDFAST)
    assert Policy.from_bytes("project", own.plain(key)).allows_slashes
    assert (await own.converted(OPENBAO)).get(key)["AllowSlashesInIdentityTemplates"]
    own.put(key, source.get(key))  # As version 0.3.0 converted it, without applying the setting.
    assert not Policy.from_bytes("project", own.plain(key)).allows_slashes
    assert not (await own.converted(OPENBAO)).get(key)["AllowSlashesInIdentityTemplates"]
