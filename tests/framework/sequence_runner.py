# SPDX-License-Identifier: GPL-3.0-or-later
"""Takes a team's steps on a real cluster, and has each of them judged."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
import functools
import json
import os
import pathlib
import re
import shutil
import signal
import time
import typing as t

from framework import sequence_checks, sequence_features, sequence_settings
from framework.oracle import KV, LAG, LATEST, Oracle
from framework.processes import FAST
from framework.sequence_access import DECLARED_POLICIES, RECOVERED_NAMESPACE, RECOVERED_SECRETS, Access
from framework.sequence_backups import Backups, State
from framework.sequence_controller import CLUSTER_PORT, HOSTS, RETIRED, Controller, Result, Task, Variables
from framework.sequence_mistakes import Mishap, Surroundings
from framework.sequence_network import Network
from framework.sequence_products import NEW_PLUGIN, OLD_PLUGIN, Product, ldap_plugin
from framework.sequence_rules import BROKEN, Judge, Stuck
from framework.sequence_servers import Servers, end_plugins
from framework.sequence_steps import NON_VOTER, Mistake, Step
from framework.sequence_teams import Team
from framework.takeover import counted_voters, each_voter_leads
from framework.waiting import until

START_SECONDS = 120  # The time for servers to elect a leader when no playbook waits for that.
TRAILING_LOGS = 50  # The entries that OpenBao and Vault keep after a compaction, in a sequence with `catch_up`.
KEY_OFFER_SECONDS = 125  # OpenBao and Vault offer standbys a new data key for two minutes. No setting shortens it.
HOLDFAST_LOG_BYTES = 64 * 1024 * 1024  # More than holdfast's log holds. No setting shortens it.
WAIT_SECONDS = 40  # For holdfast_wait_timeout. A run that meets a fault may use all of it.
RESTORE_SECONDS = 120  # For holdfast_restore_timeout, likewise.
KEEPING_KEYS = ("status", "drill", "configure", "recover_secrets", "reboot")  # No snapshot is opened after these.
BUILD = Task("build", own_play="cluster.yml")


class Sequence:
    """One cluster, its oracle, and a team that knows only the manual and what the runs say.

    With `goes_on`, a broken rule is collected as a finding. Otherwise it is raised.
    """

    def __init__(self, product: Product, home: pathlib.Path, team: Team | None = None, goes_on: bool = False) -> None:
        self.product = product
        self.home = home
        self.team = team or Team()
        self.oracle = Oracle()
        self.cluster = Controller(home, self.team)
        self.variables = self.cluster.variables
        self.servers = Servers(self.cluster, self.oracle)
        self.access = Access(self.servers)
        self.judge = Judge(self.access, goes_on)
        self.seal = "shamir"
        self.seals: dict[str, dict[str, str]] = {"static": {}}
        self.backups = Backups(product, self.servers, self.seals)
        self.surroundings = Surroundings(product, self.access, Network(), [])
        self.mishap = Mishap(Mistake(), self.surroundings)
        self.number = 0  # Of the current step.
        self.kill_after = 0
        self.mistaken_inventories: list[Variables] = []  # Those with which this step has succeeded.
        self._stack = contextlib.ExitStack()
        self.variables.update(sequence_features.first_variables(product, self.team, home))
        if goes_on:
            self.variables.update(holdfast_wait_timeout=WAIT_SECONDS, holdfast_restore_timeout=RESTORE_SECONDS)

    def __enter__(self) -> Sequence:
        return self

    def __exit__(self, *_error: object) -> None:
        with self._stack:
            self.cluster.stop_all()
            end_plugins(self.home)
            shutil.rmtree(self.home / "cluster" / "opt", ignore_errors=True)

    def run(self, steps: t.Sequence[Step]) -> None:
        with self:
            self.take(steps)
            self.end()

    def take(self, steps: t.Sequence[Step]) -> None:
        """Take the steps from the build on, and check the cluster after each."""
        if not self.product.is_holdfast and any(step.name == "catch_up" for step in steps):
            self.variables["holdfast_node_storage_settings"] = {**FAST, "trailing_logs": str(TRAILING_LOGS)}
        if any(step.mistake.name == "cut_off" for step in steps):
            self._stack.enter_context(self.surroundings.network)
        for self.number, step in enumerate(steps):
            print(f"{self.number}. {step}", flush=True)
            self.judge.step = f"{self.number} {step.name}"
            if step.name != "build":
                self.oracle.advance(self.servers.apis())
            self.kill_after = step.kill_after
            self.mishap = Mishap(step.mistake, self.surroundings)
            self.mistaken_inventories = []
            try:
                self.judge.holds("step", functools.partial(getattr(self, step.name), *step.arguments))
            finally:
                self.mishap.undo()
            self._settle()
            self._check(step)
            self.surroundings.inventories.append(copy.deepcopy(self.variables))

    def end(self) -> None:
        """Let each voter lead, and then kill every server."""
        print("end", flush=True)
        self.judge.step = "end"
        if self.judge.holds("takeover", self.take_over):
            self.judge.holds("power_failure", self.power_failure)

    # The steps

    def build(self, size: int, seal: str) -> None:
        self._set_voters(f"n{number}" for number in range(1, size + 1))
        self._set_seal(seal)
        self.perform(BUILD, has_dry_run=False)
        self.servers.trust_controller()
        self.access.give_clients_a_token()
        if self.team.entry == "roles":  # Only the manual says so.
            self.backups.back_up(self.cluster.shares_file.parent)
        sequence_features.set_up(self.product, self.access, self._stack)

    def snapshot(self) -> None:
        self.backups.snapshots[self.number] = (self._save_snapshot(self.perform), self._state())

    def restore(self, number: int) -> None:
        """Restore the snapshot of a step. With other keys, that is refused until the team passes them."""
        path, saved = self.backups.snapshots[number]
        before = self._state()
        older_files = self.backups.saved_by_restores()
        variables: Variables = {"holdfast_snapshot_file": path}
        own_play = "restore.yml"
        if (saved.seal, saved.shares) != (before.seal, before.shares):
            refusal = self.judge.expect_refusal(Task("restore", variables)).text
            assert re.search("(?i)nothing was (sent|changed)", refusal), refusal
            if saved.seal != self.seal:
                assert "is from a cluster with" in refusal, refusal
                return
            if seal_key := re.search(r"Copy (\S+) to (\S+), run the playbook build", refusal):
                shutil.copy(*seal_key.groups())
                self.play("build")
                self.oracle.compare(self.servers.apis())
            variables = {**variables, "holdfast_restore_shares_file": self._copy_of_keys(saved)}
            own_play = ""
        if self.team.entry == "roles" and own_play:
            variables = {"snapshot_file": path}

        result = self.perform(Task("restore", variables, own_play=own_play, is_done=self._has_data_of(saved)))
        before = dataclasses.replace(before, model=self.oracle.model)  # Cutting a standby off writes a secret.
        self.oracle.model = saved.model
        files = self.backups.saved_by_restores() - older_files
        assert files, "the restore has saved no snapshot first"
        self.backups.snapshots[self.number] = (min(files), before)  # A repeated run saves the restored data as well.
        if result and result.report:
            # A killed run has printed only the module's warning, and the repeated one finds those keys valid already.
            warning = "had retired are valid again" if result.was_killed else "retired then are valid again"
            assert warning in result.text or saved.shares == before.shares
            assert pathlib.Path(re.findall(r"the state before the restore is in (\S+)", result.text)[0]) in files

    def rebuild(self, number: int) -> None:
        """Lose every server with its files, and rebuild the cluster from the snapshot of a step."""
        path, saved = self.backups.snapshots[number]
        if self.mishap.name == "cut_off":
            self.mishap.begin()
        self.cluster.stop_all()
        for directory in ("etc", "lib", "run"):
            shutil.rmtree(self.home / "cluster" / directory)
        if self.mishap.name == "other_ca":  # The manual lets it bring a new CA, which the team's login must trust.
            self.mishap.begin()
            self.mishap.keep_ca()
            self.mishap.undo()
        self.backups.put_keys_in_place(saved)
        self.oracle.model = saved.model
        variables = {"holdfast_snapshot_file": path, "holdfast_confirm": "local", "holdfast_take_over": True}
        self.perform(Task("rebuild", variables, is_done=self._has_data_of(saved)))
        for used in self.mistaken_inventories:  # Empty hosts have nothing to keep.
            self.servers.absent_hosts = [host for host in self.variables[HOSTS] if host not in used[HOSTS]]
            used.update(dict.fromkeys(self.variables.keys() - used.keys()))

    def rekey(self, *numbers: int, **variables: object) -> None:
        before = self._state()
        if numbers:
            variables["holdfast_secret_shares"], variables["holdfast_secret_threshold"] = numbers
        self.perform(Task("rekey", variables, has_writers=True))
        assert not self.servers.leader().makes_a_root_token(sorted(before.shares)), "the old keys are retired"

    def rekey_without(self, *candidates: str) -> None:
        """Rekey while the first standby among `candidates` is stopped, and bring it back too late for the new key."""
        standbys = self.servers.standbys()
        with self._stopped(next(host for host in candidates if host in standbys)):
            self.rekey()
            self.oracle.advance(self.servers.apis())
            if not self.product.is_holdfast:
                time.sleep(KEY_OFFER_SECONDS)
        self.play("build")

    def rotate_seal_key(self, *numbers: int) -> None:
        old = self.backups.seal_key.read_text()
        self.rekey(*numbers, holdfast_rotate_seal_key=True)
        files = [self.backups.seal_key, *self.home.glob("cluster/etc/*/*.hcl")]
        assert not [path for path in files if old in path.read_text()]

    def migrate(self, new: str) -> None:
        """Change the seal. The next build or restart removes the disabled block."""
        old = self.seal
        self._set_seal(new)
        if old != "shamir":
            self.variables["holdfast_seal"][old] = {**self.seals[old], "disabled": True}
        if result := self.perform(Task("build", has_writers=True, changes_seal=True)):
            assert (f"has left the seal {old}" in result.text) == (old != "shamir")
        self._set_seal(new)

    def restart(self) -> None:
        self.perform(Task("rolling_restart", own_play="restart.yml", has_writers=True))

    def grow(self, size: int = 3) -> None:
        if self.mishap.name == "cut_off":
            self.mishap.begin()
        self._set_voters(f"n{number}" for number in range(1, size + 1))
        self.perform(Task("grow", own_play="cluster.yml", has_writers=True))

    def shrink(self, *staying: str) -> None:
        leaving = [host for host in self._voters() if host not in staying]
        variables = {"holdfast_remove": leaving, "holdfast_confirm": "local"}
        if self.team.entry == "roles":
            self.variables[RETIRED] = leaving
            self.mishap.begin()
            self._set_voters(staying)
            self.servers.absent_hosts = leaving
            variables = {}
        self.perform(Task("shrink", variables, own_play="shrink.yml", has_writers=True))
        self.variables.pop(RETIRED, None)
        self._set_voters(staying)
        self.servers.absent_hosts = []

    def upgrade(self) -> None:
        """Install the newer release. Only the playbook moves mounts to the plugin that LDAP then needs."""
        self.variables.update(self.product.software())
        has_plugin = "plugin" in self.team.features
        if has_plugin:
            self.variables.setdefault("holdfast_plugins", ldap_plugin(OLD_PLUGIN))
        self.perform(Task("upgrade", own_play="" if has_plugin else "cluster.yml", has_writers=True))

    def upgrade_plugin(self) -> None:
        self.variables["holdfast_plugins"] = ldap_plugin(NEW_PLUGIN)
        self.perform(Task("upgrade", has_writers=True))

    def configure(self) -> None:
        path = f"{DECLARED_POLICIES}{self.number}"
        entries = [{"path": path, "data": {"policy": 'path "declared" { capabilities = ["read"] }'}}]
        self.oracle.watch(path)
        self.perform(Task("configure", {"holdfast_config": entries}, is_done=lambda _: bool(self._read(path))))
        self.oracle.expect(path)
        if "namespaces" in self.team.features:
            self.judge.holds("namespaces", lambda: self._check_undeclared_mount(entries))

    def _check_undeclared_mount(self, entries: list[Variables]) -> None:
        """Check that the drift report and the export have the mount in a nested namespace."""
        mount = f"{RECOVERED_NAMESPACE}sys/mounts/{KV}"
        file = self.home / f"export-{self.number}.yml"
        variables = {"holdfast_config": entries, "holdfast_config_show_drift": True}
        with self.judge.spare_token():
            report = self.cluster.run(Task("configure", variables), is_dry=True)
            export = self.cluster.run(Task("export_config", {"holdfast_export_file": file}))
        assert f"drift: {mount} has no entry" in report.text, report.error
        assert export.succeeded, export.error
        assert mount in file.read_text()

    def status(self) -> None:
        def is_done(result: Result) -> bool:
            """Return whether the run has made a diagnosis, which names a server that is cut off."""
            findings = result.report.get("findings")
            if findings is None:
                return False
            unfit_host = self.mishap.cut_off_host if self.mishap.is_active else ""
            return not unfit_host or any(re.search(rf"\b{unfit_host}\b", json.dumps(entry)) for entry in findings)

        result = self.perform(Task("status", is_done=is_done))
        if result and "namespaces" in self.team.features:
            unchecked = json.dumps(result.report.get("not_checked"))
            if RECOVERED_NAMESPACE in unchecked:
                self.judge.record("success", "namespaces", f"status has not checked {unchecked}")

    def drill(self) -> None:
        self.perform(Task("drill", {"holdfast_snapshot_file": self.backups.download()}))

    def recover_secrets(self) -> None:
        namespace = RECOVERED_NAMESPACE if "namespaces" in self.team.features else ""
        path = f"{namespace}{RECOVERED_SECRETS}{self.number}"
        self.servers.leader().call(path, value=path)
        variables = {"holdfast_snapshot_file": self.backups.download(), "holdfast_items": [path]}
        self.servers.leader().call(path, "DELETE")
        self.oracle.watch(path)
        self.perform(Task("recover_secrets", variables, is_done=lambda _: self._read(path) == {"value": path}))
        self.oracle.expect(path)
        assert self._read(path) == {"value": path}, "the recovered secret has another value"

    def recover_quorum(self, survivor: str, routine: str) -> None:
        """Lose all hosts but one, and recover. They return, meet a routine run, and are then taken back."""
        if self.mishap.name == "cut_off":
            self.mishap.begin()
        if survivor == self.mishap.cut_off_host:  # It lacks the last writes.
            survivor = self.servers.leader_host()
        self.servers.wait_for_log(survivor)
        lost_hosts = [host for host in self.servers.hosts if host != survivor]
        self.servers.stop(*lost_hosts)
        self.servers.absent_hosts = self.cluster.unreachable_hosts = lost_hosts
        until(lambda: not self.servers.active_hosts())
        if not self.product.is_holdfast:  # The manual's fence.
            self.variables[CLUSTER_PORT] = self.variables[CLUSTER_PORT] % 7 + 1
        self.perform(Task("recover_quorum", {"holdfast_confirm": "local", "holdfast_remove": lost_hosts}))
        self.judge.check_clients([self.variables, *self.mistaken_inventories])

        self.cluster.unreachable_hosts = []
        self.servers.boot(*lost_hosts)
        if routine == "snapshot":
            self._save_snapshot(self.judge.attempt)
        else:
            self.judge.attempt(BUILD if routine == "build" else Task("unseal", own_play="modules.yml"))
        self.perform(Task("recover_quorum", {"holdfast_confirm": "local"}), has_dry_run=False)
        self.servers.absent_hosts = []

    def reboot(self, extent: str, playbook: str) -> None:
        """Reboot `all` hosts or `one` standby, and bring the servers back with `unseal` or `build`."""
        if self.mishap.name == "cut_off":
            self.mishap.begin()
        hosts = self.servers.hosts
        if extent == "one":
            candidates = [*self.servers.standbys(), self.servers.leader_host()]
            hosts = [next(host for host in candidates if host != self.mishap.cut_off_host)]
        self.servers.stop(*hosts)
        self.servers.boot(*hosts)
        connected_hosts = [host for host in hosts if host != self.mishap.cut_off_host]

        def is_done(_result: Result | None = None) -> bool:
            return all(map(self.servers.is_unsealed, connected_hosts))

        if self._has_disabled_seal():
            playbook = "build"
        elif self.seal != "shamir":
            until(is_done)
        if playbook == "build":
            self.perform(BUILD)
        else:
            limit = ("--limit", hosts[0]) if extent == "one" else ()
            self.perform(Task("unseal", arguments=limit, own_play="modules.yml", is_done=is_done))

    def catch_up(self, changes_only_group: bool = False) -> None:
        """Stop a standby, change the data, and bring it back when only a snapshot can update it.

        Prefer a standby that forwards its reads.
        """
        absent_host = (self._forwarding_standbys() or self.servers.standbys())[-1]
        with self._stopped(absent_host):
            installed_before = self._installed_snapshot_count(absent_host)
            if changes_only_group:
                self.oracle.replace_member(self.servers.leader())
            else:
                self.oracle.advance(self.servers.apis())
            self._compact_log()
        self.play("build")
        until(
            lambda: self._installed_snapshot_count(absent_host) > installed_before,
            lambda: f"{absent_host} has installed no snapshot",
        )

    def seal_and_unseal(self) -> None:
        """Seal the cluster, compare the prediction and the summary with the servers, and unseal it."""
        forwarding_standbys = self._forwarding_standbys()
        prediction = self.play("seal", "--check")
        output = self.play("seal")
        unsealed_hosts = []
        for host, server in self.servers.apis().items():
            if not server.call("sys/seal-status", "GET")["sealed"]:
                unsealed_hosts.append(host)
            response = server.request("GET", self.oracle.model.readable)
            assert response.status_code >= 500, f"{host} still serves requests"

        # The API seals a forwarding standby only once it leads. The last one may do so briefly, after a handover.
        assert set(unsealed_hosts) <= set(forwarding_standbys)
        assert len(unsealed_hosts) <= len(self.servers.hosts) // 2, output
        assert ("cluster local is sealed" in output) == (not unsealed_hosts), output
        assert not unsealed_hosts or f"still unsealed: {', '.join(unsealed_hosts)}" in output, output
        assert ("keep their keys in memory" in output) == bool(unsealed_hosts), output
        assert ("keep their keys in memory" in prediction) == bool(forwarding_standbys), prediction
        self.play("unseal")

    def take_over(self) -> None:
        """Require that `status` counts every voter, and let each of them lead."""
        result = self.cluster.run(Task("status"))
        if not result.succeeded:  # No log says why autopilot calls a server unhealthy.
            with contextlib.suppress(OSError):
                print(self.servers.leader().request("GET", "sys/storage/raft/autopilot/state").text)
        assert result.succeeded, result.error
        assert "is healthy" in result.text, result.text
        assert sorted(counted_voters(result.text)) == sorted(self._voters()), result.text
        self.let_counted_voters_lead(result.text)

    def let_counted_voters_lead(self, report: str) -> None:
        """Let each voter lead that a playbook's output calls healthy. No server may restart meanwhile."""
        counted = counted_voters(report)
        if not counted:
            return
        pids = {host: self.cluster.pid(host) for host in self.servers.hosts}
        voters = {host: self.servers.api(host) for host in self._voters()}
        began = time.monotonic()
        led = each_voter_leads(self.oracle, voters, counted, lambda host, number: os.kill(pids[host], number))
        print(f"    {' '.join(led)} led in {time.monotonic() - began:.0f} s")
        assert {host: self.cluster.pid(host) for host in self.servers.hosts} == pids, "a server has restarted"

    def power_failure(self) -> None:
        """Kill all servers. Their supervisors start them again, and the stored keys have to be enough."""
        for host in self.servers.hosts:
            os.kill(self.cluster.pid(host), signal.SIGKILL)
        if self._has_disabled_seal():  # The migration has asked for this run.
            self.play("build")
        for host in self.servers.hosts:
            self.servers.unseal(host, self.cluster.shares_file)
        self.oracle.compare(self.servers.apis(), lag=START_SECONDS)

    # The runs

    def perform(self, task: Task, has_dry_run: bool = True) -> Result | None:
        """Get a task done under the step's mistake and kill. Return the result if the first attempt has succeeded."""
        kill_after, self.kill_after = self.kill_after, 0
        result = self.judge.perform(task, self.mishap, kill_after, has_dry_run)
        if self.mishap.is_active:
            self.mistaken_inventories.append(self.cluster.distort(self.variables))
            if self.mishap.edits and self._has_applied(self.mishap.edits):  # The edit then stays.
                self.variables.update(self.mishap.edits)
            self.mishap.undo()
        self.backups.follow_reminders()
        return result

    def play(self, playbook: str, *arguments: str, **variables: object) -> str:
        """Run a playbook that must succeed, and return its output on one line."""
        result = self.cluster.run(Task(playbook, variables, arguments))
        assert result.succeeded, result.output
        assert "not proven" not in result.text, result.text
        self.backups.follow_reminders()
        return result.text

    def _settle(self) -> None:
        """Apply the first rule, and bring the servers to the right inventory if a mistake has changed them."""
        is_well = self.judge.check_clients([self.variables, *self.mistaken_inventories])
        lacks_hosts = bool(self.servers.absent_hosts)
        self.servers.absent_hosts = []
        if is_well and self.mistaken_inventories and (lacks_hosts or not self._follows([self.variables])):
            self.perform(Task("upgrade" if self.mishap.edits else "build"), has_dry_run=False)
            is_well = self.judge.check_clients([self.variables])
        if is_well:
            return
        self.judge.repair()
        with contextlib.suppress(*BROKEN):
            self.oracle.compare(self.servers.apis())
            return
        self.cluster.stop_all()
        self.judge.repair()
        try:
            self.oracle.advance(self.servers.apis())  # This overwrites some of what may be damaged.
        except BROKEN as error:
            raise Stuck(str(error)) from error

    def _check(self, step: Step) -> None:
        """Check the members and the keys, and keep a snapshot for later steps."""
        holds = self.judge.holds
        self.backups.follow_reminders()
        holds("members", lambda: sequence_checks.check_members(self.servers, self._voters(), self.seal))
        if not self.product.is_holdfast:
            holds("standby_reads", lambda: sequence_checks.check_standby_reads(self.servers))
        current = (self.backups.download(), self._state())
        own = self.backups.snapshots.setdefault(self.number, current)
        holds("backups", lambda: self.backups.check(self.seal))
        if step.name not in KEEPING_KEYS:
            holds("snapshot", lambda: self.backups.open(*own))
        if step.name == "restore" and own is not current:
            holds("snapshot", lambda: self.backups.open(*current))

    # The team and its cluster

    def _voters(self) -> list[str]:
        return [host for host in self.variables[HOSTS] if host not in self._non_voters()]

    def _non_voters(self) -> list[str]:
        return [NON_VOTER] if "non_voter" in self.team.features else []

    def _set_voters(self, voters: t.Iterable[str]) -> None:
        self.variables[HOSTS] = [*voters, *self._non_voters()]

    def _set_seal(self, seal: str) -> None:
        if seal == "transit" and seal not in self.seals:
            self.seals[seal] = self._stack.enter_context(self.product.key_service())
        self.seal = seal
        self.variables["holdfast_seal"] = {} if seal == "shamir" else {seal: self.seals[seal]}

    def _has_disabled_seal(self) -> bool:
        configurations = self.home.glob("cluster/etc/*/*.hcl")
        return self.seal != "shamir" and any("disabled = true" in path.read_text() for path in configurations)

    def _has_applied(self, edits: Variables) -> bool:
        """Return whether the servers have left the values from before these edits. Let them come into service first."""
        earlier = {name: self.variables.get(name) for name in edits}
        self._follows([earlier, edits], lag=LAG)
        return not self._follows([earlier])

    def _follows(self, inventories: list[Variables], lag: float = 0) -> bool:
        try:
            sequence_settings.compare(self.servers, inventories, lag)
        except BROKEN:
            return False
        return True

    def _state(self) -> State:
        return self.backups.state(self.seal)

    def _copy_of_keys(self, state: State) -> pathlib.Path:
        """Return the backup of a state's key file, which the team has even without its home."""
        return pathlib.Path(shutil.copy(self.backups.keys_of(state)[0], self.home / f"keys-{self.number}.json"))

    def _read(self, path: str) -> t.Any:
        """Return the data at a path, or None unless a leader gives it."""
        for host in self.servers.active_hosts():
            response = self.servers.api(host).request("GET", path)
            if response.ok:
                return response.json()["data"]
        return None

    def _has_data_of(self, state: State) -> t.Callable[[Result], bool]:
        return lambda _result: self._read(LATEST) == {"value": state.model.secrets[LATEST]}

    def _save_snapshot(self, run: t.Callable[[Task], object]) -> pathlib.Path:
        path = self.backups.new_path()
        variable = "snapshot_file" if self.team.entry == "roles" else "holdfast_snapshot_file"
        run(Task("snapshot", {variable: path}, own_play="snapshot.yml", is_done=lambda _: path.exists()))
        return path

    def _forwarding_standbys(self) -> list[str]:
        """Return the standbys that must leave every request to the leader."""
        if self.product.is_holdfast:
            return []
        return [host for host in self.servers.standbys() if host not in self.team.reading_hosts]

    @contextlib.contextmanager
    def _stopped(self, host: str) -> t.Iterator[None]:
        """Stop a server, and keep the clients away from it while the block runs. A later `build` starts it."""
        self.servers.stop(host)
        self.servers.absent_hosts = [host]
        yield
        self.servers.absent_hosts = []

    def _installed_snapshot_count(self, host: str) -> int:
        """Return how often a server has logged that a snapshot replaced its data."""
        (log,) = self.home.glob(f"cluster/log/{host}/*.log")
        return log.read_text().count("state replaced" if self.product.is_holdfast else "Installed remote snapshot")

    def _compact_log(self) -> None:
        """Make the leader drop the log entries that it has now."""
        leader = self.servers.leader()
        write_count = 2 * TRAILING_LOGS
        value_size = HOLDFAST_LOG_BYTES // write_count if self.product.is_holdfast else 1
        for _number in range(write_count):
            leader.call(f"{KV}/filler", value="x" * value_size)
        # OpenBao and Vault compact their log when they save a snapshot.
        leader.request("GET", "sys/storage/raft/snapshot").raise_for_status()
