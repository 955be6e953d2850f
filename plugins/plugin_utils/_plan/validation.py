# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Checks that several features make before they contact a server.

Each rule is a function that returns an error message, or an empty string if the run may continue. No rule changes
anything.
"""

from __future__ import annotations

import os

from ...module_utils._base import ephemeral, secret_files
from ...module_utils._base.errors import KeyStoreError, RaftError
from ...module_utils._cluster.backup import choice
from .inventory.hosts import conflicts
from .inventory.overrides import override_error
from .run_inputs import RunInputs


def check_managed_servers(inputs: RunInputs) -> str:
    """Refuse to install or remove servers that this collection does not manage."""
    return inputs.foreign(installs=True)


def check_service_is_known(inputs: RunInputs) -> str:
    """Refuse to work on the hosts of unmanaged servers unless holdfast_service names their unit."""
    return inputs.foreign(installs=False)


def check_local_cluster(inputs: RunInputs) -> str:
    """Refuse a holdfast_local_dir that some hosts lack, or that is set for hosts which Ansible would reach over SSH."""
    if not inputs.variables.text("holdfast_local_dir"):
        return ""
    for host in inputs.wanted:
        for name in ("holdfast_local_dir", "ansible_connection"):
            if not inputs.hostvars[host].get(name):
                return (
                    f"holdfast_local_dir runs the servers on this machine, and the inventory has no {name} for {host}. "
                    "Nothing was changed. Set holdfast_local_dir and ansible_connection: local for the whole group, in "
                    "the inventory"
                )
    return ""


def check_overrides(inputs: RunInputs) -> str:
    """Refuse an unknown name in holdfast_override, if the playbook reads that variable."""
    return override_error(inputs.variables) if "holdfast_override" in inputs.playbook.all_variables else ""


def check_limit(inputs: RunInputs) -> str:
    """Refuse --limit if the playbook needs every host of the group."""
    left_out = inputs.left_out(inputs.groups[inputs.group])
    return inputs.playbook.limit_error.format(hosts=left_out, cluster=inputs.name) if left_out else ""


def check_unique_settings(inputs: RunInputs) -> str:
    """Refuse an inventory in which two servers share a node ID, address, port or directory."""
    shared_settings = conflicts([(member, inputs.hostvars[host]) for host, member in inputs.members.items()])
    if not shared_settings:
        return ""
    return (
        f"Two servers of the inventory share the same setting: {'; '.join(shared_settings)}. Nothing was changed; give "
        "each its own."
    )


def check_ca_change_covers_all(inputs: RunInputs) -> str:
    """Refuse to change the CA with --limit. The skipped hosts would keep certificates of the old CA."""
    rotated = inputs.rotation.startswith("ca_")
    left_out = inputs.left_out(inputs.wanted)
    if not left_out or not (rotated or inputs.variables.flag("holdfast_pki_new_ca")):
        return ""
    return (
        f"All servers of a cluster have one CA, and the play leaves out {left_out}; nothing was changed. "
        "Run it without --limit, after taking hosts that are gone out of the inventory"
    )


def check_ca_is_present(inputs: RunInputs) -> str:
    """Refuse to grow a cluster whose CA certificate is not on this controller."""
    certificates = inputs.paths.certificates
    if certificates.known:
        return ""
    return (
        f"{certificates.trusted} is not on this controller, so the cluster cannot be asked. Nothing was changed. Copy "
        "the PKI directory of the controller that built the cluster (holdfast_pki_dir, holdfast_ca_cert), or build the "
        "cluster first, with the playbook holdfast.raft.build."
    )


def check_removed_hosts(inputs: RunInputs) -> str:
    """Refuse to remove hosts that are not in the inventory, or to remove every host."""
    unknown = [host for host in inputs.removed if host not in inputs.groups["all"]]
    if not unknown and inputs.wanted:
        return ""
    return (
        f"holdfast_remove must name hosts of the inventory (not: {', '.join(unknown)}) and leave at least one of the "
        f"group {inputs.group}."
    )


def check_removed_hosts_cluster(inputs: RunInputs) -> str:
    """Refuse to remove hosts that belong to another cluster of the same inventory."""
    foreign = [host for host in inputs.removed if host not in inputs.leavers]
    if not foreign:
        return ""
    return (
        f"{', '.join(foreign)}: not of the cluster {inputs.name}, whose group is {inputs.group}, but of another one; "
        "nothing was changed. Name the right group with -e holdfast_group=…"
    )


def check_token_password(inputs: RunInputs) -> str:
    """Refuse a run that would change servers first, and then fail because it cannot decrypt its token."""
    if not inputs.paths.certificates.known:  # Without a CA, no token is sent.
        return ""
    keys = inputs.paths.keys
    if keys.token_command or not secret_files.is_encrypted(keys.token_file):
        return ""
    try:
        secret_files.read(keys.token_file)
    except KeyStoreError as exc:
        return f"{exc}. Nothing was changed"
    return ""


def check_export_file(inputs: RunInputs) -> str:
    """Refuse an export without a file, or into one that ends with the job."""
    if path := inputs.variables.path("holdfast_export_file"):
        return "" if inputs.variables.flag("holdfast_allow_ephemeral") else ephemeral.loss_error(path)
    return "Name the file for the export, such as -e holdfast_export_file=config.yml"


def check_schedule(inputs: RunInputs) -> str:
    """Refuse a holdfast_snapshot_schedule that is invalid, or that cannot work with this storage."""
    if inputs.schedule and inputs.in_database:
        return (
            "holdfast_snapshot_schedule needs Raft storage. Nothing was changed. Back up PostgreSQL itself, or run the "
            "playbook snapshot"
        )
    return ""


def check_timer_can_run(inputs: RunInputs) -> str:
    """Refuse to schedule snapshots on hosts without systemd."""
    if inputs.has_systemd or not inputs.schedule:
        return ""
    return (
        "holdfast_snapshot_schedule needs systemd, and these servers run without it. Nothing was changed. Use the "
        "playbook snapshot"
    )


def check_in_service(inputs: RunInputs) -> str:
    """Refuse to start or unseal a cluster that a migration has stopped. Another cluster serves the same data."""
    if not os.path.exists(inputs.paths.out_of_service):
        return ""
    return (
        f"The playbook migrate has taken the cluster {inputs.name} out of service, and two clusters must not serve the "
        "same data. Nothing was changed. To return to the old cluster, run migrate with holdfast_back=true; to remove "
        f"this one, run clean. Only if the other cluster is gone for good, delete {inputs.paths.out_of_service}"
    )


def time_error(inputs: RunInputs, variable: str) -> str:
    """Refuse an incomplete time in a variable that chooses a snapshot."""
    try:
        choice.time_limit(inputs.variables.text(variable))
    except RaftError as exc:
        return f"{variable}: {exc}. Nothing was changed"
    return ""


def snapshot_given(inputs: RunInputs) -> str:
    """Return the absolute path of holdfast_snapshot_file.

    A relative path starts at ansible-playbook's working directory.
    """
    return inputs.variables.path("holdfast_snapshot_file")


def first_error(inputs: RunInputs) -> str:
    """Return the first error that stops the playbook, or an empty string if it may run."""
    for rule in (check_overrides, check_local_cluster, check_limit, *inputs.playbook.rules):
        if error := rule(inputs):
            return error
    return ""


SCHEDULE_RULES = (check_schedule, check_timer_can_run)
