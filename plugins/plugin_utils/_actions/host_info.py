# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The result of raft_host_info for a host that cannot be inspected. No I/O."""

from __future__ import annotations

from ansible_collections.holdfast.raft.plugins.plugin_utils._controller import Values

MAX_ERROR_LENGTH = 200


def without_failure(inspection: Values) -> Values:
    """Return the module's result, with a failure turned into the return value `error`."""
    if not inspection.get("failed"):
        return inspection
    reason = str(
        inspection.get("module_stderr")
        or inspection.get("module_stdout")
        or inspection.get("msg")
        or "no reason was given"
    )
    return {"changed": False, "error": " ".join(reason.split())[:MAX_ERROR_LENGTH]}
