# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Documentation of the options that control waiting."""

from __future__ import annotations


class ModuleDocFragment:
    """Documentation of the options that `waiting()` in module_utils/_cluster/module_base.py defines."""

    DOCUMENTATION = r"""
options:
  wait:
    description: Whether to wait until the requested state is reached.
    type: bool
    default: true
  wait_timeout:
    description: The maximum total time that the task spends waiting, in seconds.
    type: int
    default: 60
"""
