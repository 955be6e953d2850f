# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The ACL policies that each playbook's token needs, for the message about a denied request. No I/O."""

from __future__ import annotations

from ansible_collections.holdfast.raft.plugins.module_utils._errors import TOKEN_USED

# The playbook `policies` writes these, with the prefix holdfast-.
NEEDED = {
    **{playbook: (playbook,) for playbook in ("status", "snapshot", "restore", "seal", "rekey")},
    **dict.fromkeys(("build", "grow", "rolling_restart", "shrink"), ("members",)),
    "upgrade": ("members", "snapshot", "upgrade"),
    "recover_quorum": ("members", "snapshot"),
    "rotate_certificates": ("members", "certificates"),
    "decommission": ("snapshot",),
}


def with_needed_policies(message: str, playbook: str) -> str:
    """Add the policies that `playbook` needs to an error about a denied request. Return any other message as it is."""
    names = [f"holdfast-{name}" for name in NEEDED.get(playbook, ())]
    if TOKEN_USED in message and playbook == "configure":
        return (
            f"{message.rstrip('.')}. holdfast_config needs a valid token with a policy for its paths (see "
            "docs/configure.md)"
        )
    if TOKEN_USED not in message or not names or all(f"policy {name}" in message for name in names):
        return message
    needed = f"the policy {names[0]}" if len(names) == 1 else f"the policies {', '.join(names)}"
    return (
        f"{message.rstrip('.')}. The playbook {playbook} needs a valid token with {needed} (see "
        "docs/tokens-and-policies.md)"
    )
