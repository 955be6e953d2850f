# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The inspection of the playbook adopt, run with a server's exported variables before an inventory has them."""

from __future__ import annotations

import copy
import platform

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ..._base import masking
from ..._base.errors import RaftError
from ..._base.hcl import redact
from ..._base.products import Product
from ..._base.results import Adoption
from ..._host.node.instance import Instance
from ..._host.node.options import JOIN, SPEC
from .node import AdoptingNode
from .setup import Data

# The variables whose option has another name than the rest of theirs.
OPTIONS = {"holdfast_environment": "service_environment", "holdfast_node_id": "node_id", "holdfast_release": "archive"}


def option_name(variable: str) -> str:
    """Return the option of holdfast_node that an exported variable sets."""
    return OPTIONS.get(variable) or variable.replace("holdfast_node_", "").replace("holdfast_", "")


def options_of(variables: Data) -> Data:
    """Return the options of holdfast_node that the role makes of exported variables. Raise RaftError if it cannot."""
    options: Data = {"state": "planned", "service_manager": "systemd", "audit_log_days": 0}
    for name, value in variables.items():
        options[option_name(name)] = value
    if unknown := {key for stanza in options.get("retry_join", ()) for key in stanza} - set(JOIN):
        raise RaftError(
            f"holdfast_retry_join has no key {', '.join(sorted(unknown))}. Take that stanza out of the inventory, and "
            "name storage.raft.retry_join in holdfast_accept_differences"
        )
    result = ArgumentSpecValidator(masking.for_validation(SPEC)).validate(options)
    if result.error_messages:
        raise RaftError(f"its settings cannot be used: {'; '.join(result.error_messages)}. Correct the inventory")
    return dict(result.validated_parameters)


def inspect(module: AnsibleModule, options: Data, product: Product, version: str) -> Adoption:
    """Return the obstacles and differences that holdfast_node reports for these options. Nothing is changed."""
    release = [product.name, version, platform.machine(), ""]
    inputs = {"version": version, "release": release, "extras": [], "path": "", "tls": False, "ca": False}
    node_module = copy.copy(module)
    node_module.params = {**options, "_given": inputs}
    try:
        return AdoptingNode(Instance(node_module, dry=True)).present(switch=False)["adoption"]
    except (RaftError, OSError) as exc:
        return Adoption(stage="old", obstacles=[redact(str(exc), options["hcl"])], differences=[], outdated=False)
