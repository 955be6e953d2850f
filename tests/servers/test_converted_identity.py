# SPDX-License-Identifier: GPL-3.0-or-later
"""Unusual identities, logins and templated policies in a move, with holdfast and BAO_BIN."""

from __future__ import annotations

import itertools
import json
import pathlib
import re
import shutil
import typing as t

import pytest
from framework import kubernetes_api
from framework.products import HAS_LDAP, LIVE
from framework.single_server import HOLDFAST, Api, SingleServer
from test_converter import accept_all, convert, saved
from test_migration_proof import (
    JWT_ROLE,
    KUBERNETES_ROLE,
    RUN,
    VALUE,
    Json,
    call,
    certificate,
    differences,
    enable_jwt,
    jwt_login,
    migration_canaries,
    migration_check,
    pair,
    product,
    proof,
    restore,
    run_module,
    started,
)

from tools.local_cluster import free_base

live, gate = pytest.mark.live, pytest.mark.gate
RAW = {"raw_storage_endpoint": True}
# Templates, and their values for the entity that `templated_policies` stores.
METADATA = {"plain": "a", "empty": "", "slash": "a/b", "star": "*", "plus": "a+b"}
TEMPLATES = {
    **{name: (f"identity.entity.metadata.{name}", value) for name, value in METADATA.items()},
    "group": ("identity.groups.names.team.name", "team"),
    "dotted": ("identity.groups.names.a.team.name", "a.team"),
}


def read(server: Api, path: str) -> Json:
    return dict(call(server, path, method="GET")["data"])


def create(server: Api, kind: str, **body: object) -> str:
    return str(call(server, f"identity/{kind}", body)["data"]["id"])


def enable(server: Api, mount: str, kind: str, **more: object) -> str:
    """Enable an auth method, and return its accessor."""
    call(server, f"sys/auth/{mount}", {"type": kind, **more})
    return str(read(server, "sys/auth")[f"{mount}/"]["accessor"])


def enable_staying(server: Api) -> str:
    """Enable an auth method that cannot move to holdfast, and return its accessor."""
    if HAS_LDAP:
        return enable(server, "staying", "ldap")
    accessor = enable(server, "staying", "jwt")
    call(server, "auth/staying/cel/role/r", {"cel_program": {"expression": "false"}})
    return accessor


def log_in(server: Api, name: str) -> Json:
    return dict(call(server, f"auth/local/login/{name}", {"password": VALUE})["auth"])


def new_user(server: Api, name: str, **settings: object) -> Json:
    """Create a user in the auth method local/, and log in."""
    call(server, f"auth/local/users/{name}", {"password": VALUE, **settings})
    return log_in(server, name)


def reads(server: Api, auth: Json) -> bool:
    """Return whether a token may read the list of mounts, which the policy app grants."""
    return Api(server.url, auth["client_token"]).request("GET", "sys/mounts").ok


def write_policy(server: Api, name: str, rules: dict[str, str], **more: object) -> None:
    text = "\n".join(f'path "{path}" {{ capabilities = ["{capability}"] }}' for path, capability in rules.items())
    call(server, f"sys/policies/acl/{name}", {"policy": text, **more})


def move(old: SingleServer, new: SingleServer, *tokens: str, accepted: t.Sequence[str] = ()) -> Json:
    """Convert and restore a snapshot, check that the proof finds no difference, and return the report."""
    proof(old, "recorded", old.home / "inventory")
    path, keys = saved(old)
    path, report = accept_all(path, product(new.program), {**keys, "tokens": tokens})
    restore(new, old, path.read_bytes())
    assert differences(new, old.home / "inventory", {**report, "accepted": list(accepted)}) == {}
    return report


def dry_run(server: SingleServer, to: str) -> Json:
    path, keys = saved(server)
    return dict(json.loads(convert(path, to, keys, "--dry-run").stdout))


def dropped(report: Json) -> set[str]:
    return {item["name"] for item in report["log_in_again"]}


@pytest.fixture
def inward(tmp_path: pathlib.Path) -> t.Iterator[tuple[SingleServer, SingleServer]]:
    """Provide an OpenBao or Vault with the policy app and a local userpass mount, and an empty holdfast."""
    with SingleServer(LIVE, tmp_path / "old", settings=RAW) as old, started(HOLDFAST, tmp_path / "new") as new:
        write_policy(old, "app", {"sys/mounts": "read"})
        enable(old, "local", "userpass", local=True)
        yield old, new


@live
def test_local_aliases_and_the_tokens_of_unusual_entities_move_in(inward: tuple[SingleServer, SingleServer]) -> None:
    old, new = inward
    users = {name: new_user(old, name) for name in ("plain", "merged", "disabled", "deleted", "limited")}
    for auth in users.values():
        call(old, f"identity/entity/id/{auth['entity_id']}", {"policies": ["app"]})
    kept = create(old, "entity", name="kept", policies=["app"])
    call(old, "identity/entity/merge", {"from_entity_ids": [users["merged"]["entity_id"]], "to_entity_id": kept})
    create(old, "entity-alias", name="stays", mount_accessor=enable_staying(old), canonical_id=kept)
    call(old, f"identity/entity/id/{users['disabled']['entity_id']}", {"disabled": True})
    call(old, f"identity/entity/id/{users['deleted']['entity_id']}", method="DELETE")
    for name in read(old, "sys/raw/sys/token/id/?list=true")["keys"]:  # The API sets this only in batch tokens.
        stored = json.loads(read(old, f"sys/raw/sys/token/id/{name}")["value"])
        if stored["accessor"] == users["limited"]["accessor"]:
            call(old, f"sys/raw/sys/token/id/{name}", {"value": json.dumps({**stored, "no_identity_policies": True})})

    assert dropped(move(old, new)) == {users[name]["accessor"] for name in ("deleted", "limited")}
    for server in (old, new):
        assert [name for name, auth in users.items() if reads(server, auth)] == ["plain", "merged"]
        assert [log_in(server, name)["entity_id"] for name in ("plain", "merged")] == [
            users["plain"]["entity_id"],
            kept,
        ]
        assert server.request("POST", "auth/local/login/disabled", {"password": VALUE}).status_code == 403


@live
@gate
def test_an_external_group_without_an_alias_loses_its_members(inward: tuple[SingleServer, SingleServer]) -> None:
    old, new = inward
    accessor, group = enable_jwt(old), create(old, "group", name="builders", type="external", policies=["app"])
    alias = create(old, "group-alias", name="builders", mount_accessor=accessor, canonical_id=group)
    member, other = jwt_login(old), new_user(old, "other")
    call(old, f"identity/group-alias/id/{alias}", method="DELETE")
    assert reads(old, member)
    report = move(old, new)
    assert [reads(server, jwt_login(server)) for server in (old, new)] == [False, False]
    assert dropped(report) == {member["accessor"]}
    call(new, "auth/token/lookup", {"token": other["client_token"]})


@live
@gate
def test_the_report_names_external_groups_that_no_login_will_update(inward: tuple[SingleServer, SingleServer]) -> None:
    old, _new = inward
    for name, accessor in (("updated", enable_jwt(old)), ("frozen", enable_staying(old))):
        create(
            old,
            "group-alias",
            name=name,
            mount_accessor=accessor,
            canonical_id=create(old, "group", name=name, type="external"),
        )
    assert [note.rpartition(": ")[2] for note in dry_run(old, "holdfast")["notes"] if "external groups" in note] == [
        "frozen."
    ]


@live
@gate
def test_mfa_for_all_users_does_not_fail_the_proof(inward: tuple[SingleServer, SingleServer]) -> None:
    old, new = inward
    method = call(old, "identity/mfa/method/totp", {"issuer": "test"})["data"]["method_id"]
    call(old, "identity/mfa/login-enforcement/all", {"mfa_method_ids": [method], "auth_method_types": ["userpass"]})
    name = run_module(migration_canaries.main, old.options(run_id=RUN))["name"]
    report = move(old, new)
    assert dropped(report) == {f"auth/{name}-userpass/users/canary"}
    assert proof(new, "compared", old.home / "inventory", report=report)["counts"]["canary"] == 2
    assert differences(old, old.home / "inventory", None) == {}  # As in a target that has MFA.
    call(old, f"auth/{name}-userpass/users/canary/password", {"password": "other"})
    assert "cannot log in" in differences(old, old.home / "inventory", None)["user"]


@live
@gate
@pytest.mark.parametrize("key", ["future/rule", "packer/future/buckets/1"])
def test_an_unknown_record_of_the_identity_store_needs_consent(
    inward: tuple[SingleServer, SingleServer], key: str
) -> None:
    old, _new = inward
    call(old, f"sys/raw/logical/{read(old, 'sys/mounts')['identity/']['uuid']}/{key}", {"value": "{}"})
    assert f"leave behind unknown-identity-{key.partition('/')[0]};" in dry_run(old, "holdfast")["refusals"][0]


@live
@gate
def test_roles_move_unless_holdfast_would_not_enforce_them(inward: tuple[SingleServer, SingleServer]) -> None:
    old, new = inward
    is_vault, browser = product(LIVE) == "vault", {"role_type": "oidc", "allowed_redirect_uris": "http://127.0.0.1/x"}
    enable_jwt(old)
    enable(old, "kubernetes", "kubernetes")
    moving = {
        "jwt/role/claims": {
            "bound_claims": {"a": [1, True, "x"], "/b/c": "y"},
            "claim_mappings": {"a": "b"},
            "clock_skew_leeway": -1,
        },
        "jwt/role/older": {"policies": "app", "ttl": "1h", "num_uses": 3, "bound_cidrs": "127.0.0.1", "period": "1h"},
        "jwt/role/browser": {**browser, "max_age": 60, "oidc_scopes": "a,b", "verbose_oidc_logging": True},
        "kubernetes/role/named": {
            "alias_name_source": "serviceaccount_name",
            "bound_cidrs": "127.0.0.1/32",
            "num_uses": 2,
        },
    }
    only_openbao = {
        "jwt/role/direct": {**browser, "callback_mode": "direct"},
        "jwt/role/templated": {"token_policies_template_claims": True},
        "jwt/role/metadata": {"oauth2_metadata": "id_token"},
    }
    staying = {"kubernetes/role/selector": {"bound_service_account_namespace_selector": '{"matchLabels": {"a": "b"}}'}}
    staying.update({} if is_vault else only_openbao)
    for path, body in {**moving, **staying}.items():
        call(old, f"auth/{path}", {**(JWT_ROLE if path.startswith("jwt") else KUBERNETES_ROLE), **body})
    if is_vault:
        call(old, "sys/activation-flags/force-identity-deduplication/activate", {})
    assert dropped(move(old, new)) == {f"auth/{path}" for path in staying}


@gate
def test_a_deny_rule_that_needs_alias_metadata_stops_the_login(tmp_path: pathlib.Path) -> None:
    with pair("vault", "holdfast", tmp_path) as (old, new):
        template = f"{{{{identity.entity.aliases.{enable(old, 'local', 'userpass')}.custom_metadata.banned}}}}"
        write_policy(old, "app", {"sys/*": "read", f"sys/{template}": "deny"})
        call(old, "auth/local/users/other", {"password": VALUE, "policies": "app", "alias_metadata": {"team": "a"}})
        accepted = ["agent-registry/", *(f"auth/local/users/{name}:alias_metadata" for name in ("other", "banned"))]
        assert run_module(migration_check.main, old.options(to="openbao", leave_behind=accepted))["refusals"] == []
        call(
            old,
            "auth/local/users/banned",
            {"password": VALUE, "policies": "app", "alias_metadata": {"banned": "mounts"}},
        )
        assert dropped(move(old, new, accepted=["auth/local/users/other:alias_metadata"])) == {
            "auth/local/users/banned"
        }
        assert [reads(old, log_in(old, name)) for name in ("other", "banned")] == [True, False]
        refusals = run_module(migration_check.main, old.options(to="openbao", leave_behind=accepted))["refusals"]
        assert ["auth/local/users/banned" in refusal for refusal in refusals] == [True]


@live
@gate
def test_a_local_alias_moves_out_and_can_be_deleted(tmp_path: pathlib.Path) -> None:
    with started(HOLDFAST, tmp_path / "old") as old, started(LIVE, tmp_path / "new") as new:
        accessor = enable(old, "local", "userpass", local=True)
        entity, idle = new_user(old, "ann")["entity_id"], new_user(old, "idle")
        create(
            old, "entity-alias", name="shared", mount_accessor=enable(old, "shared", "userpass"), canonical_id=entity
        )
        call(old, f"identity/entity/id/{idle['entity_id']}", {"disabled": True})
        move(old, new, idle["client_token"])
        assert Api(new.url, idle["client_token"]).request("GET", "auth/token/lookup-self").status_code == 403
        aliases = {alias["name"]: alias for alias in read(new, f"identity/entity/id/{entity}")["aliases"]}
        assert log_in(new, "ann")["entity_id"] == entity
        call(
            new,
            "identity/entity-alias",
            {"name": "ann", "mount_accessor": accessor, "canonical_id": entity, "custom_metadata": {"a": "b"}},
        )
        call(new, f"identity/entity-alias/id/{aliases['ann']['id']}", method="DELETE")
        call(new, "sys/seal")
        new.unseal(old.shares())
        assert log_in(new, "ann")["entity_id"] != entity
        assert {name: alias["local"] for name, alias in aliases.items()} == {"ann": True, "shared": False}


def templated_policies(server: SingleServer) -> set[str]:
    """Store a policy that grants and one that denies for each template.

    Return the paths in them that one entity may read.
    """
    enable(server, "local", "userpass")
    paths = []
    for name, (template, value) in TEMPLATES.items():
        end = "" if value == "*" else "*"
        write_policy(server, f"grant-{name}", {f"grant-{name}/{{{{{template}}}}}{end}": "read"})
        rules = {
            "{{identity.entity.metadata.plain}}": "read",
            f"deny-{name}*": "read",
            f"deny-{name}/{{{{{template}}}}}{end}": "deny",
        }
        write_policy(server, f"deny-{name}", rules)
        paths += [f"{kind}-{name}/{rest}" for kind in ("grant", "deny") for rest in (value or "y", f"{value}x")]
    auth = new_user(server, "ann", policies=[path.partition("/")[0] for path in paths])
    call(server, f"identity/entity/id/{auth['entity_id']}", {"metadata": METADATA})
    for group in ("team", "a.team"):
        create(server, "group", name=group, member_entity_ids=[auth["entity_id"]])
    readable = set()
    for path in paths:  # In OpenBao, one unusable value fails all policies of a token. So each gets its own token.
        token = new_user(server, "ann", policies=[path.partition("/")[0]])["client_token"]
        response = server.request("POST", "sys/capabilities", {"token": token, "paths": [path]})
        assert response.ok or "forbidden value" in response.text, response.text
        if response.ok and "read" in response.json()["data"][path]:
            readable.add(path)
    new_user(server, "ann", policies=[path.partition("/")[0] for path in paths])
    return readable


def refused_policies(report: Json) -> set[str]:
    return set(re.findall(r"policy ((?:grant|deny)-\w+)", " ".join(report["refusals"])))


@pytest.mark.parametrize(
    "products", [pytest.param("holdfast-live", marks=live), pytest.param("vault-openbao", marks=gate)]
)
def test_a_template_that_would_give_an_entity_more_is_refused(products: str, tmp_path: pathlib.Path) -> None:
    """The servers themselves show which policies grant more in the other product."""
    first, second = products.replace("live", product(LIVE)).split("-")
    with pair(first, second, tmp_path) as servers:
        for (old, before), (new, after) in itertools.permutations(
            [(server, templated_policies(server)) for server in servers]
        ):
            to = product(new.program)
            converts = (product(old.program), to) != ("vault", "openbao")
            report = dry_run(old, to) if converts else run_module(migration_check.main, old.options(to=to))
            refused = refused_policies(report)
            gained = {path.partition("/")[0] for path in after - before} - {
                "grant-plus"
            }  # With the value a+b, that rule still names only the entity's own path.
            by_version = {"grant-star", "deny-star", "deny-plus"} if "vault" in (first, second) else set()
            failing = {"deny-slash", "deny-star", "deny-plus"}  # In OpenBao, these fail their tokens.
            if to == "openbao":
                by_version |= failing
            elif product(old.program) == "openbao":  # Such a token works again, which needs consent.
                [consent] = [entry["what"] for entry in report["left_behind"] if entry["name"] == "template-values"]
                assert all(name in consent for name in failing)
                by_version |= gained & failing
                gained -= failing
            assert gained or not converts
            assert gained <= refused <= gained | by_version, to


@gate
def test_openbao_keeps_a_policy_whose_templates_only_deny(tmp_path: pathlib.Path) -> None:
    with pair("holdfast", "openbao", tmp_path) as (old, new):
        enable(old, "local", "userpass")
        write_policy(old, "app", {"sys/*": "read", "sys/{{identity.entity.metadata.banned}}": "deny"})
        auth = new_user(old, "ann", policies="app")
        call(old, f"identity/entity/id/{auth['entity_id']}", {"metadata": {"banned": "policies/acl/app"}})
        move(old, new, auth["client_token"])
        for server in (old, new):
            client = Api(server.url, auth["client_token"])
            assert [client.request("GET", f"sys/policies/acl/{name}").status_code for name in ("default", "app")] == [
                200,
                403,
            ]


@gate
def test_openbao_keeps_a_role_that_binds_the_address(tmp_path: pathlib.Path) -> None:
    with pair("holdfast", "openbao", tmp_path) as (old, new):
        enable_jwt(old)
        enable(old, "approle", "approle")
        call(old, "auth/jwt/role/r", {**JWT_ROLE, "token_strictly_bind_ip": True})
        call(old, "auth/approle/role/r", {"token_strictly_bind_ip": True})
        assert dropped(move(old, new)) == {"auth/approle/role/r"}
        assert call(new, "auth/token/lookup", {"token": jwt_login(new)["client_token"]})["data"]["bound_cidrs"] == [
            "127.0.0.1"
        ]


@pytest.mark.slow
def test_the_report_names_settings_with_which_logins_would_change(tmp_path: pathlib.Path) -> None:
    with started(HOLDFAST, tmp_path) as server:
        settings = {
            "no-ca": {"kubernetes_host": server.url},
            "no-issuer": {
                "kubernetes_host": server.url,
                "kubernetes_ca_cert": certificate(),
                "disable_iss_validation": False,
            },
            "complete": {"kubernetes_host": server.url, "kubernetes_ca_cert": certificate()},
            "no-secret": {"oidc_discovery_url": server.url, "oidc_client_id": "a", "skip_jwks_validation": True},
        }
        for mount, config in settings.items():
            enable(server, mount, "kubernetes" if "kubernetes_host" in config else "oidc")
            call(server, f"auth/{mount}/config", config)
        report = dry_run(server, "openbao")
    assert {item["name"]: item["what"].rpartition(" ")[2] for item in report["left_behind"]} == {
        "kubernetes-ca": "auth/no-ca/config.",
        "oidc-client-secret": "auth/no-secret/config.",
    }
    sensitive = [{"name": f"auth/{mount}/", "field": "case_sensitive_alias"} for mount in settings]
    assert all(setting in report["changed_settings"] for setting in sensitive)
    assert [setting for setting in report["changed_settings"] if setting not in sensitive] == [
        {"name": "auth/no-issuer/config", "field": "issuer"},
        {"name": "auth/no-secret/config", "field": "bound_issuer"},
    ]


@live
@gate
@pytest.mark.skipif(
    not (shutil.which("micromamba") or shutil.which("conda")), reason="there is no conda to install Kubernetes"
)
@pytest.mark.parametrize("direction", ["in", "out"])
def test_a_pod_logs_in_and_renews_after_a_move(direction: str, tmp_path: pathlib.Path) -> None:
    source, target = (LIVE, HOLDFAST) if direction == "in" else (HOLDFAST, LIVE)
    accounts = "/api/v1/namespaces/shop/serviceaccounts"
    with started(source, tmp_path / "old") as old, started(target, tmp_path / "new") as new:
        base = free_base()
        with kubernetes_api.running(tmp_path, range(base, base + 3)) as api:

            def token(account: str, *audiences: str) -> str:
                return str(
                    api.call("POST", f"{accounts}/{account}/token", {"spec": {"audiences": audiences}})["status"][
                        "token"
                    ]
                )

            def pod_login(server: Api, role: str) -> Json:
                return dict(call(server, "auth/kubernetes/login", {"role": role, "jwt": token("web", "ci")})["auth"])

            api.call("POST", "/api/v1/namespaces", {"metadata": {"name": "shop"}})
            for name in ("web", "reviewer"):
                api.call("POST", accounts, {"metadata": {"name": name}})
            binding = {
                "metadata": {"name": "reviewer"},
                "roleRef": {"kind": "ClusterRole", "name": "system:auth-delegator"},
                "subjects": [{"kind": "ServiceAccount", "name": "reviewer", "namespace": "shop"}],
            }
            api.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding)
            enable(old, "kubernetes", "kubernetes")
            config = {
                "kubernetes_host": api.url,
                "kubernetes_ca_cert": api.ca.read_text(),
                "token_reviewer_jwt": token("reviewer"),
            }
            call(old, "auth/kubernetes/config", {**config, "disable_local_ca_jwt": True})
            write_policy(old, "app", {"sys/mounts": "read"})
            role = {
                "bound_service_account_names": "web",
                "bound_service_account_namespaces": "sh*",
                "audience": "ci",
                "ttl": "1h",
            }
            binds = product(LIVE) == "openbao"
            logins = {}
            for name in ("serviceaccount_uid", "serviceaccount_name"):
                call(
                    old,
                    f"auth/kubernetes/role/{name}",
                    {**role, "alias_name_source": name, "token_strictly_bind_ip": binds},
                )
                logins[name] = pod_login(old, name)
                call(old, f"identity/entity/id/{logins[name]['entity_id']}", {"policies": ["app"]})

            assert dropped(move(old, new, *(auth["client_token"] for auth in logins.values()))) == set()
            for name, auth in logins.items():
                client, again = Api(new.url, auth["client_token"]), pod_login(new, name)
                if direction == "out" and binds:  # OpenBao needs the login's JWT, which holdfast has not stored.
                    assert not client.request("POST", "auth/token/renew-self", {}).ok
                    client = Api(new.url, again["client_token"])
                assert call(client, "auth/token/renew-self", {"increment": "2h"})["auth"]["lease_duration"] == 7200
                assert (again["entity_id"], reads(new, again), reads(new, auth)) == (auth["entity_id"], True, True)
                assert (
                    bool(read(Api(new.url, again["client_token"]), "auth/token/lookup-self").get("bound_cidrs"))
                    == binds
                )
                for other in (token("web"), token("reviewer", "ci")):
                    assert new.request("POST", "auth/kubernetes/login", {"role": name, "jwt": other}).status_code == 403
                call(new, f"auth/kubernetes/role/{name}", method="DELETE")
                assert "does not exist during renewal" in client.request("POST", "auth/token/renew-self", {}).text
