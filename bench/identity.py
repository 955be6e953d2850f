# SPDX-License-Identifier: Apache-2.0
"""`python -m bench.identity [ENTITIES ...]` measures lists, reads and memory of one server with many entities.

Each entity has one alias, and belongs to one of 100 teams. All teams belong to the same 500 groups.
"""

from __future__ import annotations

import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

from holdfast.auth.token.records import SALT_KEY, salted_id
from holdfast.identity import records
from holdfast.identity.records import Alias, Entity, Group

from bench import snapshots
from bench.bench import ServerGroup, certificate, memory, wait_for

TEAMS, SHARED_GROUPS, READERS = 100, 500, 1000


def identities(count: int, accessor: str, stored: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return the storage entries of the entities and groups."""
    teams, shared = (
        [Group(name=f"{kind}{n}") for n in range(size)] for kind, size in (("team", TEAMS), ("all", SHARED_GROUPS))
    )
    entities = [
        Entity(name=f"user{n}", aliases=[Alias(name=f"user{n}", mount_accessor=accessor)]) for n in range(count)
    ]
    links = [(teams[n % TEAMS].id, "entity", one.id) for n, one in enumerate(entities)]
    links += [(group.id, "group", team.id) for group in shared for team in teams]
    found = {key: b"1" for link in links for key in records.membership_keys(*link)} | {records.REVISION: b"1"}
    for one in (*teams, *shared, *entities):
        found |= records.entries(partial(salted_id, stored[SALT_KEY]), one)
    return {records.PREFIX + key: value for key, value in found.items()}


def show(name: str, work: Callable[[int], object], times: int = 9) -> None:
    """Print the median time of `work`, which gets the number of the attempt."""
    seconds = []
    for number in range(times):
        began = time.perf_counter()
        work(number)
        seconds.append(time.perf_counter() - began)
    print(f"  {name:<36} {statistics.median(seconds) * 1000:8.1f} ms", flush=True)


def measure(cluster: ServerGroup, count: int, snapshot: Path) -> None:
    server = cluster.leader()
    server.post("auth/token/roles/people", {"allowed_entity_aliases": ["*"]})
    snapshots.extended(cluster, snapshot, partial(identities, count, server.get("sys/auth").data["token/"]["accessor"]))
    server.request("POST", "sys/storage/raft/snapshot", snapshot.read_bytes(), timeout=300)
    wait_for(lambda: server.get("identity/entity/name/user0").status == 200, "the entities are restored", 300)
    server.stop()
    server.start()
    cluster.unseal(server)
    cluster.leader()

    def page(path: str, _: int) -> None:
        assert len(server.request("LIST", f"identity/{path}?limit=10", timeout=300).data["keys"]) == 10

    def first_request(number: int) -> None:
        made = server.post("auth/token/create/people", {"entity_alias": f"user{number}", "policies": ["default"]})
        assert server.get("auth/token/lookup-self", token=made.json["auth"]["client_token"]).status == 200

    print(f"{count} entities")
    show("ten names, right after a start", partial(page, "entity/name"), 1)
    for path in ("entity/name", "entity-alias/id", "entity/id"):
        show(f"ten of {path}", partial(page, path))
    before = memory(server)
    show("a token and its first request", first_request, READERS)
    print(f"  memory: {before} MiB, and {memory(server)} MiB after requests of {READERS} entities")


def main() -> None:
    for count in map(int, sys.argv[1:] or ["10000", "100000"]):
        with tempfile.TemporaryDirectory() as name:
            cluster = ServerGroup(Path(name), tls=certificate(Path(name)))
            try:
                measure(cluster.build(1), count, Path(name, "snapshot"))
            finally:
                cluster.close()


if __name__ == "__main__":
    main()
