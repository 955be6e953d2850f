# SPDX-License-Identifier: GPL-3.0-or-later
"""The four rules that judge every run of a sequence. They know no single fault and no message.

- `success`: afterwards, the clients get the expected data and settings from every server, and one of them leads.
- `refusal`: it has changed nothing, and the run succeeds once the mistake is undone or the printed commands have run.
- `failure`: after any other one, the team gets back with the printed commands and its own credentials.
- `needless`: without a mistake, only what the manual names is refused. A dry run changes nothing, and predicts the end.
"""

from __future__ import annotations

import contextlib
import traceback
import typing as t

from framework import sequence_settings
from framework.oracle import Mismatch
from framework.sequence_access import Access
from framework.sequence_controller import Result, Task, Variables
from framework.sequence_mistakes import Mishap

# A fault is no mistake of the team. By the manual, these playbooks do their work without what it takes away.
UNAFFECTED = {
    "login_fails": ("status", "unseal", "drill"),
    "cut_off": ("status", "unseal", "drill", "snapshot", "configure", "recover_secrets"),
}
ONLY_READING = ("status", "drill")
BROKEN = (AssertionError, OSError)  # What a check raises. The errors of requests and of `until` are OSErrors.


class Stuck(Exception):
    """An error for a cluster that not even a root token brings to the state that the next step needs."""


class Judge:
    """The rules for one sequence. With `goes_on`, it collects findings and repairs. Otherwise it raises."""

    def __init__(self, access: Access, goes_on: bool) -> None:
        self.access = access
        self.servers = access.servers
        self.controller = access.controller
        self.goes_on = goes_on
        self.step = ""
        self.findings: dict[str, str] = {}  # The details of each, by its step, its rule and its subject.

    def record(self, rule: str, subject: str, details: str) -> None:
        """Note a broken rule. `subject` says which of its demands."""
        key = f"{self.step} {rule}:{subject}"
        assert self.goes_on, f"{key}: {details}"
        if key not in self.findings:
            print(f"    FOUND {key}: {details[:1500]}", flush=True)
            self.findings[key] = details

    @contextlib.contextmanager
    def until_stuck(self) -> t.Iterator[None]:
        """End the block with a finding if the remaining steps cannot be taken."""
        try:
            yield
        except Stuck as error:
            self.record("failure", "ends_the_sequence", str(error))

    def holds(self, subject: str, check: t.Callable[[], object], rule: str = "success") -> bool:
        """Run a check, and record its failure. A mismatch names its own subject."""
        try:
            check()
        except BROKEN as error:
            if not self.goes_on:
                raise
            if isinstance(error, Mismatch):
                parts = set().union(*error.parts.values())
                subject = "+".join(sorted(parts)) if len(parts) < 4 and "connection" not in parts else "service"
                self.record(rule, subject, str(error))
            else:
                self.record(rule, subject, "".join(traceback.format_exception(error, limit=-3, chain=False)))
            return False
        return True

    def check_clients(self, inventories: t.Sequence[Variables]) -> bool:
        """Apply the first rule. A setting may have the value of any of these inventories."""
        return (
            self.holds("data", lambda: self.servers.oracle.compare(self.servers.apis()))
            and self.holds("settings", lambda: sequence_settings.compare(self.servers, inventories))
            and self.holds("leaders", self._check_one_leader)
        )

    def perform(self, task: Task, mishap: Mishap, kill_after: int = 0, has_dry_run: bool = True) -> Result | None:
        """Get a task done, and judge each run on the way. Return the result if the first attempt has succeeded."""
        mishap.begin()
        had_leader = bool(self.servers.active_hosts())
        before = self.servers.fingerprint(had_leader)
        is_fault = mishap.is_active and mishap.name in UNAFFECTED
        prediction = None
        if has_dry_run and not is_fault and task.playbook not in ONLY_READING:
            prediction = self.controller.run(task, is_dry=True)
            if changes := self._changes_since(before, had_leader):
                self.record("needless", "dry_run", f"the dry run has changed {changes}")
                before = self.servers.fingerprint(had_leader)

        result = self.attempt(task, kill_after)
        is_refusal = not result.succeeded and not self._changes_since(before, had_leader)
        # By the manual, a run fails at its end if it cannot move the mounts of a sealed namespace.
        needed_key_holders = not (result.succeeded or is_refusal) and self._unseal_namespaces()
        has_reason = mishap.is_active or needed_key_holders
        if prediction and (result.succeeded or is_refusal or not has_reason):
            self._check_prediction(prediction, result)
        if result.succeeded:
            if task.playbook in ONLY_READING and task.is_done and not task.is_done(result):  # No client would notice.
                self.record("success", "purpose", f"{task.playbook} has succeeded without doing its work")
            return result

        if not has_reason:
            self.record("needless", "refused" if is_refusal else "failed", result.error)
            if is_refusal:
                self._finish_with_spare_token(task)
                return None
        elif self.controller.entry_point(task) in UNAFFECTED.get(mishap.name, ()):
            if not (task.is_done and task.is_done(result)):
                self.record("needless", mishap.name, result.error)
        mishap.undo()
        if is_refusal and had_leader and set(self.servers.hosts) == self._unsealed_members():
            self.holds("data", lambda: self.servers.oracle.compare(self.servers.apis()), "refusal")
        if error := self._get_back(task, result, is_refusal):
            self.record("refusal" if is_refusal else "failure", "no_way_back", f"{result.error}\n  and then: {error}")
            self._finish_with_spare_token(task)
        return None

    def expect_refusal(self, task: Task) -> Result:
        """Run a task that the manual says is refused."""
        before = self.servers.fingerprint(has_leader=True)
        result = self.controller.run(task)
        assert not result.succeeded, f"{task.playbook} was not refused"
        if changes := self._changes_since(before, had_leader=True):
            self.record("refusal", "changes", f"the refusal has changed {changes}: {result.error}")
        self.holds("data", lambda: self.servers.oracle.compare(self.servers.apis()), "refusal")
        return result

    def attempt(self, task: Task, kill_after: int = 0) -> Result:
        """Run a task once. It may not make a second leader, nor succeed beside one."""
        leaders_before = self.servers.leaders()
        with self.servers.writing() if task.has_writers else contextlib.nullcontext():
            result = self.controller.run(task, kill_after=kill_after)
        leaders = self.servers.leaders()
        if len(leaders) > 1 and (result.succeeded or len(leaders) > len(leaders_before)):
            details = f"after {self.controller.entry_point(task)}, {' and '.join(leaders)} lead"
            self.record("success" if result.succeeded else "failure", "leaders", details)
        if result.succeeded and "not proven" in result.text:
            self.record("success", "keys", "the run could not prove the keys")
        return result

    def repair(self) -> None:
        """Apply the inventory with a root token. If that fails, stop all servers first."""
        print("    repairing with a root token", flush=True)
        with self.spare_token():
            if self.servers.active_hosts() and self.controller.run(Task("build")).succeeded:
                return
            self.controller.stop_all()
            result = self.controller.run(Task("build"))
        if not result.succeeded:
            raise Stuck(result.error)

    def _get_back(self, task: Task, result: Result, is_refusal: bool) -> str:
        """Do what the team can do after it has undone its mistake. Return the last error, or "" after success."""
        if is_refusal:
            result = self.attempt(task)
            if result.succeeded:
                return ""
            self._unseal_namespaces()
        tried_commands: list[str] = []
        for has_diagnosis in (False, True):
            commands = result.commands
            if has_diagnosis:
                commands += self.controller.run(Task("status")).commands
            commands = [command for command in dict.fromkeys(commands) if command not in tried_commands]
            if not commands and (has_diagnosis or is_refusal):
                continue
            tried_commands += commands
            results = [self.controller.run_printed(command) for command in commands]
            if results and results[-1].succeeded and task.is_done and task.is_done(results[-1]):
                return ""
            result = self.attempt(task)
            if result.succeeded:
                return ""
        return result.error

    def _finish_with_spare_token(self, task: Task) -> None:
        """Reach the state that the next step needs."""
        print("    going on with a root token", flush=True)
        with self.spare_token():
            if self.controller.team.token != "root" and self.controller.run(task).succeeded:
                return
        self.repair()
        with self.spare_token():
            result = self.controller.run(task)
        if not result.succeeded:
            raise Stuck(result.error)

    @contextlib.contextmanager
    def spare_token(self) -> t.Iterator[None]:
        """Give the runs in the block a root token."""
        self.access.uses_spare_token = True
        try:
            yield
        finally:
            self.access.uses_spare_token = False

    def _unseal_namespaces(self) -> bool:
        """Let the key holders unseal their namespaces, and return whether one with a plugin's mount was sealed."""
        if "plugin" not in self.controller.team.features or not self.servers.active_hosts():
            return False
        return self.servers.oracle.unseal_namespaces(self.servers.leader())

    def _check_prediction(self, prediction: Result, result: Result) -> None:
        if prediction.succeeded and not result.succeeded:
            self.record("needless", "prediction", f"the dry run has passed, but the run says: {result.error}")
        elif result.succeeded and not prediction.succeeded:
            self.record("needless", "prediction", f"the run has passed, but the dry run says: {prediction.error}")
        elif result.succeeded and not result.was_killed:
            predicted, actual = prediction.report.get("changed"), result.report.get("changed")
            if predicted != actual:
                self.record("needless", "prediction", f"`changed` is {predicted} in the dry run, and then {actual}")

    def _check_one_leader(self) -> None:
        leaders = self.servers.leaders()
        assert len(leaders) == 1, f"the active servers are {leaders}"

    def _changes_since(self, before: dict[str, object], had_leader: bool) -> list[str]:
        after = self.servers.fingerprint(had_leader)
        return sorted(name for name in {*before, *after} if before.get(name) != after.get(name))

    def _unsealed_members(self) -> set[str]:
        """Return the members that can serve, or none without a leader."""
        if not self.servers.active_hosts():
            return set()
        return set(filter(self.servers.is_unsealed, self.servers.members()))
