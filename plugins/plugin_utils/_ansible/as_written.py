# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host's variables as the user has written them. Nothing here evaluates a template or returns decrypted text.

Before ansible-core 2.19, every string is a template unless it is marked as unsafe. Since then, only marked ones are.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import re
import typing as t

from ansible import template
from ansible.parsing import vault
from ansible.plugins.loader import vars_loader
from ansible.vars import plugins as vars_plugins

from ...module_utils._base import ansible_yaml, secret_files
from ...module_utils._base.errors import KeyStoreError
from . import vault_files
from .written_values import Encrypted, Template, Withheld


def variables_of(hostvars: t.Any, loader: t.Any, host: str) -> dict[str, t.Any]:
    """Return a host's variables as plain data, in which a value can also be a Template, Encrypted or Withheld."""
    variables = hostvars.raw_get(host)  # This loads the host's files, so it comes first.
    sources = variables.get("ansible_inventory_sources") or ()
    withheld = _names_in_encrypted_files(loader) | _names_in_encrypted_inventories(loader, sources)
    withheld |= _names_from_vars_plugins(loader, sources, hostvars._inventory.get_host(host))
    written = {str(name): _as_written(value) for name, value in variables.items()}
    return {name: Withheld(hash(repr(value))) if name in withheld else value for name, value in written.items()}


def _as_written(value: t.Any) -> t.Any:
    if ciphertext := _ciphertext(value):
        return Encrypted(ciphertext)
    if isinstance(value, t.Mapping):
        return {_plain(key): _as_written(inner) for key, inner in value.items()}
    if isinstance(value, (list, tuple)):
        return [_as_written(element) for element in value]
    if isinstance(value, str) and ansible_yaml.is_template(value) and _is_trusted(value):
        return Template(_plain(value))
    return _plain(value)


def _plain(value: t.Any) -> t.Any:
    """Return a scalar in one of Python's own types, because those of Ansible have no YAML form."""
    return json.loads(json.dumps(value, default=str))


def _ciphertext(value: t.Any) -> str:
    if helper := getattr(vault, "VaultHelper", None):
        return str(helper.get_ciphertext(value, with_tags=False) or "")
    return bytes(getattr(value, "_ciphertext", b"")).decode()


def _is_trusted(text: str) -> bool:
    if is_trusted := getattr(template, "is_trusted_as_template", None):
        return bool(is_trusted(text))
    return not hasattr(text, "__UNSAFE__")


def _names_in_encrypted_files(loader: t.Any) -> set[str]:
    """Return the names in the encrypted files of variables that Ansible has loaded, and in pipes such as -e @<(…)."""
    names: set[str] = set()
    for path, content in loader._FILE_CACHE.items():
        if isinstance(content, t.Mapping) and (not os.path.isfile(path) or secret_files.has_vault_header(path)):
            names.update(content)
    return names


def _names_in_encrypted_inventories(loader: t.Any, sources: t.Iterable[str]) -> set[str]:
    """Return each word that an encrypted inventory assigns a value to, in YAML, JSON, INI or TOML."""
    names: set[str] = set()
    for path in _inventory_files(sources):
        if secret_files.has_vault_header(path):
            with contextlib.suppress(KeyStoreError):  # Without the password, Ansible has not read it either.
                text = vault_files.read(loader, path).decode(errors="replace")
                names.update(re.findall(r"""(\w+)["']?\s*[:=]""", text))
    return names


def _names_from_vars_plugins(loader: t.Any, sources: t.Iterable[str], host: t.Any) -> set[str]:
    """Return the names that a host gets from vars plugins other than Ansible's own. Any of them may decrypt."""
    directories = {loader.get_basedir()}
    for source in filter(os.path.exists, sources):
        directories.add(source if os.path.isdir(source) else os.path.dirname(source))
    names: set[str] = set()
    for plugin in map(vars_loader.get, list(vars_loader._plugin_instance_cache)):
        if plugin and plugin.ansible_name.rpartition(".")[2] != "host_group_vars":
            for directory, entities in itertools.product(directories, (host.get_groups(), [host])):
                names.update(_variables_from(plugin, loader, directory, entities))
    return names


def _variables_from(plugin: t.Any, loader: t.Any, directory: str, entities: list[t.Any]) -> t.Any:
    # Before ansible-core 2.20, a plugin may have get_host_vars and get_group_vars instead of get_vars.
    if get_plugin_vars := getattr(vars_plugins, "get_plugin_vars", None):
        return get_plugin_vars(loader, plugin, directory, entities)
    return plugin.get_vars(loader, directory, entities)


def _inventory_files(sources: t.Iterable[str]) -> t.Iterator[str]:
    for source in sources:
        if os.path.isfile(source):
            yield source
        elif os.path.isdir(source):
            names = set(os.listdir(source)) - {"group_vars", "host_vars"}
            yield from _inventory_files(os.path.join(source, name) for name in names if not name.startswith("."))
