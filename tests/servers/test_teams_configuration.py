# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the configurations that teams have, and of their export, on holdfast and on BAO_BIN."""

from __future__ import annotations

import json
import pathlib
import re
import typing as t

import pytest
from ansible.parsing.dataloader import DataLoader
from framework import ROOT, configurations, used_vault
from framework.configurations import PASSWORD, RULES, absent, apply, entry, login, settles
from framework.products import LIVE, PRODUCTS
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.plugins.modules import config_export
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

server = configurations.server
warnings = configurations.warnings
Entries = list[dict[str, t.Any]]
NOWHERE = used_vault.NOWHERE
TEMPLATE = "{{identity.entity.aliases.JWT.name}}"
DATABASE = {"plugin_name": "postgresql-database-plugin", "verify_connection": False}
# Entries that a server does not return as they are written, by the table and type of their mount. Each has its path
# below the mount, its data, and a change of that data. All products have the first types.
SHARED: dict[str, list[tuple[str, dict[str, t.Any], dict[str, t.Any]]]] = {
    "auth/approle": [
        ("role/a", {"bound_cidr_list": "10.0.0.0/8", "role_name": "a"}, {"bound_cidr_list": "192.0.2.0/24"})
    ],
    "auth/userpass": [("users/a", {"username": "a", "token_policies": "B, a"}, {"token_policies": "c"})],
    "auth/jwt": [
        ("role/a", {"name": "a", "role_type": "jwt", "user_claim": "sub", "bound_subject": "s"}, {"bound_subject": "t"})
    ],
    "auth/oidc": [
        (
            "role/a",
            {"name": "a", "user_claim": "sub", "allowed_redirect_uris": "http://localhost/a"},
            {"user_claim": "email"},
        )
    ],
    "auth/kubernetes": [
        (
            "role/a",
            {"name": "a", "bound_service_account_names": "a", "bound_service_account_namespaces": "b", "audience": "c"},
            {"ttl": 5},
        )
    ],
    "mounts/kv-v2": [
        ("metadata/a", {"custom_metadata": {"privileged": True}}, {"custom_metadata": {"privileged": False}})
    ],
}
OTHERS: dict[str, list[tuple[str, dict[str, t.Any], dict[str, t.Any]]]] = {
    "auth/ldap": [
        ("config", {"url": f"LDAP://{NOWHERE}", "userdn": "ou=People"}, {"url": "LDAP://127.0.0.1:2"}),
        ("users/a", {"groups": "Staff,Web"}, {"groups": "Staff"}),
    ],
    "auth/cert": [("config", {"disable_binding": "1"}, {"disable_binding": False})],
    "auth/kerberos": [("groups/a", {"policies": "B,a"}, {"policies": []})],
    "auth/radius": [("users/a", {"name": "a", "policies": "B,a"}, {"policies": "c"})],
    "mounts/database": [
        (
            "config/a",
            {
                **DATABASE,
                "connection_url": f"postgresql://vault:{PASSWORD}@{NOWHERE}/a",
                "root_rotation_statements": ["SELECT 1"],
            },
            {"connection_url": f"postgresql://vault:another-password@{NOWHERE}/a"},
        ),
        (
            "config/b",
            {**DATABASE, "connection_url": f"postgresql://{NOWHERE}/a", "root_rotation_statements": "SELECT 1"},
            {"root_rotation_statements": []},
        ),
    ],
    "mounts/kubernetes": [
        (
            "roles/a",
            {"allowed_kubernetes_namespaces": "A", "generated_role_rules": "rules: []"},
            {"token_max_ttl": "1h"},
        )
    ],
    "mounts/ldap": [
        (
            "role/a",
            {"creation_ldif": "ZG46IGNuPWEKb2JqZWN0Q2xhc3M6IGE=", "deletion_ldif": "dn: cn=a\nchangetype: delete"},
            {"max_ttl": 5},
        )
    ],
    "mounts/pki": [("roles/a", {"key_type": "ec", "key_bits": 0, "name": "a"}, {"key_type": "rsa"})],
    "mounts/rabbitmq": [
        (
            "config/connection",
            {"connection_uri": f"http://{NOWHERE}", "username": "a", "verify_connection": False},
            {"username": "b"},
        )
    ],
    "mounts/ssh": [
        (
            "roles/a",
            {"key_type": "ca", "allow_user_certificates": True, "default_extensions": [{"permit-pty": ""}]},
            {"ttl": 60},
        )
    ],
    "mounts/totp": [
        (
            "keys/a",
            {"url": "otpauth://totp/a:b?secret=JBSWY3DPEHPK3PXP"},
            {"url": "otpauth://totp/a:b?secret=KRSXG5CTMVRXEZLU"},
        )
    ],
    "mounts/transit": [("keys/a", {"name": "a", "type": "aes256-gcm96"}, {})],
}
WRITE_ONLY = {"auth/userpass": {"password": PASSWORD}, "mounts/rabbitmq": {"password": PASSWORD}}


def read(server: SingleServer, path: str) -> t.Any:
    return server.request("GET", path).json()["data"]


def test_an_entry_settles_in_every_type_of_mount_and_its_change_is_noticed(server: SingleServer) -> None:
    mounts, first, changed = [], [], []
    for kind, rows in (SHARED if server.program == HOLDFAST else SHARED | OTHERS).items():
        table, name = kind.split("/")
        if name in used_vault.MISSING_TYPES:
            continue
        mounts.append(entry(f"sys/{table}/all-{name}", type=name, config={"default_lease_ttl": "system"}))
        for below, data, change in rows:
            path = f"{'auth/' * (table == 'auth')}all-{name}/{below}"
            first.append(entry(path, WRITE_ONLY.get(kind), **data))
            changed += [entry(path, WRITE_ONLY.get(kind), **data | change)] if change else []
    person = entry("identity/entity/name/privileged", metadata={"privileged": True})
    result = settles(server, *mounts, *first, person)
    assert PASSWORD not in json.dumps([result, read(server, "holdfast-config/secret-hashes")])
    assert settles(server, *changed)["written"] == [one["path"] for one in changed]
    assert settles(server, *first, person)["written"] == [
        one["path"] for one in changed if one not in leftovers(first, changed)
    ]


def leftovers(first: Entries, changed: Entries) -> Entries:
    """Return the changed entries that only add a field. The first entry does not compare that one."""
    before = {one["path"]: one["data"] for one in first}
    return [one for one in changed if before[one["path"]].items() <= one["data"].items()]


def test_a_change_on_the_server_is_undone_also_in_a_renamed_field(server: SingleServer) -> None:
    entries = (entry("sys/auth/drift", type="approle"), entry("auth/drift/role/a", bound_cidr_list="10.0.0.0/8"))
    settles(server, *entries)
    server.request("PUT", "auth/drift/role/a", {"secret_id_bound_cidrs": "192.0.2.0/24"}).raise_for_status()
    settles(server, *entries)
    assert read(server, "auth/drift/role/a")["secret_id_bound_cidrs"] == ["10.0.0.0/8"]
    server.request("DELETE", "holdfast-config/record").raise_for_status()
    assert apply(server, entry("auth/drift/role/a", bound_cidr_list=[]), check=True)["changed"]


def test_two_entries_that_undo_each_other_fail(server: SingleServer) -> None:
    role, part = (
        entry("auth/undo/role/a", token_policies=["a"]),
        entry("auth/undo/role/a/policies", token_policies=["b"]),
    )
    with pytest.raises(ModuleFailed, match="did not store it as written"):
        apply(server, entry("sys/auth/undo", type="approle"), role, part)


@pytest.mark.parametrize(
    "data",
    [
        {"bound_cidr_list": "10.0.0.0/8", "secret_id_bound_cidrs": []},
        {"policies": ["a"], "token_policies": ["b"]},
        {"token_period": None},
    ],
)
def test_a_field_that_the_server_ignores_fails(server: SingleServer, data: dict[str, t.Any]) -> None:
    apply(server, entry("sys/auth/ignoring", type="approle"), entry("auth/ignoring/role/a", token_period="1h"))
    with pytest.raises(ModuleFailed, match="did not store it as written"):
        apply(server, entry("auth/ignoring/role/a", **data))


def test_check_and_set_and_audited_headers(server: SingleServer) -> None:
    strict = (entry("sys/mounts/strict", type="kv-v2"), entry("strict/config", cas_required=True))
    for value, more in (("1", {}), ("2", {"options": {"cas": 0}}), ("3", {})):
        header = entry("sys/config/auditing/request-headers/X-Forwarded-For", hmac=value == "2")
        assert len(settles(server, *strict, entry("strict/data/a", data={"v": value}, **more), header)["written"]) >= 2
        assert read(server, "strict/data/a")["data"] == {"v": value}
        if value == "2":
            server.request("DELETE", "strict/data/a").raise_for_status()
    if "vault" not in pathlib.Path(server.program).name:
        for text in (RULES, RULES.replace("web", "shop")):
            metadata = entry("strict/metadata/a", metadata_cas_required=True, max_versions=len(text))
            settles(server, entry("sys/policies/acl/strict", policy=text, cas_required=True), metadata)


def test_a_policy_names_an_auth_method_by_its_path(server: SingleServer, warnings: list[str]) -> None:
    block = re.findall(r"(?ms)^```yaml\n(.*?)^```", (ROOT / "docs/use/configure.md").read_text())[1]
    mount, policy = loaded(block)
    for _run in range(2):  # The second mount has another accessor.
        settles(server, mount, policy)
        assert (
            f"aliases.{read(server, 'sys/auth')['kubernetes/']['accessor']}.metadata"
            in read(server, policy["path"])["policy"]
        )
        settles(server, absent(mount["path"]), allow_unmount=True)
    with pytest.raises(ModuleFailed, match="auth/kubernetes, which is no auth method"):
        apply(server, policy)
    apply(server, entry(policy["path"], policy=read(server, policy["path"])["policy"]))
    assert "no auth method has the accessor auth_kubernetes_" in warnings[-1]
    with pytest.raises(ModuleFailed, match="own-namespace would not deny apps/data/"):
        apply(server, entry(policy["path"], policy=read(server, policy["path"])["policy"].replace('"read"', '"deny"')))


@pytest.mark.parametrize(
    ("wrong", "message"),
    [
        (
            entry("sys/auth/new", type="userpass", options={"max_lease_ttl": "1h"}),
            "max_lease_ttl has no effect in options; it belongs in config",
        ),
        (entry("sys/mounts/new", type="kv", options={"maxLeaseTTL": "1h"}), "it belongs in config"),
        (entry("sys/mounts/new", type="kv", options={"seal_wrap": True}), "it belongs in data itself"),
        (entry("sys/auth/new/tune", options={"listing_visibility": "unauth"}), "it belongs in config"),
        (entry("sys/auth/new", type="userpass", options={"token_ttl": "1h"}), "it belongs in its roles"),
        (entry("sys/mounts/new", type="kv-v2", options={"max_versions": 3}), "the path config below the mount"),
        (entry("limits/data/a", data={"v": 1}, delete_version_after="1h"), "limits in limits/metadata/a"),
        (entry("limits/data/a", data={"v": 1}, options={"max_versions": 1}), "max_versions has no effect"),
    ],
)
def test_a_limit_in_the_wrong_place_is_refused(server: SingleServer, wrong: object, message: str) -> None:
    with pytest.raises(ModuleFailed, match=f"Nothing was configured.*{message}"):
        apply(server, entry("sys/mounts/limits", type="kv-v2"), wrong)


def test_only_named_entries_are_sent_again_and_no_password_shows(server: SingleServer) -> None:
    def users(password: str) -> Entries:
        return [
            entry(f"auth/named/users/{name}", {"password": password}, token_policies=[name]) for name in ("ann", "bob")
        ]

    assert "***" not in json.dumps(settles(server, entry("sys/auth/named", type="userpass"), *users("ann")))
    settles(server, *users(PASSWORD))
    server.call("auth/named/users/ann/password", password="her-own-password")
    assert apply(server, *users(PASSWORD), resend=["/auth/named/users/ann"])["written"] == ["auth/named/users/ann"]
    assert login(server, "named", PASSWORD)
    with pytest.raises(ModuleFailed, match=r"cannot be sent again.*did you mean auth/named/users/ann"):
        apply(server, *users(PASSWORD), resend=["auth/named/user/ann"])
    with pytest.raises(ModuleFailed, match="token_ttl") as failure:  # The server repeats the value.
        apply(server, entry("auth/named/users/cy", {"password": "a", "token_ttl": PASSWORD}))
    assert PASSWORD not in json.dumps(failure.value.result)


@pytest.mark.parametrize(
    ("wanted", "message"),
    [
        (
            entry("sys/policies/acl/other", policy=RULES),
            "no policy of this token allows to read sys/policies/acl/other",
        ),
        (
            entry("auth/token/roles/new", orphan=True),
            "no policy of this token allows to create or update auth/token/roles/new",
        ),
        (entry("sys/auth/new", type="approle"), "no policy of this token allows to sudo sys/auth/new"),
        (
            entry("identity/entity/name/noted", metadata={"a": True}),
            "must be noted in holdfast-config/record; permission denied: .*holdfast-config",
        ),
    ],
)
def test_a_refusal_names_the_path_and_the_capability(server: SingleServer, wanted: object, message: str) -> None:
    rules = {"sys/mounts": ["read"], "sys/auth": ["read"], "auth/token/roles/*": ["read"]}
    rules |= dict.fromkeys(("sys/auth/*", "identity/*"), ("create", "read", "update"))
    apply(
        server,
        entry(
            "sys/policies/acl/few",
            policy={"path": {path: {"capabilities": list(names)} for path, names in rules.items()}},
        ),
    )
    token = server.request("PUT", "auth/token/create", {"policies": ["few"]}).json()["auth"]["client_token"]
    with pytest.raises(ModuleFailed, match=message):
        apply(server, wanted, token=token)


def test_warnings_about_mounts_are_shown(server: SingleServer, warnings: list[str]) -> None:
    settles(server, entry("sys/mounts/warned", type="kv"))
    settles(server, entry("sys/mounts/warned", type="kv-v2"))
    assert [text for text in warnings if text.startswith("sys/mounts/warned/tune: Upgrad")]


@pytest.mark.parametrize("count", [10, pytest.param(2000, marks=pytest.mark.gate)])
def test_many_objects_settle_change_and_are_exported(server: SingleServer, tmp_path: pathlib.Path, count: int) -> None:
    mount = entry(f"sys/auth/many{count}", type="approle")
    for network in ("10.0.0.0/8", "192.0.2.0/24"):
        roles = [
            entry(f"auth/many{count}/role/r{number}", bound_cidr_list=network, token_ttl="20m")
            for number in range(count)
        ]
        assert len(set(settles(server, mount, *roles)["written"]) - {mount["path"]}) == count
    assert {role["path"] for role in roles} <= set(export(server, tmp_path / "config.yml")["exported"])
    # The server deletes thousands of keys in turn.
    settles(server, absent(mount["path"]), allow_unmount=True, wait_timeout=300)


def export(server: SingleServer, path: pathlib.Path) -> dict[str, t.Any]:
    return run_module(config_export.main, server.options(path=path))


def loaded(text: str) -> Entries:
    """Return holdfast_config as Ansible reads it from a file."""
    return list(json.loads(json.dumps(DataLoader().load(text)["holdfast_config"])))


def fill(server: SingleServer) -> None:
    """Configure a server by hand, as a team would."""

    def write(endpoint: str, **body: t.Any) -> t.Any:
        response = server.request("PUT", endpoint, body)
        assert response.ok, f"{endpoint}: {response.text}"
        return response.json() if response.content else {}

    if server.program != HOLDFAST:
        used_vault.fill(write)
        write("sys/quotas/rate-limit/slow", rate=0.5, path="totp/keys/none")
        write("ssh/config/zeroaddress", roles="otp")
        write("pki/roles/exact", allow_any_name=True, not_before_duration=0)
        write("identity/oidc/key/default", rotation_period="3h")
        write(
            "ssh/roles/own",
            key_type="ca",
            allow_user_certificates=True,
            allowed_users=TEMPLATE.replace("JWT", read(server, "sys/auth")["ci/"]["accessor"]),
        )
        mysql = {"plugin_name": "mysql-database-plugin", "verify_connection": False, "api_key": PASSWORD}
        write("database/config/my", connection_url=f"root:{PASSWORD}@tcp({NOWHERE})/", **mysql)
        write("database/config/dsn", connection_url=f"host=127.0.0.1 port=1 password={PASSWORD}", **DATABASE)
    write("sys/mounts/apps", type="kv-v2", description="{{ not a variable }}", config={"max_lease_ttl": "9h"})
    write("sys/auth/misplaced", type="userpass", options={"max_lease_ttl": "1h"})
    write("identity/group", name="above", member_group_ids=[write("identity/group", name="/admins")["data"]["id"]])
    write("identity/group", name="bell\x07")
    write("sys/auth/token/tune", default_lease_ttl="2h")
    accessors = {}
    for kind in ("userpass", "approle", "jwt"):
        write(f"sys/auth/own-{kind}", type=kind)
        accessors[kind] = read(server, "sys/auth")[f"own-{kind}/"]["accessor"]
    write("sys/auth/own-userpass/tune", user_lockout_config={"lockout_threshold": "7", "lockout_duration": "5m"})
    write(
        "sys/policies/acl/app",
        policy='# Ours\npath "apps/{{identity.entity.aliases.JWT.name}}/*" { \n\tcapabilities = ["read"]\n}\n'.replace(
            "JWT", accessors["jwt"]
        ),
    )
    write("auth/own-userpass/users/ann", password=PASSWORD, policies="app")
    write(
        "auth/own-approle/role/open",
        bind_secret_id=False,
        secret_id_bound_cidrs="127.0.0.0/8",
        period="1h",
        role_id=f"{PASSWORD}-id",
    )
    write(
        "auth/own-jwt/role/ci",
        role_type="jwt",
        user_claim="sub",
        bound_claims={"id": 22, "ref": ["a", "b"]},
        **used_vault.TOKEN,
    )
    write("auth/token/roles/job", renewable=False, allowed_policies="app", period="1h")
    write("auth/own-approle/login", role_id=f"{PASSWORD}-id")
    write("auth/own-userpass/login/ann", password=PASSWORD)
    people = [write("identity/entity", name=name, metadata={"on": "yes"})["data"]["id"] for name in ("bob", "robot")]
    write("identity/entity-alias", name="bob", mount_accessor=accessors["userpass"], canonical_id=people[0])
    write(
        "identity/entity-alias", name=f"{PASSWORD}-other", mount_accessor=accessors["approle"], canonical_id=people[1]
    )
    outside = write("identity/group", name="z-outside", type="external")["data"]["id"]
    write("identity/group-alias", name="staff", mount_accessor=accessors["jwt"], canonical_id=outside)
    write("identity/group", name="all", policies=["app"], member_group_ids=[outside], member_entity_ids=people)
    write("apps/config", max_versions=3)
    write("apps/data/a", data={"v": PASSWORD})


@pytest.mark.parametrize("program", PRODUCTS)
def test_an_export_changes_nothing_and_makes_an_empty_cluster_equal(program: str, tmp_path: pathlib.Path) -> None:
    with SingleServer(program, tmp_path / "old") as old, SingleServer(program, tmp_path / "new") as new:
        fill(old)
        result = export(old, tmp_path / "old.yml")
        text = (tmp_path / "old.yml").read_text()
        assert not re.search(f"{PASSWORD}|bind-password|shared|PRIVATE|auth_jwt_", text)
        assert '\n        \tcapabilities = ["read"]\n' in text
        assert {"apps/", "auth/own-userpass/users/ann", "identity/entity/name/robot (its aliases)"} <= set(
            result["left_out"]
        )
        assert not export(old, tmp_path / "old.yml")["changed"]
        assert not apply(old, *loaded(text))["changed"]
        assert [apply(new, *loaded(text))["changed"] for _run in range(2)] == [True, False]
        export(new, tmp_path / "new.yml")
        first, second = (
            {one["path"]: one.get("data") for one in loaded((tmp_path / name).read_text())}
            for name in ("old.yml", "new.yml")
        )
        assert second == first
        before, after = ({path: stable(read(one, path)) for path in result["exported"]} for one in (old, new))
        del before["sys/auth/misplaced"]["options"], after["sys/auth/misplaced"]["options"]
        assert "sys/auth/misplaced (options.max_lease_ttl)" in result["left_out"]
        assert before == after, "the fields that the export has left out as defaults must be equal too"

        (tmp_path / "old.yml").write_text(text + "# mine\n")
        with pytest.raises(ModuleFailed, match="has been edited"):
            export(old, tmp_path / "old.yml")


def stable(fields: t.Any) -> t.Any:
    """Return an object without what each cluster generates.

    Vault derives signature_bits from the CA, which is left out.
    """
    generated = re.compile(r"(.*_)?(ids?|time|accessor)|uuid|modified|version|modify_index|signature_bits|alias(es)?")
    return {
        name: re.sub(r"auth_jwt_\w+", "", json.dumps(value or None))
        for name, value in fields.items()
        if not generated.fullmatch(name)
    }


@pytest.mark.slow
def test_the_playbooks_make_the_round_trip_of_the_manual(tmp_path: pathlib.Path) -> None:
    file = tmp_path / "config.yml"
    with SingleServer(HOLDFAST, tmp_path / "old") as old, SingleServer(HOLDFAST, tmp_path / "new") as new:
        fill(old)
        assert "holdfast_export_file=config.yml" in old.play("export_config", fails=True)
        assert "left out: auth/own-userpass/users/ann: it needs its password" in old.play(
            "export_config", "-e", f"holdfast_export_file={file}"
        )
        assert "written" in new.play("configure", "-e", f"@{file}")
        assert not apply(new, *loaded(file.read_text()))["changed"]


if LIVE:

    @pytest.mark.live
    def test_a_generated_key_is_replaced_only_if_its_entry_is_named(tmp_path: pathlib.Path) -> None:
        mounts = [entry(f"sys/mounts/{name}", type=name.rstrip("2")) for name in ("ssh", "ssh2", "totp")]
        key = {"generate": True, "issuer": "a", "account_name": "b"}
        keys = [
            {"path": "ssh/config/ca", "create_only": {"generate_signing_key": True, "key_type": "ed25519"}},
            entry("ssh2/config/ca", key_type="ed25519"),
        ]
        with SingleServer(LIVE, tmp_path) as server:
            settles(server, *mounts, *keys, entry("totp/keys/a", **key))
            assert not apply(server, *keys, resend_write_only=True)["changed"]
            with pytest.raises(ModuleFailed, match="totp/keys/a differs in issuer"):
                apply(server, entry("totp/keys/a", **key | {"issuer": "c"}))
            with pytest.raises(ModuleFailed, match="ssh2/config/ca differs in key_type"):
                apply(server, entry("ssh2/config/ca", key_type="ec"))
            # Only a role for one-time passwords has it.
            with pytest.raises(ModuleFailed, match="has no field cidr_list"):
                apply(server, entry("ssh/roles/a", key_type="ca", allow_user_certificates=True, cidr_list="10.0.0.0/8"))
            with pytest.raises(ModuleFailed, match="has no field max_ttl"):
                connection = {
                    "connection_uri": f"http://{NOWHERE}",
                    "username": "a",
                    "verify_connection": False,
                    "max_ttl": 5,
                }
                apply(
                    server,
                    entry("sys/mounts/mq", type="rabbitmq"),
                    entry("mq/config/connection", {"password": PASSWORD}, **connection),
                )
            settles(server, entry("sys/mounts/transit", type="transit"), entry("transit/keys/a"))
            assert apply(server, entry("totp/keys/a", **key | {"issuer": "c"}), resend=["totp/keys/a"])["changed"]
            # The server ignores this write.
            with pytest.raises(ModuleFailed, match='type is "aes256-gcm96" in the existing transit key; a key keeps'):
                apply(server, entry("transit/keys/a", type="ed25519"))

    @pytest.mark.live
    @pytest.mark.gate
    @pytest.mark.skipif("vault" in pathlib.Path(LIVE).name, reason="only OpenBao has namespaces")
    def test_objects_in_namespaces_settle_and_are_pruned(tmp_path: pathlib.Path) -> None:
        entries = [
            entry("team/sub/sys/policy/web", policy=RULES),
            entry("team/kv/data/a", data={"v": PASSWORD}),
            entry("team/sys/mounts/kv", type="kv-v2"),
            entry("team/identity/entity/name/ann", metadata={"a": True}),
            entry("team/sys/namespaces/sub"),
            entry("sys/namespaces/team"),
        ]
        with SingleServer(LIVE, tmp_path) as server:
            predicted, result = apply(server, *entries, check=True), apply(server, *entries)
            assert (len(predicted["written"]), len(result["written"]), PASSWORD in json.dumps([predicted, result])) == (
                6,
                6,
                False,
            )
            assert not apply(server, *entries[:-2])["changed"]
            assert read(server, "team/sub/sys/policies/acl/web")["policy"] == RULES
            assert settles(server, prune=["team/kv/metadata"])["deleted"] == ["team/kv/metadata/a"]
            with pytest.raises(
                ModuleFailed, match="in the namespace team: removing sys/mounts/kv would delete all data"
            ):
                apply(server, absent("team/sys/mounts/kv"))
