# SPDX-License-Identifier: GPL-3.0-or-later
"""A test of an upgrade between Vault releases, including the point after which rollback is unsafe."""

from __future__ import annotations

import pathlib
import shutil

import pytest

from tools.live_server import OLDER, VERSION, installed, release
from tools.local_cluster import LocalCluster

# Invalid settings that keep n1, the original leader, from starting.
BROKEN = "{{ {'default_lease_ttl': '24h', 'max_lease_ttl': '1h'} if inventory_hostname == 'n1' else {} }}"
needs_conda = pytest.mark.skipif(
    not shutil.which("micromamba") and not shutil.which("conda"),
    reason="there is no micromamba or conda to install Vault with",
)


def clean(cluster: LocalCluster, directory: pathlib.Path) -> None:
    cluster.variables = {}
    cluster.clean()
    for path in directory.glob("*.zip"):
        path.unlink()


def check_that_a_difference_stops_the_upgrade(cluster: LocalCluster, new_release: str) -> None:
    """Vault 2.0.1 ignores a rule if the value of its template has a wildcard."""
    session, api = cluster.session(), f"{cluster.url('n1')}/v1"
    policy = 'path "kv/{{identity.entity.name}}" { capabilities = ["read"] }'
    session.put(f"{api}/sys/policies/acl/own", json={"policy": policy}, timeout=20).raise_for_status()
    session.put(f"{api}/identity/entity", json={"name": "ann+ci"}, timeout=20).raise_for_status()
    pids = [cluster.pid(name) for name in cluster.members()]
    cluster.variables = {"holdfast_release": new_release}
    for playbook in ("upgrade", "drill"):
        output = " ".join(cluster.play(playbook, fails=True).output.split())
        assert "sys/policies/acl/own (for entity ann+ci). Change those values" in output
    assert [cluster.pid(name) for name in cluster.members()] == pids
    session.delete(f"{api}/sys/policies/acl/own", timeout=20).raise_for_status()


@pytest.mark.gate
@needs_conda
def test_the_last_leader_fails_and_stays_down_until_it_is_corrected(tmp_path: pathlib.Path) -> None:
    cluster = LocalCluster(tmp_path)
    before, after = (str(release(installed(version), tmp_path)) for version in (OLDER, VERSION))
    cluster.variables = {"holdfast_release": before}
    try:
        cluster.play("build")
        assert cluster.leader() == "n1"
        check_that_a_difference_stops_the_upgrade(cluster, after)
        cluster.variables = {"holdfast_release": after, "holdfast_node_settings": BROKEN, "holdfast_wait_timeout": 30}
        said = " ".join(cluster.play("upgrade", fails=True).output.split())
        assert "and stays down. It was not rolled back, because the old version cannot follow" in said
        assert "cannot have DefaultLeaseTTL larger than MaxLeaseTTL" in said
        session = cluster.session()
        versions = [
            session.get(f"{cluster.url(name)}/v1/sys/seal-status", timeout=20).json()["version"]
            for name in ("n2", "n3")
        ]
        assert versions == [VERSION, VERSION]
        cluster.variables = {"holdfast_release": before}
        assert f"is Vault {OLDER}, but the leader runs {VERSION}" in " ".join(
            cluster.play("build", fails=True).output.split()
        )
        cluster.variables = {"holdfast_release": after}
        cluster.play("build")
        # n1 does not learn the leader immediately.
        assert cluster.members("n2") == {"n1": True, "n2": True, "n3": True}
    finally:
        clean(cluster, tmp_path)


@pytest.mark.gate
@needs_conda
def test_each_override_accepts_only_its_differences(tmp_path: pathlib.Path) -> None:
    cluster = LocalCluster(tmp_path)
    before, after = (str(release(installed(version), tmp_path)) for version in ("1.19.0", VERSION))

    def allow(parameters: str) -> None:
        policy = f'path "kv/*" {{ capabilities = ["update"] allowed_parameters = {{ {parameters} }} }}'
        url = f"{cluster.url('n1')}/v1/sys/policies/acl/web"
        cluster.session().put(url, json={"policy": policy}, timeout=20).raise_for_status()

    def upgrade(override: str, *arguments: str, fails: bool = False) -> str:
        cluster.variables = {"holdfast_release": after, "holdfast_override": override}
        return " ".join(cluster.play("upgrade", *arguments, fails=fails).output.split())

    cluster.variables = {"holdfast_release": before}
    try:
        cluster.play("build")
        pids = [cluster.pid(name) for name in cluster.members()]
        allow('env = ["prod"] env = ["dev"]')
        assert "acl/web. Write the policy again" in upgrade("possible_differences", fails=True)
        assert "version_differences was overridden" in upgrade("version_differences", "--check")
        allow('env = ["prod", "dev"]')
        assert "set holdfast_override=possible_differences" in upgrade("", fails=True)
        assert [cluster.pid(name) for name in cluster.members()] == pids
        assert "possible_differences was overridden" in upgrade("possible_differences")
        assert cluster.session().get(f"{cluster.url('n1')}/v1/sys/seal-status", timeout=20).json()["version"] == VERSION
    finally:
        clean(cluster, tmp_path)
