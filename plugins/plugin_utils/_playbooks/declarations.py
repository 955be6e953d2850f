# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The list of all playbooks. Each feature declares its own, and _plan/playbook.py explains the fields."""

from __future__ import annotations

from ...module_utils._base.errors import RaftError
from .._features.adopt.playbooks import ADOPT
from .._features.certificates.playbooks import RENEW_CERTIFICATES, ROTATE_CERTIFICATES
from .._features.clean.playbooks import CLEAN, DECOMMISSION
from .._features.configure.playbooks import CONFIGURE, POLICIES
from .._features.drill.playbooks import DRILL
from .._features.export_config.playbooks import EXPORT_CONFIG
from .._features.migrate.playbooks import MIGRATE
from .._features.rebuild.playbooks import REBUILD
from .._features.recover_quorum.playbooks import RECOVER_QUORUM
from .._features.recover_secrets.playbooks import RECOVER_SECRETS
from .._features.rekey.playbooks import REKEY
from .._features.restore.playbooks import RESTORE
from .._features.seal.playbooks import SEAL, UNSEAL
from .._features.servers.playbooks import (
    BUILD,
    GROW,
    ROLLING_RESTART,
    SHRINK,
)
from .._features.snapshot.playbooks import SNAPSHOT, SNAPSHOT_SCHEDULE
from .._features.status.playbooks import STATUS
from .._features.upgrade.playbooks import UPGRADE
from .._plan.playbook import Playbook
from .._plan.run_inputs import RunInputs

DECLARATIONS = (
    ADOPT,
    BUILD,
    CLEAN,
    CONFIGURE,
    DECOMMISSION,
    DRILL,
    EXPORT_CONFIG,
    GROW,
    MIGRATE,
    POLICIES,
    REBUILD,
    RECOVER_QUORUM,
    RECOVER_SECRETS,
    REKEY,
    RENEW_CERTIFICATES,
    RESTORE,
    ROLLING_RESTART,
    ROTATE_CERTIFICATES,
    SEAL,
    SHRINK,
    SNAPSHOT,
    SNAPSHOT_SCHEDULE,
    STATUS,
    UNSEAL,
    UPGRADE,
)
PLAYBOOKS = {playbook.name: playbook for playbook in DECLARATIONS}


def find_playbook(name: str) -> Playbook[RunInputs]:
    """Return a playbook's declaration. Raise RaftError if there is none."""
    if name not in PLAYBOOKS:
        raise RaftError(f"The collection has no playbook {name}. Use one of these: {', '.join(sorted(PLAYBOOKS))}")
    return PLAYBOOKS[name]


def variables_of_run(inputs: RunInputs) -> set[str]:
    """Return the names of the variables that a run reads.

    Only these are checked for template errors, because other variables may refer to files that this run was not given.
    """
    names = set(inputs.playbook.all_variables)
    if inputs.rotates_seal_key:
        names |= BUILD.all_variables
    if not inputs.applies_config:  # A secret that it generates must not stop a recovery.
        names.discard("holdfast_config")
    return names
