# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The variables that the inventory of an adopted cluster takes from the old one, as they are written there. No I/O."""

from __future__ import annotations

import re
import typing as t

from ansible import constants

from ....module_utils._host.configuration.diff import has_secret
from ..._ansible.written_values import Encrypted, Template, Withheld
from ..._plan.inventory.references import scalars_in, templates_in, used_by, used_names
from ..._plan.inventory.values import Variables
from ..._plan.inventory.variables import LOCATION_VARIABLES, known
from .adopted import Values, is_private

CONNECTION = re.compile(
    r"ansible_(host|port|user|password|connection|timeout|pipelining|remote_tmp|private_key\w*|python_interpreter"
    r"|host_key_checking|shell_\w+|ssh_(?!host_key_\w+_public)\w+|become\w*|sudo\w*)"
)
CARRIED = (
    *(name for name in LOCATION_VARIABLES if name not in ("holdfast_group", "holdfast_service")),
    "holdfast_certificate_days",
    "holdfast_leave_sealed",
    "holdfast_node_become",
    "holdfast_pgp_keys",
    "holdfast_proxy",
    "holdfast_release",
    "holdfast_release_checksum",
    "holdfast_release_key",
    "holdfast_release_mirror",
    "holdfast_snapshot_keep",
    "holdfast_snapshot_schedule",
    "holdfast_token",
    "holdfast_wait_timeout",
)
# These describe the old servers or this run.
OBSOLETE = ("holdfast_data_dir", "holdfast_export_file", "holdfast_group", "holdfast_plan", "holdfast_service")
API_ADDRESS = "holdfast_node_api_addr"
# A template that only says where a secret is. Any other may contain one, for example as a default.
REFERENCE = re.compile(r"""\{\{\s*(\w[\w.\[\]"']*|lookup\((?!.*default)[^()]*\))(\s*\|\s*\w+)*\s*\}\}\s*""")


def split(written: Variables) -> tuple[Values, set[str]]:
    """Return the variables that can be copied, and the names of those that the user must copy instead."""
    copied = {}
    withheld = set()
    for name, value in written.items():
        # A plain address comes back from the server's host in its full form.
        is_wanted = CONNECTION.fullmatch(name) or name in CARRIED or (name == API_ADDRESS and not _is_plain(value))
        if not is_wanted or value is None:
            continue
        if _can_be_copied(name, value):
            copied[name] = value
        else:
            withheld.add(name)
    return copied, withheld


def _is_plain(value: t.Any) -> bool:
    return not any(isinstance(scalar, (Template, Encrypted, Withheld)) for scalar in scalars_in(value))


def _can_be_copied(name: str, value: t.Any) -> bool:
    """Return whether a value has a place. Expressions work only in the inventory, and secrets must stay out of it."""
    if _is_plain(value):
        return True
    if isinstance(value, Withheld) or used_by(value) & set(OBSOLETE):
        return False
    if is_private(name, value) or has_secret(templates_in(value)):
        return all(_hides_its_secret(scalar) for scalar in scalars_in(value))
    return True


def _hides_its_secret(scalar: t.Any) -> bool:
    if isinstance(scalar, Template):
        return bool(REFERENCE.fullmatch(scalar.text)) and not has_secret(scalar.text)
    return isinstance(scalar, Encrypted)


def missing_names(written: Variables, new_variables: Variables) -> set[str]:
    """Return the variables of the old inventory that the new one lacks, and that a playbook or a template may need."""
    copied, withheld = split(written)
    needed = {*withheld, *(known() - set(CARRIED)), *used_names(written, [*copied, *withheld])}
    provided = {*(set(new_variables) - withheld), *OBSOLETE, *constants.INTERNAL_STATIC_VARS}
    return (needed & set(written)) - provided
