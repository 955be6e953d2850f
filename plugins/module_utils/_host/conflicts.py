# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""What others have on a host, where a node would be: its ports, the name of its unit, its directories. Private to holdfast.raft."""

from __future__ import annotations

import glob
import ipaddress
import os
import pwd
import re
import socket
import struct
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils._address import Endpoint, endpoint, overlap
from ansible_collections.holdfast.raft.plugins.module_utils._host.config import MANAGED, Addresses, InstancePaths
from ansible_collections.holdfast.raft.plugins.module_utils._host.facts import has_state, text_of
from ansible_collections.holdfast.raft.plugins.module_utils._host.ownership import setting
from ansible_collections.holdfast.raft.plugins.module_utils._products import HOLDFAST

LISTENS = "0A"  # the state of a socket, as the kernel prints it
# Data of OpenBao and Vault (Raft, files), and of PostgreSQL.
DATA = ("vault.db", "raft/raft.db", "core/_keyring", "PG_VERSION")
SERVERS = ("bao", "openbao", "vault")


class Listener(t.NamedTuple):
    """A socket that waits for connections, and the account that made it."""

    place: Endpoint
    inode: str
    uid: int


def in_the_way(options: t.Mapping[str, t.Any], places: InstancePaths, pid: int, unit: str) -> str:
    """Why the node cannot be on this host; "" when it can. C(pid): its own process, 0 when it does not run. C(unit): the file of the
    systemd unit that has its name now."""
    found = others(places, unit)
    if found:
        theirs = "" if places.kind == HOLDFAST else "to work with that server as it is, set holdfast_service to its unit; for a new one "
        return f"{found}: {theirs}give the node another holdfast_node_instance, or directories of its own"
    addresses, configuration = Addresses.of(options), text_of(places.configuration)
    # An earlier try may have left a unit that systemd starts again and again.
    idle = unit and not pid and not has_state(places.data)
    own = f". So that its unit, which is there already, does not take the port later: systemctl disable --now {places.unit}" if idle else ""
    for purpose, listen, name in (("API", addresses.listen, "api_addr"), ("cluster", addresses.cluster_listen, "cluster_addr")):
        holder = holder_of(listen, pid, configuration)
        if holder:
            more = ". What works with servers of OpenBao and Vault is in docs/existing-cluster.md" if holder.split()[0] in SERVERS else ""
            return (
                f"port {endpoint(listen)[1]}, the {purpose} port of the node, is held by {holder}: stop that, or give the node another one "
                f"with holdfast_node_{name}, or another host{more}{own}"
            )
    return ""


def others(places: InstancePaths, unit: str) -> str:
    """What has the name or a directory of the node, and is not the node's; "" when nothing has."""
    return _other_unit(text_of(unit), places) or _other_directory(places)


def is_ours(unit: str) -> bool:
    """Whether holdfast_node has written the text of a unit; one that runs holdfast may be changed a lot."""
    return "/bin/holdfast server" in unit or "HOLDFAST_CONFIG_HASH=" in unit


def _other_unit(text: str, places: InstancePaths) -> str:
    """Whose the unit C(text) is, when it is not that of this node."""
    if text and not is_ours(text):
        return f"there is a systemd unit {places.unit} of another program"
    found = re.search(r"-config=(\S+)", text)
    configuration = text_of(found.group(1)) if found and found.group(1) != places.configuration else ""
    if configuration and setting(configuration, "path") != places.data:
        return f"the systemd unit {places.unit} runs another node, that of {found.group(1) if found else ''}"
    return ""


def _other_directory(places: InstancePaths) -> str:
    """Which directory of the node is in use by another product. Where a new node would be, those above count, too."""
    above = not os.path.exists(places.configuration)
    for directory in (places.data, os.path.dirname(places.data))[: 1 + above]:
        for name in DATA if above or places.kind == HOLDFAST else ():
            if os.path.exists(f"{directory}/{name}"):
                return f"{directory} has the data of another product ({name})"
    for directory in (places.config, os.path.dirname(places.config)) if above else ():
        for path in sorted(glob.glob(f"{glob.escape(directory)}/*.hcl") + glob.glob(f"{glob.escape(directory)}/*.json")):
            text = text_of(path)
            if re.search(r"\blistener\b", text) and not (text.startswith(MANAGED) or os.path.basename(path).startswith("holdfast")):
                return f"{directory} has the configuration of another server ({os.path.basename(path)})"
    return ""


def holder_of(listen: str, pid: int, configuration: str) -> str:
    """Who holds what a node needs to listen at C(listen), if it is not its own process C(pid) with its C(configuration)."""
    wanted, found = resolved(listen), []
    for listener in listeners():
        if any(overlap(listener.place, place) for place in wanted):
            holder = process_of(listener.inode, pid)
            own = holder == pid if holder else _would_be(listener, pid, configuration)
            if not own:
                found.append(_described(holder, listener.uid))
            elif listener.place in wanted:
                return ""  # it listens there already, whoever is beside it
    return found[0] if found else ""


def _would_be(listener: Listener, pid: int, configuration: str) -> bool:
    """Whether a socket whose process may not be seen is that of the node: it hides from all but root what it has open."""
    owner = re.search(r"^Uid:\s+(\d+)", text_of(f"/proc/{pid}/status"), re.MULTILINE)
    own = [place for name in ("address", "cluster_address") for place in resolved(setting(configuration, name))]
    return bool(pid and owner) and listener.uid == int(owner.group(1) if owner else -1) and listener.place in own


def _described(pid: int, uid: int) -> str:
    if pid:
        return f"{text_of(f'/proc/{pid}/comm').strip()} (PID {pid})"
    try:
        account = pwd.getpwuid(uid).pw_name
    except KeyError:
        account = str(uid)
    return f"a process of the account {account}, which this task may not look at"


def process_of(inode: str, first: int) -> int:
    """The process that has a socket open, C(first) before others; 0 when it may not be seen."""
    for pid in (str(first), *(path.split("/")[2] for path in glob.glob("/proc/[0-9]*/fd"))):
        for path in glob.glob(f"/proc/{pid}/fd/*"):
            try:
                if os.readlink(path) == f"socket:[{inode}]":
                    return int(pid)
            except OSError:  # it was closed
                pass
    return 0


def listeners() -> list[Listener]:
    """All of TCP, of the network that this process is in."""
    found = []
    for path in ("/proc/net/tcp", "/proc/net/tcp6"):
        for words in map(str.split, text_of(path).splitlines()[1:]):
            if words[3] == LISTENS:
                address, _colon, port = words[1].partition(":")
                found.append(Listener((_address(address), int(port, 16)), words[9], int(words[7])))
    return found


def _address(text: str) -> str:
    """Of what the kernel prints: words of 32 bits, each as this machine has numbers."""
    words = [int(text[start : start + 8], 16) for start in range(0, len(text), 8)]
    address = ipaddress.ip_address(struct.pack(f"={len(words)}I", *words))
    return str(getattr(address, "ipv4_mapped", None) or address)


def resolved(address: str) -> list[Endpoint]:
    """Where C(HOST:PORT) is, with the host's addresses for its name; nothing when it has none, which the node itself refuses."""
    host, port = endpoint(address)
    if not host:
        return [(host, port)]
    try:
        found = {str(entry[4][0]).partition("%")[0] for entry in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)}
    except (OSError, UnicodeError):
        return []
    return [(str(ipaddress.ip_address(place)), port) for place in sorted(found)]
