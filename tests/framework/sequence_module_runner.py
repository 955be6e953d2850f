# SPDX-License-Identifier: GPL-3.0-or-later
"""A user who calls raft_bootstrap, raft_join, raft_peer and raft_snapshot, and checks what each call promises."""

from __future__ import annotations

import contextlib
import re
import sys
import time
import types
import typing as t
from unittest import mock

from ansible.module_utils.common.warnings import warn

from ansible_collections.holdfast.raft.plugins.modules import raft_bootstrap, raft_join, raft_peer, raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from framework.oracle import LATEST, Model, Oracle
from framework.proxies import PortForwarder
from framework.sequence_module_cluster import PATIENCE, Servers
from framework.sequence_module_steps import ABSENT, NAMES, NON_VOTER, PEER_ROLES, VOTER, WRONG_ADDRESSES, Step
from framework.single_server import HOLDFAST, SingleServer
from framework.waiting import until

FUTILE_WAIT = 4  # The `wait_timeout` of a task that waits for what cannot happen, such as an election.
PREDICTED = ("failed", "changed", "state", "members", "membership")
# These warnings describe the effect of the change that the user asked for, so a healthy cluster gets them too.
EFFECTS = re.compile("An even number adds no failure tolerance|the restore undoes changes of transit keys")
Result = dict[str, t.Any]


def run_once(module: types.ModuleType, options: dict[str, t.Any], check: bool = False) -> Result:
    """Run a module, print its outcome, and return its result with `failed` and `warnings`."""
    warnings: list[str] = []
    start = time.monotonic()
    with contextlib.ExitStack() as stack:
        for name, user in list(sys.modules.items()):
            if name.startswith("ansible") and vars(user).get("warn") is warn:
                stack.enter_context(mock.patch.object(user, "warn", lambda warning, **_more: warnings.append(warning)))
        try:
            result = {"failed": False, **run_module(module.main, options, check)}
        except ModuleFailed as failure:
            result = {"failed": True, "changed": False, **failure.result}
    result["warnings"] = [warning for warning in warnings if not EFFECTS.search(warning)]
    outcome = {field: result[field] for field in (*PREDICTED, "msg", "warnings") if result.get(field)}
    print(f"    {'dry run' if check else 'run'}, {time.monotonic() - start:.1f} s: {outcome or 'ok'}")
    return result


class ModuleSequence:
    """The steps of a seed. Each starts with a healthy cluster, and ends with the play that repairs it."""

    def __init__(self, servers: Servers) -> None:
        self.servers = servers
        self.setup = servers.setup
        self.oracle = Oracle()
        self.snapshot = servers.files / "cluster.snap"
        self.saved_model: Model | None = None
        self.keys = {"shares_file": str(servers.keys)}
        self.token = {"token_file": str(servers.keys)}

    def run(self, steps: t.Iterable[Step]) -> None:
        """Build the cluster and take the steps."""
        servers = self.servers
        print(self.setup)
        servers.prepare()
        for name in NAMES[: self.setup.size]:
            servers.add(name)
            servers.roles[name] = VOTER
        self.play()
        for step in steps:
            if step.action == "restore" and self.saved_model is None:
                self.save()
            self.oracle.advance(servers.serving())
            print(step)
            self.take(step)
            servers.check_quorum()
            self.oracle.compare(servers.serving())
            if not servers.is_whole():
                self.play()
            servers.check_roles()
        self.oracle.advance(servers.serving())

    def take(self, step: Step) -> None:
        """Prepare the step's server, inflict its fault, and call the modules."""
        if step.action == "join_foreign":
            self.join_foreign(step)
            return
        if step.action == "join_copied":
            self.join_copied(step.target, step.victims[0])
            return
        if step.action in WRONG_ADDRESSES:
            self.join_unreachable(step)
            return
        if step.action == "join_new":
            self.servers.add(step.target)
        self.servers.inflict(step.fault, step.victims)
        if step.action == "play":
            self.play(step.has_token)
        elif step.action in PEER_ROLES:
            self.change_role(step.target, PEER_ROLES[step.action])
        elif step.action == "join_new":
            self.join(step.target, step.has_token)
        elif step.action == "join_wiped":
            self.join_wiped(step.target)
        elif step.action == "join_removed":
            self.join_removed(step.target, step.has_token)
        elif step.action == "save":
            self.save()
        else:
            self.restore()

    def play(self, has_token: bool = True) -> None:
        """Start the members, and run the README's play. A wiped one comes last, because it needs a leader."""
        servers = self.servers
        servers.start(servers.roles)
        first, *others = sorted(servers.roles, key=lambda name: name in servers.empty)
        self.bootstrap(first)
        for name in others:
            self.join(name, has_token)
        urls = servers.urls() if self.setup.has_cluster_url else [servers.url(first)]
        voters = [name for name, role in servers.roles.items() if role == VOTER]
        result = self.call(raft_peer, {"url": urls, "node_ids": voters, **self.token})
        assert result["members"] == servers.roles
        assert servers.is_whole(), "the play has left a server sealed"
        servers.check_roles()

    def bootstrap(self, name: str) -> None:
        servers = self.servers
        is_new = not servers.keys.exists()
        options = {"url": servers.url(name), "unseal": True, "ha_storage": self.setup.has_ha_storage, **self.keys}
        if self.setup.has_peers:
            options["peers"] = [url for url in servers.urls() if url != options["url"]]
        if not is_new and not servers.has_quorum(servers.roles, unsealing=name):
            options["wait_timeout"] = FUTILE_WAIT
        self.call(raft_bootstrap, options, may_warn=not is_new and not servers.is_whole())
        servers.empty.discard(name)
        if is_new:
            servers.tune_autopilot()

    def join(self, name: str, has_token: bool) -> None:
        """Join an empty server, or unseal a member. Only a task with a token can replace a wiped member."""
        servers = self.servers
        is_empty = name in servers.empty
        is_wiped = is_empty and name in servers.members()
        options = self.join_options(name, servers.url(name), has_token or is_wiped)
        options["replace"] = is_wiped
        if not is_empty and not servers.has_quorum(servers.roles, unsealing=name):
            options["wait_timeout"] = FUTILE_WAIT
            result = self.call(raft_join, options, may_warn=True, predicted=("failed", "changed"))
            assert result["warnings"], "the task has not said that the membership is unconfirmed"
            assert result["membership"] == "unconfirmed"
            return
        result = self.call(raft_join, options)
        assert result["membership"] == ("confirmed" if "token_file" in options else "assumed")
        servers.roles.setdefault(name, VOTER)
        servers.empty.discard(name)
        until(lambda: name in servers.members(), lambda: f"{name} has not become a member", PATIENCE)

    def join_options(self, name: str, url: str, has_token: bool) -> dict[str, t.Any]:
        servers = self.servers
        contact = next(member for member in [*servers.serving(), *servers.roles] if member != name)
        options = {"url": url, "node_id": name, "leader_api_addr": servers.url(contact), **self.keys}
        options["non_voter"] = servers.roles.get(name) == NON_VOTER
        if self.setup.has_cluster_url:
            options["cluster_url"] = servers.urls()
        if has_token:
            options.update(self.token)
        return options

    def join_wiped(self, name: str) -> None:
        """Join a member that has lost its disk. A voter needs `replace`."""
        if self.servers.roles[name] == VOTER:
            options = self.join_options(name, self.servers.url(name), has_token=True)
            # With `ha_storage`, the loss shows only after the unseal.
            predicted = PREDICTED if self.servers.is_unsealed(name) or not self.setup.has_ha_storage else ()
            result = self.call(raft_join, options, may_fail=True, predicted=predicted)
            assert result["failed"], "an empty server has taken a voter's place without `replace`"
        self.join(name, has_token=True)

    def join_removed(self, name: str, has_token: bool) -> None:
        """Try to join a removed server with its old data. Then wipe it, as the error advises, and join it."""
        servers = self.servers
        servers.start([name])
        if name not in servers.empty:
            needs_token = self.setup.has_ha_storage and servers.program != HOLDFAST  # See the module's notes.
            may_doubt = not has_token and not needs_token
            options = self.join_options(name, servers.url(name), has_token or needs_token)
            if may_doubt:
                options["wait_timeout"] = FUTILE_WAIT
            predicted = PREDICTED if servers.is_unsealed(name) else ()  # The removal shows only after the unseal.
            result = self.call(raft_join, options, may_fail=True, predicted=predicted)
            assert result["failed"] or (may_doubt and result["warnings"]), f"{name} is no member, but is `ok`"
            servers.inflict("wipe", [name])
        self.join(name, has_token)

    def join_foreign(self, step: Step) -> None:
        """Try to join a server that leads a cluster of its own."""
        servers = self.servers
        home = servers.home / f"foreign-{len(list(servers.home.iterdir()))}"
        foreign = SingleServer(servers.program, home, servers.settings.get("seal"))
        foreign.configuration["storage"]["raft"]["node_id"] = step.target
        with foreign:
            servers.inflict(step.fault, step.victims)
            options = self.join_options(step.target, foreign.url, step.has_token)
            result = self.call(raft_join, options, may_fail=True)
        assert result["failed"], "a server of another cluster is `ok`"

    def join_unreachable(self, step: Step) -> None:
        """Join a server that the leader cannot reach. Then open the port or correct the address, as the errors say."""
        servers = self.servers
        name = step.target
        servers.add(name)
        port = servers.enter_context(PortForwarder(servers.processes[name].port + 1))
        servers.announce(name, port.address)
        options = self.join_options(name, servers.url(name), step.has_token)
        is_joined = servers.program == HOLDFAST  # It also uses the connection that it opens itself.
        if is_joined:
            self.join(name, step.has_token)
        else:
            for _attempt in range(2):
                error = self.failing_join(options)
                assert (port.address if step.has_token else "cluster_addr") in error

        if step.action == "join_blocked":
            port.open()
        else:
            servers.announce(name)
            if is_joined:
                return
            assert "move its data directory away" in self.failing_join(options)
            servers.inflict("wipe", [name])
        self.join_after_repair(name)

    def join_copied(self, name: str, member: str) -> None:
        """Join a server with the cluster address of a member. If that displaces the member, bring it back."""
        servers = self.servers
        servers.add(name)
        address = servers.processes[member].cluster_address
        servers.announce(name, address)
        result = run_once(raft_join, self.futile(self.join_options(name, servers.url(name), has_token=True)))
        assert result["failed"], "a server with the address of a running member is `ok`"
        assert address in result["msg"] or "cluster_addr" in result["msg"]

        servers.processes[name].stop()
        displaced = result.get("displaced", [])
        if displaced:
            assert f" {member}, because {name} has joined with its cluster address" in result["msg"]
            servers.inflict("wipe", displaced)
            removal = {"url": servers.urls(), "node_ids": [name], "state": ABSENT, **self.token}
            assert not run_once(raft_peer, removal)["failed"]
        assert set(servers.roles) - set(servers.members()) == set(displaced)
        servers.announce(name)
        servers.inflict("wipe", [name])
        for returning in [*displaced, name]:
            self.join_after_repair(returning)

    def futile(self, options: dict[str, t.Any]) -> dict[str, t.Any]:
        return {**options, "wait_timeout": 2 * FUTILE_WAIT}  # The leader must have time to admit the server.

    def failing_join(self, options: dict[str, t.Any]) -> str:
        """Run a join that cannot succeed, and return its error, which must not blame the keys."""
        result = run_once(raft_join, self.futile(options))
        assert result["failed"], "a server without data is `ok`"
        assert "refused the unseal keys" not in result["msg"]
        return result["msg"]

    def join_after_repair(self, name: str) -> None:
        """Join without `replace`. There is no dry run, because the server may finish its join at any moment."""
        servers = self.servers
        result = run_once(raft_join, self.join_options(name, servers.url(name), has_token=True))
        assert not result["failed"], result["msg"]
        assert (result["membership"], result["warnings"]) == ("confirmed", [])
        servers.roles.setdefault(name, VOTER)
        servers.empty.discard(name)

    def change_role(self, name: str, role: str) -> None:
        """Call raft_peer. It may refuse only for the sake of the quorum, and must then succeed after the repair."""
        servers = self.servers
        options = {"url": servers.urls(), "node_ids": [name], **self.token}
        roles = {**servers.roles, name: role}
        if role == ABSENT:
            options["state"] = ABSENT
            del roles[name]
        else:
            options["role"] = role
        result = self.call(raft_peer, options, may_fail=not servers.has_quorum(roles), may_warn=not servers.is_whole())
        if result["failed"]:
            self.play()
            result = self.call(raft_peer, options)
        servers.roles = roles
        assert result["members"] == roles
        assert servers.members() == roles

    def save(self) -> None:
        options = {"url": self.servers.urls(), "path": str(self.snapshot), **self.token}
        self.call(raft_snapshot, options, may_warn=not self.servers.is_whole())
        self.saved_model = self.oracle.model

    def restore(self) -> None:
        options = {"url": self.servers.urls(), "path": str(self.snapshot), "state": "restored"}
        self.call(raft_snapshot, {**options, **self.keys, **self.token}, may_warn=not self.servers.is_whole())
        self.oracle.model = self.saved_model

    def call(
        self,
        module: types.ModuleType,
        options: dict[str, t.Any],
        may_fail: bool = False,
        may_warn: bool = False,
        predicted: t.Sequence[str] = PREDICTED,
    ) -> Result:
        """Run a module in check mode, for real, and a second time. Return the result of the real run."""
        description = f"{module.__name__.rpartition('.')[2]} {options}".replace(f"{self.servers.files}/", "")
        for name, process in self.servers.processes.items():
            description = description.replace(process.url, name)
        print(f"  {description}")
        had_quorum = self.servers.has_quorum(self.servers.roles)
        before = self.observe()
        prediction = run_once(module, options, check=True)
        assert self.observe() == before, "the dry run has changed something"

        result = run_once(module, options)
        repetition = {"failed": False, "changed": False, "warnings": []}
        if not result["failed"] and options.get("state") != "restored":
            repetition = self.repeat(module, options)
        if had_quorum:
            self.servers.check_quorum()  # It writes, so it would have changed a second snapshot.

        assert may_fail or not result["failed"], result["msg"]
        for field in predicted:
            assert prediction.get(field) == result.get(field), f"the dry run has predicted another `{field}`"
        assert not repetition["failed"], repetition["msg"]
        assert not repetition["changed"], "the second run is not `ok`"
        warnings = [*prediction["warnings"], *result["warnings"], *repetition["warnings"]]
        assert may_warn or may_fail or not warnings, f"a needless warning: {warnings}"
        return result

    def repeat(self, module: types.ModuleType, options: dict[str, t.Any]) -> Result:
        """Run a module again. After a fault, a snapshot may differ until the new leader has made its own writes."""
        deadline = time.monotonic() + PATIENCE
        may_be_busy = module is raft_snapshot and not self.servers.is_whole()
        result = run_once(module, options)
        while result["changed"] and may_be_busy and time.monotonic() < deadline:
            result = run_once(module, options)
        return result

    def observe(self) -> dict[str, t.Any]:
        """Return what a dry run must not change. After a fault, do not ask the leader, which may not be elected yet."""
        servers = self.servers
        names = {*servers.roles, *servers.empty}  # A removed Vault seals itself at some time.
        if self.setup.has_ha_storage and self.setup.has_auto_unseal:
            names -= servers.empty  # These find the data in the database, and unseal themselves.
        state: dict[str, t.Any] = {name: servers.status(name) for name in names}
        state["files"] = {path.name: path.read_bytes() for path in servers.files.iterdir()}
        if self.oracle.model.mount and servers.is_whole():
            state["members"] = sorted(servers.members())
            state["data"] = servers.leader().read(LATEST)
        return state
