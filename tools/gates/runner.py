# SPDX-License-Identifier: GPL-3.0-or-later
"""A runner for parts, which remembers those that have passed on the same code."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import pathlib
import signal
import subprocess
import time
import typing as t
import urllib.parse

from tools.ci.skips import allowed_skips, skips_in
from tools.gates import passes
from tools.gates.parts import Part

AT_ONCE = 2
POLL_SECONDS = 0.05
INTERRUPTIONS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
CLEAN_UP_SECONDS = 180  # An interrupted test gets this long to stop its servers.
EXPECTED_SKIPS = pathlib.Path(__file__).with_name("expected-skips.txt")


class Outcome(t.NamedTuple):
    """The result of a part. Only a part that has passed is remembered."""

    status: t.Literal["passed", "failed", "incomplete"]
    note: str = ""


@dataclasses.dataclass
class Job:
    """A part that is running."""

    part: Part
    process: subprocess.Popen[bytes]
    began: float
    code: str  # The hash of the code when it began.
    interrupted: float = 0.0

    def interrupt(self) -> None:
        """Interrupt the part's processes as Ctrl-C would.

        When called again, kill them if their time to clean up is over.
        """
        with contextlib.suppress(ProcessLookupError):
            if not self.interrupted:
                self.interrupted = time.monotonic()
                os.killpg(self.process.pid, signal.SIGINT)
            elif time.monotonic() > self.interrupted + CLEAN_UP_SECONDS:
                os.killpg(self.process.pid, signal.SIGKILL)


class Runner:
    """The parts' results and logs for the checkout at `root`. A part is stopped after `minutes`."""

    def __init__(self, root: pathlib.Path, minutes: float) -> None:
        self._root, self._minutes = root, minutes
        self._code = passes.code_hash(root)
        self._place = root / ".state" / "gates" / "results"

    def has_passed(self, part: Part) -> bool:
        return self._file(part, "passed").exists()

    def run(self, parts: t.Sequence[Part]) -> dict[str, Outcome]:
        """Run the parts and print each result. After an interruption, wait until the running ones have cleaned up."""
        self._place.mkdir(parents=True, exist_ok=True)
        outcomes: dict[str, Outcome] = {}
        pending, jobs = list(parts), t.cast("list[Job]", [])
        # A signal is only noted here. As an exception, it could come after a part has started and before it is in
        # `jobs`.
        received: list[int] = []
        handlers = {
            number: signal.signal(number, lambda sent, _frame: received.append(sent)) for number in INTERRUPTIONS
        }
        try:
            while (pending or jobs) and not received:
                while part := next((part for part in pending if can_start(part, [job.part for job in jobs])), None):
                    pending.remove(part)
                    if part.lacks:
                        outcomes[part.name] = _announce(part, 0, Outcome("incomplete", part.lacks))
                    else:
                        jobs.append(self._start(part))
                for job in list(jobs):
                    if job.process.poll() is not None:
                        jobs.remove(job)
                        outcomes[job.part.name] = _announce(job.part, time.monotonic() - job.began, self._finish(job))
                    elif time.monotonic() > job.began + 60 * self._minutes:
                        job.interrupt()
                time.sleep(POLL_SECONDS)
        finally:
            for number, handler in handlers.items():
                signal.signal(number, handler)
            while jobs := [job for job in jobs if job.process.poll() is None]:
                for job in jobs:
                    job.interrupt()
                time.sleep(POLL_SECONDS)
        if received:
            raise KeyboardInterrupt
        return outcomes

    def _file(self, part: Part, kind: str) -> pathlib.Path:
        name = "-".join([part.name.replace("/", "."), *part.against.split(), passes.key(part, self._code)])
        return self._place / f"{urllib.parse.quote(name, safe='@')}.{kind}"

    def _start(self, part: Part) -> Job:
        self._file(part, "passed").unlink(missing_ok=True)
        print(f"{part.name}: started", flush=True)
        code = passes.code_hash(self._root)
        with self._file(part, "log").open("wb") as log:
            process = subprocess.Popen(
                part.command,
                cwd=self._root / part.directory,
                env=passes.environment(part),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        return Job(part, process, time.monotonic(), code)

    def _finish(self, job: Job) -> Outcome:
        log = self._file(job.part, "log")
        output, shown = log.read_text(errors="replace"), log.relative_to(self._root)
        if job.interrupted:
            return Outcome(
                "failed", f"stopped after {self._minutes:g} minutes; see {shown}. On a slow machine, raise MINUTES"
            )
        if job.process.returncode:
            print(*output.splitlines()[-30:], sep="\n")
            return Outcome("failed", f"see {shown}")
        expected = [*allowed_skips(str(EXPECTED_SKIPS)), *job.part.may_skip]
        if skips := [skip for skip in skips_in(output) if not any(reason in skip for reason in expected)]:
            return Outcome("incomplete", "; ".join(skips))
        if not self._code == job.code == passes.code_hash(self._root):
            return Outcome("incomplete", "the code has changed since this run began")
        self._file(job.part, "passed").touch()
        return Outcome("passed")


def can_start(part: Part, running: t.Sequence[Part]) -> bool:
    """Return whether a part may run beside those that are running."""
    if len(running) >= AT_ONCE:
        return False
    return all(part.concurrent and other.concurrent and set(part.locks).isdisjoint(other.locks) for other in running)


def _announce(part: Part, seconds: float, outcome: Outcome) -> Outcome:
    print(
        f"{part.name}: {outcome.status} after {seconds / 60:.1f} min{': ' if outcome.note else ''}{outcome.note}",
        flush=True,
    )
    return outcome
