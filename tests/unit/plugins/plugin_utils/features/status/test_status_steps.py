# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of when the playbook status fails, and of what it sends to the servers.

The real modules run on a fake cluster.
"""

from __future__ import annotations

import functools
import json
import shutil
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.finding import Command, Finding
from ansible_collections.holdfast.raft.plugins.module_utils._host.probing import Check
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.controller import with_api_defaults
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import closing, evidence, show
from ansible_collections.holdfast.raft.tests.unit.plugins import clusters
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import Seal
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import HOSTS, run_inputs, step
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import named, run_target


@pytest.fixture
def cluster(lab, tmp_path, monkeypatch):
    """Provide a healthy cluster, whose keys and CA are on the controller."""
    # The settings of Ansible's output exist only in a playbook run.
    monkeypatch.setattr(show, "constants", mock.Mock())
    found = lab.cluster(*HOSTS)
    for directory in ("secrets", "pki"):
        (tmp_path / directory).mkdir()
    store_keys(tmp_path, found.shares, found.token)
    shutil.copy(lab.tls / "ca.pem", tmp_path / "pki")
    return found


def store_keys(home, shares, token):
    (home / "secrets" / "init.json").write_text(json.dumps({"keys_base64": shares, "root_token": token}))


def controller(lab, home, playbook, registered=None, **variables):
    """Return the inputs of a run, and the function that runs its modules."""
    hosts = {host: {"holdfast_node_api_addr": lab.nodes[host].url, **(registered or {})} for host in HOSTS}
    run = run_inputs(playbook, hosts=hosts, holdfast_home=str(home), **variables)

    def module(name, tolerate=False, **options):
        if named(name, options)[0] == "raft_info":
            name = functools.partial(name, probe=False)  # A fake server has no cluster port.
        return run_target(name, with_api_defaults(name, options, run.api()))

    return run, module


def shown(lab, home, playbook="status", **variables):
    """Run a playbook's planning step, if it is status, and the step `show`. Return the results of both."""
    run, module = controller(lab, home, playbook, **variables)
    planned = {
        **run.described(),
        **(step(playbook, "plan")(run, module, {}) if playbook == "status" else {}),
    }
    return {**planned, **step(playbook, "show")(run, module, planned)}


def test_status_fails_only_with_a_problem(lab, cluster, tmp_path):
    healthy = shown(lab, tmp_path)
    assert (healthy["fault"], healthy["shell"], healthy["inspecting"]) == ("", "", list(HOSTS))
    lab.nodes["n3"].sealed = True
    found = shown(lab, tmp_path, holdfast_status_hosts=False)
    assert ("n3" in found["fault"], "sealed" in found["fault"], found["inspecting"]) == (True, True, [])


@pytest.mark.parametrize("after_rebuild", [False, True])
def test_a_note_is_printed_above_its_command(lab, cluster, tmp_path, monkeypatch, after_rebuild):
    unseal = Command("playbook", "unseal", "only if it may")
    remedy = Finding("sealed", "problem", "n3", "n3 is sealed", "Unseal it", [unseal])
    monkeypatch.setattr(show, "diagnose", lambda _evidence: [remedy])
    result = shown(lab, tmp_path, _hf_shown=after_rebuild)
    heading, note, command = result["summary"][-3:]
    assert (heading, note, "#" in command) == ("next:", "# only if it may:", False)
    assert result["fault"].endswith(f"Next (only if it may): {command}")
    assert result["findings"][0]["commands"] == [f"{command}   # only if it may"]
    assert result["reported"]["next"] == [{"command": command, "note": "only if it may", "host": ""}]


def test_the_diagnosis_after_a_rebuild_does_not_repeat_the_table(lab, cluster, tmp_path):
    (line,) = shown(lab, tmp_path, _hf_shown=True)["summary"]
    assert "finds nothing else" in line
    lab.nodes["n3"].sealed = True
    lines = shown(lab, tmp_path, _hf_shown=True)["summary"]
    assert (lines[0].startswith("problem: n3"), "next:" in lines) == (True, True)


def test_the_diagnosis_after_a_rebuild_says_what_it_has_not_checked(lab, cluster, tmp_path):
    store_keys(tmp_path, cluster.shares[:1], cluster.token)
    lines = shown(lab, tmp_path, _hf_shown=True)["summary"]
    assert any(line.startswith("not checked: ") for line in lines), lines


def test_wrong_keys_fail_status_and_a_restore(lab, cluster, tmp_path):
    assert shown(lab, tmp_path, "restore")["key_fault"] == ""
    store_keys(tmp_path, Seal.make(5, 3).shares, cluster.token)
    assert "unseal keys" in shown(lab, tmp_path)["fault"]
    assert "so it could not be recovered" in shown(lab, tmp_path, "restore")["key_fault"]


def test_no_token_goes_to_servers_that_cannot_be_verified(lab, cluster, tmp_path):
    (tmp_path / "pki" / "ca.pem").unlink()
    assert shown(lab, tmp_path)["info"]["nodes"][0]["initialized"]
    assert cluster.authorized == []


@pytest.mark.parametrize(
    ("content", "variables", "reason"),
    [
        (None, {}, "init.json is not on this controller"),
        ("-----BEGIN PGP MESSAGE-----\n", {}, "status does not run GnuPG"),
        (None, {"holdfast_shares_command": "false"}, "status does not run holdfast_shares_command"),
    ],
)
def test_keys_and_a_snapshot_that_were_not_tried_are_listed(lab, cluster, tmp_path, content, variables, reason):
    key_file = tmp_path / "secrets" / "init.json"
    key_file.unlink()
    if content:
        key_file.write_text(content)
    (tmp_path / "token").write_text(cluster.token)
    cluster.denied.add("sys/storage/raft/snapshot")
    lines = shown(lab, tmp_path, holdfast_token_file=str(tmp_path / "token"), **variables)["summary"]
    unchecked = "\n".join(line for line in lines if line.startswith("not checked: "))
    assert reason in unchecked
    assert "saving a snapshot: the token may not read" in unchecked


def closing_report(lab, home, summary):
    run, module = controller(lab, home, "restore", {"_hf_summary": summary})
    plan = {**run.described(), **closing.plan_check(run, {}), "made_at": 0}
    return "\n".join(closing.check_result(run, module, plan)["summary"])


def test_a_run_reports_a_problem_only_while_it_lasts(lab, cluster, tmp_path):
    lab.nodes["n3"].sealed = True
    summary = shown(lab, tmp_path, "restore")
    assert "problem: n3" in closing_report(lab, tmp_path, summary)
    lab.nodes["n3"].sealed = False
    report = closing_report(lab, tmp_path, summary)
    assert "problem: " not in report
    assert "is healthy" in report

    store_keys(tmp_path, Seal.make(5, 3).shares, cluster.token)
    with pytest.raises(RaftError, match="so it could not be recovered"):
        closing_report(lab, tmp_path, summary)


def test_files_that_a_server_has_verified_count_as_checked():
    hidden = Check("the data files", "they are hidden", kind="hidden_files")
    verified = {"files_verified": True}
    facts = clusters.evidence(
        n1={"probe": verified, "report": {"not_checked": [hidden]}},
        n2={"report": {"not_checked": [hidden]}},
        n3={"probe": verified, "report": {"not_checked": [Check("the data files", "Permission denied")]}},
    )
    checks = evidence.uninspected(run_inputs("status"), facts)
    assert [check.of for check in checks] == ["n2", "n3"]


def test_only_a_run_that_writes_the_shell_file_names_it(lab, cluster, tmp_path):
    first = shown(lab, tmp_path, "build")
    assert first["summary"][-1].startswith(f". {tmp_path}/env")
    (tmp_path / "env").write_text(first["shell"])
    for playbook in ("build", "shrink", "rolling_restart", "restore"):
        assert "next:" not in shown(lab, tmp_path, playbook)["summary"]


def test_a_changed_shell_file_keeps_the_token_that_the_run_has_from_it(lab, cluster, tmp_path, monkeypatch):
    text = shown(lab, tmp_path, "build")["shell"]
    (tmp_path / "env").write_text(text.replace(lab.nodes["n1"].url, "https://removed:8200"))
    monkeypatch.setenv("BAO_TOKEN", cluster.token)
    assert shown(lab, tmp_path, "shrink", env={"BAO_TOKEN": cluster.token})["shell"] == text
