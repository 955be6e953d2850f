# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the playbooks in a user's site.yml, with the collection installed by ansible-galaxy."""

from __future__ import annotations

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest
from framework import ROOT

from tools import checkout
from tools.local_cluster import stop
from tools.release import artefact

PLAYBOOKS = sorted(path.stem for path in (ROOT / "playbooks").glob("*.yml"))
WEB_PLAY = {"hosts": "web", "gather_facts": False, "tags": "web", "tasks": [{"debug": {"msg": "the web play ran"}}]}


class Repository:
    """A user's repository with a web host and one local server."""

    def __init__(self, directory, collections, archive):
        self.directory = directory
        self.collection = collections / "ansible_collections/holdfast/raft"
        self._variables = {"holdfast_local_dir": str(directory / "cluster"), "holdfast_node_archive": archive}
        self.write(
            "ansible.cfg",
            f"[defaults]\ninventory = inventory/hosts.yml\ncollections_path = {collections}\nnocolor = true\n",
        )
        self.set_variables()

    def write(self, name, content):
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content if isinstance(content, str) else json.dumps(content))

    def set_variables(self, **variables):
        local = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
        cluster = {"hosts": {"n1": {}}, "vars": {**self._variables, **variables}}
        self.write("inventory/hosts.yml", {"all": {"vars": local}, "web": {"hosts": {"web1": {}}}, "holdfast": cluster})

    def shell(self, command, fails=False):
        environment = {name: value for name, value in os.environ.items() if not name.startswith("ANSIBLE_")}
        environment["PATH"] = f"{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}"
        environment["ANSIBLE_HOME"] = str(self.directory / ".ansible")
        done = subprocess.run(
            ["sh", "-c", command],
            cwd=self.directory,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
        )
        output = done.stdout + done.stderr
        assert bool(done.returncode) is fails, output
        return output

    def site(self, *playbooks, options="", fails=False, **keywords):
        """Run a site.yml that imports these playbooks before a play of its own, and return the output."""
        self.write(
            "site.yml", [*({"import_playbook": f"holdfast.raft.{name}", **keywords} for name in playbooks), WEB_PLAY]
        )
        return self.shell(f"ansible-playbook site.yml {options}", fails)

    def search_collection(self, finds_files):
        """Run the command with which the upgrade instructions begin."""
        instructions = (
            (ROOT / "docs/operate/restart-and-upgrade.md").read_text().partition("## Update the collection")[2]
        )
        output = self.shell(re.search(r"```console\n(.+)\n", instructions)[1])
        assert "MANIFEST.json hash" in output
        assert bool(re.search(r"(?m)^    \S", output)) is finds_files, output
        return output


@pytest.fixture(scope="module")
def installation(tmp_path_factory):
    directory = tmp_path_factory.mktemp("installation")
    package = artefact.build(ROOT, directory, wheels=False, names=checkout.files(tracked=True))
    Repository(directory, directory / "collections", "").shell(
        f"ansible-galaxy collection install --offline {package.name}"
    )
    return directory / "collections"


@pytest.fixture
def repository(tmp_path, installation, archive):
    repository = Repository(tmp_path / "repository", shutil.copytree(installation, tmp_path / "collections"), archive)
    yield repository
    if (repository.directory / "cluster/run").exists():
        repository.shell("ansible-playbook holdfast.raft.clean -e holdfast_clean=holdfast")


@pytest.mark.parametrize(
    ("options", "keywords"),
    [
        ("--limit web", {}),
        pytest.param("--tags web -e holdfast_forc=true", {}, marks=pytest.mark.gate),
        pytest.param("", {"when": "false"}, marks=pytest.mark.gate),
        pytest.param("-e holdfast_group=absent", {}, marks=pytest.mark.gate),
    ],
    ids=["limit", "tags", "condition", "no group"],
)
def test_the_users_plays_run_when_ours_have_nothing_to_do(repository, options, keywords):
    output = repository.site(*PLAYBOOKS, options=options, **keywords)
    assert "the web play ran" in output
    assert "ok: [n1]" not in output
    assert ("are skipped, because" in output) is ("absent" in options)


def test_a_job_that_would_do_nothing_still_fails(repository):
    output = repository.shell(f"ansible-playbook '{ROOT}/awx/snapshot.yml' --limit web", fails=True)
    assert "--limit web leaves no host" in output


def test_bad_variables_stop_an_imported_playbook(repository):
    assert "did you mean holdfast_force?" in repository.site("unseal", vars={"holdfast_forc": True}, fails=True)
    unknown = repository.site("shrink", options="-e holdfast_wipe_data=false", fails=True)
    assert "there is no variable holdfast_wipe_data" in unknown
    repository.set_variables(holdfast_environment="{{ environment_of_site | default({}) }}")
    lasting = {"holdfast_node_non_voter": True, "holdfast_audit": [{"type": "file"}], "environment_of_site": {}}
    ignored = " ".join(repository.site("build", vars=lasting, fails=True).split())
    assert all(f"{name} does not work in the vars of import_playbook" in ignored for name in lasting)
    assert not (repository.directory / "cluster").exists()
    cut_value = "-e holdfast_release='openbao 2.6.2'"
    assert "-e has cut the value of holdfast_release" in repository.site("build", options=cut_value, fails=True)
    assert "-e has cut the value of holdfast_release" in repository.shell(
        f"ansible-playbook holdfast.raft.build {cut_value}", fails=True
    )
    repository.write("own.yml", [{"hosts": "n1", "gather_facts": False, "roles": ["holdfast.raft.holdfast_node"]}])
    assert "-e has cut the value" in repository.shell(f"ansible-playbook own.yml --check {cut_value}", fails=True)


def test_a_misspelt_variable_of_any_host_or_role_stops_the_run(repository):
    repository.write("inventory/more.yml", {"holdfast": {"hosts": {"n2": {"holdfst_zone": "{{ rack }}"}}}})
    output = repository.shell("ansible-playbook -i inventory holdfast.raft.build --check --limit n1", fails=True)
    assert "n2: there is no variable holdfst_zone; did you mean holdfast_zone?" in " ".join(output.split())

    for role, name in (("holdfast_pki", "holdfast_pki_valid_day"), ("holdfast_node", "holdfast_node_loglevel")):
        roles = [{"role": f"holdfast.raft.{role}", "vars": {name: 1, "holdfast_pki_dir": "{{ holdfast_local_dir }}"}}]
        repository.write("own.yml", [{"hosts": "n1", "gather_facts": False, "roles": roles}])
        assert f"there is no variable {name}" in repository.shell("ansible-playbook own.yml", fails=True)

    task = {"holdfast.raft.raft_info": {}, "vars": {"holdfast_api": {"ulr": "https://127.0.0.1:1"}}}
    repository.write("own.yml", [{"hosts": "n1", "gather_facts": False, "tasks": [task]}])
    assert "holdfast_api has unknown keys: ulr" in repository.shell("ansible-playbook own.yml", fails=True)
    assert not (repository.directory / "cluster").exists()


@pytest.mark.gate
def test_no_name_in_the_inventory_blocks_an_urgent_playbook(repository):
    own = {"holdfast_address": "https://a", "holdfast_configs": [], "holdfast_config": "{{ holdfast_configs }}"}
    repository.set_variables(**own)
    assert "there is no variable" not in repository.shell("ansible-playbook holdfast.raft.build")

    wrong = {"holdfast_sael": {}, "holdfast_node_storage": "raft", "holdfast_data_dir": "/a"}
    repository.set_variables(**own, **wrong, holdfast_node_settings="{{ {'max_lease_tll': 1} }}")
    try:
        output = " ".join(repository.site("snapshot", "seal", "unseal", "status").split())
        assert "unsealed n1" in output
        assert all(name in output for name in wrong)
        assert "did you mean holdfast_seal?" in repository.site("build", fails=True)
        repository.write("misspelt.yml", {"holdfast_grup": "staging"})
        output = repository.shell("ansible-playbook holdfast.raft.seal -e @misspelt.yml", fails=True)
        assert "did you mean holdfast_group?" in output
        repository.set_variables(holdfast_node_settings="{{ {'max_lease_tll': 1} }}")
        assert "did you mean max_lease_ttl?" in repository.site("build", fails=True)
    finally:
        repository.set_variables()


@pytest.mark.gate
def test_no_name_in_the_inventory_blocks_a_recovery(repository):
    def run(playbook, *variables):
        options = " ".join(f"-e holdfast_{variable}" for variable in variables)
        return repository.shell(f"ansible-playbook holdfast.raft.{playbook} {options}")

    snapshot = f"snapshot_file={repository.directory}/recovery.snap"
    run("build")
    run("snapshot", snapshot)
    repository.set_variables(holdfast_api_addr="https://vault.example.com")
    try:
        assert "holdfast_api_addr" in run("restore", snapshot)
        stop(repository.directory / "cluster", "n1")
        shutil.rmtree(repository.directory / "cluster" / "lib")
        assert "is healthy" in run("rebuild", snapshot, "confirm=holdfast")
    finally:
        repository.set_variables()


@pytest.mark.gate
def test_a_printed_command_acts_on_the_cluster_of_the_import(repository, archive):
    """The inventory's own cluster is not built, so a command that goes there fails."""
    host = {"holdfast_local_dir": str(repository.directory / "staging"), "holdfast_node_archive": archive}
    repository.write("inventory/more.yml", {"staging": {"hosts": {"s1": host}}})
    repository.write("ansible.cfg", (repository.directory / "ansible.cfg").read_text().replace("/hosts.yml", ""))
    variables = {
        "stage": "staging",
        "holdfast_group": "{{ stage }}",
        "holdfast_cluster_name": "{{ stage }}",
        "holdfast_secrets_dir": "{{ holdfast_local_dir }}/keys of {{ stage }}",
        "holdfast_postgresql_controller_url": "password=planted",
    }
    try:
        repository.site("build", "seal", vars=variables)
        output = repository.site("status", vars=variables, fails=True)
        command = re.search(r'"\s*(ansible-playbook .*holdfast\.raft\.unseal)', output)[1].replace('\\"', '"')
        assert "planted" not in output
        repository.shell(command)
        assert "cluster staging is healthy" in repository.shell(command.replace("raft.unseal", "raft.status"))
    finally:
        repository.site("clean", vars={**variables, "holdfast_clean": "staging"})


@pytest.mark.parametrize("lookup", ["file", "template"])
def test_a_failed_lookup_names_its_entry_and_file(repository, lookup):
    policy = {
        "path": "sys/policies/acl/web",
        "data": {"policy": f"planted {{{{ lookup('{lookup}', 'policies/web.hcl') }}}}"},
    }
    repository.set_variables(holdfast_config="{{ policies }}", policies=[{"path": "sys/mounts/kv"}, policy])
    output = repository.site("configure", fails=True)
    assert "cannot read the file policies/web.hcl" in output
    assert "policies, entry 2 (sys/policies/acl/web), field data, field policy" in output
    assert "inventory_dir" in output
    assert "planted" not in output


def test_no_password_is_generated_inside_the_collection(repository):
    user = {"path": "auth/userpass/users/ada", "write_only": {"password": "{{ lookup('password', 'ada.password') }}"}}
    repository.set_variables(holdfast_config=[user])
    assert "ada.password inside an installed collection" in repository.site("build", fails=True)
    repository.search_collection(finds_files=False)


@pytest.mark.gate
def test_misplaced_keys_and_settings_stop_a_new_cluster_but_not_an_existing_one(repository):
    misplaced = {"holdfast_shares_file": "{{ playbook_dir }}/secrets/init.json"}
    repository.set_variables(**misplaced)
    assert "{{ inventory_dir }}/secrets/init.json" in repository.site("build", fails=True)
    repository.set_variables()
    repository.write("group_vars/holdfast.yml", {"holdfast_secret_shares": 7})
    assert "A new cluster is not built without them" in repository.site("build", fails=True)
    assert not (repository.directory / "cluster").exists()

    link = repository.directory / "inventory/group_vars"
    link.symlink_to("../group_vars")
    assert "repeat this command without --check" in repository.site("build", options="--check")
    assert "cannot see" not in repository.site("build", tags="vault", options="--tags vault")
    assert len(json.loads((repository.directory / "cluster/secrets/init.json").read_text())["keys"]) == 7
    repository.search_collection(finds_files=False)

    # Version 0.4.0 stored the keys here.
    shutil.move(repository.directory / "cluster/secrets", repository.collection / "playbooks/steps")
    repository.set_variables(**misplaced)
    link.unlink()
    assert "playbooks/steps/secrets/init.json" in repository.search_collection(finds_files=True)
    output = repository.site("seal", "unseal", "build")
    assert "unseal keys: proven" in output
    assert "cannot see holdfast_secret_shares" in output

    repository.shell(re.search(r"^\(umask.*", output, re.MULTILINE)[0])
    repository.set_variables(holdfast_shares_file="{{ inventory_dir }}/secrets/init.json")
    assert "installed collection" not in repository.site("seal", "unseal")


def stop_tasks(repository):
    """Return tasks that stop the server, and wait until its supervisor has ended."""
    state = f"lookup('file', '{repository.directory}/cluster/run/n1/state.json') | from_json"
    return [
        {"set_fact": {"supervisor": f"{{{{ ({state}).supervisor }}}}"}},
        {"command": "kill {{ supervisor }}"},
        {"wait_for": {"path": "/proc/{{ supervisor }}/cwd", "state": "absent"}},
    ]


def test_each_call_of_the_role_inspects_the_host(repository):
    """The role follows an imported playbook, itself in one list of roles, and itself in check mode."""
    role = "holdfast.raft.holdfast_node"
    started = {"assert": {"that": "'start' in _holdfast_node_seen.done"}}
    dry_run = {"import_role": {"name": role}, "check_mode": True}
    repository.write("roles/stop/tasks/main.yml", stop_tasks(repository))
    files = {"ca": "ca.pem", "cert": "n1.pem", "key": "n1.key"}
    tls = {f"holdfast_node_tls_{kind}_src": f"{{{{ holdfast_local_dir }}}}/pki/{name}" for kind, name in files.items()}
    play = {"hosts": "n1", "gather_facts": False, "vars": tls}
    repository.write(
        "site.yml",
        [
            {"import_playbook": "holdfast.raft.build"},
            {**play, "roles": [role, "stop", role], "tasks": [started]},
            {**play, "tasks": [dry_run, *stop_tasks(repository), dry_run, started]},
        ],
    )
    assert "keeps its old configuration" not in repository.shell("ansible-playbook site.yml")


@pytest.mark.gate
def test_the_role_inspects_the_host_in_a_hook(repository):
    role = {"import_role": {"name": "holdfast.raft.holdfast_node"}}
    started = {"assert": {"that": "'start' in _holdfast_node_seen.done"}}
    repository.write("hook.yml", [role, *stop_tasks(repository), role, started, {"fail": {"msg": "the hook is over"}}])
    repository.site("build")
    hook = {"holdfast_after_host": str(repository.directory / "hook.yml")}
    assert '"msg": "the hook is over"' in repository.site("rolling_restart", vars=hook, fails=True)
