# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The entries of a declared configuration, and their validation before any server is contacted."""

from __future__ import annotations

import dataclasses
import difflib
import json
import re
import typing as t

from ..._base.errors import RaftError
from ..._base.policy_tokens import tokens
from ..._base.reading import without_mark
from . import passwords, secret_fields

Fields = t.Mapping[str, t.Any]

KEYS = ("path", "data", "write_only", "create_only", "state", "delete_data")
POLICIES = "sys/policies/acl"
# Other spellings of a path, each with the one that is used instead.
ALIASES = ((r"^v1/", ""), (r"^sys/mounts/auth/", "sys/auth/"), (r"^sys/policy(?=/|$)", POLICIES))
MOUNT = re.compile(r"sys/(?:mounts|auth)/.+")


@dataclasses.dataclass(frozen=True)
class Entry:
    """One object of the API.

    The fields in `data` are compared with the server's. Those in `write_only` are sent when they have changed, and
    those in `create_only` when the object is created.
    """

    path: str
    data: Fields = dataclasses.field(default_factory=dict, repr=False)
    write_only: Fields = dataclasses.field(default_factory=dict, repr=False)
    present: bool = True
    create_only: Fields = dataclasses.field(default_factory=dict, repr=False)
    delete_data: bool = False  # The consent to the removal of a mount or a namespace.

    @property
    def is_mount(self) -> bool:
        """Return whether the entry is a secrets engine or an auth method."""
        return bool(MOUNT.fullmatch(self.path))

    @property
    def uncompared(self) -> Fields:
        """Return the fields that are neither compared with the server's nor shown."""
        return merged(self.write_only, self.create_only)

    @property
    def body(self) -> Fields:
        """Return the body of the request that creates the object."""
        return merged(self.data, self.uncompared)

    @property
    def secrets(self) -> list[str]:
        """Return the texts that no message may repeat."""
        secrets = list(texts_in(self.uncompared))
        for name, value in self.data.items():
            if secret_fields.has_secret(name, value):
                secrets += texts_in(value)
        for text in texts_in(self.data):
            secrets += passwords.found_in(text)
        return secrets

    def as_dict(self) -> dict[str, t.Any]:
        """Return the entry in the form that `parse` takes."""
        return {
            "path": self.path,
            "data": dict(self.data),
            "write_only": dict(self.write_only),
            "create_only": dict(self.create_only),
            "state": "present" if self.present else "absent",
            "delete_data": self.delete_data,
        }


@dataclasses.dataclass(frozen=True)
class Configuration:
    """The entries and the options of a run.

    `resend` has the paths to write even if nothing differs. With `resend_all`, so are all entries that have write-only
    fields. With `may_skip_credentials`, which is only for dry runs, an object with a credential is not compared if the
    token may not read it.
    """

    entries: t.Sequence[Entry]
    prune: t.Sequence[str] = ()
    resend: t.Sequence[str] = ()
    resend_all: bool = False
    allow_unmount: bool = False
    may_skip_credentials: bool = False


def texts_in(value: t.Any) -> t.Iterator[str]:
    """Yield the texts and numbers in a value, at any depth."""
    if isinstance(value, (dict, list)):
        items = value.values() if isinstance(value, dict) else value
        for item in items:
            yield from texts_in(item)
    elif value is not None and not isinstance(value, bool):
        yield str(value)


def merged(first: Fields, second: Fields) -> Fields:
    """Return the fields of both mappings, merging nested mappings too."""
    fields = dict(first)
    for name, value in second.items():
        nested = isinstance(value, dict) and isinstance(fields.get(name), dict)
        fields[name] = merged(fields[name], value) if nested else value
    return fields


def suggestion(name: str, known: t.Iterable[str], similarity: float = 0.8) -> str:
    """Return a question that suggests the known name most like `name`, or an empty string if none is like it."""
    matches = difflib.get_close_matches(name, list(known), n=1, cutoff=similarity)
    return f"; did you mean {matches[0]}?" if matches else ""


def api_path(raw_path: t.Any) -> str:
    """Return an API path in its usual spelling. Raise RaftError if `raw_path` is not a path."""
    if not isinstance(raw_path, str) or not raw_path.strip("/ "):
        raise RaftError("its path is missing or is not text; an example is sys/mounts/apps")
    path = raw_path.strip().strip("/")
    if {"", ".", ".."} & set(path.split("/")):
        raise RaftError(f"{path} has an empty or relative part; give the path after /v1/, such as sys/mounts/apps")
    if re.search(r"[\x00-\x1f\x7f-\x9f]", path):
        raise RaftError(f"{path!r} has a control character, which no server accepts in a path")
    for pattern, replacement in ALIASES:
        path = re.sub(pattern, replacement, path)
    return path


def parse(raw_entries: t.Any) -> list[Entry]:
    """Return the entries of a configuration. Raise RaftError for the first invalid one, without quoting its values."""
    if not isinstance(raw_entries, list):
        raise RaftError("it must be a list of entries such as {path: sys/mounts/apps, data: {type: kv-v2}}")
    entries: dict[str, Entry] = {}
    numbers: dict[str, int] = {}
    for number, item in enumerate(raw_entries, 1):
        try:
            entry = _entry(item)
        except RaftError as exc:
            raise RaftError(f"entry {number}: {exc}") from None
        first = numbers.setdefault(api_path(item["path"]), number)
        if first != number:
            raise RaftError(f"entries {first} and {number} have the same path, {entry.path}; merge them")
        if other := entries.get(entry.path):  # One is a mount, and the other is its `tune` path.
            if not (other.present and entry.present):
                first = numbers[f"{entry.path}/tune" if other.present else entry.path]
                raise RaftError(
                    f"entries {first} and {number} have the same path, {entry.path}, and one is absent; remove the "
                    "other"
                )
            entry = Entry(
                entry.path,
                data=merged(other.data, entry.data),
                write_only=merged(other.write_only, entry.write_only),
                create_only=merged(other.create_only, entry.create_only),
            )
        entries[entry.path] = entry
    return list(entries.values())


def _entry(item: t.Any) -> Entry:
    if not isinstance(item, dict):
        raise RaftError("it must be a dictionary with path and data")
    for key in item:
        if key not in KEYS:
            hint = suggestion(str(key), KEYS, 0.7) or "; the fields of the object belong in data"
            raise RaftError(f"it has the unknown key {key}{hint}")
    path = api_path(item.get("path"))
    state = item.get("state") or "present"
    if state not in ("present", "absent"):
        raise RaftError(f"the state of {path} must be present or absent")
    delete_data = item.get("delete_data") or False
    if not isinstance(delete_data, bool) or (delete_data and state != "absent"):
        raise RaftError(f"delete_data of {path} must be true or false, and true only with state: absent")
    if state == "absent":
        if MOUNT.fullmatch(path) and path.endswith("/tune"):
            raise RaftError(f"{path} cannot be absent; set its fields to their defaults instead")
        return Entry(path, present=False, delete_data=delete_data)
    data = _fields(item, "data", path)
    write_only = _fields(item, "write_only", path)
    create_only = _fields(item, "create_only", path)
    if repeated := _shared_field(create_only, merged(data, write_only)):
        raise RaftError(f"{repeated} of {path} is in create_only, and also in data or write_only; remove one")
    if secret := _secret_field(path, data):
        raise RaftError(
            f"{secret} of {path} is a secret that the server never returns; move it from data to write_only"
        )
    if path.startswith(f"{POLICIES}/"):
        data = _policy(path, data)
    if MOUNT.fullmatch(path) and path.endswith("/tune"):
        outer = {name: value for name, value in data.items() if name in ("description", "options", "plugin_version")}
        config = {name: value for name, value in data.items() if name not in outer}
        path = path[: -len("/tune")]
        data = {**outer, "config": config}
    return Entry(path, data, write_only, create_only=create_only)


def _shared_field(first: Fields, second: Fields) -> str:
    """Return the name of a value that both mappings have, at any depth, or an empty string."""
    for name in first.keys() & second.keys():
        if not (isinstance(first[name], dict) and isinstance(second[name], dict)):
            return str(name)
        if nested := _shared_field(first[name], second[name]):
            return f"{name}.{nested}"
    return ""


def _fields(item: Fields, key: str, path: str) -> Fields:
    fields = item.get(key)
    if fields is not None and not isinstance(fields, dict):
        raise RaftError(f"{key} of {path} must be a dictionary of fields")
    if _has_joined_field(fields):
        raise RaftError(
            f"{key} of {path} has a field whose name includes its value; write NAME: VALUE, with a space after the "
            "colon"
        )
    return fields or {}


def _has_joined_field(fields: t.Any) -> bool:
    """Return whether a mapping has a key such as `password:one`.

    YAML reads that as a name without a value, and names are shown.
    """
    if not isinstance(fields, dict):
        return False
    for name, value in fields.items():
        if value is None and re.search("[:=]", str(name)):
            return True
        if _has_joined_field(value):
            return True
    return False


def _secret_field(path: str, data: Fields) -> str:
    """Return a field of an auth method's object that belongs in write_only.

    A secrets engine may be KV, which returns every field.
    """
    if path.startswith("auth/"):
        for name in secret_fields.NEVER_RETURNED:
            if name in data:
                return name
    return ""


def _policy(path: str, data: Fields) -> Fields:
    """Return the fields of a policy, with its rules as text in `policy`.

    Raise RaftError if they are missing or unreadable.
    """
    text = data.get("policy", data.get("rules"))
    if isinstance(text, dict):  # ansible-core before 2.19 converts a JSON string to a dictionary.
        text = json.dumps(text)
    if not isinstance(text, str) or not text.strip():
        raise RaftError(f"{path} needs the field policy in data, as HCL or JSON")
    text = without_mark(text)
    try:
        tokens(text)
    except RaftError as exc:
        raise RaftError(f"{path}: {exc}") from None
    fields = {**data, "policy": text}
    fields.pop("rules", None)
    return fields
