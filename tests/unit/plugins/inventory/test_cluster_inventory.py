# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the inventory plugin, using the output of ansible-inventory."""

from __future__ import annotations

import json
import os
import pathlib
import subprocess
import sys
import typing as t

import pytest
import yaml
from framework import COLLECTIONS
from framework.proxies import FakeProxy

from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab

pytestmark = pytest.mark.slow

HIDDEN = ("ANSIBLE_INVENTORY", "ANSIBLE_CONFIG")


def listed(place: pathlib.Path, *files: str, **environment: str) -> tuple[dict[str, t.Any], str]:
    """Return the inventory from these files in `place`, and the command's messages."""
    program = pathlib.Path(sys.executable).parent / "ansible-inventory"
    given = {name: value for name, value in os.environ.items() if name not in HIDDEN}
    ours = {
        "ANSIBLE_COLLECTIONS_PATH": str(COLLECTIONS),
        "ANSIBLE_HOME": str(place),
        "ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED": "1",
    }
    done = subprocess.run(
        [str(program), *(part for name in files for part in ("-i", str(place / name))), "--list"],
        env={**given, **ours, **environment},
        capture_output=True,
        text=True,
        check=False,
    )
    return (json.loads(done.stdout) if done.returncode == 0 else {}), " ".join(done.stderr.split())


class Source:
    """An inventory file for a cluster."""

    def __init__(self, lab: Lab, cluster: FakeCluster, place: pathlib.Path) -> None:
        self.lab, self.place = lab, place
        self.environment = {"VAULT_TOKEN": cluster.token, "VAULT_CACERT": str(lab.tls / "ca.pem")}
        self.content: dict[str, t.Any] = {
            "plugin": "holdfast.raft.cluster",
            "url": [node.url for node in lab.nodes.values()],
        }

    def listed(self, name: str = "a.holdfast.yml", *others: str) -> tuple[dict[str, t.Any], str]:
        """Return the inventory, merged with the existing files in `others`, and the command's messages."""
        (self.place / name).write_text(yaml.safe_dump(self.content))
        return listed(self.place, *others, name, **self.environment)


def plain(value: t.Any) -> t.Any:
    """Remove the unsafe marker that keeps external values from being templated."""
    return value["__ansible_unsafe"] if isinstance(value, dict) else value


@pytest.fixture
def source(lab: Lab, tmp_path: pathlib.Path) -> Source:
    cluster = lab.cluster("n1", "n2", "n3")
    cluster.members["n3"].voter, cluster.members["n3"].permanent = False, True
    lab.nodes["n2"].sealed = True
    return Source(lab, cluster, tmp_path)


def test_members_are_read_through_a_proxy_whose_password_stays_hidden(source: Source) -> None:
    with FakeProxy() as proxy:
        source.content["proxy"] = proxy.url("socks5")
        inventory, messages = source.listed()
    assert proxy.targets == {url.partition("//")[2] for url in source.content["url"]}
    assert len(inventory["holdfast"]["hosts"]) == 3
    assert "s3cr" not in f"{inventory} {messages} {source.listed()}"


def test_members_and_groups(source: Source) -> None:
    source.content["compose"] = {"ansible_user": "'admin'"}
    source.content["keyed_groups"] = [{"key": "holdfast_role", "prefix": "role"}]
    found, _said = source.listed()
    assert {
        name: set(found[name]["hosts"])
        for name in ("holdfast", "holdfast_leaders", "holdfast_voters", "holdfast_non_voters")
    } == {
        "holdfast": {"n1", "n2", "n3"},
        "holdfast_leaders": {"n1"},
        "holdfast_voters": {"n1", "n2"},
        "holdfast_non_voters": {"n3"},
    }
    assert found["holdfast_sealed_servers"]["hosts"] == ["n2"]
    assert found["role_non_voter"]["hosts"] == ["n3"]
    variables = {name: plain(value) for name, value in found["_meta"]["hostvars"]["n1"].items()}
    assert variables["holdfast_node_api_addr"] == source.lab.nodes["n1"].url
    assert (variables["ansible_host"], variables["ansible_user"], variables["holdfast_sealed"]) == (
        "127.0.0.1",
        "admin",
        False,
    )


def test_an_unreadable_cluster_is_an_error_unless_allowed(source: Source) -> None:
    source.environment["VAULT_TOKEN"] = "s.wrong"
    found, said = source.listed()
    assert found == {}
    assert "the members of the cluster cannot be read" in said
    assert "permission denied. The token needs the capability read on sys/storage/raft/configuration" in said
    del source.environment["VAULT_TOKEN"]
    assert "No token was given: set token_file" in source.listed()[1]
    source.content["strict"] = False
    found, said = source.listed()
    assert found["_meta"]["hostvars"] == {}
    assert "so it has no hosts" in said


@pytest.mark.parametrize("denied", [True, False])
def test_unreported_member_addresses_are_inferred(source: Source, denied: bool) -> None:
    """The cluster reports only unsealed members' addresses, and only to a permitted token.

    The others may not use port 8200.
    """
    cluster = source.lab.nodes["n1"].cluster
    assert cluster is not None
    cluster.forgetful, cluster.denied = True, {"sys/ha-status"} if denied else set()
    found, said = source.listed()
    hosts = found["_meta"]["hostvars"]
    assert {name: plain(hosts[name]["holdfast_node_api_addr"]) for name in hosts} == {
        name: node.url for name, node in source.lab.nodes.items()
    }
    assert found["holdfast_sealed_servers"]["hosts"] == ["n2"]
    assert ("capability read on sys/ha-status, which the policy holdfast-status gives it" in said) is denied


def test_the_inventory_works_with_only_the_leaders_address(source: Source) -> None:
    """The token may read only the membership."""
    cluster = source.lab.nodes["n1"].cluster
    assert cluster is not None
    cluster.denied = {"sys/ha-status", "sys/storage/raft/autopilot/state"}
    source.content["url"] = [source.lab.nodes["n1"].url]
    found, said = source.listed()
    hosts = found["_meta"]["hostvars"]
    assert plain(hosts["n1"]["holdfast_node_api_addr"]) == source.lab.nodes["n1"].url
    assert "read on sys/ha-status, which the policy" in said
    assert "read on sys/storage/raft/autopilot/state, which the policy" in said


def test_a_fully_sealed_cluster_reports_how_to_unseal_it(source: Source) -> None:
    """Without a leader the inventory has no hosts, so no playbook can use it to unseal them."""
    for node in source.lab.nodes.values():
        node.sealed = True
    found, said = source.listed()
    assert found == {}
    assert "ansible localhost -m holdfast.raft.raft_unseal -a 'url=https://127.0.0.1" in said


def test_a_cache_serves_without_the_cluster(source: Source) -> None:
    source.content.update(
        cache=True, cache_plugin="ansible.builtin.jsonfile", cache_connection=str(source.place / "cache")
    )
    first, _said = source.listed()
    for node in source.lab.nodes.values():
        node.sealed = True
    assert source.listed()[0] == first


def test_other_inventory_files_are_ignored(source: Source) -> None:
    assert "holdfast" not in source.listed("a.yml")[0].get("all", {}).get("children", [])


def test_environment_variables_work_as_in_the_modules(source: Source) -> None:
    """BAO_ takes precedence over VAULT_, and an empty variable counts as unset."""
    urls = source.content.pop("url")
    right = {
        "ADDR": ",".join(urls),
        "TOKEN": source.environment["VAULT_TOKEN"],
        "CACERT": source.environment["VAULT_CACERT"],
    }
    wrong = {"ADDR": "https://127.0.0.1:1", "TOKEN": "s.other", "CACERT": "/nowhere"}
    for bao, vault in ((right, wrong), (dict.fromkeys(right, ""), right), (right, dict.fromkeys(right, ""))):
        source.environment = {f"BAO_{name}": value for name, value in bao.items()} | {
            f"VAULT_{name}": value for name, value in vault.items()
        }
        found, said = source.listed()
        assert set(found["holdfast"]["hosts"]) == {"n1", "n2", "n3"}, said


def test_each_cluster_has_its_own_cache(source: Source) -> None:
    """One inventory file can serve several clusters if the environment selects them."""
    source.content.update(
        cache=True, cache_plugin="ansible.builtin.jsonfile", cache_connection=str(source.place / "cache")
    )
    source.environment["BAO_ADDR"] = source.content.pop("url")[0]
    assert source.listed()[0]["holdfast"]["hosts"]
    source.environment["BAO_ADDR"] = "https://127.0.0.1:1"
    assert "the members of the cluster cannot be read" in source.listed()[1]


def test_duplicate_host_names_across_clusters_are_reported(source: Source) -> None:
    of_this_plugin, own = {"holdfast_role": "voter"}, {"holdfast_node_api_addr": "127.0.0.1"}
    (source.place / "other.yml").write_text(
        yaml.safe_dump(
            {"other": {"hosts": {"n1": {**of_this_plugin, "holdfast_node_api_addr": "https://other:8200"}, "n2": own}}}
        )
    )
    _found, said = source.listed("a.holdfast.yml", "other.yml")
    assert "two clusters in the inventory have a host named n1, one at https://other:8200" in said
    assert "such as 'host_prefix: a-' and 'group: a' in " in said
    source.content.update(host_prefix="here-", group="other")
    found, said = source.listed("a.holdfast.yml", "other.yml")
    assert len(found["other"]["hosts"]) == 5
    assert "the group other has the members of two clusters" in said
    source.content.update(host_prefix="here-", group="our-cluster")
    source.environment["ANSIBLE_TRANSFORM_INVALID_GROUP_CHARS"] = "always"
    found, said = source.listed("a.holdfast.yml", "other.yml")
    assert set(found["our_cluster"]["hosts"]) == {"here-n1", "here-n2", "here-n3"}, said
    assert "two clusters" not in said
    assert plain(found["_meta"]["hostvars"]["here-n1"]["holdfast_node_id"]) == "n1"
    assert found["other"]["hosts"] == ["n1", "n2"]


def test_a_certificate_for_another_name(lab: Lab, tmp_path: pathlib.Path) -> None:
    source = Source(lab, lab.cluster("n1", certificate="named"), tmp_path)
    assert "Set tls_server_name to a name in the servers' certificates" in source.listed()[1]
    source.content["tls_server_name"] = "holdfast.test"
    assert plain(source.listed()[0]["_meta"]["hostvars"]["n1"]["holdfast_tls_server_name"]) == "holdfast.test"


def test_a_member_whose_name_is_a_template_is_refused(lab: Lab, tmp_path: pathlib.Path) -> None:
    source = Source(lab, lab.cluster("n1", "{{7}}"), tmp_path)
    source.content["strict"] = True
    inventory, messages = source.listed()
    assert not inventory
    assert "looks like a template" in messages
