# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The inventory that the playbook adopt writes, and its file of secrets. No I/O."""

from __future__ import annotations

import re
import typing as t

import yaml

from ....module_utils._base import address as server_address
from ....module_utils._base import ansible_yaml
from ....module_utils._cluster import audit
from ....module_utils._features.adopt import unit
from ....module_utils._host.configuration import known_settings
from ....module_utils._host.configuration.diff import has_secret
from ..._ansible.written_values import Encrypted, Template
from ..._plan.inventory.references import scalars_in
from ..._plan.inventory.unmanaged import DEFAULT_GROUP, PRODUCT_GROUPS
from ..._plan.run_inputs import RETIRED

Values = dict[str, t.Any]

SECRETS = "adopted_secrets"
ANCHOR = "cluster"
HEADER = """# Written by holdfast.raft.adopt. From the adoption on, this file decides the servers' settings.
# A host's own dictionary replaces that of the group. Among the settings, null switches a default of the collection off,
# and an empty cluster_name keeps the name that the cluster has generated.
"""
SECRETS_HEADER = "# The secrets of an adopted cluster. Back this file up. You may encrypt it with ansible-vault.\n"
PRIVATE = re.compile(
    r"holdfast_(environment|node_hcl|seal|snapshot_schedule|token)|ansible_\w*(pass|password|passphrase|private_key)"
)
# The variables that hold a block of the configuration, each with the block's place in it.
BLOCKS = {
    "holdfast_node_listener_settings": ("listener",),
    "holdfast_node_storage_settings": ("storage",),
    "holdfast_retry_join": ("storage", "retry_join"),
}
# A new host must not inherit these, even if all present hosts agree.
HOST_ONLY = ("ansible_host", "holdfast_node_id", "holdfast_node_non_voter", "holdfast_retry_join")
ADDRESSES = tuple(
    f"holdfast_node_{name}" for name in ("api_addr", "cluster_addr", "listen_address", "cluster_listen_address")
)
ADDRESS_SETTINGS = ("api_addr", "cluster_addr", "listener")
# The playbooks read these for the whole cluster, so the group needs a value even if the hosts differ.
CLUSTER_WIDE = ("holdfast_audit", "holdfast_release", "holdfast_seal")


class _ClusterVariables(dict[str, t.Any]):
    """The variables that the members share with the retired hosts."""


def _dump(data: Values, marks_templates: bool) -> str:
    """Return YAML in block style with indented lists. Only the cluster's variables get an anchor."""

    class Dumper(ansible_yaml.dumper_class(marks_templates)):  # type: ignore[misc]
        def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
            super().increase_indent(flow, False)

        def ignore_aliases(self, data: t.Any) -> bool:
            return not isinstance(data, _ClusterVariables)

        def generate_anchor(self, node: yaml.Node) -> str:
            return ANCHOR

    Dumper.add_representer(_ClusterVariables, yaml.SafeDumper.represent_dict)
    Dumper.add_representer(Template, _represent_template)
    Dumper.add_representer(Encrypted, _represent_encrypted)
    return ansible_yaml.dump(data, Dumper)


def _represent_template(dumper: yaml.SafeDumper, template: Template) -> yaml.Node:
    return dumper.represent_scalar(ansible_yaml.STRING_TAG, template.text)


def _represent_encrypted(dumper: yaml.SafeDumper, value: Encrypted) -> yaml.Node:
    return dumper.represent_scalar("!vault", value.ciphertext, style="|")


def render(group: str, variables_by_host: t.Mapping[str, Values], secrets_path: str) -> tuple[str, str]:
    """Return the text of the inventory, and that of its secrets or "".

    `secrets_path` is the Jinja expression for the path of the latter.
    """
    hosts = dict(variables_by_host)
    common = _common(list(hosts.values()))
    for host, variables in hosts.items():
        hosts[host] = {name: value for name, value in variables.items() if common.get(name) != value}

    secrets: Values = {}
    if group_secrets := _take_secrets(common, f"{SECRETS}.group"):
        secrets["group"] = group_secrets
    for host, variables in hosts.items():
        if host_secrets := _take_secrets(variables, f"{SECRETS}.hosts[{host!r}]"):
            secrets.setdefault("hosts", {})[host] = host_secrets
    if secrets:
        common[SECRETS] = Template(f"{{{{ lookup('ansible.builtin.file', {secrets_path}) | from_yaml }}}}")
    inventory = _inventory_text(group, _ClusterVariables(common), hosts)
    return inventory, _secrets_text(secrets) if secrets else ""


def _secrets_text(secrets: Values) -> str:
    """Return the file of secrets. Ansible evaluates nothing that a lookup has read, and from_yaml knows no !unsafe."""
    text = SECRETS_HEADER + _dump(secrets, marks_templates=False)
    survives_lookup = yaml.safe_load(text.rstrip()) == secrets  # It strips the white space at the end of the file.
    return text if survives_lookup else f"{text}...\n"


def _inventory_text(group: str, variables: _ClusterVariables, hosts: Values) -> str:
    """Return an inventory with the cluster's group, and an empty one for its retired hosts."""
    notes = [f"The playbook shrink removes and wipes the hosts that you move to {group}_retired."]
    if group not in (DEFAULT_GROUP, *PRODUCT_GROUPS):
        notes.append(f"Run the playbooks with -e holdfast_group={group}.")
    header = HEADER + "".join(f"{ansible_yaml.comment(note)}\n" for note in notes)
    retired: Values = {"vars": variables}
    if group != DEFAULT_GROUP:  # Another cluster's retired hosts must not get these variables.
        retired = {"children": {f"{group}_retired": retired}}
    groups = {group: {"vars": variables, "hosts": hosts}, RETIRED: retired}
    return header + _dump(groups, marks_templates=True)


def with_address_templates(variables: Values, variable: str, address: str) -> Values:
    """Return the variables with addresses that follow the host's own, so that they also suit a new host.

    `variable` is the name of the one that has the host's `address`.
    """
    result = dict(variables)
    if result.get("holdfast_node_api_addr") == server_address.url(address):
        del result["holdfast_node_api_addr"]
    for name in ADDRESSES:
        if match := re.fullmatch(rf"(https?://)?{re.escape(address)}(:\d+)", str(result.get(name))):
            result[name] = Template(f"{match[1] or ''}{{{{ {variable} }}}}{match[2]}")
    return result


def _common(hosts: t.Sequence[Values]) -> Values:
    """Return the variables of the group. Of a dictionary that differs, it gets the entries that all hosts share."""
    is_alone = len(hosts) == 1
    common = {}
    for name, value in hosts[0].items():
        values = [variables.get(name) for variables in hosts]
        if name in HOST_ONLY or None in values:
            continue
        if name in ADDRESSES and is_alone and not isinstance(value, Template):
            continue
        if all(isinstance(other, dict) for other in values) and name not in CLUSTER_WIDE:
            common[name] = _shared_entries(values, ADDRESS_SETTINGS if is_alone else ())
        elif name in CLUSTER_WIDE or all(other == value for other in values):
            common[name] = value
    return common


def _shared_entries(dictionaries: t.Sequence[t.Any], excluded: t.Collection[str]) -> Values:
    shared = {}
    for key, value in dictionaries[0].items():
        if key not in excluded and all(key in other and other[key] == value for other in dictionaries):
            shared[key] = value
    return shared


def _take_secrets(variables: Values, source: str) -> Values:
    """Return the variables that may hold a secret, and replace each with a reference to it in `source`."""
    secrets = {}
    for name, value in variables.items():
        has_expression = any(isinstance(scalar, (Template, Encrypted)) for scalar in scalars_in(value))
        if value and is_private(name, value) and not has_expression:
            secrets[name] = value
            # Before 2.19, ansible-core would make a list, a dictionary or a boolean of such a result.
            looks_like_data = isinstance(value, str) and value.startswith(("[", "{", "True", "False"))
            conversion = " | string" if looks_like_data else ""
            variables[name] = Template(f"{{{{ {source}.{name}{conversion} }}}}")
    return secrets


def is_private(name: str, value: t.Any) -> bool:
    """Return whether a variable may hold a secret. Of a server's settings, only the known ones are public."""
    if PRIVATE.fullmatch(name) or has_secret(value):
        return True
    if name in BLOCKS:
        return not known_settings.is_known(BLOCKS[name], value)
    if name == "holdfast_node_settings":
        return not all(known_settings.is_known_at_top_level(setting, inner) for setting, inner in value.items())
    if name == "holdfast_node_unit_settings":
        unknown = unit.unknown({directive: scalars_in(lines) for directive, lines in value.items()})
        return bool(set(unknown) - {"AmbientCapabilities"})  # The export has chosen the capabilities itself.
    if name == "holdfast_audit":
        return any(device["type"] == "http" or set(device.get("options", ())) - set(audit.PUBLIC) for device in value)
    return False
