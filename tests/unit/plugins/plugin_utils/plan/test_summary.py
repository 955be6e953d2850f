# SPDX-License-Identifier: GPL-3.0-or-later
"""Table-driven tests of the summary at the end of a playbook."""

from __future__ import annotations

import pathlib
import subprocess
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.summary import Run, environment, lines, next_steps, problems

URLS = [f"https://10.0.0.{n}:8200" for n in (1, 2, 3)]


def state(silent: int = 0, sealed: int = 0, initialized: bool = True, error: str = "refused", **more: t.Any) -> dict[str, t.Any]:
    """Return the state of three servers. The last `silent` ones are unreachable, and the `sealed` ones before them are sealed."""
    nodes = [
        {"url": url, "reachable": n < 3 - silent, "error": "" if n < 3 - silent else error, "version": "0.2.0"}
        for n, url in enumerate(URLS)
    ]
    members = [
        {"node_id": f"n{n}", "state": "leader" if n == 1 else "follower", "voter": True, "healthy": True, "api_address": URLS[n - 1]}
        for n in (1, 2, 3)
    ]
    found: dict[str, t.Any] = {
        "nodes": nodes,
        "members": members if silent + sealed < 2 and initialized else [],
        "initialized": initialized,
        "sealed": URLS[3 - silent - sealed : 3 - silent],
        "not_answering": URLS[3 - silent :],
        "problems": [f"no connection to {url}" for url in URLS[3 - silent :]] + [f"{url} is sealed" for url in URLS[:sealed]],
        "failure_tolerance": 1 if not silent + sealed else -1,
    }
    return {**found, **more}


KEYS = {"needed": ["/ca.pem"], "keys": ["back up /init.json"]}
ROWS: dict[str, tuple[dict[str, t.Any], dict[str, t.Any], list[str], list[str]]] = {
    "healthy": (
        state(),
        {**KEYS, "environment": "/env", "client": "bao"},
        ["prod is healthy, failure tolerance: 1", "/init.json"],
        [". /env && bao status"],
    ),
    "never built": (
        state(3, initialized=False),
        {"needed": ["/ca.pem"], "missing": ["/ca.pem"]},
        ["cluster prod: not built yet"],
        ["play build"],
    ),
    "all processes ended": (state(3, initialized=False), KEYS, ["After a restart of the hosts, the playbook build"], ["play build"]),
    "cannot be reached": (state(3, initialized=False, error="timed out"), {}, ["no answer from https://10.0.0.1:8200"], ["play build"]),
    "all sealed": (state(sealed=3), KEYS, ["problem: https://10.0.0.1:8200 is sealed", "tolerance: unknown"], ["play unseal"]),
    "one silent": (state(1), KEYS, ["problem: no connection to https://10.0.0.3:8200"], ["play build"]),
    "no token here": (state(), {"missing": ["/init.json"]}, ["but /init.json is not there", "BAO_TOKEN"], ["play status"]),
    "neither CA nor token": (state(), {"missing": ["/a", "/b"]}, ["but /a and /b are not there"], ["play status"]),
    "a restart is left": (
        state(),
        {"waiting": ["n2"]},
        ["to be restarted, with the playbook rolling_restart: n2"],
        ["play rolling_restart"],
    ),
    "hosts that are not members": (state(), {"joining": ["n4"]}, [], ["play grow"]),
    "others than the inventory's": (state(), {"unnamed": ["n9"]}, ["does not name: n9; the playbook shrink removes them"], []),
    "after an upgrade": (
        state(),
        {"before": [{"version": "0.1.0", "reachable": True}, {"version": "", "reachable": False}]},
        ["version: 0.1.0 -> 0.2.0"],
        ["play upgrade -e holdfast_finish_upgrade=true"],
    ),
    "after an upgrade without a way back": (
        state(),
        {"before": [{"version": "0.1.0", "reachable": True}], "finished": True},
        ["version: 0.1.0 -> 0.2.0"],
        [],
    ),
    "an upgrade that changed nothing": (state(), {"before": [{"version": "0.2.0", "reachable": True}]}, [], []),
    "a service of others is stopped": (state(1), {"service": "vault"}, [], ["systemctl start vault"]),
    "all services of others are stopped": (
        state(3, initialized=False),
        {"service": "vault"},
        ["no server is known to be initialised"],
        ["systemctl start vault"],
    ),
    "others that nobody has initialised": (
        state(initialized=False),
        {"service": "vault"},
        ["no server is initialised: log in to one of them, and run vault operator init"],
        [],
    ),
    "hosts that are not members of others": (state(), {"service": "vault", "joining": ["n4"]}, [], []),
    "a host by another name": (state(), {"unnamed": ["n9"], "doubt": "it may be x"}, ["n9; it may be x: set holdfast_node_id"], []),
}


@pytest.mark.parametrize("name", ROWS)
def test_the_summary_reports_the_state_and_next_steps(name: str) -> None:
    info, known, said, commands = ROWS[name]
    run = Run("prod", **known)
    text = "\n".join(lines(info, run))
    assert all(part in text for part in said), text
    assert len(text.splitlines()) <= 8
    steps = next_steps(info, run, lambda words: f"play {words}")
    assert [step.partition("   #")[0] for step in steps] == commands
    assert bool(problems(info, run)) == ("problem: " in text)


@pytest.mark.parametrize("content", ['{"root_token": "s.the token"}', "s.the token\n"])
def test_the_shell_environment_file_works_and_has_no_secret(tmp_path: pathlib.Path, content: str) -> None:
    """The paths may contain special characters."""
    kept = tmp_path / "the keys' file"
    kept.write_text(content)
    for command, file in (((), str(kept)), (("sh", "-c", 'cat "$0"; test "$1" = read', str(kept)), "")):
        text = environment(URLS[0], "/the ca.pem", command, file, "/opt/x/bin/holdfast")
        assert "s.the" not in text
        (tmp_path / "env").write_text(text)
        shown = 'printf "%s|" "$BAO_ADDR" "$VAULT_ADDR" "$VAULT_CACERT" "$BAO_TOKEN" "$VAULT_TOKEN" "${PATH%%:*}"'
        done = subprocess.run(["sh", "-ec", f". '{tmp_path}/env'; {shown}"], capture_output=True, text=True, check=True)
        assert done.stdout.split("|")[:6] == [URLS[0], URLS[0], "/the ca.pem", "s.the token", "s.the token", "/opt/x/bin"]
