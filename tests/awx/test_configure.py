# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of awx/configure.yml with the real awx.awx modules and a fake AWX. `make gates` installs the modules from the `ansible` package."""

from __future__ import annotations

import os
import pathlib
import re
import subprocess
import sys

import pytest
from stand_in import StandIn

ROOT = pathlib.Path(__file__).resolve().parents[2]
PLACE = os.environ.get("HOLDFAST_AWX_COLLECTIONS", "")


def configure(awx: StandIn, home: pathlib.Path, *more: str) -> list[str]:
    """Run the playbook and return the changes that it reports."""
    program = pathlib.Path(sys.executable).parent / "ansible-playbook"
    given = [
        "holdfast_awx_repository=https://git.example/holdfast.git",
        '{"holdfast_awx_notify": ["mail"]}',
        *more,
    ]
    environment = {
        **os.environ,
        "ANSIBLE_COLLECTIONS_PATH": PLACE,
        "ANSIBLE_HOME": str(home),
        "ANSIBLE_NOCOLOR": "1",
        "CONTROLLER_HOST": awx.url,
        "CONTROLLER_OAUTH_TOKEN": "token",
    }
    command = [str(program), "-i", "localhost,", str(ROOT / "awx" / "configure.yml"), *(f"-e{value}" for value in given)]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "planted" not in done.stdout
    return re.findall(r"(?m)^changed: .*", done.stdout)


@pytest.mark.skipif(not PLACE, reason="HOLDFAST_AWX_COLLECTIONS names no directory with awx.awx")
def test_one_run_creates_all_objects(tmp_path: pathlib.Path) -> None:
    awx = StandIn()
    awx.add("organizations", name="Default")
    awx.add("credentials", name="holdfast hosts")
    mail = awx.add("notification_templates", name="mail")["id"]
    (tmp_path / "ca.pem").write_text("the CA")
    cluster = (f"holdfast_awx_ca={tmp_path}/ca.pem", "holdfast_awx_token=s.planted")
    assert configure(awx, tmp_path, *cluster)
    assert awx.named("credentials")["holdfast cluster"]["inputs"] == {"token": "s.planted", "ca": "the CA"}
    templates = awx.named("job_templates")
    assert "holdfast - rolling restart" in templates
    build = templates["holdfast - build"]
    credentials = {item["id"]: item["name"] for item in awx.items["credentials"].values()}
    assert {credentials[number] for number in awx.associated(build, "credentials")} == {"holdfast hosts", "holdfast cluster"}
    assert awx.related[build["related"]["survey_spec"]]["spec"][0]["variable"] == "holdfast_secret_shares"
    assert awx.associated(build, "notification_templates_error") == [mail]
    workflow, recovery, migration = awx.named("workflow_job_templates").values()
    assert awx.related[recovery["related"]["survey_spec"]]["spec"][0]["variable"] == "holdfast_remove"
    assert awx.related[migration["related"]["survey_spec"]]["spec"][0]["variable"] == "holdfast_migrate_from"
    assert awx.associated(workflow, "notification_templates_approvals") == [mail]
    nodes = awx.named("workflow_job_template_nodes")
    assert awx.associated(nodes["snapshot"], "success_nodes") == [nodes["drill"]["id"]]
    assert awx.associated(nodes["drill"], "success_nodes") == [nodes["approval"]["id"]]
    assert awx.associated(nodes["approval"], "success_nodes") == [nodes["upgrade"]["id"]]
    assert awx.associated(nodes["decision"], "success_nodes") == [nodes["recovery"]["id"]]
    assert awx.associated(nodes["consent"], "success_nodes") == [nodes["migration"]["id"]]
    assert set(awx.named("schedules")) == {
        "holdfast - a snapshot every night",
        "holdfast - a drill every night",
        "holdfast - status every week",
    }
    (injected,) = awx.named("credential_types").values()
    assert injected["injectors"]["env"]["VAULT_TOKEN"] == "{{ token }}"
    assert configure(awx, tmp_path) == [], "a second run changes nothing"
    with pytest.raises(AssertionError, match="together, or neither; nothing was changed"):
        configure(awx, tmp_path, "holdfast_awx_token=s.planted-2")
    assert len(configure(awx, tmp_path, cluster[0], "holdfast_awx_token=s.planted-2")) == 1
    assert awx.named("credentials")["holdfast cluster"]["inputs"] == {"token": "s.planted-2", "ca": "the CA"}


@pytest.mark.skipif(not PLACE, reason="HOLDFAST_AWX_COLLECTIONS names no directory with awx.awx")
def test_configures_another_organization_before_the_cluster_exists(tmp_path: pathlib.Path) -> None:
    awx = StandIn()
    awx.add("notification_templates", name="mail")
    for organization in ("Default", "Payments"):
        awx.add("organizations", name=organization)
    for name in ("holdfast hosts", "holdfast Payments hosts", "second hosts"):
        awx.add("credentials", name=name)
    for more in ((), ("holdfast_awx_organization=Payments",), ("holdfast_awx_name=second",)):
        assert configure(awx, tmp_path, *more)
    assert {"holdfast", "holdfast Payments", "second"} == set(awx.named("inventories"))
    credentials = {item["id"]: item["name"] for item in awx.items["credentials"].values()}
    build = awx.named("job_templates")["holdfast Payments - build"]
    assert {credentials[number] for number in awx.associated(build, "credentials")} == {
        "holdfast Payments hosts",
        "holdfast Payments cluster",
    }
    assert "second - status every week" in awx.named("schedules")
