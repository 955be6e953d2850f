# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of recover_secrets, drift, the export, status and migrate in OpenBao's namespaces, without Ansible."""

from __future__ import annotations

import json

import pytest
import yaml
from framework import namespaces
from framework.access import ACL, ship_policies, token_with
from framework.configurations import RULES, apply, entry
from framework.products import LIVE
from framework.recovered_items import Run
from framework.single_server import Api, SingleServer
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate import record
from ansible_collections.holdfast.raft.plugins.module_utils._http.bulk.connection import HttpConnection
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client
from ansible_collections.holdfast.raft.plugins.modules import config_export, migration_check, migration_proof, raft_info
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate import activity, server_work
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import StepFunction

pytestmark = namespaces.NEEDS_OPENBAO
PRINTED = f"{ACL}holdfast-config-*"  # They differ from the stored ones when the entries do.
ENTRIES = [
    entry("sys/namespaces/pay", custom_metadata={"owner": "ada"}),
    entry("sys/namespaces/empty"),
    entry("pay/sys/namespaces/eu"),
    entry("pay/sys/auth/approle", type="approle"),
    entry("pay/auth/approle/role/web", token_policies=["web"]),
    entry("pay/identity/group/name/staff", policies=["web"]),
    entry(f"pay/{ACL}web", policy=RULES),
    entry("pay/eu/sys/mounts/kv", type="kv", options={"version": "2"}, description="Europe"),
    entry("pay/eu/sys/mounts/pki", type="pki"),
]


@pytest.fixture
def server(tmp_path):
    with SingleServer(LIVE, tmp_path / "server") as running:
        apply(running, *ENTRIES)
        until(lambda: running.request("PUT", "pay/eu/kv/data/app", {"data": {"password": "value-1"}}).ok)
        yield running


def drift(server, entries=ENTRIES, **options):
    result = apply(server, *entries, check=True, show_drift=True, **options)
    return {item["path"]: item["kind"] for item in result["drift"]}


def test_items_come_back_only_into_their_namespace(server):
    def password():
        return server.read("pay/eu/kv/data/app")["data"]["password"]

    secret = Run(server, "pay/eu/kv/app")
    server.call("pay/eu/kv/metadata/app", "DELETE")
    server.call(f"{ACL}recover", policy='path "pay/eu/kv/*" { capabilities = ["read", "create", "update"] }')
    limited = token_with(server, "recover")
    assert secret(token=limited) == ["missing: pay/eu/kv/app (recovered)"]
    assert password() == "value-1"

    server.call("sys/mounts/kv", type="kv")
    for item, target in [
        ("pay/eu/kv/app", "kv/app"),
        ("pay/eu/kv/", "pay/copy/"),
        (f"pay/{ACL}web", f"pay/eu/{ACL}web"),
        ("kv/", "pay/eu/copy/"),
    ]:
        with pytest.raises(RaftError, match="namespace"):
            Run(server, item, target)()

    with pytest.raises(RaftError, match="Only KV secrets"):
        Run(server, "pay/auth/approle/role/web")

    everything = Run(server, f"pay/eu/kv/, pay/{ACL}web")
    server.call("pay/eu/sys/mounts/kv", "DELETE")
    server.call(f"pay/{ACL}web", "DELETE")
    assert [line.split(":")[0] for line in everything()] == ["missing"] * 3
    assert (password(), server.read(f"pay/{ACL}web")["policy"]) == ("value-1", RULES)
    assert server.read("pay/eu/sys/mounts/kv")["description"] == "Europe"

    namespaces.delete(server, "pay/eu/")
    server.call("pay/sys/mounts/eu", type="kv")
    for token in (server.token, limited):
        with pytest.raises(RaftError, match="pay/eu/ no longer exists"):
            secret(token=token)
    assert server.read("pay/eu/?list=true") is None

    namespaces.create(server, "own/", has_seal=True)
    server.call("own/kv/a", password="value-1")
    behind_a_seal = Run(server, "own/kv/a")
    server.call("sys/namespaces/own/seal")
    with pytest.raises(RaftError, match="own/ is sealed"):
        behind_a_seal()
    with pytest.raises(RaftError, match="own/, which is locked or has its own seal"):
        Run(server, "own/kv/a")


def test_a_mount_in_a_namespace_may_be_called_v1(server):
    apply(server, *ENTRIES, entry("pay/sys/mounts/v1", type="transit"), entry("pay/v1/keys/a"))
    assert server.read("pay/v1/keys/a")["name"] == "a"


def test_drift_and_the_export_cover_every_namespace(server, tmp_path):
    for name, text in apply(server, *ENTRIES, check=True, show_policies=True)["policies"].items():
        server.call(ACL + name, policy=text)
    reader = token_with(server, "holdfast-config-drift")
    ship_policies(server)
    assert drift(server, token=reader) == {}
    branch = token_with(server, "holdfast-config-read")
    for path in ("empty/identity/entity/id/?list=true", "pay/auth/approle/role/web/role-id"):
        assert Api(server.url, branch).request("GET", path).status_code == 403

    namespaces.create(server, "pay/shadow/")
    server.call(f"empty/{ACL}all", policy=RULES)
    named = {"pay/sys/namespaces/shadow": "no_entry", f"empty/{ACL}all": "no_entry"}
    assert drift(server, token=reader) == named
    assert drift(server) == {**named, "pay/shadow/sys/mounts/kv": "no_entry"}
    for ignored in (["pay/shadow", "empty"], ["pay/sys/namespaces/shadow", "sys/namespaces/empty"]):
        assert drift(server, drift_ignore=[*ignored, PRINTED]) == {}

    for name in ("own/", "sealed/"):
        namespaces.create(server, name, has_seal=True)
    server.call("sys/namespaces/sealed/seal")
    assert drift(server, [*ENTRIES, entry("sys/namespaces/sealed")])["sealed"] == "unreadable"

    result = run_module(config_export.main, server.options(path=tmp_path / "config.yml"))
    assert {"sys/namespaces/own", "sys/namespaces/sealed", "pay/eu/kv/"} <= set(result["left_out"])
    text = (tmp_path / "config.yml").read_text()
    assert server.read("pay/auth/approle/role/web/role-id")["role_id"] not in text
    entries = yaml.safe_load(text.replace("!unsafe", ""))["holdfast_config"]
    assert {item["path"] for item in ENTRIES} <= {item["path"] for item in entries}
    assert drift(server, entries, drift_ignore=["own", "sealed", PRINTED]) == {}
    with SingleServer(LIVE, tmp_path / "empty") as empty:
        apply(empty, *entries)
        assert drift(empty, entries) == {}
        assert empty.read("sys/namespaces/pay")["custom_metadata"] == {"owner": "ada"}
        assert empty.read("sys/namespaces/own") is None


def test_status_checks_the_mounts_and_cas_with_the_shipped_policy(server):
    ship_policies(server)
    options = server.options(token=token_with(server, "holdfast-status"))
    before = run_module(raft_info.main, options)
    assert "pay/" not in json.dumps(before["not_checked"])

    namespaces.create(server, "pay/newer/")
    after = run_module(raft_info.main, options)
    assert "pay/newer/" in json.dumps(after["not_checked"])
    assert after["findings"] == before["findings"]

    server.call("pay/eu/pki/root/generate/internal", common_name="eu", key_type="ec", ttl="2s")
    until(lambda: "pay/eu/pki/" in json.dumps(run_module(raft_info.main, options)["findings"]), seconds=20)


def test_the_requests_grow_linearly(tmp_path, monkeypatch):
    paths = []
    request, begin = Client._request, HttpConnection.begin
    monkeypatch.setattr(Client, "_request", lambda *call: paths.append(call[2]) or request(*call))
    monkeypatch.setattr(HttpConnection, "begin", lambda *call: paths.append(call[2]) or begin(*call))
    with SingleServer(LIVE, tmp_path) as server:
        runs = {
            "status": lambda: run_module(raft_info.main, server.options()),
            "drift": lambda: drift(server, []),
            "export": lambda: run_module(config_export.main, server.options(path=tmp_path / "config.yml")),
        }
        counts = {name: [] for name in runs}
        for first, total in [(0, 0), (0, 10), (10, 100)]:
            for number in range(first, total):
                namespaces.create(server, f"team-{number}/")
            for name, run in runs.items():
                paths.clear()
                run()
                counts[name].append(len(paths))
                assert total or sum("sys/namespaces" in path for path in paths) == 1
    print(counts)
    for none, ten, hundred in counts.values():
        assert none < ten < hundred <= none + 10.5 * (ten - none)


def test_a_move_compares_the_namespaces(server, tmp_path):
    def proof(target, state, name="inventory"):
        options = target.options(state=state, path=tmp_path / name, run_id="move")
        return run_module(migration_proof.main, options)

    key = namespaces.create(server, "own/", has_seal=True)
    server.call("own/kv/a", password="value-1")
    server.call("own/auth/token/create", policies=["default"])
    role_id = server.read("pay/auth/approle/role/web/role-id")["role_id"]
    secret_id = server.call("pay/auth/approle/role/web/secret-id")["data"]["secret_id"]
    accessor = server.call("pay/auth/approle/login", role_id=role_id, secret_id=secret_id)["auth"]["accessor"]
    without_approle = {"secret": ["kv", "pki"], "auth": ["userpass"], "database": []}
    report = run_module(migration_check.main, server.options(to="openbao", types=without_approle))
    assert "cannot serve pay/auth/approle/" in " ".join(report["refusals"])
    proof(server, "recorded")

    with SingleServer(LIVE, tmp_path / "new") as new:
        new.request(
            "POST", "sys/storage/raft/snapshot-force", server.request("GET", "sys/storage/raft/snapshot").content
        )
        until(lambda: new.request("GET", "sys/seal-status").json()["sealed"])
        new.token = server.token
        new.unseal(server.shares())
        assert proof(new, "compared")["settings_only"] == ["own/"]
        namespaces.unseal(new, "own/", key)
        assert proof(new, "compared")["settings_only"] == []

        # Only the new cluster has these tokens, like those that were revoked after the snapshot of a busy cluster.
        stale = {path: new.call(f"{path}auth/token/create", policies=["default"]) for path in ("", "pay/", "pay/eu/")}
        busy = record.load(str(tmp_path / "inventory"))
        busy.busy_since, busy.ended = busy.began, busy.ended + 3600
        record.save(busy, str(tmp_path / "busy"))
        assert proof(new, "compared", "busy")["changed"]
        for path, token in stale.items():
            client = Api(new.url, token["auth"]["client_token"])
            assert client.request("GET", f"{path}auth/token/lookup-self").status_code == 403

        new.call("pay/eu/kv/data/app", data={"password": "value-2"})
        new.call("pay/auth/approle/role/web", token_ttl=60)
        new.call("pay/auth/token/revoke-accessor", accessor=accessor)
        with pytest.raises(ModuleFailed) as failure:
            proof(new, "compared")
        different = {item["name"] for item in failure.value.result["differences"]}
        assert different == {"pay/eu/kv/app", "pay/auth/approle/role/web", accessor}

        run_module(StepFunction(server_work.tidy_copy), new.options(remove=["pay/auth/approle/"], settings=[]))
        assert "approle/" not in new.read("pay/sys/auth")

    server.call("own/kv/a", password="value-2")
    proof(server, "recorded", "later")
    earlier, later = (record.load(str(tmp_path / name)) for name in ("inventory", "later"))
    assert "own/kv/a" in activity.refusal(earlier, later, {"to": "openbao"}, [])
