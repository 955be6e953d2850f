# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of automatic joining, secrets in the servers' environment and archives with extras.

The tests depend on each other.
"""

from __future__ import annotations

import hashlib
import json
import pathlib
import subprocess
import typing as t

import pytest
from framework.waiting import until

from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate

PLANTED = 'planted "secret"/1'
NODES = ("n1", "n2", "n3")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[LocalCluster]:
    """Provide a cluster whose archive is built by the playbook, with extras."""
    found = LocalCluster(tmp_path_factory.mktemp("cluster"), "auto")
    yield found
    if (found.state / "cluster").exists():
        found.clean()


def given(cluster: LocalCluster, **changed: t.Any) -> tuple[str, ...]:
    """Return these tests' variables as playbook arguments."""
    variables = {
        "holdfast_extras": ["srv"],
        "holdfast_environment": {"AWS_SECRET_ACCESS_KEY": PLANTED},
        "holdfast_retry_join": [{"auto_join": "provider=dns host=localhost", "auto_join_port": cluster.base}],
        "holdfast_auto_join": "provider={{ 'dns' }} host=localhost",
        "holdfast_auto_join_port": cluster.base,
        **changed,
    }
    path = cluster.state / "variables.json"
    path.write_text(json.dumps(variables))
    return ("-e", f"@{path}")


def file(cluster: LocalCluster, node: str, name: str) -> pathlib.Path:
    return cluster.state / "cluster" / "etc" / node / name


def environment_of(cluster: LocalCluster, node: str) -> list[str]:
    return pathlib.Path(f"/proc/{cluster.pid(node)}/environ").read_bytes().decode().split("\0")


def test_build_with_an_extra_and_a_secret(cluster: LocalCluster) -> None:
    built = cluster.play("build", *given(cluster), "-vvv", "--diff")
    assert cluster.members() == dict.fromkeys(NODES, True)
    assert "planted" not in built.output
    again = cluster.play("build", *given(cluster))
    assert again.changed == 0, again.output
    for node in NODES:
        assert f"AWS_SECRET_ACCESS_KEY={PLANTED}" in environment_of(cluster, node)
        assert file(cluster, node, "environment").stat().st_mode & 0o777 == 0o600
        assert "planted" not in file(cluster, node, "holdfast.hcl").read_text()
        assert "planted" not in (cluster.state / "cluster" / "log" / node / "holdfast.log").read_text()
    python = cluster.state / "cluster" / "opt" / "current" / "bin" / "python"
    subprocess.run([python, "-I", "-c", "import dns.resolver"], check=True)
    assert subprocess.run([python, "-I", "-c", "import pip"], capture_output=True, check=False).returncode != 0


@pytest.mark.parametrize(
    ("changed", "text"),
    [
        (
            {"holdfast_retry_join": [{"auto_join": "provider=aws secret_access_key=planted"}]},
            "the value of secret_access_key in auto_join is a secret",
        ),
        (
            {"holdfast_retry_join": [{"auto_join": "provider=aws region=x"}]},
            "provider aws needs the extra aws. Nothing was changed",
        ),
        ({"holdfast_auto_join": "provider=mdns service=x"}, "provider mdns needs the extra mdns"),
        ({"holdfast_seal": {"awskms": {"kms_key_id": "alias/a"}}}, "seal awskms needs the extra aws"),
        ({"holdfast_retry_join": [{"leader_api_addr": "n1"}]}, "is not an API address"),
        ({"holdfast_environment": {"A": "planted\nB"}}, "the value of A must be one line of text"),
        ({"holdfast_extras": ["nonsense"]}, "there is no extra nonsense; there are aws"),
        ({"holdfast_extras": "{{ ['srv'] if inventory_hostname == 'n1' else [] }}"}, "with different holdfast_extras"),
    ],
)
def test_invalid_settings_are_refused_before_any_change(
    cluster: LocalCluster, changed: dict[str, t.Any], text: str
) -> None:
    """Only one case uses check mode, because the same code validates all of them."""
    check = ("--check",) if "holdfast_environment" in changed else ()

    def seen() -> list[str]:
        files = sorted(path for path in (cluster.state / "cluster" / "etc").rglob("*") if path.is_file())
        return [f"{path} {path.stat().st_mtime_ns} {hashlib.sha256(path.read_bytes()).hexdigest()}" for path in files]

    before = seen()
    refused = cluster.play("build", *given(cluster, **changed), *check, "-vvv", fails=True)
    assert text in " ".join(refused.output.split())
    assert "planted" not in refused.output
    assert refused.changed == 0
    assert seen() == before


def test_a_changed_secret_or_list_of_extras_requires_a_restart(cluster: LocalCluster) -> None:
    assert (
        cluster.play(
            "build", *given(cluster, holdfast_environment={"AWS_SECRET_ACCESS_KEY": "another"}), "--check"
        ).changed
        > 0
    )
    assert cluster.play("build", *given(cluster, holdfast_extras="srv,mdns"), "--check").changed > 0
    other = [{"leader_api_addr": cluster.url("n1")}]
    written = cluster.play("build", *given(cluster, holdfast_retry_join=other), "--check", "--diff")
    assert written.changed == len(NODES), "a server that holds data has no use for retry_join, so none restarts for it"
    assert written.output.count(f'+    leader_api_addr = "{cluster.url("n1")}"') == len(NODES)


def test_a_server_discovers_its_cluster(cluster: LocalCluster) -> None:
    """Only the role runs on the new server. The playbook then completes the join."""
    pki = str(cluster.ca_cert.parent)
    variables = {
        "holdfast_node_cluster_name": "{{ holdfast_cluster_name }}",
        "holdfast_node_tls_ca_src": str(cluster.ca_cert),
        "holdfast_node_tls_cert_src": f"{pki}/{{{{ inventory_hostname }}}}.pem",
        "holdfast_node_tls_key_src": f"{pki}/{{{{ inventory_hostname }}}}.key",
    }
    roles = [{"ansible.builtin.import_role": {"name": f"holdfast.raft.holdfast_{name}"}} for name in ("pki", "node")]
    play = {
        "hosts": "n4",
        "gather_facts": False,
        "vars": {**variables, "holdfast_pki_dir": pki},
        "tasks": roles,
    }
    path = cluster.state / "role.yml"
    path.write_text(json.dumps([play]))
    cluster.play(str(path.with_suffix("")), *given(cluster), nodes=5)
    until(
        lambda: cluster.get("sys/seal-status", "n4")["initialized"],
        lambda: cluster.get("sys/storage/raft/join-status", "n4"),
    )
    assert cluster.get("sys/storage/raft/join-status", "n4")["pending"]
    assert "a cluster to join was found" in (cluster.state / "cluster" / "log" / "n4" / "holdfast.log").read_text()
    assert set(cluster.members()) == set(NODES)
    cluster.play("grow", *given(cluster), nodes=5)
    assert cluster.members() == dict.fromkeys((*NODES, "n4", "n5"), True)
    assert cluster.play("grow", *given(cluster), nodes=5).changed == 0
