# SPDX-License-Identifier: GPL-3.0-or-later
"""Table-driven tests of the summary at the end of a playbook."""

from __future__ import annotations

import pathlib
import subprocess
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import KINDS
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.finding import Shell
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.rules import diagnose
from ansible_collections.holdfast.raft.plugins.module_utils._features.status.state import ClusterState
from ansible_collections.holdfast.raft.plugins.module_utils._host.probing import Check, denied
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import show
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status.summary import Run, lines, next_steps
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import shell_file
from ansible_collections.holdfast.raft.tests.unit.plugins.clusters import (
    EMPTY,
    LOST,
    NO_LEADER,
    SEALED,
    STOPPED,
    URL,
    evidence,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import run_inputs

URLS = list(URL.values())


def everywhere(state: dict[str, t.Any]) -> dict[str, t.Any]:
    return {"n1": state, "n2": state, "n3": state, "observed": NO_LEADER}


KEYS = {"needed": ["/ca.pem"], "keys": ["back up /init.json"]}
OLDER = ["1.0"]
REMOVED = {"node": {**SEALED["node"], "removed": True}, "member": None}
VAULT = {"service": "vault", "product": "Vault"}
# The facts about the cluster and about the run, parts of the summary, and the next commands.
ROWS: dict[str, tuple[dict[str, t.Any], dict[str, t.Any], list[str], list[str]]] = {
    "healthy": (
        {},
        {**KEYS, "environment": "/env", "client": "bao"},
        ["prod is healthy, failure tolerance: 1", "/init.json"],
        [". /env && bao status"],
    ),
    "with the web UI": ({"n1": STOPPED}, {"ui": True}, [f"\nweb UI: {URLS[1]}/ui/\n"], ["play build"]),
    "never built": (
        everywhere(STOPPED),
        {"needed": ["/ca.pem"], "missing": ["/ca.pem"]},
        ["cluster prod: not built yet"],
        ["play build"],
    ),
    "all data is lost": (
        {**everywhere(EMPTY), "controller": {"has_keys": True}},
        {"has_keys": True},
        ["problem: no server is initialised, although", "volumes are mounted", "Recover from a snapshot"],
        ["play status"],
    ),
    "all processes ended": (
        everywhere(STOPPED),
        KEYS,
        [f"problem: n1 at {URLS[0]} is stopped", "  remedy: Start it"],
        ["play build"],
    ),
    "cannot be reached": (
        everywhere(LOST),
        {},
        ["problem: no server can be reached from this controller"],
        ["play status"],
    ),
    "status does not advise itself": (everywhere(LOST), {"diagnoses": True}, ["remedy: Check the addresses"], []),
    "all sealed": (everywhere(SEALED), KEYS, [f"{URLS[0]} is sealed", "tolerance: unknown"], ["play unseal"]),
    "one sealed": (
        {"n3": SEALED},
        {"environment": "/env"},
        ["prod, failure tolerance: 1", "follower  True   False"],
        ["play unseal"],
    ),
    "no token here": (
        {"controller": {"missing_files": ["/i"]}},
        {},
        ["but /i is not there", "BAO_TOKEN"],
        ["play status"],
    ),
    "neither CA nor token": (
        {"controller": {"missing_files": ["/a", "/b"]}},
        {},
        ["but /a and /b are not there"],
        ["play status"],
    ),
    "a restart is left": (
        {},
        {"waiting": ["n2"]},
        ["to be restarted, with the playbook rolling_restart: n2"],
        ["play rolling_restart"],
    ),
    "a host that is no member": ({"hosts": list(URL), "n4": EMPTY}, {}, ["is not initialised"], ["play build"]),
    "a warning": (
        {"hosts": ["n1", "n2"]},
        {},
        ["is healthy", "WARNING: members that the inventory does not name: n3"],
        [],
    ),
    "several checks were left out": (
        {},
        {"not_checked": [Check("a", "no login"), denied("b", "sys/auth"), Check("c", "no login")]},
        ["not checked: a, c: no login\nnot checked: b: the token may not read sys/auth\n  The playbook policies"],
        [],
    ),
    "servers have the same reason": (
        {},
        {"not_checked": [Check("log", "a", "n1"), Check("ports", "b", "n1"), Check("log", "a", "n2")]},
        ["not checked: log of n1, n2: a\nnot checked: ports of n1: b"],
        [],
    ),
    "subjects have the same reason": (
        {},
        {"not_checked": [Check("log", "a", "n1"), Check("disk", "a", "n2")]},
        ["not checked: log of n1; disk of n2: a"],
        [],
    ),
    "a restore left stale standbys": ({}, {"has_stale_standbys": True}, ["cluster prod, failure tolerance"], []),
    "a check was left out": (
        {},
        {"not_checked": [Check("disks", "denied")]},
        ["is healthy", "not checked: disks: denied"],
        [],
    ),
    "after an upgrade": (
        {},
        {"before": OLDER},
        ["version: 1.0 -> 2.0"],
        ["play upgrade -e holdfast_finish_upgrade=true"],
    ),
    "after an upgrade without a rollback": ({}, {"before": OLDER, "finished": True}, ["version: 1.0 -> 2.0"], []),
    "the dry run of an upgrade": (
        {},
        {"before": ["2.0"], "planned_versions": ["3.0"], "check_mode": True},
        ["version: 2.0 -> 3.0"],
        [],
    ),
    "an upgrade that changed nothing": ({}, {"before": ["2.0"]}, [], []),
    "only status knows the commands for a host": ({"n3": REMOVED}, {}, ["problem: n3"], ["play status"]),
    "an unmanaged server is stopped": (
        {**VAULT, "n3": STOPPED},
        {"service": "vault"},
        [],
        ["systemctl start vault", "play unseal"],
    ),
    "unmanaged servers that nobody has initialised": (
        {**VAULT, **everywhere(EMPTY)},
        {"service": "vault"},
        ["problem: no server is initialised", "run vault operator init"],
        ["play status"],
    ),
}


@pytest.mark.parametrize("name", ROWS)
def test_the_summary_reports_the_state_and_next_steps(name: str) -> None:
    facts, known, said, commands = ROWS[name]
    run, found = Run("prod", **known), evidence(**facts)
    info = ClusterState(found.nodes)
    text = "\n".join(lines(info, run, found, diagnose(found)))
    assert all(part in text for part in said), text
    assert len(text.splitlines()) <= 8
    steps = next_steps(info, run, diagnose(found), Shell("play {}".format))
    assert [step.command for step in steps] == commands


def test_status_prints_the_commands_that_the_host_has_reported() -> None:
    found = evidence(n3={**REMOVED, "report": {"commands": {"stop": "supervisor stop"}, "data_dir": "/data"}})
    steps = next_steps(ClusterState(found.nodes), Run("prod", diagnoses=True), diagnose(found), Shell(str))
    assert [step.command.split()[:2] for step in steps] == [["supervisor", "stop"], ["(cd", "/data"], ["build"]]


@pytest.mark.parametrize("content", ['{"root_token": "s.the token"}', "s.the token\n"])
def test_the_shell_environment_file_works_and_has_no_secret(tmp_path: pathlib.Path, content: str) -> None:
    """The paths may contain special characters."""
    kept = tmp_path / "the keys' file"
    kept.write_text(content)
    for command, file in (((), str(kept)), (("sh", "-c", 'cat "$0"; test "$1" = read', str(kept)), "")):
        api = {"url": URLS, "ca_cert": "/the ca.pem", "token_command": command, "token_file": file}
        text = shell_file.render(str(tmp_path), api, "/bin/sh")
        assert "s.the" not in text
        (tmp_path / "env").write_text(text)
        shown = 'printf "%s|" "$BAO_ADDR" "$VAULT_ADDR" "$VAULT_CACERT" "$BAO_TOKEN" "$VAULT_TOKEN" "${PATH%%:*}"'
        done = subprocess.run(["sh", "-ec", f". '{tmp_path}/env'; {shown}"], capture_output=True, text=True, check=True)
        assert done.stdout.split("|")[:6] == [URLS[0], URLS[0], "/the ca.pem", "s.the token", "s.the token", "/bin"]


@pytest.mark.parametrize("prefix", ["home/opt", "elsewhere"])
def test_the_shell_environment_file_adds_no_command_but_holdfast(tmp_path: pathlib.Path, prefix: str) -> None:
    home = tmp_path / "home"
    programs = tmp_path / prefix / "bin"
    shell_file.link_command(str(home), f"{programs}/holdfast")
    assert not home.exists()

    programs.mkdir(parents=True)
    for name in ("holdfast", "python3"):
        (programs / name).write_text(f"#!/bin/sh\necho {name}")
        (programs / name).chmod(0o755)
    shell_file.link_command(str(home), f"{programs}/holdfast")
    api = {"url": URLS, "ca_cert": "", "token_command": [], "token_file": ""}
    (home / "env").write_text(shell_file.render(str(home), api, f"{programs}/holdfast"))
    script = '. home/env; holdfast; ls "${PATH%%:*}"; echo "${PATH#*:}"'
    output = subprocess.check_output(["sh", "-euc", script], cwd=tmp_path, env={"PATH": "/usr/bin:/bin"}, text=True)
    assert output.split() == ["holdfast", "holdfast", "/usr/bin:/bin"]


@pytest.mark.parametrize("shell", ["sh", "bash"])
def test_the_shell_environment_file_serves_another_clone(tmp_path: pathlib.Path, shell: str) -> None:
    def render(clone: pathlib.Path) -> str:
        api = {"url": URLS, "ca_cert": f"{clone}/home/ca.pem", "token_command": [], "token_file": f"{clone}/token"}
        return shell_file.render(f"{clone}/home", api, "")

    first, second = tmp_path / "first", tmp_path / "the second"
    for name in (".git", "home"):
        (first / name).mkdir(parents=True)
    (first / "home/ca.pem").touch()
    (first / "token").write_text("Unseal Key 1: qg==\nInitial Root Token: s.root (Ann)\n", encoding="utf-16")
    (first / "home/env").write_text(render(first))
    first.rename(second)
    assert shell_file.is_current(f"{second}/home/env", render(second))
    assert not shell_file.is_current(f"{second}/home/env", render(second).replace(URLS[0], URLS[1]))
    script = '(. home/env; printf %s "$BAO_CACERT $BAO_TOKEN"); true'
    assert subprocess.check_output([shell, "-euc", script], cwd=second, text=True) == f"{second}/home/ca.pem s.root"


@pytest.mark.parametrize(
    ("product", "installed", "hint"),
    [
        ("OpenBao", ("holdfast", "bao", "vault"), " && bao status"),
        ("Vault", ("holdfast", "bao", "vault"), " && vault status"),
        ("OpenBao", ("holdfast",), "   # lets bao, like any other client,"),
        ("holdfast", ("holdfast", "bao"), " && holdfast status"),
        ("holdfast", ("vault",), " && vault status"),
    ],
)
def test_the_next_step_names_the_servers_own_command(
    product: str, installed: tuple[str, ...], hint: str, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in installed:
        (tmp_path / name).touch(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    client = show._client(run_inputs(holdfast_node_prefix=str(tmp_path)), KINDS[product])
    run = Run("prod", environment="/env", client=client, program=KINDS[product].program)
    (step,) = next_steps(ClusterState(evidence().nodes), run, [], Shell(str))
    assert step.as_line().startswith(f". /env{hint}")
