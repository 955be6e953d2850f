# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""One server's firewall rules.

A record on the host lists the rules that were added for the server, and no other rule is ever removed. A rule is
recorded before it is added and forgotten after it is removed, so an interrupted run can be repeated.
"""

from __future__ import annotations

import contextlib
import dataclasses
import fcntl
import glob
import json
import os
import typing as t
from urllib.parse import quote

from ansible.module_utils.basic import AnsibleModule

from ..._base import durable
from ..._base.address import endpoint
from ..._base.errors import RaftError
from ..._base.results import NetworkFacts
from ..configuration.config import Addresses
from . import ports, routes
from .backend import Firewall, Rule
from .firewalld import Firewalld
from .ufw import Ufw

RECORDS = "/var/lib/holdfast-firewall"
FIREWALLS: dict[str, type[Firewall]] = {Firewalld.name: Firewalld, Ufw.name: Ufw}


@dataclasses.dataclass
class Record:
    """A server's pairs of API and cluster port, the members' addresses by node ID, and added rules by firewall."""

    ports: list[list[int]]
    members: dict[str, list[str]]
    rules: dict[str, list[Rule]]

    @classmethod
    def read(cls, path: str) -> Record:
        """Read a record, which is empty if the file is missing. Raise RaftError if it is damaged."""
        try:
            with open(path, encoding="utf-8") as stream:
                document = json.load(stream)
            rules = {}
            for name, stored_rules in document["rules"].items():
                rules[name] = [Rule(*fields) for fields in stored_rules]
            return cls(document["ports"], document["members"], rules)
        except FileNotFoundError:
            return cls([], {}, {})
        except (ValueError, KeyError, TypeError, AttributeError):
            raise RaftError(
                f"{path} is damaged. Delete it and this server's rules, and run build with holdfast_firewall=true"
            ) from None

    def write(self, path: str) -> None:
        if self != Record.read(path):
            durable.make_public_directories(RECORDS)
            durable.write(path, json.dumps(vars(self)).encode(), 0o644)

    def update(self, port_pairs: list[list[int]], members: dict[str, list[str]], keep_old: bool) -> None:
        """Set the ports and the members' addresses. With `keep_old`, add them to the recorded ones."""
        old_pairs = self.ports if keep_old else []
        old_members = self.members if keep_old else {}
        self.ports = port_pairs + [pair for pair in old_pairs if pair not in port_pairs]
        self.members = {}
        for name in {*old_members, *members}:
            self.members[name] = sorted({*old_members.get(name, ()), *members.get(name, ())})


class _RuleChanges(t.NamedTuple):
    """The changes to one firewall."""

    add: set[Rule]
    remove: set[Rule]
    owned: set[Rule]  # The server's rules while the change is under way.
    owned_afterwards: set[Rule]


def record_path(options: t.Mapping[str, t.Any]) -> str:
    return f"{RECORDS}/{quote(options['cluster_name'] or '', safe='')}@{quote(options['node_id'], safe='')}.json"


def inspect(module: AnsibleModule) -> NetworkFacts:
    """Return the facts about a host's network for the plan. `module` is holdfast_node."""
    addresses = Addresses.of(module.params)
    # A listener from an interrupted run would look like another program on the server's port.
    ports.stop_listener(addresses.listen)
    active = [name for name, kind in FIREWALLS.items() if kind(module).active]
    return {
        "firewalls": active,
        "managed": os.path.exists(record_path(module.params)),
        "root": os.geteuid() == 0,
        "listen": [addresses.listen, addresses.cluster_listen],
        "source": routes.source_for(endpoint(addresses.cluster)[0]),  # The firewalls of the other hosts need this.
    }


def reconcile(module: AnsibleModule) -> dict[str, t.Any]:
    """Bring the rules to the state that the options of firewall_rules describe, and return its result.

    Raise RaftError or OSError.
    """
    options = module.params
    path = record_path(module.params)
    state = options["state"]
    result: dict[str, t.Any] = {"added": [], "removed": [], "stale": False}
    if state != "present" and not os.path.exists(path):
        return result
    with _lock():
        record = Record.read(path)
        other_paths = [other for other in glob.glob(f"{glob.escape(RECORDS)}/*.json") if other != path]
        other_records = [Record.read(other) for other in other_paths]
        port_pairs = [options["ports"]] if options["ports"] else record.ports
        members = _members(module, record.members)
        # Until the rules are pruned, the server may still use its old ports, and a member its old address.
        keep_old = state == "present"
        record.update(port_pairs, members, keep_old)
        for name, firewall_class in FIREWALLS.items():
            firewall = firewall_class(module)
            is_usable = firewall.installed if state == "absent" else firewall.active
            if not is_usable:
                continue
            wanted: set[Rule] = set()
            if state != "absent":
                for pair in port_pairs:
                    wanted |= _wanted(firewall, pair, members, options["node_id"])
            changes = _plan_changes(firewall, wanted, record, other_records, keep_old)
            if changes.owned_afterwards - wanted:
                result["stale"] = True
            result["added"] += [f"{name}: {rule}" for rule in sorted(changes.add)]
            result["removed"] += [f"{name}: {rule}" for rule in sorted(changes.remove)]
            if not module.check_mode:
                _apply_changes(firewall, changes, record, path)
        if state == "absent" and not module.check_mode:
            durable.remove(path)
            with contextlib.suppress(OSError):  # Another server has a record.
                os.rmdir(RECORDS)
    return result


def _plan_changes(
    firewall: Firewall, wanted: set[Rule], record: Record, other_records: list[Record], keep_old: bool
) -> _RuleChanges:
    """Compare a firewall with the wanted rules. A rule that several servers own is removed with the last of them."""
    shared: set[Rule] = set()
    for other_record in other_records:
        shared.update(other_record.rules.get(firewall.name, ()))
    recorded = set(record.rules.get(firewall.name, ()))
    missing = wanted - firewall.existing(wanted)
    owned = recorded | missing | (wanted & shared)
    obsolete = set() if keep_old else recorded - wanted
    removable = firewall.existing(obsolete - shared)
    return _RuleChanges(add=missing, remove=removable, owned=owned, owned_afterwards=owned - obsolete)


def _apply_changes(firewall: Firewall, changes: _RuleChanges, record: Record, path: str) -> None:
    """Change the firewall. The record at `path` lists every rule that an interruption could leave behind."""
    record.rules[firewall.name] = sorted(changes.owned)
    record.write(path)
    firewall.add(changes.add)
    firewall.remove(changes.remove)
    record.rules[firewall.name] = sorted(changes.owned_afterwards)
    record.write(path)


def _members(module: AnsibleModule, recorded: dict[str, list[str]]) -> dict[str, list[str]]:
    """Return the IP addresses of the members that need rules.

    A member whose name cannot be resolved keeps its recorded ones.
    """
    keep = module.params["keep"]
    members = {name: addresses for name, addresses in recorded.items() if not keep or name in keep}
    for name, hosts in module.params["members"].items():
        addresses: set[str] = set()
        for host in hosts:
            resolved = routes.resolve(host)
            if not resolved and name != module.params["node_id"]:
                module.warn(
                    f"{module.params['node_id']} cannot resolve {host}, so its firewall rules for that name stay as "
                    "they are"
                )
            addresses.update(resolved or recorded.get(name, ()))
        members[name] = sorted(address for address in addresses if not routes.is_loopback(address))
    return members


def _wanted(firewall: Firewall, own_ports: list[int], members: dict[str, list[str]], node_id: str) -> set[Rule]:
    api_port, cluster_port = own_ports
    peers = {address for name, addresses in members.items() if name != node_id for address in addresses}
    rules = firewall.for_everyone(api_port, {*peers, *members.get(node_id, ())})
    for address in peers:
        rules |= firewall.for_source(cluster_port, address)
    return rules


@contextlib.contextmanager
def _lock() -> t.Iterator[None]:
    """Let one of the host's servers change the firewall at a time.

    firewall-cmd would lose a concurrent permanent change.
    """
    descriptor = os.open(os.path.dirname(RECORDS), os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)
