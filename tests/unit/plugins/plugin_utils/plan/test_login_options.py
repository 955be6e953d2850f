# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the options that a printed command keeps from the run."""

import os
import shlex
import tempfile

import pytest
from ansible import constants, context
from ansible.cli.adhoc import AdHocCLI
from ansible.cli.playbook import PlaybookCLI

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import command_line, login_options
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.values import RunVariables

INSTALLED = "/usr/share/ansible_collections/holdfast/raft/playbooks"
VARIABLES = {"ansible_inventory_sources": ["hosts.yml"], "playbook_dir": INSTALLED}
BASTION = "--ssh-common-args='-o ProxyCommand=\"ssh -W %h:%p bastion\"'"
CASES = [
    ("", ""),
    ("--check --diff -vv --limit n1 -f 5 -t a -e ansible_become_password=secret", ""),
    ("-K -u ada -J", "-u ada -K -J"),
    ("-vbKkuada", "-u ada -k -b -K"),
    ("-eKk=1 -lk -i Kuk.yml", ""),
    ("--user=ada --ask-become-pass --ask-vault-pass", "-u ada -K -J"),
    ("--ask-bec --private ../id", "--private-key /id -K"),
    ("--key-file='~/my key' -c local -T 30", "-c local -T 30 --private-key '/ada/my key'"),
    ("--become --become-method su --become-user root", "-b --become-method su --become-user root"),
    ("--become-pass-file b --conn-pass-file c", "--connection-password-file /c --become-password-file /b"),
    ("--vault-pass-file a --vault-password-file b", "--vault-password-file /a --vault-password-file /b"),
    ("--vault-id dev@prompt --vault-id prod@keys/client.py", "--vault-id dev@prompt --vault-id prod@keys/client.py"),
    ("--become-password-file /dev/fd/63 --connection-password-file -", "-k -K"),
    ("--vault-password-file /proc/self/fd/11 --vault-password-file a", "--vault-id prompt --vault-password-file /a"),
    ("--vault-id dev@/dev/stdin --private-key /dev/fd/62", "--vault-id dev@prompt"),
    ("--ssh-extra-args=-4 --ssh-common-args='-J bastion'", "--ssh-common-args='-J bastion' --ssh-extra-args=-4"),
    (BASTION, BASTION),
    ("--ssh-common-args '-o ProxyCommand=\"sshpass -p secret ssh -W %h:%p bastion\"'", ""),
    ("--ssh-common-args '-o \"ProxyCommand ncat --proxy-auth ada:secret %h %p\"'", ""),
    ("--ssh-extra-args '-o SetEnv=TOKEN=secret'", ""),
]


def parse(program, arguments):
    cli = program(["ansible", *arguments])
    cli.init_parser()
    return cli.parser.parse_args(arguments)


@pytest.fixture
def typed(monkeypatch):
    """Return a function that makes this process look like a run of build with these options."""
    monkeypatch.chdir("/")  # Ansible makes paths absolute.
    monkeypatch.setenv("HOME", "/ada")
    monkeypatch.delenv(command_line.LOCAL_MAKE, raising=False)
    monkeypatch.setattr(command_line, "program", lambda name: name)

    def run_with(options):
        arguments = [*shlex.split(options), "holdfast.raft.build"]
        monkeypatch.setattr(context, "CLIARGS", vars(parse(PlaybookCLI, arguments)))

    return run_with


@pytest.mark.parametrize(("options", "kept"), [*CASES, ("-e ansible_user=ada", "-e ansible_user=ada")])
def test_a_command_keeps_the_login_but_no_secret(typed, options, kept):
    typed(options)
    command = command_line.for_this_inventory("status", RunVariables(VARIABLES))
    assert command == " ".join(filter(None, ["ansible-playbook -i hosts.yml", kept, "holdfast.raft.status"]))
    assert parse(PlaybookCLI, shlex.split(command)[1:]).args == ["holdfast.raft.status"]
    ad_hoc = command_line.ad_hoc(RunVariables(VARIABLES), has_routes=True)
    assert parse(AdHocCLI, [*shlex.split(ad_hoc)[1:], "localhost"]).args == "localhost"


def test_defaults_from_the_configuration_are_not_printed(typed, monkeypatch):
    defaults = {"DEFAULT_REMOTE_USER": "ada", "DEFAULT_BECOME_ASK_PASS": True, "DEFAULT_PRIVATE_KEY_FILE": "~/id"}
    for name, value in defaults.items():
        monkeypatch.setattr(constants, name, value)
    typed("")
    assert context.CLIARGS["remote_user"] == "ada"
    assert login_options.of_this_run() == ""


def test_an_open_pipe_or_here_document_is_not_printed(typed):
    reader, writer = os.pipe()
    with open(reader), open(writer, "w"), tempfile.TemporaryFile() as document:
        typed(f"--become-password-file /dev/fd/{reader} --conn-pass-file /dev/fd/{document.fileno()}")
    assert login_options.of_this_run() == " -k -K"


@pytest.mark.parametrize(
    ("variables", "has_routes", "expected"),
    [
        ({}, False, "ansible -J"),
        ({}, True, "ansible -i hosts.yml -u ada -J"),
        ({"awx_job_id": 7}, False, f"{command_line.OUTSIDE_AWX}ansible"),
        ({"awx_job_id": 7}, True, f"{command_line.OUTSIDE_AWX}ansible -i INVENTORY"),
    ],
)
def test_a_module_on_the_controller_never_becomes_root(typed, variables, has_routes, expected):
    typed("-b -K -u ada -J")
    assert command_line.ad_hoc(RunVariables({**VARIABLES, **variables}), has_routes) == expected


def test_a_job_keeps_none_of_its_options(typed):
    typed("-u ada --ask-vault-pass")
    assert command_line.for_this_inventory("build", RunVariables({"awx_job_id": 7})) == "launch 'holdfast - build'"


def test_a_make_target_cannot_take_the_options(typed, monkeypatch):
    typed("-J")
    monkeypatch.setenv(command_line.LOCAL_MAKE, "1")
    assert command_line.command("status", INSTALLED, []) == "ansible-playbook -J holdfast.raft.status"
