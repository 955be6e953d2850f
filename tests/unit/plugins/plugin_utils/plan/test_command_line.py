# SPDX-License-Identifier: GPL-3.0-or-later
"""The commands that a playbook names as next steps."""

import jinja2
import pytest
from ansible import context

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import command_line, repeated
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.values import RunVariables

INSTALLED = "/usr/share/ansible_collections/holdfast/raft/playbooks"


@pytest.mark.parametrize(
    ("environment", "words", "ending"),
    [
        ({"MAKELEVEL": "1", "HOLDFAST_LOCAL_MAKE": "1"}, "unseal", "make cluster"),
        ({"MAKELEVEL": "1", "HOLDFAST_LOCAL_MAKE": "1"}, "status", "make status"),
        (
            {"MAKELEVEL": "1", "HOLDFAST_LOCAL_MAKE": "1"},
            "shrink -e a=b",
            "ansible-playbook -i hosts.yml holdfast.raft.shrink -e a=b",
        ),
        ({"MAKELEVEL": "1"}, "unseal", "ansible-playbook -i hosts.yml holdfast.raft.unseal"),
        ({}, "unseal", "ansible-playbook -i hosts.yml holdfast.raft.unseal"),
    ],
)
def test_only_the_local_cluster_is_given_make_targets(monkeypatch, environment, words, ending):
    monkeypatch.delenv("MAKELEVEL", raising=False)
    monkeypatch.setattr(context, "CLIARGS", {})
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    assert command_line.command(words, INSTALLED, ["hosts.yml"]).endswith(ending)


@pytest.mark.parametrize(
    ("words", "running_template", "remedy"),
    [
        ("build", "holdfast - status", "launch 'holdfast - build'"),
        ("build", "vault - east - status", "launch 'vault - east - build'"),
        ("build", "my own site.yml", "launch 'holdfast - build'"),
        ("rolling_restart --limit n1,n2", "", "launch 'holdfast - rolling restart' with the limit n1,n2"),
        (
            """shrink -e holdfast_remove=n3 -e '{"holdfast_confirm": "my cluster"}'""",
            "",
            "launch 'holdfast - shrink' with holdfast_remove=n3 and holdfast_confirm=my cluster",
        ),
        (
            "unseal -e holdfast_shares_file=a",
            "",
            f"{command_line.OUTSIDE_AWX}ansible-playbook -i INVENTORY holdfast.raft.unseal -e holdfast_shares_file=a",
        ),
    ],
)
def test_a_job_names_the_template_and_the_answers(words, running_template, remedy):
    variables = RunVariables({"awx_job_id": 7, "awx_job_template_name": running_template})
    assert command_line.for_this_inventory(words, variables) == remedy


@pytest.mark.parametrize(
    ("imported", "extra_vars", "inventory", "expected"),
    [
        ({}, "stage=a", {"holdfast_home": "/fixed"}, {}),
        ({"holdfast_group": "{{ stage }}"}, "stage=a", {}, {"holdfast_group": "a"}),
        ({"stage": "a"}, "", {"holdfast_home": "/{{ stage }}"}, {"holdfast_home": "/a"}),
        ({}, "stage=a", {"holdfast_pki_dir": "/{{ stage }}"}, {"holdfast_pki_dir": "/a"}),
        ({}, "stage=a", {"holdfast_node_instance": "{{ stage }}{{ inventory_hostname }}"}, {"stage": "a"}),
        ({"holdfast_before_host": "/drain.yml"}, "", {}, {"holdfast_before_host": "/drain.yml"}),
        ({"holdfast_force": True, "holdfast_confirm": "a", "holdfast_clean": "a"}, "", {}, {}),
        ({"holdfast_token": "{{ token }}"}, "", {"token": "planted"}, {}),
        ({"holdfast_token": "{{ token }}", "token": "planted"}, "", {}, {}),
        ({"holdfast_token": "planted", "holdfast_seal": {"transit": {"token": "planted"}}}, "", {}, {}),
        ({"holdfast_proxy": "http://a:planted@b", "holdfast_postgresql_url": "password=planted"}, "", {}, {}),
        ({"holdfast_release": "{{ url }}", "url": "https://a/b?token=planted"}, "", {}, {}),
        ({"holdfast_token_command": "get {{ pin }}"}, "pin=planted", {}, {"holdfast_token_command": "get {{ pin }}"}),
    ],
)
def test_a_command_repeats_what_selects_the_cluster_and_no_secret(
    monkeypatch, imported, extra_vars, inventory, expected
):
    monkeypatch.setattr(context, "CLIARGS", {"extra_vars": [extra_vars]})
    written = {**inventory, **imported, **repeated.in_option(extra_vars)}
    assert repeated.of_task(imported, written, lambda value: jinja2.Template(value).render(written)) == expected


def test_a_command_for_another_controller_names_the_cluster(monkeypatch):
    monkeypatch.setattr(context, "CLIARGS", {"extra_vars": ["holdfast_shares_file=mine"]})
    variables = RunVariables({repeated.REPEATED: {"holdfast_group": "staging", "holdfast_home": "/a"}})
    command = command_line.for_another_controller("unseal", variables)
    assert command == "ansible-playbook -i INVENTORY holdfast.raft.unseal -e holdfast_group=staging"


@pytest.mark.parametrize(("installed", "expected"), [(["usr"], "usr"), (["local"], "local"), ([], "")])
def test_only_a_program_that_exists_is_named_by_its_path(monkeypatch, tmp_path, installed, expected):
    monkeypatch.delenv("MAKELEVEL", raising=False)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(command_line.sys, "executable", str(tmp_path / "usr/python3"))
    monkeypatch.setattr(command_line.sys, "argv", [str(tmp_path / "local/ansible-playbook")])
    for directory in installed:
        (tmp_path / directory).mkdir()
        (tmp_path / directory / "ansible").touch()
    assert command_line.program("ansible") == (str(tmp_path / expected / "ansible") if expected else "ansible")


def test_only_make_restore_is_given_a_command_to_undo_it(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    backup = str(tmp_path / "my snapshots" / "a.snap")
    monkeypatch.delenv(command_line.MAKE_RESTORE, raising=False)
    assert command_line.restore_by_make(backup) == ""
    monkeypatch.setenv(command_line.MAKE_RESTORE, "make restore")
    assert command_line.restore_by_make(backup) == "make restore FILE='my snapshots/a.snap'"


@pytest.mark.parametrize("playbook_dir", ["playbooks", "playbooks/steps"])
def test_every_play_of_a_clone_names_the_same_playbook(playbook_dir):
    variables = RunVariables({"playbook_dir": playbook_dir})
    assert command_line.for_this_inventory("upgrade", variables).endswith(" playbooks/upgrade.yml")
