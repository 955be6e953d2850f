#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: audit_devices
short_description: Enable audit devices through the API
version_added: 0.2.0
description:
  - Enables audit devices through the API, as Vault requires. OpenBao and holdfast declare audit devices in their
    configuration, and reject these requests unless the configuration allows them.
  - Devices that are already enabled, and devices that are not listed, are left unchanged.
  - Needs a token that may read and update C(sys/audit) with the capability C(sudo).
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes
  - holdfast.raft._connection
  - holdfast.raft._connection.many
options:
  devices:
    description: The devices to enable.
    type: list
    elements: dict
    required: true
    suboptions:
      type:
        description: The type of the device, such as V(file), V(syslog) or V(socket).
        type: str
        required: true
      path:
        description: The device's path in the API. Defaults to its type.
        type: str
      description:
        description: A description of the device.
        type: str
      options:
        description: The device's options, such as C(file_path). Values that may be secrets are never shown.
        type: dict
      declare:
        description: Has no effect here. It is accepted so that C(holdfast_audit) can be passed as it is.
        type: bool
        default: true
        version_added: 0.4.0
seealso:
  - module: holdfast.raft.holdfast_node
"""

EXAMPLES = r"""
- name: Keep a log of all requests
  holdfast.raft.audit_devices:
    url: [https://10.0.0.1:8200, https://10.0.0.2:8200, https://10.0.0.3:8200]
    ca_cert: /etc/pki/holdfast/ca.pem
    token_file: ~/.holdfast/init.json
    devices:
      - type: file
        options: {file_path: /var/log/vault-audit/requests.log}
  run_once: true
  delegate_to: localhost
"""

RETURN = r"""
enabled:
  description: The paths of the devices that this task enabled.
  returned: success
  type: list
  elements: str
  sample: [file/]
present:
  description: The devices that were enabled before, by path. A hash stands for each option that may be a secret.
  returned: if the cluster was asked
  type: dict
  sample: {file/: {type: file, description: "", local: false, options: {file_path: /var/log/vault/audit.log}}}
  version_added: 0.5.0
"""

from urllib.parse import quote

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base import progress
from ..module_utils._base.errors import ApiError, RaftError
from ..module_utils._base.hcl import redact_values
from ..module_utils._base.quiet_module import QuietModule
from ..module_utils._cluster import capabilities, module_base
from ..module_utils._cluster.audit import SPEC, Device, check_unchanged, devices_in, masked
from ..module_utils._http.client import Client


def enable(leader: Client, device: Device) -> None:
    """Enable a device. Raise RaftError, without the secrets that the server may quote."""
    try:
        leader.put(f"sys/audit/{quote(device.path)}", device.request())
    except ApiError as exc:
        message = redact_values(str(exc), device.private_values)
        errors = [redact_values(error, device.private_values) for error in exc.errors]
        raise type(exc)(message, exc.status, exc.url, errors) from exc


def run(module: AnsibleModule) -> dict[str, object]:
    wanted = devices_in(module.params["devices"])
    leader = module_base.cluster_of(module).leader()
    present = leader.get("sys/audit").data
    check_unchanged(wanted, present)
    todo = [device for device in wanted if f"{device.path}/" not in present]
    if module.check_mode:
        capabilities.check(leader, {f"sys/audit/{device.path}": capabilities.UPDATE for device in todo})
    enabled: list[str] = []
    for device in todo:
        if not module.check_mode:
            try:
                enable(leader, device)
                progress.record(f"enabled {device.path}/")
            except RaftError as exc:
                exc.details.update(enabled=enabled)
                raise
        enabled.append(f"{device.path}/")
    return {"changed": bool(enabled), "enabled": enabled, "present": masked(present)}


def main() -> None:
    options: module_base.Spec = {
        "devices": {"type": "list", "elements": "dict", "required": True, "options": SPEC},
    }
    module = module_base.api_module(options, QuietModule)
    module_base.run(module, run, assumed={"enabled": []})


if __name__ == "__main__":
    main()
