# SPDX-License-Identifier: Apache-2.0
"""A comparison of this checkout with an older commit.

It covers KV v2 throughput on the leader of three servers, and outage times.

`make bench BASE=COMMIT` runs `python -m bench.compare COMMIT [--pairs N] [--seconds N]`. The commit gets its own git
worktree and venv in .state/bench/, which later runs reuse. Each pair of measurements uses two new clusters with TLS.
Every workload runs on them back to back, and the order alternates between pairs. An interrupted run prints its partial
results.
"""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from bench.bench import KEYS, ROOT, Server, ServerGroup, certificate, lua, wrk
from bench.outages import KINDS, outage
from bench.ratios import spread, table

WORK = {
    f"kv2 {'write' if write else 'read'}, {connections} connection{'s' if connections > 1 else ''}": (
        connections,
        write,
    )
    for connections in (1, 64)
    for write in (False, True)
}


@dataclasses.dataclass(frozen=True)
class Side:
    """One of the two compared versions: its `source` directory and its `python` interpreter."""

    name: str
    python: Path
    source: Path


class SideCluster(ServerGroup):
    """A cluster that runs one of the compared versions."""

    def __init__(self, side: Side, folder: Path, tls: tuple[Path, Path]) -> None:
        super().__init__(folder, tls)
        self.side = side

    def add(self, node_id: str, data: Path | None = None) -> Server:
        server = self.servers[node_id] = Server(self.folder / node_id, node_id, data, self.tls)
        server.token = self.token
        server.environment = {"PYTHONPATH": str(self.side.source)}
        # The harness passes its own interpreter as the first argument. Replace it with this version's.
        server.wrapper = ["sh", "-c", 'python=$1; shift 2; exec "$python" "$@"', "sh", str(self.side.python)]
        server.start()
        return server

    def fill(self) -> None:
        """Start three servers and write the secrets that the benchmark reads."""
        self.build()
        self.mount()
        leader = self.leader()
        for number in range(KEYS):
            answer = leader.post(f"secret/data/{number}", {"data": {"v": "x" * 1024}})
            if answer.status != 200:
                raise SystemExit(
                    f"{self.side.name}: writing secret {number} was answered with {answer.status}: {answer.body!r}"
                )


def older(commit: str) -> Side:
    """Return the `Side` for `commit`. Create its worktree and venv in .state/bench/ if necessary."""
    found = subprocess.run(
        ["git", "-C", ROOT, "rev-parse", "--short=12", "--verify", f"{commit}^{{commit}}"],
        capture_output=True,
        text=True,
    )
    if found.returncode:
        raise SystemExit(f"BASE={commit} does not name a commit of this repository; give a hash, a tag, or HEAD~3")
    name = found.stdout.strip()
    place = ROOT / ".state" / "bench" / name
    ready, tree, python = place / "ready", place / "tree", place / "venv" / "bin" / "python"
    if not ready.exists():
        print(f"making a worktree and a venv of {name} in {place.relative_to(ROOT)}", flush=True)
        shutil.rmtree(place, ignore_errors=True)
        for command in (
            # --force is needed because git still lists a worktree after `make clean` removes its directory.
            ["git", "-C", ROOT, "worktree", "add", "--quiet", "--force", "--detach", tree, name],
            [sys.executable, "-m", "venv", python.parents[1]],
            [python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "-e", tree / "node"],
        ):
            subprocess.run(command, check=True)
        ready.touch()
    return Side(name, python, tree / "node" / "src")


@contextlib.contextmanager
def clusters(sides: tuple[Side, Side]) -> Iterator[list[SideCluster]]:
    """Yield a new cluster for each version, and always stop the servers afterwards."""
    with tempfile.TemporaryDirectory() as name, contextlib.ExitStack() as stack:
        tls = certificate(Path(name))
        found = []
        for side in sides:
            cluster = SideCluster(side, Path(name) / side.name, tls)
            stack.callback(cluster.close)
            cluster.fill()
            found.append(cluster)
        yield found


def rate(cluster: SideCluster, connections: int, write: bool, seconds: int) -> float:
    """Return the leader's requests per second, or 0 if any failed. Errors are faster and would inflate the rate."""
    script = lua(cluster.token, "secret/data/", write)
    found = wrk(cluster.leader(), connections, seconds, script, cluster.folder)
    return 0.0 if found["errors"] else found["rps"]


Pairs = dict[str, list[tuple[float, float]]]


def measure(sides: tuple[Side, Side], pairs: int, seconds: int, results: Pairs, outages: Pairs) -> None:
    """Measure `pairs` pairs of (old, new). Append the rates to `results` and the outage seconds to `outages`."""
    for number in range(pairs):
        with clusters(sides) as both:
            for work, (connections, write) in WORK.items():
                first = number % 2
                rates = {side: rate(both[side], connections, write, seconds) for side in (first, 1 - first)}
                if rates[0] and rates[1]:
                    results[work].append((rates[0], rates[1]))
                    shown = f"{rates[0]:,.0f}/s, {rates[1]:,.0f}/s, ratio {rates[1] / rates[0]:.3f}"
                else:
                    shown = "left out, since some requests failed"
                print(f"pair {number + 1} of {pairs}, {work}: {shown}", flush=True)
            for kind, found in outages.items():
                first = number % 2
                took = {side: outage(both[side], kind) for side in (first, 1 - first)}
                found.append((took[0], took[1]))
                print(f"pair {number + 1} of {pairs}, {kind}: {took[0]:.2f} s, {took[1]:.2f} s", flush=True)


def main() -> int:
    """Run the comparison and print the tables. Return 130 if it is interrupted."""
    parser = argparse.ArgumentParser()
    parser.add_argument("commit")
    parser.add_argument("--pairs", type=int, default=7)
    parser.add_argument("--seconds", type=int, default=5)
    options = parser.parse_args()
    if shutil.which("wrk") is None:
        print("wrk is missing: apt-get install wrk", file=sys.stderr)
        return 1
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    results: Pairs = {work: [] for work in WORK}
    outages: Pairs = {kind: [] for kind in KINDS}
    code = 0
    try:
        old = older(options.commit)
        measure(
            (old, Side("checkout", Path(sys.executable), ROOT / "node" / "src")),
            options.pairs,
            options.seconds,
            results,
            outages,
        )
    except KeyboardInterrupt:
        print("\ninterrupted; what was measured until then:")
        code = 130
    print("\n".join(["", *table(results), "", *spread(outages)]))
    return code


if __name__ == "__main__":
    sys.exit(main())
