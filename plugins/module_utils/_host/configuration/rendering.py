# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Rendering of a server's configuration from the options of holdfast_node. No I/O."""

from __future__ import annotations

import json
import re
import typing as t

from ..._base import hcl, pem
from ..._base.errors import RaftError
from ..._base.products import HOLDFAST, Product
from ..._cluster.audit import Device, devices_in
from .config import MANAGED, Addresses, InstancePaths, Options

# This comment names the cluster if the settings give the server another cluster_name.
OWNER = "# holdfast_cluster_name"
PLAIN_HCL = "# The rest of this file is holdfast_node_hcl."
# The blocks that have labels. Each label can also be given as a key inside the block, with the name listed here.
LABELS = {
    "listener": ("type",),
    "plugin": ("type", "name"),
    "service_registration": ("type",),
    "user_lockout": ("type",),
}
ALL_LABELS = {**LABELS, "storage": ("type",), "seal": ("type",), "audit": ("type", "path"), "initialize": ("name",)}
OLD_NAMES = {"backend": "storage", "ha_backend": "ha_storage"}


def joins(options: Options, paths: InstancePaths) -> list[dict[str, t.Any]]:
    """Return the retry_join stanzas without empty keys. A stanza that has no CA gets the listener's CA."""
    stanzas = []
    for stanza in options["retry_join"] or []:
        settings: dict[str, t.Any] = {}
        for key, value in stanza.items():
            if value not in (None, ""):
                settings[key] = int(value) if key == "auto_join_port" else str(value)
        for key, kind in pem.JOIN_FIELDS.items():
            if blocks := pem.only(settings.get(key, ""), kind):
                settings[key] = blocks
        has_ca = settings.get("leader_ca_cert") or settings.get("leader_ca_cert_file")
        if options["_given"]["ca"] and not has_ca:
            settings["leader_ca_cert_file"] = paths.ca
        stanzas.append(settings)
    return stanzas


def without_reloadable(options: Options, kind: Product = HOLDFAST) -> dict[str, t.Any]:
    """Return the holdfast_node options without the settings that a running server can reload.

    The rest is hashed to detect whether a restart is needed. `seal`, `audit` and `hcl` are removed too, because they
    are hashed separately as secrets.
    """
    remaining = {**options, "log_level": None, "seal": "", "audit": "", "hcl": ""}
    for table in ("settings", "listener_settings"):
        remaining[table] = {name: value for name, value in options[table].items() if name not in kind.reloaded}
    return remaining


def configuration(options: Options, paths: InstancePaths, stanzas: t.Sequence[t.Mapping[str, t.Any]]) -> str:
    """Render a server's HCL configuration."""
    addresses = Addresses.of(options)
    head = {
        "api_addr": addresses.api,
        "cluster_addr": addresses.cluster,
        "cluster_name": options["cluster_name"],
        "log_level": options["log_level"],
        "log_format": options["log_format"],
    }
    # The settings may have their own address, such as that of a load balancer.
    for name in ("api_addr", "cluster_addr"):
        if options["settings"].get(name):
            del head[name]
    if options["settings"].get("cluster_name") is not None:
        head[OWNER] = head.pop("cluster_name")
    listening = {"address": addresses.listen, "cluster_address": addresses.cluster_listen, **_tls(options, paths)}
    assigned, blocks = _split(options["settings"])
    set_in_hcl = {item.name for item in hcl.parse(options["hcl"])}
    settings = {name: value for name, value in paths.kind.settings.items() if name not in set_in_hcl}
    settings.update(assigned)
    lines = [MANAGED, *_keys(head), *_keys(settings, ordered=True), "", *_storage(options, paths, stanzas), ""]
    lines += [
        'listener "tcp" {',
        *_keys(listening, "  "),
        *_keys(options["listener_settings"], "  ", ordered=True),
        "}",
    ]
    return "\n".join([*lines, *blocks]) + "\n" + protected(options, paths.kind)


def _tls(options: Options, paths: InstancePaths) -> dict[str, t.Any]:
    """Return the listener's TLS settings, apart from those in the option listener_settings."""
    listener_settings = options["listener_settings"]
    version = {"tls_min_version": options["tls_min_version"]}
    if options["_given"]["tls"]:
        return {"tls_cert_file": paths.certificate, "tls_key_file": paths.key, **version}
    defaults = version if listener_settings.get("tls_cert_file") else {"tls_disable": True}
    return {name: value for name, value in defaults.items() if listener_settings.get(name) is None}


def plain_hcl(settings: Options) -> str:
    """Render top-level settings, in the form of the option `settings`, for the option `hcl`."""
    assigned, blocks = _split(settings)
    return "\n".join([*_keys(assigned, ordered=True), *blocks]).strip() + "\n"


def _split(settings: Options) -> tuple[dict[str, t.Any], list[str]]:
    """Return the settings that are written as assignments, and the lines of those that are blocks with labels."""
    assigned = {}
    lines = []
    for name in sorted(settings):
        value = settings[name]
        # The servers read a single block with the key `type` as an assignment too. Rewriting it would cause a restart.
        is_single_block = isinstance(value, dict) and "type" in value
        blocks = None
        if name in LABELS and not is_single_block:
            blocks = labelled(value, LABELS[name])
        if blocks is None:
            assigned[name] = value
        for labels, body in blocks or ():
            lines += ["", f"{name} {' '.join(map(_string, labels))} {{", *_keys(body, "  ", ordered=True), "}"]
    return assigned, lines


def labelled(value: t.Any, names: tuple[str, ...]) -> list[tuple[tuple[str, ...], Options]] | None:
    """Return the labels and the settings of each block that `value` describes, or None if it has another form.

    Labels are the keys of nested dictionaries, or the values of the keys `names`. A list repeats a block.
    """
    parts: list[tuple[tuple[str, ...], t.Any]]
    if isinstance(value, list):
        parts = [((), element) for element in value]
    elif value is None and not names:
        return [((), {})]
    elif not isinstance(value, dict):
        return None
    elif all(isinstance(value.get(name), str) for name in names):  # This includes a block that needs no more labels.
        labels = tuple(value[name] for name in names)
        body = {key: inner for key, inner in value.items() if key not in names}
        return [(labels, body)]
    else:
        parts = [((str(key),), value[key]) for key in sorted(value)]
    labelled_blocks = []
    for outer, part in parts:
        blocks = labelled(part, names[len(outer) :])
        if blocks is None:
            return None
        labelled_blocks += [((*outer, *labels), body) for labels, body in blocks]
    return labelled_blocks


def added_items(options: Options) -> tuple[hcl.Item, ...]:
    """Return the labelled blocks and plugin settings of the option `settings`, then all items of the option `hcl`."""
    assigned, blocks = _split(options["settings"])
    names = ("plugin_directory", "plugin_auto_download", "plugin_auto_register")
    plugins = _keys({name: assigned.get(name) for name in names})
    try:
        items = hcl.parse("\n".join([*plugins, *blocks]))
    except RaftError:
        raise RaftError(
            f"holdfast_node_settings: a key below {', '.join(LABELS)} is not a valid name, or has no value. Nothing "
            "was changed"
        ) from None
    return (*items, *hcl.parse(options["hcl"]))


class Plugins(t.NamedTuple):
    """The plugin directory of OpenBao or Vault, or "", and whether the server downloads plugins into it."""

    directory: str = ""
    downloads: bool = False

    @classmethod
    def of(cls, options: Options, kind: Product) -> Plugins:
        items = added_items(options)
        directory = hcl.value_of(items, "plugin_directory")
        if kind != HOLDFAST and directory.startswith("/"):
            return cls(directory, hcl.is_true(items, "plugin_auto_download"))
        return cls()


def protected(options: Options, kind: Product) -> str:
    """Render the seal blocks, the audit blocks and the plain HCL at the end of the configuration.

    They may contain secrets.
    """
    lines = []
    for name, settings in sorted(json.loads(options["seal"] or "{}").items()):
        lines += ["", f"seal {_string(name)} {{", *_keys(settings or {}, "  ", ordered=True), "}"]
    if kind.declares_audit:
        for device in declared_devices(options):
            body = {"description": device.description or None, "options": device.options}
            lines += ["", f"audit {_string(device.type)} {_string(device.path)} {{", *_keys(body, "  "), "}"]
    if plain := hcl.normalized(options.get("hcl")):
        lines += ["", PLAIN_HCL, plain]
    return "".join(f"{line}\n" for line in lines)


def _storage(options: Options, paths: InstancePaths, stanzas: t.Sequence[t.Mapping[str, t.Any]]) -> list[str]:
    raft = {"path": paths.data, "node_id": options["node_id"]}
    storage_settings = _keys(options["storage_settings"], "  ", ordered=True)
    if options["storage"] != "raft":
        ha_storage = [
            'ha_storage "raft" {',
            *_keys(raft, "  "),
            *_keys(options["ha_storage_settings"], "  ", ordered=True),
            "}",
        ]
        return [
            f'storage "{options["storage"]}" {{',
            *_keys({"table": options["postgresql_table"]}, "  "),
            *storage_settings,
            "}",
            "",
            *ha_storage,
        ]
    lines = ['storage "raft" {', *_keys(raft, "  "), *storage_settings]
    for stanza in stanzas:
        lines += ["", "  retry_join {", *_keys(stanza, "    ", ordered=True), "  }"]
    if stanzas and options["non_voter"] and "retry_join_as_non_voter" not in options["storage_settings"]:
        lines += ["", "  retry_join_as_non_voter = true"]
    return [*lines, "}"]


def _keys(values: t.Mapping[str, t.Any], indent: str = "", ordered: bool = False) -> list[str]:
    names = sorted(values) if ordered else values
    return [f"{indent}{name} = {_value(values[name])}" for name in names if values[name] is not None]


def _value(value: t.Any) -> str:
    if isinstance(value, dict):
        return "{ " + "".join(f"{_string(str(key))} = {_value(value[key])}, " for key in sorted(value)) + "}"
    if isinstance(value, (list, tuple)):
        return f"[{', '.join(_value(item) for item in value)}]"
    return _string(value) if isinstance(value, str) else json.dumps(value)


def _string(text: str) -> str:
    """Quote a string for HCL.

    Its escapes are JSON's, except that it has no surrogate pairs and reads none inside `${…}`.
    """
    escaped = ""
    for character in text:
        if ord(character) > 0xFFFF:
            escaped += f"\\U{ord(character):08x}"
        else:
            escaped += json.dumps(character)[1:-1]
    return '"' + re.sub(r"\$(?=\{(?![^{}\\]*\}))", r"\\u0024", escaped) + '"'


def declared_devices(options: Options) -> list[Device]:
    """Return the audit devices that get a block in the configuration."""
    return [device for device in devices_in(json.loads(options["audit"] or "[]")) if device.declare]


def audit_directories(options: Options) -> list[str]:
    """Return the directories of the audit log files."""
    return sorted({device.directory for device in devices_in(json.loads(options["audit"] or "[]")) if device.directory})
