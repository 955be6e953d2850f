# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the secrets in a configuration, on holdfast and on BAO_BIN: when they are sent, and that none is shown."""

from __future__ import annotations

import contextlib
import hashlib
import json
import re
import shlex

import bcrypt
import pytest
from framework import configurations, used_vault
from framework.configurations import PASSWORD, absent, apply, entry, settles
from framework.products import LIVE
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import OutcomeUnknown
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure import (
    record,
    slow_hash,
    write_only,
    writing,
)
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure.client import ConfigClient
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed

server = configurations.server
warnings = configurations.warnings
OTHER = "another-password"
OWN = "chosen-by-the-user"
REVIEWER = "eyJhbGciOiJSUzI1NiJ9.e30.c2ln"


@pytest.fixture(scope="module", autouse=True)
def mounts(server):
    for method in ("userpass", "approle", "kubernetes"):
        server.call(f"sys/auth/{method}", type=method)
    apply(server, entry("sys/mounts/one", type="kv"), entry("sys/mounts/two", type="kv-v2"))


def user(name, password, **data):
    return entry(f"auth/userpass/users/{name}", {"password": password}, **data)


def initial(path, create_only, **data):
    return {"path": path, "data": data, "create_only": create_only}


def logs_in(server, name, password):
    return server.request("PUT", f"auth/userpass/login/{name}", {"password": password}).ok


def set_password(server, name, password):
    server.call(f"auth/userpass/users/{name}/password", password=password)


def recorded(server):
    return json.loads(server.read(record.PRIVATE_PATH)["write_only"])


def shows_slow_hashes(server):
    return bool(re.search("[0-9a-f]{16}:[0-9a-f]{32}", json.dumps(server.read(record.PATH))))


def store_as_released(server, **tables):
    """Replace the record with one as version 0.10.0 stored it, as the restore of an older snapshot does."""
    salt = (server.read(record.PATH) or {}).get("salt", "salt")
    server.call(record.PRIVATE_PATH, "DELETE")
    server.call(record.PATH, salt=salt, **{name: json.dumps(table) for name, table in tables.items()})


def token_with(server, rules):
    paths = {path: {"capabilities": list(names)} for path, names in rules.items()}
    server.call("sys/policies/acl/limited", policy=json.dumps({"path": paths}))
    return server.call("auth/token/create", policies=["limited"])["auth"]["client_token"]


def test_a_changed_value_is_sent_and_an_unchanged_one_is_not(server, warnings):
    settles(server, user("ann", PASSWORD), user("bob", PASSWORD))
    result = settles(server, user("ann", OTHER), user("bob", PASSWORD, token_ttl=60))
    assert result["secrets_sent"] == ["auth/userpass/users/ann"]
    assert result["summary"] == ["configuration: 2 objects, 2 written", "secrets sent to: auth/userpass/users/ann"]
    assert result["diff"][0]["after"] == "state: present\npassword: (hidden, written)\n"
    assert (logs_in(server, "ann", OTHER), logs_in(server, "ann", PASSWORD)) == (True, False)

    set_password(server, "ann", OWN)
    result = settles(server, user("Ann", OTHER, token_policies=["web"]))
    assert "password" not in result["diff"][0]["after"]
    assert logs_in(server, "ann", OWN)

    apply(server, user("ann", OTHER), resend=["auth/userpass/users/ann"])
    assert logs_in(server, "ann", OTHER)
    assert warnings == []


def test_a_password_is_sent_again_after_a_hash_has_replaced_it(server):
    password_hash = bcrypt.hashpw(OTHER.encode(), bcrypt.gensalt(5, b"2a")).decode()
    hashed = entry("auth/userpass/users/tom", {"password_hash": password_hash})
    settles(server, user("tom", PASSWORD))
    apply(server, hashed, resend=[hashed["path"]])
    for declared, password in [(user("tom", PASSWORD), PASSWORD), (hashed, OTHER)]:
        settles(server, declared)
        assert logs_in(server, "tom", password)


@pytest.mark.parametrize("empty", ["", None])
def test_an_empty_password_is_refused_because_the_old_one_would_stay(server, empty):
    apply(server, user("una", PASSWORD))
    for check in (True, False):
        with pytest.raises(ModuleFailed, match="password of auth/userpass/users/una is empty"):
            apply(server, user("val", PASSWORD), user("una", empty), check=check)
    assert server.read("auth/userpass/users/val") is None


def test_the_values_of_one_entry_change_separately(server):
    def role(role_id, uses):
        return entry("auth/approle/role/two", {"role_id": role_id, "secret_id_num_uses": uses})

    settles(server, role("declared-id", 1))
    server.call("auth/approle/role/two/role-id", role_id="rotated-id")
    settles(server, role("declared-id", 2))
    assert server.read("auth/approle/role/two/role-id")["role_id"] == "rotated-id"
    server.call("auth/approle/role/two", secret_id_num_uses=7)
    settles(server, role("next-id", 2))
    assert server.read("auth/approle/role/two/role-id")["role_id"] == "next-id"
    assert server.read("auth/approle/role/two")["secret_id_num_uses"] == 7

    settles(server, entry("auth/approle/role/two", {"role_id": "only-id"}))
    settles(server, role("next-id", 2))
    assert server.read("auth/approle/role/two/role-id")["role_id"] == "next-id"


def test_an_existing_object_without_a_hash_is_refused_until_one_way_is_chosen(server, warnings):
    settles(server, user("ed", PASSWORD), entry("auth/approle/role/added"))
    for name in ("cy", "di"):
        server.call(f"auth/userpass/users/{name}", password=OWN)
    others = [user("ed", OTHER), user("cy", PASSWORD), entry("auth/approle/role/added", {"role_id": "added-id"})]
    hashes = recorded(server)
    for check in (True, False):
        with pytest.raises(ModuleFailed, match=r"Nothing was configured.*users/cy, .*role/added, .*users/di\."):
            apply(server, *others, user("di", PASSWORD), check=check)
    assert recorded(server) == hashes
    assert logs_in(server, "ed", PASSWORD)

    entries = [*others, initial("auth/userpass/users/di", {"password": PASSWORD})]
    with pytest.raises(ModuleFailed) as failure:
        apply(server, *entries)
    assert failure.value.result["secrets_refused"]
    paths = failure.value.result["msg"].partition("-e holdfast_config_resend_only=")[2].split(",")
    apply(server, *entries, resend=paths)
    assert not apply(server, *entries)["changed"]
    assert (logs_in(server, "cy", PASSWORD), logs_in(server, "cy", OWN)) == (True, False)
    assert logs_in(server, "di", OWN)
    assert server.read("auth/approle/role/added/role-id")["role_id"] == "added-id"
    assert warnings == []


def test_the_printed_variable_carries_any_path(server):
    path = "identity/entity/name/Ann's team, east"
    server.call(path, policies=["old"])
    declared = entry(path, {"policies": ["new"]})
    with pytest.raises(ModuleFailed) as failure:
        apply(server, declared)
    (argument,) = shlex.split(failure.value.result["msg"].partition(" -e ")[2])
    apply(server, declared, resend=json.loads(argument)["holdfast_config_resend_only"])
    assert server.read(path)["policies"] == ["new"]


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_released_hashes_are_moved_and_keep_their_meaning(server, monkeypatch, warnings, is_interrupted):
    apply(server, user("lou", PASSWORD), user("max", PASSWORD), resend_write_only=True)
    set_password(server, "lou", OWN)
    store_as_released(server, write_only=recorded(server))
    entries = [user("lou", PASSWORD), user("max", OTHER)]
    assert apply(server, *entries, check=True)["written"] == ["auth/userpass/users/max"]
    assert shows_slow_hashes(server)

    if is_interrupted:
        put = ConfigClient.put

        def put_only_the_first(client, path, *arguments, **options):
            if path == record.PATH:
                raise OutcomeUnknown("no response")
            return put(client, path, *arguments, **options)

        with monkeypatch.context() as patch:
            patch.setattr(ConfigClient, "put", put_only_the_first)
            with pytest.raises(ModuleFailed, match="no response"):
                apply(server, *entries)
    assert settles(server, *entries)["written"] == ["auth/userpass/users/max"]
    assert (logs_in(server, "lou", OWN), logs_in(server, "max", OTHER)) == (True, True)
    assert not shows_slow_hashes(server)
    assert warnings == []


def test_a_run_without_secrets_moves_the_hashes_or_warns(server, warnings):
    apply(server, user("ned", PASSWORD))
    hashes = recorded(server)
    store_as_released(server, write_only=hashes)
    released_token = token_with(server, dict.fromkeys(("auth/*", record.PATH), ("create", "read", "update")))
    settles(server, entry("auth/approle/role/noted", bound_cidr_list="10.0.0.0/8"), token=released_token)
    assert "must be moved" in warnings[-1]
    assert not apply(server)["changed"]
    assert recorded(server) == hashes
    assert not shows_slow_hashes(server)


def test_a_value_must_match_the_hashes_of_both_releases(server):
    settles(server, user("oz", PASSWORD), user("pat", PASSWORD))
    set_password(server, "oz", OWN)
    set_password(server, "pat", OTHER)
    passwords = {"oz": PASSWORD, "pat": OTHER}
    hashes = {f"auth/userpass/users/{name}": {"password": slow_hash.of(value)} for name, value in passwords.items()}
    server.call(record.PATH, **{**(server.read(record.PATH) or {}), "write_only": json.dumps(hashes)})
    assert settles(server, user("oz", PASSWORD), user("pat", PASSWORD))["written"] == ["auth/userpass/users/pat"]
    assert (logs_in(server, "oz", OWN), logs_in(server, "pat", PASSWORD)) == (True, True)


@pytest.mark.parametrize("is_slow", [True, False], ids=["0.10.0", "0.9.0"])
def test_the_hash_of_a_secret_in_data_is_hidden_from_readers_too(server, monkeypatch, is_slow):
    declared = entry(f"identity/entity/name/normalised-{is_slow}", metadata={"api_token": "s3cret", "is_new": True})
    with monkeypatch.context() as patch:
        if not is_slow:
            patch.setattr(record, "_is_secret", lambda _change, _name: False)
        settles(server, declared)
    forms = json.loads(server.read(record.PRIVATE_PATH if is_slow else record.PATH)["hashes"])
    store_as_released(server, hashes=forms)
    assert not apply(server, declared)["changed"]
    assert forms[declared["path"]]["metadata"] not in json.dumps(server.read(record.PATH))
    assert not apply(server, declared)["changed"]
    reader = token_with(server, {"identity/*": ["read"], record.PATH: ["read"]})
    result = apply(server, declared, token=reader, check=True)
    assert (result["changed"], result["not_compared"]) == (False, [declared["path"]])


@pytest.mark.parametrize("moment", ["before its mark", "before its write", "after its write"])
@pytest.mark.parametrize("password", [PASSWORD, OTHER], ids=["unchanged", "changed"])
@pytest.mark.parametrize("other_fails", [False, True])
def test_overlapping_runs_leave_no_wrong_hash(server, monkeypatch, moment, password, other_fails):
    path = "auth/userpass/users/quin"
    apply(server, user("quin", PASSWORD))
    owner, name = (write_only.WriteOnlyValues, "begin") if moment == "before its mark" else (writing.Write, "send")
    original = getattr(owner, name)
    send = writing.Write.send

    def send_and_lose_the_response(write):
        send(write)
        raise OutcomeUnknown("no response")

    def run_the_other():
        with monkeypatch.context() as patch, contextlib.suppress(ModuleFailed):
            patch.setattr(owner, name, original)
            if other_fails:
                patch.setattr(writing.Write, "send", send_and_lose_the_response)
            apply(server, user("quin", OWN))

    def overlapped(instance):
        if moment != "after its write":
            run_the_other()
        original(instance)
        if moment == "after its write":
            run_the_other()

    with monkeypatch.context() as patch:
        patch.setattr(owner, name, overlapped)
        with pytest.raises(ModuleFailed, match="another run has worked on"):
            apply(server, user("quin", password), resend=[path])
    assert not slow_hash.is_one(recorded(server)[path]["password"])
    settles(server, user("quin", password))
    assert logs_in(server, "quin", password)


def test_a_path_that_would_lose_its_secret_gets_it_again(server, warnings):
    server.call("sys/mounts/pki", type="pki")
    certificate = server.call("pki/root/generate/internal", common_name="a", key_type="ec")["data"]["certificate"]
    path = "auth/kubernetes/config"
    fields = {"kubernetes_host": f"https://{used_vault.NOWHERE}", "kubernetes_ca_cert": certificate}
    secret = {"token_reviewer_jwt": REVIEWER}
    for issuer in ("a", "b"):
        server.call(path, **fields, issuer="a")  # This erases the secret, which the server shows.
        settles(server, entry(path, secret, issuer=issuer))
        assert server.read(path)["token_reviewer_jwt_set"]
    settles(server, entry(path, secret, issuer="c"))
    assert server.read(path)["token_reviewer_jwt_set"]
    for check in (True, False):
        with pytest.raises(ModuleFailed, match=r"Nothing was configured.*move it from create_only to write_only"):
            apply(server, initial(path, secret, issuer="d"), check=check)
    assert warnings == []


def test_a_create_only_value_is_sent_once(server, warnings):
    path = "auth/userpass/users/fay"
    result = settles(server, initial(path, {"password": PASSWORD}))
    assert PASSWORD not in json.dumps(result)
    assert not apply(server, initial(path, {"password": OTHER}), resend_write_only=True)["changed"]
    settles(server, initial(path, {"password": OTHER}, token_policies=["web"]))
    assert logs_in(server, "fay", PASSWORD)
    apply(server, initial(path, {"password": OTHER}), resend=[path])
    assert logs_in(server, "fay", OTHER)
    with pytest.raises(ModuleFailed, match="move create_only to the entry of the role"):
        apply(server, initial("auth/approle/role/any/role-id", {"role_id": "never-sent"}))
    with pytest.raises(ModuleFailed, match="holdfast-config cannot be pruned"):
        apply(server, prune=["holdfast-config"])
    with pytest.raises(ModuleFailed, match=r"password of .* is in create_only, and also in"):
        apply(server, {**user("fay", PASSWORD), "create_only": {"password": OTHER}})
    assert warnings == []


@pytest.mark.parametrize(
    ("path", "values"),
    [
        ("one/never", {"password": PASSWORD}),
        ("two/data/never", {"data": {"password": PASSWORD}}),
        ("transit/keys/never", {"exportable": True}),
        ("ssh/config/ca", {"generate_signing_key": True}),
    ],
)
def test_write_only_is_refused_where_a_change_would_not_be_sent(server, path, values):
    engines = [entry(f"sys/mounts/{name}", type=name) for name in ("transit", "ssh")]
    for check in (True, False):
        with pytest.raises(ModuleFailed, match=f"cannot have write_only: {path}.*create_only") as failure:
            apply(server, *engines, entry(path, values), check=check)
        assert failure.value.result["secrets_refused"]
    assert server.read(path) is None
    assert "transit/" not in server.read("sys/mounts")


def test_a_kv_secret_keeps_the_values_that_it_was_created_with(server):
    key = "create_only"

    def secrets(password, port):
        return (
            {"path": f"one/{key}", "data": {"port": port}, key: {"password": password}},
            {"path": f"two/data/{key}", "data": {"data": {"port": port}}, key: {"data": {"password": password}}},
        )

    assert len(settles(server, *secrets(PASSWORD, 1))["secrets_sent"]) == 2
    assert not apply(server, *secrets(OTHER, 1))["changed"]
    settles(server, *secrets(OTHER, 2))
    assert server.read(f"one/{key}") == server.read(f"two/data/{key}")["data"] == {"password": PASSWORD, "port": 2}


@pytest.mark.parametrize("key", ["data", "create_only"])
def test_a_secret_with_the_key_path_is_stored_or_the_run_fails(server, key):
    path = f"one/folder/path-in-{key}"
    for _attempt in range(2):
        try:
            apply(server, {"path": path, key: {"path": "/srv/backups"}})
        except ModuleFailed:
            assert server.read(path) != {"path": "/srv/backups"}
        else:
            assert server.read(path) == {"path": "/srv/backups"}


@pytest.mark.parametrize("path", ["one/altered", "two/data/altered"])
def test_a_secret_that_is_stored_differently_fails_the_run(server, monkeypatch, path):
    def fields(password):
        return {"data": {"password": password}} if "/data/" in path else {"password": password}

    monkeypatch.setattr(writing.Write, "send", lambda _write: server.call(path, **fields(OTHER)))
    with pytest.raises(ModuleFailed, match=f"{path} now has another value for password") as failure:
        apply(server, initial(path, fields(PASSWORD)))
    assert failure.value.result["written"] == [path]
    assert OTHER not in json.dumps(failure.value.result)


def test_an_existing_mount_without_a_hash_can_be_sent_its_values(server):
    server.call("sys/mounts/by-hand", type="kv", description="old")
    declared = entry("sys/mounts/by-hand", {"description": "new"}, type="kv")
    with pytest.raises(ModuleFailed, match=r"resend_only=sys/mounts/by-hand$"):
        apply(server, declared)
    apply(server, declared, resend=[declared["path"]])
    assert server.read("sys/mounts")["by-hand/"]["description"] == "new"
    assert not apply(server, declared)["changed"]


def test_a_mount_gets_its_changed_values(server):
    for description in ("first", "second"):
        settles(server, entry("sys/mounts/described", {"description": description}, type="kv"))
        assert server.read("sys/mounts")["described/"]["description"] == description
    settles(server, initial("sys/mounts/described", {"description": "third"}, config={"max_lease_ttl": "1h"}))
    assert server.read("sys/mounts")["described/"]["description"] == "second"


def test_a_value_is_sent_again_after_a_write_with_an_unknown_outcome(server, monkeypatch):
    settles(server, user("gus", PASSWORD), user("hal", PASSWORD))
    set_password(server, "hal", OWN)
    send = writing.Write.send

    def send_and_lose_the_response(write):
        send(write)
        raise OutcomeUnknown("no response")

    with monkeypatch.context() as patch:
        patch.setattr(writing.Write, "send", send_and_lose_the_response)
        with pytest.raises(ModuleFailed, match="no response"):
            apply(server, user("gus", OTHER), user("hal", OTHER))
    with pytest.raises(ModuleFailed, match="answered 400"):
        apply(server, user("hal", OTHER, token_ttl=60, token_max_ttl=30))
    assert settles(server, user("gus", PASSWORD), user("hal", PASSWORD))["written"] == ["auth/userpass/users/gus"]
    assert logs_in(server, "gus", PASSWORD)
    assert logs_in(server, "hal", OWN)


def test_the_record_has_only_salted_slow_hashes_of_existing_objects(server, monkeypatch):
    mount = entry("sys/auth/brief", type="approle")
    roles = [entry(f"auth/brief/role/{name}", {"role_id": name, "secret_id_ttl": 60}) for name in ("a", "b")]
    settles(server, mount, *roles)
    first, second = (recorded(server)[role["path"]]["secret_id_ttl"] for role in roles)
    assert first != second
    assert slow_hash.matches(first, "60")

    iterations = []
    derive = hashlib.pbkdf2_hmac

    def counted(name, text, salt, count, **options):
        iterations.append(count)
        return derive(name, text, salt, count, **options)

    monkeypatch.setattr(hashlib, "pbkdf2_hmac", counted)
    assert not apply(server, *roles)["changed"]
    assert iterations == [40_000] * len(roles)

    settles(server, absent(roles[0]["path"]))
    assert [path for path in recorded(server) if "brief" in path] == [roles[1]["path"]]
    settles(server, absent(mount["path"]), allow_unmount=True)
    assert "brief" not in json.dumps(recorded(server))


@pytest.mark.parametrize(("granted", "missing"), [(["list"], "read"), (["read"], "update"), (["update"], "read")])
def test_a_token_that_cannot_use_the_record_writes_nothing(server, granted, missing):
    apply(server, user("ivy", PASSWORD))
    everything = ("create", "read", "update")
    token = token_with(server, {"auth/*": everything, record.PATH: everything, record.PRIVATE_PATH: granted})
    message = f"allows to {missing} {record.PRIVATE_PATH}"
    with pytest.raises(ModuleFailed, match=f"Nothing was configured.*{message}") as failure:
        apply(server, entry("auth/approle/role/earlier"), user("ivy", OTHER), token=token)
    assert failure.value.result["secrets_refused"]
    if "read" in granted:
        summary = apply(server, user("ivy", OTHER), token=token, check=True)["summary"]
        assert message in summary[1]
    assert not server.read("auth/approle/role/earlier")
    assert logs_in(server, "ivy", PASSWORD)


def test_the_documented_permissions_suffice(server, warnings):
    server.request("DELETE", record.MOUNT_PATH)
    rules = {"auth/*": ("create", "read", "update")}
    settles(server, initial("auth/userpass/users/jo", {"password": PASSWORD}), token=token_with(server, rules))
    rules[record.PATH] = rules[record.PRIVATE_PATH] = ("create", "read", "update")
    with pytest.raises(ModuleFailed, match=r"Nothing was configured.*allows to update sys/mounts/holdfast-config"):
        apply(server, user("kim", PASSWORD), token=token_with(server, rules))
    settles(server, user("kim", PASSWORD), token=token_with(server, {**rules, record.MOUNT_PATH: ["update"]}))
    settles(server, user("kim", OTHER), token=token_with(server, rules))
    only_read = token_with(server, {"auth/*": ["read"], record.PATH: ["read"]})
    assert apply(server, user("kim", PASSWORD), token=only_read, check=True)["summary"] == [
        "configuration: 1 object, all compared fields match",
        "secrets not compared, as this token may not read their hashes: auth/userpass/users/kim",
    ]
    with pytest.raises(ModuleFailed, match=f"Nothing was configured.*allows to read {record.PRIVATE_PATH}"):
        apply(server, user("kim", PASSWORD), token=only_read)
    assert warnings == []


def test_no_diff_or_message_shows_a_declared_or_stored_secret(server, warnings):
    stored, declared = "stored-credential", "declared-credential"
    private_key = "-----BEGIN PRIVATE KEY-----\nVALUE\n-----END PRIVATE KEY-----"

    def entries(value):
        objects = [
            entry("auth/approle/role/shown", role_id=f"{value}-1"),
            entry("auth/approle/role/part"),
            entry("auth/approle/role/part/role-id", role_id=f"{value}-2"),
            entry("identity/entity/name/robot", aliases={"approle": f"{value}-1"}, metadata={"API_Token": value}),
            entry("identity/entity/name/keyed", metadata={"pem": private_key.replace("VALUE", value)}),
        ]
        if server.program != HOLDFAST:
            connection = {"plugin_name": "mysql-database-plugin", "verify_connection": False}
            objects += [
                entry("sys/mounts/database", type="database"),
                entry("sys/mounts/totp", type="totp"),
                entry("database/config/a", **connection, connection_url=f"a:{value}@tcp(a)/", licence=value),
                entry("totp/keys/a", url=f"otpauth://totp/{value}:b?secret=JBSWY3DPEHPK3PXP"),
            ]
        return objects

    results = []
    for value in (stored, declared):
        results += [apply(server, *entries(value), check=True), settles(server, *entries(value))]
    with pytest.raises(ModuleFailed) as failure:  # Another role has that ID.
        apply(server, entry("auth/approle/role/copy", role_id=f"{declared}-1"))
    with pytest.raises(ModuleFailed, match="did not store it as written") as conflict:
        apply(server, *entries(stored)[:1], entry("auth/approle/role/shown/role-id", role_id=f"{stored}-3"))
    text = json.dumps([results, warnings, failure.value.result, conflict.value.result])
    assert "credential" not in text
    assert "role_id: (hidden, written)" in text
    assert not shows_slow_hashes(server)
    if server.program != HOLDFAST:
        assert slow_hash.is_one(json.loads(server.read(record.PRIVATE_PATH)["hashes"])["totp/keys/a"]["url"])


@pytest.mark.parametrize("secret", ['credential"1', "credential\\'2", "credential\n", 'credential"ü'])
def test_a_secret_is_hidden_if_the_server_repeats_it_with_escapes(server, secret):
    for name in ("token_ttl", "token_bound_cidrs"):
        with pytest.raises(ModuleFailed, match=r"answered [45]00") as failure:
            apply(server, initial("auth/approle/role/escaped", {name: secret}))
        assert "credential" not in json.dumps(failure.value.result)


def test_an_alias_that_is_declared_by_its_id_does_not_show_its_role_id(server):
    role_id = "aliased-credential"
    entity_id = server.call("identity/entity", name="aliased")["data"]["id"]
    accessor = server.read("sys/auth")["approle/"]["accessor"]
    alias = server.call("identity/entity-alias", name=role_id, canonical_id=entity_id, mount_accessor=accessor)
    path = f"identity/entity-alias/id/{alias['data']['id']}"
    for declared in (entry(path, name=f"{role_id}-2"), entry(path, canonical_id=entity_id), absent(path)):
        text = json.dumps(apply(server, declared, check=True, show_drift=True))
        assert "(hidden" in text
        assert role_id not in text


if LIVE:
    LDAP = {name: value for name, value in used_vault.LDAP.items() if name != "bindpass"}
    DATABASE = {"plugin_name": "postgresql-database-plugin", "connection_url": f"postgresql://{used_vault.NOWHERE}/a"}
    # The mount, path and secret of each object that keeps its secret, its other fields, and a change.
    SERVICES = [
        ("auth/ldap", "config", "bindpass", LDAP, {"userattr": "uid"}),
        ("auth/kerberos", "config/ldap", "bindpass", LDAP, {"userattr": "uid"}),
        ("auth/radius", "config", "secret", {"host": "127.0.0.1"}, {"port": 2}),
        ("mounts/database", "config/a", "password", DATABASE, {"allowed_roles": ["a"]}),
        (
            "mounts/kubernetes",
            "config",
            "service_account_jwt",
            {"kubernetes_host": "https://a"},
            {"kubernetes_host": "https://b"},
        ),
        ("mounts/ldap", "config", "bindpass", LDAP, {"userattr": "uid"}),
    ]

    def stored_text(server, folder):
        """Return all values below a folder of the storage."""
        texts = []
        for name in server.read(f"sys/raw/{folder}?list=true")["keys"]:
            if name.endswith("/"):
                texts.append(stored_text(server, folder + name))
            else:
                texts.append(server.read(f"sys/raw/{folder}{name}")["value"])
        return "".join(texts)

    @pytest.mark.live
    def test_the_credential_for_a_service_is_set_and_survives_its_rotation(tmp_path, warnings):
        with SingleServer(LIVE, tmp_path, settings={"raw_storage_endpoint": True}) as server:
            catalog = server.read("sys/plugins/catalog")
            for mount, below, secret, fields, change in SERVICES:
                table, kind = mount.split("/")
                if kind not in catalog["auth" if table == "auth" else "secret"]:  # OpenBao 2.7 has fewer built in.
                    continue
                path = f"{mount.removeprefix('mounts/')}/{below}"
                instructions = {"verify_connection": False} if kind == "database" else {}
                values = {secret: PASSWORD, **instructions}
                settles(server, entry(f"sys/{mount}", type=kind), entry(path, values, **fields))
                folder = f"{table.replace('mounts', 'logical')}/{server.read(f'sys/{table}')[f'{kind}/']['uuid']}/"
                assert PASSWORD in stored_text(server, folder), path
                server.call(path, **fields, **instructions, **{secret: OWN})
                settles(server, entry(path, values, **fields | change))
                assert OWN in stored_text(server, folder), path

            if "ldap" in catalog["auth"]:
                server.call("sys/auth/older", type="ldap")  # Its settings can be read before they are written.
                result = settles(server, initial("auth/older/config", {"bindpass": PASSWORD}, **LDAP))
                assert "bindpass: (hidden, written)" in result["diff"][0]["after"]
        assert [text for text in warnings if "record" in text] == []
