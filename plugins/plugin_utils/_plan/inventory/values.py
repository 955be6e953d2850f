# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parsers for variable values as people write them in an inventory, with `-e` or in an AWX survey."""

from __future__ import annotations

import collections
import os
import shlex
import typing as t

from ansible.errors import AnsibleFilterError
from ansible.module_utils.parsing.convert_bool import boolean

from ....module_utils._base.lists import UNKNOWN_HOME, without_brackets

Variables = t.Mapping[str, t.Any]


def flag(value: t.Any, default: bool) -> bool:
    """Return a boolean. An empty value, as from `-e name=$UNSET` or a survey, gives the default."""
    if value is None or str(value).strip() == "":
        return default
    return bool(boolean(value))


def argv(value: t.Any) -> list[str]:
    """Return a command as a list of arguments. A string is split as a shell would split it."""
    if isinstance(value, str):
        return shlex.split(value)
    return [str(part) for part in value or []]


def names(value: t.Any) -> list[str]:
    """Return a list of names. A string such as "n4, n5" or "[n4, n5]" is split at commas and spaces."""
    items = without_brackets(value).replace(",", " ").split() if isinstance(value, str) else value or []
    return [str(item).strip() for item in items if str(item).strip()]


def absolute(path: str | None) -> str:
    """Return `path` as an absolute path, starting at ansible-playbook's working directory.

    Modules on the controller run in the playbook's directory instead. Raise AnsibleFilterError if `~` cannot be
    expanded, as for a user without a name in a container.
    """
    expanded = os.path.expanduser(path) if path else ""
    if expanded.startswith("~"):
        raise AnsibleFilterError(
            f"{UNKNOWN_HOME.format(path)}: set holdfast_home to the directory for the cluster's keys and certificates "
            "on the controller"
        )
    return os.path.abspath(expanded) if expanded else ""


class EvaluatedOnce(t.Mapping[str, t.Any]):
    """Variables that keep their first values for one task. Ansible compiles and renders a template at each access."""

    def __init__(self, values: Variables) -> None:
        self._values = values
        self._evaluated: dict[str, t.Any] = {}

    def __getitem__(self, name: str) -> t.Any:
        if name not in self._evaluated:
            self._evaluated[name] = self._values[name]
        return self._evaluated[name]

    def __contains__(self, name: object) -> bool:
        return name in self._values

    def __iter__(self) -> t.Iterator[str]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)


class RunVariables:
    """Typed access to a run's variables. An empty value counts as not set."""

    def __init__(self, values: Variables) -> None:
        self._values = values

    def overridden(self, **values: t.Any) -> RunVariables:
        """Return these variables with some values replaced."""
        return RunVariables(collections.ChainMap(values, t.cast("dict[str, t.Any]", self._values)))

    def has(self, name: str) -> bool:
        """Return whether the variable is defined, even if it is empty."""
        return self._values.get(name) is not None

    def is_false(self, name: str) -> bool:
        """Return whether the variable is set to false, as a boolean or as text."""
        return str(self._values.get(name)).strip().lower() in ("false", "no", "off")

    def has_list(self, name: str) -> bool:
        """Return whether the variable is a list, even an empty one.

        Empty text, as from a lookup that found nothing, is not.
        """
        return isinstance(self._values.get(name), list)

    def value(self, name: str) -> t.Any:
        """Return the raw value, or None if it is not set."""
        return self._values.get(name) or None

    def text(self, name: str, default: str = "") -> str:
        """Return the value as a string. YAML may have read a name as a number."""
        value = self.value(name)
        return default if value is None else str(value)

    def number(self, name: str, default: int) -> int:
        return int(float(self.text(name, str(default))))  # Accept 120.0 too.

    def flag(self, name: str, default: bool = False) -> bool:
        return flag(self._values.get(name), default)

    def path(self, name: str, default: str = "") -> str:
        return absolute(self.text(name, default))

    def argv(self, name: str) -> list[str]:
        return argv(self.value(name))

    def names(self, name: str) -> list[str]:
        return names(self.value(name))
