# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the checks that keep an AWX job from losing a key, and from using the wrong home."""

from __future__ import annotations

import contextlib
import os
import types

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import ephemeral
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.models import Node
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_store import FileKeyStore
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.status import show
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan import jobs, members, validation
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.cache import DEFAULT_CACHE, prepare_cache
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.paths import export_persistent_paths
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.inventory.values import RunVariables
from ansible_collections.holdfast.raft.plugins.plugin_utils._plan.playbook import Stage, Step
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import record_owners
from ansible_collections.holdfast.raft.tests.unit.plugins.plugin_utils.plans import URLS, Servers, run_inputs, run_step

LOST = "/runner/lost"
OTHERS = ["https://other:8200"]
STOPPED = {"n1": {"_holdfast_node_seen": {"has_data": True}}}


@pytest.fixture
def job(tmp_path, monkeypatch):
    """Provide a function that returns the plan of a job whose home is the mount `tmp_path`."""
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    monkeypatch.setenv(ephemeral.PERSISTENT, f"{tmp_path}:/runner")
    return lambda playbook, **given: run_inputs(playbook, **{"holdfast_home": str(tmp_path), **given})


def servers(initialized=True, cluster_id="ours"):
    return Servers(raft_info={"nodes": [{"initialized": initialized, "cluster_id": cluster_id}]})


def outcome(refused, message):
    return pytest.raises(RaftError, match=message) if refused else contextlib.nullcontext()


@pytest.mark.parametrize("place", ["holdfast_shares_file", "holdfast_old_keys_dir"])
@pytest.mark.parametrize("playbook", ["rekey", "restore"])
def test_no_flag_lets_a_job_lose_the_keys_of_a_cluster(job, playbook, place):
    given = {
        "holdfast_allow_ephemeral": True,
        "holdfast_snapshot_file": __file__,
        "holdfast_restore_shares_file": __file__,
    }
    assert validation.first_error(job(playbook, **given)) == ""
    assert validation.first_error(job(playbook, **given, **{place: LOST})).startswith(f"{LOST} would be written")


def test_the_keys_of_snapshots_do_not_move_into_the_job(job, tmp_path):
    given = {"holdfast_shares_file": f"{tmp_path}/keys", "holdfast_old_keys_dir": LOST, "holdfast_clean": "holdfast"}
    assert validation.first_error(job("clean", **given)) == ""
    (tmp_path / "keys").touch()
    assert LOST in validation.first_error(job("clean", **given))


@pytest.mark.parametrize(
    ("planned", "refused"),
    [
        ({"initialized": False, "seal_key_due": True, "certificates_due": True, "pki": {"path": LOST}}, False),
        ({"initialized": True, "seal_key_due": True}, True),
        ({"initialized": True, "certificates_due": True, "pki": {"path": LOST}}, True),
        ({"initialized": True, "certificates_due": False, "pki": {"path": LOST}}, False),
    ],
)
def test_only_a_new_cluster_may_lose_its_seal_key_or_ca(job, planned, refused):
    given = {"holdfast_seal": {"static": {}}, "holdfast_allow_ephemeral": True}
    jobs.check_planned_keys(job("build", **given), planned)
    with outcome(refused, "only the keys of a new cluster"):
        jobs.check_planned_keys(job("build", holdfast_home=LOST, **given), planned)


@pytest.mark.parametrize(
    ("playbook", "allowed", "initialized", "refused"),
    [
        ("build", False, False, True),
        ("build", True, False, False),
        ("configure", True, True, True),
        ("rolling_restart", False, True, True),
        ("shrink", False, True, False),
    ],
)
def test_a_generated_secret_must_persist(job, tmp_path, playbook, allowed, initialized, refused):
    run = job(playbook, holdfast_allow_ephemeral=allowed)
    jobs.check_generated(run, servers(initialized), [f"{tmp_path}/password"])
    with outcome(refused, "has generated"):
        jobs.check_generated(run, servers(initialized), [LOST])


@pytest.mark.parametrize(
    ("name", "marked_id", "addresses", "present_id", "refused"),
    [
        ("renamed", "before a restore", URLS[:1], "ours", False),
        ("renamed", "ours", OTHERS, "ours", False),
        ("holdfast", "lost", OTHERS, "", False),
        ("holdfast", "theirs", OTHERS, "ours", True),
        ("staging", "theirs", OTHERS, "", True),
    ],
)
def test_the_home_of_another_cluster_is_refused(job, name, marked_id, addresses, present_id, refused):
    hosts = {"marked": {"holdfast_node_api_addr": addresses[0]}}
    jobs.mark_home(job("build", hosts=hosts, holdfast_cluster_name=name), servers(True, marked_id))
    jobs.check_home(job("seal"), Servers())
    with outcome(refused, "belongs to another cluster"):
        jobs.check_home(job("snapshot"), servers(bool(present_id), present_id))


@pytest.mark.parametrize(
    ("playbook", "given", "file", "initialized", "refused"),
    [
        ("snapshot", {}, ".lock", True, True),
        ("configure", {}, "app.role-id", True, True),
        ("build", {"hosts": STOPPED}, ".lock", False, True),
        ("build", {}, ".lock", False, False),
        ("snapshot", {}, "snapshots/of-0.3.0.snap", True, False),
        ("snapshot", {"holdfast_service": "vault"}, ".lock", True, False),
        ("unseal", {}, ".lock", True, False),
    ],
)
def test_an_empty_second_home_is_refused(job, tmp_path, playbook, given, file, initialized, refused):
    (tmp_path / "snapshots").mkdir()
    (tmp_path / file).touch()
    with outcome(refused, "has none of the files"):
        jobs.check_home(job(playbook, **given), servers(initialized))


@pytest.mark.parametrize("marked", [True, False])
@pytest.mark.parametrize(
    ("ours", "theirs", "refused"),
    [
        ((False, ""), (True, "a"), True),
        ((True, "b"), (True, "a"), True),
        ((False, ""), (False, ""), False),
        ((True, ""), (True, ""), False),
    ],
    ids=["new", "other", "rebuilt", "renamed and sealed"],
)
def test_a_running_cluster_of_the_same_name_keeps_its_home(job, tmp_path, marked, ours, theirs, refused):
    (tmp_path / "env").touch()
    if marked:
        jobs.mark_home(job("build", hosts={"other": {}}), servers(True, "a"))
    else:
        record_owners(tmp_path / "keys", *OTHERS)
        (tmp_path / "keys").touch()
    with outcome(refused, "belongs to another cluster"):
        jobs.check_home(
            job("build", holdfast_shares_file=f"{tmp_path}/keys"),
            lambda module, url, **_options: servers(*(theirs if url == OTHERS else ours))(module),
        )


def test_a_home_is_adopted_once_and_no_token_is_sent(job, tmp_path):
    (tmp_path / "cluster.json").write_text("[]")
    asked = servers()
    jobs.check_home(job("snapshot", holdfast_adopt_home=True, check_mode=True), asked)
    with pytest.raises(RaftError, match="is damaged"):
        jobs.check_home(job("snapshot"), asked)
    jobs.check_home(job("snapshot", holdfast_adopt_home=True), asked)
    jobs.check_home(job("snapshot"), asked)
    assert [options[name] for _module, options in asked.asked for name in ("token", "token_file", "token_command")] == [
        "",
        "",
        [],
    ]


def test_an_interrupted_first_build_can_continue(job):
    jobs.mark_new_home(job("build", hosts=STOPPED), servers(False, ""), {"initialized": False})
    jobs.mark_new_home(job("build"), servers(False, ""), {"initialized": True})
    with pytest.raises(RaftError, match="has none of the files"):
        jobs.check_home(job("build"), servers())
    jobs.mark_new_home(job("build"), servers(False, ""), {"initialized": False})
    jobs.check_home(job("build"), servers())


@pytest.mark.parametrize("rotates", [False, True])
@pytest.mark.parametrize(("initialized", "variables"), [(True, {}), (False, {"hosts": STOPPED})])
def test_a_job_may_use_a_copy_of_the_ca_but_not_rotate_it(job, tmp_path, monkeypatch, rotates, initialized, variables):
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", str(tmp_path))
    (tmp_path / "pki").mkdir()
    (tmp_path / "pki" / "ca.key").touch()
    planned = {"initialized": initialized, "certificates_due": True, "pki": {"ca_rotation": rotates}}
    with outcome(rotates, "ca.key would be written"):
        jobs.check_planned_keys(job("rotate_certificates", **variables), planned)


@pytest.fixture
def run_checks(monkeypatch):
    """Provide a function that runs the checks around a step with a preset result, while no server responds."""

    def run(inputs, name, result=(), generated=()):
        monkeypatch.setitem(inputs.playbook.steps, "plan", Step(lambda *arguments: result, Stage.PLAN))
        monkeypatch.setattr(show, "show", lambda *arguments: (result, types.SimpleNamespace(nodes=[])))
        return run_step(inputs, name, {"playbook": inputs.playbook.name}, servers(False, ""), generated)

    return run


@pytest.mark.parametrize("step", ["read", "plan"])
def test_a_job_is_checked_before_and_after_the_hosts_are_inspected(job, run_checks, step):
    run_checks(job("build"), step)
    with pytest.raises(RaftError, match="has none of the files"):
        run_checks(job("build", hosts=STOPPED), step)
    with pytest.raises(RaftError, match="has generated"):
        run_checks(job("build"), step, generated=[LOST])


def test_the_keys_of_a_plan_are_checked(job, run_checks):
    build = job("build", holdfast_home=LOST, holdfast_seal={"static": {}}, holdfast_allow_ephemeral=True)
    with pytest.raises(RaftError, match="only the keys of a new cluster"):
        run_checks(build, "plan", {"initialized": True, "seal_key_due": True})


@pytest.mark.parametrize(
    ("playbook", "step", "result", "marked"),
    [
        ("build", "plan", {"initialized": False}, True),
        ("grow", "plan", {"initialized": False}, False),
        ("build", "show", {"key_fault": ""}, True),
        ("build", "show", {"key_fault": "wrong keys"}, False),
        ("status", "show", {"key_fault": ""}, False),
    ],
)
def test_a_home_is_marked_for_a_new_cluster_or_with_valid_keys(
    job, run_checks, tmp_path, playbook, step, result, marked
):
    run_checks(job(playbook), step, result)
    assert (tmp_path / "cluster.json").exists() == marked


def test_a_job_keeps_the_default_cache_in_a_home_that_still_counts_as_empty(job, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", "/runner")
    monkeypatch.setenv(ephemeral.PERSISTENT, "")
    assert prepare_cache(job("build").variables, DEFAULT_CACHE) == DEFAULT_CACHE
    variables = job("build", holdfast_persistent_paths=[str(tmp_path)]).variables
    assert prepare_cache(variables, "/runner/own") == "/runner/own"
    assert prepare_cache(variables.overridden(holdfast_home=f"{tmp_path}/missing"), DEFAULT_CACHE) == DEFAULT_CACHE
    assert prepare_cache(variables, "/runner/.cache/holdfast") == f"{tmp_path}/release-cache"
    assert (tmp_path / "release-cache/.gitignore").read_text() == "*\n"
    with pytest.raises(RaftError, match="has none of the files"):
        jobs.check_home(job("build"), servers())
    monkeypatch.delenv("AWX_PRIVATE_DATA_DIR")
    assert prepare_cache(variables, DEFAULT_CACHE) == DEFAULT_CACHE


@pytest.fixture
def in_clone(tmp_path, monkeypatch):
    """Provide a function that returns the inputs of a CI job whose home is in its working copy."""
    monkeypatch.setattr(os, "environ", {"CI": "true"})
    (tmp_path / "clone" / ".git").mkdir(parents=True)
    return lambda playbook, **given: run_inputs(playbook, **{"holdfast_home": f"{tmp_path}/clone/home", **given})


def test_a_ci_job_keeps_no_new_keys_in_its_working_copy(in_clone, tmp_path):
    assert "by a CI job" in validation.first_error(in_clone("rekey"))
    assert "by a CI job" in validation.first_error(in_clone("build", holdfast_seal={"static": {}}))
    assert "by a CI job" in FileKeyStore(f"{tmp_path}/clone/init.json").obstacle()
    assert FileKeyStore(f"{tmp_path}/clone/init.json", allow_ephemeral=True).obstacle() == ""
    with pytest.raises(RaftError, match="by a CI job"):
        jobs.check_planned_keys(in_clone("build"), {"initialized": True, "certificates_due": True, "pki": {"path": ""}})
    with pytest.raises(RaftError, match=r"has generated .* of this CI job"):
        jobs.check_generated(in_clone("build"), servers(), [f"{tmp_path}/clone/password"])
    assert ephemeral.loss_error(f"{tmp_path}/clone/home/snapshots") == ""


@pytest.mark.parametrize("runner", [{}, {"RUNNER_ENVIRONMENT": "self-hosted"}, {"JENKINS_URL": "https://ci.example"}])
def test_a_ci_job_keeps_keys_only_in_the_persistent_paths(in_clone, tmp_path, runner):
    os.environ.update(runner)
    (tmp_path / "lasting").mkdir()
    (tmp_path / "lasting" / "link").symlink_to(tmp_path / "clone")
    export_persistent_paths(RunVariables({"holdfast_persistent_paths": [str(tmp_path / "lasting")]}))
    for home in ("elsewhere", "lasting-not", "lasting/link"):
        assert "by a CI job" in validation.first_error(in_clone("rekey", holdfast_home=str(tmp_path / home)))
    assert validation.first_error(in_clone("rekey", holdfast_home=str(tmp_path / "lasting/home"))) == ""


@pytest.mark.parametrize("playbook", ["status", "unseal", "seal", "snapshot", "build", "rolling_restart"])
def test_a_ci_job_that_makes_no_keys_needs_no_persistent_path(in_clone, playbook):
    assert validation.first_error(in_clone(playbook)) == ""


@pytest.mark.parametrize(
    ("environment", "variables"),
    [
        ({"CI": "false"}, {}),
        ({"MOLECULE_EPHEMERAL_DIRECTORY": "/tmp/molecule"}, {}),
        ({}, {"holdfast_local_dir": "/tmp/local"}),
        ({}, {"holdfast_persistent_paths": ["/"]}),
    ],
)
def test_test_clusters_and_lasting_paths_are_exempt_in_ci(in_clone, environment, variables):
    os.environ.update(environment)
    export_persistent_paths(RunVariables(variables))
    assert validation.first_error(in_clone("rekey")) == ""


@pytest.mark.parametrize(("cluster_id", "owners"), [("ours", URLS), ("another", OTHERS)])
def test_the_key_file_follows_its_cluster_to_new_addresses(tmp_path, cluster_id, owners):
    inputs = run_inputs("build", holdfast_home=str(tmp_path))
    record_owners(tmp_path / "secrets" / "init.json", *OTHERS)
    members.write(inputs.paths.mark, members.Members("holdfast", cluster_id, OTHERS))
    jobs.record_members(inputs, servers())
    assert inputs.paths.keys.owners == owners


@pytest.mark.parametrize(
    ("urls", "known_id", "recorded_id"), [(URLS, "known", "known"), (URLS, "", "ours"), (OTHERS, "known", "ours")]
)
def test_the_servers_are_read_again_unless_their_cluster_is_known(tmp_path, urls, known_id, recorded_id):
    inputs = run_inputs("build", holdfast_home=str(tmp_path))
    jobs.record_members(inputs, servers(), known_nodes=[Node(url, cluster_id=known_id) for url in urls])
    assert members.read_if_intact(inputs.paths.mark).cluster_id == recorded_id
