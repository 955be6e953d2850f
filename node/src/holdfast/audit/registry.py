# SPDX-License-Identifier: Apache-2.0
"""The kinds of audit device that this server has, by their type."""

from __future__ import annotations

from holdfast.audit import file
from holdfast.audit.types import DeviceType

DEVICES: dict[str, DeviceType] = {"file": file.KIND}
