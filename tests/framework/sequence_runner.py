# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs a random sequence of playbooks on a real cluster, and compares every server with the oracle after each one.

The checks do not use the collection. Keys are judged by the servers: a snapshot is opened in a separate server that has
nothing but the files which the summaries said to back up.
"""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import itertools
import json
import os
import pathlib
import re
import shutil
import signal
import threading
import time
import typing as t

from framework.interruptions import TaskCountdown, run_until
from framework.oracle import KV, Model, Oracle
from framework.processes import FAST
from framework.products import STANDBY_READS
from framework.sequence_steps import HOSTS, Step
from framework.single_server import Api, SingleServer, leader_of, shares_in
from framework.takeover import counted_voters, each_voter_leads
from framework.waiting import until
from tools.local_cluster import LocalCluster, PlayFailed

START_SECONDS = 120  # The time for servers to elect a leader when no playbook waits for that.
TRAILING_LOGS = 50  # The entries that OpenBao and Vault keep after a compaction, in a sequence with `catch_up`.
KEY_OFFER_SECONDS = 125  # OpenBao and Vault offer standbys a new data key for two minutes. No setting shortens it.
HOLDFAST_LOG_BYTES = 64 * 1024 * 1024  # More than holdfast's log holds. No setting shortens it.


@dataclasses.dataclass(frozen=True)
class Product:
    """A server product.

    `seals` has the settings of each supported seal, and `archive` is the file that the playbooks install.
    """

    program: str
    archive: str
    seals: dict[str, dict[str, str]]
    is_holdfast: bool


@dataclasses.dataclass(frozen=True)
class State:
    """The expected data of a cluster or a snapshot, and the keys that open it."""

    model: Model
    seal: str
    shares: frozenset[str]
    seal_key: str


class Sequence:
    """One cluster, its oracle, and an operator who knows only what the playbooks say.

    `reading_hosts` are the OpenBao servers whose inventory lets them answer reads as standbys.
    """

    def __init__(self, product: Product, home: pathlib.Path, reading_hosts: t.Collection[str] = ()) -> None:
        self.reading_hosts = reading_hosts
        self.product, self.home = product, home
        self.cluster = LocalCluster(home, product.archive)
        self.cluster.variables = {"holdfast_secret_shares": 3, "holdfast_secret_threshold": 2}
        if not product.is_holdfast:
            self.cluster.variables["holdfast_node_storage_settings"] = FAST
        if reading_hosts:
            self.cluster.variables["settings_by_host"] = dict.fromkeys(reading_hosts, STANDBY_READS)
            self.cluster.variables["holdfast_node_settings"] = "{{ settings_by_host.get(inventory_hostname, {}) }}"
        self.seal_key = self.cluster.shares_file.with_name("seal.key")
        self.seal, self.hosts = "shamir", ["n1"]
        self.absent_host = ""  # A member that a step has stopped.
        self.oracle = Oracle()
        self.kill_after = 0
        self.snapshots: dict[pathlib.Path, State] = {}
        self.opened: dict[pathlib.Path, bytes] = {}
        self.backed_up: dict[pathlib.Path, bytes] = {}  # each file's content when a run last said to back it up
        self.history: list[str] = []
        self.numbers = itertools.count()

    def __enter__(self) -> Sequence:
        return self

    def __exit__(self, *_error: object) -> None:
        print(", ".join(self.history))
        self.cluster.stop_all()
        shutil.rmtree(self.home / "cluster" / "opt", ignore_errors=True)

    def run(self, steps: t.Sequence[Step]) -> None:
        """Take the steps. At the end, let each voter lead, and then kill every server."""
        if not self.product.is_holdfast and any(step.name == "catch_up" for step in steps):
            self.cluster.variables["holdfast_node_storage_settings"] = {**FAST, "trailing_logs": str(TRAILING_LOGS)}
        with self:
            for step in steps:
                self.history.append(" ".join([step.name, *map(str, step.arguments)]))
                if step.name != "build":
                    self.oracle.advance(self.servers())
                self.kill_after = step.kill_after
                getattr(self, step.name)(*step.arguments)
                if self.kill_after:
                    self.history[-1] += " (ended before the kill)"
                    self.kill_after = 0
                self.check()
            self.history.append("take_over")
            self.take_over()
            self.power_failure()

    # The steps

    def build(self, size: int, seal: str) -> None:
        self.hosts = list(HOSTS[:size])
        self.set_seal(seal)
        self.play("build")
        self.oracle.advance(self.servers())
        (self.home / "first.snap").write_bytes(self.leader().request("GET", "sys/storage/raft/snapshot").content)
        self.snapshots[self.home / "first.snap"] = self.state()

    def snapshot(self) -> None:
        path = self.home / "cluster-snapshots" / f"{next(self.numbers)}.snap"
        self.play("snapshot", holdfast_snapshot_file=path)
        self.snapshots[path] = self.state()

    def restore(self, index: int) -> None:
        """Restore without keys first. If that is refused, pass the keys that the summary named."""
        path, saved = list(self.snapshots.items())[index]
        before = self.state()
        older_backups = self.backups()
        kill_after = self.kill_after
        if saved.shares != before.shares:
            self.kill_after = 0  # The first run will be refused, so kill the one that has the keys.
        try:
            output = self.play("restore", holdfast_snapshot_file=path)
        except PlayFailed as refusal:
            said = " ".join(str(refusal).split())
            assert re.search("(?i)nothing was (sent|changed)", said), said
            assert self.state() == before, "a refusal changes nothing"
            self.oracle.compare(self.servers())
            if saved.seal != self.seal:
                assert "is from a cluster with" in said, said
                self.history[-1] += " (other seal)"
                return
            self.history[-1] += " (with keys)"
            if copy := re.search(r"Copy (\S+) to (\S+), run the playbook build", said):
                self.history[-1] += " (with seal key)"
                shutil.copy(*copy.groups())
                self.play("build")
                self.oracle.compare(self.servers())
            self.kill_after = kill_after
            output = self.play(
                "restore", holdfast_snapshot_file=path, holdfast_restore_shares_file=self.keys_of(saved)[0]
            )
        # A killed run has printed only the module's warning, and the repeated one finds those keys valid already.
        warning = "had retired are valid again" if "killed" in self.history[-1] else "retired then are valid again"
        assert warning in output or saved.shares == before.shares
        backups = self.backups() - older_backups
        assert pathlib.Path(re.findall(r"the state before the restore is in (\S+)", output)[0]) in backups
        self.snapshots[min(backups)] = before  # A repeated run saves the restored data as well.
        self.oracle.model = saved.model

    def rebuild(self, index: int) -> None:
        """Lose every server with its files, and rebuild the cluster from a snapshot that has the current keys."""
        path, saved = list(self.snapshots.items())[index]
        self.cluster.stop_all()
        for directory in ("etc", "lib", "run"):
            shutil.rmtree(self.home / "cluster" / directory)
        self.play("rebuild", holdfast_snapshot_file=path, holdfast_confirm="local", holdfast_take_over=True)
        self.oracle.model = saved.model

    def rekey(self, *numbers: int, **variables: object) -> None:
        before = self.state()
        if numbers:
            variables["holdfast_secret_shares"], variables["holdfast_secret_threshold"] = numbers
        with self.writing():
            self.play("rekey", **variables)
        assert not self.leader().makes_a_root_token(sorted(before.shares)), "the old keys are retired"

    def rekey_without(self, *candidates: str) -> None:
        """Rekey while the first standby among `candidates` is stopped, and bring it back too late for the new key."""
        standbys = self.standbys()
        with self.stopped(next(host for host in candidates if host in standbys)):
            self.rekey()
            self.oracle.advance(self.servers())
            if not self.product.is_holdfast:
                time.sleep(KEY_OFFER_SECONDS)
        self.play("build")

    def rotate_seal_key(self, *numbers: int) -> None:
        old = self.seal_key.read_text()
        self.rekey(*numbers, holdfast_rotate_seal_key=True)
        assert not [path for path in (self.seal_key, *self.home.glob("cluster/etc/*/*.hcl")) if old in path.read_text()]

    def migrate(self, new: str) -> None:
        """Change the seal. The next build or restart removes the disabled block."""
        old = self.seal
        self.set_seal(new)
        if old != "shamir":
            self.cluster.variables["holdfast_seal"][old] = {**self.product.seals[old], "disabled": True}
        with self.writing():
            output = self.play("build")
        assert (f"has left the seal {old}" in output) == (old != "shamir")
        self.set_seal(new)

    def restart(self) -> None:
        with self.writing():
            self.play("rolling_restart")

    def grow(self, size: int = len(HOSTS)) -> None:
        self.hosts = [f"n{number}" for number in range(1, size + 1)]
        with self.writing():
            self.play("grow")

    def shrink(self, *staying: str) -> None:
        leaving = [host for host in self.hosts if host not in staying]
        with self.writing():
            self.play("shrink", holdfast_remove=leaving, holdfast_confirm="local")
        self.hosts = list(staying)

    def catch_up(self, changes_only_group: bool = False) -> None:
        """Stop a standby, change the data, and bring it back when only a snapshot can update it.

        Prefer a standby that forwards its reads.
        """
        absent_host = (self.forwarding_standbys() or self.standbys())[-1]
        with self.stopped(absent_host):
            installed_before = self.installed_snapshot_count(absent_host)
            if changes_only_group:
                self.oracle.replace_member(self.leader())
            else:
                self.oracle.advance(self.servers())
            self.compact_log(self.leader())
        self.play("build")
        until(
            lambda: self.installed_snapshot_count(absent_host) > installed_before,
            lambda: f"{absent_host} has installed no snapshot",
        )

    def seal_and_unseal(self) -> None:
        """Seal the cluster, compare the prediction and the summary with the servers, and unseal it."""
        forwarding_standbys = self.forwarding_standbys()
        prediction = " ".join(self.cluster.play("seal", "--check").output.split())
        output = self.play("seal")
        unsealed_hosts = []
        for host, server in self.servers().items():
            if not server.call("sys/seal-status", "GET")["sealed"]:
                unsealed_hosts.append(host)
            response = server.request("GET", self.oracle.model.readable)
            assert response.status_code >= 500, f"{host} still serves requests"

        # The API seals a forwarding standby only once it leads. The last one may do so briefly, after a handover.
        assert set(unsealed_hosts) <= set(forwarding_standbys)
        assert len(unsealed_hosts) <= len(self.hosts) // 2, output
        assert ("cluster local is sealed" in output) == (not unsealed_hosts), output
        assert not unsealed_hosts or f"still unsealed: {', '.join(unsealed_hosts)}" in output, output
        assert ("keep their keys in memory" in output) == bool(unsealed_hosts), output
        assert ("keep their keys in memory" in prediction) == bool(forwarding_standbys), prediction
        self.history[-1] += f" ({len(unsealed_hosts)} left unsealed)"
        self.play("unseal")

    def take_over(self) -> None:
        """Require that `status` counts every server, and let each of them lead."""
        try:
            report = self.play("status")
        except PlayFailed:
            # No log says why autopilot calls a server unhealthy.
            with contextlib.suppress(OSError):
                print(self.server(self.hosts[0]).request("GET", "sys/storage/raft/autopilot/state").text)
            raise
        assert "is healthy" in report, report
        assert sorted(counted_voters(report)) == sorted(self.hosts), report
        self.let_counted_voters_lead(report)

    def let_counted_voters_lead(self, report: str) -> None:
        """Let each voter lead that a playbook's output calls healthy. No server may restart meanwhile."""
        counted = counted_voters(report)
        if not counted:
            return
        pids = {host: self.cluster.pid(host) for host in self.hosts}
        began = time.monotonic()
        led = each_voter_leads(self.oracle, self.servers(), counted, lambda host, number: os.kill(pids[host], number))
        self.history.append(f"({' '.join(led)} led in {time.monotonic() - began:.0f} s)")
        assert {host: self.cluster.pid(host) for host in self.hosts} == pids, "a server has restarted"

    def power_failure(self) -> None:
        """Kill all servers. Their supervisors start them again, and the stored keys have to be enough."""
        self.history.append("power failure")
        for host in self.hosts:
            os.kill(self.cluster.pid(host), signal.SIGKILL)
        if self.seal != "shamir" and any(
            "disabled = true" in path.read_text() for path in self.home.glob("cluster/etc/*/*.hcl")
        ):
            self.history.append("build, as the migration has asked")
            self.play("build")
        for server in map(self.server, self.hosts):
            until(lambda server=server: self.unseals(server, shares_in(self.cluster.shares_file)))
        self.oracle.compare(self.servers(), lag=START_SECONDS)

    # The checks

    def check(self) -> None:
        self.oracle.compare(self.servers())
        self.check_standby_reads()
        state, leader = self.state(), self.leader()
        for status in (self.server(host).request("GET", "sys/seal-status").json() for host in self.hosts):
            assert (status["sealed"], status["type"], status["migration"]) == (False, self.seal, False), status
        members = leader.request("GET", "sys/storage/raft/configuration").json()["data"]["config"]["servers"]
        assert {member["node_id"]: member["voter"] for member in members} == dict.fromkeys(self.hosts, True)
        assert leader.makes_a_root_token(shares_in(self.cluster.shares_file))
        assert self.cluster.shares_file in self.backed_up_files()
        assert self.seal != "static" or self.seal_key in self.backed_up_files()
        if self.history[-1].split()[0] not in ("build", "snapshot"):  # These have just saved the present state.
            self.open(leader.request("GET", "sys/storage/raft/snapshot").content, state)
        for path, saved in self.snapshots.items():
            self.keys_of(saved)
            if self.opened.get(path) != path.read_bytes():
                self.open(path.read_bytes(), saved)
                self.opened[path] = path.read_bytes()

    def check_standby_reads(self) -> None:
        """Check that exactly the chosen standbys of OpenBao or Vault answer a read themselves."""
        if self.product.is_holdfast:
            return
        for host in self.standbys():
            server = self.server(host)
            with server.session() as session:
                session.headers["X-Vault-No-Request-Forwarding"] = "true"
                response = session.get(f"{server.url}/v1/sys/mounts", allow_redirects=False, timeout=60)
            expected_status = 200 if host in self.reading_hosts else 307
            assert response.status_code == expected_status, f"{host} responds with {response.status_code}"

    def installed_snapshot_count(self, host: str) -> int:
        """Return how often a server has logged that a snapshot replaced its data."""
        (log,) = self.home.glob(f"cluster/log/{host}/*.log")
        return log.read_text().count("state replaced" if self.product.is_holdfast else "Installed remote snapshot")

    def backed_up_files(self) -> list[pathlib.Path]:
        """Return the files that have not changed since a run said to back them up."""
        return [file for file, content in self.backed_up.items() if file.is_file() and file.read_bytes() == content]

    def keys_of(self, state: State) -> tuple[pathlib.Path, str]:
        """Return the file of shares and the seal key for a state, from the files that the summaries have named."""
        files = sorted(self.backed_up_files(), key=lambda file: file.parent != self.seal_key.parent)
        shares = [file for file in files if file.suffix == ".json" and set(shares_in(file)) == state.shares]
        keys = [file.read_text() for file in files if file.read_text() == state.seal_key]
        assert shares, f"the shares of a snapshot are in none of {files}"
        assert keys or not state.seal_key, f"the seal key of a snapshot is in none of {files}"
        return shares[0], keys[0] if keys else ""

    def open(self, snapshot: bytes, state: State) -> None:
        """Restore a snapshot into a new server, compare its data, and make a root token."""
        keys, seal_key = self.keys_of(state)
        block = (
            {"current_key": seal_key, "current_key_id": hashlib.sha256(seal_key.encode()).hexdigest()[:8]}
            if seal_key
            else {}
        )
        seal = {state.seal: {**self.product.seals[state.seal], **block}} if state.seal != "shamir" else None
        with SingleServer(self.product.program, self.home / f"opened-{next(self.numbers)}", seal) as server:
            server.request("POST", "sys/storage/raft/snapshot-force", snapshot).raise_for_status()
            server.token = json.loads(keys.read_text())["root_token"]
            until(lambda: self.unseals(server, shares_in(keys)) and server.request("GET", "sys/mounts").ok)
            self.oracle.compare({"the opened snapshot": server}, state.model, lag=START_SECONDS)
            assert server.makes_a_root_token(shares_in(keys))
        shutil.rmtree(server.home)

    @staticmethod
    def unseals(server: Api, shares: t.Sequence[str]) -> bool:
        status = server.request("GET", "sys/seal-status").json()
        if status.get("sealed") and status["type"] == "shamir":
            server.request("PUT", "sys/unseal", {"reset": True})
            for share in shares[: status["t"]]:
                server.request("PUT", "sys/unseal", {"key": share})
        return status.get("sealed") is False

    # The operator and the clients

    def set_seal(self, seal: str) -> None:
        self.seal = seal
        self.cluster.variables["holdfast_seal"] = {} if seal == "shamir" else {seal: self.product.seals[seal]}

    def play(self, playbook: str, **variables: object) -> str:
        """Run a playbook, note the files that it says to back up, and return its output on one line.

        If the step's kill is still due, kill the run and repeat it. The output is then that of both runs.
        """
        self.cluster.use_hosts(*self.hosts)
        command = self.cluster.command(playbook, "-e", json.dumps(variables, default=str))
        killed_output = ""
        countdown = TaskCountdown(self.kill_after)
        run = run_until(self.cluster, command, countdown if self.kill_after else None)
        if run.killed:
            self.kill_after = 0
            self.history[-1] += f" ({playbook} killed at {countdown.task!r})"
            killed_output = " ".join(run.output.split())
            run = run_until(self.cluster, command)
        output = " ".join(run.output.split())
        for path in map(pathlib.Path, re.findall(r"back up (/[^\s:]+)", f"{killed_output} {output}")):
            files = sorted(path.iterdir()) if path.is_dir() else [path]
            self.backed_up.update({file: file.read_bytes() for file in files if file.is_file()})
        assert "not proven" not in output, output
        return f"{killed_output} {output}"

    def compact_log(self, leader: Api) -> None:
        """Make the leader drop the log entries that it has now."""
        write_count = 2 * TRAILING_LOGS
        value_size = HOLDFAST_LOG_BYTES // write_count if self.product.is_holdfast else 1
        for _number in range(write_count):
            leader.call(f"{KV}/filler", value="x" * value_size)
        # OpenBao and Vault compact their log when they save a snapshot.
        leader.request("GET", "sys/storage/raft/snapshot").raise_for_status()

    def backups(self) -> set[pathlib.Path]:
        """Return the snapshots that restores have saved. Their names contain the time."""
        return set(self.home.glob("cluster-snapshots/before-restore-*.snap"))

    def state(self) -> State:
        seal_key = self.seal_key.read_text() if self.seal == "static" else ""
        return State(self.oracle.model, self.seal, frozenset(shares_in(self.cluster.shares_file)), seal_key)

    def server(self, host: str) -> Api:
        return Api(
            self.cluster.url(host), json.loads(self.cluster.shares_file.read_text())["root_token"], self.cluster.ca_cert
        )

    def servers(self) -> dict[str, Api]:
        return {host: self.server(host) for host in self.hosts if host != self.absent_host}

    def leader(self) -> Api:
        return leader_of(self.servers().values())

    def standbys(self) -> list[str]:
        leader = self.leader()
        return [host for host in self.hosts if self.cluster.url(host) != leader.url]

    def forwarding_standbys(self) -> list[str]:
        """Return the standbys that must leave every request to the leader."""
        if self.product.is_holdfast:
            return []
        return [host for host in self.standbys() if host not in self.reading_hosts]

    @contextlib.contextmanager
    def stopped(self, host: str) -> t.Iterator[None]:
        """Stop a server, and keep the clients away from it while the block runs. A later `build` starts it."""
        self.cluster.stop(host)
        self.absent_host = host
        yield
        self.absent_host = ""

    @contextlib.contextmanager
    def writing(self) -> t.Iterator[None]:
        """Write from a background client while the block runs."""
        done = threading.Event()
        servers = itertools.cycle(self.servers().values())

        def write() -> None:
            while not done.wait(0.5):
                self.oracle.write(next(servers))

        client = threading.Thread(target=write)
        client.start()
        try:
            yield
        finally:
            done.set()
            client.join()
