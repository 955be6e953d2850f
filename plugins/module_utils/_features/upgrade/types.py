# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The check that a new program has the types of a cluster's mounts and seal.

The program itself is asked: an empty server of it has to mount each type. Seals are read from the executable, because
a server would contact their key services.
"""

from __future__ import annotations

import mmap
import os
import re
import typing as t

from ..._base import managed_plugins, overrides, server_texts
from ..._base.errors import ApiError, RaftError, Refused
from ..._base.products import HOLDFAST, OPENBAO, VAULT
from ..._base.reading import file_digest
from ..._base.text import shortened
from ..._cluster import plugin_catalog
from ..._cluster.plugin_mounts import LATEST
from ..._host.configuration.plugins import PluginSetup
from ..._host.configuration.settings import Settings
from ..._http.host_client import Api
from ..servers.mounts import Mount
from . import empty_server

SEAL_PACKAGE = re.compile(rb"go-kms-wrapping/(?:wrappers|v2)/([a-z0-9]+)")
MAX_PATHS = 10  # For each type in a message.
NOT_FOUND = "is neither built in nor registered as a plugin"
OVERRIDE = f"{overrides.MOUNT_TYPES.setting} skips this check"


def check(
    settings: Settings,
    old_plugins: PluginSetup,
    mounts: t.Sequence[Mount],
    data_dir: str,
    title: str,
    managed: t.Sequence[managed_plugins.Plugin] | None = None,
) -> None:
    """Raise Refused unless a server with `settings` can serve `mounts` and use its seal.

    `old_plugins` are those of the running server, and `title` names the new program. `managed` are the entries of
    holdfast_plugins, or None for an unmanaged server.
    """
    _check_removed(settings, old_plugins, mounts)
    try:
        unusable_seals = list(seal_errors(settings))
        mount_errors = _mount_errors(settings, old_plugins, mounts, data_dir)
    except (RaftError, OSError) as exc:
        raise Refused(
            f"{title} could not be asked which types it has: {exc}. The server was not restarted. Correct that, and "
            f"run again. {OVERRIDE}"
        ) from None
    errors = [*unusable_seals, *mount_errors.values()]
    if not errors:
        return
    remedy = "Disable these mounts, or keep the old version"
    if os.path.basename(settings.program) != HOLDFAST.program:
        remedy = (
            "Put each plugin into the plugin_directory of every host, and declare or register it "
            "(docs/start/releases.md). Or stop using it, or keep the old version"
        )
    if managed is not None and os.path.basename(settings.program) == OPENBAO.program:
        seals = needed_seals(settings) if unusable_seals else []
        remedy = _managed_remedy(settings, seals, list(mount_errors), managed) or remedy
    raise Refused(f"{title} cannot serve {'; '.join(errors)}. The server was not restarted. {remedy}. {OVERRIDE}")


def _managed_remedy(
    settings: Settings, seals: t.Sequence[str], mounts: t.Sequence[Mount], managed: t.Sequence[managed_plugins.Plugin]
) -> str:
    """Return the next step if holdfast_plugins can serve one of these seals and mounts, which have failed, or ""."""
    plugins = PluginSetup.of(settings.items)
    used = {(mount.kind, mount.name) for mount in mounts} | {("kms", seal) for seal in seals}
    if line := managed_plugins.line_for([key for key in used if not plugins.find(*key)], managed):
        return f"Put {line} into the inventory, and run the playbook upgrade"
    versions = managed_plugins.versions_by_type(managed)
    for mount in mounts:
        if mount.version not in (versions.get((mount.kind, mount.name), mount.version), LATEST):
            return "Run the playbook upgrade, which moves the mounts to the plugins of holdfast_plugins"
    return ""


def _check_removed(settings: Settings, old_plugins: PluginSetup, mounts: t.Sequence[Mount]) -> None:
    """Raise Refused if holdfast_plugins has lost a plugin that is in use, and no other block declares it."""
    plugins = PluginSetup.of(settings.items)
    for plugin in old_plugins.managed:
        users = [mount.path for mount in mounts if mount.version and (mount.kind, mount.name) == plugin[:2]]
        if plugin.kind == "kms" and plugin.name in needed_seals(settings):
            users = ["the seal"]
        if users and not plugins.find(plugin.kind, plugin.name):
            raise Refused(
                f"holdfast_plugins no longer has the {plugin.kind} plugin {plugin.name} {plugin.version}, which is "
                f"used by {shortened(users, MAX_PATHS)}. The server was not restarted. Put it back, or first stop "
                f"using it. {OVERRIDE}"
            )


def needed_seals(settings: Settings) -> list[str]:
    """Return the seals to look for in the program. holdfast rejects an unknown one when it checks its configuration."""
    program = os.path.basename(settings.program)
    if program == HOLDFAST.program:
        return []
    seals = {settings.variable("SEAL_TYPE"), *(block.kind for block in settings.blocks("seal"))}
    if program == VAULT.program:
        seals.discard("pkcs11")  # It is not among the public packages.
    return sorted(seals - {"", "shamir"})


def seal_errors(settings: Settings) -> t.Iterator[str]:
    """Yield each seal that the server could not use, with the reason."""
    plugins = PluginSetup.of(settings.items)
    for seal in needed_seals(settings):
        declarations = plugins.find("kms", seal)
        if not declarations and seal not in _built_in_seals(settings.program):
            yield f"the seal {seal}, which is neither built in nor declared as a plugin of the type kms"
        for plugin in declarations:
            if plugins.awaits_download(plugin):
                continue
            path = plugins.path(plugin)
            if path not in plugins.executables():
                yield f"the seal {seal}, because its plugin {path} is not an executable file"
            elif plugin.settings.get("sha256sum", "").lower() not in ("", file_digest(path)):
                yield f"the seal {seal}, because its plugin {path} does not have the declared sha256sum"


def _built_in_seals(program: str) -> set[str]:
    """Return the seals whose Go packages are linked into an executable."""
    with open(program, "rb") as stream, mmap.mmap(stream.fileno(), 0, access=mmap.ACCESS_READ) as content:
        return {name.decode() for name in SEAL_PACKAGE.findall(content)}


def _mount_errors(
    settings: Settings, old_plugins: PluginSetup, mounts: t.Sequence[Mount], data_dir: str
) -> dict[Mount, str]:
    """Return an error for each type and version that the server could not serve. The keys have no path."""
    if not mounts:
        return {}
    paths_by_plugin: dict[Mount, list[str]] = {}
    for mount in mounts:
        paths_by_plugin.setdefault(mount._replace(path=""), []).append(mount.path)
    plugins = PluginSetup.of(settings.items)
    owner = os.stat(next(filter(os.path.exists, (data_dir, plugins.directory, settings.program))))
    errors = {}
    with empty_server.running(settings, owner) as api:
        for number, (mount, paths) in enumerate(paths_by_plugin.items()):
            if reason := plugin_error(api, mount._replace(path=f"trial-{number}"), plugins, old_plugins):
                name = f"{mount.name} {mount.version}".strip()
                errors[mount] = f"{shortened(paths, MAX_PATHS)}, because the {mount.kind} type {name} {reason}"
    return errors


def plugin_error(api: Api, mount: Mount, plugins: PluginSetup, old_plugins: PluginSetup) -> str:
    """Return why the new program, whose empty server is at `api`, could not serve a mount, or ""."""
    declarations = plugins.find(mount.kind, mount.name)
    for plugin in declarations:
        if plugins.awaits_download(plugin) and mount.version in (plugin.version, LATEST):
            return ""
    old_versions = [plugin.version for plugin in old_plugins.find(mount.kind, mount.name)]
    was_declared = any(mount.version in (version, LATEST) for version in old_versions)
    if mount.sha256 and not (was_declared and old_plugins.auto_register is not False):
        # The registration is in the cluster's data, which the empty server lacks.
        if mount.sha256 in map(file_digest, plugins.executables()):
            return ""
        return "is registered as a plugin, but no executable in this host's plugin_directory has its checksum"
    if mount.kind == "database":
        return "" if _is_listed(api, mount) else NOT_FOUND
    reason = _trial_error(api, mount, plugins)
    if reason != NOT_FOUND or not declarations:
        return reason
    if not mount.version and declarations[0].version:
        return _unpinned_error(mount, declarations[0].version, plugins)
    return "is declared, but not registered: check its version, its file and plugin_auto_register"


def _trial_error(api: Api, mount: Mount, plugins: PluginSetup) -> str:
    """Mount a type in the empty server, and return the reason why an existing mount of it would not work, or ""."""
    table = "sys/auth" if mount.kind == "auth" else "sys/mounts"
    request: dict[str, t.Any] = {"type": mount.name}
    if mount.version:
        request["config"] = {"plugin_version": mount.version}
    try:
        api.request("POST", f"{table}/{mount.path}", request)
    except ApiError as exc:
        if exc.says(server_texts.PLUGIN_NOT_IN_CATALOG):
            return NOT_FOUND
        return f"cannot be mounted ({'; '.join(exc.errors)})"
    # A new mount gets the newest version of a plugin. An existing one does not.
    version = plugin_catalog.pinned_version(api.request("GET", table)["data"][f"{mount.path}/"])
    if version and not mount.version and not _is_listed(api, mount):
        return _unpinned_error(mount, version, plugins)
    return ""


def _unpinned_error(mount: Mount, version: str, plugins: PluginSetup) -> str:
    error = f"exists only as the plugin {version}, which a mount must ask for"
    if any(plugin in plugins.managed for plugin in plugins.find(mount.kind, mount.name)):
        return error  # The playbook upgrade moves the mount.
    command = "auth" if mount.kind == "auth" else "secrets"
    return (
        f"{error}. First run build with the old version, the plugin and plugin_auto_register: true, and then "
        f"`bao {command} tune -plugin-version={version} PATH`"
    )


def _is_listed(api: Api, mount: Mount) -> bool:
    catalog = api.request("GET", plugin_catalog.PATH)["data"]
    return mount.name in plugin_catalog.names(catalog, mount.kind, mount.version)
