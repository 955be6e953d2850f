# SPDX-License-Identifier: GPL-3.0-or-later
"""The examples of the four main modules, run twice in a play with three hosts, against real servers with TLS.

Only addresses and paths are replaced. The modules also run in each usual form of a play.
"""

from __future__ import annotations

import base64
import importlib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import typing as t

import pytest
import requests
import yaml
from framework import keepers
from framework.play_forms import FORMS, Form
from framework.single_server import HOLDFAST, Api, leader_of
from framework.waiting import until

from ansible_collections.holdfast.raft.tests.live.conftest import Bao
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import CONNECTION, run_module

MODULES = {
    name: importlib.import_module(f"ansible_collections.holdfast.raft.plugins.modules.raft_{name}")
    for name in ("bootstrap", "join", "peer", "snapshot")
}
EXAMPLES = [task for module in MODULES.values() for task in yaml.safe_load(module.EXAMPLES)]
HOSTS = {"10.0.0.1": "n1", "10.0.0.2": "n2", "10.0.0.3": "n3", "10.1.0.1": "far1", "balancer.example": "n1"}
KEY_COMMAND = '#!/bin/sh\nif [ "$2" = store ]; then cat > "$0.$1"; elif [ -f "$0.$1" ]; then cat "$0.$1"; fi\n'


class Site(Bao):
    """The servers and files that stand in for those of the examples."""

    output = ""  # of the last play

    def example(self, title: str, task_count: int = 1) -> dict[str, t.Any]:
        """Run the example whose name starts with `title` twice, and return the first result of its first task."""
        (start,) = [index for index, task in enumerate(EXAMPLES) if task["name"].startswith(title)]
        tasks = [self._localised(task) for task in EXAMPLES[start : start + task_count]]
        results = self.play(tasks * 2)
        if "holdfast.raft.raft_snapshot" not in tasks[0]:  # A restore always runs, and a live state can change.
            assert not results[task_count]["changed"], results[task_count]
        return results[0]

    def play(self, tasks: list[dict[str, t.Any]], **variables: object) -> list[dict[str, t.Any]]:
        """Run tasks in a play with three hosts, and return their results. Each must run once, and succeed."""
        registered = {f"result_{index}": task for index, task in enumerate(tasks)}
        steps = [{**task, "register": name} for name, task in registered.items()]
        report = "RESULTS {{ [" + ", ".join(registered) + "] | to_json | b64encode }}"
        steps.append({"ansible.builtin.debug": {"msg": report}, "run_once": True})
        output = self._run({"hosts": "all", "gather_facts": False, "vars": variables, "tasks": steps}, "h1,h2,h3")
        assert "[h2" not in output
        (encoded,) = re.findall(r"RESULTS\s+([\w+/=]+)", output)
        return list(json.loads(base64.b64decode(encoded)))

    def call(self, form: Form, module: str, by_host: dict[str, dict[str, str]], **options: object) -> bool:
        """Run a module with each host's own options, and return whether it has changed anything. It must succeed."""
        api = {"url": self.urls(*self.servers), "ca_cert": self.ca, "token_file": self.keys["shares_file"], **self.keys}
        options |= {name: f"{{{{ own.{name} }}}}" for own in by_host.values() for name in own}
        by_host = {host: {"url": self[host].url, **own} for host, own in by_host.items()}
        variables = {"holdfast_api": api, "by_host": by_host, "ansible_python_interpreter": sys.executable}
        output = self._run({**form.written(module, list(by_host), options), "vars": variables}, ",".join(self.servers))
        return bool(re.search(r"changed=[1-9]", output))

    def _run(self, play: dict[str, t.Any], inventory: str) -> str:
        playbook = self.place / "play.yml"
        playbook.write_text(json.dumps([play]))
        program = pathlib.Path(sys.executable).with_name("ansible-playbook")
        command = [str(program), "--inventory", inventory, "--connection", "local", str(playbook)]
        environment = {**os.environ, "ANSIBLE_STDOUT_CALLBACK": "default", "ANSIBLE_PIPELINING": "true"}
        process = subprocess.run(command, env=environment, input="", capture_output=True, text=True, check=False)
        self.output = process.stdout + process.stderr
        assert process.returncode == 0, self.output
        return process.stdout

    def _localised(self, task: dict[str, t.Any]) -> dict[str, t.Any]:
        """Return a task with this site's addresses and paths."""
        text = json.dumps(task)
        text = text.replace('port": 8200', f'port": {self["n1"].port}').replace("vault.example", "localhost")
        text = re.sub(r"https://([\w.]+):8200", lambda match: self[HOSTS[match[1]]].url, text)
        text = text.replace("holdfast/n2.", "holdfast/server.")
        directories = r"~/\.holdfast|/etc/pki/holdfast|/var/backups/holdfast|/usr/local/bin|{{ inventory_dir }}/keys"
        return dict(json.loads(re.sub(directories, str(self.place), text)))

    def api(self, method: str, path: str, body: object = None) -> requests.Response:
        """Send a request to n1 with the root token."""
        headers = {"X-Vault-Token": self.token}
        return requests.request(method, f"{self['n1'].url}/v1/{path}", json=body, headers=headers, timeout=20)

    def initialise(self) -> None:
        """Start a cluster on n1 that promotes new members quickly."""
        run_module(MODULES["bootstrap"].main, {"url": self["n1"].url, "ca_cert": self.ca, "unseal": True, **self.keys})
        settings = {"server_stabilization_time": "1s"}
        self.api("PUT", "sys/storage/raft/autopilot/configuration", settings).raise_for_status()

    def grow(self, *node_ids: str) -> None:
        for node_id in node_ids:
            self.join(node_id, "n1", ca_cert=self.ca)

    def start_first_server(self, **settings: object) -> None:
        """Start n1 with these top-level settings."""
        server = self.add("n1")
        server.configuration.update(settings)
        server.start()


@pytest.fixture(params=["holdfast", pytest.param("BAO_BIN", marks=pytest.mark.gate)])
def site(request: pytest.FixtureRequest, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> t.Iterator[Site]:
    """Provide servers whose CA the modules do not get from the environment."""
    for name in CONNECTION:
        monkeypatch.delenv(name, raising=False)
    if request.param == "holdfast":
        monkeypatch.setenv("BAO_BIN", HOLDFAST)
    servers = Site(tmp_path)
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", servers.ca)  # The modules ignore it.
    yield servers
    for server in servers.servers.values():
        server.stop()


def test_every_example_has_a_test() -> None:
    titles = tuple(re.findall(r'\.example\("([^"]+)"', pathlib.Path(__file__).read_text()))
    names = [task["name"] for task in EXAMPLES if "ansible.builtin.copy" not in task]
    assert [name for name in names if not name.startswith(titles)] == []


def test_holdfast_api_supplies_the_options(site: Site) -> None:
    path = str(site.place / "a.snap")
    bootstrap = {"holdfast.raft.raft_bootstrap": {"unseal": True}}
    other_cluster = {"holdfast.raft.raft_bootstrap": {"shares_file": str(site.place / "other.json")}}
    tasks: list[dict[str, t.Any]] = [
        bootstrap,
        {"holdfast.raft.raft_snapshot": {"path": path}},
        {"holdfast.raft.raft_snapshot": {"path": path, "state": "checked"}},
        {**other_cluster, "environment": {"VAULT_ADDR": site["n3"].url}},
    ]
    api = site.options("n1", "n2", ca_cert=site.ca, **site.keys)
    with pytest.raises(AssertionError, match="holdfast_api has unknown keys: timeout"):
        site.play([bootstrap], holdfast_api=api)
    del api["timeout"]
    results = site.play([{**task, "run_once": True} for task in tasks], holdfast_api=api)
    assert [results[0]["initialized_url"], results[3]["initialized_url"]] == site.urls("n1", "n3")


@pytest.mark.parametrize(
    "name", [name if name == "free" else pytest.param(name, marks=pytest.mark.gate) for name in FORMS]
)
def test_each_form_of_a_play_leaves_one_cluster(site: Site, name: str) -> None:
    form = FORMS[name]
    node_ids = ["n1", "n2", "n3", "n4", "n5"]
    site.urls(*node_ids)

    def apply(module: str, by_host: dict[str, dict[str, str]], **options: object) -> None:
        assert site.call(form, module, by_host, **options)
        assert not site.call(form, module, by_host, **options)

    apply("raft_bootstrap", {node_id: {} for node_id in node_ids}, unseal=True)
    clients = {node_id: Api(site[node_id].url, site.token, site[node_id].ca_cert) for node_id in node_ids}
    (first,) = [node_id for node_id, client in clients.items() if client.call("sys/init", "GET")["initialized"]]
    clients[first].call("sys/storage/raft/autopilot/configuration", server_stabilization_time="1s")

    def members() -> dict[str, bool]:
        servers = leader_of(list(clients.values())[:3]).read("sys/storage/raft/configuration")["config"]["servers"]
        return {server["node_id"]: server["voter"] for server in servers}

    others = [node_id for node_id in node_ids if node_id != first]
    joining = {node_id: {"node_id": node_id} for node_id in [*others, first]}
    apply("raft_join", joining, leader_api_addr=site[first].url, leader_ca_cert_file=site.ca)
    for node_id in set(others) - set(form.serves(others)):
        site.join(node_id, first, ca_cert=site.ca)

    removals = {"n1": {"node_id": "n4"}, "n2": {"node_id": "n5"}}
    apply("raft_peer", removals, state="absent")
    removed = [removals[host]["node_id"] for host in form.serves(list(removals))]
    wanted = {node_id: True for node_id in node_ids if node_id not in removed}
    assert members() == wanted

    staying: dict[str, dict[str, str]] = {"n1": {}, "n2": {}, "n3": {}}
    path = str(site.place / "a.snap")
    clients["n1"].call("cubbyhole/a", value="saved")
    assert site.call(form, "raft_snapshot", staying, path=path)
    clients["n1"].call("cubbyhole/a", value="later")
    assert site.call(form, "raft_snapshot", staying, path=path, state="restored", **site.keys)
    assert members() == wanted
    assert [clients[node_id].read("cubbyhole/a") for node_id in wanted] == [{"value": "saved"}] * len(wanted)


def test_new_cluster(site: Site) -> None:
    assert site.example("Initialise a new cluster")["changed"]


@pytest.mark.gate
def test_examples_with_holdfast_api(site: Site) -> None:
    assert site.example("Initialise the first server of holdfast_api")["changed"]
    assert site.example("Join with the CA, the keys")["state"]["role"] == "voter"
    assert site.example("Remove a server of the cluster")["steps"] == ["remove n3"]


@pytest.mark.gate
def test_membership(site: Site) -> None:
    site.initialise()
    assert site.example("Join, unseal")["state"]["role"] == "voter"
    site.grow("n3", "n4", "n5")
    if not site.vault:
        assert site.example("Demote")["members"]["n5"] == "non_voter"
    assert list(site.example("Remove two")["members"]) == ["n1", "n2", "n3"]
    site["n2"].wipe()
    site["n2"].start()
    assert site.example("Replace a server")["changed"]
    assert site.example("Wait until")["members"]["n2"] == "voter"
    if not site.vault:
        assert site.example("Add a non-voter")["state"]["role"] == "non_voter"


@pytest.mark.gate
def test_load_balancer_and_forced_removal(site: Site) -> None:
    site.initialise()
    assert site.example("Join through")["state"]["role"] == "voter"
    site.grow("n3", "n4")
    site["n4"].stop()
    assert site.example("Remove a dead")["steps"] == ["remove n4"]


@pytest.mark.gate
def test_discovery(site: Site) -> None:
    if os.environ["BAO_BIN"] != HOLDFAST:
        pytest.skip("only holdfast has the provider dns")
    site.initialise()
    assert site.example("Let a holdfast server discover")["changed"]
    url = f"{site['n2'].url}/v1/sys/seal-status"
    until(lambda: requests.get(url, timeout=5).json()["initialized"])


def test_snapshots(site: Site) -> None:
    site.initialise()
    site.grow("n2", "n3")
    policy = "sys/policies/acl/monday"
    site.api("PUT", policy, {"policy": "# kept"}).raise_for_status()
    assert site.example("Save a snapshot")["changed"]
    assert site.example("Take the address, the CA and the token")["index"]
    assert site.example("Verify")["index"]
    site.api("DELETE", policy).raise_for_status()
    assert site.example("Roll back")["backup_file"]
    assert site.api("GET", policy).ok
    for server in site.servers.values():
        server.wipe()
        server.start()
    (site.place / "old").mkdir()
    (site.place / "init.json").rename(site.place / "old" / "init.json")
    site.initialise()
    site.grow("n2", "n3")
    assert site.example("Restore the data of another", task_count=2)["foreign"]
    assert site.api("GET", policy).ok


@pytest.mark.gate
def test_key_command(site: Site) -> None:
    command = site.place / "keep-shares"
    command.write_text(KEY_COMMAND)
    command.chmod(0o700)
    assert not site.example("Store the unseal keys")["diff"]["after"]["sealed"]


@pytest.mark.skipif(not keepers.there(), reason="needs GnuPG")
@pytest.mark.gate
def test_key_holders(site: Site) -> None:
    with tempfile.TemporaryDirectory(prefix="gpg-") as directory:
        for name in ("ann", "bob", "eve"):
            holder = keepers.Keeper(name, pathlib.Path(directory) / name)
            (site.place / f"{name}.asc").write_bytes(holder.public_key.read_bytes())
            holder.close()
    assert len(site.example("Give each of three")["share_files"]) == 3


@pytest.mark.gate
def test_auto_unseal(site: Site) -> None:
    if site.vault:
        pytest.skip("Vault has no static seal")
    site.start_first_server(seal={"static": {"current_key_id": "one", "current_key": os.urandom(32).hex()}})
    site.example("Initialise an auto-unseal")
    assert len(json.loads((site.place / "init.json").read_text())["recovery_keys"]) == 5


@pytest.mark.gate
@pytest.mark.parametrize("site", ["BAO_BIN"], indirect=True)  # holdfast would need PostgreSQL.
def test_ha_storage(site: Site) -> None:
    raft = {"path": str(site.place / "n1" / "data"), "node_id": "n1", "performance_multiplier": "1"}
    site.start_first_server(storage={"file": {"path": str(site.place / "storage")}}, ha_storage={"raft": raft})
    assert site.example("Activate Raft")["diff"]["after"]["members"]
