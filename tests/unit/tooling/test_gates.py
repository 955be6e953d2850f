# SPDX-License-Identifier: GPL-3.0-or-later
"""`make gates` selects its parts, remembers those that have passed, and continues after an interruption."""

from __future__ import annotations

import os
import pathlib
import re
import signal
import subprocess
import sys
import time

import pytest
from framework import ROOT, sequence_steps
from hosts import cgroups

from tools.gates import changes, checkout, inputs, nightly, parts
from tools.gates.__main__ import main
from tools.gates.parts import Part
from tools.gates.runner import Runner, can_start

# A part that waits until it is interrupted, and then cleans up.
WAITS = """python3 -c 'import os, time
try:
    os.mkdir(".state/waiting")
    [time.sleep(0.1) for _ in range(1000)]
finally:
    os.mkdir(".state/cleaned")' """


class Clone:
    """A repository whose only gate, `sim`, has the parts in `commands`."""

    def __init__(self, root: pathlib.Path) -> None:
        self.root, self.commands, self.against = root, {"one": "true", "two": "true"}, ""
        (root / ".state").mkdir()
        (root / ".gitignore").write_text(".state/\n")
        (root / "README.md").write_text("one")
        (root / "pytest.ini").write_text("one")
        self.git("init")
        self.commit()

    def git(self, *arguments: str) -> None:
        identity = ("-c", "user.name=a", "-c", "user.email=a@b", "-c", "commit.gpgsign=false")
        subprocess.run(["git", *identity, *arguments], cwd=self.root, check=True, capture_output=True)

    def commit(self) -> None:
        self.git("add", "--all")
        self.git("commit", "-m", "A commit")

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


@pytest.mark.parametrize("file", ["pytest.ini", "new.toml"])
def test_a_pass_counts_only_for_the_same_files(clone, file):
    clone.run()
    (clone.root / file).write_text("two")
    assert clone.run() == ["one", "two"]
    clone.commit()
    assert clone.run() == []


@pytest.mark.parametrize(
    ("change", "voids"),
    [
        ("echo two > README.md", False),
        ("touch pytest.ini .state/output a.pyc", False),
        ("echo two > pytest.ini", True),
        ("rm pytest.ini", True),
        ("mv pytest.ini other.ini", True),
        ("chmod +x pytest.ini", True),
        ("ln -s nowhere link", True),
    ],
)
def test_what_voids_a_pass_in_a_source_archive(tmp_path, change, voids):
    (tmp_path / ".state").mkdir()
    (tmp_path / ".gitignore").write_text(".state/")
    (tmp_path / "pytest.ini").touch()
    part = Part("sim", ("true",))
    Runner(tmp_path, 1).run([part])
    subprocess.run(["sh", "-c", change], cwd=tmp_path, check=True)
    assert Runner(tmp_path, 1).has_passed(part) != voids


@pytest.mark.parametrize("change", [{"command": ("a",)}, {"environment": {"A": "b"}}, {"directory": "node"}])
def test_a_pass_counts_only_for_the_same_command(change):
    assert inputs.key(Part("sim", **change), {}) != inputs.key(Part("sim"), {})


@pytest.mark.parametrize(
    ("part", "variable", "is_used"),
    [
        (Part("sim"), "PYTEST_ADDOPTS", True),
        (Part("sim"), "HOLDFAST_STEP_LIMIT", True),
        (Part("sim"), "BAO_BIN", False),
        (Part("sim"), "KUBECONFIG", False),
        (Part("kubernetes"), "KUBECONFIG", True),
        (Part("hosts/life", against="Vault"), "BAO_BIN_OLDER", True),
    ],
)
def test_a_setting_voids_a_pass_or_is_withheld(monkeypatch, part, variable, is_used):
    before = inputs.key(part, {})
    monkeypatch.setenv(variable, "changed")
    assert (inputs.key(part, {}) != before) == (variable in inputs.environment(part)) == is_used


def test_adding_a_file_to_git_voids_the_checks_of_the_artefact(clone):
    (clone.root / "new.py").touch()
    before = inputs.key(Part("importer"), checkout.files(clone.root))
    clone.git("add", "new.py")
    assert inputs.key(Part("importer"), checkout.files(clone.root)) != before


def test_a_part_does_not_count_if_an_edit_was_undone_meanwhile(clone):
    clone.commands["two"] = "sh -c 'printf two > pytest.ini; printf one > pytest.ini'"
    clone.run()
    assert clone.run() == ["two"]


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
    ],
)
def test_a_part_with_an_avoidable_skip_is_incomplete(clone, capsys, command, remembered):
    clone.commands["one"] = command
    clone.run()
    assert ("sim/one: incomplete: " in capsys.readouterr().out) != remembered
    assert clone.run() == ([] if remembered else ["one"])


def test_a_part_does_not_count_if_the_files_changed_meanwhile(clone):
    clone.commands["two"] = "touch new.toml"
    clone.run()
    (clone.root / "new.toml").unlink()
    assert clone.run() == ["two"]


def test_a_part_that_takes_too_long_is_stopped(clone, capsys):
    clone.commands = {"one": "sh -c 'trap \"exit 0\" INT; while :; do sleep 0.05; done'"}
    clone.run("--minutes=0.005", status=1)
    assert "sim/one: failed: stopped after 0.005 minutes" in capsys.readouterr().out


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_an_interrupted_run_cleans_up_and_is_continued(clone, number):
    clone.commands = {"one": "true", "two": WAITS, "three": "true"}
    program = (
        "import pathlib, runpy; from tools.gates import parts; from tools.gates.parts import Part\n"
        f"parts.ROOT, parts.GATES = pathlib.Path({str(clone.root)!r}), {{'sim': lambda: {clone.parts()!r}}}\n"
        "runpy.run_module('tools.gates', run_name='__main__')"
    )
    with subprocess.Popen(
        [sys.executable, "-c", program], cwd=ROOT, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True
    ) as run:
        while not (clone.root / ".state" / "waiting").exists():
            assert run.poll() is None, run.stderr.read()
            time.sleep(0.02)
        os.kill(run.pid, number)
        assert run.communicate()[1] == "\ngates: interrupted. Run the same command to continue\n"
    assert run.returncode == 130
    assert (clone.root / ".state" / "cleaned").exists()
    clone.commands["two"] = "true"
    assert clone.run() == ["two", "three"]


def test_a_part_is_stopped_if_the_interruption_comes_while_it_starts(clone, monkeypatch):
    clone.commands, start, jobs = {"one": WAITS}, Runner._start, []

    def interrupted_start(runner, part):
        jobs.append(start(runner, part))
        while not (clone.root / ".state" / "waiting").exists() and jobs[0].process.poll() is None:
            time.sleep(0.02)
        signal.raise_signal(signal.SIGINT)
        return jobs[0]

    monkeypatch.setattr(Runner, "_start", interrupted_start)
    with pytest.raises(KeyboardInterrupt):
        clone.run()
    jobs[0].process.kill()
    assert (clone.root / ".state" / "cleaned").exists()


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


def test_parts_are_selected_by_the_changed_files(clone):
    (clone.root / "README.md").write_text("two")
    assert clone.run("--changed=HEAD") == []
    (clone.root / "node" / "src").mkdir(parents=True)
    (clone.root / "node" / "src" / "a.py").write_text("a")
    assert clone.run("--changed=HEAD") == ["one", "two"]
    clone.commit()
    clone.git("mv", "node/src/a.py", "a.toml")
    assert checkout.changed_since(clone.root, "HEAD") == ["a.toml", "node/src/a.py"]
    with pytest.raises(checkout.GitFailed, match="CHANGED=nowhere names no commit"):
        clone.run("--changed=nowhere")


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
    assert [inputs.environment(part).get("BAO_BIN") for part in parts.plays()] == [None, "bao"]


def test_the_benchmarks_are_covered_by_their_test():
    assert changes.covers(Part("plays/benchmark", source="tests/unit/tooling/test_benchmark.py"), "bench/report.py")


def test_each_scenario_runs_in_ci_or_in_the_gates(monkeypatch):
    monkeypatch.setattr(parts.live_server, "program", lambda: "")
    files = {str(path.relative_to(ROOT)): path.read_text() for path in ROOT.glob("tests/hosts/scenarios/*.yml")}
    in_ci = {file for file, text in files.items() if "\nci: true\n" in text}
    assert in_ci
    may_pair = {file: "\noutage: .inf" in text for file, text in files.items() if file not in in_ci}
    assert {part.source: part.concurrent for part in parts.hosts()} == may_pair


def test_each_gate_has_a_rule_and_is_in_the_manual():
    assert {*changes.TEST_CODE, *changes.WHOLE_TREE_GATES} == set(parts.GATES)
    manual = (ROOT / "docs/develop/testing.md").read_text()
    assert [gate for gate in parts.GATES if f"`{gate}`" not in manual] == []


SAMPLE = [
    Part("plays/drill", source="tests/playbooks/test_drill.py"),
    Part("plays/joining", source="tests/playbooks/test_joining.py"),
    Part("live/migrate", source="tests/playbooks/test_migrate.py"),
    Part("live/quorum_loss", source="tests/live/test_quorum_loss.py"),
    Part("hosts/backups", source="tests/hosts/scenarios/backups.yml"),
    Part("hosts/quorum", source="tests/hosts/scenarios/quorum.yml"),
    Part("sim/1-250", directory="node"),
]
ON_CLUSTERS = "plays/drill plays/joining live/migrate live/quorum_loss hosts/backups hosts/quorum"


@pytest.mark.parametrize(
    ("path", "covering"),
    [
        ("plugins/module_utils/_api/client.py", ON_CLUSTERS),
        ("playbooks/build.yml", ON_CLUSTERS),
        ("tools/local_cluster.py", ON_CLUSTERS),
        ("node/src/holdfast/node.py", f"{ON_CLUSTERS} sim/1-250"),
        ("requirements/dev.txt", f"{ON_CLUSTERS} sim/1-250"),
        ("something/new.py", f"{ON_CLUSTERS} sim/1-250"),
        ("plugins/module_utils/_drill/sandbox.py", "plays/drill live/migrate hosts/backups"),
        ("plugins/plugin_utils/_steps/recover_quorum.py", "live/quorum_loss hosts/quorum"),
        ("tests/playbooks/test_joining.py", "plays/joining"),
        ("tests/framework/quorum_loss.py", "live/quorum_loss"),
        ("tests/framework/archives.py", "plays/drill live/migrate"),
        ("tests/framework/systemctl.py", "live/quorum_loss"),
        ("tests/live/conftest.py", "live/quorum_loss"),
        ("tests/hosts/actions.py", "hosts/backups hosts/quorum"),
        ("tests/hosts/scenarios/quorum.yml", "hosts/quorum"),
        ("node/tests/sim/scenario.py", "sim/1-250"),
        ("docs/operate/migrate.md", "live/migrate"),
        ("changelogs/fragments/a.yml", ""),
    ],
)
def test_the_parts_that_cover_a_file(path, covering):
    assert " ".join(part.name for part in SAMPLE if changes.covers(part, path)) == covering


@pytest.mark.parametrize(
    ("source", "path", "depends"),
    [
        ("playbooks/test_joining", "tests/framework/processes.py", True),
        ("playbooks/test_joining", "tests/framework/startup/sitecustomize.py", True),
        ("playbooks/test_joining", "tests/framework/oidc_provider.py", False),
        ("playbooks/test_joining", "node/tests/sim/world.py", False),
        ("playbooks/test_joining", "tests/corrected.txt", False),
        ("playbooks/test_switching", "tests/released/versions.py", True),
        ("playbooks/test_joining", "tests/servers/conftest.py", True),
        ("playbooks/test_joining", "tests/playbooks/data.yml", True),
        ("playbooks/test_joining", "tools/checkout.py", True),
        ("playbooks/test_joining", "ansible.cfg", True),
        ("playbooks/test_joining", "plugins/plugin_utils/_steps/drill.py", True),
        ("playbooks/test_joining", "tests/playbooks/test_drill.py", False),
        ("playbooks/test_joining", "docs/operate/seal.md", False),
        ("playbooks/test_documented_commands", "docs/operate/seal.md", True),
        ("playbooks/test_documented_commands", "docs/reference/performance.md", False),
        ("playbooks/test_awx", "tests/hosts/scenarios/new.yml", True),
        ("servers/test_kv_page", "docs/use/kv.md", True),
        ("unit/plugins/test_on_controller", "tests/unit/plugins/lookup/test_cluster_hosts.py", True),
    ],
)
def test_the_files_that_a_test_depends_on(source, path, depends):
    assert changes.depends_on(Part("plays/a", source=f"tests/{source}.py"), path) == depends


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
    ("program", "name", "selected"),
    [
        ("", "live", "live/long"),
        ("", "live/short", "live/short"),
        ("Vault v1.0.0", "live", "live/long live/short"),
        ("OpenBao v2.6.2", "live", "live/long live/short"),
        ("", "sequences", "sequences/holdfast sequences/vault"),
        ("OpenBao v2.6.2", "sequences", "sequences/holdfast sequences/openbao"),
        ("OpenBao v2.6.2", "sequences/vault", "sequences/vault"),
    ],
)
def test_what_ci_or_another_product_covers_runs_on_request(monkeypatch, program, name, selected):
    def collect(_option, markers, *paths, **environment):
        if parts.SEQUENCES in paths:
            return {parts.SEQUENCES: ["a"]}
        return {"test_long.py": ["a"]} if "gate" in markers else {"test_long.py": ["a"], "test_short.py": ["b"]}

    monkeypatch.setenv("BAO_BIN", program)
    monkeypatch.setattr(parts, "collect", collect)
    monkeypatch.setattr(parts, "version_of", str)
    monkeypatch.setattr(parts.live_server, "vault", lambda *version: f"Vault v{parts.live_server.VERSION}")
    assert [part.name for part in parts.select([name], parts.GATES)] == selected.split()


@pytest.mark.parametrize("seals", [["static"], ["transit"], ["static", "transit"]])
def test_eight_sequences_have_every_step_and_most_pairs(seals):
    sequences = {seed: sequence_steps.draw(seed, seals, seals == ["static"]) for seed in range(30)}
    chosen, possible = (
        {pair for seed in seeds for pair in sequence_steps.pairs(sequences[seed])}
        for seeds in (sequence_steps.covering_seeds(sequences, 8), sequences)
    )
    assert {later for _step, later in chosen} == {later for _step, later in possible}
    assert len(chosen) >= 0.75 * len(possible)


def test_a_nightly_run_has_a_new_seed_that_repeats_it(clone, monkeypatch, capsys):
    runs = []
    monkeypatch.setattr(Runner, "run", lambda runner, selected: runs.append(selected) or {})
    nightly.main(["sim", "attack"], clone.root)
    seed = re.findall(r"SEED=(\d+)", capsys.readouterr().out)[0]
    nightly.main(["sim", "attack", f"--seed={seed}"], clone.root)
    nightly.main(["sim", "attack"], clone.root)
    assert runs[0] == runs[1]
    assert not [part for part in runs[0] if part in runs[2]]


@pytest.mark.parametrize(("command", "status"), [("true", 0), ("false", 1), ("echo 'soak: skipped, no rclone'", 1)])
def test_a_nightly_run_fails_unless_everything_passes(clone, monkeypatch, command, status):
    clone.commands = {"one": command}
    monkeypatch.setattr(nightly, "gates", lambda seed, seconds: parts.GATES)
    assert nightly.main([], clone.root) == status
