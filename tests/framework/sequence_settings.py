# SPDX-License-Identifier: GPL-3.0-or-later
"""The variables of a team's servers, and how a client notices each of them."""

from __future__ import annotations

import pathlib
import re
import socket
import ssl
import time
import typing as t

from framework.oracle import KV, LAG, Mismatch, Probe
from framework.sequence_access import PLUGIN_MOUNT
from framework.sequence_controller import Variables
from framework.sequence_servers import Servers

HEADER = "X-Team"
SECOND_PORT = 8  # The distance of a second listener from the API's port. It may take the next port too.
BALANCER = "secrets.example.com"


def listener_settings(header: str) -> Variables:
    return {"custom_response_headers": {"default": {HEADER: [header]}}}


def own_settings() -> Variables:
    address = f"127.0.0.1:{{{{ api_port + {SECOND_PORT} }}}}"
    return {
        "holdfast_node_settings": {"enable_response_header_hostname": True},
        "holdfast_node_listener_settings": listener_settings("first"),
        "holdfast_node_hcl": f'listener "tcp" {{\n  address = "{address}"\n  tls_disable = true\n}}\n',
        "holdfast_pki_subject_alt_names": [f"DNS:{BALANCER}"],
    }


def audit_devices(home: pathlib.Path, is_holdfast: bool) -> list[Variables]:
    """Return a file device. Only holdfast lets each host have its own path."""
    directory = "logs-{{ inventory_hostname }}" if is_holdfast else "logs-all"
    return [{"type": "file", "options": {"file_path": str(home / directory / "requests.log")}}]


def _header(servers: Servers, host: str) -> str | None:
    return servers.api(host).request("GET", "sys/seal-status").headers.get(HEADER)


def _names_host(servers: Servers, host: str) -> bool:
    return "X-Vault-Hostname" in servers.api(host).request("GET", "sys/seal-status").headers


def _has_second_listener(servers: Servers, host: str) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", servers.controller.port(host, SECOND_PORT))) == 0


def _serves_balancer(servers: Servers, host: str) -> bool:
    context = ssl.create_default_context(cafile=servers.ca_cert)
    with (
        socket.create_connection(("127.0.0.1", servers.controller.port(host)), timeout=30) as connection,
        context.wrap_socket(connection, server_hostname="127.0.0.1") as tls,
    ):
        return ("DNS", BALANCER) in tls.getpeercert()["subjectAltName"]


def _audits(servers: Servers, host: str) -> bool:
    path = f"{KV}/audited-{time.monotonic_ns()}"
    servers.api(host).request("DELETE", path)
    logs = servers.controller.state.glob("logs-*/requests.log")
    return any(path.encode() in log.read_bytes() for log in logs if log.is_file())


def _version(servers: Servers, host: str) -> str:
    return servers.api(host).request("GET", "sys/seal-status").json().get("version")


def _plugin_version(servers: Servers, host: str) -> str | None:
    mounts = servers.api(host).request("GET", "sys/auth").json().get("data", {})
    version = mounts.get(f"{PLUGIN_MOUNT}/", {}).get("running_plugin_version", "")
    return None if "builtin" in version else version


class Setting(t.NamedTuple):
    """The effect of a variable on clients, as observed and as expected for a value. An undefined one is None."""

    observe: t.Callable[[Servers, str], object]
    expect: t.Callable[[t.Any], object] = bool


SETTINGS = {
    "holdfast_node_settings": Setting(_names_host, lambda value: "enable_response_header_hostname" in (value or {})),
    "holdfast_node_listener_settings": Setting(
        _header, lambda value: value and value["custom_response_headers"]["default"][HEADER][0]
    ),
    "holdfast_node_hcl": Setting(_has_second_listener),
    "holdfast_pki_subject_alt_names": Setting(_serves_balancer),
    "holdfast_audit": Setting(_audits),
    "holdfast_release": Setting(_version, lambda path: re.search(r"_([\d.]+)_linux", path)[1]),
    "holdfast_plugins": Setting(_plugin_version, lambda entries: entries and f"v{entries[0]['version']}"),
}


def compare(servers: Servers, inventories: t.Sequence[Variables], lag: float = LAG) -> None:
    """Raise Mismatch unless each server shows, for each variable, the value of an inventory that defines it.

    The first inventory is the team's correct one.
    """
    allowed: dict[str, list[object]] = {}
    for variables in inventories:
        for name in SETTINGS.keys() & variables.keys():
            allowed.setdefault(name, []).append(SETTINGS[name].expect(variables[name]))
    for name in allowed.keys() - inventories[0].keys():  # An edit has added it, and need not be applied yet.
        allowed[name].append(SETTINGS[name].expect(None))
    deadline = time.monotonic() + lag
    while True:
        is_last_attempt = time.monotonic() >= deadline
        differences: dict[str, list[Probe]] = {}
        for host in servers.hosts:
            for name, values in allowed.items():
                try:
                    actual = SETTINGS[name].observe(servers, host)
                except OSError as error:
                    actual = str(error)
                if actual not in values:
                    differences.setdefault(host, []).append(Probe(name, "a client's request", actual, values[0]))
        if not differences:
            return
        if is_last_attempt:
            raise Mismatch(differences)
        time.sleep(0.2)
