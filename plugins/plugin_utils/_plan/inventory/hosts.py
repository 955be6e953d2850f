# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The servers of an inventory, derived from each host's variables and their defaults."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import re
import typing as t
from urllib.parse import urlsplit

from ansible.errors import AnsibleError, AnsibleFilterError
from jinja2 import Undefined

from ....module_utils._base.address import Endpoint, endpoint, is_ip, listener, overlap, url
from ....module_utils._base.ansible_yaml import is_template
from ....module_utils._host.network.routes import is_loopback
from .extra_vars import refusal
from .registered import Registered
from .values import Variables, flag, names
from .variables import ROLE_ONLY, role_only_errors, variable_errors

# These are too large to evaluate for each host, and no host's check needs their values.
LARGE = ("holdfast_config", "holdfast_plan")
# Characters that the server refuses in a node ID.
_CONTROL_CHARACTERS = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")


@dataclasses.dataclass(frozen=True)
class Member:
    """A server that the inventory describes. `names` are the subject alternative names of its certificate."""

    host: str
    node_id: str
    url: str
    cluster_addr: str
    non_voter: bool
    names: list[str]

    @classmethod
    def of(cls, host: str, values: Variables, settings: Variables | None = None) -> Member:
        """Build the server of `host` from its variables. Raise AnsibleFilterError if they are invalid.

        `settings` is the result of `evaluate_settings`, if the caller has it already.
        """
        # The cluster_hosts lookup has already checked the extra variables, but it cannot see host variables.
        if settings is None:
            settings = evaluate_settings(values)
        check_host(host, variable_errors(settings))
        node_id = _plain(host, values, "holdfast_node_id") or host
        if not node_id.strip() or _CONTROL_CHARACTERS.search(node_id) or len(node_id.encode()) > 255:
            raise AnsibleFilterError(
                f"the host {host} cannot have the node_id {node_id!r}: give it a holdfast_node_id of 1 to 255 bytes "
                "without control characters"
            )
        cluster = _plain(host, values, "holdfast_node_cluster_addr")
        address = api_address(host, values)
        return cls(
            host=host,
            node_id=node_id,
            url=address,
            cluster_addr=url(cluster or address, endpoint(address)[1] + 1, keep=bool(cluster)),
            non_voter=_is_non_voter(host, values),
            names=_certificate_names(values, address),
        )


def zone_of(host: str, values: Variables) -> str:
    """Return the zone of a host, or an empty string."""
    return _plain(host, values, "holdfast_zone").strip()


def active_zone_of(host: str, values: Variables) -> str:
    """Return the zone whose hosts vote according to this host's variables, or an empty string."""
    return _plain(host, values, "holdfast_active_zone").strip()


def _is_non_voter(host: str, values: Variables) -> bool:
    if active_zone := active_zone_of(host, values):
        return zone_of(host, values) != active_zone
    return flag(values.get("holdfast_node_non_voter"), False)


def api_address(host: str, values: Variables) -> str:
    """Return the URL of a host's server."""
    return url(_plain(host, values, "holdfast_node_api_addr") or _plain(host, values, "ansible_host") or host)


def check_role_only_variables(host: str, values: Variables) -> None:
    """Raise AnsibleFilterError for role variables that the playbooks would ignore or only partly apply."""
    check_host(host, role_only_errors(name for name in ROLE_ONLY if values.get(name) not in ("", None)))


def check_host(host: str, errors: t.Sequence[str]) -> None:
    """Raise AnsibleFilterError if there are errors in a host's variables."""
    if errors:
        raise AnsibleFilterError(f"the variables of the host {host}: {refusal(errors)}")


def conflicts(servers: t.Sequence[tuple[Member, Variables]]) -> list[str]:
    """Return a message for each pair of servers that share a setting that must be unique.

    Each message names both hosts.
    """
    claims: dict[tuple[str, str], list[tuple[str, Endpoint, str]]] = {}
    for member, values in servers:
        for kind, place, value, label in _unique_settings(member, values):
            claims.setdefault((kind, place), []).append((member.host, value, label))
    errors = []
    for (kind, _place), rivals in claims.items():
        for (host, value, label), (other_host, other_value, other_label) in itertools.combinations(rivals, 2):
            collides = value == other_value or (kind == "listener" and overlap(value, other_value))
            if not collides:
                continue
            if host == other_host:
                errors.append(f"{host} ({label}, {other_label})")
            else:
                errors.append(f"{host} ({label}) and {other_host} ({other_label})")
    errors += _shared(servers)
    return list(dict.fromkeys(errors))


def are_on_several_machines(servers: t.Sequence[tuple[Member, Variables]]) -> bool:
    """Return whether the servers certainly do not all share one loopback interface.

    Different host names or SSH ports may lead to one machine. Then only the hosts' inspection can tell, unless two
    servers have the same directory.
    """
    network_ids = set()
    ips = set()
    machines_by_directory: dict[Endpoint, set[str]] = {}
    for member, values in servers:
        if network_id := Registered(values).inspection.get("network_id"):
            network_ids.add(network_id)
        address = endpoint(str(values.get("ansible_host") or member.host))[0]
        machine = _machine(member.host, values)
        if is_loopback(address):  # Only a forwarded SSH port leads elsewhere.
            machine = machine.replace(address, "loopback")
        elif is_ip(address) and machine != "local":
            ips.add(address)
        for kind, _place, directory, _label in _unique_settings(member, values):
            if kind == "directory":
                machines_by_directory.setdefault(directory, set()).add(machine)
    return any(len(machines) > 1 for machines in (network_ids, ips, *machines_by_directory.values()))


def evaluate_settings(values: Variables) -> dict[str, t.Any]:
    """Return those of a host's holdfast_ variables that can be evaluated, except the large ones."""
    return evaluate(values, [name for name in values if str(name).startswith("holdfast_") and name not in LARGE])


def evaluate(values: Variables, names: t.Iterable[str]) -> dict[str, t.Any]:
    """Return those of the named variables that can be evaluated. This runs their lookups."""
    settings = {}
    for name in names:
        with contextlib.suppress(AnsibleError):  # The template cannot be evaluated yet.
            value = values.get(name)
            if not isinstance(value, Undefined):
                settings[name] = value
    return settings


def _shared(servers: t.Sequence[tuple[Member, Variables]]) -> t.Iterator[str]:
    """Yield a message for each pair of hosts that share an installation but need different holdfast_extras."""
    first: dict[tuple[str, str], tuple[str, list[str]]] = {}
    for member, values in servers:
        prefix = str(values.get("holdfast_node_prefix") or "/opt/holdfast")
        extras = sorted(names(values.get("holdfast_node_extras") or values.get("holdfast_extras")))
        other, other_extras = first.setdefault((_machine(member.host, values), prefix), (member.host, extras))
        if other_extras != extras:
            yield f"{other} and {member.host} (holdfast_node_prefix {prefix}, with different holdfast_extras)"


def _unique_settings(member: Member, values: Variables) -> t.Iterator[tuple[str, str, Endpoint, str]]:
    """Yield the type, machine, value and label of each setting that must be unique.

    The machine is empty for cluster-wide settings.
    """
    machine = _machine(member.host, values)
    api = endpoint(member.url)
    cluster = endpoint(member.cluster_addr, api[1] + 1)
    yield "node_id", "", (member.node_id, 0), f"holdfast_node_id {member.node_id}"
    yield "address", "", api, f"holdfast_node_api_addr {member.url}"
    yield "address", "", cluster, f"holdfast_node_cluster_addr {member.cluster_addr}"
    for label, port in (("holdfast_node_listen_address", api[1]), ("holdfast_node_cluster_listen_address", cluster[1])):
        value = str(values.get(label) or listener(member.url, port))
        yield "listener", machine, endpoint(value, port), f"{label} {value}"
    if service := str(values.get("holdfast_service") or ""):
        yield "service", machine, (service, 0), f"holdfast_service {service}"
        return
    for label, default in (
        ("holdfast_node_config_dir", "/etc/holdfast"),
        ("holdfast_node_data_dir", "/var/lib/holdfast"),
    ):
        parent = str(values.get(label) or default).rstrip("/")
        instance = values.get("holdfast_node_instance") or "default"
        path = f"{parent}/{instance}"
        yield "directory", machine, (path, 0), f"{label}/holdfast_node_instance {path}"


def _plain(host: str, values: Variables, name: str) -> str:
    """Return an inventory variable as a string.

    Raise AnsibleFilterError for a template that only a running task could evaluate.
    """
    value = values.get(name)
    if isinstance(value, Undefined) or is_template(str(value)):
        raise AnsibleFilterError(
            f"{name} of the host {host} cannot be read: the playbooks know every server from the inventory alone, "
            "without hostvars and facts. Nothing was changed. Use a plain value, or variables of the host itself, such "
            "as {{ ansible_host }}"
        )
    return "" if value is None else str(value)


def _certificate_names(values: Variables, address: str) -> list[str]:
    """Return the subject alternative names for a server's certificate."""
    host = urlsplit(url(values.get("holdfast_pki_api_addr") or address)).hostname or ""
    server_name = str(values.get("holdfast_tls_server_name") or "")
    alt_names = []
    for name in (host, "localhost", "127.0.0.1", server_name):
        if ":" in name or name.replace(".", "").isdecimal():
            alt_names.append(f"IP:{name}")
        elif name:
            alt_names.append(f"DNS:{name}")
    alt_names += names(values.get("holdfast_pki_subject_alt_names"))
    return list(dict.fromkeys(alt_names))


def _machine(host: str, values: Variables) -> str:
    """Return a key that identifies a host's machine.

    Inventory hosts on the same machine share its ports and directories.
    """
    connection = str(values.get("ansible_connection") or "ssh")
    if connection == "local":
        return "local"
    address = endpoint(str(values.get("ansible_host") or host), 0)[0]
    port = values.get("ansible_port") or 22
    if connection in ("smart", "paramiko", "paramiko_ssh"):
        connection = "ssh"
    return f"{connection} {address} {port}"
