# SPDX-License-Identifier: GPL-3.0-or-later
"""A script that records what clients and the playbook `configure` send to a released version.

    BAO_BIN=PROGRAM .venv/bin/python record.py CHECKOUT tests/released/VERSION requests inventory

CHECKOUT has that version, after `make venv`. BAO_BIN is OpenBao or Vault, whose command line is one of the clients.
"""

from __future__ import annotations

import contextlib
import json
import os
import sys
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path

import traffic
from check_inventories import Site, check_reruns, local_site
from faults import Fault
from proxy import RecordingProxy
from replay import Exchange
from servers import ports
from sets import new_server


@contextlib.contextmanager
def recorded_server(checkout: Path) -> Iterator[tuple[RecordingProxy, Path]]:
    """Yield the proxy of a new server, and a temporary folder."""
    program = checkout / ".venv" / "bin" / "holdfast"
    with RecordingProxy() as proxy, ports() as free_ports, tempfile.TemporaryDirectory() as folder:
        with new_server(program, Path(folder), free_ports, f'api_addr = "{proxy.url}"\n') as (server, _init):
            proxy.target = server
            threading.Thread(target=proxy.serve_forever, daemon=True).start()
            try:
                yield proxy, Path(folder)
            finally:
                proxy.shutdown()


def save(path: Path, exchanges: list[Exchange]) -> None:
    """Write a recording."""
    path.write_text("".join(json.dumps(exchange) + "\n" for exchange in exchanges))
    print(f"{path}: {len(exchanges)} requests")


def record_requests(checkout: Path, version: Path) -> None:
    """Record the traffic of applications, hvac and both command lines."""
    with recorded_server(checkout) as (proxy, folder):
        traffic.send_all(proxy, folder, Path(os.environ["BAO_BIN"]))
        save(version / "requests.jsonl", proxy.exchanges)


def record_inventory(checkout: Path, version: Path) -> None:
    """Record what the version's inventory stores, after proving it with the version's own playbooks."""
    inventory = version / "inventory.yml"
    with recorded_server(checkout) as (proxy, folder):
        proxy.title = "configure"
        site = Site(checkout, inventory, folder, {"n1": {"holdfast_node_api_addr": proxy.url}})
        site.play(
            "configure", holdfast_home=str(folder / "home"), holdfast_token=proxy.target.token, holdfast_pki=False
        )
    with local_site(checkout, inventory, host_count=3) as site:
        site.play("build")
        if faults := check_reruns(site):
            raise Fault("; ".join(faults))
    save(version / "configure.jsonl", list(filter(is_needed, proxy.exchanges)))


def is_needed(exchange: Exchange) -> bool:
    """Return whether a request of `configure` is a successful write, or reads IDs that later writes may contain."""
    reads_ids = exchange["path"].startswith(("sys/auth", "identity/")) and "?" not in exchange["path"]
    return exchange["status"] < 300 and (exchange["method"] != "GET" or reads_ids)


def main() -> None:
    checkout, version = (Path(word).resolve() for word in sys.argv[1:3])
    recorders = {"requests": record_requests, "inventory": record_inventory}
    for name in sys.argv[3:]:
        recorders[name](checkout, version)


if __name__ == "__main__":
    try:
        main()
    except Fault as fault:
        sys.exit(str(fault))
