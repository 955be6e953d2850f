#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: adoption_info
short_description: Internal. Describe an unmanaged OpenBao or Vault server as inventory variables
description:
  - Internal. The playbook C(adopt) uses it to write an inventory.
  - It runs on the server's host, usually with C(become). Its result has secrets, so its task needs C(no_log).
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
options:
  service:
    description: The server's systemd unit.
    type: str
    required: true
  url:
    description: The address at which the controller reaches the server's API.
    type: str
    required: true
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
variables:
  description: The variables of the host. They are empty if the server was not understood.
  returned: success
  type: dict
  sample: {holdfast_node_id: node-a, holdfast_node_storage_path: /opt/vault/data}
obstacles:
  description: The reasons why the server cannot be adopted as it is.
  returned: success
  type: list
  elements: str
  sample: []
differences:
  description: The settings that would change although the inventory has these variables.
  returned: if the variables are valid options of M(holdfast.raft.holdfast_node)
  type: list
  elements: dict
  sample: []
options:
  description: The options of M(holdfast.raft.holdfast_node) that the variables stand for.
  returned: if they are valid
  type: dict
  sample: {node_id: node-a, storage_path: /opt/vault/data}
notes:
  description: A line for each file or setting that was left out or moved, and one for keys in the environment.
  returned: success
  type: list
  elements: str
  sample: []
"""

import typing as t

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.errors import RaftError
from ..module_utils._features.adopt import rehearsal, unit
from ..module_utils._features.adopt.drop_ins import DropIns
from ..module_utils._features.adopt.old_server import OldServer
from ..module_utils._features.adopt.variables import variables_of
from ..module_utils._host.configuration import config, unit_file
from ..module_utils._host.facts import text_of
from ..module_utils._host.service import replaced_unit
from ..module_utils._host.service.managers import Systemd, parse_properties


def describe(module: AnsibleModule) -> dict[str, t.Any]:
    """Return the module's result. Raise RaftError if the server is not understood."""
    systemctl = module.get_bin_path("systemctl")
    if not systemctl:
        raise RaftError("this host has no systemd")
    properties = parse_properties(module.run_command([systemctl, "show", "-p", "Id", module.params["service"]])[1])
    name = properties.get("Id", module.params["service"]).rpartition(".service")[0]  # It may be an alias.
    if not unit_file.UNIT_NAME.fullmatch(name):
        raise RaftError("its unit is an instance of a template, or has an unusual name. Give it a plain unit")
    paths = config.InstancePaths(config="", data="", run="", log="", unit=name)
    service = Systemd(module, paths)
    if service.unit and not replaced_unit.is_foreign(service.unit):
        raise RaftError("this collection has written its unit. Use the inventory with which it was built or adopted")
    server = OldServer.read(
        service.unit, text_of(service.unit), DropIns(paths, service.drop_ins).originals(service.unit)
    )
    obstacles = [*server.obstacles(), *server.process_obstacles(service.pid)]
    if unknown := unit.unknown(server.directives):
        obstacles.append(
            f"its unit has {', '.join(unknown)}. Copy each into holdfast_node_unit_settings, or name it in "
            f"holdfast_accept_differences, as in unit.{next(iter(unknown))}"
        )
    word = server.setup.product.word
    variables = {
        "holdfast_release": f"{word} {server.version}",
        "holdfast_node_unit": name,
        # The default directories of both belong to the packages.
        "holdfast_node_prefix": f"/opt/{word}-releases",
        "holdfast_node_config_dir": f"/etc/{word}-managed",
        **variables_of(server.setup, module.params["url"]),
    }
    result = {"variables": variables, "obstacles": obstacles, "notes": server.notes()}
    try:
        options = rehearsal.options_of(variables)
    except RaftError as exc:
        return {**result, "obstacles": [*obstacles, str(exc)]}
    report = rehearsal.inspect(module, options, server.setup.product, server.version)
    explained = [f"unit.{directive}" for directive in unknown]
    return {
        **result,
        "obstacles": list(dict.fromkeys([*obstacles, *report["obstacles"]])),
        "differences": [difference for difference in report["differences"] if difference["name"] not in explained],
        "options": options,
    }


def main() -> None:
    spec = {name: {"type": "str", "required": True} for name in ("service", "url")}
    module = AnsibleModule(argument_spec=spec, supports_check_mode=True)
    try:
        result = describe(module)
    except (RaftError, OSError) as exc:  # With no_log, a failure would show no reason.
        result = {"variables": {}, "obstacles": [str(exc)], "notes": []}
    module.exit_json(changed=False, **result)


if __name__ == "__main__":
    main()
