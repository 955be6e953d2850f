# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The first run of the playbook adopt, which writes the inventory of the adopted cluster."""

from __future__ import annotations

import json
import os
import typing as t

from ....module_utils._base import durable, versions
from ....module_utils._base.ephemeral import in_execution_environment
from ....module_utils._base.errors import NothingChanged, RaftError
from ....module_utils._base.next_steps import NextStep
from ....module_utils._base.results import Adoption
from ....module_utils._cluster import audit
from ....module_utils._features.status.state import ClusterState
from ....module_utils._host.facts import text_of
from ....module_utils._host.installation.release import Release
from ..._actions.release import download
from ..._actions.release.package import Package
from ..._actions.release.publishers import Version
from ..._ansible.result_channel import warning_line
from ..._plan import command_line, jobs
from ..._plan.inventory.references import used_names
from ..._plan.inventory.values import Variables
from ..._plan.modules import RunModule, raft_info
from ..._plan.plan import ModuleResult, Plan
from ..._plan.repeated import REPEATED
from ..._plan.run_inputs import RunInputs
from ..servers.role import node_options
from . import adopted, carried, steps
from .adopted import Values


def write_inventory(inputs: RunInputs, run_module: RunModule, _plan: Plan) -> ModuleResult:
    """Write the inventory and its secrets. Raise RaftError if a server was not understood."""
    servers = {host: inputs.registered(host).old_server for host in inputs.wanted}
    obstacles = []
    for host, server in servers.items():
        reasons = server.get("obstacles", [f"it was not read: {server.get('msg') or 'run again with -vvv'}"])
        obstacles += [f"{host}: {reason}" for reason in reasons]
    if not all(server.get("variables") for server in servers.values()):
        raise RaftError("\n".join(["No inventory was written, because a server cannot be adopted:", *obstacles]))

    info = raft_info(run_module)
    enabled_devices = run_module("audit_devices", devices=[])["present"]
    written = {host: inputs.as_written(host) for host in servers}
    hosts = {}
    for host, server in servers.items():
        server_variables = _server_variables(host, _plain(server["variables"]), info)
        hosts[_plain(host)] = _host_variables(inputs, host, written[host], server_variables)
    _add_api_devices(list(hosts.values()), _plain(enabled_devices))

    for host, server in servers.items():
        obstacles += [f"{host}: {error}" for error in setting_errors(server, hosts[host])]
    obstacles += _cluster_errors(inputs, run_module, info, hosts)

    path = inputs.variables.path("holdfast_export_file")
    secrets_path = f"{os.path.splitext(path)[0]}.secrets.yml"
    location = f"inventory_dir ~ {'/' + os.path.basename(secrets_path)!r}"
    if in_execution_environment():  # A job's inventory is a copy in another directory.
        location = repr(secrets_path)
    inventory, secrets = adopted.render(_plain(inputs.group), hosts, location)
    texts = {secrets_path: secrets, path: inventory} if secrets else {path: inventory}
    changed = _write(texts, inputs.check_mode)
    jobs.mark_home(inputs, run_module)  # Jobs with the new inventory would refuse an empty home.

    lines = [f"{'would write' if inputs.check_mode else 'wrote'} {file}" for file in reversed(texts)]
    if secrets:
        lines.append(f"note: {os.path.basename(secrets_path)} is not encrypted. You can encrypt it with ansible-vault")
    lines += map(warning_line, obstacles)
    lines += [warning_line(f"{host}: {note}") for host, server in servers.items() for note in server.get("notes", ())]
    if any(_changes_directory(written[host], hosts[host], path) for host in hosts):
        lines.append(warning_line("its templates use inventory_dir. Move it beside the old inventory, or correct them"))
    left_out = {name for host in hosts for name in carried.missing_names(written[host], hosts[host])}
    if left_out:
        lines.append(f"copy these variables yourself, if you still need them: {', '.join(sorted(left_out))}")
    repeated = dict(inputs.variables.value(REPEATED) or {})
    for name in ("holdfast_service", "holdfast_data_dir"):  # They describe the servers before their adoption.
        repeated.pop(name, None)
    command = command_line.command("adopt --check --diff", inputs.variables.text("playbook_dir"), [path], repeated)
    if command_line.is_awx_job(inputs.variables):
        template = command_line.template_name("adoption plan", inputs.variables)
        command = f"replace the repository's inventory with {path}, and launch {template}"
    reported = {"next": [NextStep(command)._asdict()]}
    return {"changed": changed, "summary": [*lines, "next:", command], "reported": reported}


def setting_errors(server: Variables, variables: Values) -> list[str]:
    """Return the errors that the next run would find in a host's `variables`, apart from the server's obstacles."""
    report = Adoption(stage="old", obstacles=[], differences=server.get("differences", []), outdated=False)
    errors, _notes = steps.judge(report, "adopt", accepted=())
    version = Version.parse(server["variables"].get("holdfast_release", ""))
    if version and "options" in server:
        options = {**server["options"], "non_voter": variables.get("holdfast_node_non_voter", False)}
        package = Package("", version.number, [], Release(version.product.name, version.number, "", ""))
        try:
            node_options.validate(options, package, auto_join=None, pgp=False)
        except RaftError as exc:
            errors.append(exc.reason if isinstance(exc, NothingChanged) else str(exc))
    return errors


def _cluster_errors(inputs: RunInputs, run_module: RunModule, info: ClusterState, hosts: Values) -> list[str]:
    """Return the errors that the next run would find through the API. None keeps the inventory from being written."""
    try:
        inventory = steps.NewInventory(
            node_ids={variables["holdfast_node_id"] for variables in hosts.values()},
            versions={_named_version(variables.get("holdfast_release")) for variables in hosts.values()} - {""},
            audit={host: variables.get("holdfast_audit", []) for host, variables in hosts.items()},
        )
        errors = steps.cluster_errors(inputs, run_module, info, inventory, has_begun=False)
        return [*errors, *steps.status_errors(inputs, info)]
    except RaftError as exc:
        return [str(exc)]


def _named_version(release: object) -> str:
    """Return the version in holdfast_release, which may be a copy from the old inventory. A template gives ""."""
    if not isinstance(release, str):
        return ""
    version = download.version_in(release)
    return version.number if version else versions.in_file_name(os.path.basename(release))


def _plain(data: t.Any) -> t.Any:
    """Return data in Python's own types, because those of Ansible have no YAML form."""
    return json.loads(json.dumps(data, default=str))


def _changes_directory(written: Variables, new_variables: Values, path: str) -> bool:
    """Return whether a copied template uses inventory_dir, and would get another value in the inventory at `path`."""
    if "inventory_dir" not in used_names(written, new_variables):
        return False
    return os.path.realpath(str(written.get("inventory_dir"))) != os.path.realpath(os.path.dirname(path))


def _host_variables(inputs: RunInputs, host: str, written: Variables, server_variables: Values) -> Values:
    """Combine a host's old variables, as they are `written`, with those that describe its server."""
    copied, withheld = carried.split(written)
    # The host keeps its certificate, and the rotation of its audit log.
    defaults = {"holdfast_cluster_name": _plain(inputs.name), "holdfast_pki": False, "holdfast_node_audit_log_days": 0}
    address = inputs.hostvars[host].get("ansible_host")
    variable = "ansible_host" if address else "inventory_hostname"
    server_variables = adopted.with_address_templates(server_variables, variable, str(address or host))
    variables = dict(copied)
    for name, value in {**defaults, **server_variables}.items():
        if name not in withheld:
            variables.setdefault(name, value)
    return variables


def _server_variables(host: str, variables: Values, info: ClusterState) -> Values:
    """Complete the variables that describe a server with what the leader knows about it."""
    member = next((member for member in info.members if member.node_id == variables["holdfast_node_id"]), None)
    if not member:
        raise RaftError(
            f"No inventory was written, because {host} is not known as the member {variables['holdfast_node_id']}. Run "
            "the playbook status"
        )
    if "cluster_addr" in variables["holdfast_node_settings"]:  # That may be a template, which the server resolves.
        variables["holdfast_node_cluster_addr"] = _plain(member.address)
    if not member.voter:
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
