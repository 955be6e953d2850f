# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a build which could not finish is refused before its first change."""

from __future__ import annotations

import json
import pathlib
import sys
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.overrides import CHECKS
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import present
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers import installation, preflight
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.state import ClusterState
from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki, raft_info
from ansible_collections.holdfast.raft.tests.unit.plugins.building import IDS, LEADER_LAST, Build
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import FakeCluster, Lab
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_shared import shared
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import Seal, record
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import all_checks_except


def test_a_pending_change_is_allowed_with_the_keys(build: Build) -> None:
    build.pending()
    result = build.run()
    assert result["restarting"] == LEADER_LAST
    assert (result["shares"], result["token"]) == (True, True)


def test_a_leader_outside_the_inventory_can_save_a_snapshot(build: Build) -> None:
    del build.hosts["n1"]
    assert build.run()["has_leader"]
    for node in build.lab.nodes.values():
        node.stop()
    for host in build.hosts.values():
        host["running"] = False
    result = build.run()
    assert (result["has_leader"], result["versions"]) == (False, [])


def test_a_recovery_does_not_wait_for_the_lost_leader(build: Build) -> None:
    """The survivors still name it, and a request to a site that is cut off lasts until its timeout."""
    build.options["recovery"] = True
    assert build.run()["leader"] == "n1"
    del build.hosts["n1"]
    lost = build.lab.nodes["n1"]
    lost.requests.clear()
    build.run()
    assert lost.requests == []


def test_a_recovery_begins_without_a_token_if_there_is_no_leader(build: Build) -> None:
    build.options.update(recovery=True, token_command=["false"])
    del build.hosts["n1"]
    build.lab.nodes["n1"].stop()
    assert not build.run()["token"]


@pytest.mark.parametrize(
    ("version", "data_format", "is_old"), [("0.5.0", 7, True), ("0.9.0", 6, True), ("0.6.0", 7, False)]
)
def test_an_old_data_format_is_reported(build: Build, version: str, data_format: int, is_old: bool) -> None:
    build.cluster.holdfast, build.cluster.format = True, data_format
    for node in build.lab.nodes.values():
        node.version = version
    assert "old_format" not in build.run(), "no server starts"
    build.pending()
    assert build.run().get("old_format", False) == is_old
    build.options["recovery"] = True
    assert "old_format" not in build.run()


@pytest.mark.parametrize(("stopped", "is_old"), [(["n1"], True), (["n1", "n2"], False), (IDS, False)])
def test_a_stopped_majority_may_open_old_data(build: Build, stopped: list[str], is_old: bool) -> None:
    for name, node in build.lab.nodes.items():
        node.version, node.sealed = "0.5.0", True
        if name in stopped:
            node.stop()
            build.hosts[name]["running"] = False
    assert build.run().get("old_format", False) == is_old


def test_a_seal_needs_all_of_its_settings(build: Build) -> None:
    wanted = {"static": {"disabled": False, "fingerprints": {"a": "b"}, "key_name": ""}}
    build.pending()
    for entry in build.hosts.values():
        entry["seal"] = {"configured": {}, "wanted": wanted, "missing": []}
    assert build.run()["restarting"] == LEADER_LAST
    build.hosts["n2"]["seal"]["missing"] = ["transit.mount_path"]
    with pytest.raises(ModuleFailed, match=r"holdfast_seal lacks transit\.mount_path, which n2 needs"):
        build.run()


def test_missing_libraries_on_the_controller_are_reported(build: Build, monkeypatch: pytest.MonkeyPatch) -> None:
    """A first build contacts no server at this stage, so the check must be explicit."""
    monkeypatch.setattr(installation, "LIBRARIES", ("requests", "no_such_library"))
    monkeypatch.setattr(sys, "executable", "/my venv/bin/python")
    assert build.refused() == (
        "Python libraries are missing; nothing was changed. Install them for the Python that runs ansible-playbook: "
        "'/my venv/bin/python' -m pip install no_such_library"
    )


def test_deferred_restarts_are_not_validated(build: Build) -> None:
    """They need neither the unseal keys nor a spare voter."""
    build.pending()
    build.keep({"root_token": build.cluster.token})
    build.options["restart"] = False
    result = build.run()
    assert (result["restarting"], result["postponed_restarts"], result["nothing_due"]) == ([], LEADER_LAST, True)
    build.lab.nodes["n3"].stop()
    for node_id in ("n2", "n3"):
        build.hosts[node_id].update(present=False, restart=False)
    assert build.run()["postponed_restarts"] == ["n1"]
    build.options["restart"] = True
    build.keep({"keys_base64": build.cluster.shares, "root_token": build.cluster.token})
    assert "n1 has a pending change" in build.refused()


def test_the_cluster_state_is_returned_when_there_is_nothing_to_do(build: Build) -> None:
    """The playbook shows it without further requests."""
    result = build.run()
    info = run_module(
        raft_info.main,
        {"url": result["urls_to_call"], "ca_cert": build.ca, "token_file": str(build.keys), "read_metrics": False},
    )
    assert result["nothing_due"]
    described = raft_info.describe(ClusterState.from_dict(json.loads(json.dumps(result["info"]))))
    for found in (described, info):  # These depend on the moment of the call.
        del found["observed"]["time"]
        for node in found["nodes"]:
            del node["clock_offset"]
    assert json.loads(json.dumps(described)) == info
    build.pending("n2")
    assert "info" not in build.run()


def test_certificates_that_are_due_are_detected(build: Build, tmp_path: pathlib.Path) -> None:
    assert build.run()["certificates_due"] is False  # The certificates are managed externally.
    options = {"path": str(tmp_path / "pki"), "servers": [{"host": "n1", "names": ["DNS:n1"]}]}
    build.options["pki"] = options
    assert build.run()["certificates_due"] is True
    run_module(holdfast_pki.main, options)
    assert build.run()["certificates_due"] is False
    build.options["pki"] = {**options, "clients": "backup"}
    assert build.run()["certificates_due"] is True
    build.options["pki"] = {**options, "days": 3}
    assert "days" in build.refused()


@pytest.mark.parametrize(("records", "force"), [(0, True), (2000, False)])
def test_another_clusters_keys_are_detected_before_the_first_restart(build: Build, records: int, force: bool) -> None:
    """Otherwise the first server would restart and stay sealed."""
    seal = Seal.make(5, 3)
    rest = b"".join(record(f"logical/{number:05}", b"x" * 4000) for number in range(records))
    build.cluster.state = seal.state("holdfast") + rest
    build.keep({"keys_base64": seal.shares, "root_token": build.cluster.token})
    build.pending()
    assert build.run()["restarting"] == LEADER_LAST
    build.keep({"keys_base64": Seal.make(5, 3).shares, "root_token": build.cluster.token})
    build.options["override"] = list(CHECKS) if force else []
    assert "do not open the cluster's root key" in build.refused()


def test_a_restart_needs_force_if_the_leader_fails_to_send_a_snapshot(build: Build, monkeypatch) -> None:
    monkeypatch.setattr(present, "RETRY_DELAY_S", 0)
    monkeypatch.setattr(build.lab.nodes["n1"], "_snapshot", lambda *_arguments: (500, ["the disk is full"]))
    build.pending()
    with pytest.raises(ModuleFailed, match="cannot be verified before a restart"):
        build.run()
    build.options["override"] = all_checks_except("key_verification")
    with pytest.raises(ModuleFailed, match="holdfast_override=key_verification"):
        build.run()
    for options in ({"override": ["key_verification"]}, {"override": list(CHECKS)}):
        build.options.update(options)
        assert build.run()["restarting"] == LEADER_LAST


def test_keys_that_cannot_be_verified_are_accepted(build: Build) -> None:
    build.cluster.state = b"no state of a secret store"
    build.pending()
    assert build.run()["restarting"] == LEADER_LAST


def no_file(build: Build) -> None:
    build.keys.unlink()


def a_directory(build: Build) -> None:
    build.keys.unlink()
    build.keys.mkdir()


def empty(build: Build) -> None:
    build.keys.write_text("")


def broken(build: Build) -> None:
    build.keys.write_text('{"keys": [')


def too_few(build: Build) -> None:
    build.keep({"keys_base64": build.cluster.shares[:2], "root_token": build.cluster.token})


def twice_the_same(build: Build) -> None:
    build.keep({"keys_base64": build.cluster.shares[:1] * 3, "root_token": build.cluster.token})


def encrypted(build: Build) -> None:
    build.keep(
        {
            "keys_base64": ["wcBMA37ovAoXAAA" + f"{n:05d}" + "A" * 400 for n in range(5)],
            "root_token": build.cluster.token,
        }
    )


def damaged(build: Build) -> None:
    build.keep({"keys_base64": [f"#{share}" for share in build.cluster.shares], "root_token": build.cluster.token})


def no_token(build: Build) -> None:
    build.keep({"keys_base64": build.cluster.shares})


def revoked(build: Build) -> None:
    build.keep({"keys_base64": build.cluster.shares, "root_token": "s.revoked"})


def of_another_cluster(build: Build) -> None:
    other = FakeCluster(5, 3)
    build.keep({"keys_base64": other.shares, "root_token": other.token})


def failing_command(build: Build) -> None:
    build.options = {"shares_file": "", "token_file": "", "shares_command": ["false"], "token_command": ["false"]}


def silent_command(build: Build) -> None:
    build.options = {"shares_file": "", "token_file": "", "shares_command": ["true"], "token_command": ["true"]}


FAULTS: list[tuple[t.Callable[[Build], None], str]] = [
    (no_file, "init.json does not exist"),
    (a_directory, "cannot be read: Is a directory"),
    (empty, "contains no unseal keys"),
    (broken, "contains no unseal keys"),
    (too_few, "gives 2 different unseal keys, and 3 are needed"),
    (twice_the_same, "gives 1 different unseal keys"),
    (encrypted, "encrypted or damaged"),
    (damaged, "encrypted or damaged"),
    (no_token, "there is no token in"),
    (revoked, "403: permission denied"),
    (of_another_cluster, "403: permission denied"),
    (failing_command, "false read failed with status 1"),
    (silent_command, "true contains no unseal keys"),
]


@pytest.mark.parametrize(("fault", "text"), FAULTS, ids=lambda value: getattr(value, "__name__", None))
def test_a_pending_change_that_cannot_be_finished_is_refused(
    build: Build, fault: t.Callable[[Build], None], text: str
) -> None:
    build.pending("n2", "n3")
    fault(build)
    sentence = build.refused()
    assert text in sentence
    assert "n2, n3 to be restarted" in sentence
    assert "Run from the controller that has this cluster's keys" in sentence
    assert "holdfast_leave_sealed=true" in sentence


def test_a_denied_token_from_the_environment_is_named_as_such(build: Build, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("BAO_TOKEN", raising=False)
    monkeypatch.setenv("VAULT_TOKEN", "s.of-another-cluster")
    build.pending()
    build.options = {"token": "s.of-another-cluster", "token_file": ""}
    assert "permission denied; the request used the token of the environment variable VAULT_TOKEN" in build.refused()


@pytest.mark.parametrize(("fault", "text"), FAULTS, ids=lambda value: getattr(value, "__name__", None))
def test_nothing_pending_needs_no_keys(build: Build, fault: t.Callable[[Build], None], text: str) -> None:
    fault(build)
    result = build.run()
    assert (result["restarting"], result["unsealing"], result["joining"]) == ([], [], [])
    assert not (result["shares"] and result["token"])


@pytest.mark.parametrize("fault", [no_file, too_few, failing_command])
@pytest.mark.parametrize("how", ["sealed", "stopped", "new", "wiped"])
def test_servers_that_must_be_unsealed_also_need_the_keys(
    build: Build, how: str, fault: t.Callable[[Build], None]
) -> None:
    if how == "sealed":
        build.lab.nodes["n3"].sealed = True
    elif how == "stopped":
        build.lab.nodes["n3"].stop()
        build.hosts["n3"].update(running=False)
    elif how == "new":
        build.lab.node("n4")
        build.hosts["n4"] = build.host("n4", running=False)
        build.lab.nodes["n4"].stop()
    else:
        build.lab.nodes["n3"].cluster, build.lab.nodes["n3"].sealed = None, True
        build.hosts["n3"].update(state=False)
        del build.cluster.members["n3"]
    assert build.run()["unsealing" if how in ("sealed", "stopped") else "joining"] == ["n4" if how == "new" else "n3"]
    fault(build)
    sentence = build.refused()
    assert ("n4 to join" if how == "new" else "n3 to join" if how == "wiped" else "n3 sealed or stopped") in sentence


def test_servers_without_data_are_restarted_at_once(build: Build) -> None:
    """This lets a corrected inventory fix a misconfigured server, which has no data and which no voter depends on."""
    build.lab.node("n4")
    build.hosts["n4"] = build.host("n4", restart=True)
    build.pending("n2")
    result = build.run()
    assert (result["without_data"], result["restarting"], result["joining"]) == (["n4"], ["n2"], ["n4"])
    build.lab.nodes["n4"].stop()
    assert build.run()["without_data"] == ["n4"], "it listens somewhere else"
    assert build.hosts["n4"]["url"] in build.run()["urls_to_call"], "it answers after that"


def test_a_voter_that_lost_its_disk_is_refused_with_instructions(build: Build) -> None:
    build.lab.nodes["n3"].cluster, build.lab.nodes["n3"].sealed = None, True
    build.hosts["n3"].update(state=False)
    assert "remove the old member with this command" in build.refused()


def test_a_server_joins_without_shares_where_others_unseal(build: Build) -> None:
    build.lab.node("n4")
    build.hosts["n4"] = build.host("n4")
    build.keep({"root_token": build.cluster.token})
    assert "n4 to join: this needs the unseal keys" in build.refused()
    build.options = {"leave_sealed": True}
    assert build.run()["joining"] == ["n4"]


def test_leave_sealed_needs_a_token_and_no_shares(build: Build) -> None:
    build.pending()
    build.options = {"leave_sealed": True}
    build.keep({"root_token": build.cluster.token})
    assert build.run()["restarting"] == LEADER_LAST
    no_file(build)
    assert "there is no token" in build.refused()
    build.keep({"root_token": build.cluster.token})
    build.lab.nodes["n1"].sealed, build.cluster.leader = True, "n2"
    assert "n1 is sealed" in build.refused(), "the gate is not opened by it"


def test_errors_omit_advice_that_is_already_followed(build: Build) -> None:
    build.pending()
    revoked(build)
    build.options = {"leave_sealed": True}
    sentence = build.refused()
    assert "holdfast_leave_sealed" not in sentence
    assert "n1, n2, n3: this needs a token" in sentence
    assert "holdfast_restart=false" in sentence
    assert "If you have no valid token" in sentence


def test_a_new_cluster_is_formed_on_a_database_whose_raft_state_is_lost(
    lab: Lab, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The servers are running and initialised, but must not be treated as joining a leaderless cluster."""
    monkeypatch.setattr(preflight, "ELECTION_WAIT_S", 0.3)
    nodes = shared(lab, *IDS)
    cluster = nodes[0].cluster
    assert cluster is not None
    build = Build(lab, cluster, tmp_path)
    for node in nodes:
        node.sealed = False
        build.hosts[node.node_id]["state"] = False
    assert build.run()["joining"] == list(IDS)
    build.hosts["n3"].update(present=False)
    assert "n1, n2 cannot join" in build.refused(), "it may have the cluster"


def test_a_sealed_server_is_unsealed_first(build: Build) -> None:
    build.pending()
    build.lab.nodes["n3"].sealed = True
    build.cluster.members["n3"].healthy = False
    assert build.run()["unsealing"] == ["n3"]
    for node in build.lab.nodes.values():
        node.sealed = True
    assert build.run()["unsealing"] == list(IDS), "nobody leads: whether a restart is safe is asked again before each"


def test_a_restart_that_would_lose_the_quorum_outside_the_run_is_refused(build: Build) -> None:
    build.pending("n1")
    build.hosts["n3"].update(present=False)
    build.cluster.members["n3"].healthy = False
    assert "n1 has a pending change" in build.refused()
    build.cluster.members["n3"].healthy = True
    build.lab.nodes["n3"].sealed = True
    assert "n3 is sealed" in build.refused()


def test_a_restart_is_refused_without_a_leader(build: Build) -> None:
    build.pending("n1")
    build.cluster.leader = "n9"
    assert "membership cannot be read" in build.refused()


def test_joining_a_cluster_without_a_leader_is_refused(build: Build) -> None:
    build.lab.node("n4")
    build.hosts["n4"] = build.host("n4")
    for node_id in IDS:
        build.hosts[node_id].update(present=False)
        build.lab.nodes[node_id].sealed = True
    assert "n4 cannot join" in build.refused()


def test_a_new_cluster_is_recognised(lab: Lab, tmp_path: pathlib.Path) -> None:
    for node_id in IDS:
        lab.node(node_id)
    build = Build(lab, FakeCluster(5, 3), tmp_path)
    build.keys.unlink()
    assert build.run()["initialized"] is False
    for node_id in IDS:
        build.hosts[node_id].update(running=False)
        lab.nodes[node_id].stop()
    assert build.run()["initialized"] is False
    build.hosts["n2"].update(present=False)
    assert "n2 of the inventory group do not respond" in build.refused()


def test_a_new_cluster_is_refused_if_its_keys_cannot_be_stored(
    lab: Lab, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for node_id in IDS:
        lab.node(node_id)
    build = Build(lab, FakeCluster(5, 3), tmp_path)
    text = build.refused()
    assert "holds unseal keys already" in text
    assert text.index("data volumes are mounted") < text.index("holdfast_cluster_name") < text.index("Rebuild")
    build.options = {"shares_file": None, "shares_command": ["sh", "-c", f"cat {build.keys}"]}
    assert "data volumes are mounted" in build.refused()
    build.keys.unlink()
    build.options = {"secret_threshold": 6}
    with pytest.raises(ModuleFailed, match="secret_threshold 6 of secret_shares 5 is not possible"):
        build.run()
    (tmp_path / "file").write_text("")
    build.options = {"shares_file": str(tmp_path / "file" / "keys" / "init.json")}
    assert "could not be stored" in build.refused()
    build.options = {"shares_file": str(tmp_path / "new" / "keys" / "init.json")}
    assert build.run()["initialized"] is False
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    assert "inside an execution environment" in build.refused()
    build.options["allow_ephemeral"] = True
    assert build.run()["initialized"] is False
    assert not (tmp_path / "new").exists()


def test_no_ca_is_created_in_an_awx_container(
    lab: Lab, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The CA's key would disappear with the job, blocking all later builds. Here a command stores the unseal keys."""
    for node_id in IDS:
        lab.node(node_id)
    build = Build(lab, FakeCluster(5, 3), tmp_path)
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    pki = {"path": str(tmp_path / "pki"), "servers": [{"host": "n1", "names": ["IP:127.0.0.1"]}]}
    build.options = {"shares_file": None, "shares_command": ["/bin/true"], "pki": pki}
    assert "pki would be written inside an execution environment" in build.refused()
    pki["allow_ephemeral"] = True
    assert build.run()["certificates_due"]
    run_module(holdfast_pki.main, pki)
    del pki["allow_ephemeral"]
    assert not build.run()["certificates_due"], "there is nothing to be lost"
    with pytest.raises(ModuleFailed, match="inside an execution environment"):
        run_module(holdfast_pki.main, {**pki, "clients": ["backup"]})
    assert not (tmp_path / "pki" / "client-backup.pem").exists()


def test_invalid_init_settings_are_refused_before_installation(lab: Lab, tmp_path: pathlib.Path) -> None:
    """Otherwise uninitialised servers would be left running, and anyone could initialise them."""
    for node_id in IDS:
        lab.node(node_id)
    build = Build(lab, FakeCluster(5, 3), tmp_path)
    build.keys.unlink()
    keys = [tmp_path / f"{name}.gpg" for name in ("ann", "bob")]
    for key in keys:
        key.write_bytes(b"\x99key")
    build.options = {"pgp_key_files": [*map(str, keys), f"{tmp_path}/eve.gpg"], "share_dir": str(tmp_path / "shares")}
    assert "eve.gpg cannot be read" in build.refused()
    build.options["pgp_key_files"].pop()
    assert "secret_threshold 3 of secret_shares 2 is not possible" in build.refused()
    build.options["secret_threshold"] = 2
    assert build.run()["initialized"] is False
    (tmp_path / "shares").mkdir()
    (tmp_path / "shares" / "ann.asc").write_text("another's")
    assert "key shares are never overwritten" in build.refused()
    program = tmp_path / "keep"
    build.options = {"shares_file": None, "token_file": None, "shares_command": [str(program)]}
    assert "keep read failed: No such file" in build.refused()
    for text, fine in (("exit 3", False), ('cat <<< \'{"keys": ["00"]}\'', False), ("true", True)):
        program.write_text(f"#!/bin/bash\n{text}\n")
        program.chmod(0o700)
        assert build.run()["initialized"] is False if fine else build.refused()


def test_changing_a_members_node_id_is_refused(build: Build) -> None:
    build.hosts["n2"].update(node_id="renamed", restart=True)
    assert "n2 is the member n2 of the cluster, and the inventory calls it renamed" in build.refused()


def test_unmanaged_servers_are_matched_by_address(build: Build) -> None:
    """The server at each host's address is restarted, and the leader is last."""
    build.pending()
    for node_id, entry in build.hosts.items():
        entry["node_id"] = f"vault-{node_id}"
    build.options["installs"] = False
    result = build.run()
    assert result["called"] == {build.hosts[node_id]["host"]: node_id for node_id in IDS}
    assert result["restarting"] == LEADER_LAST


def test_an_interrupted_init_is_left_to_raft_bootstrap(build: Build) -> None:
    build.keys.rename(build.keys.with_name("init.json.pending"))
    build.lab.nodes["n3"].sealed = True
    build.lab.node("n4")
    build.hosts["n4"] = build.host("n4")
    assert build.run()["shares"], "written and not renamed"
    assert build.run()["token"]
    build.keys.with_name("init.json.pending").write_text(" " * 100)
    assert build.run()["shares"]
    build.pending("n2")
    assert "init.json does not exist" in build.refused()


def test_a_first_build_with_limit_is_refused_before_there_is_a_ca(build: Build, tmp_path: pathlib.Path) -> None:
    build.options["ca_cert"] = str(tmp_path / "none" / "ca.pem")
    for name, host in build.hosts.items():
        host.update(present=name == "n1", running=False, state=False)
        build.lab.nodes[name].stop()
    assert "The first build needs all hosts: run it without --limit" in build.refused()
