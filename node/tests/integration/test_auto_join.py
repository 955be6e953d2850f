# SPDX-License-Identifier: Apache-2.0
"""Tests of `auto_join` with real servers.

The mdns and srv providers are omitted because they query the host's network.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import boto3.session
import pytest

from tests.integration.harness import Server, ServerGroup
from tests.polling import wait_for
from tests.unit.discovery.kube_api import TOKEN, Certificates, KubeApi, pod

pytestmark = pytest.mark.slow

JOIN = "sys/storage/raft/join"
SECRET = "planted/secret+access=key"


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[ServerGroup]:
    """Yield a cluster with a single server."""
    cluster = ServerGroup(tmp_path / "cluster")
    try:
        cluster.build(1)
        yield cluster
    finally:
        cluster.close()


@pytest.fixture
def api(tmp_path: Path) -> Iterator[KubeApi]:
    """Yield a fake Kubernetes API and write a kubeconfig for it to `tmp_path`."""
    certificates = Certificates(tmp_path)
    api = KubeApi()
    url = api.start(certificates.pair("server", "127.0.0.1"))
    document = {
        "current-context": "here",
        "contexts": [{"name": "here", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": {"server": url, "certificate-authority": "ca.crt"}}],
        "users": [{"name": "u", "user": {"token": TOKEN}}],
    }
    (tmp_path / "kubeconfig").write_text(json.dumps(document))
    yield api
    api.stop()


@pytest.fixture
def ec2() -> Iterator[str]:
    """Yield the URL of moto's fake EC2, which has one instance with this machine's address."""
    from moto.moto_server.threaded_moto_server import ThreadedMotoServer  # It is too slow to import for every run.

    server = ThreadedMotoServer(ip_address="127.0.0.1", port=0, verbose=False)
    server.start()
    host, port = server.get_host_and_port()
    session = boto3.session.Session(aws_access_key_id="test", aws_secret_access_key="test")
    client = session.client("ec2", region_name="eu-central-1", endpoint_url=f"http://{host}:{port}")
    tags = [{"ResourceType": "instance", "Tags": [{"Key": "cluster", "Value": "auto join"}]}]
    client.run_instances(
        ImageId="ami-12c6146b", MinCount=1, MaxCount=1, PrivateIpAddress="127.0.0.1", TagSpecifications=tags
    )
    yield f"http://{host}:{port}"
    server.stop()


def joined(
    cluster: ServerGroup, node_id: str, expression: str, environment: dict[str, str] | None = None, **more: Any
) -> Server:
    """Start a server and join it through the API with the auto_join `expression`."""
    server = cluster.servers[node_id] = Server(cluster.folder / node_id, node_id)
    server.token = cluster.token
    server.environment = environment or {}
    server.start()
    answer = server.post(JOIN, {"auto_join": expression, "auto_join_scheme": "http", **more})
    assert answer.json == {"joined": True}, server.log.read_text()
    cluster.unseal(server)
    return server


def test_dns_and_aws(cluster: ServerGroup, ec2: str) -> None:
    port = int(cluster.leader().address.rpartition(":")[2])
    joined(cluster, "n2", "provider=dns host=localhost", auto_join_port=port)
    words = (
        f'region=eu-central-1 tag_key=cluster tag_value="auto join" access_key_id=AKIATEST secret_access_key="{SECRET}"'
    )
    server = joined(cluster, "n3", f"provider=aws {words}", {"AWS_ENDPOINT_URL_EC2": ec2}, auto_join_port=port)
    cluster.wait_voters(3)
    assert SECRET not in server.log.read_text()


def test_a_stanza_with_k8s_waits_for_a_pod_that_is_ready(cluster: ServerGroup, api: KubeApi, tmp_path: Path) -> None:
    leader = cluster.leader().address.rpartition(":")[2]
    server = cluster.servers["n2"] = Server(cluster.folder / "n2", "n2")
    config = json.loads(server.config.read_text())
    expression = f'provider=k8s kubeconfig="{tmp_path / "kubeconfig"}" label_selector="app=holdfast"'
    config["storage"]["raft"]["retry_join"] = [{"auto_join": expression, "auto_join_scheme": "http"}]
    server.config.write_text(json.dumps(config))
    server.token = cluster.token
    api.pods = [pod("n1", "127.0.0.1", labels={"app": "holdfast"}, port=leader, ready="False")]
    server.start()
    wait_for(lambda: api.asked, "the API has been asked")
    assert not server.get("sys/seal-status").json["initialized"]
    api.pods = [pod("n1", "127.0.0.1", labels={"app": "holdfast"}, port=leader)]
    wait_for(lambda: server.get("sys/seal-status").json["initialized"], "a challenge is here")
    cluster.unseal(server)
    cluster.wait_voters(2)
    assert TOKEN not in server.log.read_text()
