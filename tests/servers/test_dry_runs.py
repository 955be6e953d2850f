# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what a pipeline needs from a configuration, on holdfast and on BAO_BIN: dry runs, policies and drift."""

from __future__ import annotations

import json

import pytest
from framework import configurations, used_vault
from framework.configurations import PASSWORD, RULES, absent, apply, entry, settles
from framework.products import IS_OPENBAO, LIVE, PRODUCTS
from framework.single_server import HOLDFAST, SingleServer

from ansible_collections.holdfast.raft.plugins.module_utils._features.configure import objects, run
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed

warnings = configurations.warnings
READING, DRIFT, WRITING = "holdfast-config-read", "holdfast-config-drift", "holdfast-config-write"
PRUNE = ["sys/policies/acl", "auth/approle/role", "apps/metadata"]
WITH_CREDENTIALS = {
    "apps/data/settings",
    "auth/approle/role/web",
    "auth/userpass/users/ann",
    "identity/entity/name/ann",
    "identity/entity/name/bob",
    "identity/group/name/web",
}


@pytest.fixture(params=PRODUCTS)
def server(request, tmp_path):
    with SingleServer(request.param, tmp_path) as started:
        yield started


def configuration(ttl=600, member="ann"):
    """Return an entry of each kind that has permissions of its own."""
    return [
        entry("sys/mounts/apps", type="kv-v2", config={"max_lease_ttl": ttl * 10}),
        entry("sys/mounts/root-ca", type="pki", config={"max_lease_ttl": "900h"}),
        entry("sys/mounts/pki", type="pki"),
        entry("sys/mounts/transit", type="transit"),
        entry("sys/auth/approle", type="approle", config={"default_lease_ttl": ttl}),
        entry("sys/auth/userpass", type="userpass"),
        entry("sys/policies/acl/web", policy=RULES.replace("web", f"web{ttl}")),
        entry("sys/config/auditing/request-headers/X-Team", hmac=ttl == 600),
        {"path": "apps/data/web", "create_only": {"data": {"password": PASSWORD}}},
        entry("apps/data/settings", data={"ttl": ttl}),
        entry("auth/approle/role/web", token_policies=["web"], token_ttl=ttl, role_id=f"id-{ttl}"),
        entry("auth/token/roles/deploy", allowed_policies=["web"], token_period=ttl),
        entry("auth/userpass/users/ann", {"password": f"{PASSWORD}{ttl}"}, token_policies=["web"]),
        entry("identity/entity/name/ann", aliases={"userpass": f"ann{ttl}"}),
        entry("identity/entity/name/bob"),
        entry("identity/group/name/web", policies=["web"], member_entities=[member]),
        entry("root-ca/root/generate/internal", common_name="Root", key_type="ec", ttl="800h"),
        entry(
            "pki/intermediate/generate/internal",
            signed_by="root-ca",
            common_name="Servers",
            issuer_name="servers",
            key_name="servers",
            key_type="ec",
            ttl="700h",
        ),
        entry("pki/roles/web", allowed_domains=["example.com"], max_ttl=ttl, issuer_ref="servers"),
        entry("transit/keys/app"),
        entry("transit/keys/app/config", auto_rotate_period=ttl * 100),
    ]


def tokens_for(server, entries, names=(READING, WRITING), **options):
    """Store these policies as a dry run prints them, and return a token for each."""
    policies = apply(server, *entries, check=True, show_policies=True, **options)["policies"]
    tokens = []
    for name in names:
        server.call(f"sys/policies/acl/{name}", policy=policies[name])
        tokens.append(server.call("auth/token/create", policies=[name])["auth"]["client_token"])
    return tokens


def compared_diffs(diffs):
    return [diff for diff in diffs if diff["after_header"] not in WITH_CREDENTIALS]


def test_the_printed_policies_suffice_and_grant_nothing_else(server, warnings):
    branch, reader, writer = tokens_for(server, configuration(), (READING, DRIFT, WRITING), prune=PRUNE)
    for entries in (configuration(), configuration(900, "bob")):
        predicted = apply(server, *entries, prune=PRUNE, check=True, token=reader)
        diffs = apply(server, *entries, prune=PRUNE, check=True)["diff"]
        assert predicted["diff"] == [diff for diff in diffs if diff["after_header"] not in predicted["not_compared"]]
        on_branch = apply(server, *entries, prune=PRUNE, check=True, token=branch)
        assert set(on_branch["not_compared"]) <= WITH_CREDENTIALS
        assert compared_diffs(on_branch["diff"]) == compared_diffs(diffs)
        assert "auth/approle/role/web" in on_branch["written"], "its other fields are compared"
        assert predicted["summary"][1].startswith("This token could not apply these changes: permission denied")
        _counts, line = apply(server, *entries, prune=PRUNE, check=True, token=writer)["summary"]
        assert line.startswith("secrets would be sent to: ")
        with pytest.raises(ModuleFailed, match="Nothing was configured: permission denied"):
            apply(server, *entries, prune=PRUNE, token=reader)
        settles(server, *entries, prune=PRUNE, token=writer)
        result = apply(server, *entries, prune=PRUNE, check=True, token=reader, show_drift=True)
        assert result["summary"] == [
            f"configuration: {len(entries)} objects, all compared fields match",
            "secrets not compared, as this token may not read their hashes: auth/userpass/users/ann",
            "drift: none",
        ]
        result = apply(server, *entries, prune=PRUNE, check=True, token=branch)
        assert (result["changed"], set(result["not_compared"])) == (False, WITH_CREDENTIALS)
        for options in ({"check": True, "show_drift": True}, {"check": False}):
            with pytest.raises(ModuleFailed, match="Nothing was configured: permission denied"):
                apply(server, *entries, token=branch, **options)
        server.call("auth/approle/role/stale", token_ttl=5)
        server.call("apps/data/old/stale", data={"a": "b"})
    assert [text for text in warnings if "token" in text] == []

    def capabilities(token, path):
        return server.call("sys/capabilities", token=token, paths=[path])["data"][path]

    for path in ("apps/data/web", "apps/data/other", "auth/userpass/users/bob", "pki/issue/web", "sys/mounts/other"):
        assert capabilities(reader, path) == ["deny"], path
        assert sorted(capabilities(writer, path)) == (["create", "update"] if path == "apps/data/web" else ["deny"])
    assert capabilities(reader, "holdfast-config/secret-hashes") == ["deny"]
    for name in (READING, DRIFT):
        assert not {"create", "update", "delete"} & set(server.read(f"sys/policies/acl/{name}")["policy"].split('"'))
    with pytest.raises(ModuleFailed, match=r"no policy can name only apps/data/a\*"):
        apply(server, entry("apps/data/a*", data={"a": 1}), check=True, show_policies=True)


def test_the_printed_policies_work_for_names_with_capitals(server):
    entries = [
        entry("sys/auth/Apps", type="approle"),
        entry("sys/auth/userpass", type="userpass"),
        entry("sys/policies/acl/MyPolicy", policy=RULES),
        entry("auth/Apps/role/MyApp", token_ttl=60, role_id="my-id"),
        entry("auth/token/roles/Deploy", token_period=60),
        entry("auth/userpass/users/Ann", {"password": PASSWORD}),
        entry("identity/entity/name/Ann"),
        entry("identity/group/name/Web", member_entities=["Ann"]),
    ]
    reader, writer = tokens_for(server, entries)
    settles(server, *entries, token=writer)
    assert not apply(server, *entries, check=True, token=reader)["changed"]


def test_a_dry_run_shows_what_a_deletion_removes_and_needs_no_consent(server):
    server.call("sys/mounts/old", type="kv", description="of a former team")
    server.call("old/secret", password=PASSWORD)
    server.call("sys/policies/acl/old", policy=RULES)
    server.call("sys/auth/approle", type="approle")
    server.call("auth/approle/role/pruned", token_policies=["old"], role_id=PASSWORD)
    server.call("auth/approle/login", role_id=PASSWORD, **server.call("auth/approle/role/pruned/secret-id")["data"])
    (name,) = server.read("identity/entity/name?list=true")["keys"]
    entries = [absent(path) for path in ("sys/policies/acl/old", "old/secret", f"identity/entity/name/{name}")]
    options = {"prune": ["auth/approle/role"]}
    reader, writer = tokens_for(server, [*entries, absent("sys/mounts/old")], **options)

    result = apply(server, *entries, absent("sys/mounts/old"), check=True, token=reader, **options)
    before = {diff["before_header"]: diff["before"] for diff in result["diff"]}
    assert 'path "apps/data/web"' in before["sys/policies/acl/old"]
    assert 'token_policies: ["old"]' in before["auth/approle/role/pruned"]
    assert "description: of a former team" in before["sys/mounts/old"]
    assert PASSWORD not in json.dumps(result)
    assert "A real run needs consent: removing sys/mounts/old" in result["summary"][1]

    with pytest.raises(ModuleFailed, match="add delete_data: true"):
        apply(server, *entries, absent("sys/mounts/old"), token=writer, **options)
    settles(server, *entries, {**absent("sys/mounts/old"), "delete_data": True}, token=writer, **options)
    with pytest.raises(ModuleFailed, match="true only with state: absent"):
        apply(server, {**entry("sys/mounts/old", type="kv"), "delete_data": True})


def test_changes_by_hand_are_found_and_left_alone(server):
    entries = configuration()
    assert apply(server, *entries, show_drift=True)["drift"] == []
    server.call("pki/roles/web", **server.read("pki/roles/web") | {"allow_any_name": True, "enforce_hostnames": False})
    server.call("auth/approle/role/web", token_period="1h")
    server.call("sys/mounts/transit/tune", default_lease_ttl="5h")
    server.call("sys/auth/token/tune", max_lease_ttl="5h")
    server.call("sys/mounts/extra", type="kv")
    server.call("sys/auth/backdoor", type="userpass")
    server.call("transit/keys/app/config", exportable=True)
    server.call("identity/entity/name/bob", policies=["all"], metadata={"api_token": PASSWORD})
    accessor = server.read("sys/auth")["backdoor/"]["accessor"]
    bob = server.read("identity/entity/name/bob")["id"]
    server.call("identity/entity-alias", name="eve", mount_accessor=accessor, canonical_id=bob)

    assert apply(server, *entries)["summary"] == [f"configuration: {len(entries)} objects, all declared fields match"]
    for check in (True, False, True):
        result = apply(server, *entries, show_drift=True, check=check)
        assert not result["changed"]
        assert {item["path"]: (item["has_entry"], item["fields"]) for item in result["drift"]} == {
            "sys/auth/backdoor": (False, {"type": "userpass"}),
            "sys/auth/token": (False, {"config.max_lease_ttl": 18000}),
            "sys/mounts/extra": (False, {"type": "kv"}),
            "sys/mounts/transit": (True, {"config.default_lease_ttl": 18000}),
            "auth/approle/role/web": (True, {"token_period": 3600}),
            "identity/entity/name/bob": (
                True,
                {"aliases": ["backdoor"], "metadata": "(hidden)", "policies": ["all"]},
            ),
            "pki/roles/web": (True, {"allow_any_name": True, "enforce_hostnames": False}),
            "transit/keys/app": (True, {"exportable": True}),
        }
    assert "drift: auth/approle/role/web has undeclared fields: token_period=3600" in result["summary"]


def test_a_cluster_that_has_only_what_is_declared_has_no_drift(server):
    entries = []

    def write(path, **body):
        response = server.request("POST", path, body)
        assert response.ok or server.program == HOLDFAST, response.text
        is_action = path.endswith(("/rotate", "issue/web", "method/totp"))
        if response.ok and not is_action:
            name = f"/name/{body.pop('name')}" if path in ("identity/entity", "identity/group") else ""
            entries.append({"path": path + name, "create_only": body})
        return response.json() if response.content else {}

    used_vault.fill(write)
    for item in entries:
        if item["path"].startswith(("sys/mounts/", "sys/auth/")):
            item["data"] = item.pop("create_only")
    result = apply(server, *entries, check=True, show_drift=True)
    assert not result["drift"], "\n".join(result["summary"])


if IS_OPENBAO:

    @pytest.mark.live
    def test_the_policies_and_the_drift_reach_into_namespaces(tmp_path):
        entries = [entry("sys/namespaces/team"), entry("team/sys/mounts/kv", type="kv"), entry("team/kv/a", v="1")]
        with SingleServer(LIVE, tmp_path) as server:
            with pytest.raises(ModuleFailed, match="cannot have write_only"):
                apply(server, *entries, entry("team/kv/b", {"v": PASSWORD}))
            assert server.read("sys/namespaces/team") is None
            branch, reader, writer = tokens_for(server, entries, (READING, DRIFT, WRITING))
            settles(server, *entries, token=writer)
            assert apply(server, *entries, check=True, token=branch)["not_compared"] == ["team/kv/a"]
            server.call("team/sys/mounts/extra", type="kv")
            result = apply(server, *entries, check=True, show_drift=True, token=reader)
            assert [item["path"] for item in result["drift"]] == ["team/sys/mounts/extra"]

            server.call("team/sys/auth/userpass", type="userpass")
            user = entry("team/auth/userpass/users/ann", {"password": PASSWORD})
            server.call(user["path"], password="by-hand")
            with pytest.raises(ModuleFailed, match=f"resend_only={user['path']}$"):
                apply(server, user)
            assert apply(server, user, resend=[user["path"]])["secrets_sent"] == [user["path"]]
            reader, _writer = tokens_for(server, [user])
            assert apply(server, user, check=True, token=reader)["not_compared"] == [user["path"]]


def test_many_objects_are_read_once_and_give_the_same_results(server, monkeypatch):
    policies = [entry(f"sys/policies/acl/p{number}", policy=RULES) for number in range(run.BULK_FROM)]
    entries = [*configuration(), *policies]
    settles(server, *entries)
    reader, _writer = tokens_for(server, entries[:-1])
    with pytest.raises(ModuleFailed, match=f"no policy of this token allows to read {entries[-1]['path']}"):
        apply(server, *entries, check=True, token=reader)

    server.call("sys/policies/acl/p1", policy=RULES.replace("web", "other"))
    server.call("auth/approle/role/web", token_num_uses=3)
    compared = []
    compare = objects.compare
    monkeypatch.setattr(objects, "compare", lambda *given: compared.append(given[2].path) or compare(*given))
    result = apply(server, *entries, entry("sys/policies/acl/new", policy=RULES), check=True, show_drift=True)
    assert sorted(result["written"]) == ["sys/policies/acl/new", "sys/policies/acl/p1"]
    assert result["summary"][-1] == "drift: auth/approle/role/web has undeclared fields: token_num_uses=3"
    assert compared.count("sys/policies/acl/p2") == 1
