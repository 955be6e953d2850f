# SPDX-License-Identifier: Apache-2.0
"""The server's benchmark: local clusters of three servers, with TLS, fdatasync and values of 1 KiB.

As in production, the servers run from the installed wheel, on this Python. `wrk -t1` generates the load on the same
machine, so compare ratios within one run. If BAO_BIN is the path of an OpenBao or Vault binary, the measurements
alternate between holdfast and that product. VAULT_BENCHMARK may name HashiCorp's vault-benchmark program, which opens
port 2112 on all addresses unless it is built otherwise. It also runs through HAProxy, if that is installed. Each part's
results are stored as JSON when it ends, and a part that fails does not stop the others. The tables and charts come from
the stored results, including those of parts that did not run.
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from bench import charts, report
from bench.bench import ROOT
from bench.parts import PARTS, Run
from bench.programs import installed
from bench.results import OTHER, OURS, VAULT_BENCHMARK, Part, Results, store


def _positive(text: str) -> int:
    if not text.isdecimal() or not int(text):
        raise argparse.ArgumentTypeError(f"{text!r} is not a positive whole number")
    return int(text)


def _sizes(text: str) -> list[int]:
    return [_positive(size) for size in text.split(",")]


def _options() -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m bench", description=__doc__)
    add = parser.add_argument
    add("--seconds", type=_positive, default=5, help="the length of one round of load, after the warm-up")
    add("--rounds", type=_positive, default=3, help="how often each side is measured")
    add("--only", default=",".join(PARTS), help="the parts to run: %(default)s")
    add("--workloads", default=",".join(VAULT_BENCHMARK), help="for the part vault-benchmark: %(default)s")
    add("--secrets", type=_positive, default=100_000, help="the number of secrets for the part snapshot")
    add("--sizes", type=_sizes, default="1000,10000,100000,1000000", help="for the part scale: %(default)s")
    add("--limit", type=_positive, help="stop after this many seconds, and report what has been measured")
    add("--program", type=Path, help="measure this holdfast program instead of installing the checkout")
    add("--results", type=Path, default=ROOT / ".state" / "bench" / "results", help="the directory for the JSON files")
    add("--images", type=Path, default=ROOT / "docs" / "images", help="the directory for the charts")
    add("--report", action="store_true", help="measure nothing; print the tables and draw the charts again")
    options = parser.parse_args()
    if unknown := set(options.only.split(",")) - PARTS.keys():
        parser.error(f"there is no part {min(unknown)!r}; choose from {', '.join(PARTS)}")
    if unknown := set(options.workloads.split(",")) - set(VAULT_BENCHMARK):
        parser.error(f"there is no workload {min(unknown)!r}; choose from {', '.join(VAULT_BENCHMARK)}")
    if not options.report and shutil.which("wrk") is None:
        parser.error("wrk is missing: apt-get install wrk")
    for program in (options.program, os.environ.get("BAO_BIN"), os.environ.get("VAULT_BENCHMARK")):
        if program and not options.report and shutil.which(program) is None:
            parser.error(f"{program} is not an executable file; correct --program, BAO_BIN or VAULT_BENCHMARK")
    return options


def _output(*command: str | Path) -> str:
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout.strip()


def _about(other: str) -> str:
    """Return the command, the versions and the hardware of this run."""
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    facts = (
        f"`{' '.join(['python -m bench', *sys.argv[1:]])}`",
        time.strftime("%Y-%m-%d %H:%M"),
        f"commit {_output('git', 'rev-parse', '--short', 'HEAD')}",
        other or "BAO_BIN is not set",
        f"{len(os.sched_getaffinity(0))} cores of {model[1] if model else os.uname().machine}",
    )
    return ", ".join(facts)


def _measure(options: argparse.Namespace) -> bool:
    """Run the chosen parts, and return whether all of them succeeded. Raises KeyboardInterrupt."""
    programs, version = {OURS: options.program or installed()}, []
    if other := os.environ.get("BAO_BIN"):
        programs[OTHER], version = Path(other), _output(other, "version").split()[:2]
    about = _about(" ".join(version))
    parts = {name: Part(about, *version[:1]) for name in PARTS if name in options.only.split(",")}
    for name in parts:  # The figures of an earlier run must not pass for those of this one.
        store(options.results, name, Part(about, errors=["the run ended before this part"]))
    with tempfile.TemporaryDirectory() as folder:
        run = Run(Path(folder), programs, options.seconds, options.rounds, options.secrets, options.sizes)
        run.workloads = options.workloads.split(",")
        try:
            for name, part in parts.items():
                started = time.monotonic()
                try:
                    PARTS[name](run, part)
                except KeyboardInterrupt:
                    part.errors.append("the run ended during this part")
                    raise
                except Exception as error:
                    part.errors.append(f"{type(error).__name__}: {error}")
                    run.close()
                finally:
                    store(options.results, name, part)
                    print(f"{name} took {time.monotonic() - started:.0f} s", *part.errors, sep="; ", flush=True)
        finally:
            signal.alarm(0)
            run.close()
    return not any(part.errors for part in parts.values())


def main() -> int:
    """Measure, print the tables and draw the charts. Return 1 if a part failed or the run ended early."""
    options = _options()
    for number in (signal.SIGTERM, signal.SIGALRM):
        signal.signal(number, signal.default_int_handler)
    signal.alarm(options.limit or 0)
    try:
        succeeded = options.report or _measure(options)
    except KeyboardInterrupt:
        succeeded = False
    results = Results(options.results)
    print(f"\n{report.markdown(results)}")
    charts.draw(results, options.images)
    return 0 if succeeded else 1


if __name__ == "__main__":
    sys.exit(main())
