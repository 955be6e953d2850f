# SPDX-License-Identifier: GPL-3.0-or-later
"""The changes that a seed can make.

`status` must succeed after harmless changes. It may fail after a harmful one, but need not if the promise still holds.
Changes are applied in the order of this file, so those that need a working cluster come first.
"""

from __future__ import annotations

import dataclasses
import re
import socket
import ssl
import typing as t

from . import certificates
from .cluster import Cluster, require
from .key_service import KEY
from .server import AUDIT_DIRECTORY, AUDIT_LOG, OTHER_UNIT, Server

SEALS = ("shamir", "static", "transit")
ROLES = ("leader", "follower", "other_follower")
API_PORT = 8200
CLUSTER_PORT = 8201
NEW_CONNECTION = "tcp flags & (syn | ack) == syn"
REJECT = "meta l4proto tcp reject with tcp reset"


class Target(t.NamedTuple):
    """The place of a change. `peer` is the other end of a link: the server with the next role."""

    cluster: Cluster
    server: Server
    peer: Server


Action = t.Callable[[Target], None]


@dataclasses.dataclass(frozen=True)
class Change:
    """A change, with the seals and the roles that it is possible for."""

    name: str
    apply: Action
    harmful: bool
    seals: tuple[str, ...]
    roles: tuple[str, ...]


CHANGES: dict[str, Change] = {}


def change(harmful: bool, seal: str = "", role: str = "") -> t.Callable[[Action], Action]:
    """Register a function as a change, which may need a certain seal or role."""

    def register(action: Action) -> Action:
        seals = (seal,) if seal else SEALS
        roles = (role,) if role else ROLES
        CHANGES[action.__name__] = Change(action.__name__, action, harmful, seals, roles)
        return action

    return register


def _edit_configuration(server: Server, pattern: str, replacement: str) -> None:
    path = server.file(server.configuration)
    text, count = re.subn(pattern, replacement, path.read_text(), count=1)
    assert count, f"{server.configuration} does not match {pattern}"
    path.write_text(text)


def _fail_to_start(server: Server) -> None:
    server.systemctl("start --no-block")
    require(f"{server.name} fails to start", lambda: server.unit_property("SubState") in ("auto-restart", "failed"))


def _load_new_certificate(target: Target, days_left: int) -> None:
    server = target.server
    path = server.file(server.certificate)
    certificates.reissue(path, target.cluster.lab.ca.with_name("ca.key").read_bytes(), days_left)
    server.systemctl("reload")
    require(
        f"{server.name} presents the new certificate",
        lambda: ssl.get_server_certificate((server.address, API_PORT), timeout=5) == path.read_text(),
    )


def _filter_pair(target: Target, rule: str) -> None:
    target.server.filter_input(f"ip saddr {target.peer.address} {rule}")
    target.peer.filter_input(f"ip saddr {target.server.address} {rule}")


@change(harmful=False)
def restarted(target: Target) -> None:
    target.server.systemctl("stop")
    target.cluster.start(target.server)


@change(harmful=False, role="leader")
def stepped_down(target: Target) -> None:
    target.cluster.write(target.server, "sys/step-down")
    require("another server leads", lambda: target.cluster.leader() is not target.server)


@change(harmful=False)
def reloaded(target: Target) -> None:
    target.server.systemctl("reload")


@change(harmful=False)
def unused_port_closed(target: Target) -> None:
    target.server.filter_input("tcp dport 8080 drop")


@change(harmful=False)
def configuration_copied(target: Target) -> None:
    target.server.run(f"cp {target.server.configuration} {target.server.configuration}.bak")


@change(harmful=False)
def key_read_only(target: Target) -> None:
    target.server.run(f"chmod a-w {target.server.key}")


@change(harmful=False)
def disk_half_full(target: Target) -> None:
    target.server.fill(target.server.disk, share=0.5)


@change(harmful=False)
def certificate_renewed(target: Target) -> None:
    _load_new_certificate(target, days_left=400)


@change(harmful=False, seal="transit")
def seal_key_rotated(target: Target) -> None:
    target.cluster.key_service.server.call(f"{KEY}/rotate")


@change(harmful=False)
def audit_log_rotated(target: Target) -> None:
    target.server.run(f"test ! -e {AUDIT_LOG} || mv {AUDIT_LOG} {AUDIT_LOG}.1")
    target.server.systemctl("reload")


@change(harmful=False)
def comment_added(target: Target) -> None:
    _edit_configuration(target.server, r"\Z", "# Ask Ann before you change this.\n")


@change(harmful=False)
def log_level_edited(target: Target) -> None:
    _edit_configuration(target.server, r'log_level *= "info"', 'log_level = "debug"')


@change(harmful=True, role="leader")
def sealed(target: Target) -> None:
    target.cluster.write(target.server, "sys/seal")
    require("the server is sealed", lambda: target.cluster.read(target.server, "sys/seal-status")["sealed"])


@change(harmful=True)
def stopped(target: Target) -> None:
    target.server.systemctl("stop")


@change(harmful=True)
def killed(target: Target) -> None:
    """Kill the server. systemd starts it again."""
    target.server.systemctl("kill --signal=KILL")


@change(harmful=True)
def frozen(target: Target) -> None:
    target.server.systemctl("kill --signal=STOP")
    require("the server is frozen", target.server.is_frozen)


@change(harmful=True)
def port_taken(target: Target) -> None:
    server = target.server
    server.systemctl("stop")
    server.run(f"systemd-run --collect --unit={OTHER_UNIT} python3 -m http.server --directory /mnt {API_PORT}")
    require("the other program listens", lambda: socket.create_connection((server.address, API_PORT), 5)).close()
    _fail_to_start(server)


@change(harmful=True)
def restarted_with_data_of_root(target: Target) -> None:
    target.server.systemctl("stop")
    data_owned_by_root(target)
    _fail_to_start(target.server)


@change(harmful=True)
def restarted_with_syntax_error(target: Target) -> None:
    target.server.systemctl("stop")
    syntax_error(target)
    _fail_to_start(target.server)


@change(harmful=True)
def certificate_expired(target: Target) -> None:
    _load_new_certificate(target, days_left=-1)


@change(harmful=True)
def certificate_file_untrusted(target: Target) -> None:
    certificates.reissue(target.server.file(target.server.certificate), certificates.new_key(), days_left=300)


@change(harmful=True)
def key_file_mismatched(target: Target) -> None:
    target.server.file(target.server.key).write_bytes(certificates.new_key())


@change(harmful=True)
def key_owned_by_root(target: Target) -> None:
    target.server.run(f"chown root: {target.server.key}; chmod 600 {target.server.key}")


@change(harmful=True)
def data_owned_by_root(target: Target) -> None:
    target.server.run(f"chown -R root: {target.server.data}")


@change(harmful=True)
def program_not_executable(target: Target) -> None:
    target.server.run(f"chmod a-x {target.server.program}")


@change(harmful=True)
def syntax_error(target: Target) -> None:
    _edit_configuration(target.server, r"\Z", 'listener "tcp" {\n')


@change(harmful=True)
def data_path_edited(target: Target) -> None:
    _edit_configuration(target.server, re.escape(target.server.data), "/srv/missing")


@change(harmful=True)
def disk_full(target: Target) -> None:
    target.server.fill(target.server.disk)


@change(harmful=True)
def audit_disk_full(target: Target) -> None:
    target.server.fill(AUDIT_DIRECTORY)


@change(harmful=True)
def audit_log_owned_by_root(target: Target) -> None:
    """Rotate the log as a logrotate rule with the wrong owner does."""
    target.server.run(f"rm -f {AUDIT_LOG}; install -m 600 /dev/null {AUDIT_LOG}")
    target.server.systemctl("reload")


@change(harmful=True)
def link_dropped(target: Target) -> None:
    _filter_pair(target, "drop")


@change(harmful=True)
def link_rejected(target: Target) -> None:
    _filter_pair(target, f"tcp dport {{ {API_PORT}, {CLUSTER_PORT} }} {REJECT}")


@change(harmful=True)
def link_dropped_one_way(target: Target) -> None:
    target.server.filter_input(f"ip saddr {target.peer.address} tcp dport {CLUSTER_PORT} drop")


@change(harmful=True)
def new_connections_dropped(target: Target) -> None:
    _filter_pair(target, f"{NEW_CONNECTION} drop")


@change(harmful=True)
def new_connections_rejected(target: Target) -> None:
    """Close the cluster port to all other hosts, as a new firewall does."""
    target.server.filter_input(f"iifname host0 tcp dport {CLUSTER_PORT} {NEW_CONNECTION} {REJECT}")


@change(harmful=True, seal="static")
def static_key_edited(target: Target) -> None:
    _edit_configuration(target.server, r'current_key *= ".*"', f'current_key = "{"ab" * 32}"')


@change(harmful=True, seal="transit")
def seal_token_revoked(target: Target) -> None:
    service = target.cluster.key_service
    service.server.call("auth/token/revoke", token=service.seal["token"])


@change(harmful=True, seal="transit")
def seal_key_deleted(target: Target) -> None:
    service = target.cluster.key_service.server
    service.call(f"{KEY}/config", deletion_allowed=True)
    service.call(KEY, "DELETE")


@change(harmful=True, seal="transit")
def key_service_blocked(target: Target) -> None:
    target.server.filter_input(f"tcp sport {target.cluster.key_service.server.port} drop")


@change(harmful=True, seal="transit")
def key_service_stopped(target: Target) -> None:
    target.cluster.key_service.server.stop()
