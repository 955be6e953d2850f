# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The advice that the running playbook adds to an error, chosen by the error's symptoms. No I/O."""

from __future__ import annotations

import typing as t

from ...module_utils._base.symptoms import ADVISED, DENIED, Symptom, subjects
from ...module_utils._base.text import assignment
from . import command_line, expiry
from .inventory.values import RunVariables
from .plan import Plan

UPGRADE_POLICIES = ("members", "snapshot", "upgrade")
CONFIG_POLICY = "holdfast_config needs a valid token with a policy for its paths (see docs/use/configure.md)"


def with_advice(
    error: str, symptoms: t.Sequence[Symptom], plan: Plan, variables: RunVariables, module: str = ""
) -> str:
    """Return the error of a step or a `module`, followed by the advice. A command comes last, and ends its line."""
    if ADVISED in symptoms:
        return error
    for words in subjects(symptoms, "next_playbook"):
        return f"{error}: {command_line.for_this_inventory(words, variables)}"
    sentences = [
        _needed_policies(plan, module) if DENIED in symptoms else "",
        _same_snapshot(variables),
        _override_launch(subjects(symptoms, "override"), plan, variables),
        expiry.renewal(symptoms, plan, variables),
    ]
    if not any(sentences):
        return error
    return ". ".join([error.rstrip("."), *filter(None, sentences)])


def _needed_policies(plan: Plan, module: str) -> str:
    if module == "api_objects":
        return CONFIG_POLICY
    playbook = plan.get("playbook", "")
    policies: t.Sequence[str] = plan.get("policies", ())
    if module == "raft_upgrade":  # Other playbooks also make this check after a change of the version.
        playbook = "upgrade"
        policies = UPGRADE_POLICIES
    if not policies:
        return ""
    names = ", ".join(f"holdfast-{name}" for name in policies)
    needed = f"the policy {names}" if len(policies) == 1 else f"the policies {names}"
    return f"The playbook {playbook} needs a valid token with {needed} (see docs/operate/tokens-and-policies.md)"


def _same_snapshot(variables: RunVariables) -> str:
    """Return how to repeat a restore with the snapshot that it has chosen, because `latest` may change meanwhile."""
    chosen = (variables.value("_hf_fetched") or {}).get("file")
    is_restored = (variables.value("_hf_restored") or {}).get("changed")
    if not chosen or is_restored or chosen == variables.text("holdfast_restore_from"):
        return ""
    return f"To repeat the run with the same snapshot, set {assignment('restore_from', chosen)}"


def _override_launch(checks: t.Sequence[str], plan: Plan, variables: RunVariables) -> str:
    """Return how to override these checks in an AWX job, which has no command line, or ""."""
    names = [name for name in plan.get("overridable", ()) if name in checks]
    template = variables.text("awx_job_template_name")
    if not names or not template:
        return ""
    return f"To override this in AWX, launch '{template}' again, and add the answer holdfast_override={','.join(names)}"
