# SPDX-License-Identifier: Apache-2.0
"""The network addresses of this host. They are read without netlink, which the systemd unit forbids."""

from __future__ import annotations

import array
import fcntl
import ipaddress
import socket
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

_ALL, _FLAGS, _MASK = 0x8912, 0x8913, 0x891B  # SIOCGIFCONF, SIOCGIFFLAGS, SIOCGIFNETMASK
_IFREQ_BYTES = 40  # bytes of a struct ifreq
_MAX_ADDRESSES = 4096
_UP = 1
_NET = Path("/proc/net")

Address = ipaddress.IPv4Interface | ipaddress.IPv6Interface


@dataclass(frozen=True, slots=True)
class Interface:
    """One address of an interface. `default` is true if the default route uses the interface."""

    name: str
    address: Address
    up: bool = True
    default: bool = False


def interfaces() -> list[Interface]:
    """Return all addresses in the kernel's order of interfaces, with IPv4 first. Raise OSError on failure."""
    numbers = {name: number for number, name in socket.if_nameindex()}
    default = next((fields[0] for fields in _table("route") if fields[1] == fields[7] == "00000000"), "")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        found = [
            Interface(name, address, _is_up(sock, name), name == default)
            for name, address in (*_version_4(sock), *_version_6())
        ]
    return sorted(found, key=lambda item: numbers.get(item.name, 0))


def _table(name: str) -> list[list[str]]:
    """Return the rows of a file in /proc/net, or none if the kernel does not provide it."""
    try:
        return [line.split() for line in (_NET / name).read_text(encoding="ascii").splitlines()]
    except FileNotFoundError:
        return []


def _version_4(sock: socket.socket) -> Iterator[tuple[str, Address]]:
    buffer = array.array("B", bytes(_MAX_ADDRESSES * _IFREQ_BYTES))
    answer = fcntl.ioctl(sock, _ALL, struct.pack("iL", len(buffer), buffer.buffer_info()[0]))
    length = struct.unpack("iL", answer)[0]
    for start in range(0, length, _IFREQ_BYTES):
        request = buffer[start : start + _IFREQ_BYTES].tobytes()
        mask = int.from_bytes(fcntl.ioctl(sock, _MASK, request)[20:24], "big")  # the mask of exactly this address
        name = request[:16].partition(b"\0")[0].decode().partition(":")[0]  # eth0:1 is a second address of eth0
        yield name, ipaddress.IPv4Interface((request[20:24], mask.bit_count()))


def _version_6() -> Iterator[tuple[str, Address]]:
    for address, _, length, _, _, name in _table("if_inet6"):
        yield name, ipaddress.IPv6Interface((bytes.fromhex(address), int(length, 16)))


def _is_up(sock: socket.socket, name: str) -> bool:
    answer = fcntl.ioctl(sock, _FLAGS, struct.pack(f"{_IFREQ_BYTES}s", name.encode()))
    return bool(struct.unpack_from("H", answer, 16)[0] & _UP)
