# SPDX-License-Identifier: GPL-3.0-or-later
"""Seeded sequences through a cluster's life, in which a team with its own token and features makes ordinary mistakes.

They run on holdfast and on the server of BAO_BIN. The failures that remain are in sequence_failures.txt. The fixed
sequences follow, and the last tests give a cluster servers that could not lead, which no report may count.

The gate `sequences` runs the committed seeds, and `make nightly` new ones. HOLDFAST_SEQUENCES="7 4711" selects others.
"""

from __future__ import annotations

import os
import pathlib
import re
import shlex
import shutil
import typing as t

import pytest
from framework import sequence_failures
from framework.audit_receiver import AuditReceiver
from framework.oracle import Mismatch
from framework.products import IS_OPENBAO, LIVE, PLUGIN
from framework.sequence_controller import HOSTS, Task
from framework.sequence_products import LIVE_NAME, Product, missing_for
from framework.sequence_runner import Sequence
from framework.sequence_seeds import AUDITED_SEED, CI_SEEDS, SEEDS
from framework.sequence_steps import AUTO_SEALS, Step, draw, lifecycle
from framework.sequence_teams import READING_HOSTS, Team
from framework.single_server import HOLDFAST
from framework.takeover import counted_voters

REPEATED_VARIABLES = ("BAO_BIN", "BAO_BIN_OLDER", "BAO_PLUGINS", "HOLDFAST_CHECKOUT")
LIVE_SETTINGS = list(READING_HOSTS) if IS_OPENBAO else ["default"]
LIVE_PRODUCT = pytest.param("live", marks=[pytest.mark.live, pytest.mark.skipif(not LIVE, reason="BAO_BIN is not set")])
LIFECYCLES = [pytest.param("holdfast", "default")]
if LIVE:
    LIFECYCLES += [pytest.param("live", setting, marks=pytest.mark.live) for setting in LIVE_SETTINGS]


@pytest.fixture(scope="module")
def product(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[Product]:
    home = tmp_path_factory.mktemp("product")
    yield Product("holdfast", HOLDFAST, home) if request.param == "holdfast" else Product(LIVE_NAME, LIVE, home)
    shutil.rmtree(home)


def cases() -> t.Iterator[t.Any]:
    selected = [int(seed) for seed in os.environ.get("HOLDFAST_SEQUENCES", "").split()]
    products = {"holdfast": "holdfast", "live": LIVE_NAME} if LIVE else {"holdfast": "holdfast"}
    for parameter, name in products.items():
        for seed in selected or SEEDS[name]:
            marks = [pytest.mark.live] if parameter == "live" else []
            if name != "holdfast" or seed not in CI_SEEDS:
                marks.append(pytest.mark.gate)
            if any(step.mistake.name == "cut_off" for step in draw(seed, name).steps):
                marks.append(pytest.mark.root(reason="a network namespace needs root"))
            yield pytest.param(parameter, seed, id=f"{parameter}-{seed}", marks=marks)


@pytest.mark.parametrize(("product", "seed"), list(cases()), indirect=["product"], scope="module")
def test_the_team_can_always_recover(
    product: Product, seed: int, tmp_path: pathlib.Path, request: pytest.FixtureRequest
) -> None:
    plan = draw(seed, product.name)
    if reason := missing_for(plan.team):
        pytest.skip(reason)
    settings = [f"{name}={shlex.quote(os.environ[name])}" for name in REPEATED_VARIABLES if os.environ.get(name)]
    command = [
        *settings,
        f"HOLDFAST_SEQUENCES={seed}",
        ".venv/bin/python -m pytest -qs",
        shlex.quote(request.node.nodeid),
    ]
    description = f"{plan}\nto repeat it: {' '.join(command)}"
    print(description)

    with Sequence(product, tmp_path, plan.team, goes_on=True) as sequence, sequence.judge.until_stuck():
        sequence.take(plan.steps)
        if product.is_holdfast and seed == AUDITED_SEED:
            check_a_standby_that_cannot_write_its_audit_log_is_not_counted(sequence)
        sequence.end()
    listed = sequence_failures.read().get((product.name, seed), set())
    if differences := sequence_failures.differences(sequence.judge.findings, listed, f"{product.name} {seed}"):
        pytest.fail("\n".join([*differences, description]), pytrace=False)


@pytest.mark.gate
@pytest.mark.parametrize(("product", "setting"), LIFECYCLES, indirect=["product"], scope="module")
def test_every_server_serves_from_the_build_to_the_rebuild(
    product: Product, setting: str, tmp_path: pathlib.Path
) -> None:
    Sequence(product, tmp_path, Team(standby_reads=setting)).run(lifecycle(catches_up=setting != "reads"))


@pytest.mark.gate
@pytest.mark.live
@pytest.mark.skipif(not IS_OPENBAO, reason="Vault's standbys forward every request")
@pytest.mark.parametrize("product", ["live"], indirect=True, scope="module")
def test_the_oracle_finds_a_standby_that_admits_a_former_member(product: Product, tmp_path: pathlib.Path) -> None:
    """Repeat the step, because the standby is correct if the snapshot arrives before it has loaded its old data."""
    steps = [Step("build", (3, "shamir")), *[Step("catch_up", (True,))] * 3]
    with pytest.raises(Mismatch, match=r"groups: a read by user \d+ gives 200 instead of 403"):
        Sequence(product, tmp_path, Team(standby_reads="reads")).run(steps)


@pytest.mark.gate
@pytest.mark.live
@pytest.mark.skipif(not IS_OPENBAO, reason="Vault's standbys forward every request")
@pytest.mark.parametrize("product", ["live"], indirect=True, scope="module")
def test_a_returning_standby_serves_the_current_data(product: Product, tmp_path: pathlib.Path) -> None:
    """Run the part of the fixed sequence that `make test-openbao` has time for."""
    steps = [Step("build", (3, "shamir")), Step("catch_up", (True,))]
    Sequence(product, tmp_path).run(steps)


@pytest.mark.gate
@pytest.mark.parametrize("product", ["holdfast", LIVE_PRODUCT], indirect=True, scope="module")
def test_a_server_that_missed_a_rekey_can_take_over(product: Product, tmp_path: pathlib.Path) -> None:
    """Use auto-unseal, with which the server returns unnoticed. The fixed sequence has unseal keys."""
    seal = AUTO_SEALS[product.name][0]
    Sequence(product, tmp_path).run([Step("build", (3, seal)), Step("rekey_without", ("n3", "n2"))])


@pytest.mark.gate
@pytest.mark.parametrize("product", [LIVE_PRODUCT], indirect=True, scope="module")
def test_new_hosts_that_cannot_audit_are_not_counted(product: Product, tmp_path: pathlib.Path) -> None:
    """Leave out holdfast, which has no socket device."""
    with AuditReceiver() as receiver, Sequence(product, tmp_path) as sequence:
        sequence.variables["holdfast_audit"] = [receiver.device]
        sequence.build(1, "shamir")
        receiver.refuse_new_connections()
        sequence.variables[HOSTS] = ["n1", "n2", "n3"]
        check_report(sequence, "grow", unfit_hosts=["n2", "n3"], cause="audit")

        receiver.listen()
        sequence.grow()
        sequence.take_over()


@pytest.mark.gate
@pytest.mark.parametrize("product", [LIVE_PRODUCT], indirect=True, scope="module")
def test_standbys_that_cannot_audit_are_not_counted(product: Product, tmp_path: pathlib.Path) -> None:
    with AuditReceiver() as receiver, Sequence(product, tmp_path) as sequence:
        sequence.variables["holdfast_audit"] = [receiver.device]
        sequence.build(3, "shamir")
        receiver.refuse_new_connections()
        check_report(sequence, "status", unfit_hosts=sequence.servers.standbys(), cause="audit")

        receiver.listen()
        sequence.take_over()


@pytest.mark.gate
@pytest.mark.skipif(not PLUGIN, reason="BAO_PLUGIN names no TOTP plugin")
@pytest.mark.parametrize("product", [LIVE_PRODUCT], indirect=True, scope="module")
def test_a_new_host_without_a_plugin_is_not_counted(product: Product, tmp_path: pathlib.Path) -> None:
    def install(host: str) -> pathlib.Path:
        directory = tmp_path / f"extensions-{host}"
        directory.mkdir(0o755, exist_ok=True)
        return pathlib.Path(shutil.copy(PLUGIN, directory))

    with Sequence(product, tmp_path) as sequence:
        directories = str(tmp_path / "extensions-{{ inventory_hostname }}")
        sequence.variables["holdfast_node_settings"] = {"plugin_directory": directories}
        sequence.build(1, "shamir")
        sequence.oracle.mount_plugin(sequence.servers.leader(), install("n1"))
        install("n2")
        sequence.variables[HOSTS] = ["n1", "n2", "n3"]
        check_report(sequence, "grow", unfit_hosts=["n3"], cause="plugin")

        install("n3")
        sequence.grow()
        sequence.take_over()


def check_a_standby_that_cannot_write_its_audit_log_is_not_counted(sequence: Sequence) -> None:
    """Use the three audited servers of a seed, whose end then lets each voter lead."""
    snapshot = sequence.backups.download()
    standby = sequence.servers.standbys()[-1]
    log = sequence.home / f"logs-{standby}" / "requests.log"
    log.unlink()
    log.mkdir()

    pids = list(map(sequence.cluster.pid, sequence.servers.hosts))
    refusal = sequence.cluster.run(Task("rolling_restart"))
    assert not refusal.succeeded
    assert re.search(rf"{standby} at .*audit device file/.*holdfast_override=takeover", refusal.text)
    assert list(map(sequence.cluster.pid, sequence.servers.hosts)) == pids

    report = sequence.play("restore", holdfast_snapshot_file=snapshot)
    assert f"problem: {standby} at" in report
    assert "is healthy" not in report
    assert standby not in counted_voters(report)
    log.rmdir()


def check_report(sequence: Sequence, playbook: str, unfit_hosts: list[str], cause: str) -> None:
    """Run a playbook, which may refuse or warn. It must name each unfit host with the cause, and count none of them.

    The voters that it counts lead first, so that a failure shows what clients would get.
    """
    report = sequence.cluster.run(Task(playbook)).output
    print(report)
    sequence.let_counted_voters_lead(report)
    assert "is healthy" not in report
    assert set(unfit_hosts).isdisjoint(counted_voters(report))

    # The paths contain the name of the test.
    report = re.sub(rf"{re.escape(str(sequence.home))}\S*", "", report)
    for host in unfit_hosts:
        lines = re.findall(rf"(?m)^.*\b{host}\b.*$", report)
        failures = re.findall(rf"(?m)^fatal: \[{host}\b.*(?:\n .*)*", report)
        assert any(cause in message for message in [*lines, *failures]), f"no message names {host} and {cause!r}"
