# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that Ansible's output and ansible-runner's events contain no secret for joins and removals, with `-vvv`."""

from __future__ import annotations

import json
import os
import pathlib
import sys
import typing as t

import ansible_runner
import pytest
from framework import COLLECTIONS

from ansible_collections.holdfast.raft.tests.unit.plugins.fake_cluster import Lab

pytestmark = pytest.mark.slow

PLANTED = ("planted-key/1", "planted token", "planted-dr")
EXPRESSION = 'provider=aws region=eu secret_access_key=planted-key/1 session_token="planted token"'


def tasks(lab: Lab, shares: list[str]) -> list[dict[str, t.Any]]:
    """Return tasks for predicted, refused, failed, unfinished and successful joins, and a removal.

    All secrets are in variables.
    """
    join = {
        "url": lab.nodes["n2"].url,
        "node_id": "n2",
        "leader_api_addr": lab.nodes["n1"].url,
        "auto_join": "{{ expression }}",
        "shares": shares,
    }
    nobody = {**join, "leader_api_addr": "https://127.0.0.1:1", "cluster_url": [lab.nodes["n1"].url]}
    return [
        {"holdfast.raft.raft_join": join, "check_mode": True},
        {"holdfast.raft.raft_join": {**join, "auto_join_port": "many"}, "ignore_errors": True},
        {"holdfast.raft.raft_join": {**join, "auto_join": "{{ expression }} more"}, "ignore_errors": True},
        {"holdfast.raft.raft_join": nobody, "ignore_errors": True},
        {"holdfast.raft.raft_join": {**nobody, "retry": True, "wait": False}},
        {"holdfast.raft.raft_join": {**nobody, "retry": True, "wait_timeout": 1}, "ignore_errors": True},
        {"holdfast.raft.raft_join": join},
        {"holdfast.raft.raft_join": join},
        {
            "holdfast.raft.raft_peer": {
                "url": [lab.nodes["n1"].url],
                "node_ids": ["n2"],
                "state": "absent",
                "dr_operation_token": "{{ dr_token }}",
            }
        },
    ]


def test_no_event_has_a_secret(lab: Lab, tmp_path: pathlib.Path) -> None:
    cluster = lab.cluster("n1")
    cluster.holdfast = True
    lab.node("n2").holdfast = True
    defaults = {"ca_cert": str(lab.tls / "ca.pem"), "token": cluster.token, "wait_timeout": 20}
    play = {
        "hosts": "localhost",
        "gather_facts": False,
        "module_defaults": {"group/holdfast.raft.raft": defaults},
        "tasks": tasks(lab, cluster.shares),
    }
    for directory in ("inventory", "project"):
        (tmp_path / directory).mkdir()
    values = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "expression": EXPRESSION,
        "dr_token": PLANTED[2],
    }
    (tmp_path / "inventory" / "hosts.json").write_text(json.dumps({"all": {"hosts": {"localhost": values}}}))
    (tmp_path / "project" / "play.yml").write_text(json.dumps([play]))
    environment = {
        "ANSIBLE_HOME": str(tmp_path / "ansible"),
        "ANSIBLE_COLLECTIONS_PATH": str(COLLECTIONS),
        "PATH": f"{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}",
    }
    run = ansible_runner.run(
        private_data_dir=str(tmp_path),
        playbook="play.yml",
        cmdline="--diff",
        verbosity=3,
        envvars=environment,
        quiet=True,
        cancel_callback=lambda: False,  # Otherwise it keeps SIGINT and SIGTERM for the rest of the test run.
    )
    events = list(run.events)
    text = "\n".join(path.read_text(errors="replace") for path in (tmp_path / "artifacts").rglob("*") if path.is_file())
    assert run.status == "successful", text
    failed = [e["event_data"]["res"]["msg"] for e in events if e["event"] == "runner_on_failed"]
    assert len(failed) == 4
    assert any("auto_join_port" in message for message in failed)
    assert sum(e["event"] == "runner_on_ok" and e["event_data"]["res"]["changed"] for e in events) == 4
    assert [body["auto_join"] for body in lab.nodes["n2"].joins] == [EXPRESSION] * 4
    assert cluster.dr_tokens == [PLANTED[2]]
    assert "secret_access_key=********" in text or "secret_access_key=$REDACTED$" in text, (
        "the rest of the expression is shown"
    )
    for secret in PLANTED:
        assert secret not in text
