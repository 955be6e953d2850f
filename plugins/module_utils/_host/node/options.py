# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The argument spec of holdfast_node."""

from __future__ import annotations

import typing as t

from ..configuration.config import NAMED

TEXT = {"type": "str"}
SWITCH = {"type": "bool", "default": False}
TABLE = {"type": "dict", "default": {}}


def text(default: str, *choices: str, kind: str = "str") -> dict[str, t.Any]:
    """Return the argument spec of an option with this default and, optionally, a list of allowed values."""
    spec: dict[str, t.Any] = {"type": kind, "default": default}
    if choices:
        spec["choices"] = list(choices)
    return spec


JOIN = {
    **dict.fromkeys(("leader_api_addr", "auto_join", "auto_join_scheme", "leader_tls_servername"), TEXT),
    **dict.fromkeys(("leader_ca_cert", "leader_client_cert"), TEXT),
    "auto_join_port": {"type": "int"},
    "leader_client_key": {"type": "str", "no_log": True},
    "leader_ca_cert_file": {"type": "path", "no_log": False},
    "leader_client_cert_file": {"type": "path", "no_log": False},
    "leader_client_key_file": {"type": "path", "no_log": False},
}
SPEC = {
    "state": text("present", "present", "configured", "planned", "restarted", "renewed", "previous", "absent"),
    "restart": SWITCH,
    "way_back": {"type": "bool", "default": True, "aliases": ["rollback"]},
    "backup_id": TEXT,
    "seen": {"type": "dict"},
    "instance": text("default"),
    **dict.fromkeys(("node_id", "api_addr", "cluster_addr", "listen_address", "cluster_listen_address", "group"), TEXT),
    "cluster_name": text("holdfast"),
    "remove_only": text("any", "any", "cluster", "left", "removed"),
    "non_voter": SWITCH,
    "archive": text("auto", kind="path"),
    "extras": {"type": "list", "elements": "str", "default": []},
    "plugins": {"type": "list", "elements": "raw", "default": []},
    "archive_cache": text("~/.cache/holdfast", kind="path"),
    "python": text("python3"),
    **{name: text(value, kind="str" if name == "user" else "path") for name, value in NAMED.items()},
    "storage_path": {"type": "path"},
    "unit": TEXT,
    "unit_settings": TABLE,
    "create_user": {"type": "bool", "default": True},
    **{name: {"type": "path", "no_log": False} for name in ("tls_cert_src", "tls_key_src", "tls_ca_src")},
    "tls_cert_content": TEXT,
    "tls_key_content": {"type": "str", "no_log": True},
    "tls_ca_content": TEXT,
    "tls_min_version": text("tls13", "tls12", "tls13"),
    "log_level": text("info", "trace", "debug", "info", "warn", "error"),
    "log_format": text("json", "json", "standard"),
    "settings": TABLE,
    "hcl": {"type": "str", "no_log": True},
    "storage": text("raft", "raft", "postgresql"),
    "storage_settings": TABLE,
    "postgresql_url": {"type": "str", "no_log": True},
    "postgresql_table": text("openbao_kv_store"),
    "ha_storage_settings": TABLE,
    "listener_settings": TABLE,
    "retry_join": {"type": "list", "elements": "dict", "default": [], "options": JOIN},
    # These are JSON strings, so that they are masked as a whole; see _base/masking.py.
    "service_environment": {"type": "json", "default": "{}", "no_log": True},
    "seal": {"type": "json", "default": "{}", "no_log": True},
    **{name: {"type": "path", "no_log": False} for name in ("seal_key_src", "previous_seal_key_src")},
    "audit": {"type": "json", "default": "[]", "no_log": True},
    "audit_log_days": {"type": "int", "default": -1},
    "service_manager": text("auto", "auto", "systemd", "process"),
    # Set by the action plugin: {version, extras, path, release, supervisor, tls, ca, looks}.
    # - path: missing until the archive is on this host.
    # - release: the result of _host.installation.release.read, or null for holdfast.
    # - tls, ca: whether these files will exist. A dry run may not be able to read them yet.
    # - looks: the run only inspects the host, so no new server can conflict with other software.
    # - gets_python: in a dry run, the real run would install a Python first.
    # - mounts: the cluster's mounts. With it, the wanted version must have their types and that of the seal.
    # - asks_for_mounts: return only `needs_mounts` instead of starting another version without that check.
    # - adoption: `adopt`, `undo` or empty. The release has no digest if the host's own program is to be copied.
    # - plugins: the fields of each Plugin. plugin_digests, plugin_paths: by the name of its file, its verified SHA-256
    #   and its copy on this host, once the module has asked for them.
    # - keeps_versions: the installed plugins stay declared. moves_mounts: the run moves the mounts to the wanted ones.
    # - variables: for each defined lasting variable, whether it sets anything. has_own_options: no role calls it.
    # - asks_what_stays: return only what the server could keep. keeps_plugins: it gets no other plugin than it has.
    #   keeps_files: it gets only what it needs in order to serve. repairs: a failed start is rolled back too.
    # - has_plan: one of the collection's playbooks calls the module.
    # - accepts: the losses that the caller has judged or wants; see losses.py. overrides: the overridden checks.
    "_given": {"type": "dict"},
}
