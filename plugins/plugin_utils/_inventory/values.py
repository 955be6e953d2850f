# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Variables as people write them: in an inventory, with C(-e), in a survey of AWX."""

from __future__ import annotations

import os
import shlex
import typing as t

from ansible.errors import AnsibleFilterError
from ansible.module_utils.parsing.convert_bool import boolean

from ansible_collections.holdfast.raft.plugins.module_utils._lists import HOMELESS

Variables = t.Mapping[str, t.Any]


def flag(value: t.Any, default: bool) -> bool:
    """A switch. An empty one, as C(-e name=$UNSET) and a survey give it, was not given."""
    return default if value is None or str(value).strip() == "" else boolean(value)


def argv(value: t.Any) -> list[str]:
    """A command as a list; a text, as C(-e) and AWX give one, is split as a shell does."""
    return shlex.split(value) if isinstance(value, str) else [str(part) for part in value or []]


def names(value: t.Any) -> list[str]:
    """A list, or what a survey makes of one (C("n4, n5") or C("")), as a list."""
    items = value.replace(",", " ").split() if isinstance(value, str) else value or []
    return [str(item).strip() for item in items if str(item).strip()]


def absolute(path: str | None) -> str:
    """C(path) as seen from the directory where ansible-playbook was called: modules on the controller run in the playbook's. Raises
    AnsibleFilterError for a home that is not known, as that of an account without a name in a container."""
    found = os.path.expanduser(path) if path else ""
    if found.startswith("~"):
        raise AnsibleFilterError(f"{HOMELESS.format(path)}: set holdfast_home to the directory where the controller keeps its things")
    return os.path.abspath(found) if found else ""


class RunVariables:
    """The variables that a run was given. An empty one was not given."""

    def __init__(self, values: Variables) -> None:
        self._values = values

    def has(self, name: str) -> bool:
        """Whether it was given, be it empty."""
        return self._values.get(name) is not None

    def value(self, name: str) -> t.Any:
        """As it is; None when it was not given."""
        return self._values.get(name) or None

    def text(self, name: str, default: str = "") -> str:
        """A name may be a number, in the inventory or where it is confirmed."""
        found = self.value(name)
        return default if found is None else str(found)

    def number(self, name: str, default: int) -> int:
        return int(float(self.text(name, str(default))))  # 120.0 passes for a number

    def flag(self, name: str, default: bool = False) -> bool:
        return flag(self._values.get(name), default)

    def path(self, name: str, default: str = "") -> str:
        return absolute(self.text(name, default))

    def argv(self, name: str) -> list[str]:
        return argv(self.value(name))

    def names(self, name: str) -> list[str]:
        return names(self.value(name))
