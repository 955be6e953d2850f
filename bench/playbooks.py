# SPDX-License-Identifier: Apache-2.0
"""A benchmark of the playbooks' run times.

It builds a cluster, adds two servers, restarts all servers and removes them. The first build includes building the
server's archive, so pip needs its index; pip's own cache stays in use. After it, a ping, an unchanged build and status
take turns.

The local cluster is that of `make cluster`, so it always begins with three servers.

With --base, that commit and this checkout take turns at each step. Each side has its own playbooks and ansible.cfg, and
both use the same Ansible and inventory.

With --release, the servers are OpenBao or Vault. With --fast-timers, the checkout's side gets the settings for test
clusters, and is compared with itself without them.

Over SSH, every host has its own connection to one sshd on loopback. A proxy adds 50 ms per round trip to SSH and to the
servers' API, also when a joining server calls it. Raft traffic is not delayed.

The raw results are saved in .state/bench/. The exit status is 1 if a step fails.
"""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import itertools
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from bench import playbooks_ssh
from bench.delay import delayed
from bench.playbooks_cluster import ANSIBLE_PLAYBOOK, LOCAL_SERVERS, SSHD, Cluster, LocalCluster, StepError, port
from bench.playbooks_processes import INTERRUPTS, killing_descendants
from bench.playbooks_report import REPEATED, SIDES, STEPS, Result, growth, medians, pings, profile

ROOT = Path(__file__).resolve().parents[1]
PLACE = ROOT / ".state" / "bench"
ROUND_TRIP_S = 0.05
TRANSPORTS = ("local", "ssh")
ADDED_SERVERS = 2
FAST_TIMERS = {"performance_multiplier": 1, "autopilot_reconcile_interval": "1s", "autopilot_update_interval": "200ms"}


class Side(NamedTuple):
    """The playbooks of one side of a comparison, and its additional inventory variables."""

    checkout: Path
    variables: dict[str, Any]


def base_checkout(base: str) -> Path:
    """Return the directory of `base`, which is a checkout or a commit. Unpack a commit in .state/bench/ once."""
    if Path(base, "playbooks", "build.yml").is_file():
        return Path(base).resolve()
    git = ["git", "-C", str(ROOT)]
    found = subprocess.run([*git, "rev-parse", "--short=12", "--verify", f"{base}^{{commit}}"], capture_output=True)
    if found.returncode:
        raise SystemExit(f"--base {base} is neither a checkout nor a commit of this repository; give one of them")
    commit = found.stdout.decode().strip()
    tree = PLACE / f"source-{commit}"
    if not tree.exists():
        with tempfile.TemporaryDirectory(dir=PLACE) as name:
            subprocess.run([*git, "archive", "--prefix=tree/", "-o", f"{name}/tree.tar", commit], check=True)
            subprocess.run(["tar", "-xf", "tree.tar"], cwd=name, check=True)
            Path(name, "tree").rename(tree)
    return tree


def loopback(side: str) -> str:
    """Return a loopback address that is unique to this process and `side`, so that benchmarks can run side by side."""
    high, middle, low = os.getpid().to_bytes(3, "big")  # A process ID has at most 22 bits.
    return f"127.{100 + 64 * SIDES.index(side) + high}.{middle}.{low}"


@contextlib.contextmanager
def clusters(sides: dict[str, Side], transport: str, servers: int) -> Iterator[dict[str, Cluster]]:
    """Yield an unbuilt cluster of up to `servers` servers for each side. Then remove all their processes and files."""
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-"))).resolve()
        stack.enter_context(killing_descendants())
        sshd = (loopback("checkout"), port(0, SSHD))
        login = playbooks_ssh.start(folder / "ssh", sshd) if transport == "ssh" else None
        found: dict[str, Cluster] = {}
        for name, side in sides.items():
            if login:
                found[name] = Cluster(side.checkout, folder / name, loopback(name), login, side.variables)
                stack.enter_context(delayed(found[name].routes(servers, sshd), ROUND_TRIP_S))
            else:
                found[name] = LocalCluster(side.checkout, folder / name, "127.0.0.1", variables=side.variables)
            found[name].prepare(servers)
        yield found


def sequence(steps: Sequence[str], pairs: int) -> list[tuple[str, int]]:
    """Return the steps of a round in their order, each with the number of its repetition."""
    repeated = [(step, pair) for pair in range(pairs) for step in REPEATED if step in steps]
    later = [(step, 0) for step in STEPS if step in steps and step not in ("build", *REPEATED)]
    return [("build", 0), *repeated, *later]


def measure(
    sides: dict[str, Side], transport: str, size: int, number: int, steps: Sequence[tuple[str, int]], logs: Path
) -> Generator[Result, None, None]:
    """Yield the results of round `number` on new clusters. The first build always runs, since the others need it."""
    # The checkout starts the first round, so that cold caches never count in its favour.
    order = sorted(sides, reverse=number % 2 == 1)
    servers = size
    with clusters(sides, transport, size + ADDED_SERVERS) as found:
        for step, pair in steps:
            servers += ADDED_SERVERS if step == "grow" else 0
            for side in order:
                log = logs / f"{transport}-{size}-{number}-{step}-{side}.log"
                try:
                    figures = found[side].run(step, servers, log)
                except StepError as error:
                    raise StepError(f"{STEPS[step].title}, {side}: {error}\nThe output is in {log}") from None
                yield Result(side, transport, size, number, step, servers, pair=pair, **figures)


def sides_of(options: argparse.Namespace) -> dict[str, Side]:
    """Return the checkout's side, and the side `base` if the options ask for a comparison."""
    variables = {"holdfast_release": os.path.abspath(options.release)} if options.release else {}
    timers = {"holdfast_node_storage_settings": FAST_TIMERS} if options.fast_timers else {}
    sides = {"checkout": Side(ROOT, {**variables, **timers})}
    if options.base or options.fast_timers:
        sides["base"] = Side(base_checkout(options.base) if options.base else ROOT, variables)
    return sides


def run(options: argparse.Namespace, results: list[Result], file: Path) -> bool:
    """Measure, and print and save each result at once. Return whether all steps succeeded."""
    sides = sides_of(options)
    logs, succeeded, skipped = file.with_suffix(""), True, set()
    logs.mkdir()
    steps = sequence(options.steps, options.pairs)
    for number, transport, size in itertools.product(range(1, options.rounds + 1), options.transports, options.sizes):
        if transport in skipped or (transport == "local" and size != LOCAL_SERVERS):
            continue
        label = f"round {number} of {options.rounds}, {transport}, from {size} servers"
        try:
            with contextlib.closing(measure(sides, transport, size, number, steps, logs)) as measured:
                for result in measured:
                    results.append(result)
                    saved = {"base": options.base, "results": [dataclasses.asdict(each) for each in results]}
                    file.write_text(json.dumps(saved, indent=1))
                    figures = f"{result.seconds:.1f} s, {result.lines} lines, {len(result.tasks)} tasks"
                    print(f"{label}, {STEPS[result.step].title}, {result.side}: {figures}", flush=True)
                    if options.profile:
                        print("\n".join(["", *profile(result), ""]), flush=True)
        except playbooks_ssh.UnavailableError as error:
            skipped.add(transport)
            print(f"The measurements over SSH are skipped. {error}", flush=True)
        except StepError as error:
            succeeded = False
            print(f"FAILED: {label}, {error}", flush=True)
    if options.profile:
        print(f"The playbooks' output is in {logs}")
    elif succeeded:
        shutil.rmtree(logs)
    return succeeded


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive number")
    return int(text)


def sizes(text: str) -> list[int]:
    return sorted({positive(part) for part in text.split(",")})


def some_of(known: Sequence[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        if unknown := [part for part in text.split(",") if part not in known]:
            raise argparse.ArgumentTypeError(f"{unknown[0]!r} is not one of {','.join(known)}")
        return [name for name in known if name in text.split(",")]

    return parse


def begin() -> None:
    """Check for Ansible, make the signals that end this process raise KeyboardInterrupt, and create PLACE."""
    if not ANSIBLE_PLAYBOOK.exists():
        raise SystemExit(f"{ANSIBLE_PLAYBOOK} is missing: run `make venv`, and use .venv/bin/python")
    for number in INTERRUPTS:
        if number == signal.SIGINT or signal.getsignal(number) != signal.SIG_IGN:  # nohup ignores SIGHUP.
            signal.signal(number, signal.default_int_handler)
    PLACE.mkdir(parents=True, exist_ok=True)


def main() -> int:
    """Run the benchmark and print the tables. Return 130 if it is interrupted."""
    parser = argparse.ArgumentParser(
        "python -m bench.playbooks", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--base", help="a commit, or the directory of a checkout, to compare with")
    parser.add_argument("--release", help="a release file of OpenBao or Vault, to install instead of holdfast")
    parser.add_argument("--fast-timers", action="store_true", help="compare short timers with the default ones")
    parser.add_argument("--sizes", type=sizes, default="3,9", help="servers at the first build (default: %(default)s)")
    for name, known in (("transports", TRANSPORTS), ("steps", tuple(STEPS))):
        parser.add_argument(f"--{name}", type=some_of(known), default=",".join(known), help="some of %(default)s")
    parser.add_argument("--rounds", type=positive, default=1, help="repetitions (default: %(default)s)")
    parser.add_argument("--pairs", type=positive, default=5, help="turns of the ping (default: %(default)s)")
    parser.add_argument("--profile", action="store_true", help="print the seconds per task, and keep the logs")
    options = parser.parse_args()
    begin()
    file = PLACE / f"playbooks-{time.strftime('%Y%m%dT%H%M%S')}-{os.getpid()}.json"
    results: list[Result] = []
    try:
        code = 0 if run(options, results, file) else 1
    except KeyboardInterrupt:
        print("\nInterrupted. These are the results so far.")
        code = 130
    for table in filter(None, (medians(results), pings(results), growth(results))):
        print("\n".join(["", *table]))
    if results:
        print(f"\nThe raw results are in {file}")
    return code


if __name__ == "__main__":
    sys.exit(main())
