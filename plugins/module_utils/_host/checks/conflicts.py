# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Detection of other software that uses a node's ports, unit name or directories."""

from __future__ import annotations

import contextlib
import glob
import ipaddress
import os
import pwd
import re
import socket
import struct
import typing as t

from ..._base import hcl
from ..._base.address import Endpoint, endpoint, overlap
from ..._base.products import HOLDFAST
from ..account import Identity
from ..configuration.config import Addresses, InstancePaths
from ..configuration.config_file import ConfigFile
from ..facts import configuration_files_in, has_state, text_of
from ..network.routes import resolve

LISTENS = "0A"  # the LISTEN state in /proc/net/tcp
# Files that identify the data of OpenBao and Vault (Raft or file storage) and of PostgreSQL.
DATA = ("vault.db", "raft/raft.db", "core/_keyring", "PG_VERSION")
SERVERS = ("bao", "openbao", "vault")


class Listener(t.NamedTuple):
    """A listening socket and the UID that created it."""

    place: Endpoint
    inode: str
    uid: int


def find_conflict(options: t.Mapping[str, t.Any], paths: InstancePaths, pid: int, unit: str) -> str:
    """Return a message about the first conflict that keeps the node from running on this host, or "" if there is none.

    `pid` is the node's own process, or 0 if it is not running. `unit` is the file of the existing systemd unit with its
    name.
    """
    if error := ownership_error(paths, unit):
        # Instances share the parent directories, so another instance alone would get the same error.
        advice = (
            "give the node directories of its own with holdfast_node_prefix, holdfast_node_config_dir and "
            "holdfast_node_data_dir, and a unit of its own with holdfast_node_unit"
        )
        if paths.kind != HOLDFAST:
            advice = (
                "to work with that server as it is, set holdfast_service to its unit; to take it over, run the "
                "playbook adopt. If it was never used, purge its package, and delete the configuration if that "
                f"remains. To keep it beside a new server, {advice}"
            )
        return f"{error}: {advice}"
    addresses = Addresses.of(options)
    configuration = text_of(paths.configuration)
    # An earlier attempt may have left a unit that systemd keeps restarting.
    idle = unit and not pid and not has_state(paths.data)
    sockets = listeners()  # The kernel needs several milliseconds for this list.
    for purpose, listen, name in (
        ("API", addresses.listen, "api_addr"),
        ("cluster", addresses.cluster_listen, "cluster_addr"),
    ):
        holder = holder_of(listen, pid, configuration, sockets)
        if not holder:
            continue
        advice = f"choose another port with holdfast_node_{name}, or use another host"
        if variable := (options.get("_given") or {}).get("port_variable"):
            advice = (
                f"or build the local cluster on other ports with the environment variable {variable}. If it is built "
                "already, first delete it and its data with make clean"
            )
        message = (
            f"port {endpoint(listen)[1]}, the {purpose} port of the node, is held by {holder}: stop that process, "
            f"{advice}"
        )
        if holder.program in SERVERS:
            message += ". To manage existing OpenBao and Vault servers, see docs/start/existing-cluster.md"
        if idle:
            command = f"systemctl disable --now {paths.unit}"
            message += f". To keep the node's existing unit from taking the port later, run: {command}"
        return message
    return ""


def ownership_error(paths: InstancePaths, unit: str) -> str:
    """Return an error message if another program or server uses this server's unit name or directories, or ""."""
    return _other_unit(text_of(unit), paths) or _other_directory(paths)


def is_managed_unit(unit: str) -> bool:
    """Return whether `unit`, the text of a systemd unit, was written by holdfast_node.

    An edited unit that still runs holdfast counts.
    """
    return "/bin/holdfast server" in unit or "HOLDFAST_CONFIG_HASH=" in unit


def _other_unit(text: str, paths: InstancePaths) -> str:
    """Return a message if the unit `text` belongs to another program or another node, or ""."""
    if text and not is_managed_unit(text):
        return f"there is a systemd unit {paths.unit} of another program"
    match = re.search(r"-config=(\S+)", text)
    if not match or match[1] == paths.configuration:
        return ""
    configuration = text_of(match[1])
    if configuration and paths.data not in ConfigFile(configuration).values("path"):
        return f"the systemd unit {paths.unit} runs another node, that of {match[1]}"
    return ""


def _other_directory(paths: InstancePaths) -> str:
    """Return an error message if another product has its data or configuration in this server's directories, or "".

    For a server that is not installed yet, the parent directories are checked too.
    """
    if not os.path.exists(paths.configuration):
        data_dirs = [paths.data, os.path.dirname(paths.data)]
        config_dirs = [paths.config, os.path.dirname(paths.config)]
        return _other_data(data_dirs) or _other_configuration(config_dirs)
    if paths.kind == HOLDFAST:
        return _other_data([paths.data])
    return ""


def _other_data(directories: t.Iterable[str]) -> str:
    for directory in directories:
        for name in DATA:
            if os.path.exists(f"{directory}/{name}"):
                return f"{directory} has the data of another product ({name})"
    return ""


def _other_configuration(directories: t.Iterable[str]) -> str:
    for directory in directories:
        for path in configuration_files_in(directory):
            configuration = ConfigFile(text_of(path))
            name = os.path.basename(path)
            is_managed = configuration.is_managed or name.startswith("holdfast")
            if configuration.error:
                words = [token.text.lower() for token in hcl.tokens(configuration.text)]
            else:
                words = [item.name for item in configuration.items]
            if "listener" in words and not is_managed:
                return f"{directory} has the configuration of another server ({name})"
    return ""


class Holder(t.NamedTuple):
    """The process that holds a port. `pid` is 0 and `program` is empty if this account may not inspect it."""

    pid: int
    uid: int
    program: str

    def __str__(self) -> str:
        if self.pid:
            return f"{self.program} (PID {self.pid})"
        try:
            account = pwd.getpwuid(self.uid).pw_name
        except KeyError:
            account = str(self.uid)
        return f"a process of the account {account}, which this task may not inspect"


def holder_of(listen: str, pid: int, configuration: str, sockets: list[Listener] | None = None) -> Holder | None:
    """Return the process that blocks the listen address `listen`, if there is one.

    The node's own process, identified by `pid` and `configuration`, does not count. `sockets` is a recent result of
    `listeners`.
    """
    wanted = resolved(listen)
    holders = []
    for listener in listeners() if sockets is None else sockets:
        if any(overlap(listener.place, address) for address in wanted):
            holder = process_of(listener.inode, pid)
            is_own = holder == pid if holder else _looks_like_own(listener, pid, configuration)
            if not is_own:
                holders.append(Holder(holder, listener.uid, text_of(f"/proc/{holder}/comm").strip()))
            elif listener.place in wanted:
                return None  # the node already listens there, so other listeners do not matter
    return holders[0] if holders else None


def _looks_like_own(listener: Listener, pid: int, configuration: str) -> bool:
    """Return whether the UID and address of a socket with an unknown process suggest that it is this server's.

    Only root can see which sockets the server has open.
    """
    owner = Identity.of_process(pid)
    if owner is None:
        return False
    addresses = ConfigFile(configuration).listen_addresses
    return listener.uid == owner.uid and any(listener.place in resolved(address) for address in addresses)


def process_of(inode: str, first: int) -> int:
    """Return the PID that has the socket open, checking `first` before the others, or 0 if it is not visible."""
    for pid in (str(first), *(path.split("/")[2] for path in glob.glob("/proc/[0-9]*/fd"))):
        for path in glob.glob(f"/proc/{pid}/fd/*"):
            try:
                if os.readlink(path) == f"socket:[{inode}]":
                    return int(pid)
            except OSError:  # it was closed
                pass
    return 0


def listeners() -> list[Listener]:
    """Return all listening TCP sockets in this process's network namespace."""
    sockets = []
    for path in ("/proc/net/tcp", "/proc/net/tcp6"):
        for words in map(str.split, text_of(path).splitlines()[1:]):
            if words[3] == LISTENS:
                address, _colon, port = words[1].partition(":")
                sockets.append(Listener((_address(address), int(port, 16)), words[9], int(words[7])))
    return sockets


def _address(text: str) -> str:
    """Decode an address from /proc/net/tcp, which prints 32-bit words in the machine's byte order."""
    words = [int(text[start : start + 8], 16) for start in range(0, len(text), 8)]
    address = ipaddress.ip_address(struct.pack(f"={len(words)}I", *words))
    return str(getattr(address, "ipv4_mapped", None) or address)


def resolved(address: str) -> list[Endpoint]:
    """Resolve `HOST:PORT` to endpoints.

    Return [] if the host does not resolve, which the server itself reports later.
    """
    host, port = endpoint(address)
    if not host:
        return [(host, port)]
    return [(str(ipaddress.ip_address(ip)), port) for ip in resolve(host)]


def is_local(host: str) -> bool:
    """Return whether a server on this machine can listen on the address or name `host`."""
    try:
        for family, kind, _protocol, _name, address in socket.getaddrinfo(host or None, 0, type=socket.SOCK_STREAM):
            with contextlib.suppress(OSError), socket.socket(family, kind) as probe:
                probe.bind(address)
                return True
    except (OSError, UnicodeError):
        pass
    return False
