# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The paths that another tool manages, and that the search for drift leaves out. This module does no I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ..._base.errors import RaftError
from .entries import api_path


@dataclasses.dataclass(frozen=True)
class Ignored:
    """The starts of the ignored paths. `namespace` is the prefix of the paths that `has` is asked about."""

    starts: tuple[str, ...] = ()
    namespace: str = ""

    @classmethod
    def parse(cls, raw_paths: t.Iterable[t.Any]) -> Ignored:
        """Read paths, each of which may end in `*`. Raise RaftError for an invalid one."""
        starts = []
        for path in map(api_path, raw_paths):
            start = path[:-1] if path.endswith("*") else f"{path}/"
            if not start or "*" in start or "+" in start.split("/"):
                raise RaftError(f"{path} cannot be left out of the drift report: only the end of a path can be *")
            starts.append(start)
        return cls(tuple(starts))

    def within(self, namespace: str) -> Ignored:
        """Return the same paths for questions about a namespace, whose name ends with a slash."""
        return dataclasses.replace(self, namespace=namespace)

    def has(self, path: str) -> bool:
        """Return whether an object, or everything in a folder, is ignored."""
        return f"{(self.namespace + path).rstrip('/')}/".startswith(self.starts)
