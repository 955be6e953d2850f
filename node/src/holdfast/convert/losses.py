# SPDX-License-Identifier: Apache-2.0
"""The descriptions of what stays behind, in the operator's terms: the objects, and what their loss means."""

from __future__ import annotations

from collections.abc import Mapping

from holdfast.convert import kv
from holdfast.convert.spool import Spool
from holdfast.core.mounts.entry import MountEntry

Folders = Mapping[str, str]
"""The name of one object, for the storage key or the folder that has one record for each such object."""

NAMESPACES = "Namespaces do not move, and neither do the secrets, logins and tokens in them."
_USUAL: Folders = {
    "role/": "role",
    "roles/": "role",
    "static-role/": "static role",
    "user/": "user",
    "group/": "group",
}
_NO_CREDENTIALS = "Clients get no more credentials from it."
_NO_ROTATION = f"{_NO_CREDENTIALS} Passwords that it has rotated are lost, and must be reset."
_DIRECTORY: tuple[Folders, str] = {"library/": "library set"}, _NO_ROTATION
# For each type of secrets engine, its objects besides the usual ones, and the effect of its loss.
_ENGINES: dict[str, tuple[Folders, str]] = {
    "transit": (
        {"policy/": "key"},
        "Data that was encrypted with its keys becomes unreadable, so decrypt that data before the move.",
    ),
    "pki": (
        {"config/issuer/": "issuer", "config/key/": "key", "certs/": "certificate"},
        "Its certificates stay valid until they expire, but nobody can renew or revoke them, and its CRLs and OCSP "
        "responses are no longer served.",
    ),
    "ssh": (
        {"config/issuer/": "issuer", "config/ca_public_key": "issuer"},
        "Clients get no more SSH certificates or one-time passwords from it.",
    ),
    "totp": ({"key/": "key"}, "Their codes can no longer be generated or checked."),
    "database": ({"config/": "connection"}, _NO_ROTATION),
    "ldap": _DIRECTORY,
    "openldap": _DIRECTORY,
    "rabbitmq": ({"config/connection": "connection"}, _NO_CREDENTIALS),
    "kubernetes": ({}, _NO_CREDENTIALS),
}
_AUTH: tuple[Folders, str] = {"cert/": "trusted certificate"}, "Nobody can log in with it, and its tokens stop working."


def counted(old: Spool, folders: Folders, prefix: str = "") -> str:
    """Return the numbers of objects below `prefix`, such as "2 keys, 1 role", or "" if there are none."""
    counts = dict.fromkeys(folders.values(), 0)
    for folder, name in folders.items():
        counts[name] += len(old.keys(prefix + folder))
    phrases = []
    for name, count in counts.items():
        if count:
            noun = name if count == 1 else _plural(name)
            phrases.append(f"{count} {noun}")
    return ", ".join(phrases)


def _plural(name: str) -> str:
    return name.replace("policy", "policie") + "s"


def _secrets_folder(old: Spool, mount: MountEntry) -> str:
    """Return the folder of a KV mount that has one record for each secret."""
    folder = ""
    if old.keys(f"{mount.data}{mount.more.get(kv.BACKEND_UUID)}/"):
        folder = f"{mount.more[kv.BACKEND_UUID]}/"
    versioned = (mount.options or {}).get("version") == "2"
    return f"{folder}metadata/" if versioned else ""


def of_mount(old: Spool, mount: MountEntry, obstacle: str) -> str:
    """Return the sentences about a mount that stays behind because of `obstacle`."""
    start = f"This {mount.type} mount stays behind, because {obstacle}."
    if not old.keys(mount.data):
        return f"{start} It is empty."
    if mount.type == "kv":
        objects = counted(old, {_secrets_folder(old, mount): "secret"}, mount.data)
        effect = ""
    else:
        folders, effect = _AUTH if mount.table == "auth" else _ENGINES.get(mount.type, ({}, ""))
        objects = counted(old, {**folders, **_USUAL}, mount.data)
    objects = objects or "settings or other data"
    effect = effect or "Clients can no longer use it."
    return f"{start} It has {objects}. {effect}"
