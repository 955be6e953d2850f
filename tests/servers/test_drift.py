# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the drift report on holdfast and on BAO_BIN: what it finds without a list of paths, and when it is quiet."""

from __future__ import annotations

import json
import re
from unittest import mock

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from framework import used_vault
from framework.access import ACL, example_entries, ship_policies, signed_token, token_with
from framework.configurations import PASSWORD, RULES, apply, entry
from framework.products import IS_OPENBAO, LIVE, PRODUCTS
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents.source import Source
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure.entries import Entry
from ansible_collections.holdfast.raft.plugins.module_utils._features.drift import fields as drift_fields
from ansible_collections.holdfast.raft.plugins.modules import config_export
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

AUTOPILOT = "sys/storage/raft/autopilot/configuration"
READS_APPS = '\npath "apps/*" { capabilities = ["read"] }\n'
DRIFT = "holdfast-config-drift"


@pytest.fixture(params=PRODUCTS)
def server(request, tmp_path):
    with SingleServer(request.param, tmp_path) as started:
        yield started


def printed_reader(server, entries, **options):
    """Store the printed policies, and return a token with the one for the drift report."""
    for name, text in apply(server, *entries, check=True, show_policies=True, **options)["policies"].items():
        server.call(ACL + name, policy=text)
    return token_with(server, DRIFT)


def drift(server, entries, **options):
    """Return the kind of each item of a dry run's report, by its path."""
    result = apply(server, *entries, check=True, show_drift=True, **options)
    assert PASSWORD not in json.dumps(result)
    return {item["path"]: item["kind"] for item in result["drift"]}


def widen(server, name, rules=READS_APPS):
    server.call(ACL + name, policy=server.read(ACL + name)["policy"] + rules)


def test_the_example_has_no_drift_until_someone_changes_it_by_hand(server):
    entries = example_entries()
    server.call("sys/mounts/former", type="ssh")
    ship_policies(server)
    server.call("sys/mounts/former", "DELETE")
    apply(server, *entries)
    role_id = server.read("auth/approle/role/web/role-id")["role_id"]
    server.call("auth/approle/login", role_id=role_id, **server.call("auth/approle/role/web/secret-id")["data"])
    server.call("apps/data/web/database", data={"password": PASSWORD})
    server.call("pki/issue/web", common_name="a.example")
    job = token_with(server, *server.read("auth/ci/role/nightly")["token_policies"])
    applying_job = token_with(server, *server.read("auth/ci/role/apply")["token_policies"])
    for token in (server.token, job, applying_job, printed_reader(server, entries)):
        assert drift(server, entries, token=token) == {}

    server.call(f"{ACL}admin", policy='path "*" { capabilities = ["create", "read", "update", "delete", "sudo"] }')
    server.call("auth/ci/role/debug", role_type="jwt", user_claim="sub", bound_audiences="a", token_policies="admin")
    server.call("auth/approle/role/debug", token_policies="admin", role_id=PASSWORD)
    widen(server, "holdfast-status")
    server.call("apps/config", max_versions=1)
    server.call(AUTOPILOT, cleanup_dead_servers=True, min_quorum=3)
    widen(server, "web")
    server.call("auth/approle/role/web", token_period="1h")
    server.call("pki/roles/web", **server.read("pki/roles/web") | {"allow_any_name": True})
    server.call("sys/mounts/apps/tune", max_lease_ttl="5h")
    server.call("sys/auth/by-hand", type="userpass")
    found = {
        f"{ACL}admin": "no_entry",
        "auth/ci/role/debug": "no_entry",
        "auth/approle/role/debug": "no_entry",
        f"{ACL}holdfast-status": "altered",
        "apps/config": "no_entry",
        AUTOPILOT: "no_entry",
        "auth/approle/role/web": "undeclared_fields",
        "pki/roles/web": "undeclared_fields",
        "sys/mounts/apps": "undeclared_fields",
        "sys/auth/by-hand": "no_entry",
    }
    assert drift(server, entries, token=job) == found
    assert apply(server, *entries, check=True, token=job)["written"] == [f"{ACL}web"]

    server.call("pki/roles/any", allow_any_name=True)
    server.call("auth/token/roles/any", allowed_policies="admin")
    server.call("auth/token/roles/holdfast-snapshot", allowed_policies="admin")
    server.call(f"{ACL}holdfast-debug", policy=RULES)
    server.call(f"{ACL}holdfast-seal", policy=RULES)
    widen(server, "default")
    widen(server, DRIFT)
    widen(server, "holdfast-upgrade", '\npath "apps/data/web/config" { capabilities = ["read"] }')
    widen(server, "holdfast-metrics", '\npath "sys/metrics" { policy = "write" }')
    server.call("sys/auth/token/tune", passthrough_request_headers=["Authorization"])
    server.call("identity/entity/name/eve", policies=["admin"])
    server.call("identity/entity/name/harmless")
    server.call("identity/group/name/admins", policies=["admin"])
    added = (f"{ACL}holdfast-debug", "pki/roles/any", "auth/token/roles/any", "sys/auth/token")
    found |= dict.fromkeys((*added, "identity/entity/name/eve", "identity/group/name/admins"), "no_entry")
    altered = ("default", DRIFT, "holdfast-upgrade", "holdfast-seal", "holdfast-metrics")
    found |= dict.fromkeys((*(ACL + name for name in altered), "auth/token/roles/holdfast-snapshot"), "altered")
    assert drift(server, entries, token=job) == found
    assert not apply(server, *entries, show_drift=True)["deleted"]
    assert drift(server, entries) == found


def test_what_the_token_cannot_list_is_drift_unless_another_tool_manages_it(server):
    entries = [entry("sys/auth/approle", type="approle"), entry("auth/approle/role/Web")]
    apply(server, *entries)
    server.call("sys/auth/other", type="userpass")
    server.call("auth/other/users/ann", password=PASSWORD)
    for name in ("tf-web", "tf", "team/a"):
        server.call(ACL + name, policy=RULES)
    assert set(drift(server, entries)) == {
        *("sys/auth/other", "auth/other/users/ann"),
        *(ACL + name for name in ("tf-web", "tf", "team/a")),
    }

    ignored = ["sys/auth/other", "auth/other", "auth/approle/role", f"{ACL}tf-*", f"{ACL}team", f"{ACL}t"]
    reader = printed_reader(server, entries, drift_ignore=ignored)
    assert drift(server, entries, token=reader, drift_ignore=ignored) == {f"{ACL}tf": "no_entry"}
    ignored = ["sys/auth/other", ACL]
    unreadable = dict.fromkeys(("auth/approle/role", "auth/other/users"), "unreadable")
    assert drift(server, entries, token=reader, drift_ignore=ignored) == unreadable
    with pytest.raises(ModuleFailed, match="Nothing was configured"):
        drift(server, entries, drift_ignore=["auth/*/role"])

    if server.program == HOLDFAST or IS_OPENBAO:
        rule = 'path "auth/approle/role/" {\n capabilities = ["list"]\n list_scan_response_keys_filter_path = "a"\n}'
        server.call(f"{ACL}filtering", policy=rule.replace('"a"', '"{{ .path }}{{ .key }}"'))
        server.call("auth/approle/role/hidden")
        token = token_with(server, DRIFT, "filtering")
        assert drift(server, entries, token=token, drift_ignore=ignored)["sys/policies"] == "unreadable"
        widen(server, "filtering", f'\npath "{ACL}filtering" {{ capabilities = ["read"] }}')
        assert drift(server, entries, token=token, drift_ignore=ignored) == unreadable


def test_everything_that_an_export_would_write_is_drift_and_the_printed_policy_suffices(server, tmp_path):
    def exported():
        path = tmp_path / "export.yml"
        run_module(config_export.main, server.options(path=path))
        return set(re.findall(r"(?m)^  (?:# )?- path: (\S+)$", path.read_text()))

    def write(path, **body):
        response = server.request("POST", path, body)
        assert response.ok or server.program == HOLDFAST, response.text
        return response.json() if response.content else {}

    by_itself = exported()
    assert drift(server, []) == {}
    used_vault.fill(write)
    write(f"{ACL}team/web", policy=RULES)
    write("pki/config/acme", allowed_roles="web")
    write("ssh/config/zeroaddress", roles="otp")
    write("transit/cache-config", size=100)
    expected = exported() - by_itself
    assert {"auth/people/users/u", "pki/config/crl", "identity/group/name/team"} < expected
    assert drift(server, []) == dict.fromkeys(expected, "no_entry")
    assert drift(server, [], token=printed_reader(server, [])) == dict.fromkeys(expected, "no_entry")


def test_logins_cause_no_drift_in_a_declared_group_but_an_alias_or_a_display_name_does(server):
    server.call("sys/mounts/pki", type="pki")
    ca = server.call("pki/root/generate/internal", common_name="ca", key_type="ec")["data"]["certificate"]
    key = ec.generate_private_key(ec.SECP256R1())
    pem = key.public_key().public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
    entries = [
        entry("sys/mounts/pki", type="pki"),
        entry("sys/auth/cert", type="cert"),
        entry("sys/auth/jwt", type="jwt"),
        entry("auth/cert/certs/Web", certificate=ca),
        entry("auth/jwt/config", jwt_validation_pubkeys=[pem.decode().strip()]),
        entry("auth/jwt/role/people", role_type="jwt", user_claim="sub", groups_claim="groups", bound_subject="ann"),
        entry("identity/group/name/web", type="external", aliases={"jwt": "web"}),
        entry("identity/group/name/admins", type="external", policies=["admin"]),
    ]
    apply(server, *entries)
    jwt = signed_token(key, {"sub": "ann", "groups": ["web"], "iat": 1, "exp": 4102444800})
    server.call("auth/jwt/login", role="people", jwt=jwt)
    assert server.read("identity/group/name/web")["member_entity_ids"]
    assert drift(server, entries) == {}

    server.call("auth/cert/certs/web", certificate=ca, display_name="admin")
    admins = server.read("identity/group/name/admins")["id"]
    accessor = server.read("sys/auth")["jwt/"]["accessor"]
    server.call("identity/group-alias", name="everyone", mount_accessor=accessor, canonical_id=admins)
    assert drift(server, entries) == dict.fromkeys(
        ("auth/cert/certs/Web", "identity/group/name/admins"), "undeclared_fields"
    )


def test_the_number_of_requests_does_not_grow_with_the_roles_and_policies(server, monkeypatch):
    requests = []
    send = Source.send
    monkeypatch.setattr(Source, "send", lambda *given: requests.append(given[2]) or send(*given))
    entries = [entry("sys/auth/approle", type="approle")]
    counts = []
    for numbers in (range(1), range(1, 6)):
        for number in numbers:
            entries += [entry(f"auth/approle/role/r{number}"), entry(f"{ACL}p{number}", policy=RULES)]
            server.call(f"{ACL}other{number}", policy=RULES)
        requests.clear()
        assert len(apply(server, *entries, show_drift=True)["drift"]) == numbers.stop
        counts.append(len(requests))
    assert counts[0] == counts[1]


if IS_OPENBAO:

    @pytest.mark.live
    def test_access_in_a_namespace_is_drift(tmp_path):
        entries = [entry("sys/namespaces/team"), entry("team/sys/auth/approle", type="approle")]
        with SingleServer(LIVE, tmp_path) as server:
            reader = printed_reader(server, entries)
            apply(server, *entries)
            assert drift(server, entries, token=reader) == {}
            paths = ["auth/approle/role/a", "auth/token/roles/a", "identity/group/name/a", f"{ACL}holdfast-status"]
            for path in paths:
                server.call(f"team/{path}", **{"policy": RULES} if path.startswith(ACL) else {})
            assert set(drift(server, entries, token=reader)) == {f"team/{path}" for path in paths}
            ignored = ["team/auth", "team/identity", ACL]
            assert set(drift(server, entries, token=reader, drift_ignore=ignored)) == {f"team/{paths[-1]}"}


@pytest.mark.parametrize("version", ["v0.1.0", "latest"])
def test_the_version_of_a_plugin_is_no_undeclared_field(version):
    entries = [Entry("sys/auth/ldap", {"type": "ldap"})]
    mount = {"type": "ldap", "plugin_version": version}
    assert not drift_fields.of_mounts(mock.Mock(), entries, {"auth/ldap/": mount})
    assert drift_fields.of_mounts(mock.Mock(), entries, {"auth/ldap/": {**mount, "description": "staff"}})
