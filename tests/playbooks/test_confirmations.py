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


@pytest.mark.parametrize("name", ["decommission", "recover_quorum", "rebuild"])
def test_the_inventory_confirms_no_loss_of_data_and_the_result_file_says_so(inventory, tmp_path, name):
    (tmp_path / "group_vars").mkdir()
    (tmp_path / "group_vars" / "all.yml").write_text("{holdfast_confirm: 2026, holdfast_report_file: out/result.json}")
    status, text = play(name, *inventory, home=tmp_path)
    assert status != 0
    assert "A value in the inventory does not count" in text
    result = json.loads((tmp_path / "out" / "result.json").read_text())
    assert (result["failed"], result["changed"], result["playbooks"], result["findings"]) == (True, False, [name], None)
    assert "A value in the inventory does not count" in result["errors"][0]["message"]


@pytest.mark.parametrize(
    ("option", "error"),
    [("holdfast_group=none", "no host in the group none"), ("holdfast_wait_timeout=never", "holdfast_wait_timeout")],
)
def test_a_run_that_is_refused_before_its_first_task_replaces_the_result_file(inventory, tmp_path, option, error):
    (tmp_path / "result.json").write_text('{"failed": false}')
    play("status", *inventory, "-e", option, "-e", "holdfast_report_file=result.json", home=tmp_path)
    result = json.loads((tmp_path / "result.json").read_text())
    assert result["failed"]
    assert error in result["errors"][0]["message"]


def test_the_result_file_names_the_findings_and_the_next_commands(inventory, tmp_path):
    (tmp_path / "home" / "secrets").mkdir(parents=True)
    (tmp_path / "home" / "secrets" / "init.json").write_text('{"keys": ["00"], "root_token": "planted"}')
    _status, text = play("status", *inventory, "-e", "holdfast_report_file=result.json", home=tmp_path)
    content = (tmp_path / "result.json").read_text()
    result = json.loads(content)
    assert result["failed"]
    assert "quorum_lost" in [finding["rule"] for finding in result["findings"]]
    assert all(step["command"] in text for step in result["next"])
    assert "planted" not in content


@pytest.mark.parametrize("option", ["holdfast_group=none", "holdfast_group=holdfast"])
def test_the_result_replaces_no_other_file(inventory, tmp_path, option):
    keys = tmp_path / "init.json"
    keys.write_text('{"keys": ["00"]}')
    status, text = play("status", *inventory, "-e", option, "-e", "holdfast_report_file=init.json", home=tmp_path)
    assert status != 0
    assert keys.read_text() == '{"keys": ["00"]}'
    assert option == "holdfast_group=none" or "which is not the result of a run" in text
