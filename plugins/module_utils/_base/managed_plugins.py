# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The entries of holdfast_plugins, and the names that follow from them. No I/O."""

from __future__ import annotations

import hashlib
import re
import typing as t

from .errors import NothingChanged
from .lists import without_brackets

VARIABLE = "holdfast_plugins"
OLDEST_SERVER = (2, 6)  # the first OpenBao with plugins for seals
NEEDS_REPLACEMENTS = (2, 7)  # the first OpenBao without the types of REPLACEMENTS
FILE_PREFIX = "holdfast-plugin-"  # It tells these plugins from those that users install themselves.
# The kind of a `plugin` block, by the first word of a plugin's name.
KINDS = {"auth": "auth", "secrets": "secret", "database": "database", "kms": "kms"}
# The types that differ from the rest of a plugin's name.
TYPES = {
    "kms-alicloud": ("alicloudkms",),
    "kms-aws": ("awskms",),
    "kms-azure": ("azurekeyvault",),
    "kms-gcp": ("gcpckms",),
    "kms-oci": ("ocikms",),
    "secrets-ldap": ("ldap", "openldap"),
}
DATABASE_SUFFIX = "-database-plugin"
# The plugins for the types that OpenBao has built in until 2.6, with the newest known version of each.
REPLACEMENTS = {
    "auth-kerberos": "0.1.0",
    "auth-ldap": "0.2.0",
    "auth-radius": "0.2.0",
    "kms-alicloud": "0.1.2",
    "kms-aws": "0.1.1",
    "kms-azure": "0.1.1",
    "kms-gcp": "0.1.1",
    "kms-oci": "0.1.1",
    "kms-pkcs11": "0.4.0",
    "secrets-ldap": "0.1.1",
}
NAME = re.compile(rf"({'|'.join(KINDS)})(-[a-z0-9_]+)+")
VERSION = re.compile(r"v(0|[1-9][0-9]*)(\.(0|[1-9][0-9]*)){2}(-[0-9A-Za-z]+([.-][0-9A-Za-z]+)*)?")
FORMS = (
    "write a name and a whole version, such as `auth-ldap 0.2.0`, or a dictionary with name, version, src and "
    "checksum. A name begins with auth-, secrets-, database- or kms-"
)


class Plugin(t.NamedTuple):
    """One entry. `version` begins with v. `src` is a file or a URL, or empty for the published release."""

    name: str
    version: str
    src: str = ""
    checksum: str = ""

    @property
    def kind(self) -> str:
        return KINDS[self.name.partition("-")[0]]

    @property
    def types(self) -> tuple[str, ...]:
        """Return the names under which mounts or the seal ask for the plugin."""
        name = self.name.partition("-")[2]
        if self.kind == "database":
            name += DATABASE_SUFFIX
        return TYPES.get(self.name, (name,))

    @property
    def file(self) -> str:
        """Return the name of the executable on a host. A catalog stores it, so it depends on nothing else."""
        return f"{FILE_PREFIX}{self.name}-{self.version}"

    @property
    def files(self) -> list[str]:
        """Return `file`, and the name of a copy that shows that the executable has matched the entry's checksum.

        The catalogs and snapshots of 0.11.0 name that copy, and no server can lead with them without it.
        """
        if not self.checksum:
            return [self.file]
        return [self.file, f"{self.file}-{hashlib.sha256(self.checksum.encode()).hexdigest()[:8]}"]


def name_in_file(file: str) -> str:
    """Return the name of the plugin whose executable is called `file`."""
    return VERSION.split(file[len(FILE_PREFIX) :])[0].rstrip("-")


def parse(entries: t.Any) -> list[Plugin]:
    """Return the plugins in a value of holdfast_plugins. Raise Refused if it is invalid."""
    if isinstance(entries, str):
        entries = [entry for entry in without_brackets(entries).split(",") if entry.strip()]
    if not isinstance(entries or [], (list, tuple)):
        raise NothingChanged(f"{VARIABLE} must be a list, such as [kms-aws 0.1.1, auth-ldap 0.2.0]")
    plugins = [_entry(entry, number) for number, entry in enumerate(entries or (), 1)]
    declared = set()
    for plugin in plugins:
        for name in plugin.types:
            if (plugin.kind, name) in declared:
                raise NothingChanged(f"{VARIABLE} has the {plugin.kind} type {name} twice; remove one entry")
            declared.add((plugin.kind, name))
    return plugins


def _entry(entry: t.Any, number: int) -> Plugin:
    """Return the plugin of one entry. No error quotes it, because a URL may hold a secret."""
    fields: dict[str, str] = {}
    if isinstance(entry, t.Mapping):
        fields = {str(key): str(value).strip() for key, value in entry.items() if value is not None}
    elif isinstance(entry, str) and len(entry.split()) == 2:
        fields = dict(zip(Plugin._fields, entry.split()))
    version = fields.get("version", "")
    fields["version"] = version if version.startswith("v") else f"v{version}"
    is_named = NAME.fullmatch(fields.get("name", "")) and VERSION.fullmatch(fields["version"])
    if not is_named or not set(fields) <= set(Plugin._fields):
        raise NothingChanged(f"{VARIABLE}: entry {number} is invalid; {FORMS}")
    plugin = Plugin(**fields)
    if plugin.src and not plugin.checksum:
        raise NothingChanged(f"{VARIABLE}: the src of {plugin.name} needs a checksum, such as sha256:9f86d081…")
    return plugin


def versions_by_type(plugins: t.Iterable[Plugin]) -> dict[tuple[str, str], str]:
    """Return the version for each kind and type of mount that these plugins serve."""
    return {(plugin.kind, name): plugin.version for plugin in plugins if plugin.kind != "kms" for name in plugin.types}


def replacement(kind: str, type_name: str) -> str:
    """Return the entry for a type that OpenBao has built in until 2.6, or "" for any other."""
    for name, version in REPLACEMENTS.items():
        plugin = Plugin(name, version)
        if plugin.kind == kind and type_name in plugin.types:
            return f"{name} {version}"
    return ""


def line_for(types: t.Collection[tuple[str, str]], plugins: t.Iterable[Plugin] = ()) -> str:
    """Return the inventory's line with `plugins` and those that provide these kinds and types, or "" if none does.

    Entries with a checksum are left to the user.
    """
    added = sorted({replacement(kind, type_name) for kind, type_name in types} - {""})
    kept = ["…" if plugin.checksum else f"{plugin.name} {plugin.version[1:]}" for plugin in plugins]
    return f"`{VARIABLE}: [{', '.join([*kept, *added])}]`" if added else ""
