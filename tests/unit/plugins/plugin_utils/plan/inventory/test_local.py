# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the defaults that holdfast_local_dir implies."""

from __future__ import annotations

import pathlib
import typing as t

import pytest
from ansible.errors import AnsibleFilterError

from ansible_collections.holdfast.raft.plugins.filter.cluster import members
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.hosts import Member, conflicts
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.local import (
    ADDRESSES,
    HostsWithLocalDefaults,
    local_defaults,
    loopback_endpoint,
    without_role_defaults,
)
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.templates import role_defaults
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.variables import known
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.validation import first_error
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs

LOCAL = {"holdfast_local_dir": "/srv/test", "ansible_connection": "local"}


@pytest.mark.parametrize("values", [{}, {"holdfast_local_dir": ""}, {"holdfast_local_dir": None}])
def test_other_clusters_get_no_defaults(values: dict[str, t.Any]) -> None:
    assert local_defaults("n1", values) == {}


def test_all_files_are_in_the_directory_and_nothing_needs_root() -> None:
    found = local_defaults("n1", LOCAL)
    assert set(found) <= known()
    assert {name for name, value in role_defaults().items() if str(value).startswith("/")} <= set(found)
    assert (found["holdfast_home"], found["holdfast_node_data_dir"]) == ("/srv/test", "/srv/test/lib")
    assert (found["holdfast_node_become"], found["holdfast_node_create_user"]) == (False, False)
    assert "holdfast_state_dir" not in found, "clean would delete the whole directory"


def test_the_addresses_can_be_left_out() -> None:
    others = {name: value for name, value in local_defaults("n1", LOCAL).items() if name not in ADDRESSES}
    assert local_defaults("n1", LOCAL, with_addresses=False) == others


@pytest.mark.parametrize(("value", "wins"), [("/data", True), (False, True), ("", False)])
def test_an_explicit_variable_wins_unless_it_is_empty(value: object, wins: bool) -> None:
    for name in local_defaults("n1", LOCAL):
        assert (name not in local_defaults("n1", {**LOCAL, name: value})) == wins, name


@pytest.mark.parametrize(
    ("given", "api", "listen", "cluster_listen"),
    [
        ({"api_addr": "https://127.0.0.1:8210"}, None, "127.0.0.1:8210", "127.0.0.1:8211"),
        ({"api_addr": "localhost"}, None, "127.0.0.1:8200", "127.0.0.1:8201"),
        ({"api_addr": "https://[::1]:9000"}, None, "[::1]:9000", "[::1]:9001"),
        (
            {"api_addr": "127.0.0.1:9000", "cluster_addr": "https://127.0.0.2:7000"},
            None,
            "127.0.0.1:9000",
            "127.0.0.2:7000",
        ),
        ({"listen_address": "0.0.0.0:9000"}, "https://127.0.0.1:9000", None, "127.0.0.1:9001"),
    ],
)
def test_the_other_addresses_follow_an_explicit_one(
    given: dict[str, str], api: str, listen: str, cluster_listen: str
) -> None:
    found = local_defaults("n1", {**LOCAL, **{f"holdfast_node_{name}": value for name, value in given.items()}})
    names = ("api_addr", "listen_address", "cluster_listen_address")
    assert [found.get(f"holdfast_node_{name}") for name in names] == [api, listen, cluster_listen]


def test_a_thousand_clusters_share_no_address() -> None:
    assert (
        len({loopback_endpoint(f"/srv/{number}", host) for number in range(1000) for host in ("n1", "n2", "n3")})
        == 3000
    )


def test_an_address_depends_on_neither_the_other_hosts_nor_the_spelling_of_the_directory(
    tmp_path: pathlib.Path,
) -> None:
    (tmp_path / "link").symlink_to("real")
    three = {host: {**LOCAL, "holdfast_local_dir": f"{tmp_path}/real"} for host in ("n1", "n2", "n3")}
    alone = {"n3": {**LOCAL, "holdfast_local_dir": f"{tmp_path}/link/"}}
    assert members(three, list(three))[2] == members(alone, ["n3"])[0]
    assert members(alone, ["n3"])[0]["url"].startswith("https://127.")
    hostvars = HostsWithLocalDefaults(three)
    assert conflicts([(Member.of(host, hostvars[host]), hostvars[host]) for host in three]) == []


@pytest.mark.parametrize("value", [True, "/", ["/srv"]])
def test_a_value_that_is_not_a_directory_is_refused(value: object) -> None:
    with pytest.raises(AnsibleFilterError, match="must be a directory for the test cluster"):
        local_defaults("n1", {"holdfast_local_dir": value})


def test_a_default_of_the_role_is_not_explicit_unless_the_inventory_repeats_it() -> None:
    inventory = {"holdfast_node_become": True}
    task = {
        **role_defaults(),
        "holdfast_node_log_dir": "/logs",
        "inventory_hostname": "n1",
        "hostvars": {"n1": inventory},
    }
    assert set(without_role_defaults(task)) == {
        "holdfast_node_become",
        "holdfast_node_log_dir",
        "inventory_hostname",
        "hostvars",
    }


@pytest.mark.parametrize("missing", sorted(LOCAL))
def test_a_host_that_is_not_local_is_refused(missing: str) -> None:
    hosts = {"n1": LOCAL, "n2": {name: value for name, value in LOCAL.items() if name != missing}}
    assert f"the inventory has no {missing} for n2" in first_error(run_inputs("status", hosts=hosts, **LOCAL))
    assert first_error(run_inputs("status", hosts={"n1": LOCAL}, **LOCAL)) == ""
