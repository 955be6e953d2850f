# SPDX-License-Identifier: GPL-3.0-or-later
"""The traits of hardened and centrally managed hosts, which the step `hosts` can give to its machines."""

from __future__ import annotations

import pathlib
import socket
import threading

import dns.message
import dns.rcode
import dns.rrset

from .machine import Machine

# The end of hashlib.py. Unlike sitecustomize.py, it also applies to `python -S`, and inside the drill's sandbox.
FIPS_HASHLIB = """
def _unsupported(*arguments, **options):
    raise ValueError("unsupported in FIPS mode")

def new(name, *arguments, _new=new, **options):
    if name.lower().startswith(("md5", "blake2")):
        _unsupported()
    return _new(name, *arguments, **options)

md5 = blake2b = blake2s = scrypt = _unsupported
"""
DOMAIN = "accounts.test"
# The server's account has a group of its own. The snapshot job's has only one that it shares with people.
ACCOUNTS = (
    "holdfast:*:70001:70001::/var/lib/holdfast:/usr/sbin/nologin",
    "holdfast-snapshot:*:70002:70000::/var/lib/holdfast-snapshot:/usr/sbin/nologin",
)
GROUPS = ("everyone:*:70000:", "holdfast:*:70001:")


class Traits:
    """The changes to a machine before its first boot. `address` is the lab's own, where the directory responds."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._has_directory = False

    def give(self, machine: Machine, trait: str) -> None:
        traits = {"fips": _fips, "directory": self._directory, "noexec": _noexec, "umask": _umask}
        traits[trait](machine)

    def _directory(self, machine: Machine) -> None:
        """Take the collection's accounts from Hesiod, a name service of glibc that has lookups but no listing."""
        if not self._has_directory:
            listener = socket.socket(type=socket.SOCK_DGRAM)
            listener.bind((self._address, 53))
            threading.Thread(target=_serve_directory, args=(listener,), daemon=True).start()
            self._has_directory = True
        etc = machine.root / "etc"
        (etc / "resolv.conf").unlink(missing_ok=True)
        (etc / "resolv.conf").write_text(f"nameserver {self._address}\n")
        (etc / "hesiod.conf").write_text(f"rhs=.{DOMAIN}\nclasses=IN\n")
        (etc / "nsswitch.conf").write_text("passwd: files hesiod\ngroup: files hesiod\nshadow: files\nhosts: files\n")


def _serve_directory(listener: socket.socket) -> None:
    """Respond to Hesiod's DNS queries until the scenario ends."""
    records = {}
    for entries, by_name, by_number in ((ACCOUNTS, "passwd", "uid"), (GROUPS, "group", "gid")):
        for entry in entries:
            name, _password, number = entry.split(":")[:3]
            records[f"{name}.{by_name}.{DOMAIN}."] = entry
            records[f"{number}.{by_number}.{DOMAIN}."] = entry
    while True:
        packet, client = listener.recvfrom(4096)
        query = dns.message.from_wire(packet)
        response = dns.message.make_response(query, recursion_available=True)
        queried_name = query.question[0].name
        if record := records.get(str(queried_name)):
            response.answer.append(dns.rrset.from_text(queried_name, 0, "IN", "TXT", f'"{record}"'))
        else:
            response.set_rcode(dns.rcode.NXDOMAIN)
        listener.sendto(response.to_wire(), client)


def _fips(machine: Machine) -> None:
    """Take BLAKE2, MD5 and scrypt out of the machine's Python."""
    (hashlib,) = machine.root.glob("usr/lib/python3.*/hashlib.py")
    _append(hashlib, FIPS_HASHLIB)


def _noexec(machine: Machine) -> None:
    """Forbid execution in /tmp and /var/tmp."""
    machine.nspawn_options += [f"--tmpfs={path}:mode=1777,noexec" for path in ("/tmp", "/var/tmp")]


def _umask(machine: Machine) -> None:
    """Set umask 077 for SSH logins and for sudo."""
    _append(machine.root / "etc/pam.d/sshd", "session required pam_umask.so umask=0077 nousergroups\n")
    _append(machine.root / "etc/sudoers", "Defaults umask=0077, umask_override\n")


def _append(path: pathlib.Path, text: str) -> None:
    with open(path, "a") as stream:
        stream.write(text)
