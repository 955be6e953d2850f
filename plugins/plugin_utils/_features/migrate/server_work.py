# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The requests with which a migration examines and tidies a cluster."""

from __future__ import annotations

import typing as t

from ....module_utils._base import kv, progress
from ....module_utils._cluster import module_base
from ....module_utils._cluster.contents.reader import Reader
from ....module_utils._cluster.contents.source import Json
from ....module_utils._cluster.module_base import Caller
from ....module_utils._features.migrate import target, tls12


class NewCluster(t.NamedTuple):
    """The new cluster's contents, the types that it can mount, and its listeners' responses to TLS 1.2."""

    contents: list[str]
    types: dict[str, list[str]]
    admits_tls12: t.Mapping[str, t.Any]


def read_new_cluster(caller: Caller) -> NewCluster:
    """Examine the new cluster. A server logs the handshake with TLS 1.2 if it refuses it."""
    with _reader(caller) as reader:
        return NewCluster(target.contents(reader), target.plugin_types(reader), tls12.probe(reader.leader.settings))


def read_declared(caller: Caller, types: t.Iterable[str]) -> dict[str, list[str]]:
    """Return the fields of these types of mounts. Each is mounted for a moment, even in check mode."""
    with _reader(caller) as reader:
        return target.declared(reader, types)


def read_rotations(caller: Caller) -> dict[str, str]:
    with _reader(caller) as reader:
        return target.rotations(reader)


def tidy_copy(caller: Caller, remove: t.Collection[str], settings: t.Sequence[Json]) -> None:
    """Write the `changed_settings` of a report that have a value, and remove the mounts that were left behind."""
    with _reader(caller) as reader:
        removed = [(prefix, path) for prefix, path, _mount in target.all_mounts(reader) if prefix + path in remove]
        for setting in target.missing_settings(reader, settings):
            reader.leader.patch(kv.quoted(setting["name"]), {setting["field"]: setting["value"]})
            progress.record(f"set {setting['field']} in {setting['name']}")
        for prefix, path in removed:
            reader.leader.delete(kv.quoted(prefix + target.table_entry(path)))
            progress.record(f"removed {prefix}{path}")


def revoke_jobs(caller: Caller, hosts: t.Iterable[str]) -> None:
    """Revoke the tokens with which these hosts save scheduled snapshots."""
    with _reader(caller) as reader:
        for accessor in target.snapshot_tokens(reader, hosts):
            reader.leader.put("auth/token/revoke-accessor", {"accessor": accessor})
            progress.record("revoked a snapshot job's token")


def _reader(caller: Caller) -> Reader:
    return Reader(module_base.cluster_of(caller).leader())
