# SPDX-License-Identifier: GPL-3.0-or-later
"""The job templates of awx/, run as AWX runs them: by ansible-runner, in a container that is thrown away afterwards."""

from __future__ import annotations

import json
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile
import typing as t

import yaml

from .packages import ROOT, Packages, done

PROJECT = ROOT / "awx"
MOUNT = "/var/lib/holdfast-controller"
IMAGE = ROOT / ".state" / "gates" / "awx-image"
SYSTEM = ("/usr", "/bin", "/lib", "/lib64", "/etc")
VAULT_PASSWORD = "the password of the Vault credential"


class Encrypted(str):
    """A value from `ansible-vault encrypt_string`. `yaml.safe_dump` writes it with its tag."""


yaml.SafeDumper.add_representer(Encrypted, lambda dumper, text: dumper.represent_scalar("!vault", str(text), "|"))


class Job(t.NamedTuple):
    """A launch of a template.

    `volume` is the directory that is mounted, if any. `credential` has the token and the CA. `number` decides the order
    of the hosts. `from_workflow` has the variables that a workflow passes on, and the run adds its artefacts to them.
    `files` has the user's own files in the repository. `has_vault_credential` gives the job VAULT_PASSWORD.
    """

    template: dict[str, t.Any]
    volume: pathlib.Path | None
    credential: tuple[str, str]
    number: int = 1
    limit: str = ""
    from_workflow: dict[str, t.Any] | None = None
    files: t.Mapping[str, str] = {}
    has_vault_credential: bool = False

    @property
    def playbook(self) -> str:
        """Return the name of the collection's playbook that the template imports."""
        return str(
            re.findall(r"import_playbook: holdfast\.raft\.(\w+)", (PROJECT / self.template["playbook"]).read_text())[-1]
        )


def prepare() -> None:
    """Install the Python packages of the execution environment in IMAGE.

    This needs the network, which a scenario lacks.
    """
    done(
        [
            sys.executable,
            "-c",
            "import sys; sys.path[0] = sys.argv[1]; from tools.release import checks; checks.job_image()",
            str(ROOT),
        ]
    )


def templates() -> dict[str, dict[str, t.Any]]:
    """Return the job templates by the last part of their names."""
    found = yaml.safe_load((PROJECT / "job_templates.yml").read_text())["controller_templates"]
    return {template["name"].removeprefix("holdfast - "): template for template in found}


def workflow(name: str) -> tuple[dict[str, t.Any], list[str]]:
    """Return a workflow by the last part of its name, and the names of its jobs in their order."""
    workflows = yaml.safe_load((PROJECT / "workflows.yml").read_text())["controller_workflows"]
    (template,) = [entry for entry in workflows if entry["name"] == f"holdfast - {name}"]
    nodes = {node["identifier"]: node for node in template["workflow_nodes"]}
    job_names = []
    node = template["workflow_nodes"][0]
    while node:
        if node["unified_job_template"]["type"] == "job_template":
            job_names.append(node["unified_job_template"]["name"].removeprefix("holdfast - "))
        node = nodes[node["related"]["success_nodes"][0]["identifier"]] if "related" in node else None
    return template, job_names


def encrypt(text: str) -> Encrypted:
    """Encrypt a single value with VAULT_PASSWORD."""
    with tempfile.NamedTemporaryFile("w") as password_file:
        print(VAULT_PASSWORD, file=password_file, flush=True)
        encrypted = subprocess.run(
            [IMAGE / "bin" / "ansible-vault", "encrypt_string", "--vault-password-file", password_file.name],
            env={"HOME": tempfile.gettempdir(), "LC_ALL": "C.UTF-8"},
            input=text,
            capture_output=True,
            text=True,
            check=True,
        )
    return Encrypted(yaml.load(encrypted.stdout, yaml.BaseLoader))


def inventory_script(inventory: str, number: int) -> str:
    """Return the script that prints an inventory as AWX has imported it, with the hosts in a new order."""
    listed = subprocess.run(
        [IMAGE / "bin" / "ansible-inventory", "-i", inventory, "--list", "--export"],
        env={"HOME": tempfile.gettempdir(), "LC_ALL": "C.UTF-8", "ANSIBLE_INVENTORY_UNPARSED_FAILED": "true"},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    )
    groups = json.loads(listed.stdout)
    for group in groups.values():
        random.Random(number).shuffle(group.get("hosts", []))
    return f"#!/bin/sh\ncat <<'END'\n{json.dumps(groups)}\nEND\n"


def command_line(job: Job) -> str:
    """Return the options of ansible-playbook. Raise ValueError for a limit that AWX would ignore."""
    options = ["-u", "root"]
    if job.template["diff_mode"]:
        options.append("--diff")
    if job.template["job_type"] == "check":
        options.append("--check")
    if job.has_vault_credential:
        options.append("--ask-vault-pass")
    if job.limit:
        if not job.template["ask_limit_on_launch"]:
            raise ValueError(f"{job.template['name']} takes no limit")
        options += ["--limit", job.limit]
    return " ".join(options)


def extra_variables(template: dict[str, t.Any], answers: dict[str, t.Any]) -> dict[str, t.Any]:
    """Return the template's variables, the survey's defaults and the answers.

    Raise ValueError if AWX would not take the answers.
    """
    files = re.findall(r"surveys/\w+\.json", str(template.get("survey_spec")))
    questions = {
        question["variable"]: question
        for file in files
        for question in json.loads((PROJECT / file).read_text())["spec"]
    }
    defaults = {
        name: question["default"] for name, question in questions.items() if question.get("default") is not None
    }
    required = {name for name, question in questions.items() if question["required"] and not defaults.get(name)}
    if not required <= set(answers) <= set(questions):
        raise ValueError(f"{template['name']} asks for {sorted(questions)} and requires {sorted(required)}")
    return {**template.get("extra_vars", {}), **defaults, **answers}


def run(
    job: Job, answers: dict[str, t.Any], inventory: str, key: pathlib.Path, packages: Packages, verbosity: int
) -> tuple[int, str, str]:
    """Run a job in a sandbox with an empty root.

    Return its exit status, its output, and the events that AWX would store.
    """
    with tempfile.TemporaryDirectory(dir=key.parent) as name:
        private, (token, ca) = pathlib.Path(name), job.credential
        shutil.copytree(PROJECT, private / "project")
        variables = extra_variables(job.template, answers) if job.from_workflow is None else dict(job.from_workflow)
        variables.update(awx_job_id=job.number, awx_job_template_name=job.template["name"])
        files = {
            "inventory/hosts": inventory_script(inventory, job.number),
            "env/extravars": "".join(
                f"{name}: {'!unsafe ' * isinstance(one, str)}{json.dumps(one)}\n" for name, one in variables.items()
            ),
            "env/cmdline": command_line(job),
            "env/passwords": json.dumps({r"Vault password:\s*?$": VAULT_PASSWORD}),
            "env/ca.pem": ca,
            **{f"project/{path}": text for path, text in job.files.items()},
        }
        for path, text in files.items():
            (private / path).parent.mkdir(exist_ok=True)
            (private / path).write_text(text)
        (private / "inventory/hosts").chmod(0o700)
        image = IMAGE.resolve()
        visible = [
            *SYSTEM,
            image,
            (image / "bin" / "python").resolve().parents[1],
            packages.collections,
            *packages.archives.values(),
            key,
        ]
        command = [
            "bwrap",
            "--unshare-pid",
            "--die-with-parent",
            "--dev",
            "/dev",
            "--proc",
            "/proc",
            "--dir",
            "/tmp",
            "--dir",
            "/root",
        ]
        command += [word for path in dict.fromkeys(map(str, visible)) for word in ("--ro-bind-try", path, path)]
        command += [
            "--bind",
            name,
            "/runner",
            *(["--bind", str(job.volume), MOUNT] if job.volume else []),
            "--chdir",
            "/runner",
        ]
        environment = {
            "PATH": f"{image}/bin:/usr/bin:/bin",
            "HOME": "/root",
            "LC_ALL": "C.UTF-8",
            "AWX_PRIVATE_DATA_DIR": "/runner",
            "JOB_ID": "1",
            "ANSIBLE_COLLECTIONS_PATH": str(packages.collections),
            "ANSIBLE_PIPELINING": "true",
            "ANSIBLE_NOCOLOR": "1",
            "ANSIBLE_VERBOSITY": str(verbosity),
            "VAULT_TOKEN": token,
            "VAULT_CACERT": "/runner/env/ca.pem" if ca else "",
        }
        command += ["ansible-runner", "run", "/runner", "-p", job.template["playbook"], "-i", "job"]
        ended = subprocess.run(
            command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )
        texts = [path.read_text() for path in private.glob("artifacts/job/job_events/*")]
        # AWX shows the events. The runner's own output may have only the last line of a warning.
        events = sorted(map(json.loads, texts), key=lambda event: event.get("counter", 0))
        if job.from_workflow is not None and events:
            job.from_workflow.update(events[-1].get("event_data", {}).get("artifact_data", {}))
        output = "\n".join(event.get("stdout", "") for event in events) or ended.stdout
        return ended.returncode, output + ended.stderr, "".join(texts)
