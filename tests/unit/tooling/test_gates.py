# SPDX-License-Identifier: GPL-3.0-or-later
"""`make gates` selects its parts, remembers those that have passed, and continues after an interruption."""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
import re
import runpy
import signal

import pytest
from framework import ROOT
from hosts import cgroups

from tools import checkout
from tools.gates import nightly, parts, passes, runner, schedule
from tools.gates.__main__ import exit_with, main
from tools.gates.parts import Part
from tools.gates.runner import Runner, can_start

# A part that waits until it is interrupted, and then cleans up.
WAITS = """sh -c 'trap ": > .state/cleaned; exit 0" INT; : > .state/waiting; while :; do sleep 0.01; done'"""


class Clone:
    """A checkout whose only gate, `sim`, has the parts in `commands`."""

    def __init__(self, root: pathlib.Path) -> None:
        self.root, self.commands, self.against = root, {"one": "true", "two": "true"}, ""
        (root / ".state").mkdir()
        (root / "pytest.ini").write_text("one")

    def parts(self) -> list[Part]:
        commands = {
            name: ("sh", "-c", f"echo {name} >> .state/ran; exec {text}") for name, text in self.commands.items()
        }
        return [Part(f"sim/{name}", command, against=self.against) for name, command in commands.items()]

    def run(self, *arguments: str, status: int = 0) -> list[str]:
        """Run the gates, and return the parts that were started."""
        (self.root / ".state" / "ran").write_text("")
        assert main(arguments, self.root) == status
        return (self.root / ".state" / "ran").read_text().split()


@pytest.fixture
def clone(tmp_path, monkeypatch):
    found = Clone(tmp_path)
    monkeypatch.setattr(parts, "GATES", {"sim": found.parts})
    monkeypatch.setattr(schedule, "release_names", lambda: ["sim"])
    monkeypatch.setattr(checkout, "files", lambda root: [path.name for path in root.iterdir() if path.is_file()])
    monkeypatch.setattr(runner, "POLL_SECONDS", 0.001)
    return found


def test_only_the_parts_that_have_not_passed_run_again(clone, capsys):
    clone.commands = {"one": "sh -c 'echo the cause; exit 1'", "two": "true"}
    assert clone.run(status=1) == ["one", "two"]
    said = capsys.readouterr().out
    assert "the cause" in said
    assert (clone.root / re.findall(r"sim/one: failed: see (\S+)", said)[0]).read_text() == "the cause\n"
    assert clone.run("--list") == []
    assert re.fullmatch(r"sim/one +to run\nsim/two +passed\n", capsys.readouterr().out)
    clone.commands["one"] = "true"
    assert clone.run() == ["one"]
    assert clone.run() == []
    assert "2 of 2 parts have passed" in capsys.readouterr().out


def test_a_part_that_fails_when_repeated_no_longer_counts(clone):
    clone.commands["two"] = "mkdir .state/only-once"
    clone.run()
    assert clone.run("--again", status=1) == ["one", "two"]
    assert clone.run(status=1) == ["two"]


@pytest.mark.parametrize(
    ("change", "voids"),
    [
        pytest.param(lambda path: os.utime(path, (0, 0)), False, id="touched"),
        pytest.param(lambda path: path.write_text("two"), True, id="edited"),
        pytest.param(lambda path: path.unlink(), True, id="removed"),
        pytest.param(lambda path: path.rename(path.with_name("other.ini")), True, id="renamed"),
        pytest.param(lambda path: path.chmod(0o755), True, id="executable"),
        pytest.param(lambda path: path.with_name("new.toml").touch(), True, id="added"),
    ],
)
def test_a_pass_counts_only_for_the_same_code(clone, change, voids):
    clone.run()
    change(clone.root / "pytest.ini")
    assert clone.run() == (["one", "two"] if voids else [])


def test_ignored_files_are_not_code_even_in_a_source_archive(tmp_path):
    (tmp_path / ".gitignore").write_text("*.log")
    before = passes.code_hash(tmp_path)
    (tmp_path / "part.log").touch()
    assert passes.code_hash(tmp_path) == before
    (tmp_path / "part.py").touch()
    assert passes.code_hash(tmp_path) != before


@pytest.mark.parametrize("change", [{"command": ("a",)}, {"environment": {"A": "b"}}, {"directory": "node"}])
def test_a_pass_counts_only_for_the_same_command(change):
    assert passes.key(Part("sim", **change), "") != passes.key(Part("sim"), "")


@pytest.mark.parametrize(
    ("part", "variable", "is_used"),
    [
        (Part("sim"), "PYTEST_ADDOPTS", True),
        (Part("sim"), "HOLDFAST_STEP_LIMIT", True),
        (Part("sim"), "BAO_BIN", False),
        (Part("hosts/life", against="Vault"), "BAO_BIN_OLDER", True),
    ],
)
def test_a_setting_voids_a_pass_or_is_withheld(monkeypatch, part, variable, is_used):
    before = passes.key(part, "")
    monkeypatch.setenv(variable, "changed")
    assert (passes.key(part, "") != before) == (variable in passes.environment(part)) == is_used


def test_a_pass_counts_only_for_the_same_product(clone):
    for clone.against, ran in (
        ("Vault v2.0.1", ["one", "two"]),
        ("OpenBao v2.6.2", ["one", "two"]),
        ("Vault v2.0.1", []),
    ):
        assert clone.run() == ran


@pytest.mark.parametrize(
    ("command", "remembered"),
    [
        ("echo 'SKIPPED [1] a.py:1: rclone is not installed'", False),
        ("echo 'upgrade: skipped, only root can start machines'", False),
        ("echo 'SKIPPED [1] a.py:1: Vault has no static seal'", True),
        ("echo 'SKIPPED [1] a.py:1: only holdfast has the provider dns'", True),
    ],
)
def test_a_part_with_an_avoidable_skip_is_incomplete(clone, capsys, command, remembered):
    clone.commands["one"] = command
    clone.run()
    assert ("sim/one: incomplete: " in capsys.readouterr().out) != remembered
    assert clone.run("--strict", status=int(not remembered)) == ([] if remembered else ["one"])


def test_the_skips_of_documented_commands_are_expected(clone):
    reasons = runpy.run_path(str(ROOT / "tests/playbooks/test_documented_commands.py"))["LATER"]
    output = "\n".join(f"SKIPPED [1] a.py:1: {reason}" for reason in reasons.values())
    part = Part("plays/documented_commands", ("echo", output))
    assert Runner(clone.root, minutes=1).run([part])[part.name].status == "passed"


@pytest.mark.parametrize(
    ("gate", "status"), [(parts.GATES["pythons"], "passed"), (parts.GATES["kubernetes"], "incomplete")]
)
def test_only_the_gate_kubernetes_needs_such_a_cluster(clone, gate, status):
    (part,) = gate()
    command = ("echo", "SKIPPED [1] test_k8s.py:1: KUBECONFIG names no cluster")
    skipping = dataclasses.replace(part, command=command, directory=".")
    assert Runner(clone.root, minutes=1).run([skipping])[part.name].status == status


def test_a_part_does_not_count_if_it_began_or_ended_on_other_code(clone):
    clone.commands = {"one": "true", "two": "touch new.toml", "three": "rm new.toml"}
    clone.run()
    assert clone.run() == ["two", "three"]


@pytest.fixture
def when_waiting(clone, monkeypatch):
    """Add a part that waits. Return a list of functions to call once it does, before the runner has noted its start."""
    clone.commands = {"one": "true", "two": WAITS, "three": "true"}
    os.mkfifo(clone.root / ".state" / "waiting")
    start, actions = Runner._start, []

    def start_and_act(self, part):
        job = start(self, part)
        if WAITS in part.command[-1]:
            (clone.root / ".state" / "waiting").read_text()
            actions.pop()(job)
        return job

    monkeypatch.setattr(Runner, "_start", start_and_act)
    return actions


def test_a_part_that_takes_too_long_is_stopped(clone, when_waiting, capsys):
    when_waiting.append(lambda job: setattr(job, "began", job.began - 301))
    clone.run("--minutes=5", status=1)
    assert "sim/two: failed: stopped after 5 minutes" in capsys.readouterr().out


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_an_interrupted_run_cleans_up_and_is_continued(clone, when_waiting, capsys, request, number):
    for interruption in runner.INTERRUPTIONS:
        request.addfinalizer(functools.partial(signal.signal, interruption, signal.getsignal(interruption)))
    when_waiting.append(lambda _job: signal.raise_signal(number))
    with pytest.raises(SystemExit, match="130"):
        exit_with(lambda _arguments: clone.run(), "interrupted")
    assert capsys.readouterr().err == "\ninterrupted\n"
    assert (clone.root / ".state" / "cleaned").exists()
    clone.commands["two"] = "true"
    assert clone.run() == ["two", "three"]


def test_parts_are_selected_by_name(clone):
    clone.commands = {"one-1": "true", "one-2": "true", "two": "true"}
    assert [clone.run("--again", name) for name in ("sim/one-2", "sim/one", "sim")] == [
        ["one-2"],
        ["one-1", "one-2"],
        [*clone.commands],
    ]
    with pytest.raises(parts.CannotList, match=r"there is no gate sin; there are sim$"):
        clone.run("sin")
    with pytest.raises(parts.CannotList, match=r"there is no part sim/three; there are sim/one-1, sim/one-2, sim/two$"):
        clone.run("sim/three")


@pytest.mark.parametrize(
    ("name", "is_named"),
    [
        ("live", True),
        ("live@vault", True),
        ("live/drill", True),
        ("live/drill-2", True),
        ("live/drill@vault", True),
        ("live/drill-1", False),
        ("live/drill@openbao", False),
    ],
)
def test_a_name_may_leave_out_the_number_and_the_product(name, is_named):
    assert (name in Part("live/drill-2@vault").names) == is_named


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        (["sim"], ["one"]),
        (["sim/two"], ["two"]),
        (["sim", "sim/two"], ["one", "two"]),
    ],
)
def test_a_part_on_request_runs_only_when_it_is_named(clone, monkeypatch, names, expected):
    monkeypatch.setattr(parts, "ON_REQUEST", {"sim/two"})
    assert clone.run(*names) == expected


@pytest.mark.parametrize(
    ("version", "name", "expected"),
    [
        (parts.live_server.VERSION, "live@vault", ["live/mixed@vault"]),
        (parts.live_server.VERSION, "live@openbao", ["live/main@openbao", "live/mixed@openbao"]),
        (parts.live_server.VERSION, "live/main@vault", ["live/main@vault"]),
        (parts.live_server.OLDER, "live@vault", ["live/main@vault", "live/mixed@vault"]),
    ],
)
def test_the_gate_live_leaves_out_the_parts_that_repeat_ci(monkeypatch, version, name, expected):
    files_by_markers = {
        "live": {"test_main.py": ["main case"], "test_mixed.py": ["preparation", "variant"]},
        "live and gate": {"test_mixed.py": ["variant"]},
    }
    monkeypatch.setattr(parts, "collect", lambda _option, markers, *_paths, **_settings: files_by_markers[markers])
    monkeypatch.setattr(parts, "program_of", {"openbao": "OpenBao", "vault": f"Vault v{version}"}.get)
    monkeypatch.setattr(parts, "version_of", str)
    assert [part.name for part in parts.select([name], parts.GATES)] == expected


def test_the_parts_of_a_missing_product_are_incomplete(monkeypatch):
    monkeypatch.setattr(parts, "collect", lambda *_arguments, **_settings: {"test_main.py": ["case"]})
    monkeypatch.setattr(parts, "program_of", {"openbao": "", "vault": "Vault"}.get)
    monkeypatch.setattr(parts, "version_of", str)
    selected = parts.select(["live/main@openbao", "live/main@vault"], parts.GATES)
    assert [(part.name, bool(part.lacks)) for part in selected] == [("live@openbao", True), ("live/main@vault", False)]


def test_only_the_product_in_bao_bin_gets_the_older_program(monkeypatch):
    monkeypatch.setenv("BAO_BIN", "OpenBao")
    monkeypatch.setenv("BAO_BIN_OLDER", "older OpenBao")
    monkeypatch.setattr(parts, "collect", lambda *_arguments, **_settings: {"test_upgrade.py": ["case"]})
    monkeypatch.setattr(parts, "program_of", {"openbao": "OpenBao", "vault": "Vault"}.get)
    monkeypatch.setattr(parts, "version_of", str)
    older = {part.name: passes.environment(part)["BAO_BIN_OLDER"] for part in parts.live()}
    assert older == {"live/upgrade@openbao": "older OpenBao", "live/upgrade@vault": ""}


def test_long_files_are_divided_without_losing_a_case():
    files = {"a/test_migrate.py": list("abcdefg"), "a/test_other.py": list("abcdefg")}
    assert [(name, "".join(cases)) for name, _file, cases in parts.divide("live/", files)] == [
        ("live/migrate-1", "abc"),
        ("live/migrate-2", "def"),
        ("live/migrate-3", "g"),
        ("live/other", "abcdefg"),
    ]


def test_a_part_includes_the_tests_that_prepare_its_cluster(monkeypatch, tmp_path):
    (tmp_path / "test_ordered.py").touch()
    (tmp_path / "test_drill.py").write_text("from framework.products import LIVE")
    monkeypatch.setenv("BAO_BIN", "bao")
    monkeypatch.setattr(parts, "ROOT", tmp_path)
    monkeypatch.setattr(parts, "version_of", str)

    def collect(_option, markers, *paths):
        if markers == "not live":
            return {path: ["of CI", "of the gates"] for path in paths}
        return {"test_ordered.py": ["of the gates"], "test_drill.py": ["of the gates"]}

    monkeypatch.setattr(parts, "collect", collect)
    assert [part.command[len(parts.PYTEST) :] for part in parts.plays()] == [
        ("of CI", "of the gates"),
        ("of the gates",),
    ]
    assert [passes.environment(part).get("BAO_BIN") for part in parts.plays()] == [None, "bao"]


def test_each_gate_is_in_the_manual():
    manual = (ROOT / "docs/develop/testing.md").read_text()
    assert [gate for gate in {*parts.GATES, *nightly.gates(1, 1, 1)} if f"`{gate}`" not in manual] == []


@pytest.mark.parametrize(
    ("names", "starts"),
    [
        ("units", True),
        ("sim/1-250 sim/251-500", True),
        ("licences site", True),
        ("licences site ee", False),
        ("licences units", False),
        ("units licences", False),
        ("ee importer", False),
        ("integration sanity/checkout", False),
    ],
)
def test_the_parts_that_run_together(names, starts):
    *running, part = parts.select(names.split(), parts.GATES)
    assert can_start(part, running) == starts


def test_a_scenario_leaves_the_control_groups_of_its_neighbour(tmp_path, monkeypatch):
    monkeypatch.setattr(cgroups, "trees", lambda: [tmp_path])
    for name in ("own-1", "neighbour-1", "abandoned-1"):
        (tmp_path / name / "unit").mkdir(parents=True)
    os.utime(tmp_path / "abandoned-1", (0, 0))
    cgroups.remove(pathlib.Path("/own"))
    assert sorted(path.name for path in tmp_path.rglob("*")) == ["neighbour-1", "unit"]


def test_middle_cores_run_the_tests_that_use_ansible():
    oldest, middle, *_others, newest = ({os.path.basename(file) for file in part.command[5:]} for part in parts.core())
    assert oldest == newest == set()
    assert {"test_generated_files.py", "test_forked.py", "test_events.py"} <= middle
    assert "test_planner.py" not in middle


@pytest.mark.parametrize(
    ("program", "versions", "programs"),
    [
        ("", ["", "Vault 2"], [None, ""]),
        ("Vault 1", ["", "Vault 1"], [None, "Vault 1"]),
        ("OpenBao 2", ["OpenBao 2", "Vault 2"], ["OpenBao 2", ""]),
    ],
)
def test_a_part_gets_only_the_product_in_its_name(monkeypatch, program, versions, programs):
    monkeypatch.setenv("BAO_BIN", program)
    monkeypatch.setattr(parts, "version_of", str)
    monkeypatch.setattr(parts.live_server, "vault", lambda: "Vault 2")
    both = parts.of_scenario(ROOT / "tests/hosts/scenarios/life.yml")
    assert [part.name for part in both] == ["hosts/life@openbao", "hosts/life@vault"]
    assert [part.against for part in both] == versions
    assert [bool(part.lacks) for part in both] == [not version for version in versions]
    assert [passes.environment(part).get("BAO_BIN") for part in both] == programs


def test_a_nightly_run_has_a_new_seed_that_repeats_it(clone, monkeypatch, capsys):
    runs = []
    monkeypatch.setattr(Runner, "run", lambda _runner, selected: runs.append(selected) or {})
    names = ["sim", "attack", "server", "properties"]
    seeds = iter([1000, 2000, 9000])
    monkeypatch.setattr("random.SystemRandom.choice", lambda _random, _range: next(seeds))
    nightly.main(names, clone.root)
    seed = re.findall(r"SEED=(\d+)", capsys.readouterr().out)[0]
    nightly.main([*names, f"--seed={seed}"], clone.root)
    nightly.main(names, clone.root)
    assert runs[0] == runs[1]
    assert not [part for part in runs[0] if part in runs[2]]


@pytest.mark.parametrize(
    ("gate", "command", "status"),
    [
        ("sim", "true", 0),
        ("sim", "false", 1),
        ("sim", "echo 'soak: skipped, no rclone'", 1),
        ("turn", "false", 1),
        ("turn", "echo 'kubernetes: skipped, no cluster'", 0),
    ],
)
def test_what_fails_a_nightly_run(clone, monkeypatch, gate, command, status):
    clone.commands = {"one": command}
    monkeypatch.setattr(parts, "sim", lambda _seeds: clone.parts())
    monkeypatch.setattr(schedule, "of_turn", lambda _turn: clone.parts())
    assert nightly.main([gate], clone.root) == status
