# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what a job does with its home before it contacts a server.

Each job has a network namespace of its own, as in AWX.
"""

from __future__ import annotations

import json
import os
import pathlib
import subprocess

import pytest
from framework.drills import needs_bwrap
from framework.single_server import PROGRAMS

from tools.checkout import collections_path

pytestmark = [needs_bwrap]


def launch(place: pathlib.Path, number: int, *arguments: object, **variables: object) -> subprocess.Popen[str]:
    given = {"holdfast_home": f"{place}/mount/home", "holdfast_persistent_paths": [f"{place}/mount"], **variables}
    inventory = place / f"hosts-{number}.json"
    inventory.write_text(
        json.dumps({"holdfast": {"vars": given, "hosts": {"127.0.0.1": {"ansible_connection": "local"}}}})
    )
    own = {
        "HOME": place,
        "ANSIBLE_COLLECTIONS_PATH": collections_path(),
        "AWX_PRIVATE_DATA_DIR": "/runner",
        "JOB_ID": str(number),
    }
    sandbox = [
        "bwrap",
        "--dev-bind",
        "/",
        "/",
        "--unshare-net",
        "--unshare-pid",
        "--proc",
        "/proc",
        "--die-with-parent",
    ]
    return subprocess.Popen(
        [*sandbox, PROGRAMS / "ansible-playbook", "-i", inventory, *arguments],
        env={"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8", "PYTHONUNBUFFERED": "1", **own},
        cwd=place,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def test_a_second_job_waits_until_the_first_one_is_killed(tmp_path: pathlib.Path) -> None:
    task = {"raw": "sleep 300", "run_once": "{{ lookup('holdfast.raft.cluster_lock') == 'locked' }}"}
    (tmp_path / "long.yml").write_text(json.dumps([{"hosts": "all", "gather_facts": False, "tasks": [task]}]))
    with launch(tmp_path, 41, "long.yml") as first:
        try:
            assert any(line.startswith("TASK") for line in first.stdout)
            second = launch(tmp_path, 42, "holdfast.raft.configure")
            assert next(line for line in second.stdout if line.startswith(("Job", "fatal"))).startswith(
                "Job 41 of AWX is changing"
            )
        finally:
            first.kill()
    with second:
        assert "holdfast_config is not set" in second.stdout.read()


@pytest.mark.parametrize(
    ("lookup", "as_extra_variable", "refused"),
    [
        ("'password', 'PLACE/project/password'", False, True),
        ("'password', 'PLACE/project/password'", True, True),
        ("'pipe', 'mkdir -p ~/.holdfast; date | tee ~/.holdfast/password'", False, True),
        ("'password', holdfast_home ~ '/password'", False, False),
    ],
)
def test_a_generated_password_must_persist(
    tmp_path: pathlib.Path, lookup: str, as_extra_variable: bool, refused: bool
) -> None:
    password = f"{{{{ lookup({lookup.replace('PLACE', str(tmp_path))}) }}}}"
    config = {"holdfast_config": [{"path": "auth/userpass/users/ada", "write_only": {"password": password}}]}
    extra, inventory = (config, {}) if as_extra_variable else ({}, config)
    output = launch(tmp_path, 1, "holdfast.raft.configure", f"-e{json.dumps(extra)}", **inventory).communicate()[0]
    assert ("has generated" in output, "TASK [Apply holdfast_config]" in output) == (refused, not refused), output


@pytest.mark.parametrize(("variable", "refused"), [("holdfast_environment", True), ("holdfast_config", False)])
def test_only_the_secrets_that_a_playbook_applies_count(tmp_path: pathlib.Path, variable: str, refused: bool) -> None:
    generated = {variable: {"SECRET": f"{{{{ lookup('password', '{tmp_path}/password') }}}}"}}
    output = launch(tmp_path, 1, "holdfast.raft.recover_quorum", **generated).communicate()[0]
    assert ("has generated" if refused else "set holdfast_confirm") in output, output


def test_the_lock_file_is_not_taken_for_a_generated_secret(tmp_path: pathlib.Path) -> None:
    output = launch(tmp_path, 1, "holdfast.raft.configure", holdfast_home="", holdfast_config=[]).communicate()[0]
    assert "TASK [Apply holdfast_config]" in output, output
