# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The next step for a playbook that has failed on an expired certificate."""

from __future__ import annotations

import os
import typing as t

from ...module_utils._base.symptoms import Symptom, subjects
from .command_line import for_this_inventory
from .inventory.values import RunVariables
from .plan import Plan

SERVER_CAUSE = "Unless this controller's clock is wrong, the server's certificate or its CA has expired"
CLIENT_CAUSE = "The server rejects this controller's client certificate. That or the server's CA for it may be old"
KINDS = ("expired", "client_expired", "client_unknown")


def renewal(symptoms: t.Sequence[Symptom], plan: Plan, variables: RunVariables) -> str:
    """Return the remedy if an expired certificate may have caused a failure, unless it is another service's, or ""."""
    if "has_own_ca" not in plan:
        return ""
    of_cluster = [symptom for symptom in symptoms if symptom.subject in plan["api"]["url"]]
    if subjects(of_cluster, "expired"):
        return f"{SERVER_CAUSE}. {_server_remedy(plan, variables)}"
    if subjects(of_cluster, *KINDS):
        return f"{CLIENT_CAUSE}. For the remedy, run: {for_this_inventory('status', variables)}"
    return ""


def _server_remedy(plan: Plan, variables: RunVariables) -> str:
    if plan["service"] or plan["own_certificates"]:
        return (
            "Replace the certificate file on each host, and reload its server. Put a new CA into holdfast_ca_cert. "
            "Then repeat this run"
        )
    if not plan["has_own_ca"]:
        return (
            "Put valid files into holdfast_tls_cert and holdfast_ca_cert, and install them before you repeat this run. "
            "Leave any new host out with --limit: "
            f"{for_this_inventory('build -e holdfast_restart=false', variables)}"
        )
    command = for_this_inventory("renew_certificates", variables)
    if not os.path.exists(os.path.join(plan["certificate_dir"], "ca.key")):
        return f"Renew it on the controller that has the CA's key, and copy its ca.pem to {plan['ca']}: {command}"
    return f"Renew it before you repeat this run: {command}"
