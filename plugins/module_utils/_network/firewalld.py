# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules of firewalld. Its Python bindings belong to the system's interpreter, so they are not used."""

from __future__ import annotations

import functools
import re
import typing as t

from ansible_collections.holdfast.raft.plugins.module_utils import _progress
from ansible_collections.holdfast.raft.plugins.module_utils._network.backend import Firewall, Rule
from ansible_collections.holdfast.raft.plugins.module_utils._network.routes import contains

Zones = t.Dict[str, t.List[str]]  # the lines that --list-all-zones prints for each zone


class Firewalld(Firewall):
    """The firewall of the RHEL family.

    All rules are rich rules, which keeps them apart from an operator's ports and services.
    """

    name = "firewalld"
    program = "firewall-cmd"

    def _is_active(self) -> bool:
        return self._run("systemctl", "is-active", "firewalld", check=False).strip() == "active"

    def zone_of(self, source: str) -> str:
        """Return the zone that filters the packets from an IP address."""
        return self._source_zone(source) or self._interface_zone(source)

    def for_source(self, port: int, source: str) -> set[Rule]:
        zone = self.zone_of(source)
        return {Rule(port, source, zone, permanent) for permanent in (False, True)}

    def for_everyone(self, port: int, addresses: t.Iterable[str]) -> set[Rule]:
        zones = {
            zone
            for address in addresses
            for zone in (self._source_zone(address), self._interface_zone(address))
            if zone
        }
        # Clients such as the controller may have their own zone. One with another target accepts everything, or is a
        # block list.
        clients = {
            zone
            for zone in self._running
            if self._values(zone, "sources") and self._values(zone, "target") == ["default"]
        }
        return {
            Rule(port, "", zone, permanent)
            for zone in (zones or {self._default_zone}) | clients
            for permanent in (False, True)
        }

    def existing(self, rules: set[Rule]) -> set[Rule]:
        return {
            rule
            for rule in rules
            if _rich(rule) in (self._permanent if rule.permanent else self._running).get(rule.zone, ())
        }

    def add(self, rules: set[Rule]) -> None:
        self._change("add", rules)

    def remove(self, rules: set[Rule]) -> None:
        self._change("remove", rules)

    @classmethod
    def advice(cls, rule: Rule) -> str:
        zone = f"--zone={rule.zone} " if rule.zone else ""
        opens = f"--add-rich-rule='{_rich(rule)}'".replace('"', "") if rule.source else f"--add-port={rule.port}/tcp"
        return f"firewall-cmd {zone}{opens} && firewall-cmd --permanent {zone}{opens}"

    def _change(self, verb: str, rules: set[Rule]) -> None:
        for zone, permanent in sorted({(rule.zone, rule.permanent) for rule in rules}):
            options = [
                f"--{verb}-rich-rule={_rich(rule)}"
                for rule in sorted(rules)
                if (rule.zone, rule.permanent) == (zone, permanent)
            ]
            self._command(permanent, f"--zone={zone}", *options)
            _progress.record(f"changed the rules of the firewalld zone {zone}")

    def _command(self, permanent: bool, *options: str) -> str:
        if not self.active:
            return self._run("firewall-offline-cmd", *options) if permanent else ""
        return self._run(self.program, *["--permanent"] * permanent, *options)

    @functools.cached_property
    def _running(self) -> Zones:
        return _parse(self._command(False, "--list-all-zones"))

    @functools.cached_property
    def _permanent(self) -> Zones:
        return _parse(self._command(True, "--list-all-zones"))

    @functools.cached_property
    def _default_zone(self) -> str:
        return self._command(False, "--get-default-zone").strip()

    @functools.cached_property
    def _networks(self) -> list[tuple[str, str]]:
        """Return each zone's sources, in the order in which firewalld tries them."""
        found = []
        for zone in sorted(
            self._running, key=lambda zone: ([int(value) for value in self._values(zone, "ingress-priority")], zone)
        ):
            for source in self._values(zone, "sources"):
                ipset = source.partition("ipset:")[2]
                networks = (
                    self._run(self.program, f"--ipset={ipset}", "--get-entries", check=False).split()
                    if ipset
                    else [source]
                )
                found += [(zone, network) for network in networks]
        return found

    def _values(self, zone: str, key: str) -> list[str]:
        return next((line.split()[1:] for line in self._running[zone] if line.startswith(f"{key}:")), [])

    def _source_zone(self, address: str) -> str:
        return next((zone for zone, network in self._networks if contains(network, address)), "")

    def _interface_zone(self, address: str) -> str:
        """Return the zone of the interface that has `address`, or else of the one that leads to it."""
        found = re.match(r"\d+: (\S+)", self._run("ip", "-o", "address", "show", "to", address, check=False))
        found = found or re.search(r" dev (\S+)", self._run("ip", "-o", "route", "get", address, check=False))
        interface = found.group(1) if found else ""
        for zone in self._running:
            if any(
                name == interface or (name[-1] in "+*" and interface.startswith(name[:-1]))
                for name in self._values(zone, "interfaces")
            ):
                return zone
        return self._default_zone


def _rich(rule: Rule) -> str:
    """Return a rule as firewalld prints it."""
    source = f'family="ipv{6 if ":" in rule.source else 4}" source address="{rule.source}" ' if rule.source else ""
    return f'rule {source}port port="{rule.port}" protocol="tcp" accept'


def _parse(listing: str) -> Zones:
    blocks = [block for block in re.split(r"\n(?=\S)", listing) if block.strip()]
    return {block.split()[0]: [line.strip() for line in block.splitlines()[1:]] for block in blocks}
