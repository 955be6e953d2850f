# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The list of all playbooks. Each feature declares its own, and _plan/playbook.py explains the fields.

A feature is imported only when a run asks for one of its playbooks or steps.
"""

from __future__ import annotations

import importlib
import types
import typing as t

from ...module_utils._base.errors import RaftError
from .._plan.playbook import Playbook, Step
from .._plan.run_inputs import RunInputs

# The feature of each playbook. Its playbooks.py has the declaration, under the playbook's name in capitals.
FEATURES = {
    "adopt": "adopt",
    "build": "servers",
    "clean": "clean",
    "configure": "configure",
    "decommission": "clean",
    "drill": "drill",
    "export_config": "export_config",
    "grow": "servers",
    "migrate": "migrate",
    "policies": "configure",
    "rebuild": "rebuild",
    "recover_quorum": "recover_quorum",
    "recover_secrets": "recover_secrets",
    "rekey": "rekey",
    "renew_certificates": "certificates",
    "restore": "restore",
    "rolling_restart": "servers",
    "rotate_certificates": "certificates",
    "seal": "seal",
    "shrink": "servers",
    "snapshot": "snapshot",
    "snapshot_schedule": "snapshot",
    "status": "status",
    "unseal": "seal",
    "upgrade": "upgrade",
}
# The features whose shared_steps.py has steps for every playbook. They are searched, and so imported, in this order.
SHARING_FEATURES = ("status", "servers", "restore")


def _import(feature: str, file: str) -> types.ModuleType:
    return importlib.import_module(f".._features.{feature}.{file}", __package__)


def find_playbook(name: str) -> Playbook[RunInputs]:
    """Return a playbook's declaration. Raise RaftError if there is none."""
    if name not in FEATURES:
        raise RaftError(f"The collection has no playbook {name}. Use one of these: {', '.join(FEATURES)}")
    playbook: Playbook[RunInputs] = getattr(_import(FEATURES[name], "playbooks"), name.upper())
    return playbook


def all_playbooks() -> dict[str, Playbook[RunInputs]]:
    """Return all declarations by name. This imports every feature."""
    return {name: find_playbook(name) for name in FEATURES}


def steps_of(playbook: Playbook[RunInputs]) -> t.Iterator[tuple[str, Step[RunInputs]]]:
    """Yield a playbook's own steps with their names, and then the shared ones."""
    yield from playbook.steps.items()
    for feature in SHARING_FEATURES:
        yield from _import(feature, "shared_steps").STEPS.items()


def find_step(playbook: Playbook[RunInputs], name: str) -> Step[RunInputs]:
    """Return a playbook's step. Raise RaftError if it has no such step."""
    for step_name, step in steps_of(playbook):
        if step_name == name:
            return step
    names = ", ".join(dict(steps_of(playbook)))
    raise RaftError(f"The playbook {playbook.name} has no step {name}. Use one of these: {names}")


def variables_of_run(inputs: RunInputs) -> set[str]:
    """Return the names of the variables that a run reads.

    Only these are checked for template errors, because other variables may refer to files that this run was not given.
    """
    names = set(inputs.playbook.all_variables)
    if inputs.rotates_seal_key:
        names |= find_playbook("build").all_variables
    if not inputs.applies_config:  # A secret that it generates must not stop a recovery.
        names.discard("holdfast_config")
    return names
