# SPDX-License-Identifier: Apache-2.0
"""The declaration of an API path: its operations, parameters, sudo rules and help.

Built-in routes and mounts both use it.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass, field
from enum import Enum
from typing import Generic, TypeVar

from holdfast.logical.response import Operation

H = TypeVar("H")

# Length limits for parameters, in characters (core/field_limits.py).
MAX_STRING_CHARS = 32_768  # For a string, such as a name, path or token. No storage key is longer.
MAX_COLLECTION_CHARS = 262_144  # For a list or map, including all of its contents.
MAX_PEM_CHARS = 1_048_576  # For keys and certificates. One string may hold hundreds of them.
MAX_JWT_CHARS = 262_144  # For a signed token, which may list thousands of groups.
STORAGE_LIMIT = -1  # A sentinel that stands for the storage's maximum value size.


@dataclass(frozen=True, slots=True)
class Parameter:
    """A field of a request body.

    - `kind`: Go's name for its type: string, bool, int, uint, []string, map or duration.
    - `longest`: its maximum characters, or 0 for the default (MAX_STRING_CHARS or MAX_COLLECTION_CHARS).

    The remaining attributes let policy checks read a value the way the handler does:

    - `normalize`: the function that the handler applies to each string.
    - `same_as`: the parameter that this one is an alias of.
    - `commas`: whether the handler splits a string into a list at commas.
    """

    name: str
    kind: str = "string"
    help: str = ""
    longest: int = 0
    normalize: Callable[[str], str] = str
    same_as: str = ""
    commas: bool = True


class Grants(Enum):
    """The extent to which a write to a path lets its sender get further policies (core/policy/gains.py)."""

    NEVER = "never"
    POSSIBLY = "possibly"  # It depends on the sender's other permissions, or on stored data.
    WITH_SUDO = "with sudo"
    ALWAYS = "always"


@dataclass(frozen=True, slots=True)
class PathSpec(Generic[H]):
    """An API path with a handler for each operation.

    In `path`, ":name" matches one segment and "*name" matches the rest.

    - `sudo`: the operations that require the sudo capability.
    - `caseless`: the path parameters that are case-insensitive.
    - `stores`: whether the body may be as large as a storage value.
    - `any_fields`: whether the body may have arbitrary fields. Otherwise the handlers get only the `parameters`.
    - `grants`: whether a write lets its sender get further policies.

    The remaining attributes say how undeclared fields are treated (logical/ignored.py):

    - `defines_access`: whether a write defines a role or a similar object, so that an unknown restriction is refused.
    - `read_only`: the fields that only a read returns. Clients write them back, which needs no warning.
    - `limits_advice`: where to set a restriction that this path has no field for.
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
    grants: Grants = Grants.NEVER
    defines_access: bool = False
    read_only: tuple[str, ...] = ()
    limits_advice: str = ""
    parameter_names: frozenset[str] = field(init=False, repr=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "parameter_names", frozenset(item.name for item in self.parameters))

    def help(self, below: str = "") -> str:
        """Return the help text for `?help=1`. `below` is the path of the mount."""
        lines = [below + self.path, "", self.summary, ""]
        operations = ", ".join(sorted(operation.value for operation in self.handlers))
        lines.append(f"Operations: {operations or 'none'}")
        if self.sudo:
            lines.append(f"Needs sudo: {', '.join(sorted(operation.value for operation in self.sudo))}")
        if self.parameters:
            lines += ["", "Parameters:"]
            lines += [f"  {item.name} ({item.kind}): {item.help}".rstrip(": ") for item in self.parameters]
        return "\n".join(lines) + "\n"
