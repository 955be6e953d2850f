# SPDX-License-Identifier: GPL-3.0-or-later
"""Configuration as code on real servers: holdfast, and the OpenBao or Vault that BAO_BIN names."""

from __future__ import annotations

import json
import pathlib
import re
import typing as t

import pytest
import yaml
from framework import ROOT, configurations
from framework.configurations import PASSWORD, RULES, absent, apply, entry, exists, login, settles
from framework.products import LIVE
from framework.single_server import Api, SingleServer

from ansible_collections.holdfast.raft.plugins.modules import api_objects
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed

server = configurations.server


def test_every_spelling_settles(server: SingleServer) -> None:
    lockout = {"lockout_threshold": "7", "lockout_duration": "5m", "lockout_counter_reset_duration": "6m"}
    settles(
        server,
        entry(
            "auth/roles/role/Web",
            token_ttl="20m",
            token_max_ttl="1d",
            secret_id_num_uses="5",
            bind_secret_id="true",
            role_id="web-id",
        ),
        entry(
            "auth/roles/role/net",
            token_bound_cidrs=["10.0.0.1/32"],
            secret_id_bound_cidrs="10.0.0.1/32",
            token_policies="b, A",
        ),
        entry("auth/roles/role/old", policies=["web"], period="1h", token_bound_cidrs=[]),
        entry(
            "auth/token/roles/Job",
            allowed_policies="b, A",
            orphan=True,
            token_period="720h",
            token_bound_cidrs=["10.0.0.1/32"],
        ),
        entry("/v1/sys/policy/Spelt", policy={"path": {"a": {"capabilities": ["read"]}}}),
        entry("spelt/config", delete_version_after="720h", max_versions="3"),
        entry("spelt/metadata/a b", custom_metadata={"owner": "web"}, delete_version_after=20),
        entry(
            "sys/mounts/spelt", type="kv", options={"version": 2}, description="one", config={"default_lease_ttl": 0}
        ),
        entry("sys/mounts/plain/deep", type="kv", options={"version": 1}),
        entry("sys/auth/roles", type="approle", config={"max_lease_ttl": "48h", "user_lockout_config": lockout}),
        entry("sys/auth/token/tune", default_lease_ttl="700h"),
    )
    assert server.request("GET", "auth/roles/role/web/role-id").json()["data"]["role_id"] == "web-id"


def test_a_mount_is_tuned_but_never_replaced(server: SingleServer) -> None:
    settles(
        server,
        entry("sys/mounts/tuned", type="kv-v2", config={"max_lease_ttl": "2h"}),
        entry("tuned/data/a", data={"v": "kept"}),
    )
    tuned = settles(server, entry("sys/mounts/tuned", type="kv", description="new", config={"max_lease_ttl": 0}))
    assert "config.max_lease_ttl: 7200" in tuned["diff"][0]["before"]
    for data, message in (
        ({"type": "pki"}, "has type kv, not pki"),
        ({"type": "kv-v1"}, "version 2, not 1"),
        ({"local": True}, "local"),
    ):
        with pytest.raises(ModuleFailed, match=message):
            apply(server, entry("sys/policies/acl/never", policy=RULES), entry("sys/mounts/tuned", **data))
    with pytest.raises(ModuleFailed, match="holdfast_confirm"):
        apply(server, entry("sys/policies/acl/never", policy=RULES), absent("sys/mounts/tuned"))
    assert exists(server, "tuned/data/a")
    assert not exists(server, "sys/policies/acl/never")
    assert settles(server, absent("sys/mounts/tuned"), absent("tuned/data/a"), allow_unmount=True)["deleted"] == [
        "sys/mounts/tuned"
    ]


def test_a_new_mount_may_have_a_separate_tune_entry(server: SingleServer) -> None:
    mount = entry("sys/mounts/split", type="kv", config={"default_lease_ttl": None})
    settles(server, mount, entry("sys/mounts/split/tune", max_lease_ttl="1h"))
    assert server.request("GET", "sys/mounts/split/tune").json()["data"]["max_lease_ttl"] == 3600


def test_a_policy_may_start_with_a_byte_order_mark(server: SingleServer) -> None:
    settles(server, entry("sys/policies/acl/notepad", policy="\ufeff" + RULES.replace("\n", "\r\n")))


def test_a_key_that_is_no_longer_declared_leaves_its_secret(server: SingleServer) -> None:
    settles(server, entry("sys/mounts/keys", type="kv-v2"), entry("keys/data/a", data={"old": "1", "new": "2"}))
    assert not apply(server, {"path": "keys/data/a", "create_only": {"data": {"new": "3"}}})["changed"]
    settles(server, entry("keys/data/a", data={"new": "2"}))
    assert server.request("GET", "keys/data/a").json()["data"]["data"] == {"new": "2"}


def test_entities_and_groups_are_declared_by_name(server: SingleServer) -> None:
    (block,) = re.findall(r"(?ms)^```yaml\n(.*?)^```", (ROOT / "docs/use/identity.md").read_text())
    example = yaml.safe_load(
        block.replace("userpass: ann", "people: ann").replace("sys/auth/userpass", "sys/auth/people")
    )["holdfast_config"]

    def read(path: str) -> t.Any:
        return server.request("GET", f"identity/{path}").json()["data"]

    def policies() -> list[str]:
        return sorted(
            Api(server.url, login(server, "people", PASSWORD))
            .request("GET", "auth/token/lookup-self")
            .json()["data"]
            .get("identity_policies", ())
        )

    settles(server, example[0], entry("auth/people/users/ann", {"password": PASSWORD}))
    assert policies() == []  # This login creates another entity, which has the alias.
    settles(server, *example)
    assert policies() == ["on-call"]
    web = read("group/name/web")
    assert (web["alias"]["mount_path"], web["alias"]["name"]) == ("auth/oidc/", "web-team")
    assert read("group/name/on-call")["member_group_ids"] == [web["id"]]
    alias = "web-team" if server.read("sys/auth")["oidc/"]["config"].get("case_sensitive_alias") else "Web-Team"
    spelt = entry("identity/group/name/WEB", type="external", aliases={"auth/oidc/": alias})
    assert not apply(server, *example[:3], spelt, entry("identity/group/name/on-call", member_entities=["ANN"]))[
        "changed"
    ]

    settles(server, absent("sys/auth/oidc"), allow_unmount=True)
    assert len(settles(server, *example)["written"]) == 3  # The aliases follow the new accessor.
    changed = settles(
        server,
        entry("identity/entity/name/ann", aliases={"people": "ann"}),
        entry("identity/group/name/shop", type="external", aliases={"oidc": "web-team"}),
        entry("identity/group/name/on-call", member_entities=[], member_groups=["shop"]),
        prune=["identity/group/name"],
    )
    assert 'member_groups: ["web"]' in changed["diff"][2]["before"]
    assert (changed["deleted"], policies()) == (["identity/group/name/web"], [])
    assert [alias["name"] for alias in read("entity/name/ann")["aliases"]] == ["ann"]
    assert read("group/name/shop")["alias"]["name"] == "web-team"


@pytest.mark.parametrize(
    ("kind", "data", "message"),
    [
        ("entity", {"aliases": {"nowhere": "a"}}, "add an entry sys/auth/nowhere"),
        ("entity", {"aliases": {"token": "FIRST"}}, "have the same alias"),
        ("entity", {"aliases": ["a"]}, "one name, as text"),
        ("entity", {"member_entities": ["first"]}, "only an internal group"),
        ("group", {"aliases": {"token": "a"}}, "type: external"),
        ("group", {"type": "external", "alias": {"token": "a"}}, "did you mean aliases"),
        ("group", {"type": "external", "aliases": {"token": "a", "other": "a"}}, "only one alias"),
        ("group", {"member_entities": ["nobody"]}, "identity/entity/name/nobody, which must exist"),
        ("group", {"member_groups": ["bad"]}, "an earlier entry"),
        ("group", {"member_entities": "first"}, "a list of names"),
        ("group", {"member_entities": [], "member_entity_ids": []}, "by name or by ID"),
    ],
)
def test_a_wrong_alias_or_member_is_refused_first(
    server: SingleServer, kind: str, data: dict[str, t.Any], message: str
) -> None:
    with pytest.raises(ModuleFailed, match=message):
        apply(
            server,
            entry("identity/entity/name/first", aliases={"token": "first"}),
            entry(f"identity/{kind}/name/bad", **data),
        )
    assert not exists(server, "identity/entity/name/first")


def test_a_kv_mount_is_upgraded(server: SingleServer) -> None:
    settles(server, entry("sys/mounts/grown", type="kv"), entry("grown/a", v="kept"))
    with pytest.raises(ModuleFailed, match="cannot be pruned in the run that upgrades"):
        apply(server, entry("sys/mounts/grown", type="kv-v2"), prune=["grown/metadata"], check=True)
    settles(server, entry("sys/mounts/grown", type="kv-v2"), entry("grown/data/b", data={"v": "new"}))
    assert server.request("GET", "grown/data/a").json()["data"]["data"] == {"v": "kept"}


def test_write_only_values_are_hidden_and_sent_again_on_request(server: SingleServer) -> None:
    mount = entry("sys/auth/people", type="userpass")
    result = settles(server, mount, entry("auth/people/users/ann", {"password": PASSWORD}, token_ttl="1h"))
    assert PASSWORD not in json.dumps(result)
    changed = entry("auth/people/users/ann", {"password": "another-password"}, token_ttl="1h")
    settles(server, mount, changed)
    server.call("auth/people/users/ann/password", password=PASSWORD)
    assert apply(server, mount, changed, resend_write_only=True)["written"] == ["auth/people/users/ann"]
    assert login(server, "people", "another-password")
    with pytest.raises(ModuleFailed, match=r"has no field pasword; did you mean password\?"):
        apply(server, entry("auth/people/users/ann", {"pasword": PASSWORD}, token_ttl="2h"))
    with pytest.raises(ModuleFailed, match="has no field pass; check its spelling"):
        apply(server, entry("auth/people/users/ann", {"pass": PASSWORD}), resend_write_only=True)


def test_kv_secrets_are_compared_exactly_and_never_shown(server: SingleServer) -> None:
    mounts = (entry("sys/mounts/one", type="kv"), entry("sys/mounts/two", type="kv-v2"))
    for value in ("1200s", "20m"):
        result = settles(
            server,
            *mounts,
            entry("one/a", password=value),
            {**entry("two/data/a", data={"v": value}), "create_only": {"data": {"k": "x9"}}},
        )
        assert not re.search("1200s|20m|x9", json.dumps(result))
    assert server.request("GET", "two/data/a").json()["data"]["data"] == {"v": "20m", "k": "x9"}


def test_an_ignored_field_fails_the_run_before_anything_is_deleted(server: SingleServer) -> None:
    mount = entry("sys/auth/typed", type="approle")
    with pytest.raises(ModuleFailed, match=r"has no field token_tll; did you mean token_ttl\?"):
        apply(server, mount, entry("auth/typed/role/web", token_tll="20m"))
    assert not exists(server, "auth/typed/role/web")
    apply(server, entry("auth/typed/role/other", token_ttl=5))
    with pytest.raises(ModuleFailed, match="role/web has no field lifetime; check its spelling") as failure:
        apply(server, entry("auth/typed/role/web", lifetime="20m"), prune=["auth/typed/role"])
    assert failure.value.result["written"] == ["auth/typed/role/web"]
    assert exists(server, "auth/typed/role/other")
    with pytest.raises(ModuleFailed, match=r"did you mean config\.max_lease_ttl"):
        apply(server, entry("sys/auth/typed", type="approle", config={"max_lease_tll": "1h"}))


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        (entry("auth/known/role/web/secret-id"), "it is an action"),
        (entry("auth/known/role/web", token_tll=5), "did you mean token_ttl"),
        (entry("auth/known/rolls/web", token_ttl=5), "the server has no path"),
        (entry("auth/unknown/role/web", token_ttl=5), "no mount"),
        (entry("known/web", v="x"), "the secret's path is known/data/web"),
        (entry("known/data/web", v="x"), "one level deeper"),
        (entry("sys/mounts/new"), "has no type"),
        (entry("sys/mounts/new", type="kv", max_lease_ttl="1h"), "belong in config"),
        (entry("sys/mounts/new", type="kv", options={"verison": 2}), "did you mean version"),
        (entry("sys/policies/acl/NEVER", policy=RULES), "not case-sensitive"),
    ],
)
def test_bad_input_changes_nothing(server: SingleServer, wrong: object, message: str) -> None:
    apply(
        server,
        entry("sys/auth/known", type="approle"),
        entry("sys/mounts/known", type="kv-v2"),
        entry("auth/known/role/web", token_ttl=5),
    )
    with pytest.raises(ModuleFailed, match=message):
        apply(server, entry("sys/policies/acl/never", policy=RULES), wrong)
    assert not exists(server, "sys/policies/acl/never")


def test_pruning_deletes_only_what_is_undeclared(server: SingleServer) -> None:
    mounts = (entry("sys/auth/pruned", type="approle"), entry("sys/mounts/pruned", type="kv-v2"))
    kept = (entry("auth/pruned/role/Web", token_ttl=5), entry("pruned/data/a/b", data={"v": 1}))
    others = (entry("auth/pruned/role/old", token_ttl=5), entry("pruned/data/a/B", data={"v": 1}))
    apply(server, *mounts, *kept, *others, entry("auth/pruned/role/holdfast-job", token_ttl=5))
    result = settles(server, *kept, prune=["auth/pruned/role", "pruned/metadata"])
    assert result["deleted"] == ["auth/pruned/role/old", "pruned/metadata/a/B"]
    assert exists(server, "pruned/data/a/b")
    for path, message in (
        ("auth/prune/role", "no mount serves it"),
        ("pruned/data", "lists its secrets below pruned/metadata"),
    ):
        with pytest.raises(ModuleFailed, match=message):
            apply(server, prune=[path])


def test_an_empty_list_under_its_older_name_removes_the_policies(server: SingleServer) -> None:
    settles(server, entry("sys/auth/older", type="approle"), entry("auth/older/role/web", token_policies=["admin"]))
    settles(server, entry("auth/older/role/web", policies=[]))
    assert not server.request("GET", "auth/older/role/web").json()["data"]["token_policies"]


def test_an_object_that_the_token_cannot_see_does_not_count_as_absent(
    server: SingleServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply(server, entry("sys/mounts/unseen", type="kv"), entry("unseen/a", v="1"))
    token = server.request("PUT", "auth/token/create", {"policies": ["default"]}).json()["auth"]["client_token"]
    for path in ("unseen/a", "sys/mounts/unseen"):
        with pytest.raises(ModuleFailed, match=f"cannot tell whether {path} exists"):
            apply(server, absent(path), token=token, allow_unmount=True)
    assert not apply(server, absent("sys/mounts/gone"), absent("gone/a"))["changed"]
    with pytest.raises(ModuleFailed, match="no mount serves unsen/a"):
        apply(server, absent("unsen/a"), check=True)


def test_a_limited_token_keeps_its_own_policy(server: SingleServer) -> None:
    rules = 'path "sys/policies/acl/*" { capabilities = ["create", "read", "update", "delete", "list"] }\n'
    rules += 'path "limited/*" { capabilities = ["read"] }'
    policies = (entry(f"sys/policies/acl/{name}", policy=rules) for name in ("admin", "stale", "holdfast-status"))
    apply(server, *policies, entry("sys/mounts/limited", type="kv"), entry("limited/a", v="1"))
    token = server.request("PUT", "auth/token/create", {"policies": ["admin"]}).json()["auth"]["client_token"]
    with pytest.raises(ModuleFailed, match="allows to update limited/a"):
        apply(server, entry("limited/a", v="2"), prune=["sys/policies/acl"], token=token)
    assert (
        "sys/policies/acl/stale"
        in settles(server, entry("limited/a", v="1"), prune=["sys/policies/acl"], token=token)["deleted"]
    )
    left = set(server.request("LIST", "sys/policies/acl").json()["data"]["keys"])
    assert left - {"default-ceiling"} == {"admin", "default", "holdfast-status", "root"}


if LIVE:

    @pytest.mark.live
    @pytest.mark.gate
    def test_engines_that_return_their_settings_elsewhere_settle(tmp_path: pathlib.Path) -> None:
        secret = {"password": PASSWORD, "verify_connection": False}
        url = "postgresql://{{username}}:{{password}}@127.0.0.1:1/app"
        with SingleServer(LIVE, tmp_path) as server:
            settles(
                server,
                entry("sys/mounts/transit", type="transit"),
                entry("sys/mounts/database", type="database"),
                entry("transit/keys/app", type="aes256-gcm96"),
                entry("transit/keys/app/config", auto_rotate_period="24h"),
                entry(
                    "database/config/app",
                    secret,
                    plugin_name="postgresql-database-plugin",
                    connection_url=url,
                    username="bao",
                ),
            )
            settles(server, entry("transit/keys/app/config", auto_rotate_period="48h", deletion_allowed=True))


def test_a_changed_setting_of_a_transit_key_names_its_path(server: SingleServer) -> None:
    settles(server, entry("sys/mounts/rotating", type="transit"), entry("rotating/keys/a", auto_rotate_period="24h"))
    with pytest.raises(ModuleFailed, match="declare it at rotating/keys/a/config"):
        apply(server, entry("rotating/keys/a", auto_rotate_period="48h"))


@pytest.mark.slow
def test_the_playbook_applies_the_example_of_the_manual(server: SingleServer) -> None:
    example = yaml.safe_load(re.findall(r"(?ms)^```yaml\n(.*?)^```", (ROOT / "docs/use/configure.md").read_text())[0])
    example["holdfast_config"].append(entry("apps/data/web", data={"v": "a-kv-value"}))
    (server.home / "web.hcl").write_text(RULES)
    variables = {**example, "vaulted_password_of_ann": PASSWORD}

    predicted = server.play("configure", "--check", "--diff", "-vvv", **variables)
    assert '+ path "apps/data/web" {' in predicted
    assert not exists(server, "sys/policies/acl/web")
    applied = server.play("configure", "--diff", "-vvv", **variables)
    assert "8 written" in applied
    assert not re.search(f"{PASSWORD}|a-kv-value", predicted + applied)
    assert Api(server.url, login(server, "userpass", PASSWORD)).request("GET", "apps/data/web").ok
    assert "changed=0" in server.play("configure", "-e", "holdfast_force=true", **variables)

    for unset in ({}, {"holdfast_config": ""}):
        refusal = server.play("configure", fails=True, holdfast_config_prune=["auth/userpass/users"], **unset)
        assert "would delete everything below auth/userpass/users" in refusal
    assert "it must be a list of entries" in server.play(
        "configure", "-e", '{"holdfast_config": {"path": "a"}}', fails=True
    )
    assert "1 deleted" in server.play(
        "configure", "-e", "holdfast_confirm=holdfast", holdfast_config=[absent("sys/mounts/apps")]
    )


def test_the_type_of_a_bound_claim_is_corrected(server: SingleServer) -> None:
    mount = entry("sys/auth/claims", type="jwt")
    for claims in (
        {"project": 22, "protected": True, "ref": [1]},
        {"project": "22", "protected": "true", "ref": ["1"]},
    ):
        settles(server, mount, entry("auth/claims/role/job", role_type="jwt", user_claim="sub", bound_claims=claims))
        assert server.request("GET", "auth/claims/role/job").json()["data"]["bound_claims"] == claims


def test_the_servers_warnings_are_shown(server: SingleServer, monkeypatch: pytest.MonkeyPatch) -> None:
    warnings: list[str] = []
    monkeypatch.setattr(api_objects.QuietModule, "warn", lambda _module, text: warnings.append(text))
    role = entry("auth/warns/role/long", token_max_ttl="10000h")
    apply(server, entry("sys/auth/warns", type="approle"), role)
    expected = server.request("PUT", role["path"], role["data"]).json()["warnings"]
    assert expected
    assert warnings == [f"auth/warns/role/long: {text}" for text in expected]


if LIVE:

    @pytest.mark.live
    @pytest.mark.parametrize("server", [LIVE], indirect=True)
    def test_the_built_in_objects_of_the_openid_provider_are_not_pruned(server: SingleServer) -> None:
        server.call("identity/oidc/key/extra", algorithm="ES256")
        folders = [f"identity/oidc/{name}" for name in ("key", "provider", "assignment")]
        assert apply(server, prune=folders)["deleted"] == ["identity/oidc/key/extra"]
