# SPDX-License-Identifier: Apache-2.0
"""The canonical form of a path, which is used for routing, for policy checks and in the rules of policies."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Paths:
    """The path prefixes that canonicalisation needs, taken from the route table (`Router.paths`).

    - `built_in`: prefixes of the built-in routes, such as "sys/". Other paths belong to mounts and keep their case and
      slashes, because both are significant in the names of secrets.
    - `caseless`: prefixes after which the path is case-insensitive, such as "sys/policy/".
    """

    built_in: tuple[str, ...] = ()
    caseless: tuple[str, ...] = ()

    def canonical(self, path: str, *, final_slash: bool = False) -> str:
        """Return the canonical form of `path`.

        Set `final_slash` to keep a trailing slash. It is significant in a list request and in a rule that ends in "*".
        """
        path = path.lstrip("/")
        if not path.startswith(self.built_in):
            return path
        while "//" in path:
            path = path.replace("//", "/")
        if not final_slash:
            path = path.rstrip("/")
        for prefix in self.caseless:
            if path.startswith(prefix):
                return prefix + path[len(prefix) :].lower()
        return path

    def caseless_from(self, path: str) -> int | None:
        """Return the index of the first case-insensitive segment of a canonical path, or None if there is none."""
        for prefix in self.caseless:
            if path.startswith(prefix):
                return prefix.count("/")
        return None
