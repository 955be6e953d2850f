# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a migration's steps in the order of the playbook, with failures and interruptions. The modules are fakes."""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import pathlib
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import symptoms
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate import record as inventories
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.findings import is_name
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.record import Inventory, Item, pack
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions import converter
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate import stages as migrate_stages
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate.clusters import Clusters
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate.record import Record
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.migrate.server_work import NewCluster
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory import paths
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import OVERRIDES
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import Servers, run_inputs, step
from ansible_collections.holdfast.raft.tests.unit.plugins.step_functions import as_returned, named

STEPS = ("plan", "save", "restore", "unseal", "prove", "settle", "release", "end")
READING = ("raft_info", "raft_keys_info", "migration_check")
PROVEN = {"status": "proven", "reason": ""}
PROOFS = {"seal_type": "shamir", "seal_key_id": "", "shares": PROVEN, "seal_key": PROVEN}
STATIC = {**PROOFS, "seal_type": "static", "seal_key_id": "one"}
TRANSIT = {**PROOFS, "seal_type": "transit", "shares": {"status": "unproven", "reason": "check mode"}}
NOT_ACCEPTED = {
    "left_behind": [{"name": "aws/", "what": "no such engine", "accepted": False}],
    "refusals": ["no consent; name each with --leave-behind to accept that"],
    "consents": ["no consent; name each with --leave-behind to accept that"],
}
ROLE = Item("role", "db/static-roles/app", {"username": "1"}, exact=False, route="database/static-roles/{}")
SCHEDULED = ROLE._replace(fields={**ROLE.fields, "rotation_schedule": "2"})
FINDING = "db/static-roles/app:rotation_schedule"


@pytest.fixture(autouse=True)
def controller(monkeypatch, clock):
    """Install no converter, do not wait for the disk, and let a minute pass whenever a step pauses."""
    monkeypatch.setattr(os, "fsync", lambda _file: None)
    clock.shortest_pause = 60
    monkeypatch.setattr(converter, "install", lambda _variables: "holdfast")
    monkeypatch.setattr(converter, "sys", types.SimpleNamespace(platform="linux"))
    # Each of the many runs would resolve the same paths again.
    monkeypatch.setattr(paths, "playbook_dir_variants", functools.cache(paths.playbook_dir_variants))


FUNCTIONS = ("read_new_cluster", "read_declared", "read_rotations", "tidy_copy", "revoke_jobs")
RESULTS = {"convert_snapshot": "report", "read_declared": "declared", "read_rotations": "rotations"}


class Killed(BaseException):
    """The end of the controller's process."""


class Cluster:
    """A cluster of two servers. `data` names the cluster whose data, keys and token it has."""

    def __init__(self, name, product):
        self.name, self.product, self.version, self.hosts = name, product, "2.0.1", [f"{name}1", f"{name}2"]
        self.running, self.sealed, self.data, self.canaries, self.index = set(self.hosts), False, name, False, 50
        # The servers in `filled` have the cluster's data.
        self.members, self.filled = list(self.hosts), list(self.hosts)
        self.seal_type = "shamir"
        self.cut_off = set()  # The controller gets no response from these servers.

    @property
    def serves(self):
        return self.running >= set(self.members) and not self.sealed

    def status(self, host):
        up = host in self.running - self.cut_off
        return {
            **{"url": f"https://{host}:8200", "reachable": up, "silent": not up, "sealed": up and self.sealed},
            **{"is_leader": self.serves and host == self.hosts[0], "committed_index": self.index},
            **{"product": self.product, "version": self.version, "cluster_id": self.name},
            "seal_type": self.seal_type,
        }


class World:
    """Both clusters, the modules that act on them, and the playbook's tasks between the steps.

    `answers` overrides fields of a module's result, by a key such as `new raft_snapshot` or
    `new migration_proof compared`.
    """

    def __init__(self, home, source="Vault", target="holdfast"):
        self.home, self.old, self.new = home, Cluster("old", source), Cluster("new", target)
        for name in ("old", "new"):
            (home / name / "secrets").mkdir(parents=True)
            self.keys(name).write_text(name)
        self.answers, self.calls, self.said, self.unstoppable = {}, [], [], set()
        self.proven, self.restored = False, ""
        self.items = [[ROLE]]  # The old cluster's objects in each inventory of the trial. The last ones stay.
        self.copy, self.unreadable = [ROLE], {}  # `copy` may be the error that opening it raises.
        self.earlier = {}
        self.writes = 0  # The number of snapshots that a client's write follows.
        self.written_kind = "secret"
        self.large_secrets, self.checked_secrets = [], []
        self.lifetime = -1  # The number of actions after which the controller is killed.
        seen = {"_hf_data": {"installed": True, "last_index": 50}}
        of_old = {"holdfast_cluster_name": "legacy", "holdfast_home": f"{home}/old"}
        self.hosts = {
            **{host: dict(seen) for host in self.new.hosts},
            **{host: {**seen, **of_old} for host in self.old.hosts},
        }

    def keys(self, name):
        return self.home / name / "secrets" / "init.json"

    @property
    def stage(self):
        return Record.load(f"{self.home}/new/migration").stage

    @property
    def out_of_service(self):
        return [name for name in ("old", "new") if (self.home / name / "out-of-service").exists()]

    def called(self, name):
        return [options for called, options in self.calls if called == name]

    def planned(self, **variables):
        given = {"holdfast_home": f"{self.home}/new", "holdfast_migrate_from": "old", **variables}
        return run_inputs("migrate", hosts=self.hosts, groups={"old": self.old.hosts}, **given)

    def run(self, names=STEPS, **variables):
        """Run the playbook, and return the result of its last step."""
        self.changed = False
        for host, values in self.hosts.items() if "plan" in names else ():
            values.pop("_hf_stopped", None)
            values["_hf_data"] = {**values["_hf_data"], "running": host in self.old.running | self.new.running}
        for name in names:
            migration = migrate_stages.Migration(
                Clusters(self.planned(**variables), self.module), self.earlier, self.open_copy
            )
            plays = {
                **dict.fromkeys(("save", "restore", "unseal", "prove"), "migrating_hosts"),
                "release": "rolling_back",
            }
            found = getattr(migration, name)() if name not in plays or migration.plays()[plays[name]] else {}
            self.earlier = found if name == "plan" else {}
            self.changed, self.said = self.changed or migration.changed, [*self.said, *found.get("summary", ())]
            if found.get("refusal"):
                raise RaftError(f"{found['refusal']}. Nothing was changed")
            if found.get("keys_due"):
                assert self.new.data == "old", "the new cluster would lose its own keys"
                self.act()
                self.keys("new").write_text(pathlib.Path(found["other_shares"]).read_text())
            for host, starts in (
                *((host, False) for host in found.get("stopping", ())),
                *((host, True) for host in found.get("starting", ())),
            ):
                self.switch(host, starts)
            self.rejoin(found)
        return found

    def rejoin(self, found):
        """Do what steps/rejoin.yml does."""
        for host in found.get("emptied", ()):
            assert host not in self.new.members
            self.act()
            self.hosts[host]["_hf_data"] = {"installed": True, "last_index": 0}
        for host in found.get("joining", ()):
            assert (found["first_url"], found["join_keys"]["shares_file"]) == (
                "https://new1:8200",
                str(self.keys("new")),
            )
            self.act()
            if host in found["emptied"]:
                self.new.members.append(host)
                self.new.filled.append(host)
                self.hosts[host]["_hf_data"]["last_index"] = 60
            self.act()

    def open_copy(self, _clusters, snapshot, task):
        self.calls.append(("new copy", {"snapshot": pathlib.Path(snapshot).read_text(), **task}))
        if isinstance(self.copy, Exception):
            raise self.copy  # pylint: disable=raising-bad-type
        return {
            "inventory": pack(Inventory(self.new.product.lower(), "", items=self.copy)),
            "unreadable": self.unreadable,
        }

    def switch(self, host, starts):
        self.act()
        cluster = self.old if host in self.old.hosts else self.new
        if starts:
            cluster.sealed |= host not in cluster.running
            cluster.running.add(host)
            return
        if host not in self.unstoppable:
            cluster.running.discard(host)
        self.hosts[host]["_hf_stopped"] = {
            "last_index": cluster.index + cluster.hosts.index(host),
            "running": host in cluster.running,
        }

    def act(self):
        assert not (self.old.running and self.new.running and self.new.data == "old"), (
            "two clusters run with the same data"
        )
        self.lifetime -= 1
        if self.lifetime == -1:
            raise Killed

    def module(self, target, tolerate=False, **options):
        module, options = named(target, options)
        options.update(options.pop("options", {}))
        act = self.act if module not in READING else lambda: None
        act()
        cluster = self.old if module == "convert_snapshot" or "//old" in options["url"][0] else self.new
        name = " ".join(filter(None, (cluster.name, module, options.get("state"))))
        self.calls.append((name, options))
        given = self.answers.get(name, {})
        if given.get("failed") and not (given.get("needs_restart") or given.get("opened")):
            found = {"msg": f"{module} failed", **given}
        elif module.startswith(("migration_", *FUNCTIONS)) and not self.accepts(cluster, options):
            found = {"failed": True, "msg": "permission denied"}
        else:
            found = {**getattr(self, module)(cluster, **options), **given}
        act()
        if found.get("failed") and not tolerate:
            raise RaftError(found["msg"], *symptoms.of_result(found))
        if module == "read_new_cluster":
            return NewCluster(**found)
        if module in ("raft_info", "statuses"):
            return as_returned(module, found)
        return found.get(RESULTS.get(module), found)

    @staticmethod
    def accepts(cluster, options):
        return (
            cluster.serves
            and bool(options.get("token_file"))
            and pathlib.Path(options["token_file"]).read_text() == cluster.data
        )

    def raft_info(self, cluster, **options):
        known = self.accepts(cluster, options)
        members = [{"node_id": host} for host in cluster.members if known]
        nodes = [node for node in map(cluster.status, cluster.hosts) if node["url"] in options["url"]]
        return {"nodes": nodes, "members": members, "token_known": known, "leader": cluster.serves}

    def raft_peer(self, cluster, node_ids, **options):
        assert (self.accepts(cluster, options), options["state"], self.stage) == (True, "absent", "stopped")
        cluster.members = [host for host in cluster.members if host not in node_ids]
        return {}

    def raft_keys_info(self, _cluster, **_options):
        return PROOFS

    def raft_unseal(self, cluster, shares_file, **_options):
        if not cluster.running or (cluster.sealed and pathlib.Path(shares_file).read_text() != cluster.data):
            return {"failed": True, "msg": "the servers cannot be unsealed"}
        cluster.sealed = False
        return {}

    def raft_snapshot(self, cluster, path, state="saved", **options):
        if not self.accepts(cluster, options):
            return {"failed": True, "msg": "permission denied"}
        if state == "restored":
            assert (options["force"], options["take_over"], options["shares_file"]) == (
                True,
                True,
                str(self.keys("old")),
            )
            assert self.stage == "stopped"
            assert len(options["url"]) == len(cluster.members) == (2 if cluster.product == "holdfast" else 1)
            cluster.filled = list(cluster.members)
            cluster.data, cluster.canaries, cluster.sealed = "old", True, True
            self.restored = pathlib.Path(path).read_text()
            return {}
        pathlib.Path(path).write_text(f"index {cluster.index}")
        found = {"index": cluster.index}
        if cluster.canaries and self.writes:
            cluster.index, self.writes = cluster.index + 1, self.writes - 1
        return found

    def convert_snapshot(self, _cluster, path, dest="", **_options):
        content = pathlib.Path(path).read_text()
        if dest:
            pathlib.Path(dest).write_text(f"{content}, converted")
        return {"report": {"notes": ["of the converter"], "kept_tokens": ["root"], "left_behind": [], "refusals": []}}

    def migration_check(self, _cluster, to, leave_behind, known_secrets, **_options):
        self.checked_secrets.append(known_secrets)
        found = {
            "moves": {"secrets": known_secrets["count"] if known_secrets else 7},
            "changed": False,
            "notes": ["of the check"],
            "remove_after": ["aws/"],
            "audit_devices": {"syslog/": {"type": "syslog"}},
        }
        return {
            **found,
            "to": to,
            "seal": "shamir",
            "findings": [],
            "accepted": list(filter(is_name, leave_behind)),
        }

    def read_new_cluster(self, _cluster, **_options):
        return {"contents": [], "types": {}, "admits_tls12": {}}

    def read_declared(self, _cluster, **_options):
        return {"declared": {ROLE.route: ["username"]}}

    def read_rotations(self, _cluster, **_options):
        return {"rotations": {}}

    def tidy_copy(self, _cluster, **_options):
        return {}

    revoke_jobs = tidy_copy
    statuses = raft_info

    def migration_canaries(self, cluster, state, **_options):
        assert self.stage != "none", "canaries without a record would never be removed"
        cluster.canaries = state == "present"
        return {}

    def migration_proof(self, cluster, state, path, **options):
        if options.get("hash_key"):
            items = self.items.pop(0) if len(self.items) > 1 else self.items[0]
            inventories.save(
                Inventory(cluster.product.lower(), "", items=items, declared={ROLE.route: list(SCHEDULED.fields)}), path
            )
            return {"known_secrets": {"count": 7, "large": self.large_secrets}}
        if state == "recorded":
            items = [ROLE, *(Item(self.written_kind, str(index), {}) for index in range(50, cluster.index))]
            inventories.save(Inventory(cluster.product.lower(), "", items=items), path)
        self.proven = state == "compared"
        assert cluster.canaries
        assert pathlib.Path(path).exists()
        return {"counts": {"secret": 1}, "not_compared": {}, "settings_only": [], "fields_not_compared": []}

    def assert_moved(self, result):
        assert (result["migrated_hosts"], self.stage, self.out_of_service) == (self.new.hosts, "done", ["old"])
        assert (self.new.serves, self.new.data, self.new.canaries, self.old.running) == (True, "old", False, set())
        assert self.keys("new").read_text() == "old"
        assert self.proven
        assert self.new.members == self.new.filled == self.new.hosts
        assert result["empty_cluster_id"] == "new"
        assert [path.name for path in (self.home / "new" / "migration").iterdir()] == ["record.json"]

    def assert_back(self):
        assert (self.old.serves, self.old.canaries) == (True, False)
        if self.stage == "returned":
            assert (self.new.running, self.out_of_service) == (set(), ["new"])
        else:
            assert (self.new.serves, self.new.data, self.out_of_service) == (True, "new", [])
            assert not (self.home / "new" / "migration").exists()

    def assert_untouched(self):
        self.assert_back()
        assert self.stage == "none"


@pytest.mark.parametrize(("target", "restored"), [("holdfast", "index 50, converted"), ("OpenBao", "index 50")])
def test_a_move_is_proven_and_happens_once(tmp_path, target, restored):
    world = World(tmp_path, target=target)
    world.assert_moved(world.run())
    assert (world.changed, world.restored) == (True, restored)
    assert {"equal in both clusters (secret: 1)", "note: of the check"} <= set(world.said)
    assert all(
        any(text in line for line in world.said) for text in ("stop all writers first", "which did not move: 1.")
    )
    (proof,) = world.called("new migration_proof compared")
    assert proof["report"].get("kept_tokens") == (["root"] if target == "holdfast" else None)
    (removing,), (revoking,) = world.called("new tidy_copy"), world.called("new revoke_jobs")
    assert (removing["remove"], revoking["hosts"]) == (["aws/"], world.old.hosts)
    assert world.called("new copy")[0]["snapshot"] == restored
    world.calls.clear()
    assert world.run()["migrated_hosts"] == world.new.hosts
    assert (world.changed, {name.split()[1] for name, _options in world.calls}) == (False, {"raft_info"})
    moved = {"migrated_hosts": world.new.hosts}
    last_plan = step("migrate", "plan_token")(world.planned(), Servers(raft_info={"members": [{}]}), moved)
    assert (last_plan["has_token"], last_plan["migrated_hosts"]) == (True, world.new.hosts)
    with pytest.raises(RaftError, match="The data has moved, but holdfast cannot be read with its token"):
        step("migrate", "plan_token")(world.planned(), Servers(raft_info={"members": []}), {})


def interrupted(tmp_path, prepare=lambda _world: None, target="holdfast", **variables):
    """Yield a world for each different state in which a killed run can leave it."""
    seen = []
    for lifetime in itertools.count():
        world = World(tmp_path / str(lifetime), target=target)
        prepare(world)
        world.lifetime = lifetime
        with contextlib.suppress(Killed):
            world.run(**variables)
            return
        state = (
            world.stage,
            world.out_of_service,
            world.keys("new").read_text(),
            repr(vars(world.old)),
            repr([vars(world.new), world.hosts]),
        )
        if state not in seen:
            seen.append(state)
            yield world


@pytest.mark.parametrize(("target", "suffix"), [("holdfast", ", converted"), ("OpenBao", "")])
def test_a_killed_move_is_finished_by_the_next_run(tmp_path, target, suffix):
    stages = set()
    for world in interrupted(tmp_path, target=target):
        stage, run_id = world.stage, Record.load(f"{world.home}/new/migration").run_id
        stages.add(stage)
        world.calls.clear()
        world.old.index += 7 * (stage == "stopping")  # A server that still ran has accepted writes.
        world.assert_moved(world.run())
        assert world.restored == f"index {world.old.index}{suffix}"
        assert bool(world.called("new raft_snapshot restored")) == (stage not in ("restored", "proven"))
        assert run_id in ("", Record.load(f"{world.home}/new/migration").run_id)
    assert stages == {"none", "begun", "stopping", "stopped", "restored", "proven"}


@pytest.mark.parametrize("target", ["holdfast", "OpenBao"])
def test_a_killed_move_can_be_undone(tmp_path, target):
    for world in interrupted(tmp_path, target=target):
        if (stage := world.stage) != "none":
            assert "rollback_reason" not in world.run(holdfast_back=True)
            world.assert_back()
            assert world.stage == ("none" if stage in ("begun", "stopping") else "returned")


@pytest.mark.parametrize("back", [True, False])
def test_a_killed_return_is_finished_by_any_run(tmp_path, back):
    stages = set()
    for world in interrupted(tmp_path, World.run, holdfast_back=True):
        if world.stage != "done":
            stages.add(world.stage)
            assert ("rollback_reason" in world.run(holdfast_back=back)) is not back
            world.assert_back()
    assert stages == {"returning"}


@pytest.mark.parametrize(
    ("name", "answer", "stage", "cause"),
    [
        ("old convert_snapshot", {"failed": True}, "none", "convert_snapshot failed"),
        ("old convert_snapshot", {"report": NOT_ACCEPTED}, "none", "holdfast_leave_behind=aws/"),
        ("new raft_snapshot restored", {"failed": True}, "returned", "raft_snapshot failed"),
        ("new raft_unseal", {"failed": True}, "returned", "raft_unseal failed"),
        ("new tidy_copy", {"failed": True}, "returned", "tidy_copy failed"),
        ("new migration_proof compared", {"failed": True}, "returned", "migration_proof failed"),
    ],
)
def test_a_failure_after_the_stop_puts_the_old_cluster_back(tmp_path, name, answer, stage, cause):
    world = World(tmp_path)
    world.run(STEPS[:2])
    world.answers[name] = answer
    result = world.run(STEPS[2:])
    assert cause in result["rollback_reason"]
    assert ("migrated_hosts" in result, world.stage) == (False, stage)
    world.assert_back()


@pytest.mark.parametrize("name", ["new raft_snapshot restored", "new tidy_copy"])
def test_the_last_error_has_the_advice_for_its_cause(tmp_path, name):
    world = World(tmp_path)
    world.run(STEPS[:2])
    world.answers[name] = {"failed": True, **symptoms.as_result([symptoms.next_playbook("status")])}
    cause = world.run(STEPS[2:])["rollback_reason"].partition("The cause: ")[2]
    assert cause.startswith(f"{name.split()[1]} failed: ")
    assert "status" in cause.split()[-1]


def test_servers_are_restarted_if_the_restored_keys_need_it(tmp_path):
    world = World(tmp_path)
    world.answers["new raft_snapshot restored"] = {"failed": True, "needs_restart": True}
    assert world.run(STEPS[:3]) == {"stopping": world.new.hosts, "starting": world.new.hosts}
    assert world.run(STEPS[:1]) == {"stopping": world.new.hosts, "starting": world.new.hosts}
    world.run(STEPS[3:4])
    assert world.run(STEPS[:1]) == {"stopping": [], "starting": []}
    world.assert_moved(world.run())
    world.new.sealed = True
    assert world.run(STEPS[:1]) == {}, "a finished migration restarts nothing"


@pytest.mark.parametrize(
    ("target", "seal_type", "hosts"),
    [
        ("OpenBao", "static", ["new1"]),
        ("Vault", "transit", ["new1"]),
        ("OpenBao", "shamir", []),
        ("holdfast", "static", []),
    ],
)
def test_a_server_with_auto_unseal_is_restarted_before_others_join(tmp_path, target, seal_type, hosts):
    world = World(tmp_path, target=target)
    world.new.seal_type = seal_type
    assert world.run(STEPS[:3]) == {"stopping": hosts, "starting": hosts}
    world.run(STEPS[3:4])
    assert world.run(STEPS[:1]) == {"stopping": hosts, "starting": hosts}
    world.assert_moved(world.run())


def test_no_server_is_restarted_before_it_has_the_snapshot(tmp_path):
    world = World(tmp_path)
    world.run(STEPS[:2])
    world.raft_snapshot = lambda _cluster, **_options: {"failed": True, "needs_restart": True}
    assert "to receive the snapshot" in world.run(STEPS[2:])["rollback_reason"]
    world.assert_back()


def test_the_converter_tries_the_new_clusters_seal(tmp_path):
    world = World(tmp_path)
    world.answers = {"old raft_keys_info": STATIC, "new raft_keys_info": STATIC}
    world.assert_moved(world.run(holdfast_seal={"static": {}}))
    seals = {(options["seal"], options["seal_key_file"]) for options in world.called("old convert_snapshot")}
    assert seals == {('{"static": {}}', f"{tmp_path}/new/secrets/seal.key")}


def test_nothing_is_sent_to_a_cluster_without_a_leader(tmp_path):
    world = World(tmp_path)
    world.run(STEPS[:2])
    world.new.running.discard("new2")
    assert "holdfast to elect a leader" in world.run(STEPS[2:])["rollback_reason"]
    assert not world.called("new raft_snapshot restored")


def test_the_other_servers_join_only_after_the_proof(tmp_path):
    world = World(tmp_path, target="OpenBao")
    world.run(STEPS[:2])
    world.answers["new migration_proof compared"] = {"failed": True}
    assert "migration_proof failed" in world.run(STEPS[2:])["rollback_reason"]
    assert (world.new.filled, world.hosts["new2"]["_hf_data"]["last_index"]) == (["new1"], 50)
    world.assert_back()


def test_no_server_is_emptied_if_the_membership_is_unknown(tmp_path):
    world = World(tmp_path, target="OpenBao")
    world.run(STEPS[:5])
    world.answers["new raft_info"] = {"members": []}
    with pytest.raises(RaftError, match="membership of holdfast cannot be read on new1"):
        world.run(STEPS[5:])


def test_a_sealed_new_cluster_is_opened_with_its_own_keys(tmp_path):
    world = World(tmp_path)
    world.run(STEPS[:2])
    world.new.sealed = True
    world.assert_moved(world.run(STEPS[2:]))


@pytest.mark.parametrize(
    ("kind", "consent", "message"),
    [("token", "", "holdfast_leave_behind=new-logins"), ("secret", "new-logins", "the secret 52 was created")],
)
def test_clients_that_keep_writing_are_noticed_before_the_stop(tmp_path, kind, consent, message):
    world = World(tmp_path, target="OpenBao")
    world.writes, world.written_kind = 9, kind
    with pytest.raises(RaftError, match=message):
        world.run(holdfast_leave_behind=consent)
    assert (world.old.serves, world.old.canaries, world.stage, world.out_of_service) == (True, False, "none", [])
    world.writes = 0
    world.assert_moved(world.run())


def test_no_line_of_the_report_is_printed_twice(tmp_path):
    world = World(tmp_path)
    world.run()
    assert world.said.count("note: of the converter") == world.said.count("note: of the check") == 1


@pytest.mark.parametrize(
    ("writes", "kind", "snapshots"), [(0, "secret", 1), (1, "secret", 2), (2, "secret", 3), (9, "token", 2)]
)
def test_a_write_during_the_inventory_leads_to_a_new_snapshot(tmp_path, writes, kind, snapshots):
    world = World(tmp_path, target="OpenBao")
    world.writes, world.written_kind = writes, kind
    world.run(STEPS[:1])
    world.calls.clear()
    world.run(STEPS[1:], holdfast_leave_behind="new-logins")
    order = [name for name, _options in world.calls if name in ("old raft_snapshot", "old migration_proof recorded")]
    assert order == ["old raft_snapshot", "old migration_proof recorded"] * snapshots
    assert world.restored == f"index {49 + snapshots}"


@pytest.mark.parametrize("sealed", [False, True])
def test_nothing_is_restored_while_an_old_server_responds(tmp_path, sealed):
    world = World(tmp_path)
    world.unstoppable = {"old2"}
    world.run(STEPS[:2])
    world.old.sealed = sealed
    with pytest.raises(RaftError, match="legacy must be stopped now, and it responds on old2"):
        world.run(STEPS[2:])
    assert (world.stage, world.new.data) == ("stopping", "new")


@pytest.mark.parametrize(
    ("answer", "error"),
    [({"failed": True}, "cannot be queried"), ({"nodes": [{"reachable": False, "silent": False}]}, "must be stopped")],
)
def test_a_server_of_unknown_state_does_not_count_as_stopped(tmp_path, answer, error):
    world = World(tmp_path)
    world.run(STEPS[:2])
    world.answers["old raft_info"] = answer
    with pytest.raises(RaftError, match=error):
        world.run(STEPS[2:], **OVERRIDES)
    assert (world.stage, world.new.data) == ("stopping", "new")


@pytest.mark.parametrize("overrides", [{}, OVERRIDES])
def test_a_move_does_not_continue_while_an_old_server_runs_without_responding(tmp_path, overrides):
    world = World(tmp_path)
    world.run(STEPS[:3])
    world.new.running, world.old.running, world.old.cut_off = set(), {"old1"}, {"old1"}
    with pytest.raises(RaftError, match="its service has not stopped on old1"):
        world.run(**overrides)


@pytest.mark.parametrize("report", [{"last_index": 50, "running": True}, {"last_index": 50}])
def test_nothing_is_restored_until_each_host_reports_the_stop(tmp_path, report):
    world = World(tmp_path)
    world.run(STEPS[:2])
    world.hosts["old2"]["_hf_stopped"] = report
    with pytest.raises(RaftError, match="its service has not stopped on old2"):
        world.run(STEPS[2:], **OVERRIDES)
    assert (world.stage, world.new.data) == ("stopping", "new")


def test_the_old_cluster_stays_stopped_while_a_copy_runs_without_responding(tmp_path):
    world = World(tmp_path)
    world.run()
    world.unstoppable = world.new.cut_off = {"new2"}
    with pytest.raises(RaftError, match="its service has not stopped on new2"):
        world.run(holdfast_back=True, **OVERRIDES)
    assert world.old.running == set()


def test_a_cluster_of_unknown_contents_does_not_count_as_empty(tmp_path):
    world = World(tmp_path)
    world.answers["new read_new_cluster"] = {"failed": True}
    with pytest.raises(RaftError, match="read_new_cluster failed"):
        world.run(**OVERRIDES)
    world.assert_untouched()


def test_a_record_with_an_unknown_stage_stops_the_return(tmp_path):
    world = World(tmp_path)
    progress = Record(old_home=f"{tmp_path}/old")
    progress.stage = "unknown"
    progress.store(f"{tmp_path}/new/migration")
    with pytest.raises(RaftError, match="is damaged"):
        world.run(holdfast_back=True)


def test_the_old_cluster_stays_stopped_while_a_copy_responds(tmp_path):
    world = World(tmp_path)
    world.run()
    world.unstoppable = {"new2"}
    with pytest.raises(RaftError, match="holdfast must be stopped now, and it responds on new2"):
        world.run(holdfast_back=True)
    assert (world.old.running, world.out_of_service) == (set(), ["old", "new"])


def test_a_move_does_not_continue_after_the_old_cluster_was_started(tmp_path):
    world = World(tmp_path)
    world.run(STEPS[:3])
    world.new.running, world.old.running = set(), {"old1"}
    with pytest.raises(RaftError, match="It may have newer data than the copy"):
        world.run()
    world.run(holdfast_back=True)
    world.assert_back()


@pytest.mark.parametrize("has_run", [False, True])
def test_a_move_does_not_continue_after_the_old_cluster_has_run_and_stopped_again(tmp_path, has_run):
    world = World(tmp_path)
    world.run(STEPS[:3])
    for host in world.old.hosts:
        world.hosts[host]["_hf_data"]["last_index"] = world.hosts[host]["_hf_stopped"]["last_index"] + has_run
    if has_run:
        with pytest.raises(RaftError, match="It may have newer data than the copy"):
            world.run()
        world.run(holdfast_back=True)
        world.assert_back()
    else:
        world.run()
        assert world.stage == "done"


def test_a_return_without_a_leader_is_not_reported_as_done(tmp_path):
    world = World(tmp_path)
    world.run()
    world.run(STEPS[:-1], holdfast_back=True)
    world.old.running.discard("old2")
    with pytest.raises(RaftError, match="timed out waiting for the servers of the cluster legacy to elect a leader"):
        world.run(STEPS[-1:], holdfast_back=True)
    assert world.stage == "returning"


def test_a_repeated_run_examines_the_new_cluster_again(tmp_path):
    world = World(tmp_path)
    world.run(STEPS[:2])
    world.answers["new read_new_cluster"] = {"contents": ["apps/"]}
    with pytest.raises(RaftError, match="is not empty"):
        world.run()
    assert (world.stage, world.old.serves, world.out_of_service) == ("begun", True, [])


@pytest.mark.parametrize(
    ("answers", "message"),
    [
        ({"new read_new_cluster": {"contents": ["apps/"]}}, "is not empty, and the move would replace its data: apps/"),
        ({"old raft_info": {"sealed": ["old2"]}}, "legacy must be in service"),
        ({"new raft_info": {"not_answering": ["new2"]}}, "holdfast must be in service"),
        ({"new raft_info": {"members": []}}, "holdfast cannot be read"),
        ({"old raft_info": {"nodes": [{"cluster_id": name, "sealed": False} for name in "ab"]}}, "exactly their hosts"),
        ({"old raft_keys_info": STATIC}, "has the seal static, and the new one shamir"),
        (
            {"old raft_keys_info": STATIC, "new raft_keys_info": {**STATIC, "seal_key_id": "two"}},
            "seal key with the ID one",
        ),
        (
            {"old raft_keys_info": {**STATIC, "seal_key": {"status": "wrong"}}, "new raft_keys_info": STATIC},
            "seal key with the ID one",
        ),
        (
            {"old raft_keys_info": {"shares": {"status": "wrong", "reason": ""}}},
            "not proven to be those of the cluster legacy",
        ),
        (
            {"old raft_keys_info": TRANSIT, "new raft_keys_info": TRANSIT},
            "not proven to be those of the cluster legacy",
        ),
        ({"old raft_info": {"failed": True}}, "legacy cannot be read"),
        ({"old raft_snapshot": {"failed": True}}, "The trial of the move failed"),
        ({"old migration_check": {"refusals": ["The token would not last"]}}, "The token would not last"),
        ({"old convert_snapshot": {"report": NOT_ACCEPTED}}, "holdfast_leave_behind=aws/"),
    ],
)
def test_a_move_that_could_lose_data_is_refused_before_any_change(tmp_path, answers, message):
    world = World(tmp_path)
    world.answers = answers
    for overrides in ({}, OVERRIDES):
        with pytest.raises(RaftError, match=f"(?s){message}.*Nothing was changed"):
            world.run(**overrides)
    world.assert_untouched()


def test_one_run_gives_every_reason(tmp_path):
    world = World(tmp_path, target="OpenBao")
    world.items = [[SCHEDULED]]
    world.answers = {
        "new read_new_cluster": {"contents": ["apps/"]},
        "old migration_check": {**NOT_ACCEPTED, "refusals": ["A plugin"]},
    }
    with pytest.raises(RaftError, match=f"is not empty.*A plugin.*holdfast_leave_behind=aws/,{FINDING}"):
        world.run(STEPS[:1], check_mode=True)
    assert any(line.startswith(f"differs: {FINDING} (") and "many times a second" in line for line in world.said)


TOKEN, DEVICE = Item("token", "accessor", {}), Item("audit device", "sys/audit/file/", {})


@pytest.mark.parametrize(
    ("given", "refusal"),
    [
        ({"items": [[SCHEDULED]]}, FINDING),
        ({"items": [[SCHEDULED._replace(defaults=["rotation_schedule"])]]}, ""),
        ({"copy": [ROLE._replace(fields={"username": "other"})]}, f"{ROLE.name}:username"),
        ({"copy": []}, f"{ROLE.name}:missing"),
        ({"copy": [], "unreadable": {ROLE.name: "cannot be read (status 500)"}}, f"leave_behind={ROLE.name}:unusable"),
        ({"copy": [ROLE, ROLE._replace(name="db/static-roles/other")]}, "other:added"),
        (
            {"copy": RaftError("the server ended")},
            "OpenBao has failed on a copy of the old cluster's data: the server ended",
        ),
        # Clients go on working during the trial.
        ({"items": [[ROLE, TOKEN], [ROLE]]}, ""),
        ({"items": [[ROLE, TOKEN]]}, "accessor:missing"),
        ({"copy": [ROLE, TOKEN]}, ""),
        ({"items": [[ROLE._replace(fields={"username": "earlier"})], [ROLE]]}, ""),
        ({"items": [[SCHEDULED], [SCHEDULED._replace(fields={**SCHEDULED.fields, "username": "later"})]]}, FINDING),
        # The copy's audit devices are disabled.
        ({"items": [[ROLE, DEVICE]], "unreadable": {"sys/audit-hash/file": "cannot be read"}}, ""),
        # Without a copy, the declared fields count.
        ({"copy": Refused("no memory")}, ""),
        ({"copy": Refused("no memory"), "items": [[SCHEDULED]]}, FINDING),
    ],
)
def test_what_the_trial_refuses(tmp_path, given, refusal):
    world = World(tmp_path, target="OpenBao")
    vars(world).update(given)
    if refusal:
        with pytest.raises(RaftError, match=refusal):
            world.run()
        world.assert_untouched()
    else:
        world.assert_moved(world.run())
    assert any(
        "no copy was compared, because no memory" in line and "weaker" in line for line in world.said
    ) == isinstance(world.copy, Refused)


def test_the_declared_fields_count_if_the_key_service_is_unavailable(tmp_path):
    world = World(tmp_path, target="OpenBao")
    world.items, world.answers = [[SCHEDULED]], {"old migration_check": {"seal": "transit"}}
    world.copy = Refused("the key service cannot be reached")
    with pytest.raises(RaftError, match=FINDING):
        world.run()
    assert (len(world.called("new copy")), world.called("new read_declared")[-1]["types"]) == (1, ["database"])


def test_a_setting_that_the_converter_changes_needs_no_consent(tmp_path):
    world = World(tmp_path)
    changed = [{"name": ROLE.name, "field": "rotation_schedule"}]
    world.answers["old convert_snapshot"] = {"report": {"left_behind": [], "refusals": [], "changed_settings": changed}}
    world.items, world.copy = [[SCHEDULED]], [ROLE._replace(fields={"username": "other"})]
    with pytest.raises(RaftError, match=rf"holdfast_leave_behind={ROLE.name}:username\)"):
        world.run()
    world.copy = [ROLE]
    world.assert_moved(world.run())


def test_an_accepted_finding_reaches_the_proof_and_not_the_converter(tmp_path):
    world = World(tmp_path)
    world.items = [[SCHEDULED]]
    result = world.run(holdfast_leave_behind=[FINDING, "pki/", "db/config/gone:field"])
    world.assert_moved(result)
    assert FINDING in world.called("new migration_proof compared")[0]["report"]["accepted"]
    assert {tuple(options["leave_behind"]) for options in world.called("old convert_snapshot")} == {("pki/",)}
    assert sum(line.startswith(f"differs: {FINDING}") for line in world.said) == 1
    assert "note: holdfast_leave_behind accepts differences that were not found: db/config/gone:field" in world.said


@pytest.mark.parametrize(
    ("kind", "name", "needs_consent"),
    [
        ("user", "auth/userpass/users/ann", True),
        ("role", "auth/approle/role/ci", True),
        ("user", "auth/holdfast-canary-1/users/canary", False),
        ("secret_id", "auth/approle/role/ci/secret-id/1", False),
        ("token", "accessor", False),
    ],
)
def test_a_user_or_role_stays_behind_only_with_consent(tmp_path, kind, name, needs_consent):
    world = World(tmp_path)
    lost = [{"kind": kind, "name": name, "reason": "it requires MFA"}]
    world.answers["old convert_snapshot"] = {"report": {"left_behind": [], "refusals": [], "log_in_again": lost}}
    with (
        pytest.raises(RaftError, match=f"holdfast_leave_behind={name}:missing")
        if needs_consent
        else contextlib.nullcontext()
    ):
        world.run(STEPS[:1])
    world.assert_moved(world.run(holdfast_leave_behind=f"{name}:missing"))


OURS = {"db/static-roles/a": "2026-01-01T00:00:00Z", "ldap/static-role/b": "2026-01-01T00:00:00Z"}


@pytest.mark.parametrize(
    ("answer", "warning"),
    [
        ({"rotations": OURS}, ""),
        ({"rotations": {}}, ""),  # The mounts were left behind.
        ({"rotations": {**OURS, "db/static-roles/a": "2026-01-01T01:00:00+01:00"}}, ""),
        (
            {"rotations": {**OURS, "db/static-roles/a": "2026-01-02T00:00:00Z"}},
            "has changed the passwords of db/static-roles/a, so",
        ),
        ({"failed": True}, "may have changed the passwords of db/static-roles/a, ldap/static-role/b, so"),
        ({"failed": True}, "write to db/rotate-role/a, ldap/rotate-role/b"),
    ],
)
def test_going_back_names_the_rotated_passwords(tmp_path, answer, warning):
    world = World(tmp_path)
    world.run()
    world.answers = {"old read_rotations": {"rotations": OURS}, "new read_rotations": answer}
    assert [warning in line for line in world.run(holdfast_back=True)["summary"][1:]] == [True] * bool(warning)


def test_the_old_cluster_is_checked_again_before_it_stops(tmp_path):
    world = World(tmp_path)
    world.run(STEPS[:1])
    world.answers["old migration_check"] = NOT_ACCEPTED
    with pytest.raises(RaftError, match="holdfast_leave_behind=aws/"):
        world.run(STEPS[1:])
    world.assert_untouched()


@pytest.mark.parametrize(("old", "new"), [("0.5.0", "0.6.0"), ("0.6.0", "0.5.0")])
def test_a_holdfast_with_an_old_data_format_is_refused(tmp_path, old, new):
    world = World(tmp_path, source="holdfast")
    world.old.version, world.new.version = old, new
    with pytest.raises(RaftError, match="writes a data format below 7"):
        world.run()
    world.old.version, world.new.version = "0.6.0", "0.6.0"
    world.assert_moved(world.run())


@pytest.mark.parametrize("host", ["old2", "new2"])
def test_every_host_must_be_reachable(tmp_path, host):
    world = World(tmp_path)
    world.hosts[host]["_hf_data"] = {"unreachable": True}
    with pytest.raises(RaftError, match=f"The host {host} cannot be inspected"):
        world.run()


def test_the_operator_must_keep_a_token(tmp_path):
    world, token = World(tmp_path), tmp_path / "token"
    token.write_text("old")
    world.keys("old").write_text("without a valid token")
    for host in world.old.hosts:
        world.hosts[host]["holdfast_token_file"] = str(token)
    with pytest.raises(RaftError, match="no playbook could manage the new cluster"):
        world.run(STEPS[:1])
    assert world.run(STEPS[:1], holdfast_token_file=str(token))["summary"]


def test_check_mode_reports_and_records_nothing(tmp_path):
    world = World(tmp_path)
    world.answers = {"old raft_keys_info": TRANSIT, "new raft_keys_info": TRANSIT}
    assert (list(world.run(STEPS[:1], check_mode=True)["audit_devices"]), world.changed) == (["syslog/"], True)
    world.assert_untouched()
    world.answers = {"old raft_keys_info": {"shares": TRANSIT["shares"]}}
    with pytest.raises(RaftError, match="not proven"):
        world.run(STEPS[:1], check_mode=True)
    world.answers = {}
    world.run()
    for back in (False, True):
        assert list(world.run(STEPS[:1], check_mode=True, holdfast_back=back)) == ["summary"]
        assert (world.stage, world.changed) == ("done", back)


def test_a_record_that_does_not_fit_stops_the_run(tmp_path):
    world = World(tmp_path)
    Record("restored", "run", "/elsewhere").store(f"{tmp_path}/new/migration")
    with pytest.raises(RaftError, match="a migration from another cluster"):
        world.run()
    (tmp_path / "new" / "migration" / "record.json").write_text('{"stage": "rest')
    with pytest.raises(RaftError, match="is damaged"):
        world.run()


def test_the_first_step_needs_the_old_clusters_name(tmp_path):
    world, read = World(tmp_path), step("migrate", "read")
    with pytest.raises(RaftError, match="holdfast_confirm=legacy"):
        read(world.planned(), world.module, {})
    with pytest.raises(RaftError, match="holdfast_migrate_from=GROUP"):
        read(world.planned(holdfast_migrate_from="odl"), world.module, {})
    found = read(world.planned(holdfast_confirm="legacy", holdfast_allow_ephemeral=True), world.module, {})
    assert (found["all_hosts"], found["old_plan"]["wanted"]) == ([*world.new.hosts, *world.old.hosts], world.old.hosts)


@pytest.mark.parametrize("large", [[], ["kv/hosts"]])
def test_the_checks_read_only_the_secrets_that_the_trial_has_found_large(tmp_path, large):
    world = World(tmp_path)
    world.large_secrets = large
    assert "moves: secrets 7" in " ".join(world.run(STEPS[:1], check_mode=True)["summary"])
    assert world.checked_secrets[-1]["large"] == large
    world.run()
    assert None not in world.checked_secrets
    assert world.checked_secrets[-1] == {"count": 7, "large": large}


@pytest.mark.parametrize("target", ["holdfast", "OpenBao"])
def test_only_a_conversion_needs_more_of_the_controller(tmp_path, monkeypatch, target):
    monkeypatch.setattr(converter, "sys", types.SimpleNamespace(platform="darwin"))
    world = World(tmp_path, target=target)
    if target == "OpenBao":
        world.assert_moved(world.run())
        return
    with pytest.raises(RaftError, match="needs a controller with Linux"):
        world.run()
    assert not world.called("old raft_snapshot")


def test_the_loss_of_tls12_needs_the_operators_choice(tmp_path):
    world = World(tmp_path)
    world.answers["old migration_check"] = {"admits_tls12": {"https://old1:8200": True}}
    world.answers["new read_new_cluster"] = {"admits_tls12": {"https://new1:8200": False}}
    with pytest.raises(RaftError, match=r"The old cluster admits TLS 1\.2 and the new one does not"):
        world.run()
    assert not world.out_of_service
    world.run(holdfast_node_tls_min_version="tls13")
    assert world.stage == "done"


def test_the_advice_names_the_cluster_that_loses_its_data(tmp_path):
    world = World(tmp_path)
    world.run()
    world.run(holdfast_back=True)
    output = "\n".join(world.said)
    assert "loses all writes to holdfast" in output
    assert "clean and build holdfast" in output
