# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The command line and the variables of a run, for which Ansible promises plugins no interface."""

from __future__ import annotations

import contextlib
import typing as t

from ansible import context
from ansible.parsing import splitter
from ansible.utils.vars import load_extra_vars


def cli_option(name: str) -> t.Any:
    """Return the value of an option of the command line, or None if the program has no such option."""
    return context.CLIARGS.get(name)


def extra_options() -> list[str]:
    """Return the text of each -e."""
    return [str(option) for option in cli_option("extra_vars") or ()]


def extra_variables(loader: t.Any) -> dict[str, t.Any]:
    """Return the variables that all -e together set."""
    return dict(load_extra_vars(loader))


def parse_assignments(text: str) -> dict[str, t.Any]:
    """Return the variables in a text of the form NAME=VALUE, as -e reads it."""
    return dict(splitter.parse_kv(text))


def split_words(text: str) -> list[str]:
    """Split the text of an -e as Ansible does, which keeps quotes and templates whole."""
    return list(splitter.split_args(text))


def raw_variables(hostvars: t.Any, host: str) -> t.Any:
    """Return a host's untemplated variables from Ansible's hostvars, or from a plain dictionary."""
    return hostvars.raw_get(host) if hasattr(hostvars, "raw_get") else hostvars[host]


def variable_manager(play_or_task: t.Any) -> t.Any:
    return play_or_task.get_variable_manager()


@contextlib.contextmanager
def playing_in(loader: t.Any, directory: str) -> t.Iterator[None]:
    """Make Ansible read the variables that a play in `directory` would get."""
    own_directory = loader.get_basedir()
    loader.set_basedir(directory)
    try:
        yield
    finally:
        loader.set_basedir(own_directory)
