# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests in which a real Prometheus scrapes a cluster that `build` made, with the example in docs/operate/monitoring.md.

They run on holdfast and, if BAO_BIN is set, on OpenBao or Vault. The program `prometheus` must be on PATH.
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import time
import typing as t

import pytest
import requests
import yaml
from framework.broken_clusters import Victim
from framework.processes import FAST
from framework.products import IS_VAULT
from framework.waiting import until

from tools.live_server import release
from tools.local_cluster import ROOT, LocalCluster

pytestmark = [
    pytest.mark.gate,
    pytest.mark.skipif(
        not shutil.which("prometheus"), reason="prometheus is missing; it comes with Debian's package prometheus"
    ),
]
HOSTS = ("n1", "n2", "n3")
# The hosts with disable_standby_reads in each cluster of OpenBao.
FORWARDING_HOSTS = {"live": ()} if IS_VAULT else {"live": (), "live-forwarding": HOSTS, "live-mixed": ("n1", "n2")}
FROM_NODE_EXPORTER = "Age of the newest stored snapshot"  # A local cluster has no snapshot job.
DASHBOARD = json.loads((ROOT / "monitoring" / "dashboard.json").read_text())


def eventually(read: t.Callable[[], object], expected: object) -> None:
    """Wait until `read` returns the expected value."""
    until(lambda: read() == expected, explain=lambda: f"{read()!r} instead of {expected!r}", ignore=())


class Prometheus:
    """The query API of a Prometheus that scrapes `cluster`. Its results name servers by their hosts."""

    def __init__(self, address: str, cluster: LocalCluster, has_token: bool) -> None:
        self.forwarding_hosts = set(cluster.variables.get("forwarding_hosts", ()) if has_token else ())
        self.url = f"http://{address}"
        self.hosts = {cluster.url(host).removeprefix("https://"): host for host in HOSTS}
        self.session = requests.Session()
        self.session.trust_env = False

    def is_ready(self) -> bool:
        with contextlib.suppress(requests.ConnectionError):
            return self.session.get(f"{self.url}/-/ready", timeout=20).ok
        return False

    def query(self, expression: str) -> list[dict[str, str]]:
        """Return the labels of each series in the result."""
        response = self.session.get(f"{self.url}/api/v1/query", params={"query": expression}, timeout=20)
        assert response.ok, response.text
        return [series["metric"] for series in response.json()["data"]["result"]]

    def servers(self, expression: str, label: str = "instance") -> list[str]:
        return sorted(self.hosts.get(labels[label], labels[label]) for labels in self.query(expression))

    def alerts(self) -> set[str]:
        """Return the names of the pending and firing alerts."""
        return {labels["alertname"] for labels in self.query("ALERTS")}

    def await_rules(self) -> None:
        """Wait until all rules have been evaluated twice more, and check that none has an error."""
        seen: set[str] = set()

        def evaluations() -> int:
            (group,) = self.session.get(f"{self.url}/api/v1/rules", timeout=20).json()["data"]["groups"]
            assert not [rule["lastError"] for rule in group["rules"] if rule.get("lastError")]
            seen.add(group["lastEvaluation"])
            return len(seen)

        eventually(evaluations, 3)


@contextlib.contextmanager
def scraping(cluster: LocalCluster, place: pathlib.Path, token: str) -> t.Iterator[Prometheus]:
    """Run Prometheus with the manual's example, changing only the targets and intervals.

    Without a token, omit `authorization`.
    """
    (example,) = re.findall(
        r"```yaml\n(rule_files:.*?)```", (ROOT / "docs/operate/monitoring.md").read_text(), re.DOTALL
    )
    configuration = {**yaml.safe_load(example), "global": {"evaluation_interval": "2s"}}
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    prometheus = Prometheus(address, cluster, bool(token))
    (job,) = configuration["scrape_configs"]
    targets = [{"targets": [target]} for target in prometheus.hosts]
    if prometheus.forwarding_hosts:  # HoldfastNoStandby has another condition for them.
        targets = [{**entry, "labels": {"holdfast_zone": host}} for entry, host in zip(targets, HOSTS)]
    job.update(scrape_interval="3s", static_configs=targets)
    if token:
        (place / "holdfast.token").write_text(token)
    else:
        del job["authorization"]
    (place / "prometheus.yml").write_text(yaml.safe_dump(configuration))
    shutil.copy(cluster.ca_cert, place)
    shutil.copy(ROOT / "monitoring" / "alerts.yml", place)
    command = [
        "prometheus",
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=data",
        f"--web.listen-address={address}",
    ]
    with (place / "log").open("wb") as log, subprocess.Popen(command, cwd=place, stdout=log, stderr=log) as process:
        try:
            eventually(prometheus.is_ready, True)
            yield prometheus
        finally:
            process.kill()


@pytest.fixture(
    scope="module", params=["holdfast", *(pytest.param(name, marks=pytest.mark.live) for name in FORWARDING_HOSTS)]
)
def cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[LocalCluster]:
    """Provide a cluster that is not built yet."""
    place, live = tmp_path_factory.mktemp("monitored"), request.param != "holdfast"
    if live and not os.environ.get("BAO_BIN"):
        pytest.skip("BAO_BIN names no OpenBao or Vault")
    found = LocalCluster(
        place / "state", str(release(os.environ["BAO_BIN"], place)) if live else request.getfixturevalue("archive")
    )
    found.variables = {"holdfast_audit": [{"type": "file", "options": {"file_path": f"{place}/audit/requests.log"}}]}
    found.variables["holdfast_node_storage_settings"] = FAST
    found.variables["holdfast_node_settings"] = {}
    if live and not IS_VAULT:
        found.variables["forwarding_hosts"] = FORWARDING_HOSTS[request.param]
        forwards = "{{ inventory_hostname in forwarding_hosts }}"
        found.variables["holdfast_node_settings"]["disable_standby_reads"] = forwards
    yield found
    found.archive = ""
    found.clean()


def product(cluster: LocalCluster) -> str:
    return next((cluster.state / "cluster" / "etc" / "n1").glob("*.hcl")).stem


def post(cluster: LocalCluster, path: str, **body: t.Any) -> requests.Response:
    response = cluster.session().post(f"{cluster.url(cluster.leader())}/v1/{path}", json=body, timeout=60)
    assert response.ok, response.text
    return response


def leaders(cluster: LocalCluster) -> list[str]:
    """Return the servers that say that they are the leader."""
    return [
        host
        for host in HOSTS
        if cluster.session().get(f"{cluster.url(host)}/v1/sys/health", timeout=20).status_code == 200
    ]


def use(cluster: LocalCluster) -> None:
    """Log in and take a snapshot. Some series exist only after such requests."""
    if "userpass/" not in cluster.get("sys/auth")["data"]:
        post(cluster, "sys/auth/userpass", type="userpass")
    post(cluster, "auth/userpass/users/ann", password="a test password")
    post(cluster, "auth/userpass/login/ann", password="a test password")
    cluster.session().get(
        f"{cluster.url(cluster.leader())}/v1/sys/storage/raft/snapshot", timeout=60
    ).raise_for_status()


def check_dashboard(prometheus: Prometheus, is_holdfast: bool, empty: t.Collection[str] = ()) -> None:
    """Check that each query and each series in it has data.

    Skip those that are marked as holdfast's, or whose panel is in `empty`.
    """
    variable = re.fullmatch(r"label_values\((.+), job\)", DASHBOARD["templating"]["list"][1]["query"])
    assert variable
    (job,) = {labels["job"] for labels in prometheus.query(variable[1])}
    queries = [
        target["expr"].replace("$job", job).replace("$__rate_interval", "1m")
        for panel in DASHBOARD["panels"]
        for target in panel["targets"]
        if panel["title"] not in (*empty, FROM_NODE_EXPORTER)
        and (is_holdfast or "(holdfast only)" not in panel["title"] + target["legendFormat"])
    ]
    queries += [selector for query in queries for selector in re.findall(r"\w*\{[^}]*\}", query)]
    eventually(lambda: [query for query in queries if not prometheus.query(query)], [])


def panel_servers(prometheus: Prometheus, title: str) -> list[str]:
    """Return the servers that a panel of the dashboard shows."""
    (panel,) = (panel for panel in DASHBOARD["panels"] if panel["title"] == title)
    return prometheus.servers(panel["targets"][0]["expr"].replace("$job", "holdfast"), "peer_id")


def check_healthy(cluster: LocalCluster, prometheus: Prometheus, scraped: int) -> None:
    """Check that Prometheus shows only the real leader, can scrape this many servers, and has no alert."""
    eventually(lambda: len(prometheus.query("up")), 3)
    eventually(lambda: panel_servers(prometheus, "Leader") == leaders(cluster) != [], True)
    leader_targets = sorted(prometheus.forwarding_hosts.union(leaders(cluster)))
    own_count = scraped - len(leader_targets) + 1
    eventually(lambda: len(prometheus.query("group by (peer_id) (vault_raft_storage_stats_applied_index)")), own_count)
    eventually(lambda: prometheus.servers("vault_core_active == 1"), leader_targets)
    eventually(lambda: len(panel_servers(prometheus, "Memory")), own_count)
    eventually(lambda: len(prometheus.query("up == 1")), scraped)
    eventually(
        lambda: len(
            prometheus.query("vault_autopilot_failure_tolerance == 1 and on (instance) vault_core_active == 1")
        ),
        len(leader_targets),
    )
    prometheus.await_rules()
    eventually(prometheus.alerts, set())
    assert prometheus.servers("vault_core_active == 1") == leader_targets


def check_failures(cluster: LocalCluster, prometheus: Prometheus, scraped: int, sealed_alert: str) -> None:
    """Check a failover, a stopped and a sealed standby, a sealed leader and a lost quorum.

    Leave two servers stopped.
    """
    first = cluster.leader()
    for _attempt in range(5):  # The same server may be elected again.
        post(cluster, "sys/step-down")
        time.sleep(3)
        eventually(lambda: len(leaders(cluster)), 1)
        if leaders(cluster) != [first]:
            break
    check_healthy(cluster, prometheus, scraped)
    (leader,) = leaders(cluster)
    assert leader != first
    (standby,) = set(HOSTS) - {first, leader}
    cluster.stop(standby)
    eventually(prometheus.alerts, {"HoldfastServerDown", "HoldfastMemberUnhealthy", "HoldfastNoFailureTolerance"})
    assert prometheus.servers('ALERTS{alertname="HoldfastServerDown"}') == [standby]
    eventually(lambda: len(prometheus.query("ALERTS")), 3)
    Victim(cluster).supervisor("again", standby)
    until(lambda: cluster.get("sys/seal-status", standby)["sealed"])
    prometheus.await_rules()
    eventually(lambda: prometheus.servers(f'ALERTS{{alertname="{sealed_alert}"}}'), [standby])
    cluster.stop(standby)
    cluster.session().post(f"{cluster.url(leader)}/v1/sys/seal", timeout=60).raise_for_status()
    eventually(lambda: leader in prometheus.servers(f'ALERTS{{alertname="{sealed_alert}"}}'), True)
    cluster.stop(leader)  # A sealed holdfast server still votes.
    eventually(prometheus.alerts, {"HoldfastServerDown", "HoldfastNoLeader"})


def test_scraping_with_a_token(cluster: LocalCluster, tmp_path: pathlib.Path) -> None:
    cluster.play("build")
    cluster.play("policies")
    anonymous = cluster.session().get(
        f"{cluster.url(cluster.leader())}/v1/sys/metrics", headers={"X-Vault-Token": None}, timeout=20
    )
    assert anonymous.status_code == 403
    token = post(cluster, "auth/token/create-orphan", policies=["holdfast-metrics"], period="768h").json()["auth"][
        "client_token"
    ]
    is_holdfast, scraped = product(cluster) == "holdfast", 1 if product(cluster) == "vault" else 3
    use(cluster)
    with scraping(cluster, tmp_path, token) as prometheus:
        check_healthy(cluster, prometheus, scraped)
        # The first count can take ten minutes; see the next test.
        check_dashboard(prometheus, is_holdfast, empty=["Tokens"])
        check_failures(cluster, prometheus, scraped, "HoldfastServerDown")


def test_scraping_without_a_token_and_with_a_custom_telemetry_block(
    cluster: LocalCluster, tmp_path: pathlib.Path
) -> None:
    cluster.variables["holdfast_node_listener_settings"] = {"telemetry": {"unauthenticated_metrics_access": True}}
    cluster.variables["holdfast_node_settings"]["telemetry"] = {"disable_hostname": True, "usage_gauge_period": "5s"}
    cluster.play("build")
    use(cluster)
    with scraping(cluster, tmp_path, "") as prometheus:
        check_healthy(cluster, prometheus, 3)
        check_dashboard(prometheus, product(cluster) == "holdfast")
        check_failures(cluster, prometheus, 3, "HoldfastSealed")
