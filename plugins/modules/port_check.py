#!/usr/bin/python

# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

from __future__ import annotations

DOCUMENTATION = r"""
module: port_check
short_description: Internal. Test the connections between a cluster's hosts
description:
  - Internal. This is a step of the playbooks C(build) and C(recover_quorum).
  - Opens TCP connections to other hosts, and sends no data. Where no server runs yet, a listener stands in for at most
    two minutes, also in check mode.
author:
  - The holdfast developers (@holdfast)
extends_documentation_fragment:
  - holdfast.raft._attributes.info_module
options:
  step:
    description: V(listen) starts the listener, V(connect) tries O(targets), and V(end) stops the listener.
    type: str
    choices: [listen, connect, end]
    required: true
  listen:
    description: The listen addresses of this host's server.
    type: list
    elements: str
    required: true
  targets:
    description: The URLs to connect to.
    type: list
    elements: str
    default: []
  blocked:
    description: The IP addresses that could not connect to this host.
    type: list
    elements: str
    default: []
"""

EXAMPLES = r"""
# Only the playbooks call it.
[]
"""

RETURN = r"""
listening:
  description: The addresses in O(listen) that accepted connections when the task began.
  returned: success
  type: list
  elements: str
  sample: ["0.0.0.0:8200"]
failures:
  description: The reason and this host's source address, for each target that cannot be reached.
  returned: success
  type: dict
  sample: {"https://192.0.2.12:8201": {reason: no route to host, source: 192.0.2.11}}
zones:
  description: The firewalld zone of each address in O(blocked), if it can be read.
  returned: success
  type: dict
  sample: {192.0.2.12: public}
"""

from concurrent.futures import ThreadPoolExecutor

from ansible.module_utils.basic import AnsibleModule

from ..module_utils._base.address import endpoint
from ..module_utils._base.errors import RaftError
from ..module_utils._host.network import ports, routes
from ..module_utils._host.network.firewalld import Firewalld


def failure(url: str) -> dict[str, str]:
    """Describe why `url` cannot be reached, or return nothing."""
    host, port = endpoint(url)
    reason = ports.connect(host, port)
    if not reason:
        return {}
    source = "" if reason == ports.UNRESOLVED else routes.source_for(host)
    return {"reason": reason, "source": source}


def zones(module: AnsibleModule, sources: list[str]) -> dict[str, str]:
    """Map IP addresses to their firewalld zones. Without root, they are unknown."""
    if not sources:
        return {}
    firewall = Firewalld(module)
    if not firewall.active:
        return {}
    try:
        return {source: firewall.zone_of(source) for source in sources}
    except RaftError:
        return {}


def main() -> None:
    module = AnsibleModule(
        argument_spec={
            "step": {"type": "str", "choices": ["listen", "connect", "end"], "required": True},
            "listen": {"type": "list", "elements": "str", "required": True},
            "targets": {"type": "list", "elements": "str", "default": []},
            "blocked": {"type": "list", "elements": "str", "default": []},
        },
        supports_check_mode=True,
    )
    step = module.params["step"]
    listen = module.params["listen"]
    targets = module.params["targets"]
    listening = list(filter(ports.is_listening, listen))
    if listen and step == "listen":
        ports.start_listener(listen)
    elif listen and step == "end":
        ports.stop_listener(listen[0])
    with ThreadPoolExecutor(len(targets) or 1) as pool:
        failures = {url: details for url, details in zip(targets, pool.map(failure, targets)) if details}
    module.exit_json(
        changed=False, listening=listening, failures=failures, zones=zones(module, module.params["blocked"])
    )


if __name__ == "__main__":
    main()
