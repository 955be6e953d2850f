# SPDX-License-Identifier: GPL-3.0-or-later
"""The snapshot converter, on snapshots of real servers: holdfast, and the OpenBao or Vault that BAO_BIN names."""

from __future__ import annotations

import base64
import contextlib
import gzip
import json
import pathlib
import random
import subprocess
import typing as t
from urllib.parse import quote

import pytest
from framework.products import LIVE
from framework.single_server import HOLDFAST, SingleServer, transit_seal
from framework.waiting import until
from holdfast.auth.registry import AUTH
from holdfast.convert import foreign_identity
from holdfast.convert.mounts import KINDS
from holdfast.engines.registry import ENGINES
from holdfast.identity.records import Entity
from test_migration_proof import (
    JWT_ROLE,
    RUN,
    VALUE,
    call,
    canary_token,
    differences,
    enable_jwt,
    fill,
    jwt_login,
    product,
    proof,
    restore,
    started,
)

live = pytest.mark.live
ODD = ("a", "B", "größe", "with space", "x.y", "100%", "+", "*", "q?", "日本")


def convert(source: pathlib.Path, to: str, given: object, *more: str) -> subprocess.CompletedProcess[str]:
    command = [
        HOLDFAST,
        "operator",
        "raft",
        "snapshot",
        "convert",
        str(source),
        f"{source}.{to}",
        "--to",
        to,
        "--format",
        "json",
        *more,
    ]
    return subprocess.run(
        command,
        input=given if isinstance(given, str) else json.dumps(given),
        capture_output=True,
        text=True,
        check=False,
    )


def accept_all(source: pathlib.Path, to: str, given: object) -> tuple[pathlib.Path, dict]:
    """Convert a snapshot, leaving behind whatever the dry run names."""
    names = [item["name"] for item in json.loads(convert(source, to, given, "--dry-run").stdout)["left_behind"]]
    assert not pathlib.Path(f"{source}.{to}").exists()
    done = convert(source, to, given, *(f"--leave-behind={name}" for name in names))
    assert not done.returncode, done.stderr
    return pathlib.Path(f"{source}.{to}"), json.loads(done.stdout)


def saved(server: SingleServer) -> tuple[pathlib.Path, dict]:
    """Return a server's snapshot, and the content of its key file."""
    (server.home / "saved").write_bytes(server.request("GET", "sys/storage/raft/snapshot").content)
    return server.home / "saved", json.loads(server.keys.read_text())


def test_every_type_of_mount_has_a_rule() -> None:
    served = {("mounts", kind.kind) for kind in ENGINES.values()} | {("auth", name) for name in AUTH}
    assert not [
        kind
        for kind in served
        if kind not in KINDS or "holdfast" not in [target.name for target in KINDS[kind].targets]
    ]


@pytest.mark.slow
def test_bad_input_is_refused_with_one_sentence(tmp_path: pathlib.Path) -> None:
    with started(HOLDFAST, tmp_path) as server:
        fill(server)
        path, keys = saved(server)
    whole, half = path.read_bytes(), path.stat().st_size // 2
    cases = {
        "empty": (b"", keys, "empty"),
        "truncated": (whole[:half], keys, "truncated|incomplete|ends"),
        "no end": (whole[:-9], keys, "truncated|incomplete|ends"),
        "damaged": (whole[:half] + bytes([whole[half] ^ 1]) + whole[half + 1 :], keys, "damaged|hash|checksum|corrupt"),
        "text": (b"this is no snapshot\n" * 50, keys, "gzip|snapshot"),
        "no keys": (whole, "", "needs 2 of its unseal keys, and 0 were given"),
        "other keys": (whole, f"{'11' * 33}\n{'22' * 33}", "do not open the snapshot"),
    }
    for name, (content, given, words) in cases.items():
        path.write_bytes(content)
        done = convert(path, "openbao", given)
        assert done.returncode and len(done.stderr.splitlines()) == 1, (name, done.stderr)
        assert any(word in done.stderr.lower().replace(str(path), "") for word in words.split("|")), (name, done.stderr)
        assert sorted(file.name for file in tmp_path.glob("*saved*")) == ["saved"], name
    as_printed = "".join(f"Unseal Key {number}: {key}\r\n" for number, key in enumerate(keys["keys_base64"], 1))
    done = convert(path, "openbao", f"\ufeff{as_printed}\r\nInitial Root Token: {server.token}\r\n")
    assert len(json.loads(done.stdout)["kept_tokens"]) == 1
    assert not [secret for secret in (VALUE, server.token, *keys["keys_base64"]) if secret in done.stdout + done.stderr]


@pytest.mark.slow
@pytest.mark.parametrize("through", ["openbao", "vault"])
def test_random_secrets_are_the_same_after_a_move_out_and_in(through: str, tmp_path: pathlib.Path) -> None:
    choose = random.Random(through)
    with started(HOLDFAST, tmp_path / "old") as old, started(HOLDFAST, tmp_path / "new") as new:
        names = fill(old)
        paths = ["/".join(quote(part) for part in choose.choices(ODD, k=choose.randint(1, 3))) for _path in range(15)]
        for _step in range(200):
            bodies = {
                "data": {
                    "data": {
                        choose.choice(ODD): choose.choice([None, 2**60 + 1, 0.1, "<&>", [1, {}], choose.choice(ODD)])
                    }
                },
                "metadata": {"max_versions": choose.randint(0, 4), "custom_metadata": {"k": choose.choice(ODD)}},
                **{key: {"versions": [choose.randint(1, 5)]} for key in ("delete", "undelete", "destroy")},
            }
            action = choose.choice(["data"] * 5 + list(bodies))
            call(old, f"kv/{action}/{choose.choice(paths)}", bodies[action])
        proof(old, "recorded", tmp_path / "inventory")
        path, keys = saved(old)
        path, report = accept_all(
            path, through, {**keys, "tokens": [canary_token(old.token, RUN), names["token"], names["jwt_token"]]}
        )
        restore(new, old, accept_all(path, "holdfast", keys)[0].read_bytes())
        assert differences(new, tmp_path / "inventory", {**report, "to": "holdfast"}) == {}


@live
def test_nobody_gains_a_permission(tmp_path: pathlib.Path) -> None:
    """Each user but the last is kept from one secret by something other than the rules of its own token."""
    grant = 'path "kv/*" { capabilities = ["read"] }\n'
    policies = {
        "grant": grant,
        "deny": 'path "kv/closed" { capabilities = ["deny"] }',
        "templated": grant + 'path "kv/{{identity.entity.metadata.banned}}" { capabilities = ["deny"] }',
    }
    entities = {
        "disabled": {"disabled": True},
        "denied": {"policies": ["deny"]},
        "grouped": {},
        "templated": {"metadata": {"banned": "closed"}},
        "mfa": {},
        "free": {},
    }
    with started(LIVE, tmp_path / "old") as old, started(HOLDFAST, tmp_path / "new") as new:
        call(old, "sys/mounts/kv", {"type": "kv"})
        call(old, "kv/closed", {"v": VALUE})
        call(old, "sys/auth/userpass", {"type": "userpass"})
        for name, text in policies.items():
            call(old, f"sys/policies/acl/{name}", {"policy": text})
        tokens, ids = {}, {}
        for name, settings in entities.items():
            call(
                old,
                f"auth/userpass/users/{name}",
                {"password": VALUE, "policies": name if name in policies else "grant"},
            )
            auth = call(old, f"auth/userpass/login/{name}", {"password": VALUE})["auth"]
            tokens[name], ids[name] = auth["client_token"], auth["entity_id"]
            call(old, f"identity/entity/id/{ids[name]}", {"name": name, **settings})
        inner = call(old, "identity/group", {"name": "inner", "member_entity_ids": [ids["grouped"]]})["data"]["id"]
        call(old, "identity/group", {"name": "outer", "member_group_ids": [inner], "policies": ["deny"]})
        method = call(old, "identity/mfa/method/totp", {"issuer": "test"})["data"]["method_id"]
        call(
            old, "identity/mfa/login-enforcement/one", {"mfa_method_ids": [method], "identity_entity_ids": [ids["mfa"]]}
        )
        call(old, "auth/token/revoke", {"token": tokens["mfa"]})
        path, keys = saved(old)
        refused = convert(path, "holdfast", keys)
        assert refused.returncode and "mfa" in refused.stderr
        path, report = accept_all(path, "holdfast", keys)
        assert [item["name"] for item in report["log_in_again"]] == ["auth/userpass/users/mfa"]
        restore(new, old, path.read_bytes())
        for server in (old, new):
            readers = set()
            for name in entities:
                auth = (
                    server.request("POST", f"auth/userpass/login/{name}", {"password": VALUE}).json().get("auth") or {}
                )
                for kind, token in (("token", tokens[name]), ("login", auth.get("client_token"))):
                    root, server.token = server.token, token or "none"
                    readers |= {(name, kind)} if server.request("GET", "kv/closed").ok else set()
                    server.token = root
            assert readers == {("free", "token"), ("free", "login")}, server.program


@live
def test_what_holdfast_cannot_enforce_about_identity_stays_behind(tmp_path: pathlib.Path) -> None:
    with (
        SingleServer(LIVE, tmp_path / "old", settings={"raw_storage_endpoint": True}) as old,
        started(HOLDFAST, tmp_path / "new") as new,
    ):
        accessors = {
            name: enable_jwt(old, name, "oidc" if name == "by-type" else "jwt")
            for name in ("jwt", "by-type", "by-group", "odd")
        }
        outside = call(old, "identity/group", {"name": "outside", "type": "external"})["data"]["id"]
        call(
            old, "identity/group-alias", {"name": "x", "mount_accessor": accessors["by-group"], "canonical_id": outside}
        )
        parent = call(old, "identity/group", {"name": "parent", "member_group_ids": [outside]})["data"]["id"]
        method = call(old, "identity/mfa/method/totp", {"issuer": "test"})["data"]["method_id"]
        enforcement = {"mfa_method_ids": [method], "identity_group_ids": [parent], "auth_method_types": ["oidc"]}
        call(old, "identity/mfa/login-enforcement/one", enforcement)
        call(old, "identity/oidc/key/own", {})
        mounts = {**call(old, "sys/auth", method="GET")["data"], **call(old, "sys/mounts", method="GET")["data"]}
        call(old, "auth/jwt/role/odd", JWT_ROLE)
        for key in (f"sys/raw/auth/{mounts['jwt/']['uuid']}/role/odd", f"sys/raw/auth/{mounts['odd/']['uuid']}/config"):
            call(
                old,
                key,
                {
                    "value": json.dumps(
                        {**json.loads(call(old, key, method="GET")["data"]["value"]), "bound_future": "x"}
                    )
                },
            )
        login = jwt_login(old)
        kept = call(old, "identity/entity", {"name": "kept"})["data"]["id"]
        call(old, "identity/entity/merge", {"from_entity_ids": [login["entity_id"]], "to_entity_id": kept})
        proof(old, "recorded", tmp_path / "inventory")
        path, keys = saved(old)
        path, report = accept_all(path, "holdfast", keys)
        left = {item["name"] for item in report["left_behind"]}
        assert left == {"auth/by-type/", "auth/by-group/", "auth/odd/", "mfa", "identity-tokens"}
        assert [item["name"] for item in report["log_in_again"]] == ["auth/jwt/role/odd"]
        restore(new, old, path.read_bytes())
        assert differences(new, tmp_path / "inventory", report) == {}
        assert call(new, "auth/token/renew", {"token": login["client_token"]})["auth"]["entity_id"] == kept

        # The API stores neither the policy root nor a second name that differs only in case.
        twin = Entity(name="KEPT", policies=["Root"])
        bucket = foreign_identity.buckets(
            foreign_identity.ENTITIES, {twin.id: foreign_identity.encode_entity(twin)}
        ).popitem()[1]
        value = {"value": base64.b64encode(b"G" + gzip.compress(bucket)).decode(), "encoding": "base64"}
        call(old, f"sys/raw/logical/{mounts['identity/']['uuid']}/packer/buckets/twin", value)
        report = json.loads(convert(saved(old)[0], "holdfast", keys, "--dry-run").stdout)
        assert "entity kept and entity KEPT" in report["refusals"][0]
        assert "These lose the policy root or response-wrapping: entity KEPT." in report["notes"]


@pytest.mark.slow
def test_template_values_that_could_widen_a_path_need_consent(tmp_path: pathlib.Path) -> None:
    def asking() -> list[str]:
        path, keys = saved(server)
        reports = {to: json.loads(convert(path, to, keys, "--dry-run").stdout) for to in ("openbao", "vault")}
        return [to for to, report in reports.items() if "template-values" in "".join(report["refusals"])]

    with started(HOLDFAST, tmp_path) as server:
        call(
            server, "sys/policies/acl/id", {"policy": 'path "kv/{{identity.entity.id}}/*" { capabilities = ["read"] }'}
        )
        assert asking() == []
        call(
            server,
            "sys/policies/acl/team",
            {"policy": 'path "kv/{{identity.entity.metadata.team}}" { capabilities = ["read"] }'},
        )
        assert asking() == ["vault"]
        call(server, "identity/entity", {"metadata": {"team": "*"}})
        assert asking() == ["openbao", "vault"]


@live
def test_an_unknown_record_needs_consent(tmp_path: pathlib.Path) -> None:
    with SingleServer(LIVE, tmp_path, settings={"raw_storage_endpoint": True}) as server:
        call(server, "sys/raw/core/future/feature", {"value": "{}"})
        path, keys = saved(server)
    done = convert(path, "holdfast", keys)
    assert done.returncode and "would leave behind unknown-core-future;" in done.stderr
    assert not pathlib.Path(f"{path}.holdfast").exists()
    assert not convert(path, "holdfast", keys, "--leave-behind=unknown-core-future").returncode


@live
def test_a_used_server_needs_consent_only_for_its_mounts_and_keeps_its_lockouts(tmp_path: pathlib.Path) -> None:
    with started(LIVE, tmp_path / "old") as old, started(HOLDFAST, tmp_path / "new") as new:
        for path, body in {
            "sys/mounts/pki": {"type": "pki"},
            "pki/root/generate/internal": {"common_name": "ca", "key_type": "ec"},
            "pki/roles/web": {"allow_any_name": True, "key_type": "ec", "ttl": "1h"},
            "pki/config/crl": {"auto_rebuild": True, "enable_delta": True},
            "pki/issue/web": {"common_name": "web"},
            "sys/auth/userpass": {"type": "userpass"},
            "auth/userpass/users/ann": {"password": VALUE},
            "auth/userpass/users/bob": {"password": VALUE},
        }.items():
            call(old, path, body)
        for _attempt in range(6):
            old.request("POST", "auth/userpass/login/ann", {"password": "wrong"})
        call(old, "sys/seal")  # Vault stores its count of certificates when it seals.
        old.unseal(old.shares())
        snapshot, keys = saved(old)
        snapshot, report = accept_all(snapshot, "holdfast", keys)
        assert [item["name"] for item in report["left_behind"]] == ["pki/"]
        assert "enable_delta" in report["left_behind"][0]["what"]
        assert "1 issuer, 1 key, 2 certificates, 1 role" in report["left_behind"][0]["what"]
        restore(new, old, snapshot.read_bytes())
        assert [
            new.request("POST", f"auth/userpass/login/{name}", {"password": VALUE}).ok for name in ("ann", "bob")
        ] == [False, True]


@live
@pytest.mark.parametrize("direction", ["in", pytest.param("out", marks=pytest.mark.gate)])
def test_a_transit_seal_moves(direction: str, tmp_path: pathlib.Path) -> None:
    source, target = (LIVE, HOLDFAST) if direction == "in" else (HOLDFAST, LIVE)
    with contextlib.ExitStack() as stack:
        seal: dict[str, t.Any] = {"transit": stack.enter_context(transit_seal(LIVE, tmp_path / "transit"))}
        old, new = (
            stack.enter_context(SingleServer(name, tmp_path / product(name), seal)) for name in (source, target)
        )
        call(old, "sys/mounts/kv", {"type": "kv"})
        call(old, "kv/a", {"v": VALUE})
        path, keys = saved(old)
        assert "--config" in convert(path, product(target), keys).stderr
        call(
            new, "sys/storage/raft/snapshot", accept_all(path, product(target), {**keys, "seal": seal})[0].read_bytes()
        )
        new.token = old.token
        until(lambda: new.request("GET", "kv/a").ok)
        assert new.makes_a_root_token(old.shares())
