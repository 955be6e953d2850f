# SPDX-License-Identifier: Apache-2.0
"""The stored settings of autopilot (reference/api.md: Autopilot)."""

from __future__ import annotations

import json
from dataclasses import asdict
from typing import Any

from holdfast.logical import fields
from holdfast.storage.types import AutopilotConfig, Item

AUTOPILOT_KEY = "core/raft/autopilot/configuration"
DURATIONS = ("last_contact_threshold", "dead_server_last_contact_threshold", "server_stabilization_time")


def autopilot_config(item: Item | None) -> AutopilotConfig:
    """Return the autopilot settings stored at AUTOPILOT_KEY, with defaults for those that are unset.

    As in OpenBao, durations are stored as Go duration strings, and "0s" means unset.
    """
    if item is None:
        return AutopilotConfig()
    stored = json.loads(item.value)
    known: dict[str, Any] = {
        name: seconds for name in DURATIONS if (seconds := fields.parse_duration(stored.get(name)))
    }
    known |= {name: int(stored[name]) for name in ("max_trailing_logs", "min_quorum") if stored.get(name)}
    return AutopilotConfig(cleanup_dead_servers=bool(stored.get("cleanup_dead_servers")), **known)


def autopilot_dict(config: AutopilotConfig) -> dict[str, Any]:
    """Return the autopilot settings in the form that the API shows and the barrier stores."""
    return {
        name: fields.format_duration(value) if name in DURATIONS else value for name, value in asdict(config).items()
    }
