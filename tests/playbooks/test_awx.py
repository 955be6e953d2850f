# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the jobs in awx/, run with ansible-runner and the execution environment's versions.

As in AWX, survey answers are unsafe strings, the inventory is a script, there is no terminal and every event is stored.
The tests also check that API tasks run as the controller's user in plays with `become: true`.
"""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import stat
import subprocess
import sys
import typing as t

import pytest
import yaml
from framework import ROOT
from hosts import jobs as host_jobs
from hosts.packages import Packages

from tools.checkout import collections_path
from tools.local_cluster import LocalCluster
from tools.release import checks

IMAGE = ROOT / "awx" / "execution-environment.yml"
SURVEYS = ROOT / "awx" / "surveys"
TYPES = {"text", "textarea", "password", "multiplechoice", "multiselect", "integer", "float"}
LONG_TASK = """
import time
from ansible.plugins.action import ActionBase
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions import progress

class ActionModule(ActionBase):
    def run(self, tmp=None, task_vars=None):
        progress.INTERVAL_S = 0.1
        with progress.showing(lambda: "working"):
            time.sleep(1)
        return {}
"""


class Job(t.NamedTuple):
    """The record that AWX stores for a job."""

    status: str
    events: list[dict[str, t.Any]]
    artifacts: dict[str, t.Any]

    @property
    def text(self) -> str:
        """Return all events as AWX stores them."""
        return json.dumps(self.events)

    @property
    def stats(self) -> dict[str, t.Any]:
        return next(e["event_data"] for e in reversed(self.events) if e["event"] == "playbook_on_stats")

    @property
    def changed(self) -> int:
        return sum(self.stats["changed"].values())


class Awx:
    """A private data directory like that of an AWX job, for the servers of `cluster`."""

    def __init__(self, cluster: LocalCluster) -> None:
        self.cluster = cluster
        self.programs = checks.job_image()
        self.kept = cluster.state / "kept-by-the-program"
        self.keeper = cluster.state / "keeper"
        self.keeper.write_text(
            f'#!/bin/sh\nKEPT="{self.kept}"\n'
            'case "$1" in store) umask 077; cat > "$KEPT";; read) cat "$KEPT" 2>/dev/null; true;; esac\n'
        )
        self.keeper.chmod(0o700)

    def run(
        self,
        name: str,
        answers: dict[str, t.Any],
        nodes: int = 3,
        options: str = "",
        project: pathlib.Path | None = None,
    ) -> Job:
        private = self.cluster.state / "jobs" / f"{name}-{len(list((self.cluster.state).glob('jobs/*')))}"
        for directory in ("inventory", "env"):
            (private / directory).mkdir(parents=True)
        shutil.copytree(project or ROOT / "awx", private / "project")
        self._inventory(private / "inventory" / "hosts", nodes)
        (private / "env" / "extravars").write_text(self._extra_vars(answers))
        (private / "env" / "cmdline").write_text(f"-u root {options}")
        (private / "env" / "settings").write_text(
            json.dumps({"idle_timeout": 600, "job_timeout": 1200, "fact_cache_type": ""})
        )
        environment = {
            **self.cluster.environment,
            "PATH": f"{self.programs}{os.pathsep}{os.environ['PATH']}",
            "ANSIBLE_HOST_KEY_CHECKING": "False",
            "ANSIBLE_FORCE_COLOR": "True",
            "ANSIBLE_INVENTORY_UNPARSED_FAILED": "True",
            "ANSIBLE_COLLECTIONS_PATH": str(collections_path()),
            "AWX_PRIVATE_DATA_DIR": str(private),
            "JOB_ID": "1",
        }
        command = [
            str(self.programs / "ansible-runner"),
            "run",
            str(private),
            "-p",
            f"{name}.yml",
            "-i",
            "job",
            "--quiet",
        ]
        subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, check=False)
        kept = private / "artifacts" / "job"
        files = sorted(kept.glob("job_events/*.json"), key=lambda path: int(path.name.partition("-")[0]))
        events = [json.loads(path.read_text()) for path in files]
        artifacts = next(
            (e["event_data"].get("artifact_data", {}) for e in reversed(events) if e["event"] == "playbook_on_stats"),
            {},
        )
        return Job((kept / "status").read_text(), events, artifacts)

    def _inventory(self, path: pathlib.Path, nodes: int) -> None:
        """Write the inventory as an executable script, as AWX does."""
        source = yaml.safe_load((ROOT / "inventories" / ("local.yml" if nodes == 3 else "local-grow.yml")).read_text())[
            "all"
        ]
        hosts = source["children"]["holdfast"]["hosts"]
        variables = {
            **source["vars"],
            "holdfast_shares_command": [str(self.keeper)],
            "holdfast_allow_ephemeral": True,
            "holdfast_node_python": sys.executable,  # The archive was built for this interpreter.
        }
        listing = {
            "all": {"hosts": list(hosts), "vars": variables, "children": ["holdfast"]},
            "holdfast": {"hosts": list(hosts)},
            "_meta": {
                "hostvars": {
                    h: {**v, "remote_tower_enabled": "true", "remote_tower_id": n}
                    for n, (h, v) in enumerate(hosts.items())
                }
            },
        }
        path.write_text(f"#!/bin/sh\ncat <<'EOF'\n{json.dumps(listing)}\nEOF\n")
        path.chmod(0o700)

    def _extra_vars(self, answers: dict[str, t.Any]) -> str:
        """Format the answers as extra variables. Mark every string as unsafe, so that none is treated as a template."""
        lines = [
            f"{key}: {f'!unsafe {json.dumps(value)}' if isinstance(value, str) else json.dumps(value)}"
            for key, value in answers.items()
        ]
        lines += ["awx_job_id: 1", "tower_job_id: 1", 'awx_user_name: !unsafe "admin"']
        return "\n".join(lines) + "\n"

    def secrets(self) -> list[str]:
        kept = json.loads(self.kept.read_text())
        return [kept["root_token"], *kept["keys"], *kept["keys_base64"]]


def answers(survey: str, **given: t.Any) -> dict[str, t.Any]:
    """Merge the given answers with the survey's defaults."""
    spec = json.loads((SURVEYS / f"{survey}.json").read_text())["spec"]
    assert set(given) <= {question["variable"] for question in spec}
    return {**{question["variable"]: question["default"] for question in spec if "default" in question}, **given}


@pytest.fixture(scope="module")
def awx(cluster: LocalCluster) -> Awx:
    return Awx(cluster)


def good(awx: Awx, job: Job) -> Job:
    """Assert that the job succeeded without prompting and that no event contains a secret. Return the job."""
    failures = [
        e.get("stdout", "") for e in job.events if e["event"] in ("runner_on_failed", "runner_on_unreachable", "error")
    ]
    assert job.status == "successful", failures
    assert failures == []
    assert not any(e["event"] == "playbook_on_vars_prompt" for e in job.events)
    if awx.kept.exists():
        for secret in awx.secrets():
            assert secret not in job.text
    return job


@pytest.fixture(scope="module")
def built(awx: Awx) -> Awx:
    """Provide a built cluster, even if the test of the build job has not run."""
    if not awx.kept.exists():
        good(awx, awx.run("build", answers("build", holdfast_secret_shares=3, holdfast_secret_threshold=2)))
    return awx


@pytest.mark.gate
def test_the_build_job_creates_a_cluster(awx: Awx) -> None:
    assert (
        good(
            awx,
            awx.run(
                "build",
                answers("build", holdfast_secret_shares=3, holdfast_secret_threshold=2),
                options="--check --diff",
            ),
        ).changed
        > 0
    )
    assert not awx.kept.exists()
    job = good(
        awx, awx.run("build", answers("build", holdfast_secret_shares=3, holdfast_secret_threshold=2), options="--diff")
    )
    assert job.changed > 0
    assert sorted(job.artifacts["holdfast_result_members"]) == ["n1", "n2", "n3"]
    assert stat.S_IMODE(awx.kept.stat().st_mode) == 0o600
    assert len(json.loads(awx.kept.read_text())["keys"]) == 3
    assert good(awx, awx.run("build", answers("build"), options="--diff")).changed == 0
    assert good(awx, awx.run("build", answers("build"), options="--check --diff -l n2")).changed == 0


@pytest.mark.gate
def test_snapshot_grow_shrink_restore(built: Awx) -> None:
    path = str(built.cluster.state / "job.snap")
    saved = good(built, built.run("snapshot", answers("snapshot", holdfast_snapshot_file=path)))
    assert saved.artifacts == {"holdfast_result_snapshot": path}
    grown = good(built, built.run("grow", answers("grow"), nodes=5))
    assert len(grown.artifacts["holdfast_result_members"]) == 5
    leader = next(
        name
        for name in (f"n{n}" for n in range(1, 6))
        if built.cluster.url(name) == grown.artifacts["holdfast_result_leader"]
    )
    other = "n5" if leader != "n5" else "n4"
    shrunk = answers("shrink", holdfast_remove=f"{leader}, {other}")
    assert good(built, built.run("shrink", shrunk, nodes=5, options="--check --diff")).changed > 0
    job = good(built, built.run("shrink", shrunk, nodes=5, options="--diff"))
    assert set(job.artifacts["holdfast_result_members"]) == {"n1", "n2", "n3", "n4", "n5"} - {leader, other}
    restore = answers("restore", holdfast_snapshot_file=path, holdfast_confirm="local")
    assert good(built, built.run("restore", {**restore, "holdfast_remove": f"{leader},{other}"}, nodes=5)).changed > 0
    assert good(built, built.run("status", {"holdfast_remove": f"{leader},{other}"}, nodes=5)).changed == 0


@pytest.mark.gate
def test_a_survey_answer_is_never_templated(built: Awx) -> None:
    job = built.run(
        "restore", answers("restore", holdfast_snapshot_file="/no/{{ 7 * 7 }}.snap", holdfast_confirm="local")
    )
    assert job.status == "failed"
    assert "/no/{{ 7 * 7 }}.snap" in job.text
    assert "/no/49.snap" not in job.text
    wrong = built.run("restore", answers("restore", holdfast_snapshot_file="/no/a.snap", holdfast_confirm="other"))
    assert wrong.status == "failed"
    assert "nothing was restored" in wrong.text


@pytest.mark.gate
def test_become_at_play_level_never_reaches_the_api_tasks(built: Awx, tmp_path: pathlib.Path) -> None:
    """Every play gets `become: true`, with a fake sudo that only records its calls."""
    project = tmp_path / "project"
    shutil.copytree(ROOT / "playbooks", project)
    for playbook in project.glob("*.yml"):
        text = playbook.read_text()
        playbook.write_text(text.replace("  gather_facts: false\n", "  gather_facts: false\n  become: true\n"))
        assert "become: true" in playbook.read_text() or "hosts:" not in text or "import_playbook" in text
    called, sudo = tmp_path / "called", tmp_path / "sudo"
    sudo.write_text(f'#!/bin/sh\necho "$@" >> {called}\nexit 1\n')
    sudo.chmod(0o700)
    options = f"-e ansible_become_exe={sudo}"
    job = built.run("build", answers("build"), nodes=5, options=options, project=project)
    good(built, job)
    path = str(built.cluster.state / "become.snap")
    good(
        built, built.run("snapshot", answers("snapshot", holdfast_snapshot_file=path), options=options, project=project)
    )
    good(built, built.run("status", {}, options=options, project=project))
    assert not called.exists()


@pytest.mark.gate
def test_a_long_task_ends_with_the_callback_of_an_awx_node(tmp_path: pathlib.Path) -> None:
    """With podman, a job gets the callback of the node's ansible-runner, not the image's."""
    core = yaml.safe_load(IMAGE.read_text())["dependencies"]["ansible_core"]["package_pip"]
    python = checks.python_for(checks.minor(core))
    programs = checks.venv("awx-node", core, "ansible-runner==2.4.0", "requests", "cryptography", python=python)
    (tmp_path / "project/action_plugins").mkdir(parents=True)
    (tmp_path / "project/action_plugins/long_task.py").write_text(LONG_TASK)
    play = {"hosts": "localhost", "gather_facts": False, "tasks": [{"long_task": {}}]}
    (tmp_path / "project/site.yml").write_text(json.dumps([play]))
    (tmp_path / "env").mkdir()
    (tmp_path / "env/settings").write_text(json.dumps({"job_timeout": 60}))
    environment = {
        "PATH": f"{programs}{os.pathsep}{os.environ['PATH']}",
        "HOME": str(tmp_path),
        "LC_ALL": "C.UTF-8",
        "ANSIBLE_COLLECTIONS_PATH": str(collections_path()),
    }
    command = [programs / "ansible-runner", "run", tmp_path, "-p", "site.yml", "-i", "job"]
    done = subprocess.run(
        command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
    )
    assert (tmp_path / "artifacts/job/status").read_text() == "successful", done.stdout


@pytest.mark.gate
def test_the_scenarios_jobs_find_files_and_encrypted_values_as_in_awx(tmp_path: pathlib.Path) -> None:
    """The file is beside the inventory, so that both forms would work on the command line."""
    checks.job_image()
    files = {"web.hcl": "the policy"}
    variables = {
        "ansible_connection": "local",
        "password": host_jobs.encrypt("the secret"),
        "old_form": "{{ lookup('file', inventory_dir ~ '/web.hcl') }}",
        "documented_form": "{{ lookup('file', inventory_dir | holdfast.raft.repository ~ '/web.hcl') }}",
    }
    tasks = [{"debug": {"msg": "{{ documented_form }} and {{ password }}"}}, {"debug": {"msg": "{{ old_form }}"}}]
    files["site.yml"] = json.dumps([{"hosts": "all", "gather_facts": False, "tasks": tasks}])
    files["inventory.yml"] = yaml.safe_dump({"holdfast": {"hosts": {"n1": {}}, "vars": variables}})
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    shutil.copytree(ROOT / "plugins", tmp_path / "collections/ansible_collections/holdfast/raft/plugins")
    template = {**host_jobs.templates()["status"], "playbook": "site.yml"}
    job = host_jobs.Job(template, None, ("", ""), files=files, has_vault_credential=True)
    packages = Packages({}, tmp_path / "collections", {}, tmp_path)
    status, output, _events = host_jobs.run(job, {}, str(tmp_path / "inventory.yml"), tmp_path / "key", packages, 0)
    assert status != 0
    assert "the policy and the secret" in output
    assert "/runner/inventory/web.hcl" in output


def test_the_image_has_a_supported_ansible_core(tmp_path: pathlib.Path) -> None:
    """The image itself is not built, because that needs a registry."""
    has = yaml.safe_load(IMAGE.read_text())["dependencies"]
    core = checks.minor(has["ansible_core"]["package_pip"])
    assert has["python_interpreter"]["package_system"].removeprefix("python") in checks.CORES[core]
    builder = checks.venv("builder", checks.BUILDER) / "ansible-builder"
    done = subprocess.run([builder, "create", "-f", IMAGE, "-c", tmp_path], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize("path", sorted(SURVEYS.glob("*.json")), ids=lambda path: path.stem)
def test_surveys_are_valid(path: pathlib.Path) -> None:
    """Each survey follows AWX's rules, and each question sets a variable that the playbooks know."""
    survey = json.loads(path.read_text())
    known = (ROOT / "plugins" / "plugin_utils" / "_plan/inventory/variables.py").read_text()
    assert set(survey) == {"name", "description", "spec"}
    for question in survey["spec"]:
        assert question["type"] in TYPES
        assert question["variable"] in known
        assert "default" not in question, "even an empty default would override the inventory"
        assert not question["required"] or question["variable"] in (
            "holdfast_confirm",
            "holdfast_items",
            "holdfast_migrate_from",
        )
        assert question["min"] <= question["max"]
        if question["type"] == "multiplechoice":
            assert len(question["choices"].split("\n")) > 1
        if question["type"] == "text" and not question["required"]:
            assert question["min"] == 0, "an empty answer is accepted"
    assert len({question["variable"] for question in survey["spec"]}) == len(survey["spec"])


def test_every_playbook_for_operators_has_a_job() -> None:
    """Only `clean` has none, because `decommission` removes a real cluster."""
    jobs = "".join(path.read_text() for path in (ROOT / "awx").glob("*.yml"))
    assert [path.stem for path in (ROOT / "playbooks").glob("*.yml") if f"holdfast.raft.{path.stem}\n" not in jobs] == [
        "clean"
    ]


def test_every_awx_playbook_has_a_job_template() -> None:
    templates = yaml.safe_load((ROOT / "awx" / "job_templates.yml").read_text())["controller_templates"]
    assert {template["playbook"] for template in templates} == {path.name for path in (ROOT / "awx").glob("*.yml")} - {
        "configure.yml",
        "credential_types.yml",
        "execution-environment.yml",
        "inventory.example.yml",
        "job_templates.yml",
        "workflows.yml",
    }
    for template in templates:
        assert template["job_slice_count"] == 1
        assert template["allow_simultaneous"] is False
        assert os.path.exists(ROOT / "awx" / template["playbook"])
        if template["survey_enabled"]:
            name = template["survey_spec"].split("'surveys/")[1].split("'")[0]
            assert (SURVEYS / name).exists()


def test_every_template_runs_as_a_job_on_real_hosts() -> None:
    templates = yaml.safe_load((ROOT / "awx" / "job_templates.yml").read_text())["controller_templates"]
    steps = [
        step
        for path in (ROOT / "tests/hosts/scenarios").glob("*.yml")
        for step in yaml.safe_load(path.read_text())["steps"]
    ]
    jobs = {step["job"] for step in steps if "job" in step and "fails" not in step}
    jobs.update(job for step in steps if "workflow" in step for job in step["runs"])
    assert {f"holdfast - {job}" for job in jobs} == {one["name"] for one in templates}
    workflows = yaml.safe_load((ROOT / "awx" / "workflows.yml").read_text())["controller_workflows"]
    assert {f"holdfast - {step['workflow']}" for step in steps if "workflow" in step} == {
        one["name"] for one in workflows
    }
