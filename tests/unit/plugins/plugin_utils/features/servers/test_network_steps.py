# SPDX-License-Identifier: GPL-3.0-or-later
"""The plan for firewall rules, and the verdict of the port check."""

from __future__ import annotations

import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers import build, firewall, ports, shrink
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import all_checks_except
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import JUDGED, Servers, members, run_inputs

ALL = ["n1", "n2", "n3"]
LISTEN = ["0.0.0.0:8200", "0.0.0.0:8201"]
SILENT, REFUSED = "no response in 5 s", "connection refused"


def inspected(**facts: t.Any) -> dict[str, t.Any]:
    network = {"firewalls": ["ufw"], "managed": False, "root": True, "listen": LISTEN, "source": "", **facts}
    return {host: {"_holdfast_node_seen": {"running": True, "network": dict(network)}} for host in ALL}


def built(hosts: t.Any, found: t.Any, **given: t.Any) -> t.Any:
    return build.build(run_inputs(hosts=hosts, **given), Servers(preflight={**JUDGED, **found}), {})


@pytest.mark.parametrize(
    ("new", "setting", "facts", "opens", "warns"),
    [
        (True, None, {}, True, False),
        (True, False, {}, False, False),
        (True, None, {"root": False}, False, True),
        (True, True, {"firewalls": []}, False, False),
        (False, None, {}, False, True),
        (False, "true", {}, True, False),
        (False, None, {"managed": True}, True, False),
        (False, False, {"managed": True}, False, False),
    ],
)
def test_which_clusters_get_rules(new: bool, setting: t.Any, facts: t.Any, opens: bool, warns: bool) -> None:
    found = built(inspected(**facts), {"initialized": not new}, holdfast_firewall=setting)
    assert (list(found["firewall"]["node_ids"]), bool(found["warnings"])) == (ALL * opens, warns)
    assert found["connecting"] == ALL * (new or opens)


def test_a_new_host_follows_its_cluster_and_one_host_can_opt_out() -> None:
    hosts = inspected()
    hosts["n1"]["holdfast_firewall"] = False
    hosts["n2"]["_holdfast_node_seen"]["network"]["managed"] = True
    assert built(hosts, {}, holdfast_firewall=False)["connecting"] == ["n2", "n3"]


def test_local_and_unmanaged_servers_are_left_alone() -> None:
    hosts = {host: {**values, "ansible_host": f"127.0.0.{host[1]}"} for host, values in inspected().items()}
    found = built(hosts, {"initialized": False})
    assert found["connecting"] == found["pruning"] == found["warnings"] == []
    for given in (
        run_inputs(hosts=hosts),
        run_inputs(holdfast_service="vault"),
        run_inputs(groups={"vault": ALL}),
        run_inputs(holdfast_firewall=False),
    ):
        assert firewall.removal(given, ALL)["node_ids"] == {}


def test_rules_that_a_member_may_need_are_not_pruned() -> None:
    hosts, info = inspected(managed=True), members(*ALL, "unlisted")
    assert built(hosts, {})["pruning"] == ALL
    assert built(hosts, {"postponed_restarts": ["n2"]})["pruning"] == built(hosts, {}, limit=["n1"])["pruning"] == []
    unchanged = {"nothing_due": True, "roles": dict.fromkeys([*ALL, "unlisted"], "voter")}
    assert "unlisted" in built(hosts, unchanged)["firewall"]["keep"]
    found = shrink.shrink(run_inputs("shrink", holdfast_remove="n3"), Servers(raft_info=info), {})
    assert (set(found["firewall"]["keep"]), found["pruning"]) == ({"n1", "n2", "unlisted"}, ["n1", "n2"])


def verdict(
    failures: dict[str, str], origin: str = "n3", listening: t.Any = tuple(LISTEN), facts: t.Any = (), **given: t.Any
) -> str:
    """Return the error or the warnings when n3 joins."""
    hosts = {
        host: values if host in given.get("limit", ALL) else {} for host, values in inspected(**dict(facts)).items()
    }
    for values in filter(None, hosts.values()):
        result = {"listening": list(listening), "failures": {}, "zones": {"192.0.2.13": "work"}}
        values.update(_hf_connected=result, _hf_listened=result, _hf_firewall={"changed": True})
    hosts[origin]["_hf_connected"]["failures"] = {
        f"https://{at}": {"reason": why, "source": "192.0.2.13"} for at, why in failures.items()
    }
    try:
        found = ports.check_ports(
            run_inputs(hosts=hosts, **given), Servers(), built(hosts, {"joining": ["n3"]}, **given)
        )
    except RaftError as exc:
        return f"error: {exc}"
    return "".join(f"warning: {text}" for text in found["warnings"])


@pytest.mark.parametrize(
    ("failures", "given", "outcome"),
    [
        ({}, {}, ""),
        ({"n1:8200": SILENT}, {}, "error"),
        ({"n1:8201": REFUSED}, {}, "error"),
        ({"n1:8201": REFUSED}, {"listening": LISTEN[:1]}, ""),  # sealed
        ({"n1:8201": SILENT}, {"listening": LISTEN[:1]}, "error"),
        ({"n1:8200": SILENT, "n1:8201": SILENT}, {"limit": ["n2", "n3"]}, ""),  # down
        ({"n1:8201": REFUSED}, {"limit": ["n3"]}, ""),
        ({"n3:8200": SILENT}, {"origin": "n1"}, "warning"),
        ({"n3:8201": SILENT}, {"origin": "n1"}, "error"),
        ({"n1:8201": SILENT}, {"holdfast_force": True}, "warning"),
        ({"n1:8201": SILENT}, {"holdfast_override": "closed_ports"}, "warning"),
        ({"n1:8201": SILENT}, {"holdfast_override": all_checks_except("closed_ports")}, "error"),
        ({"n1:8201": SILENT}, {"check_mode": True}, "error"),
        ({"n1:8201": SILENT}, {"check_mode": True, "holdfast_firewall": True}, ""),
    ],
)
def test_which_failures_stop_the_run(failures: dict[str, str], given: t.Any, outcome: str) -> None:
    assert verdict(failures, **given).partition(":")[0] == outcome


@pytest.mark.parametrize(
    ("given", "advice"),
    [
        ({}, "on n1: ufw allow from 192.0.2.13 to any port 8201 proto tcp"),
        (
            {"facts": {"firewalls": ["firewalld"]}},
            "--permanent --zone=work --add-rich-rule='rule family=ipv4 source address=192.0.2.13 ",
        ),
        ({"facts": {"firewalls": []}}, "iptables -I INPUT -p tcp -s 192.0.2.13 --dport 8201 -j ACCEPT"),
        ({"holdfast_firewall": True}, "look for a rule that denies this"),
        ({"limit": ["n3"]}, "without --limit"),
        ({"limit": ["n3"]}, "\nWith ufw: ufw allow "),
        ({"facts": {"firewalls": []}}, "first set holdfast_node_api_addr and holdfast_node_cluster_addr"),
    ],
)
def test_a_failure_names_both_hosts_the_port_and_the_command(given: t.Any, advice: str) -> None:
    found = verdict({"n1:8201": SILENT}, **given)
    assert found.startswith("error: n3 cannot reach n1 on port 8201")
    assert advice in found


def test_the_controller_is_checked_once_the_rules_exist(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ports, "cut_off", lambda urls, _settings: dict.fromkeys(urls, "timed out"))
    hosts = inspected(managed=True)
    hosts["n3"]["_holdfast_node_seen"]["running"] = False
    with pytest.raises(
        RaftError, match=r"controller cannot reach https://n3:8200 of n3 \(timed out\); only firewall rules"
    ):
        ports.check_ports(run_inputs(hosts=hosts), Servers(), built(hosts, {}))
