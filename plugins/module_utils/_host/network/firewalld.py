# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules of firewalld. Its Python bindings belong to the system's interpreter, so they are not used."""

from __future__ import annotations

import functools
import re
import typing as t

from ..._base import progress
from .backend import Firewall, Rule
from .routes import contains

Zones = dict[str, list[str]]  # the lines that --list-all-zones prints for each zone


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
        zones = set()
        for address in addresses:
            zones.add(self._source_zone(address))
            zones.add(self._interface_zone(address))
        zones.discard("")
        if not zones:
            zones.add(self._default_zone)
        # Clients such as the controller may have their own zone. One with another target accepts everything, or is a
        # block list.
        for zone in self._running:
            if self._values(zone, "sources") and self._values(zone, "target") == ["default"]:
                zones.add(zone)
        return {Rule(port, "", zone, permanent) for zone in zones for permanent in (False, True)}

    def existing(self, rules: set[Rule]) -> set[Rule]:
        return {rule for rule in rules if self._has_rule(rule)}

    def _has_rule(self, rule: Rule) -> bool:
        zones = self._permanent if rule.permanent else self._running
        return _rich(rule) in zones.get(rule.zone, ())

    def add(self, rules: set[Rule]) -> None:
        self._change("add", rules)

    def remove(self, rules: set[Rule]) -> None:
        self._change("remove", rules)

    @classmethod
    def advice(cls, rule: Rule) -> str:
        zone = f"--zone={rule.zone} " if rule.zone else ""
        if rule.source:
            opens = f"--add-rich-rule='{_rich(rule)}'".replace('"', "")
        else:
            opens = f"--add-port={rule.port}/tcp"
        return f"firewall-cmd {zone}{opens} && firewall-cmd --permanent {zone}{opens}"

    def _change(self, verb: str, rules: set[Rule]) -> None:
        for zone, permanent in sorted({(rule.zone, rule.permanent) for rule in rules}):
            batch = [rule for rule in rules if rule.zone == zone and rule.permanent == permanent]
            options = [f"--{verb}-rich-rule={_rich(rule)}" for rule in sorted(batch)]
            self._command(permanent, f"--zone={zone}", *options)
            progress.record(f"changed the rules of the firewalld zone {zone}")

    def _command(self, permanent: bool, *options: str) -> str:
        if not self.active:
            return self._run("firewall-offline-cmd", *options) if permanent else ""
        if permanent:
            return self._run(self.program, "--permanent", *options)
        return self._run(self.program, *options)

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
        zone_networks = []
        for zone in sorted(self._running, key=self._precedence):
            for source in self._values(zone, "sources"):
                ipset = source.partition("ipset:")[2]
                if ipset:
                    networks = self._run(self.program, f"--ipset={ipset}", "--get-entries", check=False).split()
                else:
                    networks = [source]
                zone_networks += [(zone, network) for network in networks]
        return zone_networks

    def _precedence(self, zone: str) -> tuple[list[int], str]:
        priority = [int(value) for value in self._values(zone, "ingress-priority")]
        return priority, zone

    def _values(self, zone: str, key: str) -> list[str]:
        for line in self._running[zone]:
            if line.startswith(f"{key}:"):
                return line.split()[1:]
        return []

    def _source_zone(self, address: str) -> str:
        for zone, network in self._networks:
            if contains(network, address):
                return zone
        return ""

    def _interface_zone(self, address: str) -> str:
        """Return the zone of the interface that has `address`, or else of the one that leads to it."""
        match = re.match(r"\d+: (\S+)", self._run("ip", "-o", "address", "show", "to", address, check=False))
        match = match or re.search(r" dev (\S+)", self._run("ip", "-o", "route", "get", address, check=False))
        interface = match.group(1) if match else ""
        for zone in self._running:
            for name in self._values(zone, "interfaces"):
                is_wildcard = name[-1] in "+*"
                if name == interface or (is_wildcard and interface.startswith(name[:-1])):
                    return zone
        return self._default_zone


def _rich(rule: Rule) -> str:
    """Return a rule as firewalld prints it."""
    source = ""
    if rule.source:
        family = "ipv6" if ":" in rule.source else "ipv4"
        source = f'family="{family}" source address="{rule.source}" '
    return f'rule {source}port port="{rule.port}" protocol="tcp" accept'


def _parse(listing: str) -> Zones:
    blocks = [block for block in re.split(r"\n(?=\S)", listing) if block.strip()]
    return {block.split()[0]: [line.strip() for line in block.splitlines()[1:]] for block in blocks}
