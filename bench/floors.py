# SPDX-License-Identifier: Apache-2.0
"""A benchmark of the runs that leave a cluster as it is, each as a multiple of its floor.

The floor is a play with one ping, plus the run's own requests from the controller. Those are sent again directly, over
up to 16 new connections to each server, and a write is replaced by a read of its path. The floor of a snapshot's choice
also has a listing of the directory.

The hosts are those of bench.playbooks over SSH, with 50 ms per round trip. They have no systemd, so snapshot_schedule
only confirms that there is no job. With --base, that commit's playbooks take turns with this checkout's on the same
cluster, and both are compared with this checkout's floor.

The exit status is 1 if a run fails. The output of all runs is kept in .state/bench/floors/.
"""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import hashlib
import itertools
import json
import os
import shutil
import statistics
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

from plugins.module_utils._cluster.backup.names import CHECKSUM, SnapshotName

from bench.playbooks import PLACE, ROOT, Side, base_checkout, begin, clusters, positive, sizes, some_of
from bench.playbooks_cluster import API, DELAYED_API, Cluster, StepError
from bench.playbooks_report import STEPS, table
from bench.playbooks_ssh import UnavailableError

LOGS = PLACE / "floors"
MODULES_PLAYBOOK = str(Path(__file__).resolve().with_name("modules.yml"))
CONNECTIONS = 16  # As many as the collection's bulk reader has.
PLAYBOOKS = (
    "build",
    "grow",
    "shrink",
    "upgrade",
    "renew_certificates",
    "status",
    "unseal",
    "configure",
    "policies",
    "export_config",
    "snapshot",
    "snapshot_schedule",
)
MODULES = ("raft_bootstrap", "raft_join", "raft_peer", "raft_snapshot")
OBJECTS = (100, 3000)
SNAPSHOTS = (100, 10_000)


class Work(NamedTuple):
    """A measured run of ansible-playbook. `local_floor` does the part of its floor that is no request."""

    title: str
    arguments: list[str]
    local_floor: Callable[[], object] = lambda: None


def _variables(cluster: Cluster, **variables: Any) -> list[str]:
    file = cluster.folder / "variables.json"
    file.write_text(json.dumps(variables))
    return ["-e", f"@{file}"]


def send_all(cluster: Cluster, port: int, requests: Sequence[tuple[str, object]]) -> list[int]:
    """Send requests to one server, and return their statuses. Each has a target, and a body if it is a write."""
    headers = {"X-Vault-Token": cluster.token}

    def send(share: Sequence[tuple[str, object]]) -> list[int]:
        statuses = []
        with contextlib.closing(cluster.connect(port)) as connection:
            for target, body in share:
                connection.request("POST" if body else "GET", target, json.dumps(body) if body else None, headers)
                response = connection.getresponse()
                response.read()
                statuses.append(response.status)
        return statuses

    shares = [requests[first::CONNECTIONS] for first in range(min(CONNECTIONS, len(requests)))]
    with ThreadPoolExecutor(CONNECTIONS) as pool:
        return [status for statuses in pool.map(send, shares) for status in statuses]


def replay(cluster: Cluster, requests: Sequence[Sequence[str]]) -> None:
    """Read the recorded targets at all their servers at once."""
    by_port: dict[int, list[tuple[str, object]]] = {}
    for port, target in requests:
        by_port.setdefault(int(port), []).append((target, None))
    with ThreadPoolExecutor(len(by_port) or 1) as pool:
        list(pool.map(lambda port: send_all(cluster, port, by_port[port]), by_port))


def _write(cluster: Cluster, servers: int, entries: Sequence[dict[str, Any]]) -> None:
    """Create objects without the delay."""
    requests = [(f"/v1/{entry['path']}", entry["data"]) for entry in entries]
    if max(send_all(cluster, cluster.port(cluster.leader(servers), API), requests)) >= 300:
        raise StepError("the declared objects cannot be created")


def _policy(number: int) -> dict[str, Any]:
    rules = f'path "apps/{number}/*" {{ capabilities = ["read"] }}'
    return {"path": f"sys/policies/acl/app-{number}", "data": {"policy": rules}}


def playbooks(cluster: Cluster, servers: int, names: Sequence[str]) -> Iterator[Work]:
    """Yield the chosen playbooks and modules."""
    urls = [f"https://{cluster.address}:{cluster.port(number, DELAYED_API)}" for number in range(1, servers + 1)]
    variables: dict[str, dict[str, Any]] = {
        "configure": {"holdfast_config": [_policy(0)]},
        "export_config": {"holdfast_export_file": str(cluster.folder / "export.yml")},
        "snapshot_schedule": {"holdfast_snapshot_schedule": False},
    }
    _write(cluster, servers, [_policy(0)])
    for name in names:
        if name in PLAYBOOKS:
            yield Work(f"`{name}`", [f"playbooks/{name}.yml", *_variables(cluster, **variables.get(name, {}))])
        elif name in MODULES:
            yield Work(f"Module `{name}`", [MODULES_PLAYBOOK, "--tags", name, *_variables(cluster, bench_urls=urls)])


def choices(cluster: Cluster, servers: int) -> Iterator[Work]:
    """Yield dry runs of a restore of the latest snapshot. All files in the directory are links to a real one."""
    directory = LOGS / "stored"  # A schedule refuses /tmp.
    cluster.play(["playbooks/snapshot.yml"], servers, LOGS / "preparation.log")
    model = max((cluster.folder / "snapshots").glob("*.snap"))
    newest = SnapshotName.parse(model.name)
    assert newest is not None
    for count in SNAPSHOTS:
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
        original = Path(shutil.copy(model, directory / newest.file))
        digest = hashlib.sha256(original.read_bytes()).hexdigest()
        for hours in range(count):
            file = dataclasses.replace(newest, time=newest.time - 3600 * hours).file
            if hours:
                (directory / file).hardlink_to(original)
            (directory / f"{file}{CHECKSUM}").write_text(f"{digest}  {file}\n")
        schedule = {"to": str(directory)}
        variables = _variables(cluster, holdfast_snapshot_schedule=schedule, holdfast_restore_from="latest")
        arguments = ["playbooks/restore.yml", "--check", *variables]
        yield Work(f"Choice among {count:,} snapshots", arguments, lambda: os.listdir(directory))
    shutil.rmtree(directory)


def drift_reports(cluster: Cluster, servers: int) -> Iterator[Work]:
    """Yield drift reports of a cluster that matches its configuration. Half of the objects are policies, half roles."""
    mount = {"path": "sys/auth/approle", "data": {"type": "approle"}}
    _write(cluster, servers, [mount])
    for count in OBJECTS:
        entries = []
        for number in range(count // 2):
            entries.append(_policy(number))
            entries.append({"path": f"auth/approle/role/app-{number}", "data": {"token_policies": [f"app-{number}"]}})
        _write(cluster, servers, entries)
        variables = _variables(cluster, holdfast_config=[mount, *entries], holdfast_config_show_drift=True)
        yield Work(f"Drift report, {count:,} objects", ["playbooks/configure.yml", "--check", *variables])


def measure(sides: dict[str, Cluster], servers: int, work: Work, ping: float, rounds: int) -> list[str]:
    """Return the cells of a work's row. Raise StepError if a run fails."""
    cluster = sides["checkout"]
    seconds: dict[str, list[float]] = {side: [] for side in sides}
    floors = []
    for number in range(rounds):
        for side in sorted(sides, reverse=number % 2 == 0):
            (cluster.folder / "export.yml").unlink(missing_ok=True)
            name = "".join(filter(str.isalnum, work.title))
            report = sides[side].play(work.arguments, servers, LOGS / f"{servers}-{name}-{side}.log")
            seconds[side].append(report["seconds"])
            if side == "checkout":
                requests = report["requests"]
                (LOGS / f"{servers}-{name}.json").write_text(json.dumps(report, indent=1))
        began = time.monotonic()
        work.local_floor()
        replay(cluster, requests)
        floors.append(ping + time.monotonic() - began)
    floor = statistics.median(floors)
    cells = [work.title, str(servers), str(len(requests)), f"{floor:.1f}"]
    for side in sorted(sides):
        median = statistics.median(seconds[side])
        cells += [f"{median:.1f}", f"{median / floor:.2f}"]
    return cells


def run(options: argparse.Namespace, rows: list[list[str]]) -> bool:
    """Grow one cluster through all sizes, and print each row at once. Return whether all runs succeeded."""
    succeeded = True
    with clusters({"checkout": Side(ROOT, {})}, "ssh", options.sizes[-1]) as sides:
        cluster = sides["checkout"]
        for servers in options.sizes:
            built = cluster.run("build", servers, LOGS / "preparation.log")
            print(f"Building up to {servers} hosts has taken {built['seconds']:.0f} s", flush=True)
            if options.base and "base" not in sides:
                # Otherwise each side's build would install its own server.
                cluster.variables["holdfast_node_archive"] = str(next(cluster.folder.glob("cache/*.tar*")))
                sides["base"] = cluster.managed_by(base_checkout(options.base))
            if "policies" in options.only:
                cluster.play(["playbooks/policies.yml"], servers, LOGS / "preparation.log")
            pings = [cluster.play([STEPS["ping"].playbook], servers, LOGS / "ping.log") for _turn in range(3)]
            ping = statistics.median(report["seconds"] for report in pings)
            print(f"A ping of {servers} hosts takes {ping:.1f} s", flush=True)

            works = [playbooks(cluster, servers, options.only)]
            if servers == options.sizes[-1] and "choice" in options.only:
                works.append(choices(cluster, servers))
            if servers == options.sizes[-1] and "drift" in options.only:
                works.append(drift_reports(cluster, servers))
            for work in itertools.chain(*works):
                try:
                    rows.append(measure(sides, servers, work, ping, options.rounds))
                    print(" | ".join(rows[-1]), flush=True)
                except StepError as error:
                    succeeded = False
                    print(f"FAILED: {work.title}, {servers} hosts: {error}", flush=True)
    return succeeded


def main() -> int:
    """Run the benchmark and print its table. Return 130 if it is interrupted."""
    parser = argparse.ArgumentParser(
        "python -m bench.floors", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    names = (*PLAYBOOKS, *MODULES, "choice", "drift")
    parser.add_argument("--base", help="a commit, or the directory of a checkout, to compare with")
    parser.add_argument("--sizes", type=sizes, default="3,9", help="hosts; choice and drift use the last (%(default)s)")
    parser.add_argument("--only", type=some_of(names), default=",".join(names), help="some of %(default)s")
    parser.add_argument("--rounds", type=positive, default=1, help="repetitions (default: %(default)s)")
    options = parser.parse_args()
    begin()
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir()
    rows: list[list[str]] = []
    try:
        code = 0 if run(options, rows) else 1
    except (StepError, UnavailableError) as error:
        print(f"FAILED: {error}")
        code = 1
    except KeyboardInterrupt:
        print("\nInterrupted. These are the results so far.")
        code = 130
    columns = ["base, s", "base, in floors"] if options.base else []
    heading = ["run", "hosts", "requests", "floor, s", *columns, "seconds", "in floors"]
    print("\n".join(["", *table(heading, rows)]))
    return code


if __name__ == "__main__":
    sys.exit(main())
