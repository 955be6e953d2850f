# SPDX-License-Identifier: Apache-2.0
"""The available types of audit device, keyed by name."""

from __future__ import annotations

from holdfast.audit import file
from holdfast.audit.types import DeviceType

DEVICES: dict[str, DeviceType] = {"file": file.KIND}
