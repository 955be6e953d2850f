#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: program_check
short_description: Internal. Check that a server's replaced program has the types of its mounts and seal
description:
  - Internal. The playbook C(rolling_restart) uses it for servers that this collection did not install.
  - It runs on the server's host, usually with C(become).
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
  - holdfast.raft._location
options:
  mounts:
    description:
      - The cluster's mounts with their plugins. An empty server of a replaced program must be able to mount each.
      - Without this option, the module only returns RV(replaced).
    type: list
    elements: dict
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
replaced:
  description: Whether a restart would start another executable than the one that runs.
  returned: success
  type: bool
  sample: true
version:
  description: The version of a replaced program, if O(mounts) is not given.
  returned: success
  type: str
  sample: 2.0.1
is_known:
  description: Whether the program is known to be unchanged, or RV(version) has its version.
  returned: success
  type: bool
  sample: true
node_id:
  description: The server's node ID, or an empty string if it is unknown.
  returned: success
  type: str
  sample: n1
has_plugin_directory:
  description: Whether the server's configuration has a C(plugin_directory), or null if it cannot be read.
  returned: success
  type: bool
  sample: false
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.errors import RaftError
from ..module_utils._features.upgrade import unmanaged
from ..module_utils._host import location


def main() -> None:
    spec = {**location.SPEC, "mounts": {"type": "list", "elements": "dict"}}
    module = AnsibleModule(argument_spec=spec, supports_check_mode=True)
    program = ""
    version = ""
    node_id = ""
    is_known = False
    has_plugin_directory = None
    try:
        server = location.locate(module)
        node_id = server.node_id
        if server.settings.items and not server.settings.errors:
            has_plugin_directory = bool(server.settings.value("plugin_directory"))
        program = unmanaged.replacement(server.service.pid, server.program)
        if program and module.params["mounts"] is not None:
            unmanaged.check_types(server, program, module.params["mounts"])
        elif program:
            version = unmanaged.version_of(server, program)
            if not version:
                module.warn(f"The policies and roles were not checked, because {program} does not tell its version")
        is_known = not program or bool(version)
    except PermissionError:
        module.warn("Whether the server's program was replaced was not checked, because that needs root")
    except (RaftError, OSError) as exc:
        module.fail_json(msg=str(exc))
    module.exit_json(
        changed=False,
        replaced=bool(program),
        version=version,
        is_known=is_known,
        node_id=node_id,
        has_plugin_directory=has_plugin_directory,
    )


if __name__ == "__main__":
    main()
