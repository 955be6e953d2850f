# SPDX-License-Identifier: GPL-3.0-or-later
"""Fakes of firewall-cmd, ufw and ip. Their output was compared with that of Debian 11 and 13."""

from __future__ import annotations

import typing as t


class FakeHost:
    """A host with the address 192.0.2.11 on host0. Its interface host1 leads to IPv6 addresses."""

    def __init__(self, firewall: str) -> None:
        self.firewall, self.active = firewall, True
        self.zones: dict[str, dict[str, str]] = {"drop": {"target": "DROP"}, "internal": {}, "public": {}, "work": {}}
        self.rich: set[tuple[bool, str, str]] = set()  # whether it is permanent, the zone and the rule
        self.ufw: dict[str, str] = {}  # the lines of `ufw show added`, by what they match
        self.failing = ""  # Commands that contain this text fail.

    def rules(self) -> list[str]:
        return sorted([*self.ufw.values(), *map(str, self.rich)])

    def get_bin_path(self, program: str) -> str | None:
        return program if program in ("ip", "systemctl") or (program == "ufw") == (self.firewall == "ufw") else None

    def run_command(self, command: list[str], **_options: t.Any) -> tuple[int, str, str]:
        program, *words = command
        if self.failing and self.failing in " ".join(command):
            return 1, "", "Traceback (most recent call last):\nERROR: problem running\n"
        if program == "systemctl":
            return (0, "active\n", "") if self.active else (3, "inactive\n", "")
        if program == "firewall-cmd" and not self.active:
            return 252, "", "FirewallD is not running\n"
        if program == "firewall-offline-cmd":
            words.append("--permanent")
        return 0, {"ip": self._ip, "ufw": self._ufw}.get(program, self._firewalld)(words), ""

    def _ip(self, words: list[str]) -> str:
        if "route" in words:
            return f"{words[-1]} dev host{int(':' in words[-1])} src 192.0.2.11 uid 0 \\    cache \n"
        return (
            "2: host0    inet 192.0.2.11/24 scope global host0\\       valid_lft forever\n"
            if words[-1] == "192.0.2.11"
            else ""
        )

    def _ufw(self, words: list[str]) -> str:
        if words == ["show", "added"]:
            return "\n".join(
                ["Added user rules (see 'ufw status' for running firewall):", *(self.ufw.values() or ["(None)"]), ""]
            )
        if words[0] == "delete":
            del self.ufw[" ".join(words[2:])]
        else:
            match, _word, comment = " ".join(words[1:]).partition(" comment ")
            self.ufw[match] = f"ufw {words[0]} {match}" + (comment and f" comment '{comment}'")
        return "Rules updated\n"

    def _firewalld(self, words: list[str]) -> str:
        permanent = "--permanent" in words
        if "--get-default-zone" in words:
            return "public\n"
        if "--get-entries" in words:
            return "192.0.2.12\n"
        if "--list-all-zones" in words:
            return "".join(self._zone(zone, permanent) for zone in self.zones)
        (_option, zone), *changes = (word.split("=", 1) for word in words if word != "--permanent")
        for option, rule in changes:
            {"--add-rich-rule": self.rich.add, "--remove-rich-rule": self.rich.remove}[option]((permanent, zone, rule))
        return "success\n"

    def _zone(self, zone: str, permanent: bool) -> str:
        settings = {
            "target": "default",
            "interfaces": "",
            "sources": "",
            **self.zones[zone],
            "source-ports": "",
            "rich rules": "",
        }
        rules = [f"\t{rule}" for *place, rule in self.rich if place == [permanent, zone]]
        heading = f"{zone} (active)" if settings["interfaces"] or settings["sources"] else zone
        return "\n".join([heading, *(f"  {key}: {value}" for key, value in settings.items()), *rules, "\n"])
