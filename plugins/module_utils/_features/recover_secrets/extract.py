# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The program that restores a snapshot in the sandbox, and reads the items to recover from that copy."""

from __future__ import annotations

import contextlib
import difflib
import itertools
import typing as t

from ..._base import kv
from ..._base.errors import ApiError, NotFound, RaftError
from ..._host.sandbox.browser import Browser
from ..._host.sandbox.order import Order
from ..._http.bulk import metadata as bulk_metadata
from ..._http.bulk.meter import Meter
from ..._http.bulk.reader import Json
from ..._http.host_client import Api
from ..drill import inside
from . import transfer, values
from .names import POLICIES, mount_of
from .values import Fields


class SavedSecret(t.TypedDict):
    """A secret in a snapshot. `versions` has the JSON text of the readable versions by their numbers, oldest first."""

    versions: dict[str, str]
    created: dict[str, str]  # The creation times of all versions, which identify them.
    expires: bool  # Whether the current version has a deletion time.
    settings: Fields


class SavedMount(t.TypedDict):
    """A KV mount in a snapshot: its entry in the mount table, and the settings at its path `config`."""

    path: str
    entry: Fields
    settings: Fields


class SavedItem(t.TypedDict, total=False):
    """The contents of one item in a snapshot. If there are none, `absent` is set to a hint, which may be empty."""

    absent: str
    namespace: str  # Empty for the root.
    mount: SavedMount
    secrets: dict[str, SavedSecret]
    deleted: dict[str, int]  # The secrets whose current version was already deleted or destroyed, with its number.
    unreadable: dict[str, str]  # The secrets that the restored server cannot read, with its error.
    policies: dict[str, Fields]


def current_version(secret: SavedSecret) -> int:
    """Return the number of a secret's newest version, or 0 if it has no numbered versions."""
    return max(map(int, secret["created"]), default=0)


class Extractor:
    """A reader of items from a server, with a root token."""

    def __init__(self, api: Api, lists_metadata: bool = True) -> None:
        self._lists_metadata = lists_metadata
        self._browser = Browser(api, values.parse)
        self._tree = self._browser.namespaces()
        self._mounts: dict[str, Json] = {}
        for namespace in self._tree.serving:
            table = self._browser.get(f"{namespace}sys/mounts")
            self._mounts.update({namespace + path: mount for path, mount in table.items()})

    def parts(self, items: t.Iterable[str]) -> t.Iterator[dict[str, SavedItem]]:
        """Yield the contents of the items in parts, so that only a few values are in memory at a time."""
        for item in items:
            namespace = self._namespace_of(item)
            if namespace:
                yield {item: {"namespace": namespace}}
            mount = mount_of(self._mounts, item)
            if item.startswith(namespace + POLICIES):
                yield {item: self._policies(item, namespace + POLICIES)}
            elif len(item) <= len(namespace):
                yield {item: {"absent": "that is a namespace: name its KV mounts or its policies"}}
            elif item.startswith(f"{namespace}auth/"):
                raise RaftError(f"{item} is an auth path. Only KV secrets, KV mounts and policies can be recovered")
            elif not mount:
                yield {item: {"absent": self._similar_mounts(item)}}
            elif (mount_type := self._mounts[mount]["type"]) not in kv.ENGINES:
                yield {item: {"absent": f"{mount} is a {mount_type} mount, and only KV mounts can be recovered"}}
            else:
                yield from ({item: part} for part in self._secrets(item, mount))

    def _namespace_of(self, item: str) -> str:
        """Return the namespace of an item. Raise RaftError if it cannot be read, since it may well have the item."""
        namespace = max((path for path in ("", *self._tree.paths) if f"{item}/".startswith(path)), key=len)
        if namespace in self._tree.sealed:
            raise RaftError(
                f"{item} is in the namespace {namespace}, which is locked or has its own seal. Restore the snapshot "
                "into a separate cluster, unseal the namespace there, and copy the item (see "
                "docs/operate/recover-secrets.md)"
            )
        return namespace

    def _secrets(self, item: str, mount: str) -> t.Iterator[SavedItem]:
        entry = self._mounts[mount]
        versioned = kv.version(entry) == 2
        relative_path = item[len(mount) :]
        paths = self._browser.secrets(mount, versioned, relative_path) if item.endswith("/") else [relative_path]
        deleted = {}
        unreadable = {}

        def read(path: str, metadata: Json) -> SavedSecret | None:
            try:
                secret = self._secret(mount, versioned, path, metadata)
            except ApiError as exc:
                if item.endswith("/") or not isinstance(exc, NotFound):
                    unreadable[mount + path] = str(exc)
                return None
            current = current_version(secret)
            if current and str(current) not in secret["versions"]:  # An older version must not take its place.
                deleted[mount + path] = current
                return None
            return secret

        has_secrets = False
        results = ((path, read(path, metadata)) for path, metadata in self._prepared(mount, versioned, paths))
        while batch := list(itertools.islice(results, bulk_metadata.BATCH_SIZE)):
            if secrets := {mount + path: secret for path, secret in batch if secret}:
                has_secrets = True
                yield {"secrets": secrets}
        deleted = dict(sorted(deleted.items()))
        if has_secrets or unreadable or not relative_path:
            fields = {name: entry[name] for name in values.MOUNT_FIELDS if entry.get(name)}
            settings = values.settings(self._browser.get(f"{mount}config")) if versioned else {}
            saved_mount: SavedMount = {"path": mount, "entry": fields, "settings": settings}
            yield {"mount": saved_mount, "secrets": {}, "deleted": deleted, "unreadable": unreadable}
        elif deleted:
            yield {"absent": "it was already deleted, or has expired since; try `bao kv undelete`", "deleted": deleted}
        else:
            yield {"absent": self._similar_secrets(mount, versioned, relative_path)}

    def _prepared(self, mount: str, versioned: bool, paths: t.Sequence[str]) -> t.Iterator[tuple[str, Json]]:
        """Yield each path with any metadata that is known, while the reads of its values are in flight."""
        meter = Meter("Reading secrets", len(paths))
        if versioned:
            for entry in bulk_metadata.secrets(self._browser, mount, paths, self._lists_metadata):
                meter.advance()
                yield entry
            return
        with self._browser.reading_ahead((mount + path, "") for path in paths):
            for path in paths:
                meter.advance()
                yield path, {}

    def _secret(self, mount: str, versioned: bool, path: str, listed: Json) -> SavedSecret:
        if not versioned:
            value = values.text(self._browser.get(mount + path))
            return {"versions": {"": value}, "created": {}, "expires": False, "settings": {}}
        metadata = listed or self._browser.get(f"{mount}metadata/{path}")
        records = metadata.get("versions") or {}
        current_record = records.get(str(metadata["current_version"]), {})
        return {
            "versions": {number: values.text(data) for number, data in self._browser.versions(mount, path, records)},
            "created": {number: record["created_time"] for number, record in records.items()},
            "expires": bool(kv.deletion_time(current_record)),
            "settings": values.settings(metadata),
        }

    def _similar_mounts(self, item: str) -> str:
        """Suggest the same path in the KV mounts that have a similar name."""
        parts = item.split("/")
        candidates = []
        for mount, entry in self._mounts.items():
            if entry["type"] in kv.ENGINES:
                depth = mount.count("/")
                candidates.append(mount + "/".join(parts[depth:]))
        return _question(difflib.get_close_matches(item, candidates, cutoff=0.75))

    def _similar_secrets(self, mount: str, versioned: bool, path: str) -> str:
        """Suggest names that differ in the first part of `path` that does not exist."""
        folder = ""
        parts = path.split("/")
        children = self._browser.children(mount, versioned, folder)
        if versioned and parts[0] in ("data", "metadata") and f"{parts[0]}/" not in children and len(parts) > 1:
            return f"did you mean {mount}{'/'.join(parts[1:])}?"
        while len(parts) > 1 and f"{parts[0]}/" in children:
            folder += f"{parts.pop(0)}/"
            children = self._browser.children(mount, versioned, folder)
        if parts == ["*"]:
            return _question([mount + folder])
        suggestions = []
        for name in difflib.get_close_matches(parts[0], children):
            suggestion = mount + folder + name
            if name.endswith("/"):
                suggestion += "/".join(parts[1:])
            suggestions.append(suggestion)
        return _question(suggestions)

    def _policies(self, item: str, folder: str) -> SavedItem:
        stored_names = [name for name in self._browser.keys(folder) if name != "root"]
        wanted_name = item[len(folder) :].lower()
        if item.endswith("/"):
            paths = [folder + name for name in stored_names if name.startswith(wanted_name)]
        else:
            paths = [folder + name for name in stored_names if name == wanted_name]
        if not paths:
            suggestions = [folder + name for name in difflib.get_close_matches(wanted_name, stored_names)]
            return {"absent": _question(suggestions)}
        policies = {}
        for path in paths:
            with contextlib.suppress(NotFound):  # OpenBao still lists a policy that has expired.
                policies[path] = values.policy(self._browser.get(path))
        return {"policies": policies} if policies else {"absent": "it has expired"}


def _question(names: t.Sequence[str]) -> str:
    return f"did you mean {' or '.join(names)}?" if names else ""


def extract(order: Order, report: dict[str, t.Any]) -> None:
    """Add the `items` of `order.task` to `report`, encrypted with its `key`."""
    with inside.restored(order, report) as server:
        Browser(server.api).lift_rate_limits()
        Browser(server.api).disable_audit()
        extractor = Extractor(server.api, bulk_metadata.offers_listing(order.product, report["version"]))
        report["result"] = transfer.encrypt(order.task["key"], extractor.parts(order.task["items"]))


def main() -> None:
    inside.main(extract)
