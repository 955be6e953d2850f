# SPDX-License-Identifier: GPL-3.0-or-later
from __future__ import annotations

import collections
import pathlib
import typing as t

import pytest
from ansible.module_utils.basic import AnsibleModule

from ansible_collections.holdfast.raft.plugins.module_utils._host.network import routes, rules, ufw
from ansible_collections.holdfast.raft.plugins.modules import firewall_rules
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_firewalls import FakeHost

MEMBERS = {"n1": ["192.0.2.11"], "n2": ["192.0.2.12"], "n3": ["n3.test"]}
NAMES = {"n3.test": ["192.0.2.13", "2001:db8::3"], "gone.test": []}
FIREWALLD, UFW = (pytest.mark.parametrize("host", [name], indirect=True) for name in ("firewalld", "ufw"))


@pytest.fixture(params=["firewalld", "ufw"])
def host(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, tmp_path: pathlib.Path) -> FakeHost:
    fake = FakeHost(request.param)
    monkeypatch.setattr(AnsibleModule, "run_command", fake.run_command)
    monkeypatch.setattr(AnsibleModule, "get_bin_path", fake.get_bin_path)
    monkeypatch.setattr(AnsibleModule, "warn", lambda _self, _text: None)
    monkeypatch.setattr(ufw, "text_of", lambda _path: f"IPV6=yes\nENABLED={'yes' if fake.active else 'no'}\n")
    monkeypatch.setattr(rules, "RECORDS", str(tmp_path / "records"))
    monkeypatch.setattr(routes, "resolve", lambda name: NAMES.get(name, [name]))
    return fake


def run(state: str = "present", check: bool = False, **options: t.Any) -> dict[str, t.Any]:
    wanted = {"ports": [8200, 8201], "members": MEMBERS} if state == "present" else {}
    return run_module(
        firewall_rules.main, {"cluster_name": "prod", "node_id": "n1", "state": state, **wanted, **options}, check
    )


def admitted(host: FakeHost) -> list[str]:
    return [end for end in (".11", ".12", ".13", "::3", ".22") if end in "".join(host.rules())]


def test_the_rules_follow_the_members(host: FakeHost, tmp_path: pathlib.Path) -> None:
    predicted = run(check=True)
    assert "8200/tcp from anywhere" in predicted["diff"]["after"]
    assert (host.rules(), list(tmp_path.iterdir())) == ([], [])
    assert run() == predicted
    assert not run()["changed"]
    assert run("absent", check=True)["changed"]
    assert admitted(host) == [".12", ".13", "::3"]
    run("pruned", keep=["n1", "n2"])
    assert admitted(host) == [".12"]
    run("absent")
    assert not run("pruned", members=MEMBERS)["changed"]
    assert (host.rules(), list(tmp_path.iterdir())) == ([], [])


def test_an_old_address_stays_until_it_is_pruned(host: FakeHost) -> None:
    run()
    moved = {"n2": ["192.0.2.22"], "n3": ["gone.test"]}
    assert run(members=moved)["stale"]
    assert not run("pruned", keep=list(MEMBERS))["changed"]
    assert admitted(host) == [".12", ".13", "::3", ".22"]
    run("pruned", members=moved)
    assert admitted(host) == [".13", "::3", ".22"]


def test_an_old_port_stays_open_until_the_server_has_left_it(host: FakeHost) -> None:
    run()
    run(ports=[8300, 8301])
    run("pruned", keep=["n1", "n2"])
    assert admitted(host) == [".12"]
    assert [port for port in ("8200", "8201", "8300", "8301") if port not in "".join(host.rules())] == []
    run("pruned", ports=[8300, 8301])
    assert "820" not in "".join(host.rules())


def test_a_shared_rule_goes_with_its_last_server(host: FakeHost) -> None:
    run()
    run(cluster_name="other")
    before = host.rules()
    run("absent")
    assert host.rules() == before
    run("absent", cluster_name="other")
    assert host.rules() == []


def test_a_host_without_a_firewall_tells_the_others_its_source_address(
    host: FakeHost, monkeypatch: pytest.MonkeyPatch
) -> None:
    host.active = False
    monkeypatch.setattr(routes, "source_for", {"192.0.2.11": "192.0.2.1"}.get)
    host.params = collections.defaultdict(str, node_id="n1", api_addr="https://192.0.2.11:8200")
    assert rules.inspect(host)["source"] == "192.0.2.1"


def test_equal_rules_of_others_stay(host: FakeHost) -> None:
    run(cluster_name="other", members={"n2": MEMBERS["n2"]})
    before = host.rules()
    assert run()["changed"]
    run("absent")
    assert host.rules() == before


@UFW
def test_an_operators_rule_is_neither_replaced_nor_removed(host: FakeHost) -> None:
    host.run_command(["ufw", "limit", "8200/tcp"])
    run()
    own = "ufw allow from 192.0.2.12 to any port 8201 proto tcp"
    host.run_command(own.split())
    run("absent")
    assert host.rules() == [own, "ufw limit 8200/tcp"]


def test_a_failed_run_leaves_no_unrecorded_rule(host: FakeHost) -> None:
    host.failing = "allow from 2001" if host.firewall == "ufw" else "--permanent --zone"
    with pytest.raises(ModuleFailed, match=r"failed: ERROR: problem running\. .*holdfast_firewall=false"):
        run()
    assert host.rules()
    host.failing = ""
    run("absent")
    assert host.rules() == []


def test_an_inactive_firewall_gets_no_rules_but_loses_ours(host: FakeHost) -> None:
    run()
    host.active, host.rich = False, {rule for rule in host.rich if rule[0]}
    run("absent")
    assert not run()["changed"]
    assert host.rules() == []


def test_a_damaged_record_is_named(host: FakeHost, tmp_path: pathlib.Path) -> None:
    run()
    (tmp_path / "records/prod@n1.json").write_text("[]")
    with pytest.raises(ModuleFailed, match=r"prod@n1\.json is damaged"):
        run()


@FIREWALLD
@pytest.mark.parametrize(
    ("zones", "member", "api"),
    [
        ({}, "public", {"public"}),
        ({"internal": {"interfaces": "eth9 host0"}}, "internal", {"internal", "public"}),
        ({"internal": {"interfaces": "host+"}}, "internal", {"internal"}),
        ({"work": {"sources": "00:11:22:33:44:55 192.0.2.0/24"}}, "work", {"work", "public"}),
        ({"work": {"sources": "ipset:servers"}}, "work", {"work", "public"}),
        (
            {"work": {"sources": "198.51.100.1"}, "drop": {"target": "DROP", "sources": "203.0.113.0/24"}},
            "public",
            {"work", "public"},
        ),
    ],
)
def test_a_rule_goes_into_the_zone_that_filters(
    host: FakeHost, zones: dict[str, dict[str, str]], member: str, api: set[str]
) -> None:
    host.zones.update(zones)
    run()
    assert {(permanent, zone) for permanent, zone, rule in host.rich if "192.0.2.12" in rule} == {
        (False, member),
        (True, member),
    }
    assert {zone for _permanent, zone, rule in host.rich if "8200" in rule} == api
