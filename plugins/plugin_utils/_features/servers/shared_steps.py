# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps of every playbook that starts or restarts servers, or explains their failure."""

from __future__ import annotations

from ..._plan.playbook import Step
from ..._plan.run_inputs import RunInputs
from . import data_key, failure, ports, preview, restarts, rollback, seal_check, version_change

STEPS: dict[str, Step[RunInputs]] = {
    "check_ports": Step(ports.check_ports),
    "check_mounts": Step(restarts.check_mounts),
    "order_returning": Step(data_key.order_returning),
    "check_data_key": Step(data_key.check_data_key),
    "check_seals": Step(seal_check.check_seals),
    "list_mounts": Step(version_change.list_mounts),
    "list_program_mounts": Step(version_change.list_program_mounts),
    "check_differences": Step(version_change.check_differences),
    "check_program_differences": Step(version_change.check_program_differences),
    "report_rollback_snapshot": Step(version_change.report_rollback_snapshot),
    "preview": Step(preview.preview),
    "locate_rolled_back": Step(rollback.locate),
    "find_logs": Step(failure.find_logs),
    "fail": Step(failure.fail),
}
