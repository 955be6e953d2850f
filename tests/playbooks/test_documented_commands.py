# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that run the documented commands verbatim, page by page, on one local cluster of each product.

The pages for emergencies also run on OpenBao and Vault. There, a playbook gets only its documented policies.
"""

from __future__ import annotations

import json
import os
import pathlib
import re
import shutil
import subprocess
import textwrap
import typing as t

import pytest
import yaml
from framework import ROOT
from framework.drills import needs_bwrap
from framework.manual import blocks
from framework.processes import FAST
from framework.products import HOLDFAST, PRODUCTS

from tools import live_server
from tools.checkout import collections_path
from tools.local_cluster import LocalCluster

pytestmark = pytest.mark.gate

# The order matters: later pages restore snapshots that earlier ones saved, and the last page removes the cluster.
TASKS = (
    "playbooks",
    "add-remove-servers",
    "restart-and-upgrade",
    "backup-and-restore",
    "tls-certificates",
    "quorum-loss",
    "remove-cluster",
)
PAGES = ["README.md", *(f"docs/operate/{task}.md" for task in TASKS)]
EMERGENCIES = [f"docs/operate/{task}.md" for task in ("tokens-and-policies", "leaks", "maintenance", "seal", "rekey")]
TOKENS_PAGE = (ROOT / EMERGENCIES[0]).read_text()
PLAY = "ansible-playbook -i production.yml holdfast.raft."
SERVERS = 3
LATER = {
    "holdfast.raft.recover_quorum": "this cluster has a quorum; test_recover_quorum.py does it",
    "holdfast_shares_file=ann.asc": "this cluster has no key holders; test_key_holders.py does it",
    "holdfast_rotate_seal_key=true": "this cluster has no static seal; test_seal_key_rotation.py does it",
    "holdfast_reboot=true": (
        "the machine of the tests cannot be rebooted; tests/hosts/scenarios/maintenance.yml does it"
    ),
    "bao operator generate-root": "what is typed depends on what was printed; a test below does it",
}
PROGRAMS = ("ansible-playbook ", "ansible-doc ", "curl ", "bao ", ".venv/bin/holdfast ", "(umask ")


def commands(page: str) -> list[str]:
    """Return a page's commands. For an emergency, they include those within its sentences."""
    text = (ROOT / page).read_text()
    if page == "docs/operate/maintenance.md":  # Here, `bao` is the program of each product.
        text = text.replace("holdfast operator ", "bao operator ")
    lines = []
    for block, inline in re.findall(r"(?ms)^```console\n(.*?)^```|`(bao [^`]+)`", text):
        lines += [line for line in block.splitlines() if line.startswith(PROGRAMS)]
        if inline and page in EMERGENCIES:
            lines.append(inline)
    return lines


def cases(pages: list[str]) -> list[t.Any]:
    """Return each documented command with its page."""
    parameters = []
    for page in pages:
        for number, line in enumerate(commands(page), 1):
            reason = next((why for option, why in LATER.items() if option in line), "")
            marks = [pytest.mark.skip(reason=reason)] if reason else []
            if line == f"{PLAY}drill":
                marks.append(needs_bwrap)
            parameters.append(pytest.param(page, line, id=f"{page}:{number}", marks=marks))
    return parameters


def policies_for(playbook: str) -> list[str]:
    """Return the shipped policies that the manual names for a playbook."""
    row = re.search(rf"(?m)^\| (?:`\w+`, )*`{playbook}`(?:, `\w+`)* \|(.*?)\|", TOKENS_PAGE)
    return re.findall(r"holdfast-[\w-]+", row[1])


class Reader:
    """A simulated reader of the manual, with an inventory in a separate directory."""

    def __init__(self, place: pathlib.Path, cluster: LocalCluster, program: str) -> None:
        self.place, self.cluster, self.page = place, cluster, ""
        self.variables: dict[str, t.Any] = {}
        if program != HOLDFAST:
            self.variables["holdfast_release"] = str(live_server.release(program, place))
            self.variables["holdfast_node_storage_settings"] = FAST
        programs = place / ".venv" / "bin"
        programs.mkdir(parents=True)
        (programs / "holdfast").symlink_to(cluster.programs / "holdfast")
        (programs / "bao").symlink_to(program)  # All products accept the same commands.
        (place / "admin.hcl").write_text(blocks("tokens-and-policies", "hcl", "Two logins")[0])
        (place / "update.yml").write_text(
            "- name: Update the host\n  ansible.builtin.command: 'true'\n  changed_when: true\n"
        )

    def open(self, page: str) -> None:
        """Build the cluster that the page assumes, unless the previous command was on the same page."""
        if page != self.page:
            self.page = page
            self.describe(SERVERS)
            self.run(f"{PLAY}build")

    def describe(self, servers: int, **variables: t.Any) -> None:
        """Write the inventory."""
        inventory = (ROOT / "inventories" / "local-grow.yml").read_text()
        inventory = re.sub(r"(?m)^ +holdfast_clean: .*\n", "", inventory)  # The command sets this variable.
        inventory = re.sub(rf"(?m)^ +n[{servers + 1}-9]: .*\n", "", inventory)
        inventory = re.sub(r"(?m)^( +)n(\d):", r"\1vault\2:", inventory).replace(
            "cluster_name: local", "cluster_name: production"
        )
        parsed = yaml.safe_load(inventory)
        parsed["all"]["vars"].update(self.variables)
        for name, settings in variables.items():
            if isinstance(settings, dict):
                parsed["all"]["vars"].setdefault(name, {}).update(settings)
            else:
                parsed["all"]["vars"][name] = settings
        (self.place / "production.yml").write_text(yaml.safe_dump(parsed))

    def token_with(self, policies: list[str]) -> str:
        options = " ".join(f"-policy={name}" for name in policies)
        return self.run(f"bao token create -field=token -orphan -period=768h {options}").strip()

    def keys(self) -> dict[str, t.Any]:
        return json.loads(self.cluster.shares_file.read_text())

    def store_root_token(self, token: str) -> None:
        self.cluster.shares_file.write_text(json.dumps({**self.keys(), "root_token": token}))
        assert self.cluster.get("auth/token/lookup-self")["data"]["policies"] == ["root"]

    def run(self, command: str, token: str = "") -> str:
        """Return the output of a command that must succeed."""
        process = self.type(command, token)
        assert process.returncode == 0, f"{command}\n{process.stdout}{process.stderr}"
        assert '"errors"' not in process.stdout, command
        return process.stdout

    def prepare(self, command: str) -> None:
        """Create the files that the command reads from the cluster's existing files."""
        snapshots = (self.cluster.state / "cluster-snapshots").glob("*.snap")
        newest = max(snapshots, key=lambda path: path.stat().st_mtime, default=self.place)
        # Used if the snapshot's cluster was removed or rekeyed.
        kept = self.cluster.state / "cluster-old-keys" / f"{newest.name}.keys.json"
        if named := re.search(r"holdfast_snapshot_file=(\S+)", command):
            shutil.copy(newest, self.place / named[1])
        if named := re.search(r"holdfast_restore_shares_file=(\S+)", command):
            shutil.copy(kept if kept.exists() else self.cluster.shares_file, self.place / named[1])
        if "sys/mounts/secret" in command:  # The page writes the same secret again by another method.
            self.type(".venv/bin/holdfast secrets disable secret")

    def type(self, command: str, token: str = "") -> subprocess.CompletedProcess[str]:
        own = {name: value for name, value in self.cluster.environment.items() if name != "ANSIBLE_CONFIG"}
        own |= {
            "PATH": f"{self.place}/.venv/bin{os.pathsep}{self.cluster.programs}{os.pathsep}{os.environ['PATH']}",
            "ANSIBLE_COLLECTIONS_PATH": str(collections_path()),
        }
        if token:
            own["VAULT_TOKEN"] = token
        if not command.startswith("ansible-"):
            own |= {
                "VAULT_ADDR": self.cluster.url("n1"),
                "VAULT_CACERT": str(self.cluster.ca_cert),
                "VAULT_TOKEN": token or self.keys()["root_token"],
            }
        if "$ROOT_TOKEN" in command or "$LEAKED_TOKEN" in command:  # The command may revoke this token.
            own["ROOT_TOKEN"] = own["LEAKED_TOKEN"] = self.token_with(["root"])
        return subprocess.run(
            command,
            shell=True,
            cwd=self.place,
            env=own,
            capture_output=True,
            text=True,
            stdin=subprocess.DEVNULL,
            check=False,
        )


def reading(tmp_path_factory: pytest.TempPathFactory, archive: str, program: str) -> t.Iterator[Reader]:
    cluster = LocalCluster(tmp_path_factory.mktemp("cluster"), archive if program == HOLDFAST else "")
    new_reader = Reader(tmp_path_factory.mktemp("reader"), cluster, program)
    yield new_reader
    if (cluster.state / "cluster").exists():
        new_reader.run(f"{PLAY}clean -e holdfast_clean=production")


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory, archive: str) -> t.Iterator[Reader]:
    yield from reading(tmp_path_factory, archive, HOLDFAST)


@pytest.fixture(scope="module", params=PRODUCTS)
def any_reader(request, tmp_path_factory: pytest.TempPathFactory, archive: str) -> t.Iterator[Reader]:
    yield from reading(tmp_path_factory, archive, request.param)


@pytest.fixture(scope="module")
def operator(any_reader: Reader) -> Reader:
    """Provide a reader whose cluster has the shipped policies and a secret."""
    any_reader.open(EMERGENCIES[0])
    any_reader.run(f"{PLAY}policies")
    any_reader.run("bao secrets enable -path=secret kv")
    any_reader.run("bao kv put secret/app password=kept")
    return any_reader


def test_the_shipped_policy_and_the_keys_generate_a_root_token(operator: Reader) -> None:
    token = operator.token_with(["holdfast-root-token"])
    operator.run("bao token revoke -self")
    begin, enter, decode = (f"{line} -format=json" for line in commands(EMERGENCIES[0]) if "generate-root" in line)
    attempt = json.loads(operator.run(begin, token))
    for key in operator.keys()["keys"][: attempt["required"]]:
        response = json.loads(operator.run(f"{enter.replace('NONCE', attempt['nonce'])} {key}", token))
    decode = decode.replace("=OTP", f"={attempt['otp']}").replace("ENCODED_TOKEN", response["encoded_token"])
    operator.store_root_token(json.loads(operator.run(decode, token))["token"])


def test_the_keys_alone_generate_a_root_token(operator: Reader) -> None:
    """The team has holdfast_config, and a token command that fails."""
    section = TOKENS_PAGE.partition("### If you have no token left")[2]
    (script,) = re.findall(r"(?s)```python\n(.*?)```", section)
    open_endpoint, export, close_endpoint = map(str.strip, re.findall(r"(?s)```console\n(.*?)```", section))
    (operator.place / "root_token.py").write_text(textwrap.dedent(script))
    product = re.match(r"holdfast|OpenBao|Vault v\d", operator.run("bao version"))[0].replace(" v", " ")
    urls = {f"vault{number}": operator.cluster.url(f"n{number}") for number in range(1, SERVERS + 1)}
    standby = min(set(urls) - {operator.cluster.leader()})
    team = {
        "holdfast_config": [{"path": "secret/declared", "data": {"by": "build"}}],
        "holdfast_token_command": ["sh", "-c", "echo the directory is down >&2; exit 1"],
    }

    def run_script(server: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            f'{export} && printf %s "$BAO_TOKEN"',
            shell=True,
            cwd=operator.place,
            env={
                "PATH": str(operator.cluster.programs),
                "VAULT_ADDR": urls[server],
                "VAULT_CACERT": str(operator.cluster.ca_cert),
            },
            input="\n".join(operator.keys()["keys"]),
            start_new_session=True,  # Without a terminal, it reads the keys from its input.
            capture_output=True,
            text=True,
            check=False,
        )

    operator.run("bao token revoke -self")
    if product != "Vault 1":
        setting, instruction = re.search(rf"\| {product} \| `(.*?)` \|(.*)", section).groups()
        operator.describe(SERVERS, **team, **yaml.safe_load(setting))
        if "Stop one standby" in instruction:
            operator.cluster.stop(standby)
        opening = operator.type(open_endpoint)
        assert opening.returncode, "holdfast_config cannot have been applied"
        assert "the directory is down" in opening.stdout
    generation = run_script(standby)
    assert generation.stdout, generation.stderr
    if product != "Vault 1":
        assert "set that to `{}`" in section
        operator.describe(SERVERS, **team, **{name: {} for name in yaml.safe_load(setting)})
        operator.run(close_endpoint, generation.stdout)
        for server in urls:
            assert re.search("permission denied|unsupported", run_script(server).stderr)
    operator.store_root_token(generation.stdout)
    operator.describe(SERVERS)
    if product != "Vault 1":
        assert operator.cluster.get("secret/declared")["data"] == {"by": "build"}


@pytest.mark.parametrize(("page", "command"), cases(EMERGENCIES))
def test_the_command_for_an_emergency_succeeds(operator: Reader, page: str, command: str) -> None:
    token = ""
    if command.startswith(PLAY) and (policies := policies_for(command.removeprefix(PLAY).split()[0])):
        token = operator.token_with(policies)
    elif command == "bao token renew":
        token = operator.token_with(["holdfast-root-token"])
    elif "entity/id/ID" in command:
        command = command.replace("ID", operator.run("bao write -field=id identity/entity name=ann").strip())
    if "maintenance" in page and command == f"{PLAY}build":
        operator.cluster.stop("vault3")
    operator.run(command, token)
    if "step-down" in command:
        operator.run(f"{PLAY}unseal")  # This waits for the election.


def test_both_logins_work_without_the_root_token(operator: Reader) -> None:
    """The page's commands above have created them."""
    usual, emergency = blocks("tokens-and-policies", "console", "Two logins")[-2:]
    without_root = "set -e; export VAULT_TOKEN=revoked\n"
    assert "is healthy" in operator.run(without_root + usual)
    for _attempt in range(6):
        assert operator.type("bao write auth/emergency/login/admin password=wrong").returncode
    operator.describe(SERVERS, holdfast_token_command=["false"])
    assert "is healthy" in operator.run(without_root + emergency)
    operator.describe(SERVERS)
    token = operator.run("bao write -field=token auth/emergency/login/admin password=@emergency.password").strip()
    begin = next(line for line in commands(EMERGENCIES[0]) if "generate-root" in line)
    operator.run(f"{begin} && bao operator generate-root -cancel", token)


@pytest.mark.parametrize(
    "arguments",
    [
        "restore -e holdfast_snapshot_file=a.snap",
        "upgrade",
        "rotate_certificates -e holdfast_override=young_certificates",
        "shrink -e holdfast_remove=vault3",
        "grow",
    ],
)
def test_a_playbook_needs_only_its_policies(operator: Reader, arguments: str) -> None:
    """Run the playbooks that the pages for emergencies leave out."""
    playbook = arguments.partition(" ")[0]
    token = operator.token_with(policies_for(playbook))
    if playbook == "restore":
        operator.run(f"{PLAY}snapshot")  # A restore removes newer tokens.
        operator.prepare(arguments)
    operator.run(PLAY + arguments, token)


def test_the_metrics_need_only_their_policy(operator: Reader) -> None:
    headers = {"X-Vault-Token": operator.token_with(["holdfast-metrics"])}
    url = operator.cluster.url(operator.cluster.leader().replace("vault", "n"))
    response = operator.cluster.session().get(f"{url}/v1/sys/metrics?format=prometheus", headers=headers, timeout=20)
    assert "# TYPE" in response.text


def test_an_administrator_keeps_a_right_by_repeating_its_path(operator: Reader) -> None:
    remedy = re.search(r'(?s)path "auth/\+/crls/\*".*?\}', TOKENS_PAGE)[0]
    token = operator.token_with(["admin", "holdfast-status"])
    for rule in ("", remedy):
        (operator.place / "admin.hcl").write_text(f'path "*" {{ capabilities = ["read", "update"] }}\n{rule}')
        operator.run("bao policy write admin admin.hcl")
        assert ("update" in operator.run("bao token capabilities auth/cert/crls/company", token)) == bool(rule)


def test_a_new_controller_needs_only_pki_and_secrets(operator: Reader, tmp_path: pathlib.Path) -> None:
    servers = operator.cluster.state / "cluster"
    for name in ("pki", "secrets"):
        shutil.copytree(servers / name, tmp_path / name)
    operator.cluster.stop("vault2")
    for playbook in ("build", "status"):
        output = operator.run(f"{PLAY}{playbook} -e holdfast_state_dir={tmp_path} -e holdfast_local_dir={servers}")
        assert "is healthy" in output
    assert operator.cluster.get("secret/app", "n2")["data"] == {"password": "kept"}


@pytest.mark.parametrize(("page", "command"), cases(PAGES))
def test_the_documented_command_succeeds(reader: Reader, page: str, command: str) -> None:
    reader.open(page)
    reader.prepare(command)
    reader.run(command)
