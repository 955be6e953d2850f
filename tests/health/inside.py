# SPDX-License-Identifier: GPL-3.0-or-later
"""A runner for the cases of one seal, as the first process in its namespaces. Its argument is a Job in JSON."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import subprocess
import sys
import time

from framework.processes import FAST
from framework.products import STANDBY_READS
from framework.single_server import HOLDFAST
from hosts.lab import Lab
from hosts.machine import call
from hosts.packages import LIVE, Packages

from .cases import Case, parse
from .cluster import Cluster
from .key_service import KeyService
from .server import AUDIT_LOG
from .trial import Trials

SUITE = "bookworm"


@dataclasses.dataclass(frozen=True)
class Job:
    """The work for one cluster. `program` is an OpenBao or Vault binary, or empty for holdfast."""

    arguments: list[str]
    seal: str
    program: str
    apply_only: bool
    packages: str
    place: str
    output: str


def select(arguments: list[str], program: str) -> list[Case]:
    """Return the cases for a product. Vault has no static seal."""
    cases = list(dict.fromkeys(case for argument in arguments for case in parse(argument)))
    if program and subprocess.check_output([program, "version"], text=True).startswith("Vault"):
        return [case.without_static_seal() for case in cases]
    return cases


def build(job: Job) -> Cluster:
    for directory in (job.place, "/run"):
        call("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", directory)
    lab = Lab(pathlib.Path(job.place), Packages.load(job.packages))
    lab.members = ["vault1", "vault2", "vault3"]
    machines = [lab.build(name, SUITE) for name in lab.members]
    lab.variables["holdfast_audit"] = [{"type": "file", "options": {"file_path": AUDIT_LOG}}]
    if job.program:
        lab.release = LIVE
        lab.variables["holdfast_node_storage_settings"] = FAST
        if job.seal == "shamir":  # The clusters with other seals cover OpenBao's default.
            lab.variables["holdfast_node_settings"] = STANDBY_READS
    key_service = None
    if job.seal == "transit":
        key_service = KeyService(job.program or HOLDFAST, lab.place / "key-service")
        lab.variables["holdfast_seal"] = {"transit": key_service.seal}
    elif job.seal == "static":
        lab.variables["holdfast_seal"] = {"static": {}}
    for machine in machines:
        machine.wait()
    lab.play("build", {})
    lab.variables["holdfast_wait_timeout"] = 30  # for remedies that cannot succeed
    return Cluster(lab, job.seal, key_service)


def main(job: Job) -> None:
    began = time.monotonic()
    trials = Trials(build(job))
    print(f"built a cluster with the seal {job.seal} in {time.monotonic() - began:.0f} s", flush=True)
    for case in select(job.arguments, job.program):
        if case.seal == job.seal:
            result = trials.run(case, job.apply_only)
            print(result, flush=True)
            pathlib.Path(job.output, f"{case.name}.{result.verdict}.log").write_text(f"{result}\n{result.log}")


if __name__ == "__main__":
    main(Job(**json.loads(sys.argv[1])))
