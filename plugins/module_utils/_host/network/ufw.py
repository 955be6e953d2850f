# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The rules of ufw."""

from __future__ import annotations

import functools
import re
import typing as t

from ..._base import progress
from ..facts import text_of
from .backend import Firewall, Rule

SETTINGS = "/etc/ufw/ufw.conf"
DEFAULTS = "/etc/default/ufw"
COMMENT = "holdfast.raft"


class Ufw(Firewall):
    """The Uncomplicated Firewall.

    A new rule replaces one with the same port and source, so even one that denies counts as existing.
    """

    name = "ufw"
    program = "ufw"

    def _is_active(self) -> bool:
        return _is_on(SETTINGS, "ENABLED")

    def for_source(self, port: int, source: str) -> set[Rule]:
        if ":" in source and not _is_on(DEFAULTS, "IPV6"):
            return set()
        return {Rule(port, source)}

    def for_everyone(self, port: int, addresses: t.Iterable[str]) -> set[Rule]:
        return {Rule(port)}

    def existing(self, rules: set[Rule]) -> set[Rule]:
        return {rule for rule in rules if _match(rule) in self._comments}

    def add(self, rules: set[Rule]) -> None:
        for rule in sorted(rules):
            self._run("ufw", "allow", *_match(rule).split(), "comment", COMMENT)
            progress.record(f"added the rule {rule}")

    def remove(self, rules: set[Rule]) -> None:
        for rule in sorted(rules):
            if self._comments[_match(rule)] == COMMENT:  # Otherwise the operator has replaced it.
                self._run("ufw", "delete", "allow", *_match(rule).split())
                progress.record(f"removed the rule {rule}")

    @classmethod
    def advice(cls, rule: Rule) -> str:
        return f"ufw allow {_match(rule)}"

    @functools.cached_property
    def _comments(self) -> dict[str, str]:
        """Map what each rule matches to its comment."""
        pattern = r"(?m)^ufw (?:allow|deny|reject|limit) (?:log(?:-all)? )?(.+?)(?: comment '(.*)')?$"
        return dict(re.findall(pattern, self._run("ufw", "show", "added")))


def _match(rule: Rule) -> str:
    if rule.source:
        return f"from {rule.source} to any port {rule.port} proto tcp"
    return f"{rule.port}/tcp"


def _is_on(path: str, setting: str) -> bool:
    return bool(re.search(rf"(?mi)^{setting}=[\"']?yes", text_of(path)))
