# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The inventory that the playbook adopt writes, and its file of secrets. No I/O."""

from __future__ import annotations

import json
import re
import typing as t

import yaml

from ....module_utils._base import address as server_address
from ....module_utils._host.configuration.diff import has_secret

Values = t.Dict[str, t.Any]

SECRETS = "adopted_secrets"
HEADER = """# Written by holdfast.raft.adopt. From the adoption on, this file decides the servers' settings.
# A host's own dictionary replaces that of the group. Among the settings, null switches a default of the collection off,
# and an empty cluster_name keeps the name that the cluster has generated.
"""
SECRETS_HEADER = "# The secrets of an adopted cluster. Back this file up. You may encrypt it with ansible-vault.\n"
PRIVATE = re.compile(
    r"holdfast_(environment|node_hcl|seal|snapshot_schedule|token)|ansible_\w*(pass|password|passphrase|private_key)"
)
# A new host must not inherit these, even if all present hosts agree.
HOST_ONLY = ("ansible_host", "holdfast_node_id", "holdfast_node_non_voter", "holdfast_retry_join")
ADDRESSES = tuple(
    f"holdfast_node_{name}" for name in ("api_addr", "cluster_addr", "listen_address", "cluster_listen_address")
)
ADDRESS_SETTINGS = ("api_addr", "cluster_addr", "listener")
# The playbooks read these for the whole cluster, so the group needs a value even if the hosts differ.
CLUSTER_WIDE = ("holdfast_audit", "holdfast_release", "holdfast_seal")


class Template(str):
    """A string that Ansible is to evaluate. Braces in any other string are data."""


class _Dumper(yaml.SafeDumper):  # type: ignore[misc,unused-ignore]
    """A dumper that writes block style with indented lists, and without anchors."""

    def ignore_aliases(self, data: t.Any) -> bool:
        return True

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        super().increase_indent(flow, False)


class _InventoryDumper(_Dumper):
    """A dumper for a file whose strings Ansible evaluates."""


def _represent_text(dumper: yaml.SafeDumper, text: str) -> yaml.Node:
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style="|" if "\n" in text else None)


def _represent_data(dumper: yaml.SafeDumper, text: str) -> yaml.Node:
    if re.search(r"\{[{%#]", text):
        return dumper.represent_scalar("!unsafe", text)
    return _represent_text(dumper, text)


_Dumper.add_representer(str, _represent_text)
_InventoryDumper.add_representer(str, _represent_data)
_InventoryDumper.add_representer(Template, _represent_text)


def render(group: str, variables_by_host: t.Mapping[str, Values], secrets_path: str) -> tuple[str, str]:
    """Return the text of the inventory, and that of its secrets or "".

    `secrets_path` is the Jinja expression for the path of the latter.
    """
    plain = json.loads(json.dumps(variables_by_host, default=str))  # Ansible's own types have no YAML form.
    hosts = {host: _with_address_templates(host, variables) for host, variables in plain.items()}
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
    inventory = HEADER + _dump({group: {"vars": common, "hosts": hosts}}, _InventoryDumper)
    return inventory, SECRETS_HEADER + _dump(secrets, _Dumper) if secrets else ""


def _dump(data: Values, dumper: type[_Dumper]) -> str:
    return str(yaml.dump(data, Dumper=dumper, sort_keys=False, allow_unicode=True, width=1000))


def _with_address_templates(host: str, variables: Values) -> Values:
    """Return the variables with addresses that follow the host's own, so that they also suit a new host."""
    address = str(variables.get("ansible_host") or host)
    variable = "ansible_host" if "ansible_host" in variables else "inventory_hostname"
    result = dict(variables)
    if result.get("holdfast_node_api_addr") == server_address.url(address):
        del result["holdfast_node_api_addr"]
    for name in ADDRESSES:
        if match := re.fullmatch(rf"(https?://)?{re.escape(address)}(:\d+)", result.get(name, "")):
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
        if isinstance(value, dict) and name not in CLUSTER_WIDE:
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
        has_headers = name == "holdfast_audit" and any(device["type"] == "http" for device in value)
        if value and (PRIVATE.fullmatch(name) or has_secret(value) or has_headers):
            secrets[name] = value
            variables[name] = Template(f"{{{{ {source}.{name} }}}}")
    return secrets
