# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The ACL policies that each playbook's token needs, for the message about a denied request. No I/O."""

from __future__ import annotations

import typing as t

from ...module_utils._base.errors import TOKEN_USED

UPGRADE_POLICIES = ("members", "snapshot", "upgrade")


def with_needed_policies(message: str, playbook: str, policies: t.Iterable[str]) -> str:
    """Add the policies that `playbook` needs to an error about a denied request. Return any other message as it is."""
    names = [f"holdfast-{name}" for name in policies]
    if TOKEN_USED not in message or all(f"policy {name}" in message for name in names):
        return message
    needed = f"the policy {names[0]}" if len(names) == 1 else f"the policies {', '.join(names)}"
    advice = f"The playbook {playbook} needs a valid token with {needed} (see docs/operate/tokens-and-policies.md)"
    return f"{message.rstrip('.')}. {advice}"


def with_config_policy(message: str) -> str:
    """Add what holdfast_config needs to an error about a denied request. Return any other message as it is."""
    if TOKEN_USED not in message:
        return message
    advice = "holdfast_config needs a valid token with a policy for its paths (see docs/use/configure.md)"
    return f"{message.rstrip('.')}. {advice}"
