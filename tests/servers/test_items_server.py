# SPDX-License-Identifier: GPL-3.0-or-later
"""Reading, comparing and writing the items of recover_secrets.

One real server stands for both the snapshot and the cluster.
"""

from __future__ import annotations

import json
import time
from urllib.parse import quote

import pytest
from framework.manual import blocks
from framework.products import PRODUCTS
from framework.recovered_items import Run
from framework.single_server import SingleServer
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import ApiError, Forbidden, RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.live import LiveCluster
from ansible_collections.holdfast.raft.plugins.module_utils._features.recover_secrets.recovery import Recovery
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox.browser import Browser

AWKWARD = (
    b'{"big":123456789012345678901234567890,"exact":0.10000000000000000001,'
    b'"list":[1,"1",true,null,{}],"text":"\\u00e4{{ x }}"}'
)
TUNING = {"max_lease_ttl": "2h", "audit_non_hmac_request_keys": ["a"], "listing_visibility": "unauth"}
POLICY = "sys/policies/acl/deploy"


@pytest.fixture(scope="module", params=PRODUCTS)
def product(request, tmp_path_factory):
    with SingleServer(request.param, tmp_path_factory.mktemp("server")) as found:
        yield found


@pytest.fixture
def server(product):
    for path in ("sys/mounts/secret", "sys/mounts/plain", "sys/mounts/copy", POLICY):
        product.call(path, "DELETE")
    product.call("sys/mounts/plain", type="kv")
    product.call("sys/mounts/secret", type="kv", options={"version": "2"}, description="Teams", config=TUNING)
    until(lambda: product.request("PUT", "secret/config", {"max_versions": 15}).ok)
    product.call("secret/metadata/team/db", max_versions=20, custom_metadata={"owner": "ada"})
    for number in (1, 2, 3):
        product.call("secret/data/team/db", data={"user": "app", "password": f"value-{number}"})
    product.call("plain/a", password="value-1")
    product.call(POLICY, policy="# first")
    return product


def history(server, mount="secret", path="team/db"):
    found = [
        server.read(f"{mount}/data/{path}?version={number}")
        for number in server.read(f"{mount}/metadata/{path}")["versions"]
    ]
    return [version and version["data"]["password"] for version in found]


def test_deleted_mounts_come_back_exactly(server):
    def state():
        paths = ["plain/b%20%3F%25", "secret/config", "sys/mounts/secret/tune", "secret/data/b"]
        found = [
            json.loads(server.request("GET", path).text, parse_float=lambda text: [text])["data"] for path in paths
        ]
        fields = ("custom_metadata", "max_versions", "cas_required", "delete_version_after", "current_version")
        metadata = [
            server.read(f"secret/metadata/{path}")[name] for path in ("team/db", "b", "bare") for name in fields
        ]
        return found[:3], found[3]["data"], metadata, history(server)

    server.request("PUT", "plain/b%20%3F%25", AWKWARD).raise_for_status()
    server.request("PUT", "secret/data/b", b'{"data":%s}' % AWKWARD).raise_for_status()
    server.call("secret/metadata/b", cas_required=True, delete_version_after="100h")
    server.call("secret/metadata/bare", max_versions=0)
    server.call("secret/config", cas_required=True, metadata_cas_required=True)
    before, run = state(), Run(server, "secret/, plain/, secret/team/db")
    server.call("sys/mounts/secret", "DELETE")
    server.call("sys/mounts/plain", "DELETE")
    assert [line.split(":")[0] for line in run()] == ["missing"] * 7
    assert state() == before
    assert {line.split(":")[0] for line in run(overwrite=True)} == {"equal"}


def test_readable_versions_keep_their_numbers(server):
    server.call("secret/destroy/team/db", versions=[2])
    run = Run(server, "secret/team/db")
    server.call("secret/metadata/team/db", "DELETE")
    assert run() == ["missing: secret/team/db (recovered)"]
    assert history(server) == ["value-1", None, "value-3"]


@pytest.mark.parametrize(
    ("way", "note", "newest"),
    [("delete", "by undeleting version 3", ["value-3"]), ("destroy", "version 3 is now 4", [None, "value-3"])],
)
def test_a_deleted_secret_comes_back(server, way, note, newest):
    run = Run(server, "secret/team/")
    server.call(f"secret/{way}/team/db", versions=[3])
    reason = Run(server, "secret/team/db").found["secret/team/db"]["absent"]
    assert "it was already deleted, or has expired since" in reason
    assert run() == [f"deleted: secret/team/db (recovered; {note})"]
    assert history(server) == ["value-1", "value-2", *newest]


@pytest.mark.parametrize(("is_recreated", "number"), [(False, 6), (True, 3)])
def test_a_newer_deleted_version_is_not_buried(server, is_recreated, number):
    run = Run(server, "secret/team/db")
    if is_recreated:
        server.call("secret/metadata/team/db", "DELETE")
    for _version in range(3):
        server.call("secret/data/team/db", data={"password": "newer"})
    server.call("secret/data/team/db", "DELETE")
    assert f"`bao kv undelete -versions={number} secret/team/db`" in run()[0]
    assert history(server)[-2:] == ["newer", None]
    assert f"recovered; version {number} is newer than the snapshot" in run(overwrite=True)[0]
    assert history(server)[-2:] == [None, "value-3"]


def token_for(server, policy):
    server.call(POLICY, policy=policy)
    return server.call("auth/token/create", policies=["deploy"])["auth"]["client_token"]


def test_a_token_that_cannot_raise_max_versions_removes_no_version(server):
    server.call("secret/config", max_versions=3)
    server.call("secret/metadata/team/db", max_versions=0)
    policy = 'path "secret/*" { capabilities = ["read"] }\npath "secret/data/*" { capabilities = ["read", "update"] }'
    token = token_for(server, policy)
    run = Run(server, "secret/team/db")
    server.call("secret/data/team/db", "DELETE")
    assert "left alone; a new version could remove version 1" in run(token=token)[0]
    assert history(server) == ["value-1", "value-2", None]
    assert "max_versions removes version 1" in run(token=token, overwrite=True)[0]


def test_a_secrets_limit_below_its_mounts_removes_no_version(server):
    server.call("secret/metadata/team/db", max_versions=3)
    run = Run(server, "secret/team/db")
    server.call("secret/destroy/team/db", versions=[3])
    assert "max_versions may remove version 1" in run(overwrite=True, check=True)[0]
    assert run() == ["deleted: secret/team/db (recovered; version 3 is now 4)"]
    assert history(server) == ["value-1", "value-2", None, "value-3"]
    assert server.read("secret/metadata/team/db")["max_versions"] == 3


def test_a_secret_with_the_key_path_comes_back_or_fails(server):
    run = Run(server, "plain/a")
    run.found["plain/a"]["secrets"]["plain/a"]["versions"] = {"": '{"path":"/srv/backups"}'}
    (line,) = run(overwrite=True)
    is_stored = server.read("plain/a") == {"path": "/srv/backups"}
    assert ("(recovered" in line, line.startswith("failed")) == (is_stored, not is_stored)


@pytest.mark.parametrize(
    ("altered", "sent", "stored", "failed"),
    [
        ("plain/a", "value-1", "other", "plain/a"),
        ("secret/data/team/db", "value-2", "other", "secret/team/db"),
        ("secret/metadata/team/db", "ada", "bob", "secret/team/db"),
        ("secret/config", "15", "16", "secret/"),
        ("sys/mounts/secret", "Teams", "Others", "secret/"),
        (POLICY, "first", "second", POLICY),
    ],
)
def test_what_the_server_stores_differently_is_not_recovered(server, altered, sent, stored, failed):
    class Altering(LiveCluster):
        def write(self, path, body):
            text = body if isinstance(body, str) else json.dumps(body)
            super().write(path, text.replace(sent, stored) if path == altered else text)

    run = Run(server, ["secret/", "plain/a", POLICY])
    for deleted in ("sys/mounts/secret", "plain/a", POLICY):
        server.call(deleted, "DELETE")
    lines = run(live=Altering)
    assert [line.split()[:2] for line in lines if "(recovered" not in line] == [["failed:", failed]]
    assert history(server)[-1] == "value-3"


def test_a_token_that_only_writes_data_recovers_a_secret_without_settings(server):
    server.call("secret/metadata/team/db", max_versions=0, custom_metadata={})
    policy = 'path "secret/data/*" { capabilities = ["read", "create", "update"] }\n'
    server.call(POLICY, policy=policy + 'path "secret/metadata/*" { capabilities = ["read"] }')
    token = server.call("auth/token/create", policies=["deploy"], no_default_policy=True)["auth"]["client_token"]
    run = Run(server, "secret/team/db")
    server.call("secret/metadata/team/db", "DELETE")
    run(token=token)
    assert history(server) == ["value-1", "value-2", "value-3"]


def test_the_older_versions_of_an_earlier_recovery_are_not_newer(server):
    run = Run(server, "secret/team/db")
    server.call("secret/metadata/team/db", "DELETE")
    run()
    server.call("secret/destroy/team/db", versions=[3])
    run()
    assert history(server) == ["value-1", "value-2", None, "value-3"]
    assert run() == ["equal: secret/team/db (the cluster lacks version 3, which holdfast_items_to can copy)"]


def test_a_new_history_of_the_same_length_wins(server):
    def recreate():
        server.call("secret/metadata/team/db", "DELETE")
        for _version in range(3):
            server.call("secret/data/team/db", data={"password": "theirs"})

    run = Run(server, "secret/team/db")
    server.call("secret/destroy/team/db", versions=[3])
    assert "changed during this run" in run(meanwhile=recreate)[0]
    assert history(server) == ["theirs"] * 3


@pytest.mark.parametrize("mount", ["plain/", "secret/data/"])
def test_odd_names_come_back_with_a_limited_token(server, mount):
    names = ["pasted ", " ", " a", "a /b", "a,b", "A", "a%2Fb", "*", "+", "\u00e4?#", "{{ x }}", "a\\b", "config"]
    paths = [f"{mount}odd/{quote(name)}" for name in names]
    for path in paths:
        server.call(path, data={"path": path})
    run = Run(server, mount.replace("data/", "") + "odd/")
    for path in paths:
        server.call(path.replace("/data/", "/metadata/"), "DELETE")
    policy = 'path "*" { capabilities = ["read", "create", "update"] }\n'
    run(token=token_for(server, policy + f'path "{mount}odd/pasted" {{ capabilities = ["deny"] }}'))
    assert [server.read(path)["data"]["path"] for path in paths] == paths


def test_an_unreadable_secret_does_not_stop_the_others(server, monkeypatch):
    get = Browser.get

    def get_or_fail(browser, path, query=""):
        if path == "secret/data/team/broken":  # As OpenBao does for a name that was written with two slashes.
            raise ApiError("could not find version data", 500, "")
        return get(browser, path, query)

    monkeypatch.setattr(Browser, "get", get_or_fail)
    server.call("secret/data/team/broken", data={"password": "value-1"})
    run = Run(server, "secret/team/")
    server.call("secret/metadata/team/db", "DELETE")
    assert run() == [
        "missing: secret/team/db (recovered)",
        "failed: secret/team/broken (in the snapshot, could not find version data)",
    ]


def test_different_items_are_replaced_only_on_request(server):
    run = Run(server, ["secret/", "plain/a", POLICY])
    server.call("secret/data/team/db", data={"user": "app", "password": "value-4", "port": 1})
    server.call("secret/metadata/team/db", custom_metadata={"other": "x"}, cas_required=True, delete_version_after="9h")
    server.call(
        "sys/mounts/secret/tune", default_lease_ttl="1h", description="Other", audit_non_hmac_response_keys=["b"]
    )
    server.call("plain/a", password="value-2")
    server.call(POLICY, policy="# second")
    for _attempt in range(2):
        assert run() == [
            "different: secret/ (left alone; settings that differ: audit_non_hmac_response_keys, default_lease_ttl, "
            "description)",
            "different: secret/team/db (left alone; keys that differ: password, port; "
            "settings that differ: cas_required, custom_metadata, delete_version_after)",
            "different: plain/a (left alone; keys that differ: password)",
            f"different: {POLICY} (left alone; fields that differ: policy)",
        ]
    run(overwrite=True)
    assert [line for line in run() if not line.startswith("equal")] == []
    assert history(server)[-2:] == ["value-4", "value-3"]


@pytest.mark.parametrize("deleted", ["data", "metadata"])
def test_a_concurrent_change_wins(server, deleted):
    def write():
        server.call("secret/data/team/db", data={"password": "theirs"})
        server.call("plain/a", password="theirs")
        server.call(POLICY, policy="# theirs")

    run = Run(server, ["secret/team/db", "plain/a", POLICY])
    for path in (f"secret/{deleted}/team/db", "plain/a", POLICY):
        server.call(path, "DELETE")
    assert ["changed during this run" in line for line in run(overwrite=True, meanwhile=write)] == [True] * 3
    assert (history(server)[-1], server.read("plain/a")["password"], server.read(POLICY)["policy"]) == (
        "theirs",
        "theirs",
        "# theirs",
    )


def interrupted_after(writes):
    class Interrupted(LiveCluster):
        left = writes

        def write(self, path, body):
            super().write(path, body)
            self.left -= 1
            if not self.left:
                raise RaftError("interrupted")

    return Interrupted


@pytest.mark.parametrize("writes", range(1, 6))
def test_an_interrupted_history_gets_its_gaps_and_its_later_limits(server, writes):
    server.call("secret/destroy/team/db", versions=[2])
    server.call("secret/config", max_versions=1)
    server.call("secret/metadata/team/db", max_versions=1, delete_version_after="1h")
    run = Run(server, "secret/team/db")
    server.call("secret/metadata/team/db", "DELETE")
    with pytest.raises(RaftError, match="interrupted"):
        run(live=interrupted_after(writes))
    run(unfinished=["secret/team/db"])
    assert history(server) == ["value-1", None, "value-3"]
    assert not server.read("secret/data/team/db")["metadata"]["deletion_time"]
    assert run() == ["equal: secret/team/db"]


@pytest.mark.parametrize("writes", range(1, 6))
def test_a_run_that_ends_after_any_write_is_completed(server, writes):
    run = Run(server, "secret/team/db")
    server.call("sys/mounts/secret", "DELETE")
    with pytest.raises(RaftError, match="interrupted"):
        run(live=interrupted_after(writes))
    run(unfinished=["secret/", "secret/team/db"])
    assert (history(server), server.read("secret/config")["max_versions"]) == (["value-1", "value-2", "value-3"], 15)
    assert run() == ["equal: secret/team/db"]


def test_a_secret_that_was_written_again_with_its_first_value_is_not_completed(server):
    run = Run(server, "secret/team/db")
    server.call("secret/metadata/team/db", "DELETE")
    server.call("secret/data/team/db", data={"user": "app", "password": "value-1"})
    assert run()[0].startswith("different")
    assert history(server) == ["value-1"]


class Repeating(LiveCluster):
    """A cluster that loses the first response to each write."""

    def write(self, path, body):
        super().write(path, body)
        super().write(path, body)


def test_a_repeated_request_for_a_mount_is_no_error(server):
    run = Run(server, "secret/")
    server.call("sys/mounts/secret", "DELETE")
    assert run(live=Repeating) == ["missing: secret/ (recovered)", "missing: secret/team/db (recovered)"]


def test_nothing_is_written_to_another_mount_that_appears_during_the_run(server):
    run = Run(server, "secret/")
    server.call("sys/mounts/secret", "DELETE")
    with pytest.raises(RaftError, match="already in use"):
        run(meanwhile=lambda: server.call("sys/mounts/secret", type="kv"))
    assert not server.read("secret/config")


def test_a_repeated_request_is_no_conflict(server):
    run = Run(server, ["secret/team/db", POLICY])
    server.call("secret/metadata/team/db", "DELETE")
    server.call(POLICY, "DELETE")
    assert run(live=Repeating) == ["missing: secret/team/db (recovered)", f"missing: {POLICY} (recovered)"]
    assert len(history(server)) == 3


def test_items_are_copied_to_other_paths(server):
    for item, to in [("secret/", "copy/"), ("secret/team/", "plain/old/"), ("plain/a", "secret/old/")]:
        Run(server, item, to)()
    assert history(server, "copy") == history(server)
    assert (server.read("plain/old/db")["password"], history(server, path="old/a")) == ("value-3", ["value-1"])
    with pytest.raises(RaftError, match="is in no mount"):
        Run(server, "plain/a", "nowhere/a")()


def test_the_manuals_policy_is_enough_and_a_missing_permission_stops_all_writes(server):
    server.call(POLICY, policy=blocks("recover-secrets", "hcl")[0] + 'path "plain/*" { capabilities = ["read"] }')
    token = server.call("auth/token/create", policies=["deploy"])["auth"]["client_token"]
    both, folder = Run(server, "secret/team/, plain/a"), Run(server, "secret/team/")
    server.call("secret/metadata/team/db", "DELETE")
    server.call("plain/a", "DELETE")
    with pytest.raises(Forbidden, match="create plain/a"):
        both(token=token)
    assert folder(token=token) == ["missing: secret/team/db (recovered)"]


def test_a_mount_that_is_hidden_from_the_token_is_not_reported_as_missing(server, monkeypatch):
    monkeypatch.setattr(Recovery, "check_permissions", lambda _self: None)  # With --check, it only warns.
    token = server.call("auth/token/create", policies=["default"])["auth"]["client_token"]
    with pytest.raises(Forbidden, match="plain/a"):
        Run(server, "plain/a")(token=token)


def test_a_limited_token_recovers_a_mount(server):
    paths = ("sys/mounts/secret", "sys/mounts/secret/tune", "secret/*")
    server.call(
        POLICY, policy="\n".join(f'path "{path}" {{ capabilities = ["read", "create", "update"] }}' for path in paths)
    )
    token, run = server.call("auth/token/create", policies=["deploy"])["auth"]["client_token"], Run(server, "secret/")
    server.call("sys/mounts/secret", "DELETE")
    assert run(token=token) == ["missing: secret/ (recovered)", "missing: secret/team/db (recovered)"]
    assert run(token=token) == ["equal: secret/", "equal: secret/team/db"]


def test_similar_names_are_suggested(server):
    meant = {
        **dict.fromkeys(
            ["secret/team/dbb", "secret/taem/db", "secrets/team/db", "secret/data/team/db", "secret/team/db/"],
            "secret/team/db",
        ),
        "secret/team": "secret/team/",
        "secret/team/*": "secret/team/",
        "secret": "secret/",
        "sys/policies/acl/deplyo": POLICY,
    }
    assert Run(server, list(meant)).found == {
        name: {"absent": f"did you mean {right}?"} for name, right in meant.items()
    }


def test_a_policy_that_has_expired_does_not_stop_the_others(server):
    server.request("PUT", "sys/policies/acl/brief", {"policy": "# brief", "ttl": "1s"})
    stored = server.read("sys/policies/acl/brief")  # Only OpenBao's policies expire.
    lasts = bool(stored) and not stored.get("expiration")
    time.sleep(1.1 if stored and not lasts else 0)
    found = Run(server, "sys/policies/acl/").found["sys/policies/acl/"]["policies"]
    assert (POLICY in found, "sys/policies/acl/brief" in found) == (True, lasts)


def test_a_root_tokens_list_replaces_the_reads_of_missing_secrets(server):
    names = [f"many/{number}" for number in range(20)]
    for name in names:
        server.call(f"secret/data/{name}", data={"password": "value-1"})
    run = Run(server, "secret/many/")
    server.call("secret/data/many/0", data={"password": "value-2"})
    for name in names[1:]:
        server.call(f"secret/metadata/{name}", "DELETE")
    reads = []

    class Counting(LiveCluster):
        def read(self, path, query=""):
            if "/metadata/" in path:
                reads.append(path)
            return super().read(path, query)

    lines = run(live=Counting, check=True)
    assert reads == ["secret/metadata/many/0"]
    token = token_for(server, 'path "*" { capabilities = ["read", "list", "create", "update"] }')
    assert run(live=Counting, check=True, token=token) == lines
    assert len(reads) == 1 + len(names)
