# SPDX-License-Identifier: GPL-3.0-or-later
"""A runner for one scenario, as the first process in its namespaces.

Call it as `python -m hosts.inside SCENARIO PACKAGES PLACE`.
"""

from __future__ import annotations

import pathlib
import sys
import time

import requests
from framework.oracle import Mismatch
from framework.takeover import CannotLead

from .actions import Actions, Unexpected
from .images import Failed
from .lab import Lab, PlayFailed
from .machine import MachineFailed, call
from .packages import Packages
from .scenario import Scenario, load

NO_MACHINES = 77


def main(scenario: Scenario, packages: Packages, place: pathlib.Path, report: pathlib.Path) -> int:
    for directory in (str(place), "/run"):
        call("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", directory)
    lab = Lab(place, packages, scenario.service, scenario.layout)
    lab.has_default_timers = scenario.default_timers
    if scenario.language:
        lab.use_language(scenario.language)
    if scenario.bastion or scenario.dual_stack_names:
        lab.use_names(scenario.dual_stack_names)
    if scenario.bastion:
        lab.add_bastion(scenario.bastion)
    actions = Actions(lab, scenario.outage)
    began = time.monotonic()
    try:
        for step in scenario.steps:
            print(f"  {time.monotonic() - began:5.0f} s  {step}", flush=True)
            step.run(actions)
    except (
        Unexpected,
        Mismatch,
        CannotLead,
        PlayFailed,
        MachineFailed,
        TimeoutError,
        requests.RequestException,
    ) as exc:
        print(f"{type(exc).__name__}: {exc}")
        if isinstance(exc, MachineFailed) and step is scenario.steps[0]:  # The collection has not run yet.
            return NO_MACHINES
        actions.print_leaks({})
        for name, machine in lab.machines.items():
            if machine.running:
                log = machine.shell(
                    "journalctl -n 20 --no-pager -o cat -u holdfast -u openbao -u bao -u vault -u 'holdfast-snapshot*'",
                    check=False,
                ).stdout
                print(f"--- {name}:\n{log}")
        if (s3_log := lab.place / "s3" / "log").exists():
            print("--- S3 server:", *s3_log.read_text(errors="replace").splitlines()[-20:], sep="\n")
        return 1
    report.write_text(str(actions.longest))
    return 0


if __name__ == "__main__":
    source, folder, place = sys.argv[1], pathlib.Path(sys.argv[2]), pathlib.Path(sys.argv[3])
    found = Packages.load((folder / "packages.json").read_text())
    loaded = load(source)
    try:
        sys.exit(main(loaded, found, place, folder / f"{loaded.name}.outage"))
    except Failed as exc:
        sys.exit(str(exc))
