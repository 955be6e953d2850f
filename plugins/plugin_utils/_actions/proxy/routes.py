# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The meaning of holdfast_proxy: the route that each address takes. No I/O."""

from __future__ import annotations

import dataclasses
import typing as t

from ....module_utils._base.address import Endpoint, endpoint
from ....module_utils._base.errors import ProxyError
from ....module_utils._base.symptoms import ADVISED, Rejection, Symptom, subjects
from ....module_utils._host.network.routes import is_loopback
from ....module_utils._http.proxy.connect import ADVICE
from ....module_utils._http.proxy.stream import authority
from ....module_utils._http.proxy.url import Proxy
from ..._plan.inventory.hosts import api_address
from ..._plan.inventory.values import Variables

VARIABLE = "holdfast_proxy"
SSH = "ssh"


@dataclasses.dataclass(frozen=True)
class Route:
    """The way to the server of an inventory host. `proxy` is SSH, a proxy's URL, or "" for a direct connection."""

    host: str
    address: Endpoint
    proxy: str = dataclasses.field(repr=False)

    @classmethod
    def of(cls, host: str, variables: Variables) -> Route:
        """Return a host's route. Raise ProxyError if its holdfast_proxy is invalid."""
        proxy = str(variables.get(VARIABLE) or "").strip()
        connection = str(variables.get("ansible_connection") or SSH).rpartition(".")[2]
        if proxy.lower() in ("", "false"):
            proxy = ""
        elif proxy.lower() != SSH:
            Proxy.parse(proxy, f"{VARIABLE} of {host}")
        elif connection == "local":
            proxy = ""
        elif connection.endswith(SSH) or connection in ("smart", "paramiko"):
            proxy = SSH
        else:
            raise ProxyError(
                f"{VARIABLE} is ssh, but Ansible reaches {host} with the connection {connection}. Set {VARIABLE} to "
                "the URL of an HTTP or SOCKS5 proxy"
            )
        return cls(host, endpoint(api_address(host, variables)), proxy)


def find(routes: t.Sequence[Route], host: str, port: int) -> Route | None:
    """Return the first route to this address, or else to another port of its machine."""
    address = endpoint(authority(host, port))
    exact = [route for route in routes if route.address == address]
    same_machine = [route for route in routes if route.address[0] == address[0]]
    return next(iter(exact or same_machine), None)


def advice_for(symptoms: t.Sequence[Symptom]) -> str:
    """Return the suggestion of holdfast_proxy if a task has reached no server, and they are remote, or ""."""
    if ADVISED in symptoms or subjects(symptoms, "open", "stalled", *t.get_args(Rejection)):
        return ""
    remote = [symptom for symptom in symptoms if not is_loopback(endpoint(symptom.subject)[0])]
    if subjects(remote, "silent", "unreachable"):
        return ADVICE
    if subjects(remote, "closed"):
        return f"The server is stopped, or a firewall rejects the connection. {ADVICE}"
    return ""
