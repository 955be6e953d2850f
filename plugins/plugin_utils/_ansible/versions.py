# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Operations that differ between the versions of ansible-core."""

from __future__ import annotations

import typing as t

from ansible import errors
from ansible.release import __version__
from ansible.utils.display import Display

CORE = tuple(int(number) for number in __version__.split(".")[:2])


def warn_unwrapped(text: str) -> None:
    """Show a warning without adding line breaks, so that a command in it can be copied."""
    if CORE < (2, 19):
        Display().warning(text, formatted=True)
    else:
        Display().warning(text)


def cache_vars_file(loader: t.Any, path: str) -> None:
    """Keep a file of `vars_files` in the loader's cache. Ansible would parse it again for every play, task and host."""
    if CORE < (2, 19):
        loader.load_from_file(path, unsafe=True)
    else:
        loader.load_from_file(path, unsafe=True, trusted_as_template=True)


def skipped_result(reason: str) -> dict[str, object]:
    """Return the result of an action that has done nothing. From 2.23 on, only Ansible may mark a task as skipped."""
    if CORE < (2, 23):
        return {"skipped": True, "msg": reason}
    return {"msg": reason}


class OptionValues(t.Mapping[str, t.Any]):
    """A task's variables, each with the value that an option `{{ NAME }}` would get. One that is `omit` is missing."""

    def __init__(self, task_vars: t.Mapping[str, t.Any], templar: t.Any) -> None:
        self._task_vars = task_vars
        self._templar = templar

    def __getitem__(self, name: str) -> t.Any:
        written = self._task_vars[name]
        if CORE < (2, 19):
            # Only a template decrypts the values inside a list or a dictionary.
            value = self._templar.template(f"{{{{ {name} }}}}")
            return _without_omitted({name: value}, self._task_vars["omit"])[name]
        try:
            return self._templar.template(written)
        except errors.AnsibleValueOmittedError:
            raise KeyError(name) from None

    def __iter__(self) -> t.Iterator[str]:
        return iter(self._task_vars)

    def __len__(self) -> int:
        return len(self._task_vars)


def _without_omitted(value: t.Any, placeholder: str) -> t.Any:
    """Remove the keys whose value is `omit`, which is a string before ansible-core 2.19."""
    if isinstance(value, dict):
        return {key: _without_omitted(part, placeholder) for key, part in value.items() if part != placeholder}
    if isinstance(value, list):
        return [_without_omitted(part, placeholder) for part in value]
    return value
