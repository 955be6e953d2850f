# SPDX-License-Identifier: GPL-3.0-or-later
"""A runner that executes each scenario in its own namespaces and prints the durations.

    python -m hosts [--ci] [SCENARIO ...]

A scenario is a name in scenarios/, or the path of a file that ends in `.yml`.
`--ci` selects the scenarios that have `ci: true`, and skips them if this system cannot start machines. A scenario's
processes, mounts and networks disappear with its namespaces, even if it fails or is killed.
"""

from __future__ import annotations

import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from . import bucket, cgroups, jobs, plugins
from .images import Failed, NoImages, image
from .inside import NO_MACHINES
from .lab import OURS
from .packages import OLDER, OLDER_VAULT, OPENBAO, ROOT, add_hashi_vault, prepare
from .scenario import load, names

CI = "--ci"
TOOLS = {
    "systemd-nspawn": "systemd-container",
    "debootstrap": "debootstrap",
    "ssh": "openssh-client",
    "ip": "iproute2",
    "nft": "nftables",
}
# The first process in the new namespaces exits with this program, and its exit kills all the others.
APART = [
    "setpriv",
    "--pdeathsig",
    "KILL",
    "unshare",
    "--mount",
    "--net",
    "--pid",
    "--fork",
    "--kill-child",
    "--mount-proc",
]


def missing() -> str:
    """Return the reason why this system cannot start machines, or "" if it can."""
    if os.getuid() != 0:
        return "only root can start machines"
    lacking = sorted(package for tool, package in TOOLS.items() if shutil.which(tool) is None)
    if lacking:
        return f"apt-get install {' '.join(lacking)} brings what is missing"
    tried = subprocess.run(
        [*APART, "mount", "-t", "tmpfs", "tmpfs", "/mnt"], capture_output=True, text=True, check=False
    )
    return f"this system allows no mounts in namespaces: {tried.stderr.strip()}" if tried.returncode else ""


def without_images(suites: set[str]) -> str:
    """Return the reason why the images cannot be built, such as a missing Debian mirror, or "" if they exist."""
    try:
        for suite in sorted(suites):
            image(suite)
    except NoImages as exc:
        return str(exc)
    return ""


def live_program(release: str) -> tuple[str, str]:
    """Return the path of an OpenBao or Vault binary, and the reason to report if there is none."""
    if release == OPENBAO:
        return openbao_program()
    environment = dict(os.environ)
    if release == OLDER_VAULT:
        release = OLDER
        environment.update(BAO_BIN="", BAO_BIN_OLDER="")
    command = [sys.executable, str(ROOT / "tools" / "live_server.py"), release]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    return done.stdout.strip(), done.stderr.strip()


def openbao_program() -> tuple[str, str]:
    """Return BAO_BIN if it is OpenBao, and the reason to report otherwise."""
    program = shutil.which(os.environ.get("BAO_BIN", ""))
    if program:
        version = subprocess.run([program, "version"], capture_output=True, text=True, check=False).stdout
        if version.startswith("OpenBao"):
            return program, ""
    return "", "no BAO_BIN names the program of an OpenBao"


def main(words: list[str]) -> int:
    wanted, ci = [word for word in words if word != CI], CI in words
    unknown = [word for word in wanted if word not in names() and not (word.endswith(".yml") and os.path.isfile(word))]
    if unknown:
        sys.exit(f"there is no scenario {unknown[0]}; there are {', '.join(names())}")
    scenarios = [scenario for scenario in map(load, wanted or names()) if scenario.ci or not ci]
    lacking = missing() or without_images(set().union(*(scenario.suites for scenario in scenarios)))
    if lacking:
        for scenario in scenarios:
            print(f"{scenario.name}: skipped, {lacking}")
        print(f"0 passed, 0 failed, {len(scenarios)} skipped")
        return 0
    found = {
        release: live_program(release)
        for release in sorted(set().union(*(scenario.programs for scenario in scenarios)))
    }
    programs = {release: program for release, (program, _reason) in found.items() if program}
    lacks = {}
    for scenario in scenarios:
        releases = sorted(scenario.programs - set(programs))
        lacks[scenario.name] = found[releases[0]][1] if releases else plugins.missing(scenario.plugins)
    results = [f"{name}: skipped, {reason}" for name, reason in lacks.items() if reason]
    scenarios = [scenario for scenario in scenarios if not lacks[scenario.name]]
    if not scenarios:
        print(*results, f"0 passed, 0 failed, {len(results)} skipped", sep="\n")
        return 0
    if any(step.action == "schedule" for scenario in scenarios for step in scenario.steps) and not (
        bucket.program() and shutil.which("rclone")
    ):
        sys.exit("scheduled snapshots need rclone, and micromamba or conda to install an S3 server")
    if any(step.action == "job" for scenario in scenarios for step in scenario.steps):
        if not shutil.which("bwrap"):
            sys.exit("jobs need bubblewrap")
        jobs.prepare()
    with tempfile.TemporaryDirectory(prefix="holdfast-hosts-") as work:
        packages = pathlib.Path(work) / "packages"
        packages.mkdir()
        services = {scenario.service for scenario in scenarios} - {OURS}
        suites, releases = (
            set().union(*wished) for wished in zip(*((s.suites, s.releases) for s in scenarios), strict=True)
        )
        prepared = prepare(packages, suites, releases, programs, services)
        if any(step.action == "example" for scenario in scenarios for step in scenario.steps):
            add_hashi_vault(prepared)
        (packages / "packages.json").write_text(prepared.dump())
        for scenario in scenarios:
            print(f"{scenario.name}: {scenario.about}", flush=True)
            began = time.monotonic()
            place = pathlib.Path(work) / scenario.name
            place.mkdir()
            try:
                ended = subprocess.run(
                    [*APART, sys.executable, "-m", "hosts.inside", str(scenario.path), str(packages), str(place)],
                    check=False,
                )
            finally:
                cgroups.remove(place)
            outage = packages / f"{scenario.name}.outage"
            result = f"passed, longest outage {outage.read_text()}" if ended.returncode == 0 else "failed"
            if ended.returncode == NO_MACHINES and ci:
                result = "skipped, no machine can be started here"
            results.append(f"{scenario.name}: {result}, {time.monotonic() - began:.0f} s in all")
            print(results[-1], flush=True)
    failed, skipped = (sum(f": {word}" in result for result in results) for word in ("failed", "skipped"))
    rest = f", {skipped} skipped" if skipped else ""
    print("", *results, f"{len(results) - failed - skipped} passed, {failed} failed{rest}", sep="\n")
    return int(failed > 0)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main(sys.argv[1:]))
    except Failed as exc:
        sys.exit(str(exc))
    except KeyboardInterrupt:
        sys.exit(130)
