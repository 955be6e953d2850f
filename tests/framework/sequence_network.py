# SPDX-License-Identifier: GPL-3.0-or-later
"""A network namespace for one sequence, in which a server can be cut off from the others. It needs root and nft."""

from __future__ import annotations

import contextlib
import os
import subprocess
import typing as t

# The firewall tells a server's own connections by the group of its process, because all servers share an address.
CUT_OFF_GROUP = 64999
NAMESPACE = "/proc/thread-self/ns/net"


class Network:
    """A context manager that moves this thread, and all that it starts, into a namespace that has only loopback."""

    def __enter__(self) -> t.Self:
        self._outer = os.open(NAMESPACE, os.O_RDONLY)
        os.unshare(os.CLONE_NEWNET)
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        return self

    def __exit__(self, *_error: object) -> None:
        os.setns(self._outer, os.CLONE_NEWNET)
        os.close(self._outer)

    @contextlib.contextmanager
    def cut(self, own_port: int, other_ports: t.Iterable[int]) -> t.Iterator[None]:
        """Block a cluster port, and the connections of CUT_OFF_GROUP to the other ones."""
        others = ", ".join(map(str, other_ports))
        # A dropped connection would come back only with its next retransmission, which may take a minute.
        rules = f"""
            table ip sequence {{
                chain output {{
                    type filter hook output priority 0
                    tcp flags & rst == rst accept
                    tcp dport {own_port} reject with tcp reset
                    tcp sport {own_port} reject with tcp reset
                    meta skgid {CUT_OFF_GROUP} tcp dport {{ {others} }} reject with tcp reset
                }}
            }}
        """
        subprocess.run(["nft", "-f", "-"], input=rules, text=True, check=True)
        try:
            yield
        finally:
            subprocess.run(["nft", "delete", "table", "ip", "sequence"], check=True)
