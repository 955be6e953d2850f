# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The first run of the playbook adopt, which writes the inventory of the adopted cluster."""

from __future__ import annotations

import os
import re
import typing as t

from ....module_utils._base import durable
from ....module_utils._base.ephemeral import in_execution_environment
from ....module_utils._base.errors import RaftError
from ....module_utils._base.results import ClusterInfo
from ....module_utils._cluster import audit
from ....module_utils._host.facts import text_of
from ..._plan import command_line, jobs
from ..._plan.inventory.variables import LOCATION_VARIABLES, known
from ..._plan.modules import RunModule, raft_info
from ..._plan.plan import Plan
from ..._plan.result import ModuleResult, PlanResult
from . import adopted
from .adopted import Values

CONNECTION = re.compile(
    r"ansible_(host|port|user|password|connection|timeout|pipelining|remote_tmp|private_key\w*|python_interpreter"
    r"|host_key_checking|shell_\w+|ssh_(?!host_key_\w+_public)\w+|become\w*|sudo\w*)"
)
# The variables of the old inventory that the new one gets.
CARRIED = (
    *(name for name in LOCATION_VARIABLES if name not in ("holdfast_group", "holdfast_service")),
    "holdfast_certificate_days",
    "holdfast_leave_sealed",
    "holdfast_node_become",
    "holdfast_pgp_keys",
    "holdfast_proxy",
    "holdfast_release",
    "holdfast_release_checksum",
    "holdfast_release_key",
    "holdfast_release_mirror",
    "holdfast_snapshot_keep",
    "holdfast_snapshot_schedule",
    "holdfast_token",
    "holdfast_wait_timeout",
)
# These describe the old servers or this run.
OBSOLETE = ("holdfast_data_dir", "holdfast_export_file", "holdfast_group", "holdfast_plan", "holdfast_service")


def write_inventory(plan: Plan, run_module: RunModule, _earlier: PlanResult) -> ModuleResult:
    """Write the inventory and its secrets. Raise RaftError if a server was not understood."""
    servers = {host: plan.registered(host).old_server for host in plan.wanted}
    obstacles = []
    for host, server in servers.items():
        reasons = server.get("obstacles", [f"it was not read: {server.get('msg') or 'run again with -vvv'}"])
        obstacles += [f"{host}: {reason}" for reason in reasons]
    if not all(server.get("variables") for server in servers.values()):
        raise RaftError("\n".join(["No inventory was written, because a server cannot be adopted:", *obstacles]))

    info = raft_info(run_module, probe=False)
    enabled_devices = run_module("audit_devices", devices=[])["present"]
    hosts = {}
    for host, server in servers.items():
        hosts[host] = _host_variables(plan, host, dict(server["variables"]), info)
    _add_api_devices(list(hosts.values()), enabled_devices)

    path = plan.variables.path("holdfast_export_file")
    secrets_path = f"{os.path.splitext(path)[0]}.secrets.yml"
    location = f"inventory_dir ~ {'/' + os.path.basename(secrets_path)!r}"
    if in_execution_environment():  # A job's inventory is a copy in another directory.
        location = repr(secrets_path)
    inventory, secrets = adopted.render(plan.group, hosts, location)
    texts = {secrets_path: secrets, path: inventory} if secrets else {path: inventory}
    changed = _write(texts, plan.check_mode)
    jobs.mark_home(plan, run_module)  # Jobs with the new inventory would refuse an empty home.

    lines = [f"{'would write' if plan.check_mode else 'wrote'} {file}" for file in reversed(texts)]
    lines += [f"WARNING: {obstacle}" for obstacle in obstacles]
    first_host = plan.wanted[0]
    left_out = (set(plan.hostvars[first_host]) & known()) - {*hosts[first_host], *CARRIED, *OBSOLETE}
    if left_out:
        lines.append(f"copy these variables yourself, if you still need them: {', '.join(sorted(left_out))}")
    command = command_line.command("adopt --check --diff", plan.variables.text("playbook_dir"), [path])
    return {"changed": changed, "summary": [*lines, "next:", command]}


def _host_variables(plan: Plan, host: str, server_variables: Values, info: ClusterInfo) -> Values:
    """Combine a host's old variables with those that describe its server."""
    values = plan.hostvars[host]
    variables: Values = {"holdfast_cluster_name": plan.name}
    for name in values:
        if (CONNECTION.fullmatch(name) or name in CARRIED) and values[name] is not None:
            variables[name] = values[name]
    # The host keeps its certificate, and the rotation of its audit log.
    variables.update(holdfast_pki=False, holdfast_node_audit_log_days=0)
    variables.update({name: value for name, value in server_variables.items() if name not in variables})

    member = next((member for member in info["members"] if member["node_id"] == variables["holdfast_node_id"]), None)
    if not member:
        raise RaftError(
            f"No inventory was written, because {host} is not known as the member {variables['holdfast_node_id']}. Run "
            "the playbook status"
        )
    if "cluster_addr" in variables["holdfast_node_settings"]:  # That may be a template, which the server resolves.
        variables["holdfast_node_cluster_addr"] = member["address"]
    if not member["voter"]:
        variables["holdfast_node_non_voter"] = True
        storage_settings = variables.get("holdfast_node_storage_settings", {})
        variables["holdfast_node_storage_settings"] = {"retry_join_as_non_voter": None, **storage_settings}
    return variables


def _add_api_devices(hosts: t.Sequence[Values], enabled_devices: audit.Table) -> None:
    """Add the audit devices that no configuration declares, so that our unit lets the servers write their logs."""
    declared = {f"{device['path']}/" for variables in hosts for device in variables.get("holdfast_audit", ())}
    devices = []
    for path, listing in enabled_devices.items():
        if path not in declared:
            options = {name: value for name, value in listing["options"].items() if name in audit.PUBLIC}
            devices.append({"type": listing["type"], "path": path.strip("/"), "options": options, "declare": False})
    if devices:
        for variables in hosts:
            variables["holdfast_audit"] = [*variables.get("holdfast_audit", ()), *devices]


def _write(texts: t.Mapping[str, str], check_mode: bool) -> bool:
    """Write the files privately, and return whether any is new. Raise RaftError instead of replacing one."""
    new_texts = {path: text for path, text in texts.items() if text_of(path) != text}
    for path in new_texts:
        if os.path.lexists(path):
            raise RaftError(f"{path} exists with other content, and was not replaced. Remove it, or name another file")
        if not os.path.isdir(os.path.dirname(path)):
            raise RaftError(f"The directory of {path} does not exist. Create it, or name another file")
    if not check_mode:
        for path, text in new_texts.items():
            durable.write(path, text.encode())
    return bool(new_texts)
