# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about a token that a recovery may need, and that only the recovered cluster can give. No I/O."""

from __future__ import annotations

from .run_inputs import RunInputs

NEW_ROOT_TOKEN = 'see "If you have no token left" in docs/operate/tokens-and-policies.md'


def has_command(inputs: RunInputs) -> bool:
    """Return whether the run can get a new token by itself."""
    return bool(inputs.variables.argv("holdfast_token_command"))


def notes(inputs: RunInputs) -> list[str]:
    """Return the line with which a run announces that it cannot test its token yet."""
    if has_command(inputs):
        return []
    return [
        "note: no token can be tested yet. If the recovered cluster does not accept this run's, the run stops once the "
        "cluster serves, and prints the command that finishes the work after a new login"
    ]


def error(inputs: RunInputs, state: str, command: str, login_error: str) -> str:
    """Return the error of a run that has no token for the recovered cluster, which serves in this `state`."""
    if has_command(inputs):
        cause = login_error or "holdfast_token_command gives a token that this data does not know"
        remedy = (
            f"{cause}. Once it has a login that works with this data, finish with the command below. Only if no login "
            f"or token works, {NEW_ROOT_TOKEN}"
        )
    else:
        remedy = (
            "It does not know this run's token. Log in again, or take a token that this data has. Give it like the old "
            "one, or as BAO_TOKEN, and finish with this command"
        )
    return f"The cluster serves {state}. {remedy}:\n{command}"
