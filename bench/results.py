# SPDX-License-Identifier: Apache-2.0
"""The workloads, and the raw results: one JSON file for each part of the benchmark."""

from __future__ import annotations

import dataclasses
import json
import statistics
from pathlib import Path

OURS, OTHER = "holdfast", "other"


@dataclasses.dataclass(frozen=True)
class Workload:
    """Requests of one type."""

    version: int
    write: bool
    standby: bool
    connections: int
    condition: str = ""

    @property
    def path(self) -> str:
        """Return the path under which the secrets are."""
        return "secret/data/" if self.version == 2 else "kv1/"

    @property
    def request(self) -> str:
        """Return a description of the request, without the connections."""
        place = "on a standby" if self.standby else "on the leader"
        return f"KV v{self.version} {'write' if self.write else f'read {place}'}"

    @property
    def name(self) -> str:
        """Return the full description, which is also the name of the samples."""
        plural = "s" if self.connections > 1 else ""
        return f"{self.request}, {self.connections} connection{plural}{self.condition}"


LOAD = (
    Workload(2, write=False, standby=False, connections=1),
    Workload(2, write=False, standby=False, connections=64),
    Workload(2, write=False, standby=True, connections=1),
    Workload(2, write=False, standby=True, connections=64),
    Workload(1, write=False, standby=False, connections=64),
    Workload(2, write=True, standby=False, connections=1),
    Workload(2, write=True, standby=False, connections=64),
)
AUDITED = tuple(dataclasses.replace(work, condition=", audited") for work in (LOAD[1], LOAD[-1]))
LEASED = dataclasses.replace(LOAD[0], condition=", `lease_reads`")
NEW_CONNECTION = "Connect, read one secret"
LOGIN_AND_READ = "Connect, log in with AppRole, read one secret"
KEPT_CONNECTIONS = "with kept connections"
HAPROXY = "behind HAProxy"
VAULT_BENCHMARK = (
    "kvv2_read",
    "kvv1_read",
    "cubbyhole_read",
    "transit_encrypt",
    "transit_encrypt with AES",
    "transit_sign",
    "transit_verify",
    "seal_status",
    "kvv2_write",
    "userpass_auth",
    "approle_auth",
    "approle_auth with batch tokens",
    "cert_auth",
)
# The measures of the part `scale`, with their titles and units. Their samples have a number of secrets as the side.
SCALE = {
    "read": ("Processor time per read", "µs"),
    "write": ("Processor time per write", "µs"),
    "memory": ("Resident memory", "MiB"),
    "save": ("Snapshot save", "s"),
    "restore": ("Snapshot restore", "s"),
    "restart": ("Restart until a read succeeds", "s"),
}


@dataclasses.dataclass
class Part:
    """The results of one part. `samples` maps a measure and a side to the value of each round."""

    about: str = ""  # The command, commit, programs and hardware.
    other: str = "OpenBao"  # The name of the other product.
    samples: dict[str, dict[str, list[float]]] = dataclasses.field(default_factory=dict)
    errors: list[str] = dataclasses.field(default_factory=list)

    def add(self, measure: str, side: str, value: float) -> None:
        """Record and print one sample."""
        self.samples.setdefault(measure, {}).setdefault(side, []).append(value)
        print(f"  {measure}, {self.other if side == OTHER else side}: {value:,.3f}", flush=True)


class Results:
    """The results of all parts that have a file in `folder`."""

    def __init__(self, folder: Path) -> None:
        self.parts = {path.stem: Part(**json.loads(path.read_text())) for path in sorted(folder.glob("*.json"))}
        self._samples = {name: sides for part in self.parts.values() for name, sides in part.samples.items()}
        compared = (part for part in self.parts.values() if any(OTHER in sides for sides in part.samples.values()))
        self.other = next(compared, Part()).other

    def median(self, measure: str, side: str) -> float | None:
        """Return the median of a measure's samples, or None if there are none."""
        values = self._samples.get(measure, {}).get(side)
        return statistics.median(values) if values else None

    def ratio(self, measure: str, other_measure: str = "") -> float | None:
        """Return holdfast's median divided by the other product's, or None if either is missing."""
        ours, other = self.median(measure, OURS), self.median(other_measure or measure, OTHER)
        return ours / other if ours is not None and other else None

    def sizes(self) -> list[int]:
        """Return the numbers of secrets that the part `scale` has measured."""
        return sorted({int(side) for measure in SCALE for side in self._samples.get(measure, {})})


def store(folder: Path, name: str, part: Part) -> None:
    """Write the results of the part `name`, replacing those of an earlier run."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / f"{name}.json").write_text(json.dumps(dataclasses.asdict(part), indent=1) + "\n")
