# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The recovery of items from snapshots: their places in the running cluster, the comparison, and the writes."""

from __future__ import annotations

import typing as t

from ..._base import kv
from ..._base.errors import ApiError, Forbidden, NotFound, RaftError, Sealed
from ..._cluster import capabilities, namespaces
from ..._http.bulk.meter import Meter
from ..._http.bulk.reader import is_transient
from ..._http.client import Client
from ..configure.mounts import read_table, sees_all
from . import values
from .extract import SavedItem
from .live import LiveCluster
from .names import POLICIES, Wanted, mount_of
from .objects import Conflict, Mount, PlainSecret, Policy, Recoverable, UnusableSecret
from .versioned import VersionedSecret

R = t.TypeVar("R", bound=Recoverable)


class Recovery:
    """One run. `objects` has the objects of each item."""

    def __init__(self, live: LiveCluster, wanted: Wanted, overwrite: bool) -> None:
        self._live = live
        self._wanted = wanted
        self._overwrite = overwrite
        self.objects: dict[str, list[Recoverable]] = {}

    @property
    def due(self) -> list[Recoverable]:
        due = []
        for objects in self.objects.values():
            due += [recoverable for recoverable in objects if recoverable.is_due(self._overwrite)]
        return due

    def compare(self, saved_items: t.Mapping[str, SavedItem], unfinished: t.Collection[str] = ()) -> None:
        """Compare the items with the cluster.

        Of two that overlap, the first with a value counts. Raise RaftError if one has no place there.

        `unfinished` names the objects that an interrupted run was about to create.
        """
        item_namespaces = {item: contents.get("namespace", "") for item, contents in saved_items.items()}
        tables = {namespace: self._mounts_in(namespace) for namespace in sorted(set(item_namespaces.values()))}
        placed: dict[str, Recoverable] = {}
        for item, contents in saved_items.items():
            self.objects[item] = list(self._place(item, contents, tables[item_namespaces[item]], unfinished))
            for recoverable in self.objects[item]:
                earlier = placed.setdefault(recoverable.name, recoverable)
                if recoverable.has_value and not earlier.has_value:
                    placed[recoverable.name] = recoverable
        for item, objects in self.objects.items():
            self.objects[item] = [recoverable for recoverable in objects if placed[recoverable.name] is recoverable]

        # A mount may only be hidden from this token. Reading its secrets then raises Forbidden.
        mounts = [mount for mount in placed.values() if isinstance(mount, Mount)]
        new_mounts = [mount for mount in mounts if mount.name not in tables[mount.namespace]]
        absent_mounts = tuple(mount.name for mount in new_mounts if sees_all(self._client(mount.namespace)))

        def compare_object(recoverable: Recoverable) -> None:
            recoverable.compare(self._live, resumes=recoverable.name in unfinished)

        present = [placed[name] for name in placed if not name.startswith(absent_mounts)]
        absent = self._live.absent(filter(None, (recoverable.listed_path for recoverable in present)))
        present = [recoverable for recoverable in present if recoverable.listed_path not in absent]
        self._each("Comparing", present, compare_object)
        self._plan_versions()

    def _client(self, namespace: str) -> Client:
        return self._live.leader.below(namespace) if namespace else self._live.leader

    def _mounts_in(self, namespace: str) -> dict[str, t.Any]:
        """Return the mounts of a namespace by their whole paths. Raise RaftError if it is gone or sealed."""
        try:
            table = read_table(self._client(namespace))
        except (NotFound, Sealed) as exc:
            if not namespace:
                raise
            if isinstance(exc, NotFound):
                raise RaftError(
                    f"the namespace {namespace} no longer exists. Create it again, and repeat the run"
                ) from exc
            raise RaftError(
                f"the namespace {namespace} is sealed or locked. Unseal or unlock it, and repeat the run"
            ) from exc
        return {namespace + path: mount for path, mount in table.items()}

    def _is_namespace(self, path: str) -> bool:
        """Return whether the token sees a namespace at this path. Otherwise the server refuses a mount there."""
        try:
            return bool(self._live.read(namespaces.endpoint(path)))
        except ApiError as exc:
            if is_transient(exc):
                raise
            return False

    def _plan_versions(self) -> None:
        """Plan the writes to KV version 2, with the settings that each mount will have by then."""
        secrets = [secret for secret in self.due if isinstance(secret, VersionedSecret)]
        settings: dict[str, values.Fields | None] = {
            mount.name: mount.saved_settings for mount in self.due if isinstance(mount, Mount)
        }

        def read_settings(mount: str) -> None:
            try:
                settings[mount] = values.settings(self._live.read(f"{mount}config") or {})
            except Forbidden:
                settings[mount] = None

        unchanged_mounts = {secret.mount for secret in secrets} - set(settings)
        self._live.each(read_settings, sorted(unchanged_mounts))
        self._each("Planning", secrets, lambda secret: secret.plan(self._live, self._overwrite, settings[secret.mount]))

    def _place(
        self, item: str, contents: SavedItem, table: t.Mapping[str, t.Any], unfinished: t.Collection[str]
    ) -> t.Iterator[Recoverable]:
        namespace = contents.get("namespace", "")
        target = self._wanted.targets[item]
        folder = namespace + POLICIES if "policies" in contents else namespace
        if not target.startswith(folder):
            raise RaftError(f"{item} can be recovered only into its own namespace. Name a path below {folder}")
        for name, policy in contents.get("policies", {}).items():
            yield Policy(self._wanted.target(item, name), policy)
        if "mount" not in contents:
            return
        saved = contents["mount"]
        is_whole_mount = item == saved["path"]
        mount = mount_of(table, target)
        if not mount:
            mount = target if is_whole_mount else mount_of([saved["path"]], target)
        if not mount:
            place = f" in the namespace {namespace}" if namespace else ""
            raise RaftError(
                f"holdfast_items_to is in no mount that this token can use{place}. Enable a KV mount for {target}, or "
                "correct the path"
            )
        top_folder = namespace + mount[len(namespace) :].partition("/")[0] + "/"
        if mount not in table and self._is_namespace(top_folder):
            raise RaftError(
                f"{target} is in another namespace than the one that {item} came from. Name another path in "
                "holdfast_items_to"
            )
        for path in table:
            if path.startswith(mount) and path != mount:
                raise RaftError(
                    f"{mount} cannot be mounted, because {path} is a mount now. Name another path in holdfast_items_to"
                )
        entry = table.get(mount, saved["entry"])
        if entry["type"] not in kv.ENGINES:
            raise RaftError(
                f"{mount} is a {entry['type']} mount in the running cluster. Name a KV mount in holdfast_items_to"
            )
        if mount not in table or mount in unfinished or (is_whole_mount and target == mount):
            yield Mount(mount, saved, table.get(mount), namespace)
        for name, secret in sorted(contents["secrets"].items()):
            path = self._wanted.target(item, name)
            if kv.version(entry) == 2:
                yield VersionedSecret(path, mount, secret, is_copy=path != name)
            elif secret["versions"]:
                yield PlainSecret(path, secret)
            else:
                yield UnusableSecret(path)
        for name, error in sorted(contents.get("unreadable", {}).items()):
            yield UnusableSecret(self._wanted.target(item, name), error)

    def check_permissions(self) -> None:
        """Raise Forbidden if the token may not make all of the writes."""
        needs = {}
        for recoverable in self.due:
            needs.update(recoverable.needs())
        capabilities.check(self._live.leader, needs)

    def write(self) -> None:
        """Write the objects that are due. Policies come last, because one of them may be the token's own."""
        for kinds in (Mount, (PlainSecret, VersionedSecret), Policy):
            objects = [recoverable for recoverable in self.due if isinstance(recoverable, kinds)]
            self._each("Writing", objects, self._write, stops_if_forbidden=False)

    def _write(self, recoverable: Recoverable) -> None:
        try:
            recoverable.write(self._live)
        except Conflict:
            recoverable.has_conflict = True
            return
        if recoverable.misstored:
            recoverable.fail(
                f"it was written, but the server has not stored {' and '.join(recoverable.misstored)} as sent"
            )
        else:
            recoverable.is_written = True

    def _each(
        self, activity: str, objects: t.Sequence[R], work: t.Callable[[R], None], stops_if_forbidden: bool = True
    ) -> None:
        """Call `work` for all objects. An error that concerns one secret or policy does not stop the others."""

        def attempt(recoverable: R) -> None:
            try:
                work(recoverable)
            except ApiError as exc:
                if isinstance(recoverable, Mount) or is_transient(exc):
                    raise
                if isinstance(exc, Forbidden) and stops_if_forbidden:
                    raise
                recoverable.fail(str(exc))

        self._live.each(attempt, objects, Meter(activity, len(objects)))
