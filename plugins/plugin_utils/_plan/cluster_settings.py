# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The comparison of the variables that belong to the whole cluster. A run takes their values from its first host."""

from __future__ import annotations

import contextlib
import shlex
import typing as t

from ansible.errors import AnsibleError

from ...module_utils._base.errors import NothingChanged
from ...module_utils._base.text import grouped
from .inventory.hosts import evaluate
from .inventory.references import used_names
from .inventory.values import absolute, flag, names
from .inventory.variables import CLUSTER_ROLE_SETTINGS, SETTINGS, Scope, Setting
from .run_inputs import RunInputs

NAME = "holdfast_cluster_name"
MANUAL = "docs/operate/several-clusters.md"


def check(inputs: RunInputs) -> None:
    """Raise RaftError if the hosts disagree about their cluster. A playbook for emergencies only warns."""
    problem = disagreement(inputs)
    if not problem:
        return
    if not inputs.playbook.is_urgent:
        raise NothingChanged(problem)
    inputs.warn(f"{problem}. This run uses the settings of {inputs.play_hosts[0]} for all hosts")


def disagreement(inputs: RunInputs) -> str:
    """Describe how the hosts disagree about their cluster, or return "". Any value but the name may be a secret."""
    if clusters := _describe_clusters(inputs):
        return f"{clusters}. {_advice(inputs)}"
    read_names = {*inputs.playbook.all_variables, "holdfast_pki_dir"} - {*inputs.import_names, NAME}
    differences = []
    for name, setting in {**SETTINGS, **CLUSTER_ROLE_SETTINGS}.items():
        if name in read_names and setting.scope is not Scope.HOST:
            hosts = [host for host in inputs.wanted if _differs(inputs, host, name, setting)]
            if hosts:
                differences.append(f"{name} on {', '.join(hosts)}")
    if not differences:
        return ""
    return (
        f"These settings of the cluster {inputs.name} differ from those of {inputs.play_hosts[0]}: "
        f"{'; '.join(differences)}. Set each for the whole group {inputs.group}"
    )


def _hosts_by_cluster(inputs: RunInputs) -> dict[str, list[str]]:
    default = inputs.name if NAME in inputs.import_names else SETTINGS[NAME].default
    return grouped((host, str(inputs.settings_of(host).get(NAME) or default)) for host in inputs.wanted)


def _describe_clusters(inputs: RunInputs) -> str:
    """Name the clusters in the group with their hosts, or return "" if it has only one."""
    clusters = [f"{name} ({', '.join(hosts)})" for name, hosts in _hosts_by_cluster(inputs).items()]
    if len(clusters) < 2:
        return ""
    return f"The group {inputs.group} has hosts of several clusters: {' and '.join(clusters)}"


def _advice(inputs: RunInputs) -> str:
    """Return the options that select one cluster each."""
    options = []
    for cluster, hosts in _hosts_by_cluster(inputs).items():
        groups = [name for name, members in inputs.groups.items() if set(members) - set(inputs.removed) == set(hosts)]
        if not groups:
            return (
                f"Give all hosts one {NAME}, or give each cluster a group and choose it with -e holdfast_group=GROUP; "
                f"see {MANUAL}"
            )
        group = cluster if cluster in groups else groups[0]
        options.append(f"-e holdfast_group={shlex.quote(group)}")
    return f"Choose one with {' or '.join(options)}; see {MANUAL}"


def _differs(inputs: RunInputs, host: str, name: str, setting: Setting) -> bool:
    """Return whether a host has another value than the run's first host."""
    hosts = (inputs.play_hosts[0], host)
    if name != "holdfast_config":
        settings = [inputs.settings_of(other) for other in hosts]
    elif all(map(inputs.shares_config, hosts)):
        return False
    else:
        settings = [evaluate(inputs.hostvars[other], [name]) for other in hosts]
    first_value, value = (_comparable(values.get(name), setting) for values in settings)
    if first_value == value:
        return False
    # One template can give a new value each time, such as a token from a login or a name with the time.
    first_written, written = (inputs.as_written(other) for other in hosts)
    if name not in written:
        return True
    return any(first_written.get(other) != written.get(other) for other in {name, *used_names(written, [name])})


def _comparable(value: t.Any, setting: Setting) -> t.Any:
    """Return a value without the differences that come only from its spelling, or from writing out its default."""
    if setting.scope is Scope.ALL_OR_NONE:
        return bool(value)
    if value in (None, "", [], {}):
        return setting.default
    with contextlib.suppress(AnsibleError, TypeError):  # Another check reports an invalid value.
        if setting.kind == "bool":
            return str(flag(value, False)).lower()
        if setting.kind == "path":
            return absolute(value)
    if setting.kind == "list" and isinstance(value, str):
        return names(value)
    return str(value) if setting.kind in ("str", "int") else value
