# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detection of values that `-e NAME=VALUE` has cut at a space.

The shell removes the quotes, and Ansible splits the rest.
"""

from __future__ import annotations

import json
import re
import shlex
import typing as t

from ..._ansible import run_state
from .unknown import misspelling_errors
from .values import Variables
from .variables import PREFIX, known, variable_errors

ASSIGNMENT = re.compile(r"[A-Za-z_][\w.-]*=")
# These values may consist of NAME=VALUE pairs, which Ansible takes for further variables.
PAIRS = re.compile(r"holdfast_(auto_join|\w*postgresql\w*_url)=\w+=")
MAY_BE_SECRET = re.compile(r"_(token|url|command|seal|environment|config|join|schedule|audit|settings|hcl|api)$")


def refusal_of(variables: Variables, others: t.Iterable[Variables] = ()) -> str:
    """Return the error for a run with a cut value or an invalid variable, or an empty string.

    A name that the templates of `others` use is not misspelt.
    """
    return refusal(cut_value_errors() or [*misspelling_errors(variables, others), *variable_errors(variables)])


def refusal(errors: t.Sequence[str]) -> str:
    """Return one message for these errors of a run's variables, or an empty string if there are none."""
    causes = "; ".join(errors)
    if not causes:
        return ""
    full_stop = "" if causes.endswith("?") else "."
    return f"{causes}{full_stop} Nothing was changed"


def cut_value_errors() -> list[str]:
    """Return an error message for each option `-e` of this run that has cut one of our values."""
    errors = [cut_value_error(option) for option in run_state.extra_options()]
    return list(filter(None, errors))


def cut_value_error(option: str) -> str:
    """Return an error with the right quoting if this argument of `-e` cuts one of our values, or an empty string."""
    if option.startswith(("@", "{", "[")):
        return ""
    for assignment, *stray_words in _assignments(option):
        name = assignment.partition("=")[0]
        if not "".join(stray_words).strip(",;") or name not in known():
            continue
        value = " ".join([run_state.parse_assignments(assignment)[name], *stray_words]).strip()
        lost_part = f'"{" ".join(stray_words)}"'
        if MAY_BE_SECRET.search(name) or "://" in value:
            value = "THE WHOLE VALUE"
            lost_part = "the rest"
        quoted = shlex.quote(json.dumps({name: value}, ensure_ascii=False))
        return f"-e has cut the value of {name} at a space, and dropped {lost_part}: write -e {quoted} instead"
    return ""


def _assignments(option: str) -> t.Iterator[list[str]]:
    """Yield each NAME=VALUE of an option, followed by the words that were meant as part of its value."""
    current: list[str] = []
    for word in filter(None, map(str.strip, run_state.split_words(option))):
        is_further_pair = current and PAIRS.match(current[0]) and not word.startswith((PREFIX, "ansible_"))
        if ASSIGNMENT.match(word) and not is_further_pair:
            if current:
                yield current
            current = [word]
        elif current:
            current.append(word)
    if current:
        yield current
