#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: api_action
short_description: Internal. The action plugin of all modules that call the API
description:
  - Internal. Every module in the group C(holdfast.raft.raft) runs through this action. A task cannot call it directly.
  - If the variable C(holdfast_api) is a dictionary, it supplies the options that a task leaves out. The module then
    runs on the controller without C(become), unless the task has C(delegate_to).
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
msg:
  description: The advice to call one of the other modules.
  returned: always
  type: str
  sample: api_action does nothing by itself
"""
