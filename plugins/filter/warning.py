# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The filter with which a playbook's own task gives a warning."""

from __future__ import annotations

import typing as t

from ..plugin_utils._ansible.result_channel import warning_line

DOCUMENTATION = r"""
name: warning
short_description: Internal. Make the line of a warning
version_added: 0.11.0
author:
  - The holdfast developers (@holdfast)
description:
  - Returns the line that a playbook prints for a warning, and adds the warning to the run's result file.
options:
  _input:
    description: Private. The text of the warning.
    type: str
    required: true
"""

EXAMPLES = r"""
- name: Warn that no snapshot was stored
  ansible.builtin.debug:
    msg: "{{ 'no snapshot was stored' | holdfast.raft.warning }}"
"""

RETURN = r"""
_value:
  description: Private. The line to print.
  type: str
"""


class FilterModule:
    """The class under the name that Ansible looks for."""

    def filters(self) -> dict[str, t.Callable[[str], str]]:
        return {"warning": warning_line}
