# SPDX-License-Identifier: Apache-2.0
"""The fields and JSON types of the status responses, in each state of a server.

`python -m tests.compatibility.shapes BINARY` records those of a real OpenBao or Vault.
"""

from __future__ import annotations

import json
import re
import sys
import tempfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

from tests.integration.harness import Server, ServerGroup
from tests.polling import wait_for

RECORDINGS = Path(__file__).parents[1] / "fixtures" / "status-shapes"
# The real servers do not create their data directory, so create it next to the configuration.
LAUNCHER = 'config="${2#-config=}"; mkdir -p "${config%config.json}data"; exec "$0" "$@"'
_PUBLIC_PATHS = ("sys/health", "sys/seal-status", "sys/leader", "sys/init")
_ACTIVE_PATHS = (
    "sys/ha-status",
    "sys/key-status",
    "sys/metrics",
    "sys/storage/raft/configuration",
    "sys/storage/raft/autopilot/configuration",
    "sys/storage/raft/autopilot/state",
)
_TYPES = {
    type(None): "null",
    bool: "boolean",
    int: "integer",
    float: "float",
    str: "string",
    list: "array",
    dict: "object",
}
_STATISTICS = ("Rate", "Sum", "Min", "Max", "Mean", "Stddev", "Value")

Shapes = dict[str, list[str]]  # The fields of each response, as "path:type".


def _fields(value: Any, path: str) -> Iterator[str]:
    """Yield "path:type" for a value and for everything in it."""
    name = path.rpartition(".")[2]
    json_type = _TYPES[type(value)]
    if name in _STATISTICS and (json_type == "integer" or not value.is_integer()):
        json_type = "number"  # A measurement may happen to be whole, but Go never writes it as 1.0.
    if isinstance(value, str) and re.fullmatch(r"\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)", value):
        json_type = "time"
    if path:
        yield f"{path[1:]}:{json_type}"
    if isinstance(value, list):
        for element in value:
            yield from _fields(element, f"{path}[]")
    elif isinstance(value, dict) and name != "Labels":
        for key, element in value.items():
            yield from _fields(element, f"{path}.{'*' if name == 'servers' else key}")


def _read(server: Server, state: str, paths: tuple[str, ...] = _PUBLIC_PATHS) -> Shapes:
    return {f"{path}, {state}": sorted(set(_fields(server.get(path).json, ""))) for path in paths}


def _lifecycle(cluster: ServerGroup, seal: str) -> Shapes:
    """Take two servers through their states. The first one stays active."""
    first = cluster.add("n1")
    shapes = _read(first, f"uninitialised, {seal}")
    key_type = "secret" if seal == "shamir" else "recovery"
    secrets = first.post("sys/init", {f"{key_type}_shares": 1, f"{key_type}_threshold": 1}).json
    cluster.keys = secrets["keys"] or []
    cluster.token = first.token = secrets["root_token"]
    cluster.unseal(first)
    cluster.leader()
    second = cluster.add("n2")
    cluster.join(second, first)
    cluster.wait_voters(2)
    wait_for(lambda: second.get("sys/leader").json.get("leader_address"), "the standby knows the leader")
    shapes |= _read(second, f"standby, {seal}")
    return shapes | _read(first, f"active, {seal}", _PUBLIC_PATHS + _ACTIVE_PATHS)


def _transit_seal(server: Server) -> dict[str, Any]:
    """Create a transit key on a server, and return the seal that uses it."""
    assert server.post("sys/mounts/transit", {"type": "transit"}).status == 204
    assert server.post("transit/keys/seal", {}).status in (200, 204)
    return {"transit": {"address": server.address, "token": server.token, "mount_path": "transit", "key_name": "seal"}}


def _sealed(server: Server, seal: str) -> Shapes:
    assert server.post("sys/seal").status == 204
    wait_for(lambda: server.get("sys/seal-status").json["sealed"], "the server is sealed")
    return _read(server, f"sealed, {seal}")


def observe(folder: Path) -> tuple[str, Shapes]:
    """Run a cluster with unseal keys and one with auto-unseal. Return the servers' version and the shapes."""
    settings = {"disable_mlock": True}
    with closing(ServerGroup(folder / "shamir", settings=settings)) as shamir:
        shapes = _lifecycle(shamir, "shamir")
        key_server = shamir.leader()
        with closing(ServerGroup(folder / "auto", settings={**settings, "seal": _transit_seal(key_server)})) as auto:
            shapes |= _lifecycle(auto, "auto-unseal")
            shapes |= _sealed(auto.leader(), "auto-unseal")
        shapes |= _sealed(key_server, "shamir")
        return key_server.get("sys/seal-status").json["version"], shapes


def record(binary: Path) -> None:
    """Store the shapes of a real server, with one line for each response."""
    Server.program = ["sh", "-c", LAUNCHER, str(binary)]
    with tempfile.TemporaryDirectory() as folder:
        version, shapes = observe(Path(folder))
    lines = ",\n".join(f" {json.dumps(response)}: {json.dumps(shapes[response])}" for response in sorted(shapes))
    (RECORDINGS / f"{binary.name}-{version}.json").write_text(f"{{\n{lines}\n}}\n", encoding="utf-8")


if __name__ == "__main__":
    record(Path(sys.argv[1]))
