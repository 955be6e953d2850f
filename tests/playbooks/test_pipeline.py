# SPDX-License-Identifier: GPL-3.0-or-later
"""The jobs of the page "Run it from CI", each in a fresh clone, with a JWT login and without a root token."""

from __future__ import annotations

import http.server
import json
import os
import pathlib
import pwd
import shutil
import subprocess
import threading
import time

import jwt
import pytest
import requests
import yaml
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from framework import ROOT
from framework.archives import faulty_archive
from framework.manual import blocks, production
from framework.products import LIVE_GATE
from framework.single_server import HOLDFAST
from framework.waiting import until
from holdfast import __version__

PASSWORD = "the password of the keys"
MAIN = {"project_id": "22", "ref_type": "branch", "ref": "main", "ref_protected": "true", "pipeline_source": "push"}
FORK = {**MAIN, "pipeline_source": "merge_request_event"}
BRANCH = {**FORK, "ref": "feature", "ref_protected": "false"}
HOSTS = "inventory/hosts.yml"
CONFIGURATION = "inventory/group_vars/all.yml"


def commands_of(service, job):
    """Return a job's commands, and those that run even after a failure. The installation is left out."""
    jobs = yaml.safe_load(blocks("ci", "yaml", service)[0])
    if service == "GitLab":
        return "\n".join(jobs[job]["script"]), "\n".join(jobs[job].get("after_script", ()))
    steps = [step for step in jobs["jobs"][job]["steps"] if "run" in step and step.get("name") != "Install"]
    always = [step["run"] for step in steps if step.get("if") == "always()"]
    return "\n".join(step["run"] for step in steps if "if" not in step), "\n".join(always)


class Team:
    """A repository with the example, a cluster on loopback addresses, and the CI service's issuer of JWTs."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.place = cluster.state
        self.work = self.place / "work"
        self.key = ec.generate_private_key(ec.SECP256R1())
        self.issued = ""
        self.issuer = http.server.HTTPServer(("127.0.0.1", 0), self._handler())
        self.clones = 0
        self.password = self.place / "password"
        self.password.write_text(PASSWORD)

    def _handler(self):
        team = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                is_right = self.headers["Authorization"] == "Bearer request" and "audience=production" in self.path
                self.send_response(200 if is_right else 403)
                self.end_headers()
                self.wfile.write(json.dumps({"value": team.issued}).encode())

        return Handler

    def shell(self, commands, directory, **variables):
        environment = {
            **self.cluster.environment,
            "ANSIBLE_CONFIG": "ansible.cfg",
            "ANSIBLE_COLLECTIONS_PATH": str(ROOT / "build"),
            "HOME": str(self.place),
            "PATH": f"{self.cluster.programs}{os.pathsep}{os.environ['PATH']}",
            **variables,
        }
        environment.pop("ANSIBLE_STDOUT_CALLBACK", None)
        return subprocess.run(
            ["bash", "-ec", commands],
            cwd=directory,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
        )

    def by_hand(self, commands):
        author = "git config --global user.name Ann; git config --global user.email ann@example.invalid"
        done = self.shell(f"{author}\n{commands}", self.work, ANSIBLE_VAULT_PASSWORD_FILE=str(self.password))
        assert done.returncode == 0, done.stdout
        return done.stdout

    def prepare(self):
        """Copy the example, and let it describe the test's hosts and issuer."""
        shutil.copytree(ROOT / "examples" / "pipeline", self.work)
        inventory = yaml.safe_load(self.cluster.inventory.read_text())
        inventory["all"]["vars"]["holdfast_node_archive_cache"] = str(ROOT / ".state" / "cache")
        inventory["all"]["vars"].update(yaml.safe_load((self.place / "group_vars" / "all.yml").read_text()))
        inventory["web"] = {"hosts": {"web1.example": {"ansible_become": False}}}
        (self.work / HOSTS).write_text(yaml.safe_dump(inventory))
        public_key = self.key.public_key().public_bytes(
            serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo
        )
        issuer = {"jwt_validation_pubkeys": [public_key.decode().strip()]}
        self.edit(CONFIGURATION, lambda values: values.update(ci_issuer=issuer))
        own = {"directory": str(self.place / "web"), "owner": pwd.getpwuid(os.getuid()).pw_name}
        self.edit("applications.yml", lambda plays: plays[0]["vars"].update(own, reload_command="true"))
        self.by_hand(f"git config --global url.{self.place}/origin.insteadOf ssh://git@127.0.0.1:1/acme/secrets.git")
        self.by_hand("git init -qb main . && git init -qb main --bare ../origin && git remote add origin ../origin")

    def edit(self, name, change):
        content = yaml.safe_load((self.work / name).read_text())
        change(content)
        (self.work / name).write_text(yaml.safe_dump(content, sort_keys=False))

    def merge(self):
        self.by_hand("git commit -qam Change && git pull -q --rebase origin main && git push -q origin main")

    def job(self, service, name, claims, fails=False, **of_runner):
        """Run a job in a new clone, and return its output. Only `apply` gets the secrets."""
        self.clones += 1
        self.clone = self.place / f"runner{self.clones}"
        temporary = self.place / f"temporary{self.clones}"
        temporary.mkdir()
        subprocess.run(["git", "clone", "-q", self.place / "origin", self.clone], check=True)
        self.issued = self.jwt(claims)
        variables = {"CI": "true", **of_runner}
        if service == "GitLab":
            (temporary / "key").touch()
            variables["ID_TOKEN"] = self.issued
            variables.update(CI_SERVER_SHELL_SSH_HOST="127.0.0.1", CI_SERVER_SHELL_SSH_PORT="1")
            variables["CI_PROJECT_PATH"] = "acme/secrets"
            secrets = dict.fromkeys(("SSH_KEY", "DEPLOY_KEY"), str(temporary / "key"))
            secrets["ANSIBLE_VAULT_PASSWORD_FILE"] = str(self.password)
        else:
            variables["ACTIONS_ID_TOKEN_REQUEST_URL"] = f"http://127.0.0.1:{self.issuer.server_port}/?api-version=2"
            variables["ACTIONS_ID_TOKEN_REQUEST_TOKEN"] = "request"
            secrets = {"SSH_KEY": "unused", "VAULT_PASSWORD": PASSWORD, "RUNNER_TEMP": str(temporary)}
        if name == "apply":
            variables.update(secrets)
        else:  # A task that runs a module on a host would fail.
            (self.clone / "inventory" / "group_vars" / "holdfast.yml").write_text("ansible_python_interpreter: /none")
        commands, always = commands_of(service, name)
        done = self.shell(commands, self.clone, **variables)
        ending = self.shell(always, self.clone, **variables)
        assert bool(done.returncode) == fails, done.stdout
        assert ending.returncode == 0, ending.stdout
        assert fails or "WARNING" not in done.stdout, done.stdout
        assert "back up" not in done.stdout
        return done.stdout

    def jwt(self, claims):
        now = int(time.time())
        return jwt.encode(
            {**claims, "sub": "job", "aud": "production", "iat": now, "exp": now + 600}, jwt.Key.load(self.key, "ES256")
        )

    def token(self):
        return self.post("auth/ci/login", role="apply", jwt=self.jwt(MAIN))["auth"]["client_token"]

    def result(self, name):
        return json.loads((self.clone / "results" / f"{name}.json").read_text())

    @property
    def url(self):
        return self.cluster.url("n2")

    def post(self, path, token="", **body):
        ca = str(self.work / "clusters" / "production" / "pki" / "ca.pem")
        headers = {"X-Vault-Token": token} if token else {}
        response = requests.post(f"{self.url}/v1/{path}", json=body, headers=headers, verify=ca, timeout=30)
        assert response.ok, response.text
        return response.json() if response.content else {}

    def credentials(self):
        """Return the application's secret ID and certificate, after a login with the first."""
        role_id, secret_id, pem = [
            (self.place / "web" / name).read_text().strip() for name in ("role-id", "secret-id", "tls.pem")
        ]
        assert "web" in self.post("auth/approle/login", role_id=role_id, secret_id=secret_id)["auth"]["policies"]
        return secret_id, x509.load_pem_x509_certificate(pem.encode()).serial_number


@pytest.fixture(params=[pytest.param(HOLDFAST, marks=pytest.mark.gate, id="holdfast"), *LIVE_GATE])
def team(request, archive, tmp_path: pathlib.Path):
    with production(request.param, archive, tmp_path) as cluster:
        team = Team(cluster)
        threading.Thread(target=team.issuer.serve_forever, daemon=True).start()
        yield team
        team.issuer.shutdown()
        team.issuer.server_close()


def replace_first_server(inventory):
    groups = inventory["all"]["children"]
    groups["holdfast"]["hosts"]["vault4"] = {"node_number": 3}
    groups["holdfast_retired"] = {"hosts": {"vault1": groups["holdfast"]["hosts"].pop("vault1")}}


def change_entries(values):
    entries = {entry["path"]: entry for entry in values["holdfast_config"]}
    entries["auth/approle/role/web"]["data"]["token_ttl"] = "2h"
    entries["sys/mounts/apps"].pop("data")
    entries["sys/mounts/apps"].update(state="absent", delete_data=True)


def test_a_team_runs_its_cluster_from_pull_requests(team):
    team.prepare()
    team.by_hand(blocks("ci", "console", "Prepare the repository")[1] + "git push -q origin main")
    root_token = json.loads(team.by_hand("ansible-vault view clusters/production/secrets/init.json"))["root_token"]
    team.post("auth/token/revoke-self", root_token)
    team.job("GitHub", "nightly", MAIN)
    for claims in (BRANCH, FORK):
        for name in ("apply", "nightly"):
            assert "auth/ci/login has failed" in team.job("GitLab", name, claims, fails=True)

    team.edit(CONFIGURATION, lambda values: values.update(holdfast_node_hcl='storage "file" {}'))
    team.merge()
    team.job("GitLab", "check", BRANCH, fails=True)
    assert "holdfast_node_hcl" in team.result("preview")["errors"][0]["message"]
    team.edit(CONFIGURATION, lambda values: values.pop("holdfast_node_hcl"))

    team.edit(CONFIGURATION, change_entries)
    team.edit(HOSTS, replace_first_server)
    team.merge()
    assert "7200" in team.job("GitHub", "check", BRANCH).replace("2h", "7200")
    assert "could not apply" in team.job("GitLab", "check", BRANCH)
    assert team.result("preview")["changes"] == ["would join: vault4", "would leave: vault1"]
    result = team.result("check")
    assert (result["changed"], result["failed"], result["check_mode"]) == (True, False, True)
    assert (result["written"], result["deleted"]) == (["auth/approle/role/web"], ["sys/mounts/apps"])

    assert "problem" not in team.by_hand(f"VAULT_TOKEN={team.token()} ansible-playbook apply.yml --check")
    assert "to be committed: clusters/production/cluster.json" in team.job("GitLab", "apply", MAIN)
    result = team.result("apply")
    assert result["playbooks"] == ["build", "shrink"]
    assert any(file.endswith("pki/vault4.key") for file in result["files"])
    assert "joined vault4" in result["changes"]
    assert (result["findings"], result["failed"]) == ([], False)
    assert sorted(result["results"]["members"]) == ["vault2", "vault3", "vault4"]
    first = team.credentials()

    assert "changed:" not in team.job("GitHub", "apply", MAIN), "the next runner has the new server's certificate"
    assert team.shell("git log -1 --format=%an HEAD~", team.clone).stdout == "Ann\n", "it has nothing to commit"
    assert team.credentials() == first

    team.by_hand("git pull -q origin main")
    emergency = blocks("ci", "console", "Work with it")[0].strip()
    snapshot = f"-e holdfast_snapshot_file={team.place}/before.snap"
    team.by_hand(f"{emergency.replace('raft.status', 'raft.snapshot')} {snapshot}")
    team.post("auth/approle/role/by-hand", team.token(), token_policies=["emergency"])
    team.job("GitLab", "nightly", MAIN, fails=True)
    assert team.result("status")["findings"] == []
    assert [item["path"] for item in team.result("drift")["drift"]] == ["auth/approle/role/by-hand"]

    team.by_hand(f"{emergency.replace('raft.status', 'raft.restore')} {snapshot}")
    team.by_hand("git add clusters && git commit -qm Restore --allow-empty && git push -q origin main")
    team.job("GitLab", "nightly", MAIN)
    assert team.result("drift")["drift"] == []
    team.job("GitLab", "apply", MAIN)
    assert team.credentials() == first

    applications = f"VAULT_TOKEN={team.token()} ansible-playbook applications.yml"
    (team.place / "web" / "secret-id").write_text("expired\n")
    team.by_hand(applications)
    second = team.credentials()
    assert (second[0] != first[0], second[1]) == (True, first[1])
    team.by_hand(f"{applications} -e days_left=31")
    assert not set(team.credentials()) & set(second)

    # The first server that the login tries is dead.
    team.cluster.stop("vault2")
    until(lambda: team.shell("python ci/servers.py", team.work).returncode == 0)
    team.job("GitLab", "check", BRANCH)
    assert team.result("preview")["changes"] == []


@pytest.mark.gate
def test_a_job_upgrades_with_a_snapshot_that_outlasts_it(archive, tmp_path):
    newer = faulty_archive(tmp_path / "sources", f'"{__version__}"', '"9.0.0"')
    with production(HOLDFAST, archive, tmp_path) as cluster:
        team = Team(cluster)
        team.issuer.server_close()  # GitLab's jobs do not ask it.
        team.prepare()
        team.by_hand(blocks("ci", "console", "Prepare the repository")[1] + "git push -q origin main")
        team.edit(CONFIGURATION, lambda values: values.update(holdfast_node_archive=newer))
        team.merge()
        team.job("GitLab", "check", BRANCH)
        assert team.result("preview")["changes"] == [f"version: {__version__} -> 9.0.0"]
        team.job("GitLab", "apply", MAIN, SNAPSHOT_DIR=str(tmp_path / "mounted"))
        assert len(list((tmp_path / "mounted").glob("*.snap"))) == 1
        assert not list(team.clone.rglob("*.snap"))
        ca = str(team.work / "clusters/production/pki/ca.pem")
        assert "9.0.0" in requests.get(f"{team.url}/v1/sys/seal-status", verify=ca, timeout=30).json()["version"]
