# SPDX-License-Identifier: Apache-2.0
"""What is declared of a path wherever it lies, below `sys/` or in a mount: operations, parameters, sudo, help."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass
from typing import Generic, TypeVar

from holdfast.logical.response import Operation

H = TypeVar("H")

# Characters that a parameter may have (core/field_limits.py).
MAX_STRING_CHARS = 32_768  # of a text: names, paths and tokens; no key of a storage is longer
MAX_COLLECTION_CHARS = 262_144  # of a list or a map, with everything in it
MAX_PEM_CHARS = 1_048_576  # of keys and certificates, of which one text may hold hundreds
STORAGE_LIMIT = -1  # as many as a value in the storage may have


@dataclass(frozen=True, slots=True)
class Parameter:
    """A field of a request's body. `kind` is Go's name of the type: string, bool, int, uint, []string, map, duration.

    `longest`: how many characters it may have, 0 for what its kind may (TEXT or TOGETHER).
    Policies need the others. `normalize`: what the handler does to each text. `same_as`: the name that this is an alias of.
    `commas`: the handler splits a text into a list.
    """

    name: str
    kind: str = "string"
    help: str = ""
    longest: int = 0
    normalize: Callable[[str], str] = str
    same_as: str = ""
    commas: bool = True


@dataclass(frozen=True, slots=True)
class PathSpec(Generic[H]):
    """One path, with a handler for each operation. In `path`, ":name" stands for one segment and "*name" for the rest.

    `sudo`: the operations that need the sudo capability. `caseless`: parameters of the path without case. `stores`: the body may
    be as long as a value in the storage. `any_fields`: it has no fixed fields, so none is told of as unknown.
    """

    path: str
    handlers: Mapping[Operation, H]
    summary: str
    _: KW_ONLY
    sudo: frozenset[Operation] = frozenset()
    parameters: tuple[Parameter, ...] = ()
    caseless: frozenset[str] = frozenset()
    stores: bool = False
    any_fields: bool = False

    def help(self, below: str = "") -> str:
        """The text of `?help=1`. `below`: the path of its mount."""
        lines = [below + self.path, "", self.summary, ""]
        operations = ", ".join(sorted(operation.value for operation in self.handlers))
        lines.append(f"Operations: {operations or 'none'}")
        if self.sudo:
            lines.append(f"Needs sudo: {', '.join(sorted(operation.value for operation in self.sudo))}")
        if self.parameters:
            lines += ["", "Parameters:"]
            lines += [f"  {item.name} ({item.kind}): {item.help}".rstrip(": ") for item in self.parameters]
        return "\n".join(lines) + "\n"
