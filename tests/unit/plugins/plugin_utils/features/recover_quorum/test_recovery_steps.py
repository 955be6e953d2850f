# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of how recover_quorum turns the hosts' reports into a plan.

test_recovery_rules.py tests the rules themselves.
"""

from __future__ import annotations

import contextlib

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import OVERRIDES
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs, step

NAMES = ("n1", "n2", "n3", "n4", "n5")
TASKS = ("stopping", "recovering", "emptied", "starting", "joining")
UNREACHABLE = {"unreachable": True, "msg": "no route to host"}
UNMANAGED = {"holdfast_service": "bao"}
INTERRUPTED = {"position": [2, 100], "absent": ["n3", "n4", "n5"], "finished": False}
FINISHED = {**INTERRUPTED, "finished": True}


def voters(*names):
    return [{"node_id": name, "address": f"{name}:8201", "voter": True} for name in names]


def data(term=2, index=100, **other):
    """Return a result of raft_data for a member of a cluster of five."""
    return {
        **dict.fromkeys(("node_id", "cluster_addr", "cluster_name", "damage", "copy"), ""),
        **dict.fromkeys(("auto_unseal", "removed", "peers_pending", "unsupported", "initializes_itself"), False),
        **{"data_dir": "/data", "installed": True, "recoverable": True, "cluster_id": "c1", "size": 10, "free": 100},
        **{
            "last_term": term,
            "last_index": index,
            "members": voters(*NAMES),
            "old_position": [0, 0],
            "recovery": None,
            "listening": [],
        },
        **other,
    }


def empty(**other):
    return data(0, 0, members=[], cluster_id="", **other)


def status(name, **other):
    """Return a server's entry in the result of raft_info. By default it is unsealed and knows no leader."""
    running = {"reachable": True, "initialized": True, "sealed": False, "storage_type": "raft", "cluster_id": "c1"}
    return {"url": f"https://{name}:8200", **running, "is_leader": False, "leader_address": "", **other}


class Recovery:
    """A run on five hosts. n1 and n2 have equal logs and the others are lost, unless `reports` says otherwise."""

    def __init__(self, variables=None, **reports):
        reports = {"n1": data(), "n2": data(), **reports}
        self.hosts = {name: {"_hf_data": reports.get(name, UNREACHABLE)} for name in NAMES}
        self.variables = {"holdfast_remove": "n3,n4,n5", **(variables or {})}
        self.servers, self.result = Servers(), {}

    def run(self, name, **answers):
        self.servers = Servers(**answers)
        self.result = step("recover_quorum", name)(
            run_inputs("recover_quorum", hosts=self.hosts, **self.variables), self.servers, self.result
        )
        return self.result

    def plan(self, elsewhere=None, **statuses):
        """Make the first plan.

        `statuses` changes the status of servers, and `elsewhere` is that of a server outside the inventory.
        """
        down = {"reachable": False, "storage_type": ""}
        nodes = [
            status(name, **statuses.get(name, {} if values["_hf_data"].get("members") else down))
            for name, values in self.hosts.items()
        ]
        return self.run(
            "plan", statuses=[{"nodes": nodes}, {"nodes": [elsewhere]}], preflight={"certificates_due": False}
        )

    def stop(self, **reports):
        """Make the second plan, after the servers have stopped with these logs."""
        for name, values in self.hosts.items():
            values["_hf_stopped"] = reports.get(name, {"skipped": True})
        return self.run("plan")

    def verify(self, members, sealed=(), new=(), foreign=(), name="plan_joins"):
        self.result = {**run_inputs(hosts=self.hosts, **self.variables).described(), **self.result}
        nodes = [
            status(
                host,
                sealed=host in (*sealed, *new),
                initialized=host not in new,
                cluster_id="c2" if host in foreign else "c1",
            )
            for host in self.result["starting"]
        ]
        info = {"nodes": nodes, "members": members, "leader": "https://n1:8200", "membership_error": "no leader"}
        return self.run(name, raft_info=info, raft_peer={})


@pytest.mark.parametrize(
    ("n1", "n2", "survivor"),
    [
        pytest.param(data(2, 120), data(3, 110), "n2", id="the term counts before the index"),
        pytest.param(data(3, 110), data(2, 120), "n1", id="in any order"),
        pytest.param(data(2, 100), data(2, 101), "n2", id="then the index"),
        pytest.param(data(removed=True), data(), "n2", id="a removed server comes last"),
        pytest.param(empty(), data(), "n2", id="a wiped host"),
        pytest.param(data(free=0, copy="before-recovery-1"), data(), "n1", id="a copy that exists needs no space"),
    ],
)
def test_the_newest_log_survives(n1, n2, survivor):
    found, (other,) = Recovery(n1=n1, n2=n2).plan(), {"n1", "n2"} - {survivor}
    assert [found[task] for task in TASKS] == [[survivor, other], [survivor], [other], ["n1", "n2"], [other]]
    assert found["survivor"] == {"node_id": survivor, "address": f"{survivor}:8201", "absent": ["n3", "n4", "n5"]}
    assert found["urls_to_call"] == ["https://n1:8200", "https://n2:8200"]


def test_a_voter_is_preferred_to_a_non_voter():
    run = Recovery()
    run.hosts["n1"]["holdfast_node_non_voter"] = True
    assert run.plan()["recovering"] == ["n2"]
    assert run.verify(voters("n2"))["voters"] == ["n2"]


def test_a_write_just_before_the_stop_changes_the_survivor():
    run = Recovery()
    first = run.plan()
    assert first["recovering"] == ["n1"]
    found = run.stop(n1=data(), n2=data(index=101))
    assert (found["survivor"]["node_id"], found["recovering"], found["emptied"], found["joining"]) == (
        "n2",
        ["n2"],
        ["n1"],
        ["n1"],
    )
    assert found["join_keys"] == first["join_keys"]


def test_a_log_that_is_damaged_after_the_stop_ends_the_run():
    run = Recovery()
    run.plan()
    with pytest.raises(RaftError, match=r"The log of n2 cannot be compared.*The servers were stopped"):
        run.stop(n1=data(), n2=empty(damage="a bad checksum"))


def test_a_quorum_is_overridden_only_on_request():
    with pytest.raises(RaftError, match="a quorum of its voters has data or is running: n1, n2, n3"):
        Recovery({"holdfast_remove": "n4,n5"}, n3=data()).plan()
    run = Recovery({"holdfast_remove": "n4,n5", "holdfast_recover_despite_quorum": True}, n3=data())
    assert run.plan()["emptied"] == run.stop()["emptied"] == ["n2", "n3"]


def test_check_mode_shows_the_survivor_and_touches_no_host():
    run = Recovery({"check_mode": True})
    for found in (run.plan(), run.stop()):
        assert [found[task] for task in TASKS] == [[]] * 5
        assert found["survivors"][1].split() == ["n1", "n1", "2", "100", "becomes", "the", "only", "voter"]


def test_a_lost_host_that_responds_is_emptied_and_not_started():
    run = Recovery(n3=data(index=90, removed=True))
    assert run.run("read") == {"all_hosts": list(NAMES), "keeping_files": list(NAMES)}
    found = run.plan()
    assert (found["emptied"], found["starting"], found["survivor"]["absent"]) == (
        ["n2", "n3"],
        ["n1", "n2"],
        ["n4", "n5"],
    )
    assert [host["host"] for host in run.servers.asked[-1][1]["hosts"]] == ["n1", "n2"]
    old_data, take_out = found["recovery_warnings"]
    assert old_data.startswith("WARNING: Keep the servers on n4, n5 stopped")
    assert "again without holdfast_remove" in old_data
    assert take_out.startswith("WARNING: Take n3, n4, n5 out of the inventory group")


@pytest.mark.parametrize(("variables", "starting"), [({}, ["n1", "n2"]), (UNMANAGED, ["n1"])])
def test_only_a_managed_host_gets_a_new_server(variables, starting):
    found = Recovery(variables, n2=empty(installed=False)).plan()
    assert found["starting"] == starting
    assert any("No service bao is installed on n2" in warning for warning in found["recovery_warnings"]) == bool(
        variables
    )


@pytest.mark.parametrize(
    ("variables", "reports", "message"),
    [
        ({}, {"n2": UNREACHABLE}, "n2 cannot be reached, and may have the newest writes"),
        ({}, {"n3": {"msg": "Permission denied."}}, "The data of n3 cannot be inspected: Permission denied"),
        ({}, {"n2": {}}, "The data of n2 cannot be inspected: the task did not run"),
        ({}, {"n3": data(index=101, removed=True)}, "n3 can be reached and has the newest writes"),
        ({}, {"n1": data(listening=["n3"])}, "a quorum of its voters has data or is running: n1, n2, n3"),
        ({}, {"n2": data(cluster_name="other")}, "belongs to the cluster other"),
        ({}, {"n2": data(cluster_id="c2")}, "data of different clusters"),
        ({}, {"n2": data(node_id="n7")}, "n2 has the data of n7"),
        ({}, {"n2": empty(old_position=[3, 50])}, "before-recovery-TIME in the data directory of n2 has newer writes"),
        ({}, {"n1": data(free=9)}, "n1 needs 1 MiB more free space"),
        ({}, {"n1": data(recoverable=False)}, "has no command to recover"),
        ({"holdfast_seal": {"static": {}}}, {}, "need the seal key"),
        (UNMANAGED, {"n2": data(installed=False)}, "n2 has data, but no service"),
        (
            UNMANAGED,
            {"n1": data(cluster_id="", members=voters("a", "b", "c")), "n2": empty()},
            "in its log are a, b, c",
        ),
        (
            UNMANAGED,
            {"n1": data(cluster_id="", node_id="template"), "n2": empty()},
            "n1 seems to have the node ID template",
        ),
        (UNMANAGED, {"n1": data(node_id="n2"), "n2": data(node_id="n2")}, "n1 seems to have the same node ID as n2"),
        (UNMANAGED, {"n2": data(initializes_itself=True)}, "The configuration of n2 has an initialize block"),
        (UNMANAGED, {"n2": empty(initializes_itself=True)}, "The configuration of n2 has an initialize block"),
        (UNMANAGED, {"n1": empty(damage="raft_wal", unsupported=True)}, 'raft_wal. Follow "Recover by hand"'),
    ],
)
def test_an_unsafe_recovery_is_refused(variables, reports, message):
    overrides = {**OVERRIDES, "holdfast_recover_despite_quorum": not message.startswith("a quorum")}
    for run_variables in (variables, {**variables, **overrides}):
        with pytest.raises(RaftError, match=f"{message}.*Nothing was changed"):
            Recovery(run_variables, **reports).plan()


@pytest.mark.parametrize(
    ("seen", "message"),
    [
        (
            {"seal": {"configured": {}, "wanted": {"transit": {"disabled": False}}}},
            "has the seal shamir, and holdfast_seal asks for",
        ),
    ],
)
def test_the_survivor_must_be_able_to_start(seen, message):
    run = Recovery()
    run.hosts["n1"]["_holdfast_node_seen"] = {
        "server": "holdfast",
        "version": "0.3.0",
        "seal": {"configured": {}, "wanted": {}},
    }
    assert run.plan()["stage"] == "recover"
    run = Recovery()
    run.hosts["n1"]["_holdfast_node_seen"] = seen
    with pytest.raises(RaftError, match=message):
        run.plan()


@pytest.mark.parametrize(
    ("statuses", "message"),
    [
        ({"n2": {"is_leader": True}}, "because n2 is its leader"),
        (
            {"n1": {"leader_address": "https://n9:8200"}, "elsewhere": status("n9", is_leader=True)},
            "because https://n9:8200 is its leader",
        ),
        ({"n1": {"storage_type": "postgresql"}}, "recovers only Raft storage"),
        ({"n2": {}}, "An unsealed server responds at https://n2:8200, but n2 has no data in /data"),
    ],
)
def test_the_running_servers_can_forbid_a_recovery(statuses, message):
    for overrides in ({}, OVERRIDES):
        with pytest.raises(RaftError, match=message):
            Recovery(overrides, n2=empty() if statuses.get("n2") == {} else data()).plan(**statuses)


@pytest.mark.parametrize(
    "statuses",
    [
        pytest.param({"n1": {"leader_address": "https://n3:8200"}}, id="a lost leader is still named"),
        pytest.param(
            {"n1": {"leader_address": "https://n9:8200"}, "elsewhere": status("n9")},
            id="so is one outside the inventory",
        ),
        pytest.param({"n2": {"sealed": True}}, id="a wiped server runs"),
        pytest.param({"n3": {}}, id="a lost host's server responds"),
    ],
)
def test_only_a_servers_own_claim_makes_it_the_leader(statuses):
    run = Recovery(n2=empty())
    assert run.plan(**statuses)["stage"] == "recover"
    for options in (options for module, options in run.servers.asked if module == "raft_info"):
        assert (options["token"], options["token_file"], options["token_command"]) == ("", "", []), (
            "the server is not verified"
        )


@pytest.mark.parametrize(
    "n1", [data(members=voters("n1"), recovery=INTERRUPTED), data(peers_pending=True, recovery=INTERRUPTED)]
)
def test_an_interrupted_recovery_is_continued_and_not_repeated(n1):
    run = Recovery({"holdfast_remove": "n4,n5"}, n1=n1, n2=empty(), n3=data(9, 900))
    for found in (run.plan(), run.stop(n3=data(9, 900))):
        assert found["stage"] == "continue"
        assert [found[task] for task in TASKS] == [["n3"], [], ["n3"], ["n1", "n2", "n3"], ["n2", "n3"]]


@pytest.mark.parametrize(
    ("n1", "is_continued"),
    [
        (data(members=voters("n1"), recovery={**INTERRUPTED, "history": "h000000010000"}), True),
        (data(members=voters("n1"), recovery=INTERRUPTED), False),
        (data(recovery={**FINISHED, "history": "h000000010000"}), False),
        (data(), False),
    ],
    ids=["interrupted", "begun by 0.5.0", "second", "first"],
)
def test_each_recovery_starts_one_history(n1, is_continued):
    history_id = Recovery(n1=n1, n2=empty()).plan()["history"]
    assert len(history_id) == 13
    assert (history_id == "h000000010000") == is_continued


def test_an_old_leader_beside_the_recovered_one_is_reported():
    run = Recovery(
        {"holdfast_remove": "n4,n5"}, n1=data(members=voters("n1"), recovery=INTERRUPTED), n2=empty(), n3=data()
    )
    with pytest.raises(RaftError, match="n3 leads the old cluster"):
        run.plan(n1={"is_leader": True}, n3={"is_leader": True})


def test_a_finished_recovery_changes_nothing():
    run = Recovery(n1=data(members=voters("n1", "n2"), recovery=FINISHED), n2=data(members=voters("n1", "n2")))
    for found in (run.plan(n1={"is_leader": True}), run.stop()):
        assert [found[task] for task in TASKS] == [[]] * 5
        assert found["survivors"][0].endswith("is finished. Nothing was changed")
        assert "pki" not in found, "nothing is checked for a start"


@pytest.mark.parametrize(
    ("variables", "of_host", "report", "survivor"),
    [
        ({}, {}, {"cluster_addr": "https://old:8201"}, ("n1", "n1:8201")),
        (UNMANAGED, {}, {"cluster_id": ""}, ("a", "n1:8201")),
        (UNMANAGED, {}, {"cluster_id": "", "node_id": "b"}, ("b", "10.0.0.2:9201")),
        (UNMANAGED, {}, {"node_id": "c", "cluster_addr": "https://new:8201"}, ("c", "new:8201")),
        (UNMANAGED, {}, {"node_id": "b"}, ("b", "10.0.0.2:9201")),
        (UNMANAGED, {"holdfast_node_id": "b"}, {}, ("b", "10.0.0.2:9201")),
        (UNMANAGED, {}, {"cluster_addr": "https://10.0.0.2:9201"}, ("b", "10.0.0.2:9201")),
        (UNMANAGED, {}, {"node_id": "b", "cluster_addr": "https://new:8201"}, ("b", "new:8201")),
        (UNMANAGED, {"holdfast_node_cluster_addr": "https://given:1"}, {"node_id": "b"}, ("b", "given:1")),
    ],
)
def test_the_survivor_keeps_its_identity(variables, of_host, report, survivor):
    members = [
        {"node_id": name, "address": address, "voter": True}
        for name, address in (("a", "n1:8201"), ("b", "10.0.0.2:9201"))
    ]
    run = Recovery({**variables, "holdfast_override": "fencing"}, n1=data(members=members, **report), n2=empty())
    run.hosts["n1"].update(of_host)
    found = run.plan()["survivor"]
    assert (found["node_id"], found["address"]) == survivor


@pytest.mark.parametrize(
    ("variables", "auto_unseal", "needs_keys", "leave_sealed"),
    [
        ({}, False, True, False),
        ({}, True, False, False),
        ({"holdfast_leave_sealed": True}, False, False, True),
        ({"holdfast_leave_sealed": True}, True, False, False),
    ],
)
def test_the_unseal_keys_are_checked_before_a_server_stops(variables, auto_unseal, needs_keys, leave_sealed):
    run = Recovery(variables, n1=data(auto_unseal=auto_unseal))
    found = run.plan()
    module, options = run.servers.asked[-1]
    assert (module, options["recovery"], options["leave_sealed"]) == ("preflight", True, not needs_keys)
    assert (bool(found["join_keys"]["shares_file"]), found["leave_sealed"]) == (needs_keys, leave_sealed)


@pytest.mark.parametrize(("auto_unseal", "command"), [(False, ["pass"]), (True, [])])
def test_a_key_command_runs_only_if_the_servers_need_keys(auto_unseal, command):
    assert (
        Recovery({"holdfast_shares_command": "pass"}, n1=data(auto_unseal=auto_unseal)).plan()["join_keys"][
            "shares_command"
        ]
        == command
    )


def test_an_unmanaged_cluster_may_have_any_name():
    assert Recovery(UNMANAGED, n1=data(cluster_name="vault-cluster-1")).plan()["recovering"] == ["n1"]


def test_a_running_server_with_a_damaged_log_can_be_left_out():
    assert Recovery(n3=empty(damage="a bad checksum")).plan(n3={})["emptied"] == ["n2", "n3"]


def test_a_leader_in_the_inventory_counts_whatever_the_others_name():
    with pytest.raises(RaftError, match="because n2 is its leader"):
        Recovery().plan(status("n9"), n1={"leader_address": "https://n9:8200"}, n2={"is_leader": True})


def test_a_seal_key_on_the_controller_is_enough(tmp_path):
    (tmp_path / "seal.key").touch()
    assert (
        Recovery({"holdfast_seal": {"static": {}}, "holdfast_secrets_dir": str(tmp_path)}).plan()["stage"] == "recover"
    )


@pytest.mark.parametrize(
    "members",
    [
        pytest.param([], id="unreadable"),
        pytest.param(voters("n1", "n3"), id="a lost member"),
        pytest.param(voters("n2"), id="without the survivor"),
        pytest.param([{"node_id": "n1", "address": "old:8201"}], id="at another address"),
    ],
)
def test_another_membership_than_the_planned_one_fails_the_run(members):
    run = Recovery()
    run.plan()
    with pytest.raises(RaftError, match="The membership is not the planned one"):
        run.verify(members)


def test_a_continued_recovery_must_read_the_membership():
    run = Recovery(n1=data(members=voters("n1"), recovery=INTERRUPTED), n2=empty())
    run.plan()
    assert run.verify([{"node_id": "n1", "address": "old:8201"}])["voters"] == ["n1", "n2"]
    with pytest.raises(RaftError, match="The leader reports: no leader"):
        run.verify([])


def test_a_started_server_joins_under_the_node_id_that_it_reports():
    run = Recovery(UNMANAGED, n2=empty())
    run.plan()
    run.stop(n2=empty())
    run.hosts["n2"]["_hf_started"] = empty(node_id="generated")
    found = run.verify(voters("n1", "generated"))
    assert (found["voters"], found["host_of"], found["first_url"]) == (
        ["n1", "generated"],
        {"n1": "n1", "generated": "n2"},
        "https://n1:8200",
    )
    assert dict(run.servers.asked)["raft_peer"]["node_ids"] == []  # It waits for a leader, and changes no role yet.


def test_the_run_waits_for_the_key_holders():
    run = Recovery({"holdfast_leave_sealed": True})
    run.plan()
    with pytest.raises(RaftError, match=r"waiting for the key holders to unseal n1\."):
        run.verify([], sealed=["n1"])
    assert run.verify(voters("n1"), new=["n2"])["voters"] == ["n1"]
    assert run.verify(voters("n1", "n2"))["voters"] == ["n1", "n2"]


def test_the_survivor_may_have_an_initialize_block():
    assert Recovery(UNMANAGED, n1=data(initializes_itself=True), n2=empty()).plan()["recovering"] == ["n1"]


def test_a_server_of_another_cluster_is_named():
    run = Recovery()
    run.plan()
    with pytest.raises(RaftError, match="The server on n2 belongs to another cluster than n1"):
        run.verify(voters("n1"), foreign=["n2"])


def test_a_server_without_a_known_node_id_is_found_by_its_address():
    run = Recovery(UNMANAGED, n2=empty())
    run.plan()
    assert run.verify([*voters("n1"), {"node_id": "generated", "address": "n2:8201"}])["voters"] == ["n1", "generated"]


@pytest.mark.parametrize(
    ("members", "answering", "error"),
    [
        (["n1", "n2"], {"n1": ["n1", "n2"], "n2": ["n1", "n2"]}, ""),
        (["n1", "n2"], {"n1": ["n2"], "n2": ["n1"]}, ""),  # Behind NAT, a host may not reach its own address.
        (["n1", "n2"], {"n1": ["n1"], "n2": ["n1"]}, "no host can connect to the member n2 at n2:8201"),
        (["n1"], {"n1": ["n1"], "n2": []}, "n2 has not joined"),
    ],
)
def test_the_end_confirms_the_members_and_their_addresses(members, answering, error):
    run = Recovery()
    run.plan()
    for host, reached in answering.items():
        run.hosts[host]["_hf_started"] = data(members=voters(*members), answering=reached)
    with pytest.raises(RaftError, match=error) if error else contextlib.nullcontext():
        run.verify(voters(*members), name="check_members")


@pytest.mark.parametrize("check_mode", [False, True])
def test_each_warning_is_shown_once(check_mode):
    found = Recovery({"check_mode": check_mode}).plan()
    assert [warning in found["survivors"] for warning in found["recovery_warnings"]] == [check_mode] * 2


def test_only_the_returning_members_get_roles():
    recovered = voters("n1", "n2")
    logs = {"n1": data(members=recovered, recovery=FINISHED), "n2": data(members=recovered)}
    run = Recovery({"holdfast_remove": "n5"}, **logs, n3=data(9, 900), n4=empty())
    run.hosts["n4"]["holdfast_node_non_voter"] = True
    assert run.plan(n1={"is_leader": True})["emptied"] == ["n3"]
    joins = run.verify(voters("n1", "n2", "n3", "added-since"))
    assert (joins["voters"], joins["non_voters"]) == (["n3"], ["n4"])


def kept(version="2.7.4", *pending):
    """Return the inspection of a host that keeps its files."""
    name = f"openbao-{version}"
    inspection = {"server": f"OpenBao {version}", "version": name, "previous_version": name, "keeps_files": True}
    return {**inspection, "pending": list(pending)}


BARE = {"server": "OpenBao 2.7.5", "version": "openbao-2.7.5", "previous_version": ""}


@pytest.mark.parametrize(
    ("n1", "n2", "starting", "keeping"),
    [
        pytest.param(kept(), kept(), ["n1", "n2"], ["n1", "n2"], id="nothing is pending"),
        pytest.param(kept("2.7.4", "plugins"), kept("2.7.4", "plugins"), ["n1", "n2"], ["n1", "n2"], id="both keep"),
        pytest.param(kept(), BARE, ["n1", "n2"], ["n1"], id="the inventory describes the survivor"),
        pytest.param(kept("2.7.4", "certificate"), BARE, ["n1", "n2"], ["n1"], id="a certificate is no obstacle"),
        pytest.param(kept("2.7.4", "version"), BARE, ["n1"], ["n1"], id="a bare host waits"),
        pytest.param(kept("2.7.4", "certificate variables"), BARE, ["n1"], ["n1"], id="also for a forgotten name"),
        pytest.param(kept(), kept("2.6.6", "version"), ["n1", "n2"], ["n1"], id="an older one must follow"),
        pytest.param(kept("2.7.4", "settings"), kept("2.6.6", "version"), ["n1"], ["n1"], id="or wait"),
    ],
)
def test_no_server_gets_a_pending_change(n1, n2, starting, keeping):
    recovery = Recovery(n2=empty())
    recovery.hosts["n1"]["_holdfast_node_seen"] = n1
    recovery.hosts["n2"]["_holdfast_node_seen"] = n2
    for plan in (recovery.plan(), recovery.stop()):
        assert (plan["starting"], plan["keeping_files"], plan["joining"]) == (starting, keeping, starting[1:])
        assert all(f"the {change} of n1" in " ".join(plan["recovery_warnings"]) for change in n1["pending"])
