# SPDX-License-Identifier: Apache-2.0
"""Metrics of real servers: leader, standby, sealed, after a failover and a restart, on every storage."""

from __future__ import annotations

import json
import re
import signal
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import hvac
import pytest
import urllib3
from prometheus_client.parser import text_string_to_metric_families

from holdfast import __version__
from tests.cert_logins import CRL
from tests.certificates import issue
from tests.integration.harness import Server, ServerGroup
from tests.integration.sharing import Group
from tests.polling import wait_for
from tests.ports import free_ports
from tests.promtool import MONITORING, promtool, queries, rules, selectors

pytestmark = pytest.mark.slow

PROMETHEUS = "sys/metrics?format=prometheus"
SAVED = "holdfast_snapshot_saved_timestamp_seconds"
Alone = Callable[..., Server]


def series(text: str) -> dict[str, float]:
    return {name: float(value) for name, value in re.findall(r"^([^#].*) (\S+)$", text, re.MULTILINE)}


def scrape(server: Server, token: str | None = None) -> dict[str, float]:
    """Return the metrics keyed by name and labels, omitting the cluster label."""
    answer = server.get(PROMETHEUS, token=token)
    assert answer.status == 200, answer.body
    return series(re.sub(r'cluster="[^"]*",?', "", answer.body.decode()).replace("{}", ""))


def reader(server: Server) -> str:
    """Return a token with the collection's metrics policy."""
    policy = (MONITORING.parent / "playbooks" / "files" / "policies" / "metrics.hcl").read_text()
    assert server.post("sys/policies/acl/metrics", {"policy": policy}).status == 204
    return str(server.post("auth/token/create", {"policies": ["metrics"]}).json["auth"]["client_token"])


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServerGroup]:
    """Yield three TLS servers that have handled some requests. Tests must leave them unsealed."""
    folder = tmp_path_factory.mktemp("metrics")
    issued = issue(folder, "server", ca=True, hours=5)
    made = ServerGroup(folder, (issued.cert, issued.key))
    try:
        made.build().mount()
        assert made.leader().post("secret/data/hidden-name", {"data": {"v": "hidden-value"}}).status == 200
        assert made.leader().post("sys/auth/cert", {"type": "cert"}).status == 204
        assert made.leader().post("auth/cert/crls/ca", {"crl": CRL}).status == 204
        for server in made.running():
            assert server.get("secret/data/hidden-name").status == 200
        yield made
    finally:
        made.close()


def test_every_server_reports_its_own_metrics(cluster: ServerGroup) -> None:
    leader = cluster.leader()
    token = reader(leader)
    for server in cluster.running():
        found = scrape(server, token)
        assert (found["vault_core_unsealed"], found["vault_core_active"]) == (1, server is leader)
        assert (found["vault_raft_peers"], found["holdfast_leader_known"]) == (3, 1)
        assert found[f'vault_raft_storage_stats_applied_index{{peer_id="{server.node_id}"}}'] > 0
        assert found["vault_route_read_secret__count"] == 1
        assert (
            ("vault_route_update_secret__count" in found) == ("vault_autopilot_healthy" in found) == (server is leader)
        )
        assert not re.search(f"hidden|{re.escape(token)}|{re.escape(cluster.token)}", str(found))
        assert server.get(PROMETHEUS, token="").json == {"errors": ["permission denied"]}
        other = leader.post("auth/token/create", {"policies": ["default"]}).json["auth"]["client_token"]
        assert server.get(PROMETHEUS, token=other).status == 403
    assert scrape(leader)['vault_token_count{namespace="root"}'] >= 2
    assert leader.post("auth/token/revoke", {"token": token}).status == 204
    wait_for(lambda: all(s.get(PROMETHEUS, token=token).status == 403 for s in cluster.running()), "it is refused")


def test_hvac_and_formats(cluster: ServerGroup) -> None:
    assert cluster.tls is not None
    for server in cluster.running():
        client = hvac.Client(server.address, cluster.token, verify=str(cluster.tls[0]))
        found = client.adapter.get("/v1/sys/metrics")
        assert list(found) == ["Timestamp", "Gauges", "Points", "Counters", "Samples"]
        name = server.get("sys/health").json["cluster_name"]
        assert {"Name": "vault.core.unsealed", "Value": 1, "Labels": {"cluster": name}} in found["Gauges"]
        text = client.adapter.get("/v1/sys/metrics", params={"format": "prometheus"})
        assert text.headers["content-type"] == "text/plain; version=0.0.4; charset=utf-8"
    for accept in ("application/openmetrics-text;version=1.0.0,text/plain;q=0.5", "text/plain; prometheus/telemetry"):
        assert server.get("sys/metrics", headers={"Accept": accept}).body.startswith(b"# HELP")
    unknown = server.get("sys/metrics?format=x")
    assert (unknown.status, unknown.body) == (400, b'metric response format "x" unknown')


def test_dashboard_and_alerts_use_only_existing_metrics(cluster: ServerGroup, tmp_path: Path) -> None:
    given = []
    for server in cluster.running():
        text = server.get(PROMETHEUS).body.decode()
        done = promtool("check", "metrics", text=text)
        # 3: valid, with remarks on style. Those names are OpenBao's.
        assert done.returncode in (0, 3), done.stdout
        assert all(line.startswith("vault_") for line in done.stdout.splitlines()), done.stdout
        for name in ("up", *series(text)):
            name, _, labels = name.removesuffix("}").partition("{")
            given.append(
                {
                    "series": f'{name}{{job="holdfast",holdfast_zone="a",instance="{server.node_id}",{labels}}}',
                    "values": "1",
                }
            )
    named = {one for query in (*queries(), *(rule["expr"] for rule in rules())) for one in selectors(query)}
    there = [{"expr": f"group({one})", "eval_time": "0m", "exp_samples": [{"value": 1}]} for one in sorted(named)]
    tests = [{"interval": "1m", "input_series": given, "promql_expr_test": there}]
    (tmp_path / "test.json").write_text(json.dumps({"tests": tests}))
    done = promtool("test", "rules", tmp_path / "test.json")
    assert done.returncode == 0, done.stdout


def test_the_manual_has_every_series(cluster: ServerGroup) -> None:
    manual = (MONITORING.parent / "docs/operate/monitoring.md").read_text()
    for family in text_string_to_metric_families(cluster.leader().get(PROMETHEUS).body.decode()):
        assert family.name.startswith(("vault_route_", "process_")) or f"`{family.name}" in manual


def test_failover_and_restart(cluster: ServerGroup) -> None:
    first = cluster.leader()
    assert scrape(first)[SAVED] == 0
    before = int(time.time())
    assert next(s for s in cluster.running() if s is not first).get("sys/storage/raft/snapshot").status == 200
    saved = scrape(first)[SAVED]
    assert before <= saved <= time.time()

    assert first.post("sys/seal").status == 204
    for token in ("", cluster.token):
        answer = first.get(PROMETHEUS, token=token)
        assert (answer.status, answer.json) == (503, {"errors": ["Vault is sealed"]})
    cluster.unseal(first)
    assert scrape(first)["vault_core_leadership_lost_count"] >= 1

    second = cluster.leader()
    second.kill()
    third = cluster.leader()
    assert third.post("sys/storage/raft/autopilot/configuration", {"last_contact_threshold": "1s"}).status == 204
    wait_for(lambda: scrape(third)[f'vault_autopilot_node_healthy{{node_id="{second.node_id}"}}'] == 0, "it is missed")
    found = scrape(third)
    assert (found["vault_autopilot_healthy"], found["vault_autopilot_failure_tolerance"], found[SAVED]) == (0, 0, saved)
    for name in ("applied_index_delta", "last_heartbeat_ms"):
        assert found[f'vault_raft_storage_follower_{name}{{peer_id="{second.node_id}"}}'] > 0

    third.kill()
    (last,) = cluster.running()
    wait_for(lambda: scrape(last)["holdfast_leader_known"] == 0, "nobody leads")
    assert last.get(PROMETHEUS, token="wrong").status == 403
    for server in (second, third):
        server.start()
        cluster.unseal(server)
        wait_for(lambda: scrape(server)[SAVED] == saved, "it knows of the snapshot")  # noqa: B023

    leader = cluster.leader()
    assert leader.post("sys/storage/raft/snapshot", leader.get("sys/storage/raft/snapshot").body).status == 204

    def restored(server: Server) -> bool:
        response = server.get(PROMETHEUS)  # A server responds with 503 while it loads the snapshot.
        return response.status == 200 and bool(re.search(rf"(?m)^{SAVED} 0(\.0)?$", response.body.decode()))

    wait_for(lambda: all(map(restored, cluster.running())), "all have been restored")


@pytest.fixture
def alone(tmp_path: Path) -> Iterator[Alone]:
    """Yield a function that starts an in-memory server. Its `more` argument adds listeners."""
    made: list[Server] = []

    def start(*more: dict[str, Any], **top: Any) -> Server:
        server = Server(tmp_path, "n1")
        made.append(server)
        config = json.loads(server.config.read_text())
        listeners = [config["listener"], *({"tcp": {"tls_disable": True, **one}} for one in more)]
        server.config.write_text(json.dumps(config | {"storage": {"inmem": {}}, "listener": listeners} | top))
        server.start()
        return server

    yield start
    for server in made:
        server.kill()


def ready(server: Server) -> None:
    keys = server.post("sys/init", {"secret_shares": 1, "secret_threshold": 1}).json
    server.token = keys["root_token"]
    assert server.post("sys/unseal", {"key": keys["keys"][0]}).status == 200


def test_listeners_and_a_sealed_server(alone: Alone, tmp_path: Path) -> None:
    anybody, nobody, secure = (f"127.0.0.1:{port}" for port in free_ports(3))
    issued = issue(tmp_path, "listener", hours=2)
    server = alone(
        {"address": anybody, "telemetry": {"unauthenticated_metrics_access": True}},
        {"address": nobody, "telemetry": {"unauthenticated_metrics_access": True, "disallow_metrics": True}},
        {"address": secure, "tls_disable": False, "tls_cert_file": str(issued.cert), "tls_key_file": str(issued.key)},
    )

    def get(address: str, path: str = PROMETHEUS, **headers: str) -> Any:
        return urllib3.request("GET", f"http://{address}/v1/{path}", headers=headers, retries=False)

    def only_health(initialized: int) -> None:
        assert series(get(anybody).data.decode()) == {
            'vault_core_unsealed{cluster=""}': 0,
            'vault_core_active{cluster=""}': 0,
            "holdfast_initialized": initialized,
            f'holdfast_build_info{{version="{__version__}"}}': 1,
        }
        found = get(anybody, "sys/metrics").json()
        assert (len(found["Gauges"]), found["Counters"], found["Samples"]) == (4, [], [])

    only_health(0)
    ready(server)
    assert server.get(PROMETHEUS, token="").status == get(anybody, "sys/mounts").status == 403
    for path in (PROMETHEUS, "sys/metrics/", "sys/metric%73"):
        refused = get(nobody, path, Authorization=f"Bearer {server.token}")
        assert (refused.status, refused.json()) == (403, {"errors": ["metrics endpoint is disabled for this listener"]})
    name = f'holdfast_listener_certificate_expiry_timestamp_seconds{{listener="{secure}"}}'
    assert series(get(anybody).data.decode())[name] == issued.certificate.not_valid_after_utc.timestamp()
    end = issue(tmp_path, "listener", hours=9).certificate.not_valid_after_utc.timestamp()
    assert scrape(server)[name] < end  # what is served counts, not what is in the file
    server.signal(signal.SIGHUP)
    wait_for(lambda: scrape(server)[name] == end, "the new certificate is served")
    assert server.post("sys/seal").status == 204
    only_health(1)


def test_the_telemetry_block(alone: Alone) -> None:
    settings = {"metrics_prefix": "bao", "enable_hostname_label": True, "prometheus_retention_time": "0s"}
    server = alone(telemetry=settings | {"usage_gauge_period": "none"})
    ready(server)
    refused = server.get(PROMETHEUS)
    assert (refused.status, refused.body) == (400, b"prometheus is not enabled")
    gauges = {gauge["Name"]: gauge["Labels"] for gauge in server.get("sys/metrics").json["Gauges"]}
    assert set(gauges["bao.core.unsealed"]) == {"cluster", "host"}
    assert "bao.token.count" not in gauges


@pytest.mark.nightly
def test_a_thousand_mounts_do_not_block_the_event_loop(alone: Alone) -> None:
    """The `never_held` fixture makes the assertion."""
    server = alone()
    ready(server)

    def use(number: int) -> None:
        assert server.post(f"sys/mounts/m{number}", {"type": "kv"}).status == 204
        assert server.post(f"m{number}/a", {"v": 1}).status == 204
        assert server.get(f"m{number}/a").status == 200

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(use, range(1000)))
    for _ in range(3):
        assert sum(name.startswith("vault_route_") and name.endswith("_count") for name in scrape(server)) == 2001
        assert server.get("sys/metrics").status == 200


@pytest.mark.parametrize(
    "kind",
    ["file", *(pytest.param(kind, marks=pytest.mark.postgres) for kind in ("postgresql", "ha_storage", "ha_enabled"))],
)
def test_other_storages(kind: str, tmp_path: Path, request: pytest.FixtureRequest) -> None:
    storage: dict[str, Any] = {"file": {"path": str(tmp_path / "values")}}
    environment = {}
    if kind != "file":
        storage = {"postgresql": {"table": kind, **({"ha_enabled": True} if kind == "ha_enabled" else {})}}
        environment["BAO_PG_CONNECTION_URL"] = request.getfixturevalue("postgres").url()
    group = Group(tmp_path, storage, environment, ha_storage=kind == "ha_storage")
    try:
        first = group.first()
        token = reader(first)
        for name in ("ann", "bob", "eve"):
            assert first.post("identity/entity", {"name": name}).status == 200
        assert first.post("identity/group", {"name": "team"}).status == 200
        found = scrape(first, token)
        assert found['vault_identity_entity_count{namespace="root"}'] == 3
        assert (found["vault_core_active"], found['vault_token_count{namespace="root"}']) == (1, 2)
        assert ("vault_raft_peers" in found, SAVED in found) == (kind == "ha_storage", False)
        if kind.startswith("ha_"):
            standby = group.grow("n2")
            assert scrape(standby, token)["vault_core_active"] == 0
            assert first.post("auth/token/revoke", {"token": token}).status == 204
            assert standby.get(PROMETHEUS, token=token).status == 403
    finally:
        group.close()
