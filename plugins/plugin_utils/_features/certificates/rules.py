# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks of the playbooks renew_certificates and rotate_certificates before any server is contacted."""

from __future__ import annotations

import os

from ..._plan.run_inputs import RunInputs


def check_own_certificates(inputs: RunInputs) -> str:
    """Refuse to rotate certificates that this collection did not issue."""
    if inputs.paths.certificates.own_ca:
        return ""
    return (
        f"The certificates of the cluster {inputs.name} are not made by this collection (holdfast_pki, "
        "holdfast_ca_cert). Nothing was changed. Bring the new ones to the controller, and use the playbook build: the "
        "servers load them without a restart."
    )


def check_ca_to_rotate(inputs: RunInputs) -> str:
    """Refuse a rotation without the CA on this controller.

    The servers are not contacted, as their certificates may have expired.
    """
    if os.path.isfile(inputs.paths.certificates.ca):
        return ""
    return (
        f"{inputs.paths.certificates.ca} is not on this controller, so there is nothing to rotate. Nothing was "
        "changed. Copy the PKI directory of the controller that built the cluster (holdfast_pki_dir), or build it "
        "first, with the playbook holdfast.raft.build."
    )
