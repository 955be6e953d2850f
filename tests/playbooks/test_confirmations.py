# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the playbooks that require the cluster's name as confirmation, run on an empty host."""

from __future__ import annotations

import json
import pathlib

import pytest

from ansible_collections.holdfast.raft.tests.unit.plugins.lookup.test_cluster_hosts import play

REFUSED = {
    "clean": "would be lost; to confirm",
    "decommission": "would be gone for good",
    "restore": "This is the cluster",
}


@pytest.fixture
def inventory(tmp_path: pathlib.Path) -> tuple[str, str]:
    """Provide an inventory with one unbuilt server, in a cluster whose name is a number."""
    directories = {f"holdfast_node_{name}_dir": str(tmp_path / name) for name in ("config", "data", "run", "log")}
    variables = {
        **directories,
        "ansible_connection": "local",
        "holdfast_cluster_name": 2026,
        "holdfast_home": str(tmp_path / "home"),
        "holdfast_node_api_addr": "https://127.0.0.1:1",
        "holdfast_node_become": False,
        "holdfast_node_prefix": str(tmp_path / "opt"),
        "holdfast_node_service_manager": "process",
        "ansible_python_interpreter": "{{ ansible_playbook_python }}",
    }
    path = tmp_path / "hosts.json"
    path.write_text(json.dumps({"holdfast": {"hosts": {"n1": variables}}}))
    return "-i", str(path)


@pytest.mark.parametrize(
    ("name", "variable"), [("clean", "clean"), ("decommission", "confirm"), ("restore", "confirm")]
)
def test_a_numeric_cluster_name_can_be_confirmed(
    inventory: tuple[str, str], tmp_path: pathlib.Path, name: str, variable: str
) -> None:
    """The name is a number in the inventory but a string on the command line."""
    (tmp_path / "a.snap").touch()
    given = ("--check", "-e", f"holdfast_snapshot_file={tmp_path}/a.snap")
    assert REFUSED[name] in play(name, *inventory, *given, "-e", f"holdfast_{variable}=2025", home=tmp_path)[1]
    text = play(name, *inventory, *given, "-e", f"holdfast_{variable}=2026", home=tmp_path)[1]
    assert REFUSED[name] not in text
    assert "Traceback" not in text


@pytest.mark.parametrize("name", ["clean", "decommission"])
@pytest.mark.parametrize("confirmation", ["", "nope"])
def test_the_confirmation_cannot_be_bypassed(
    inventory: tuple[str, str], tmp_path: pathlib.Path, name: str, confirmation: str
) -> None:
    data = tmp_path / "data" / "default"
    data.mkdir(parents=True)
    given = (
        "-e",
        f"holdfast_{'clean' if name == 'clean' else 'confirm'}={confirmation}",
        "--start-at-task",
        "Remove the node",
    )
    status, text = play(name, *inventory, *given, home=tmp_path)
    assert status != 0
    assert (
        "the task Remove the node needs the plan that is made at the start of the playbook, so nothing was changed"
        in text
    )
    assert data.exists()


def test_keys_are_not_stored_in_an_awx_container(
    inventory: tuple[str, str], tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """After another cluster's snapshot is restored, its keys are the only valid ones."""
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    for name in ("a.snap", "keys.json"):
        (tmp_path / name).touch()
    # A workflow passes the snapshot to the next job like this.
    given = (
        "-e",
        f"holdfast_result_snapshot={tmp_path}/a.snap",
        "-e",
        f"holdfast_restore_shares_file={tmp_path}/keys.json",
    )
    text = play("restore", *inventory, *given, "-e", "holdfast_snapshot_file=", home=tmp_path)[1]
    assert "init.json would be written inside an execution environment" in text
    assert "Nothing was restored" in text
    assert (
        "inside an execution environment"
        not in play("restore", *inventory, *given, "-e", f"holdfast_persistent_paths={tmp_path}", home=tmp_path)[1]
    )
