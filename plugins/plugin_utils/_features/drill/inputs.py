# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A drill's inputs from the controller: a saved snapshot, the keys, and the version to rehearse an upgrade with."""

from __future__ import annotations

import hashlib
import os
import time
import typing as t

from ansible.utils.display import Display

from ....module_utils._base import managed_plugins
from ....module_utils._base.errors import KeyStoreError, RaftError, Refused
from ....module_utils._base.products import HOLDFAST, KINDS
from ....module_utils._base.reading import file_digest
from ....module_utils._cluster.backup import history
from ....module_utils._cluster.backup.names import with_checksums
from ....module_utils._cluster.module_base import read_shares
from ....module_utils._cluster.seal.key_parser import seal_key_text, share_bytes
from ....module_utils._features.drill.selection import Selection
from ....module_utils._host.configuration import rendering
from ....module_utils._host.configuration.plugins import PluginSetup, declarations_of
from ..._actions.controller import Values
from ..._actions.release import download, installations
from ..._actions.release.checksum import verify
from ..._actions.release.package import Packages
from ..._actions.release.plugins import fetch as fetch_plugin
from ..._ansible import vault_files
from ..._plan.inventory.cache import prepare_cache
from ..._plan.inventory.values import RunVariables


def local_snapshot(options: Values, before: int = 0) -> tuple[str, Selection | None]:
    """Return the snapshot that the option `path` means, and how it was chosen if that is a directory.

    Raise RaftError if there is none.
    """
    path = options["path"]
    if os.path.isfile(path):
        return path, None
    if not os.path.isdir(path):
        raise RaftError(
            f"there is no {path} on the controller. Save a snapshot with the playbook snapshot, or set "
            "holdfast_snapshot_file"
        )
    sizes = {entry.name: entry.stat().st_size for entry in os.scandir(path) if entry.is_file()}
    files = with_checksums(sizes)
    lineage = history.from_option(options["lineage"])
    selection = Selection.of(
        files, path, options["cluster_name"], options["snapshot"], options["cluster_id"], time.time(), before, lineage
    )
    return os.path.join(path, selection.name.file), selection


def keys(loader: t.Any, options: Values) -> Values:
    """Return the fields of an Order that hold keys.

    A failure is returned as `key_error`, because not every snapshot needs them.
    """
    try:
        file = options["shares_file"]
        vault_files.use_passwords(loader)
        sources = {"shares": None, "shares_file": file, "shares_command": options["shares_command"]}
        shares = read_shares(sources, Display().warning)
        return {
            "shares": list({share_bytes(share): share for share in shares}.values()),
            "seal_keys": _seal_keys(loader, options),
        }
    except KeyStoreError as exc:
        return {"key_error": str(exc)}


def _seal_keys(loader: t.Any, options: Values) -> dict[str, str]:
    """Return the current and the previous static seal key by their IDs.

    The default ID is the one that the playbook build uses.
    """
    seal = options["static_seal"]
    keys_by_id = {}
    for name, path in zip(("current_key", "previous_key"), [*options["seal_key_files"], "", ""]):
        key = str(seal.get(name) or "")
        if (not key or key.startswith("env://")) and os.path.isfile(path):
            content = vault_files.read(loader, path)
            key = seal_key_text(content)
            if not key:
                raise KeyStoreError(f"{path} has no seal key: expected 32 bytes, in hexadecimal or in base64")
        if key and not key.startswith("env://"):
            key_id = seal.get(f"{name}_id") or hashlib.sha256(key.encode()).hexdigest()[:8]
            keys_by_id[str(key_id)] = key
    return keys_by_id


def new_version(options: Values, server: Values, variables: RunVariables) -> tuple[str, list[str]]:
    """Return the file to rehearse an upgrade with, or an empty string if the host runs that version, and warnings.

    `server` is the result of the module raft_drill.
    """
    if not options["package"]:
        return "", []
    path = options["package"]
    _product, installed_version = installations.identify(server["installation"])
    for version in filter(None, (server["version"], installed_version)):
        if not os.path.isfile(path) and installations.is_named(path, KINDS[server["product"]], version):
            return "", []  # The routine drill needs no download.
    cache = prepare_cache(variables, options["archive_cache"])
    if download.is_download(path):
        source = download.Source(path, options["package_checksum"]).with_mirror(variables)
        path = download.fetch(source, server["processor"], cache)
    packages = Packages(path, options["extras"], cache)
    wanted = packages.described()
    product = wanted.release.server if wanted.release else HOLDFAST.name
    if product != server["product"]:
        return "", [
            f"no upgrade was rehearsed, because the inventory names {product} and the host runs {server['product']}"
        ]
    if wanted.version in (server["version"], installed_version):
        return "", []
    if wanted.release and wanted.release.processor != server["processor"]:
        raise Refused(
            f"holdfast_release is for the processor {wanted.release.processor}, and this host has "
            f"{server['processor']}. Set it to the file for this host, as a host variable"
        )
    if options["package_checksum"] and path != "auto" and not download.is_download(options["package"]):
        verify(path, options["package_checksum"])
    try:
        return packages.built(server["target"]).path, []
    except RaftError as exc:
        if path != "auto":
            raise
        return "", [f"no upgrade was rehearsed, because {exc}"]


def plugin_file_names(variables: RunVariables) -> list[str]:
    """Return the names of the files that holdfast_plugins gives an empty host."""
    plugins = managed_plugins.parse(variables.value(managed_plugins.VARIABLE))
    return [name for plugin in plugins for name in plugin.files]


def new_plugins(variables: RunVariables, processor: str, archive_cache: str) -> tuple[Values, list[str]]:
    """Return the fields of the inventory's PluginSetup, and the verified executables of holdfast_plugins.

    There are no fields if the inventory has neither those nor a plugin directory.
    """
    options = {"settings": variables.value("holdfast_node_settings") or {}, "hcl": variables.text("holdfast_node_hcl")}
    setup = PluginSetup.of(rendering.added_items(options))
    plugins = managed_plugins.parse(variables.value(managed_plugins.VARIABLE))
    if not plugins:
        return (vars(setup) if setup.directory else {}), []
    source = download.Source("").with_mirror(variables)
    paths = [fetch_plugin(plugin, source, processor, prepare_cache(variables, archive_cache)) for plugin in plugins]
    managed = declarations_of(plugins, {os.path.basename(path): file_digest(path) for path in paths})
    fields = {"declarations": [*setup.declarations, *managed], "auto_register": True}
    # A path that is no directory stands for one that has only these plugins.
    return {**vars(setup), **fields, "directory": setup.directory or os.devnull}, paths
