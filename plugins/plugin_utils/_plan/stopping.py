# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The command that stops a server, for a run that has not inspected its host. It follows from the inventory."""

from __future__ import annotations

import shlex

from ...module_utils._base.products import Product
from .run_inputs import RunInputs


def stop_command(inputs: RunInputs, host: str, product: Product) -> str:
    """Return the command that stops a host's server for good. The cluster's variables fill in for the host's own."""
    is_listed = host in inputs.leavers or host in inputs.groups[inputs.group]
    own_values = inputs.hostvars[host] if is_listed else {}

    def text(variable: str) -> str:
        return str(own_values.get(variable) or inputs.variables.text(variable))

    instance = text("holdfast_node_instance") or "default"
    if inputs.has_systemd or inputs.service:
        default_unit = product.word if instance == "default" else f"{product.word}-{instance}"
        unit = text("holdfast_service") or text("holdfast_node_unit") or default_unit
        return f"systemctl disable --now {shlex.quote(unit)}"
    if not is_listed:  # Its directory is unknown, and that of the run's first host would stop the wrong server.
        return ""
    prefix = text("holdfast_node_prefix") or f"/opt/{product.word}"
    run_dir = text("holdfast_node_run_dir") or f"/run/{product.word}"
    supervisor = f"{prefix}/current/libexec/supervise.py"
    return shlex.join(["python3", "-I", supervisor, "stop", "--run", f"{run_dir}/{instance}"])
