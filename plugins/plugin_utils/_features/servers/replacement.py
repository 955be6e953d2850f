# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The error for an inventory that replaces all hosts of a cluster at once."""

from __future__ import annotations

import contextlib
import typing as t

from ....module_utils._base.errors import RaftError
from ....module_utils._base.symptoms import Symptom
from ..._plan import command_line
from ..._plan.modules import RunModule
from ..._plan.run_inputs import RunInputs
from ..status import leaders


def error(inputs: RunInputs, old_hosts: t.Iterable[str]) -> RaftError:
    """Return the error for a cluster that runs only on hosts that leave."""
    return RaftError(
        f"The cluster runs on {', '.join(old_hosts)}, and no host that stays responds as a member. Nothing was "
        f"changed. {_advice(inputs)}"
    )


def _advice(inputs: RunInputs) -> str:
    return (
        f"To replace all hosts, grow first, then retire the old ones. List both old and new hosts in the group "
        f"{inputs.group}, and run: {command_line.for_this_inventory('grow', inputs.variables)}"
    )


@contextlib.contextmanager
def explained(inputs: RunInputs, run_module: RunModule, symptom: Symptom | None = None) -> t.Iterator[None]:
    """Explain an error if hosts leave and none of the others has a cluster. With `symptom`, the error needs that."""
    try:
        yield
    except RaftError as exc:
        if not inputs.leavers or (symptom and symptom not in exc.symptoms):
            raise
        nodes = leaders.read_nodes(inputs, run_module, [*inputs.wanted, *inputs.leavers])
        initialized_hosts = [host for host, node in nodes.items() if node.initialized]
        if set(initialized_hosts) & set(inputs.wanted):
            raise
        if any(node.is_leader for node in nodes.values()):
            raise error(inputs, initialized_hosts) from None
        # A retired host may have lost the variable with its address.
        raise RaftError(f"{str(exc).rstrip('.')}. {_advice(inputs)}", *exc.symptoms) from None
