# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The defaults that holdfast_local_dir gives the servers of a test cluster on the controller. See decision 30."""

from __future__ import annotations

import functools
import hashlib
import os
import sys
import typing as t

from ansible.errors import AnsibleFilterError
from jinja2 import Undefined

from ....module_utils._base.address import endpoint, url
from ....module_utils._http.proxy.stream import authority
from .templates import role_defaults
from .values import EvaluatedOnce, Variables, absolute

VARIABLE = "holdfast_local_dir"
SUBDIRECTORIES = {"prefix": "opt", "config_dir": "etc", "data_dir": "lib", "run_dir": "run", "log_dir": "log"}
# Even ports, below those that Linux gives to outgoing connections. The cluster port is the next one.
API_PORTS = range(12000, 20000, 2)
BASE_PORT = "HOLDFAST_BASE_PORT"  # The inventories of the make targets read this environment variable.
ADDRESSES = ("holdfast_node_api_addr", "holdfast_node_listen_address", "holdfast_node_cluster_listen_address")
WILDCARDS = ("", "0.0.0.0", "::")


def local_defaults(host: str, values: Variables, with_addresses: bool = True) -> dict[str, t.Any]:
    """Return the variables that holdfast_local_dir implies for `host`, except those that `values` sets.

    Without it, there are none. Leaving out the addresses saves the evaluation of those that are set.
    """
    local_dir = values.get(VARIABLE)
    if not _is_set(local_dir):
        return {}
    if not isinstance(local_dir, str) or os.path.realpath(absolute(local_dir)) == "/":
        raise AnsibleFilterError(
            f"{VARIABLE} must be a directory for the test cluster, such as /tmp/cluster, not {local_dir}"
        )
    directory = absolute(local_dir)
    defaults = {
        "holdfast_home": directory,
        **{f"holdfast_node_{name}": f"{directory}/{subdirectory}" for name, subdirectory in SUBDIRECTORIES.items()},
        "holdfast_node_instance": host,
        **(_addresses(directory, host, values) if with_addresses else {}),
        "holdfast_node_python": sys.executable,
        "holdfast_node_service_manager": "process",
        "holdfast_node_become": False,
        "holdfast_node_create_user": False,
    }
    return {name: value for name, value in defaults.items() if not _is_set(values.get(name))}


def _addresses(directory: str, host: str, values: Variables) -> dict[str, str]:
    """Return the variables in ADDRESSES, so that they fit those that the inventory sets."""
    api = values.get("holdfast_node_api_addr")
    cluster = values.get("holdfast_node_cluster_addr")
    listen = values.get("holdfast_node_listen_address")
    if _is_set(api):
        address, port = endpoint(url(api))
    elif _is_set(listen):
        address, port = endpoint(str(listen))
        if address in WILDCARDS:
            address = "127.0.0.1"
    else:
        address, port = loopback_endpoint(directory, host)
    cluster_endpoint = endpoint(url(cluster, port + 1)) if _is_set(cluster) else (address, port + 1)
    return {
        "holdfast_node_api_addr": f"https://{authority(address, port)}",
        "holdfast_node_listen_address": authority(address, port),
        "holdfast_node_cluster_listen_address": authority(*cluster_endpoint),
    }


def loopback_endpoint(directory: str, host: str) -> tuple[str, int]:
    """Return a loopback address and an API port that depend only on the cluster's directory and the host's name.

    There are over 60 billion combinations, so the servers of all clusters on a machine differ without a record of who
    has which.
    """
    digest = hashlib.sha256(os.fsencode(f"{os.path.realpath(directory)}\0{host}")).digest()
    address = f"127.{1 + digest[0] % 254}.{digest[1]}.{1 + digest[2] % 254}"
    return address, API_PORTS[int.from_bytes(digest[3:7], "big") % len(API_PORTS)]


def port_variable(task_variables: Variables) -> str:
    """Return the environment variable that moves a host's ports, or "" if no untemplated variable reads it."""
    templates = [value for value in task_variables.values() if isinstance(value, str)]
    return BASE_PORT if any(BASE_PORT in template for template in templates) else ""


def without_role_defaults(task_variables: Variables) -> dict[str, t.Any]:
    """Return a task's untemplated variables without those that only the defaults of the role holdfast_node define."""
    inventory = task_variables["hostvars"][task_variables["inventory_hostname"]]
    defaults = role_defaults()
    implied = {name for name in defaults if name not in inventory and task_variables.get(name) == defaults[name]}
    return {name: task_variables[name] for name in task_variables if name not in implied}


class WithLocalDefaults(t.Mapping[str, t.Any]):
    """A host's variables, completed with its local defaults. Nothing is templated before the first variable is read."""

    def __init__(self, host: str, values: Variables) -> None:
        self._host = host
        self._values = values

    @functools.cached_property
    def _defaults(self) -> dict[str, t.Any]:
        return local_defaults(self._host, self._values)

    @functools.cached_property
    def _defaults_without_addresses(self) -> dict[str, t.Any]:
        return local_defaults(self._host, self._values, with_addresses=False)

    def __getitem__(self, name: str) -> t.Any:
        if name == "holdfast_home" or name.startswith("holdfast_node_"):
            defaults = self._defaults if name in ADDRESSES else self._defaults_without_addresses
            if name in defaults:
                return defaults[name]
        return self._values[name]

    def __iter__(self) -> t.Iterator[str]:
        return iter(dict.fromkeys([*self._values, *self._defaults]))

    def __len__(self) -> int:
        return len({*self._values, *self._defaults})


class HostsWithLocalDefaults(t.Mapping[str, Variables]):
    """Ansible's hostvars, in which each host that has holdfast_local_dir also has its local defaults."""

    def __init__(self, hostvars: t.Mapping[str, Variables]) -> None:
        self._hostvars = hostvars
        self._completed: dict[str, Variables] = {}

    def __getitem__(self, host: str) -> Variables:
        if host not in self._completed:
            values = self._hostvars[host]
            if isinstance(values, Undefined):
                return values
            values = EvaluatedOnce(values)
            if VARIABLE in values:
                values = WithLocalDefaults(host, values)
            self._completed[host] = values
        return self._completed[host]

    def __iter__(self) -> t.Iterator[str]:
        return iter(self._hostvars)

    def __len__(self) -> int:
        return len(self._hostvars)


def _is_set(value: t.Any) -> bool:
    """Return whether a variable has a value.

    One that cannot be templated counts as set, so that its own error is reported.
    """
    return isinstance(value, Undefined) or value not in ("", None)
