# SPDX-License-Identifier: GPL-3.0-or-later
"""The checks that CI skips, divided into parts. Tests, scenarios and fuzz targets are listed again in each run."""

from __future__ import annotations

import dataclasses
import functools
import math
import os
import pathlib
import re
import subprocess
import sys
import typing as t

import yaml

from tools import live_server
from tools.release import checks

ROOT = checks.ROOT
PYTEST = (sys.executable, "-m", "pytest", "-q", "-rfEs", "--tb=short", "-p", "no:cacheprovider")
TESTS = ("tests/live", "tests/playbooks", "tests/servers", "tests/unit")
SEQUENCES = "tests/playbooks/test_sequences.py"
MODULE_SEQUENCES = "tests/servers/test_module_sequences.py"
NO_SEQUENCES = (f"--ignore={SEQUENCES}", f"--ignore={MODULE_SEQUENCES}")  # They have their own gate.
# A file is one part, because its tests may depend on each other. These files are too long for that, and their tests are
# independent.
CASES_PER_PART = {"test_migrate": 3, "test_sequences": 1, "test_module_sequences": 10, "test_drill": 20}
# These cases in tests/live use neither OpenBao nor Vault, and CI runs them.
ONLY_IN_CI = "test_module_examples.py and [holdfast]"
# These parts run only when they are named.
ON_REQUEST = {
    "hosts/bastion_speed",  # A benchmark.
    "hosts/leaks_previous",  # It tests version 0.5.0.
    "hosts/awx_members@vault",  # The jobs are the same on OpenBao, and plays/migrate moves holdfast to Vault.
    "hosts/bastion_vault@vault",  # The bastion is the same on OpenBao, and hosts/old_hosts has Vault's mirror.
    "hosts/old_hosts@openbao",  # The old Python is the same on Vault, and hosts/firewalls has OpenBao on such a host.
    "hosts/firewalls@vault",  # The rules are the same on OpenBao, and hosts/old_hosts has Vault behind a firewall.
    "live/audit_move@vault",  # It needs OpenBao.
    "live/failing_leader@vault",  # It needs OpenBao.
    "node/chaos_clocks",  # faults/clocks runs the same tests for longer.
    "node/chaos_network",  # faults/network runs the same tests for longer.
    "node/fuzz_floods",  # attack/floods runs the same tests for longer.
}
SIMULATED_SEEDS, SEEDS_PER_PART = range(1, 501), 250
FUZZ_SECONDS = 180
CORES = sorted(checks.CORES, key=checks.number)
NO_PROGRAM = {
    "openbao": "it needs OpenBao as BAO_BIN",
    "vault": "it needs Vault as BAO_BIN, or micromamba or conda to install it",
}
NO_PLUGINS = "it needs OpenBao as BAO_BIN, and its plugins in the directory BAO_PLUGINS"
# The checks that may run beside another part, with the entries of .state/gates that they write without a lock.
CHECK_LOCKS = {
    **dict.fromkeys(("licences", "site", "terraform", "molecule"), ()),
    "ee": ("artefact", "builder"),
    "importer": ("artefact",),
    "sanity-artefact": ("artefact", "sanity"),
    "sanity-checkout": ("checkout", "sanity"),
    "integration": ("checkout",),
    "awx": ("collections",),
    "clients": ("collections", "oidc-provider"),
    "ui": ("oidc-provider",),
}
NO_KUBERNETES = "KUBECONFIG names no cluster"
TEST_LOCKS = {"tests/playbooks/test_awx.py": ("builder", "awx-image")}
# Most tests in these folders use no more of Ansible than AnsibleModule.
PLAIN_FOLDERS = {"modules", "module_utils", "plan", "features", "playbooks"}
USES_ANSIBLE = r"""(from|import) ansible(_runner)?\b|["'/]ansible-\w+["']|test_cluster_hosts import"""


class CannotList(Exception):
    """The parts of a gate cannot be determined. The message says why."""


@dataclasses.dataclass(frozen=True)
class Part:
    """A command that takes at most 30 minutes."""

    name: str  # GATE, GATE/PART or GATE/PART@PRODUCT
    command: tuple[str, ...] = ()
    directory: str = "."
    environment: t.Mapping[str, str] = dataclasses.field(default_factory=dict)
    against: str = ""  # The other product that it tests. A pass counts only for that one.
    concurrent: bool = False  # It uses its own files and ports, and a busy machine does not change its result.
    locks: tuple[str, ...] = ()  # Parts with a common lock never run at the same time.
    lacks: str = ""  # The reason why it cannot run on this machine.
    may_skip: tuple[str, ...] = ()  # The reasons for skipping tests that another gate runs.
    repeats_ci: bool = False  # CI runs all its tests on the same product, so it runs only when it is named.

    @property
    def gate(self) -> str:
        return gate_of(self.name)

    @functools.cached_property
    def names(self) -> set[str]:
        """Return the names that select it, with or without the number and the product."""
        name, separator, product = self.name.partition("@")
        stems = {name, re.sub(r"-\d+$", "", name)}
        if not self.repeats_ci and self.name not in ON_REQUEST:
            stems.add(self.gate)
        return stems | {f"{stem}{separator}{product}" for stem in stems}


Gates = t.Mapping[str, t.Callable[[], "list[Part]"]]


def gate_of(name: str) -> str:
    return re.split("[/@]", name)[0]


@functools.cache
def version_of(program: str) -> str:
    """Return the name and version of an OpenBao or Vault binary, such as "Vault v2.0.1", or "" without one."""
    if not program:
        return ""
    try:
        said = subprocess.run([program, "version"], capture_output=True, text=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError) as exc:
        raise CannotList(
            f"{program} does not print its version ({exc}). Set BAO_BIN to an OpenBao or Vault binary"
        ) from None
    return " ".join(said.split()[:2]).rstrip(",")


def program_of(product: str) -> str:
    """Return the binary of `openbao` or `vault`, or "" if there is none."""
    program = os.environ.get("BAO_BIN", "")
    if version_of(program).lower().startswith(product):
        return program
    return live_server.vault() if product == "vault" else ""


def on_both_products(name: str, parts_for: t.Callable[[str], list[Part]]) -> list[Part]:
    """Return the parts for the binaries of OpenBao and Vault. Without a binary, one part with this name says so."""
    parts = []
    for product, reason in NO_PROGRAM.items():
        program = program_of(product)
        for part in parts_for(program) if program else [Part(name, lacks=reason)]:
            parts.append(dataclasses.replace(part, name=f"{part.name}@{product}", against=version_of(program)))
    return parts


def collect(*arguments: str, directory: str = ".", **environment: str) -> dict[str, list[str]]:
    """Return the IDs of the test cases that pytest selects, by file."""
    command = [*PYTEST, "--collect-only", *arguments]
    done = subprocess.run(
        command, cwd=ROOT / directory, env={**os.environ, **environment}, capture_output=True, text=True, check=False
    )
    if done.returncode:
        raise CannotList(f"pytest cannot collect {' '.join(arguments)}:\n{done.stdout[-3000:]}{done.stderr[-1000:]}")
    found: dict[str, list[str]] = {}
    for case in re.findall(r"(?m)^\S+\.py::.+$", done.stdout):
        found.setdefault(case.partition("::")[0], []).append(case)
    return found


def divide(
    prefix: str, files: t.Mapping[str, list[str]], size: int = 0
) -> t.Iterator[tuple[str, str, tuple[str, ...]]]:
    """Yield the name, the file and the cases of each part. `size` limits the number of cases in a part of any file."""
    for file, cases in files.items():
        stem = pathlib.Path(file).stem
        step = size or CASES_PER_PART.get(stem) or len(cases)
        for number, first in enumerate(range(0, len(cases), step), 1):
            suffix = f"-{number}" if step < len(cases) else ""
            yield f"{prefix}{stem.removeprefix('test_')}{suffix}", file, tuple(cases[first : first + step])


def concurrent(prefix: str, files: t.Mapping[str, list[str]], program: str = "", **settings: str) -> list[Part]:
    """Return the parts for cases of the collection's tests. `program` becomes BAO_BIN."""
    environment = {"BAO_BIN": program, **settings} if program else settings
    if program and program != os.environ.get("BAO_BIN"):
        environment["BAO_BIN_OLDER"] = ""  # It names a release of the other product.
    return [
        Part(
            name,
            (*PYTEST, *cases),
            environment=environment,
            against=version_of(program),
            concurrent=True,
            locks=TEST_LOCKS.get(file, ()),
        )
        for name, file, cases in divide(prefix, files)
    ]


def check(name: str, *arguments: str, **more: t.Any) -> Part:
    """Return a part that runs a check of tools/release/checks.py. The arguments default to the gate's name."""
    arguments = arguments or (name,)
    command = (sys.executable, "-m", "tools.release.checks", *arguments)
    return Part(name, command, concurrent=arguments[0] in CHECK_LOCKS, locks=CHECK_LOCKS.get(arguments[0], ()), **more)


def of_node(name: str, module: str, *arguments: object, concurrent: bool = False, **environment: str) -> Part:
    return Part(name, (sys.executable, "-m", module, *map(str, arguments)), "node", environment, concurrent=concurrent)


def core() -> list[Part]:
    """Return all unit tests of the plugins for the oldest and newest core.

    For the others, return those that use Ansible.
    """
    using_ansible = []
    for path in sorted(ROOT.glob("tests/unit/plugins/**/test_*.py")):
        file = path.relative_to(ROOT)
        if PLAIN_FOLDERS.isdisjoint(file.parts) or re.search(USES_ANSIBLE, path.read_text(encoding="utf-8")):
            using_ansible.append(str(file))
    tests = dict.fromkeys(CORES[1:-1], using_ansible)
    return [check(f"core/{version}", "core", version, *tests.get(version, ())) for version in CORES]


def plays() -> list[Part]:
    """Return the tests marked `gate`. CI's tests in the same file run too, because they may prepare its cluster."""
    files = collect("-m", "gate and not live", *NO_SEQUENCES, *TESTS)
    ordered = [file for file in files if pathlib.Path(file).stem not in CASES_PER_PART]
    parts = []
    for file, cases in {**files, **collect("-m", "not live", *ordered)}.items():
        # Some of these tests use BAO_BIN if it is set, although they are not marked `live`.
        uses_program = re.search(r"\b(BAO_BIN|LIVE)\b", (ROOT / file).read_text(encoding="utf-8"))
        parts += concurrent("plays/", {file: cases}, os.environ.get("BAO_BIN", "") if uses_program else "")
    return parts


def live() -> list[Part]:
    """Return the tests marked `live`. CI runs those without the marker `gate` on one version of Vault."""

    def parts_for(program: str) -> list[Part]:
        files = collect("-m", "live", "-k", f"not ({ONLY_IN_CI})", *NO_SEQUENCES, *TESTS, BAO_BIN=program)
        parts = concurrent("live/", files, program)
        if version_of(program) != f"Vault v{live_server.VERSION}":
            return parts
        gate_files = collect("-m", "live and gate", *files, BAO_BIN=program)
        gate_cases = {case for cases in gate_files.values() for case in cases}
        return [dataclasses.replace(part, repeats_ci=gate_cases.isdisjoint(part.command)) for part in parts]

    return on_both_products("live", parts_for)


def sequences(seeds: t.Iterable[int] = ()) -> list[Part]:
    settings = {"HOLDFAST_SEQUENCES": " ".join(map(str, seeds))}
    files = (SEQUENCES, MODULE_SEQUENCES)

    def parts_for(program: str) -> list[Part]:
        marker = "live" if program else "not live"
        prefix = "sequences/live" if program else "sequences/holdfast"
        parts = []
        for part in concurrent("", collect("-m", marker, *files, BAO_BIN=program, **settings), program, **settings):
            suffix = part.name.replace("module_sequences", "-modules").removeprefix("sequences")
            parts.append(dataclasses.replace(part, name=prefix + suffix))
        return parts

    return [*parts_for(""), *on_both_products("sequences/live", parts_for)]


def with_plugins(part: Part) -> Part:
    """Return the part for OpenBao with its real plugins."""
    lacks = "" if program_of("openbao") and os.environ.get("BAO_PLUGINS") else NO_PLUGINS
    return dataclasses.replace(part, against=version_of(program_of("openbao")), lacks=lacks)


def released() -> list[Part]:
    return [
        Part("released/checks", (*PYTEST, "tests/released/test_checks.py"), concurrent=True),
        with_plugins(Part("released/plugins", (*PYTEST, "tests/released/test_plugins.py"), concurrent=True)),
    ]


def hosts() -> list[Part]:
    return [part for path in sorted(ROOT.glob("tests/hosts/scenarios/*.yml")) for part in of_scenario(path)]


def of_scenario(path: pathlib.Path) -> list[Part]:
    """Return a host scenario's part, one for each product if it takes either, or none if CI runs it."""
    scenario = yaml.load(path.read_text(), yaml.CSafeLoader)
    if scenario.get("ci"):
        return []
    steps = scenario["steps"]
    limits = [entry["outage"] for entry in (scenario, *steps) if "outage" in entry]
    part = Part(
        f"hosts/{path.stem}",
        (sys.executable, "-m", "hosts", path.stem),
        "tests",
        concurrent=min(limits) == math.inf,
        locks=("awx-image",) if any("job" in step for step in steps) else (),
    )

    def parts_for(program: str) -> list[Part]:
        if program == os.environ.get("BAO_BIN"):
            return [part]
        # Without these, the scenario takes both versions of Vault from conda-forge.
        return [dataclasses.replace(part, environment={"BAO_BIN": "", "BAO_BIN_OLDER": ""})]

    releases = {step.get(action) for step in steps for action in ("release", "mirror")}
    if any("publish_plugins" in step for step in steps):  # Only OpenBao has them.
        return [with_plugins(part)]
    if "service" in scenario or releases & {"live", "older"}:
        return on_both_products(part.name, parts_for)
    if "layout" in scenario:  # The layout chooses the product.
        versions = filter(None, (version_of(program_of("openbao")), "Vault"))
        return [dataclasses.replace(part, against=" or ".join(versions))]
    if "openbao" in releases:
        return [dataclasses.replace(part, against=version_of(program_of("openbao")))]
    return [part]


def health() -> list[Part]:
    """Return 25 seeds for each product. Each part builds one cluster."""

    def parts_for(program: str) -> list[Part]:
        seals = ("shamir", "transit") if version_of(program).startswith("Vault") else ("shamir", "static", "transit")
        return [
            Part(
                f"health/{'live' if program else 'holdfast'}-{seal}",
                (sys.executable, "-m", "health", "1-25", f"--seal={seal}"),
                "tests",
                environment={"BAO_BIN": program},
                concurrent=True,
            )
            for seal in seals
        ]

    return [*parts_for(""), *on_both_products("health/live", parts_for)]


def clients() -> list[Part]:
    against = " ".join(version_of(os.environ.get(name, "")) for name in ("BAO_BIN", "CLIENTS_SERVER")).rstrip()
    files = {
        str(path.relative_to(ROOT)): path.stem.removeprefix("test_")
        for path in sorted(ROOT.glob("tests/clients/test_*.py"))
    }
    own_gate = (checks.SIGN_IN_TESTS, checks.TERRAFORM_TESTS)
    return [
        check(f"clients/{name}", "clients", file, against=against)
        for file, name in files.items()
        if file not in own_gate
    ]


def node() -> list[Part]:
    """Return the server's tests that are marked `gate`."""
    files = collect("-m", "gate", "tests", directory="node")
    return [
        of_node(f"node/{file.removeprefix('tests/').removesuffix('.py').replace('/test_', '_')}", *PYTEST[2:], *cases)
        for file, cases in files.items()
    ]


def faults() -> list[Part]:
    cases = collect("tests/chaos", directory="node", HOLDFAST_FAULTS="long")
    tests = [
        of_node(name, *PYTEST[2:], *some, HOLDFAST_FAULTS="long")
        for name, _file, some in divide("faults/", cases, size=4)
    ]
    return [*tests, of_node("faults/million_writes", "tests.raft.kills", 1_000_000)]


def fuzzing(seconds: int, **environment: str) -> list[Part]:
    targets = sorted(path.stem for path in ROOT.glob("node/tests/fuzz/targets/[a-z]*.py"))
    return [of_node(f"attack/{name}", "tests.fuzz", seconds, name, concurrent=True, **environment) for name in targets]


def attack() -> list[Part]:
    floods = divide("attack/", collect("tests/fuzz/test_floods.py", directory="node"), size=8)
    return [
        *(of_node(name, *PYTEST[2:], *cases, HOLDFAST_ATTACK="long") for name, _file, cases in floods),
        *fuzzing(FUZZ_SECONDS),
    ]


def sim(seeds: range = SIMULATED_SEEDS) -> list[Part]:
    ranges = [(first, min(first + SEEDS_PER_PART - 1, seeds[-1])) for first in seeds[::SEEDS_PER_PART]]
    return [of_node(f"sim/{first}-{last}", "tests.sim", first, last, concurrent=True) for first, last in ranges]


def single(name: str) -> t.Callable[[], list[Part]]:
    return lambda: [check(name)]


# The short gates come first.
GATES: Gates = {
    **{name: single(name) for name in ("licences", "ee", "importer", "site", "molecule", "integration", "units")},
    "ansible-lint": lambda: [Part("ansible-lint", ("make", "--no-print-directory", "check-ansible"), concurrent=True)],
    "ui": single("ui"),
    "terraform": single("terraform"),
    "released": released,
    "sanity": lambda: [check("sanity/artefact", "sanity-artefact"), check("sanity/checkout", "sanity-checkout")],
    "core": core,
    "awx": lambda: [check(name, "awx", *cases) for name, _file, cases in divide("awx/", collect("tests/awx"), size=1)],
    "demo": lambda: [
        Part(f"demo/{mode}", (sys.executable, "-m", "tools.demo", mode), concurrent=True)
        for mode in ("raft", "ha_storage")
    ],
    "clients": clients,
    "plays": plays,
    "node": node,
    "live": live,
    "hosts": hosts,
    "health": health,
    "sequences": sequences,
    "kubernetes": lambda: [of_node("kubernetes", *PYTEST[2:], "tests/unit/discovery/test_k8s.py")],
    "pythons": lambda: [Part("pythons", (sys.executable, "-m", "tools.ci.pythons"), may_skip=(NO_KUBERNETES,))],
    "sim": sim,
    "mutants": lambda: [of_node("mutants", "tests.sim.mutants")],
    "faults": faults,
    "attack": attack,
}


def _listed_name(name: str, parts: t.Sequence[Part]) -> str:
    """Return `name`, or GATE@PRODUCT if that one part stands for all tests of a product whose binary is missing."""
    gate_and_product = re.sub("/[^@]*", "", name)
    if any(part.lacks and part.name == gate_and_product for part in parts):
        return gate_and_product
    return name


def select(names: t.Sequence[str], known: Gates) -> list[Part]:
    """Return the parts of the named gates, and the parts that are named themselves. Without names, take all gates."""
    names = ["sanity/checkout" if name == "sanity-checkout" else name for name in names] or list(known)
    gates = dict.fromkeys(gate_of(name) for name in names)
    if unknown := [gate for gate in gates if gate not in known]:
        raise CannotList(f"there is no gate {unknown[0]}; there are {', '.join(known)}")
    parts = [part for gate in gates for part in known[gate]()]
    names = [_listed_name(name, parts) for name in names]
    for name in names:
        if not any(name in part.names for part in parts):
            others = ", ".join(part.name for part in parts if part.gate == gate_of(name))
            raise CannotList(f"there is no part {name}; there are {others}")
    return [part for part in parts if part.names.intersection(names)]
