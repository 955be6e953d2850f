# SPDX-License-Identifier: Apache-2.0
"""The form of a row in the table of differences, and its outcome in a move between two servers."""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import Enum

_TITLES = {"openbao": "OpenBao", "vault": "Vault"}
# The versions that a server is assumed to have if its own is unknown. A row applies if it does with any of them.
_ASSUMED = {"openbao": ("2.6.6", "2.7.4"), "vault": ("1.19.0", "2.0.1")}
# The newest release of each product that the table was checked against. CONTRIBUTING.md says how to raise it.
CHECKED = {"openbao": "2.7.4", "vault": "2.0.1"}


def _numbers(version: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", version)[:3]]


@dataclass(frozen=True)
class Server:
    """One side of a move. `product` is `holdfast`, `openbao` or `vault`, and `version` is empty if it is unknown."""

    product: str
    version: str = ""

    def __str__(self) -> str:
        return f"{_TITLES.get(self.product, self.product)} {self.version}".strip()


def beyond_table(source: Server, target: Server) -> list[str]:
    """Return the note that the target is newer than the table, or nothing."""
    newest = CHECKED.get(target.product)
    if not newest or source == target or _numbers(target.version) <= _numbers(newest):
        return []
    return [
        f"Differences in releases after {Server(target.product, newest)} are not checked. Read the release notes up to "
        f"{target.version}."
    ]


@dataclass(frozen=True)
class Releases:
    """A range of versions of one product. An empty limit is open."""

    product: str
    since: str = ""
    before: str = ""

    def __str__(self) -> str:
        since = f" since {self.since}" if self.since else ""
        before = f" before {self.before}" if self.before else ""
        return _TITLES[self.product] + since + before

    def include(self, product: str, version: str) -> bool:
        """Return whether a release is in the range."""
        if product != self.product or _numbers(version) < _numbers(self.since):
            return False
        return not self.before or _numbers(version) < _numbers(self.before)


OPENBAO = Releases("openbao")
VAULT = Releases("vault")


class Outcome(Enum):
    """The way in which a move treats an object that has the setting. The values are the manual's words."""

    NONE = "no change"
    NOTE = "note"
    CONSENT = "needs consent"
    DROP = "does not move"
    REFUSE = "refused"


@dataclass(frozen=True)
class Store:
    """A setting that keeps the behaviour in the target. If `copied`, `value` names the field that has the value.

    The releases in `lacking` do not have the setting, so a move to them needs consent.
    """

    field: str
    value: str | bool
    copied: bool = False
    lacking: tuple[Releases, ...] = ()


def _is_among(server: Server, ranges: tuple[Releases, ...]) -> set[bool]:
    is_known = server.version and not server.version.endswith("-HEAD")  # A build from source has a placeholder.
    versions = (server.version,) if is_known else _ASSUMED.get(server.product, ("",))
    return {any(releases.include(server.product, version) for releases in ranges) for version in versions}


@dataclass(frozen=True)
class Difference:
    """One row of the table. Its texts are in Markdown.

    - `name`: the name with which the operator accepts it. It has no colon and no slash. Related rows share one.
    - `deviation`, `usual`: the behaviour of `releases`, and that of holdfast and all others.
    - `inward`, `outward`: the outcome of a move from one of `releases`, and of a move to one of them.
    """

    name: str
    setting: str
    usual: str
    deviation: str
    inward: Outcome | Store = Outcome.CONSENT
    outward: Outcome | Store = Outcome.CONSENT
    releases: tuple[Releases, ...] = (OPENBAO, VAULT)

    def deviates(self, server: Server) -> set[bool]:
        """Return whether a server has the deviation, or both answers if its unknown version decides."""
        return _is_among(server, self.releases)

    def is_inward(self, source: Server, target: Server) -> bool:
        """Return whether a move may end the deviation."""
        return True in self.deviates(source) and False in self.deviates(target)

    def outcome(self, source: Server, target: Server) -> Outcome | Store:
        """Return the outcome in a move."""
        if source.version and source == target:  # The version may be the placeholder of a build from source.
            return Outcome.NONE
        if self.is_inward(source, target):
            outcome = self.inward
        elif False in self.deviates(source) and True in self.deviates(target):
            outcome = self.outward
        else:
            return Outcome.NONE
        if isinstance(outcome, Store) and True in _is_among(target, outcome.lacking):
            return Outcome.CONSENT
        return outcome

    def describe(self, source: Server, target: Server, paths: set[str], outcome: Outcome | Store) -> str:
        """Return the plain sentences that say what a move changes for the objects at `paths`."""
        before, after = self.usual, self.deviation
        if self.is_inward(source, target):
            before, after = self.deviation, self.usual
        text = f"For {self.setting}: in {source}, {before}. In {target}, {after}.".replace("`", "")
        names = ", ".join(sorted(paths))
        if isinstance(outcome, Store):
            return (
                f"{text} To keep the behaviour, the move sets {outcome.field} in {names}. Set it also in any "
                "configuration that you apply later."
            )
        return f"{text} This applies to {names}."
