# SPDX-License-Identifier: GPL-3.0-or-later
"""Seeded sequences of snapshot, restore, rekey, seal migration, restart, grow and shrink.

They run on holdfast and on the server of BAO_BIN. Two steps of each are killed at a random task, and repeated.
At the end, each voter leads. The last tests give a cluster servers that could not, which no report may count.

The gate `sequences` runs eight seeds for each product, and `make nightly` new ones. A failure prints the steps.
HOLDFAST_SEQUENCES="7 4711" selects other seeds.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import re
import shutil
import typing as t

import pytest
from framework.audit_receiver import AuditReceiver
from framework.oracle import Mismatch
from framework.products import IS_OPENBAO, IS_VAULT, LIVE, PLUGIN
from framework.sequence_runner import Product, Sequence
from framework.sequence_steps import HOSTS, READING_HOSTS, Step, covering_seeds, draw, lifecycle
from framework.single_server import HOLDFAST, transit_seal
from framework.takeover import counted_voters

from tools.live_server import release
from tools.local_cluster import PlayFailed

CANDIDATES, SEED_COUNT = range(30), 8
SEALS = {"holdfast": ["static"], "live": ["transit"] if IS_VAULT else ["static", "transit"]}
# It restores a snapshot from before a change of keys. For other products, test_stored_keys.py does.
REQUIRED = ("holdfast", 12)
LIVE_SETTINGS = list(READING_HOSTS) if IS_OPENBAO else ["default"]
LIVE_PRODUCT = pytest.param("live", marks=[pytest.mark.live, pytest.mark.skipif(not LIVE, reason="BAO_BIN is not set")])
LIFECYCLES = [pytest.param("holdfast", "default")]
if LIVE:
    LIFECYCLES += [pytest.param("live", setting, marks=pytest.mark.live) for setting in LIVE_SETTINGS]


@pytest.fixture(scope="module")
def product(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[Product]:
    if request.param == "holdfast":
        yield Product(HOLDFAST, request.getfixturevalue("archive"), {"static": {}}, is_holdfast=True)
        return
    home = tmp_path_factory.mktemp("product")
    with contextlib.ExitStack() as stack:
        archive = release(LIVE, home)
        stack.callback(archive.unlink)
        static = {} if IS_VAULT else {"static": {}}
        yield Product(
            LIVE, str(archive), {**static, "transit": stack.enter_context(transit_seal(LIVE, home))}, is_holdfast=False
        )


def seeds(product: str) -> list[int]:
    if selected := os.environ.get("HOLDFAST_SEQUENCES"):
        return [int(seed) for seed in selected.split()]
    sequences = {seed: draw(seed, SEALS[product], product == "holdfast") for seed in CANDIDATES}
    return covering_seeds(sequences, SEED_COUNT, required=[seed for seed in CANDIDATES if (product, seed) == REQUIRED])


def case(product: str, seed: int) -> t.Any:
    marks = [pytest.mark.live if product == "live" else pytest.mark.slow, pytest.mark.gate]
    return pytest.param(product, seed, id=f"{product}-{seed:02}", marks=marks)


@pytest.mark.parametrize(
    ("product", "seed"),
    [case(name, seed) for name in ("holdfast", "live") if LIVE or name != "live" for seed in seeds(name)],
    indirect=["product"],
    scope="module",
)
def test_the_operator_can_always_recover(product: Product, seed: int, tmp_path: pathlib.Path) -> None:
    setting = "default" if product.is_holdfast else LIVE_SETTINGS[seed % len(LIVE_SETTINGS)]
    Sequence(product, tmp_path, READING_HOSTS[setting]).run(draw(seed, product.seals, product.is_holdfast))


@pytest.mark.gate
@pytest.mark.parametrize(("product", "setting"), LIFECYCLES, indirect=["product"], scope="module")
def test_every_server_serves_from_the_build_to_the_rebuild(
    product: Product, setting: str, tmp_path: pathlib.Path
) -> None:
    Sequence(product, tmp_path, READING_HOSTS[setting]).run(lifecycle(catches_up=setting != "reads"))


@pytest.mark.gate
@pytest.mark.live
@pytest.mark.skipif(not IS_OPENBAO, reason="Vault's standbys forward every request")
@pytest.mark.parametrize("product", ["live"], indirect=True, scope="module")
def test_the_oracle_finds_a_standby_that_admits_a_former_member(product: Product, tmp_path: pathlib.Path) -> None:
    """Repeat the step, because the standby is correct if the snapshot arrives before it has loaded its old data."""
    steps = [Step("build", (3, "shamir")), *[Step("catch_up", (True,))] * 3]
    with pytest.raises(Mismatch, match=r"groups: a read by user \d+ gives 200 instead of 403"):
        Sequence(product, tmp_path, READING_HOSTS["reads"]).run(steps)


@pytest.mark.gate
@pytest.mark.live
@pytest.mark.skipif(not IS_OPENBAO, reason="Vault's standbys forward every request")
@pytest.mark.parametrize("product", ["live"], indirect=True, scope="module")
def test_a_returning_standby_serves_the_current_data(product: Product, tmp_path: pathlib.Path) -> None:
    """Run the part of the fixed sequence that `make test-openbao` has time for."""
    steps = [Step("build", (3, "shamir")), Step("catch_up", (True,))]
    Sequence(product, tmp_path, READING_HOSTS["default"]).run(steps)


@pytest.mark.gate
@pytest.mark.parametrize("product", ["holdfast", LIVE_PRODUCT], indirect=True, scope="module")
def test_a_server_that_missed_a_rekey_can_take_over(product: Product, tmp_path: pathlib.Path) -> None:
    """Use auto-unseal, with which the server returns unnoticed. The fixed sequence has unseal keys."""
    seal = next(iter(product.seals))
    Sequence(product, tmp_path).run([Step("build", (3, seal)), Step("rekey_without", ("n3", "n2"))])


@pytest.mark.gate
@pytest.mark.parametrize("product", [LIVE_PRODUCT], indirect=True, scope="module")
def test_new_hosts_that_cannot_audit_are_not_counted(product: Product, tmp_path: pathlib.Path) -> None:
    """Leave out holdfast, which has no socket device."""
    with AuditReceiver() as receiver, Sequence(product, tmp_path) as sequence:
        sequence.cluster.variables["holdfast_audit"] = [receiver.device]
        sequence.build(1, "shamir")
        receiver.refuse_new_connections()
        sequence.hosts = list(HOSTS)
        check_report(sequence, "grow", unfit_hosts=["n2", "n3"], cause="audit")

        receiver.listen()
        sequence.grow()
        sequence.take_over()


@pytest.mark.gate
@pytest.mark.parametrize("product", [LIVE_PRODUCT], indirect=True, scope="module")
def test_standbys_that_cannot_audit_are_not_counted(product: Product, tmp_path: pathlib.Path) -> None:
    with AuditReceiver() as receiver, Sequence(product, tmp_path) as sequence:
        sequence.cluster.variables["holdfast_audit"] = [receiver.device]
        sequence.build(3, "shamir")
        receiver.refuse_new_connections()
        check_report(sequence, "status", unfit_hosts=sequence.standbys(), cause="audit")

        receiver.listen()
        sequence.take_over()


@pytest.mark.parametrize("product", ["holdfast"], indirect=True, scope="module")
def test_a_standby_that_cannot_write_its_audit_log_is_not_counted(product: Product, tmp_path: pathlib.Path) -> None:
    with Sequence(product, tmp_path) as sequence:
        logs = str(tmp_path / "logs-{{ inventory_hostname }}" / "requests.log")
        sequence.cluster.variables["holdfast_audit"] = [{"type": "file", "options": {"file_path": logs}}]
        sequence.build(3, "shamir")
        standby = sequence.standbys()[-1]
        log = tmp_path / f"logs-{standby}" / "requests.log"
        log.unlink()
        log.mkdir()

        pids = list(map(sequence.cluster.pid, sequence.hosts))
        with pytest.raises(PlayFailed, match=rf"(?s){standby} at .*audit device file/.*holdfast_override=takeover"):
            sequence.cluster.play("rolling_restart")
        assert list(map(sequence.cluster.pid, sequence.hosts)) == pids

        report = sequence.play("restore", holdfast_snapshot_file=tmp_path / "first.snap")
        assert f"problem: {standby} at" in report
        assert "is healthy" not in report
        assert standby not in counted_voters(report)

        log.rmdir()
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
        sequence.cluster.variables["holdfast_node_settings"] = {"plugin_directory": directories}
        sequence.build(1, "shamir")
        sequence.oracle.mount_plugin(sequence.leader(), install("n1"))
        install("n2")
        sequence.hosts = list(HOSTS)
        check_report(sequence, "grow", unfit_hosts=["n3"], cause="plugin")

        install("n3")
        sequence.grow()
        sequence.take_over()


def check_report(sequence: Sequence, playbook: str, unfit_hosts: list[str], cause: str) -> None:
    """Run a playbook, which may refuse or warn. It must name each unfit host with the cause, and count none of them.

    The voters that it counts lead first, so that a failure shows what clients would get.
    """
    sequence.cluster.use_hosts(*sequence.hosts)
    try:
        report = sequence.cluster.play(playbook).output
    except PlayFailed as refusal:
        report = str(refusal)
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
