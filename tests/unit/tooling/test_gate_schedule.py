# SPDX-License-Identifier: GPL-3.0-or-later
"""The table of playbooks and products is complete and true, and every test runs for a release or on some night."""

from __future__ import annotations

import ast
import functools
import os

import pytest
from _pytest.mark.expression import Expression
from framework import ROOT, layouts
from hosts import jobs, packages, scenario

from tools.gates import nightly, parts, schedule
from tools.release import checks

MARKER_SETS = ("slow", "gate", "live", "gate+live")
load_scenario = functools.cache(scenario.load)
job_templates = functools.cache(jobs.templates)


@functools.cache
def files_below(path: str, directory: str = ".") -> list[str]:
    if (ROOT / directory / path).is_file():
        return [path]
    return sorted(os.path.relpath(file, ROOT / directory) for file in (ROOT / directory / path).rglob("test_*.py"))


def collect(*arguments: str, directory: str = ".", **_environment: str) -> dict[str, list[str]]:
    """Select as pytest would if each file had one test for each set of markers."""
    selected = MARKER_SETS
    if arguments[0] == "-m":
        expression = Expression.compile(arguments[1])
        selected = [markers for markers in MARKER_SETS if expression.evaluate(markers.split("+").__contains__)]
    files = [file for path in arguments if path.startswith("tests") for file in files_below(path, directory)]
    return {file: [f"{file}::{name}" for name in selected] for file in files if f"--ignore={file}" not in arguments}


@pytest.fixture(scope="module")
def gates() -> parts.Gates:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("BAO_BIN", "OpenBao")
        patch.setattr(parts, "collect", collect)
        patch.setattr(parts, "version_of", str)
        patch.setattr(parts.live_server, "vault", lambda: "Vault")
        return {gate: list_parts().copy for gate, list_parts in parts.GATES.items()}


def runs_of_scenario(name: str, live_product: str) -> set[tuple[str, str]]:
    """Return the checkout's playbooks that must succeed in a host scenario, each with its product."""
    products = {
        **dict.fromkeys((packages.THIS, *packages.RELEASES), "holdfast"),
        **dict.fromkeys((packages.LIVE, packages.OLDER), live_product),
        **dict.fromkeys((packages.VAULT, packages.OLDER_VAULT), "vault"),
        **dict.fromkeys(packages.RELEASE_COMMITS, "released playbooks"),
        packages.OPENBAO: "openbao",
    }
    lifecycle = load_scenario(name)
    product = "holdfast" if lifecycle.service == "holdfast" else live_product
    if lifecycle.layout:
        product = layouts.describe(lifecycle.layout).product
    runs, former_product = set(), ""
    for step in with_jobs_of_workflows(lifecycle.steps):
        if step.action in ("release", "mirror"):
            product = products[step.value]
        elif step.action == "succeed":
            former_product = product
        elif playbook := playbook_of(step):
            runs.add((playbook, product))
            if playbook == "migrate":
                runs.add((playbook, former_product))
    return runs


def with_jobs_of_workflows(steps: list[scenario.Step]) -> list[scenario.Step]:
    """Return the steps, with a step for each job in place of a workflow."""
    expanded = []
    for step in steps:
        if step.action == "workflow":
            expanded += [scenario.Step("job", name, options) for name, options in step.options["runs"].items()]
        else:
            expanded.append(step)
    return expanded


def playbook_of(step: scenario.Step) -> str:
    """Return the playbook that a step runs to its end without check mode, or "" if there is none."""
    if step.options.keys() & {"fails", "interrupted"}:
        return ""
    if step.action == "job" and job_templates()[step.value]["job_type"] == "run":
        return jobs.Job(job_templates()[step.value], None, ("", "")).playbook
    return step.value if step.action == "play" else ""


@functools.cache
def runs_of(name: str) -> set[tuple[str, str]]:
    """Return the playbooks and products of a part of the gate `hosts` or `plays`."""
    gate, test = name.split("/")
    test, _separator, live_product = test.partition("@")
    if gate == "hosts":
        return runs_of_scenario(test, live_product)
    assert gate == "plays"
    tree = ast.parse((ROOT / f"tests/playbooks/test_{test}.py").read_text())
    calls = [node for node in ast.walk(tree) if isinstance(node, ast.Call) and ast.unparse(node.func) == "cluster.play"]
    return {(ast.literal_eval(call.args[0]), "holdfast") for call in calls if "fails=" not in ast.unparse(call)}


def test_the_table_has_every_playbook():
    assert list(schedule.PLAYBOOKS) == sorted(path.stem for path in ROOT.glob("playbooks/*.yml"))


def test_each_cell_runs_its_playbook_on_its_product():
    uncovered = [
        (playbook, product)
        for playbook, row in schedule.PLAYBOOKS.items()
        for product, name in row._asdict().items()
        if not name or (playbook, product) not in runs_of(name)
    ]
    assert uncovered == [("adopt", "holdfast")]


def test_a_release_needs_about_a_hundred_parts_that_exist(gates):
    release = parts.select(schedule.release_names(), gates)
    assert {part.name for part in release} == set(schedule.release_names())
    assert len(release) <= 100
    files = [part.command[-1].partition("::")[0] for part in release if part.gate == "plays"]
    marked = {os.path.basename(file) for file in files if "mark.gate" in (ROOT / file).read_text()}
    assert marked == set(map(os.path.basename, files))


def test_the_parts_on_request_exist_and_no_release_needs_them(gates):
    assert {part.name for part in parts.select(sorted(parts.ON_REQUEST), gates)} == parts.ON_REQUEST
    assert parts.ON_REQUEST.isdisjoint(schedule.release_names())


def test_each_part_runs_for_a_release_or_once_a_week(gates, monkeypatch):
    monkeypatch.setattr(parts, "GATES", gates)
    scheduled = parts.select(schedule.release_names(), gates)
    for weekday in range(1, 8):
        scheduled += schedule.of_turn(weekday)
    assert sorted(part.name for part in scheduled) == sorted(part.name for part in parts.select([], gates))


def test_each_test_that_ci_skips_is_in_a_part(gates):
    arguments = {argument for part in parts.select([], gates) for argument in part.command}
    arguments |= {checks.SIGN_IN_TESTS, checks.TERRAFORM_TESTS}  # The checks `ui` and `terraform` name these.
    files = files_below("tests") + files_below("tests/chaos", "node")
    whole_files = {file for file in files if file in arguments and not file.startswith(parts.TESTS)}
    cases = {f"{file}::{markers}" for file in set(files) - whole_files for markers in ("gate", "live", "gate+live")}
    assert cases - arguments == set()


def test_each_scenario_runs_in_ci_or_in_a_part(gates):
    outside_ci = [lifecycle for lifecycle in map(load_scenario, scenario.names()) if not lifecycle.ci]
    may_pair = {lifecycle.name: lifecycle.outage == float("inf") for lifecycle in outside_ci}
    assert {part.command[-1]: part.concurrent for part in gates["hosts"]()} == may_pair


def test_each_of_the_servers_longer_tests_is_in_a_part(gates):
    for marker, selected in (("nightly", nightly.server(1)), ("long", gates["faults"]())):
        paths = tuple(part.command[-1].partition("::")[0] for part in selected)
        others = [file for file in files_below("tests", "node") if not file.startswith(paths)]
        assert [file for file in others if f"mark.{marker}" in (ROOT / "node" / file).read_text()] == []
