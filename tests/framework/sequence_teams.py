# SPDX-License-Identifier: GPL-3.0-or-later
"""The team that a seed stands for: its token, its entry point, and what its cluster has. No I/O."""

from __future__ import annotations

import random
import typing as t

LOGINS = ("userpass", "batch", "ldap")
TOKENS = {
    "holdfast": ("root", "policies", "userpass", "batch"),
    "openbao": ("root", "policies", *LOGINS),
    "vault": ("root", "policies", "userpass", "batch"),
}
# What a cluster can have, with the share of the teams that have it.
FEATURES = {
    "holdfast": {"audit": 0.6, "settings": 0.6, "non_voter": 0.2},
    "openbao": {"audit": 0.6, "settings": 0.6, "non_voter": 0.2, "plugin": 0.6, "namespaces": 0.4},
    "vault": {"audit": 0.6, "settings": 0.6},
}
# The hosts of an OpenBao cluster that answer reads as standbys. The others keep the default, and forward them.
READING_HOSTS = {"reads": ("n1", "n2", "n3", "n4", "n5"), "mixed": ("n2", "n4"), "default": ()}


class Team(t.NamedTuple):
    """The people who run a cluster. With `starts_older`, they build it with the product's earlier release."""

    token: str = "root"
    entry: str = "playbooks"
    features: tuple[str, ...] = ()
    standby_reads: str = "default"
    starts_older: bool = False

    @property
    def traits(self) -> tuple[str, ...]:
        return (self.token, self.entry, *self.features)

    @property
    def reading_hosts(self) -> tuple[str, ...]:
        return READING_HOSTS[self.standby_reads]

    def __str__(self) -> str:
        details = [f"token {self.token}", self.entry, *self.features]
        if self.standby_reads != "default":
            details.append(f"standby reads: {self.standby_reads}")
        if self.starts_older:
            details.append("the earlier release")
        return ", ".join(details)


def draw_team(generator: random.Random, product: str) -> Team:
    token = generator.choice(TOKENS[product])
    entry = generator.choice(["playbooks", "playbooks", "roles"])
    features = [name for name, share in FEATURES[product].items() if generator.random() < share]
    if token == "ldap" and "plugin" not in features:
        features.append("plugin")
    if entry == "roles" and "non_voter" in features:  # The example joins only voters.
        features.remove("non_voter")
    standby_reads = "default"
    if product == "openbao" and entry == "playbooks":
        standby_reads = generator.choice(["default", *READING_HOSTS])
    starts_older = product != "holdfast" and generator.random() < 0.5  # The collection has one version of holdfast.
    return Team(token, entry, tuple(features), standby_reads, starts_older)
