# SPDX-License-Identifier: GPL-3.0-or-later
"""The modules that check and prove a move, on real servers: holdfast, and the OpenBao or Vault that BAO_BIN names.

The gate from Vault to OpenBao needs both: OpenBao in BAO_BIN, and Vault in VAULT_BIN or from conda-forge.
"""

from __future__ import annotations

import contextlib
import datetime
import json
import os
import pathlib
import subprocess
import time
import typing as t

import jwt
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from framework import used_vault
from framework.products import HAS_LDAP, LIVE, LIVE_GATE
from framework.single_server import HOLDFAST, Api, SingleServer
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents.reader import Reader
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate import logins, record
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.canaries import canary_token
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.openbao_fields import FIELDS
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.modules import (
    migration_canaries,
    migration_check,
    migration_proof,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate import activity, server_work
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import StepFunction
from tools import live_server
from tools.generate import openbao_fields

RUN, VALUE = "move-1", "a-secret-value"
POLICY = 'path "kv/data/app/*" { capabilities = ["read"] }\npath "old/+/b" { capabilities = ["list", "update"] }'
AUTOPILOT = "sys/storage/raft/autopilot/configuration"
Json = dict[str, t.Any]
SIGNER = ec.generate_private_key(ec.SECP256R1())
PUBLIC_KEY = (
    SIGNER.public_key()
    .public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
    .decode()
)
JWT_ROLE = {
    "role_type": "jwt",
    "user_claim": "sub",
    "bound_audiences": ["ci"],
    "groups_claim": "groups",
    "token_ttl": "9h",
}
KUBERNETES_ROLE = {"bound_service_account_names": "a", "bound_service_account_namespaces": "b", "audience": "ci"}


def product(program: str) -> str:
    return {"bao": "openbao"}.get(os.path.basename(program), os.path.basename(program))


def call(server: Api, path: str, body: object = None, method: str = "POST") -> Json:
    response = server.request(method, path, body)
    assert response.ok, f"{path}: {response.text}"
    return response.json() if response.text else {}


def started(program: str, home: pathlib.Path) -> SingleServer:
    settings = {"unsafe_allow_api_audit_creation": True}
    if program != HOLDFAST:
        settings["raw_storage_endpoint"] = True  # The proof must not take the storage for settings.
    return SingleServer(program, home, settings=settings)


def certificate() -> str:
    name, now = x509.Name.from_rfc4514_string("CN=ca"), datetime.datetime.now(datetime.timezone.utc)
    builder = x509.CertificateBuilder(name, name, SIGNER.public_key(), 1, now, now + datetime.timedelta(days=1))
    return builder.sign(SIGNER, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()


def jwt_login(server: SingleServer, mount: str = "jwt", name: str = "job") -> Json:
    claims = {"sub": name, "aud": "ci", "groups": ["builders"], "iat": int(time.time()), "exp": int(time.time()) + 600}
    token = jwt.encode(claims, jwt.Key.load(SIGNER, "ES256"))
    return call(server, f"auth/{mount}/login", {"role": "r", "jwt": token})["auth"]


def enable_jwt(server: SingleServer, mount: str = "jwt", kind: str = "jwt") -> str:
    """Enable an auth method with the role r, and return its accessor."""
    call(server, f"sys/auth/{mount}", {"type": kind})
    call(server, f"auth/{mount}/config", {"jwt_validation_pubkeys": [PUBLIC_KEY], "jwt_supported_algs": ["ES256"]})
    call(server, f"auth/{mount}/role/r", JWT_ROLE)
    return str(call(server, "sys/auth", method="GET")["data"][f"{mount}/"]["accessor"])


def fill_identity(server: SingleServer) -> dict[str, str]:
    """Store an entity that has the policy app through nested groups, and JWT and Kubernetes roles."""
    accessor = enable_jwt(server)
    call(server, "sys/auth/kubernetes", {"type": "kubernetes"})
    call(
        server,
        "auth/kubernetes/config",
        {"kubernetes_host": server.url, "kubernetes_ca_cert": certificate(), "disable_local_ca_jwt": True},
    )
    call(server, "auth/kubernetes/role/r", {**KUBERNETES_ROLE, "bound_cidrs": ["127.0.0.0/8"], "ttl": "1h"})

    def create(kind: str, **body: object) -> str:
        return str(call(server, f"identity/{kind}", body)["data"]["id"])

    entity, idle = create("entity", name="Job", metadata={"team": "ü"}), create("entity", name="idle", disabled=True)
    create("entity-alias", name="job", mount_accessor=accessor, canonical_id=entity, custom_metadata={"a": "b"})
    external = create("group", name="builders", type="external")
    create("group-alias", name="builders", mount_accessor=accessor, canonical_id=external)
    inner = create("group", name="inner", member_entity_ids=[idle], member_group_ids=[external])
    outer = create("group", name="outer", member_group_ids=[inner], policies=["app"], metadata={"a": "b"})
    return {"entity": entity, "idle": idle, "group": outer, "jwt_token": jwt_login(server)["client_token"]}


def fill(server: SingleServer) -> dict[str, str]:
    """Store a little of everything that all products have, and return the names that the server chose."""
    for path, body in (
        ("mounts/kv", {"type": "kv-v2"}),
        ("mounts/old", {"type": "kv", "config": {"max_lease_ttl": "9h"}}),
    ):
        call(server, f"sys/{path}", body)
    call(server, "sys/auth/approle", {"type": "approle"})
    call(server, "sys/auth/userpass", {"type": "userpass"})
    call(
        server,
        "sys/auth/userpass/tune",
        {"user_lockout_config": {"lockout_threshold": "7"}, "listing_visibility": "unauth"},
    )
    call(server, "sys/audit/file", {"type": "file", "options": {"file_path": "discard"}})
    call(server, "sys/policies/acl/app", {"policy": POLICY})
    call(server, AUTOPILOT, {"cleanup_dead_servers": True, "min_quorum": 3})
    call(server, "sys/rotate/config", {"interval": "48h"})
    until(lambda: server.request("GET", "kv/config").ok)
    for name in ("app/db", "app/gone", "app/mark", "app/old", "ü %3F%23/x"):
        for version in range(3):
            call(server, f"kv/data/{name}", {"data": {"v": VALUE, "n": version, "empty": "", "pi": 3.14}})
    call(server, "kv/delete/app/gone", {"versions": [3]})
    call(server, "kv/destroy/app/gone", {"versions": [1]})
    call(
        server,
        "kv/metadata/app/db",
        {"custom_metadata": {"owner": "x"}, "max_versions": 5, "delete_version_after": "99h"},
    )
    call(server, "kv/data/app/db", {"data": {"v": VALUE}})
    call(server, "kv/metadata/no-versions", {"cas_required": True})
    call(server, "old/a/b", {"v": VALUE})
    call(server, "cubbyhole/mine", {"v": VALUE})
    call(
        server,
        "auth/approle/role/app",
        {"policies": "app", "secret_id_ttl": "9h", "secret_id_num_uses": 2, "period": "2h"},
    )
    call(
        server,
        "auth/userpass/users/bob",
        {"password": VALUE, "policies": "app", "ttl": "3h", "token_bound_cidrs": ["127.0.0.0/8"]},
    )
    call(server, "auth/userpass/login/bob", {"password": VALUE})
    call(server, "auth/token/roles/ci", {"allowed_policies": ["app"], "orphan": True, "token_period": "5h"})
    call(server, "auth/token/create/ci", {})
    secret_id = call(
        server, "auth/approle/role/app/secret-id", {"metadata": '{"a": "b"}', "cidr_list": "127.0.0.1/32"}
    )["data"]
    role_id = call(server, "auth/approle/role/app/role-id", method="GET")["data"]["role_id"]
    login = call(server, "auth/approle/login", {"role_id": role_id, "secret_id": secret_id["secret_id"]})["auth"]
    call(server, "auth/token/renew-accessor", {"accessor": login["accessor"]})
    token = call(server, "auth/token/create", {"policies": ["app"], "ttl": "9h", "num_uses": 1, "meta": {"a": "b"}})[
        "auth"
    ]
    names = fill_identity(server)
    assert run_module(migration_canaries.main, server.options(run_id=RUN))["changed"]
    return {
        **names,
        "secret_id": secret_id["secret_id_accessor"],
        "accessor": token["accessor"],
        "token": token["client_token"],
    }


def proof(server: SingleServer, state: str, path: pathlib.Path, **more: object) -> Json:
    return run_module(migration_proof.main, server.options(**{"state": state, "path": path, "run_id": RUN, **more}))


def differences(server: SingleServer, path: pathlib.Path, report: Json | None) -> dict[str, str]:
    try:
        result = proof(server, "compared", path, report=report)
    except ModuleFailed as failed:
        result = failed.result
        assert result["differences"][0]["name"] in result["msg"]
    assert VALUE not in json.dumps(result)
    return {entry["name"]: entry["problem"] for entry in result["differences"]}


def restore(new: SingleServer, old: SingleServer, snapshot: bytes) -> None:
    call(new, "sys/storage/raft/snapshot-force", snapshot)
    until(lambda: new.request("GET", "sys/seal-status").json()["sealed"])
    new.token = old.token
    new.unseal(old.shares())


def check_each_change(server: SingleServer, path: pathlib.Path, report: Json | None, names: dict[str, str]) -> None:
    """Make one change after another, each of which must add exactly one difference."""
    secret_id = f"auth/approle/role/app/secret-id/{names['secret_id']}"
    changes = [
        ("old/a/b", "value", "old/a/b", {"v": "other"}),
        ("kv/app/db", "value of version 5", "kv/data/app/db", {"data": {"v": VALUE}}),
        ("kv/app/old", "value of version 1", "kv/destroy/app/old", {"versions": [1]}),
        ("kv/app/mark", "deletion_time of version 2", "kv/delete/app/mark", {"versions": [2]}),
        ("kv/app/gone", "deletion_time of version 3", "kv/undelete/app/gone", {"versions": [3]}),
        ("kv/new", "only in the new", "kv/data/new", {"data": {}}),
        ("sys/policies/acl/app", "text", "sys/policies/acl/app", {"policy": POLICY.replace("read", "delete")}),
        ("auth/approle/role/app", "role_id", "auth/approle/role/app/role-id", {"role_id": "other"}),
        (
            secret_id,
            "missing",
            "auth/approle/role/app/secret-id-accessor/destroy",
            {"secret_id_accessor": names["secret_id"]},
        ),
        ("auth/userpass/users/bob", "token_policies", "auth/userpass/users/bob", {"token_policies": "admin"}),
        ("auth/token/roles/ci", "orphan", "auth/token/roles/ci", {"orphan": False}),
        ("auth/jwt/role/r", "bound_subject", "auth/jwt/role/r", {**JWT_ROLE, "bound_subject": "y"}),
        ("auth/kubernetes/role/r", "audience", "auth/kubernetes/role/r", {"audience": "other"}),
        (f"identity/entity/id/{names['idle']}", "disabled", f"identity/entity/id/{names['idle']}", {"disabled": False}),
        (
            f"identity/group/id/{names['group']}",
            "metadata",
            f"identity/group/id/{names['group']}",
            {"metadata": {"a": "c"}},
        ),
        (names["accessor"], "missing", "auth/token/revoke-accessor", {"accessor": names["accessor"]}),
        (AUTOPILOT, "cleanup_dead_servers", AUTOPILOT, {"cleanup_dead_servers": False}),
        ("sys/rotate/config", "interval", "sys/rotate/config", {"interval": "72h"}),
        ("old/", "max_lease_ttl", "sys/mounts/old/tune", {"max_lease_ttl": "8h"}),
        ("user", "cannot log in", f"auth/{canary_name(server)}-userpass/users/canary/password", {"password": "other"}),
        ("sys/audit/file/", "differs in salt", "sys/audit/file", {"type": "file", "options": {"file_path": "discard"}}),
    ]
    known = differences(server, path, report)
    assert known == {}
    for name, problem, target, body in changes:
        if target == "sys/audit/file":
            call(server, target, method="DELETE")
        call(server, target, body)
        found = differences(server, path, report)
        assert set(found) - set(known) == {name}
        assert problem in found[name]
        known = found


def canary_name(server: SingleServer) -> str:
    return str(run_module(migration_canaries.main, server.options(run_id=RUN), check=True)["name"])


@pytest.fixture(
    scope="module",
    params=[pytest.param(HOLDFAST, marks=pytest.mark.slow), *LIVE_GATE],
    ids=product,
)
def server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[SingleServer]:
    with started(request.param, tmp_path_factory.mktemp("server")) as running:
        yield running


def test_canaries_are_idempotent_and_leave_nothing(server: SingleServer, tmp_path: pathlib.Path) -> None:
    def canaries(state: str, check: bool = False) -> Json:
        return run_module(migration_canaries.main, server.options(run_id=RUN, state=state), check)

    proof(server, "recorded", tmp_path / "empty")
    assert canaries("present", check=True)["changed"]
    assert not canaries("absent")["changed"]
    name = canaries("present")["name"]
    assert not canaries("present")["changed"]
    call(server, f"sys/auth/{name}-approle", method="DELETE")  # As after an interruption.
    assert canary_token(server.token, RUN) not in json.dumps(canaries("present"))
    proof(server, "recorded", tmp_path / "marked")
    for _repeat in range(2):
        assert proof(server, "compared", tmp_path / "marked")["counts"]["canary"] == 3
    call(server, f"sys/policies/acl/{name}", {"policy": 'path "*" { capabilities = ["read"] }'})
    assert "may read" in differences(server, tmp_path / "marked", None)["AppRole"]
    assert canaries("absent", check=True)["changed"]
    assert canaries("absent")["changed"]
    assert not canaries("absent")["changed"]
    assert differences(server, tmp_path / "empty", None) == {}


def test_the_consent_for_logins_excuses_nothing_else(server: SingleServer, tmp_path: pathlib.Path) -> None:
    path = tmp_path / "inventory"
    report = {"to": product(server.program), "accepted": ["new-logins"]}
    accessor = enable_jwt(server, "jobs")
    group = call(server, "identity/group", {"name": "jobs", "type": "external"})["data"]["id"]
    call(server, "identity/group-alias", {"name": "builders", "mount_accessor": accessor, "canonical_id": group})

    def inventory() -> record.Inventory:
        proof(server, "recorded", path)
        return record.load(str(path))

    earlier = inventory()
    finished_job = jwt_login(server, "jobs", "first")
    snapshot = server.request("GET", "sys/storage/raft/snapshot").content
    call(server, "auth/token/revoke-accessor", {"accessor": finished_job["accessor"]})
    late_job = jwt_login(server, "jobs", "second")
    later = inventory()
    logins.mark(later, earlier)
    assert "auth/jobs/login: 1" in activity.refusal(earlier, later, {**report, "accepted": []}, [])
    assert activity.refusal(earlier, later, report, []) == ""

    entity = f"identity/entity/id/{late_job['entity_id']}"
    call(server, entity, {"policies": ["admin"]})
    edited = inventory()
    logins.mark(edited, earlier)
    assert f"{entity} was created" in activity.refusal(earlier, edited, report, [])

    record.save(later, str(path))
    call(server, "sys/storage/raft/snapshot", snapshot)
    lookup = ("POST", "auth/token/lookup-accessor", {"accessor": finished_job["accessor"]})
    until(lambda: server.request(*lookup).ok and server.request("GET", entity).status_code == 404)
    assert set(differences(server, path, None)) == {late_job["accessor"], entity, f"identity/group/id/{group}"}
    assert differences(server, path, report) == {}
    assert not server.request(*lookup).ok


def test_a_child_token_may_expire_with_its_parent(server: SingleServer, tmp_path: pathlib.Path) -> None:
    path = tmp_path / "inventory"
    enable_jwt(server, "parents")
    call(server, "sys/policies/acl/parent", {"policy": 'path "auth/token/create" { capabilities = ["update"] }'})
    call(server, "auth/parents/role/r", {"role_type": "jwt", "token_policies": ["parent"]})
    parent = jwt_login(server, "parents")
    as_parent = Client(server.url, Settings(parent["client_token"], user_urls=(server.url,)))
    child = as_parent.put("auth/token/create", {"ttl": "20m"}).body["auth"]
    proof(server, "recorded", path)
    earlier = record.load(str(path))
    as_parent.put("auth/token/renew-self", {"increment": 1})
    until(lambda: not server.request("POST", "auth/token/lookup-accessor", {"accessor": child["accessor"]}).ok)
    assert set(differences(server, path, None)) == {parent["accessor"], child["accessor"]}

    (recorded_parent,) = (item for item in earlier.items if item.name == parent["accessor"])
    recorded_parent.expires[record.WHOLE] = int(time.time())  # This saves waiting for a longer TTL.
    record.save(earlier, str(path))
    assert differences(server, path, None) == {}


def test_each_change_is_one_difference(server: SingleServer, tmp_path: pathlib.Path) -> None:
    names, path = fill(server), tmp_path / "inventory"
    assert proof(server, "recorded", path)["counts"]["secret"] == 10
    assert path.stat().st_mode & 0o777 == 0o600
    assert not any(secret in path.read_text() for secret in (VALUE, server.token, names["token"]))
    with pytest.raises(ModuleFailed, match="another token or run_id"):
        proof(server, "compared", path, run_id="other")
    assert run_module(migration_check.main, server.options(to="holdfast"))["refusals"] == []
    check_each_change(server, path, None, names)


def test_what_cannot_be_read_is_never_equal(server: SingleServer, tmp_path: pathlib.Path) -> None:
    call(server, "sys/mounts/hidden", {"type": "kv"})
    call(server, "hidden/a", {"v": VALUE})
    everything = 'path "*" { capabilities = ["read", "list", "update", "sudo"] }\n'
    call(server, "sys/policies/acl/prover", {"policy": everything})
    token = call(server, "auth/token/create", {"policies": ["prover"]})["auth"]["client_token"]
    proof(server, "recorded", tmp_path / "inventory", token=token)
    for denied in ("hidden/a", "hidden/"):
        call(
            server, "sys/policies/acl/prover", {"policy": everything + f'path "{denied}" {{ capabilities = ["deny"] }}'}
        )
        for state, name in (("recorded", "other"), ("compared", "inventory")):
            with pytest.raises(ModuleFailed, match=rf"{denied} cannot be read \(status 403"):
                proof(server, state, tmp_path / name, token=token)
    assert not (tmp_path / "other").exists()
    limited = call(server, "auth/token/create", {"policies": ["prover"], "num_uses": 9})["auth"]["client_token"]
    with pytest.raises(ModuleFailed, match="limited number of uses"):
        proof(server, "recorded", tmp_path / "other", token=limited)
    if product(server.program) != "vault":
        paged = 'path "hidden/*" { capabilities = ["read", "list"], pagination_limit = 1 }'
        call(server, "sys/policies/acl/prover", {"policy": everything + paged})
        with pytest.raises(ModuleFailed, match="shortens the lists"):
            proof(server, "recorded", tmp_path / "other", token=token)


def fill_more(server: SingleServer) -> None:
    """Store what only Vault and OpenBao have."""
    used_vault.fill(lambda path, **body: call(server, path, body))


@pytest.mark.live
@pytest.mark.skipif(product(LIVE) != "vault", reason="only Vault has settings that OpenBao lacks")
def test_the_check_names_what_openbao_does_not_declare(tmp_path: pathlib.Path) -> None:
    with started(LIVE, tmp_path) as old, used_vault.key_set() as url:
        fill_more(old)
        assert run_module(migration_check.main, old.options(to="openbao"))["refusals"] == []
        used_vault.add_what_openbao_lacks(lambda path, **body: call(old, path, body), url)
        report = run_module(migration_check.main, old.options(to="openbao"))
        assert ({entry["name"] for entry in report["findings"]}, report["ok"]) == (used_vault.DECLARED, False)
        assert run_module(migration_check.main, old.options(to="openbao", leave_behind=sorted(used_vault.DECLARED)))[
            "ok"
        ]


@pytest.mark.live
@pytest.mark.gate
@pytest.mark.skipif(product(LIVE) != "openbao", reason="only OpenBao can confirm its recorded fields")
def test_the_recorded_fields_are_those_of_openbao(tmp_path: pathlib.Path) -> None:
    with (
        started(LIVE, tmp_path) as server,
        Reader(Client(server.url, Settings(token=server.token, user_urls=(server.url,)))) as reader,
    ):
        declared = openbao_fields.fields(reader)
        if HAS_LDAP:
            assert declared == FIELDS
        else:  # A later version may have more fields.
            routes = [route for route in FIELDS if used_vault.MISSING_TYPES.isdisjoint(route.split("/"))]
            assert [route for route in routes if not set(FIELDS[route]) <= set(declared[route])] == []
        assert run_module(StepFunction(server_work.read_new_cluster), server.options()).contents == []
        assert "holdfast-probe" not in server.request("GET", "sys/mounts").text + server.request("GET", "sys/auth").text


def programs() -> dict[str, str]:
    openbao = LIVE if product(LIVE) == "openbao" else ""
    return {
        "holdfast": HOLDFAST,
        "openbao": openbao,
        "vault": os.environ.get("VAULT_BIN") or ("" if openbao else LIVE) or live_server.vault(),
    }


@contextlib.contextmanager
def pair(source: str, target: str, home: pathlib.Path) -> t.Iterator[tuple[SingleServer, SingleServer]]:
    found = programs()
    if not (found[source] and found[target]):
        pytest.skip("this move needs OpenBao in BAO_BIN, or Vault")
    with started(found[source], home / "old") as old, started(found[target], home / "new") as new:
        yield old, new


@pytest.mark.gate
def test_vault_to_openbao(tmp_path: pathlib.Path) -> None:
    path = tmp_path / "inventory"
    header = "sys/config/ui/headers/X-Frame-Options"
    with pair("vault", "openbao", tmp_path) as (old, new):
        names = fill(old)
        fill_more(old)
        call(old, "sys/mounts/consul", {"type": "consul"})
        call(old, "sys/auth/github", {"type": "github"})
        call(old, header, {"values": ["DENY"]})
        staying = ["agent-registry/", "auth/github/", "consul/"]
        report = run_module(
            migration_check.main, old.options(to="openbao", leave_behind=[*staying[1:], used_vault.NEEDS_A_DATABASE])
        )
        assert (report["refusals"], report["remove_after"]) == ([], staying)
        proof(old, "recorded", path)
        restore(new, old, old.request("GET", "sys/storage/raft/snapshot").content)
        result = proof(new, "compared", path, report=report)
        assert (result["settings_only"], result["fields_not_compared"]) == ([], [used_vault.NEEDS_A_DATABASE])
        assert {"entity", "group", "issuer", "key", "certificate", "quota"} <= set(result["counts"])
        for mount in staying:
            call(new, f"sys/{mount}" if mount.startswith("auth/") else f"sys/mounts/{mount}", method="DELETE")
        check_each_change(new, path, report, names)
        known = differences(new, path, report)
        call(new, "transit/keys/aes/rotate")
        call(new, "auth/people/users/u", {"token_policies": "other"})
        call(new, header, {"values": ["SAMEORIGIN"]})
        assert set(differences(new, path, report)) - set(known) == {"transit/keys/aes", "auth/people/users/u", header}


@pytest.mark.gate
def test_the_traps_of_vault_to_openbao(tmp_path: pathlib.Path) -> None:
    plugins = tmp_path / "plugins"
    plugins.mkdir()
    (plugins / "mine").write_text("#!/bin/sh\nexit 1\n")
    (plugins / "mine").chmod(0o755)
    found = programs()
    if not (found["vault"] and found["openbao"]):
        pytest.skip("this move needs OpenBao in BAO_BIN, or Vault")
    rules = {
        "events": 'capabilities = ["read"]\nsubscribe_event_types = ["*"]',
        "subscriber": '\ncapabilities = ["subscribe"]',
        "recoverer": '\ncapabilities = ["recover"]',
        "harmless": '# subscribe_event_types = ["*"]\ncapabilities = ["read", "patch"]',
    }
    with SingleServer(
        found["vault"], tmp_path / "old", settings={"plugin_directory": str(plugins), "max_lease_ttl": "999h"}
    ) as old:
        call(old, "sys/plugins/catalog/secret/mine", {"command": "mine", "sha256": "0" * 64})
        call(old, "sys/mounts/db", {"type": "database"})
        mssql = {
            "plugin_name": "mssql-database-plugin",
            "connection_url": "sqlserver://127.0.0.1:1",
            "verify_connection": False,
        }
        call(old, "db/config/ms", mssql)
        for name, rule in rules.items():
            call(old, f"sys/policies/acl/{name}", {"policy": f'path "a" {{\n{rule}\n}}'})
        report = run_module(migration_check.main, old.options(to="openbao"))
    text = " ".join(report["refusals"])
    assert all(part in text for part in ("vault plugin deregister secret mine", "db/config/ms"))
    assert "agent-registry" not in text
    assert "max_lease_ttl" in report["notes"][0]
    with started(found["openbao"], tmp_path / "new") as new:
        for name, rule in rules.items():
            parses = new.request("POST", f"sys/policies/acl/{name}", {"policy": f'path "a" {{\n{rule}\n}}'}).ok
            assert parses != any(
                f"policy {name} has" in refusal and "line 3" in refusal for refusal in report["refusals"]
            ), name


@pytest.mark.gate
@pytest.mark.parametrize(
    "direction", ["vault-holdfast", "openbao-holdfast", "holdfast-vault", "holdfast-openbao", "openbao-vault"]
)
def test_a_converted_cluster(direction: str, tmp_path: pathlib.Path) -> None:
    source, target = direction.split("-")
    path, before, after = (tmp_path / name for name in ("inventory", "before.snap", "after.snap"))
    with pair(source, target, tmp_path) as (old, new):
        names = fill(old)
        if "holdfast" not in direction:
            fill_more(old)
        proof(old, "recorded", path)
        before.write_bytes(old.request("GET", "sys/storage/raft/snapshot").content)
        tokens = [canary_token(old.token, RUN), names["token"], names["jwt_token"]]
        keys = json.dumps({**json.loads(old.keys.read_text()), "tokens": tokens})
        command = [
            HOLDFAST,
            "operator",
            "raft",
            "snapshot",
            "convert",
            str(before),
            str(after),
            "--to",
            target,
            "--format",
            "json",
        ]
        command += ["--leave-behind=ssh/"] * ("holdfast" not in direction)  # Vault cannot read OpenBao's CA.
        command += ["--leave-behind=alias-case"] * (direction == "holdfast-vault")
        done = subprocess.run(command, input=keys, capture_output=True, text=True, check=False, timeout=120)
        assert not done.returncode, done.stderr
        restore(new, old, after.read_bytes())
        check_each_change(new, path, json.loads(done.stdout), names)
        call(new, "auth/jwt/role/r", {**JWT_ROLE, "bound_subject": "job"})
        # A renewal must not take the entity out of its external group.
        renewed = call(new, "auth/token/renew", {"token": names["jwt_token"]})["auth"]
        assert call(new, "auth/token/lookup-accessor", {"accessor": renewed["accessor"]})["data"][
            "identity_policies"
        ] == ["app"]
        login = jwt_login(new)
        assert (login["entity_id"], login["identity_policies"]) == (names["entity"], ["app"])
