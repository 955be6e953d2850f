#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: api_action
short_description: Internal. The action plugin of all modules that call the API
version_added: 0.5.0
description:
  - Internal. Every module in the group C(holdfast.raft.raft) runs through this action. A task cannot call it directly.
  - If the variable C(holdfast_api) is a dictionary, it supplies the options that a task leaves out. The module then
    runs on the controller without C(become), unless the task has C(delegate_to).
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
seealso:
  - module: holdfast.raft.raft_info
"""

EXAMPLES = r"""
- name: Call a module with the connection options in a variable
  holdfast.raft.raft_info:
  vars:
    holdfast_api:
      url: ["https://10.0.0.1:8200"]
      ca_cert: /srv/production/ca.pem
      token_file: /srv/production/init.json
"""

RETURN = r"""
msg:
  description: The advice to call one of the other modules.
  returned: always
  type: str
  sample: api_action does nothing by itself
"""
