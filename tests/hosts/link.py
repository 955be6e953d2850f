# SPDX-License-Identifier: GPL-3.0-or-later
"""A slow link between sites, which can be cut. The controller and the clients reach every site without a delay."""

from __future__ import annotations

import subprocess
import sys
import time

from .machine import BRIDGE, Machine, MachineFailed, call

DEVICE = "wan"
TIME_CONNECTION = """
import socket, sys, timeit
print(min(timeit.repeat(lambda: socket.create_connection((sys.argv[1], 22), 10).close(), number=1, repeat=3)))
"""


class Link:
    """The path of all IPv4 packets between machines of different sites. Use it only inside the lab's namespaces."""

    def __init__(self, sites: dict[str, list[Machine]], round_trip: float) -> None:
        self._sites, self._round_trip = sites, round_trip
        call("ip", "tuntap", "add", DEVICE, "mode", "tap")
        # A bridge takes the lowest address of its ports, which the machines have cached.
        call("ip", "link", "set", DEVICE, "address", "fe:ff:ff:ff:ff:ff", "master", BRIDGE, "up")
        # The bridge itself must send nothing to the device, because every frame comes back.
        for feature in ("learning", "flood", "mcast_flood", "bcast_flood"):
            call("ip", "link", "set", DEVICE, "type", "bridge_slave", feature, "off")
        call("nft", "add table netdev sites")
        for site, machines in sites.items():
            remote = ", ".join(machine.address for other in sites if other != site for machine in sites[other])
            for machine in machines:
                chain = f"netdev sites {machine.name}"
                call("nft", f"add chain {chain} {{ type filter hook ingress device {machine.name} priority 0; }}")
                call("nft", f"add rule {chain} ip daddr {{ {remote} }} fwd to {DEVICE}")
        call("nft", "add table ip sites")
        call("nft", "add chain ip sites controller { type filter hook input priority 0; }")
        self.connect()

    def connect(self) -> None:
        """Let all sites and the controller reach each other, and check the delay."""
        command = [sys.executable, "-m", "hosts.delay", DEVICE, str(self._round_trip / 2)]
        self._delay = subprocess.Popen(command, stdout=subprocess.PIPE)
        assert self._delay.stdout is not None
        with self._delay.stdout as output:
            output.readline()
        call("nft", "flush chain ip sites controller")
        near, far, *_others = (machines[0] for machines in self._sites.values())
        measured = float(near.shell(f"python3 -c '{TIME_CONNECTION}' {far.address}").stdout)
        if measured < self._round_trip:
            raise MachineFailed(f"a round trip from {near.name} to {far.name} takes only {measured:.3f} s")

    def cut(self) -> float:
        """Drop all packets between the sites, also those on the way. Return the time.monotonic() of the cut."""
        self._delay.kill()
        moment = time.monotonic()
        self._delay.wait()
        return moment

    def hide(self, site: str, open_port: int = 0) -> None:
        """Cut a site off from the controller, the clients and the S3 server, except for `open_port`."""
        addresses = ", ".join(machine.address for machine in self._sites[site])
        if open_port:
            call("nft", f"add rule ip sites controller tcp dport {open_port} accept")
        call("nft", f"add rule ip sites controller ip saddr {{ {addresses} }} drop")
