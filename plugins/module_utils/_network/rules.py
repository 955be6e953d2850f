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

from ansible_collections.holdfast.raft.plugins.module_utils import _files
from ansible_collections.holdfast.raft.plugins.module_utils._address import endpoint
from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._host.config import Addresses
from ansible_collections.holdfast.raft.plugins.module_utils._network import ports, routes
from ansible_collections.holdfast.raft.plugins.module_utils._network.backend import Firewall, Rule
from ansible_collections.holdfast.raft.plugins.module_utils._network.firewalld import Firewalld
from ansible_collections.holdfast.raft.plugins.module_utils._network.ufw import Ufw

RECORDS = "/var/lib/holdfast-firewall"
FIREWALLS: dict[str, type[Firewall]] = {Firewalld.name: Firewalld, Ufw.name: Ufw}


@dataclasses.dataclass
class Record:
    """The server's pairs of API and cluster port, the members' IP addresses by node ID, and the added rules by
    firewall.
    """

    ports: list[list[int]]
    members: dict[str, list[str]]
    rules: dict[str, list[Rule]]

    @classmethod
    def read(cls, path: str) -> Record:
        """Read a record, which is empty if the file is missing. Raise RaftError if it is damaged."""
        try:
            with open(path, encoding="utf-8") as stream:
                found = json.load(stream)
            return cls(
                found["ports"],
                found["members"],
                {name: [Rule(*rule) for rule in rules] for name, rules in found["rules"].items()},
            )
        except FileNotFoundError:
            return cls([], {}, {})
        except (ValueError, KeyError, TypeError, AttributeError):
            raise RaftError(
                f"{path} is damaged. Delete it and this server's rules, and run build with holdfast_firewall=true"
            ) from None

    def write(self, path: str) -> None:
        if self != Record.read(path):
            os.makedirs(RECORDS, 0o755, exist_ok=True)
            _files.write(path, json.dumps(vars(self)).encode(), 0o644)


def record_path(options: t.Mapping[str, t.Any]) -> str:
    return f"{RECORDS}/{quote(options['cluster_name'] or '', safe='')}@{quote(options['node_id'], safe='')}.json"


def inspect(module: AnsibleModule) -> dict[str, t.Any]:
    """Return the facts about a host's network for the plan. `module` is holdfast_node."""
    addresses = Addresses.of(module.params)
    # One from an interrupted run would look like another program on the server's port.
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
    options, path = module.params, record_path(module.params)
    state = options["state"]
    result: dict[str, t.Any] = {"added": [], "removed": [], "stale": False}
    if state != "present" and not os.path.exists(path):
        return result
    with _lock():
        record = Record.read(path)
        others = [Record.read(other) for other in glob.glob(f"{glob.escape(RECORDS)}/*.json") if other != path]
        # The server may use its old ports until the rules are pruned with the new ones.
        own_ports = [options["ports"]] if options["ports"] else record.ports
        record.ports = own_ports + [pair for pair in record.ports if state == "present" and pair not in own_ports]
        current = _members(module, record.members)
        # Until the rules are pruned, a member may still use its old address.
        old = record.members if state == "present" else {}
        record.members = {name: sorted({*old.get(name, ()), *current.get(name, ())}) for name in {*old, *current}}
        for name, kind in FIREWALLS.items():
            firewall, ours = kind(module), set(record.rules.get(name, ()))
            if not (firewall.installed if state == "absent" else firewall.active):
                continue
            wanted = {
                rule
                for pair in own_ports
                if state != "absent"
                for rule in _wanted(firewall, pair, current, options["node_id"])
            }
            # Such a rule goes with its last server.
            shared = {rule for other in others for rule in other.rules.get(name, ())}
            ours |= wanted & shared
            stale = set() if state == "present" else ours - wanted
            adding, removing = wanted - firewall.existing(wanted), firewall.existing(stale - shared)
            result["stale"] |= bool(ours - wanted - stale)
            result["added"] += [f"{name}: {rule}" for rule in sorted(adding)]
            result["removed"] += [f"{name}: {rule}" for rule in sorted(removing)]
            if not module.check_mode:
                record.rules[name] = sorted(ours | adding)
                record.write(path)
                firewall.add(adding)
                firewall.remove(removing)
                record.rules[name] = sorted((ours | adding) - stale)
                record.write(path)
        if state == "absent" and not module.check_mode:
            os.unlink(path)
            with contextlib.suppress(OSError):  # Another server has a record.
                os.rmdir(RECORDS)
    return result


def _members(module: AnsibleModule, recorded: dict[str, list[str]]) -> dict[str, list[str]]:
    """Return the IP addresses of the members that need rules.

    A member whose name cannot be resolved keeps its recorded ones.
    """
    keep = module.params["keep"]
    found = {name: addresses for name, addresses in recorded.items() if not keep or name in keep}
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
        found[name] = sorted(address for address in addresses if not routes.is_loopback(address))
    return found


def _wanted(firewall: Firewall, own_ports: list[int], members: dict[str, list[str]], node_id: str) -> set[Rule]:
    api_port, cluster_port = own_ports
    peers = {address for name, addresses in members.items() if name != node_id for address in addresses}
    api = firewall.for_everyone(api_port, {*peers, *members.get(node_id, ())})
    return api.union(*(firewall.for_source(cluster_port, address) for address in peers))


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
