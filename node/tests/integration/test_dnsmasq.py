# SPDX-License-Identifier: Apache-2.0
"""The provider srv against dnsmasq."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from holdfast.discovery.registry import provider
from holdfast.discovery.types import DiscoveryError
from tests.polling import eventually
from tests.ports import free_ports
from tests.unit.discovery.test_srv import SETTINGS, resolver  # noqa: F401


@pytest.fixture
def dnsmasq(tmp_path: Path) -> Iterator[int]:
    """Yield the port of a dnsmasq that serves SRV records for example.test."""
    program = shutil.which("dnsmasq", path="/usr/sbin:/usr/local/sbin:/usr/bin:/usr/local/bin")
    if program is None:
        pytest.skip("dnsmasq is not installed: apt install dnsmasq-base")
    (port,) = free_ports(1)  # dnsmasq also binds it for TCP, where an ephemeral port may be in use.
    records = ["a.example.test,8300,20,5", "b.example.test,8200,10,1", "c.example.test,8200,10,9"]
    process = subprocess.Popen(
        [
            program,
            "--keep-in-foreground",
            "--conf-file=/dev/null",
            "--no-resolv",
            "--no-hosts",
            "--bind-interfaces",
            "--listen-address=127.0.0.1",
            f"--port={port}",
            "--pid-file=",
            "--local=/test/",
            *(f"--srv-host=_vault._tcp.example.test,{record}" for record in records),
        ],
        stderr=(tmp_path / "dnsmasq.log").open("w"),
    )
    try:
        yield port
    finally:
        process.terminate()
        process.wait(20)


@pytest.mark.slow
async def test_against_dnsmasq(dnsmasq: int, resolver: Callable[[int], None]) -> None:  # noqa: F811
    resolver(dnsmasq)
    finder = provider("srv").parse(SETTINGS)

    async def addresses() -> list[str]:
        try:
            return await finder.addresses()
        except DiscoveryError:  # dnsmasq is still starting.
            return []

    assert await eventually(addresses, 60) == ["c.example.test:8200", "b.example.test:8200", "a.example.test:8300"]
    with pytest.raises(DiscoveryError, match="there is no SRV record"):
        await provider("srv").parse({**SETTINGS, "service": "other"}).addresses()
