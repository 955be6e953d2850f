# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The export of a cluster with all its namespaces."""

from __future__ import annotations

import dataclasses
import http

from ..._base import server_texts
from ..._base.products import version_numbers
from ..._cluster import namespaces
from ..._cluster.contents.reader import Reader
from ..._cluster.contents.source import Unreadable
from ..configure.entries import Entry
from .contents import Declarations
from .reading import Export, Reading

OWN_SEAL = "it has its own seal, which no entry can create, and the file has its contents as a comment"


def take(reader: Reader) -> Export:
    """Return the configuration, with each namespace after its parent. Those that cannot be read are named."""
    has_namespaces = reader.product == "openbao" or "+ent" in reader.version
    tree = namespaces.walk(reader.keys) if has_namespaces else namespaces.Tree()
    if "" in tree.denied:
        raise tree.denied[""]
    declarations = Declarations()
    export = Reading(reader, declarations, tree.paths).take()
    export.left_out.update({namespaces.endpoint(path): "it is sealed or locked" for path in tree.sealed})
    missing: tuple[str, ...] = ()  # the namespaces that the entries do not create
    for path in tree.serving[1:]:
        endpoint = namespaces.endpoint(path)
        try:
            part = _read_namespace(reader, path, tree, declarations)
            has_seal = _has_own_seal(reader, path)
        except Unreadable as exc:
            if exc.status != http.HTTPStatus.FORBIDDEN:
                raise
            export.left_out[endpoint] = f"the token may not read all of it, such as {exc.path}"
            missing += (path,)
            continue
        if has_seal:
            export.left_out[endpoint] = OWN_SEAL
            missing += (path,)
        if path.startswith(missing):
            export.left_out.setdefault(endpoint, "it needs its parent, and the file has its contents as a comment")
            export.incomplete += part.entries
        else:
            export.entries += part.entries
        export.incomplete += part.incomplete
        export.left_out.update(part.left_out)
    return export


def _read_namespace(root: Reader, path: str, tree: namespaces.Tree, declarations: Declarations) -> Export:
    """Return a namespace's own entry and its contents, with whole paths."""
    if path in tree.denied:
        raise tree.denied[path]
    endpoint = namespaces.endpoint(path)
    metadata = root.get(endpoint).get("custom_metadata")
    with Reader(root.leader.below(path)) as reader:
        part = Reading(reader, declarations).take()

    def whole(entries: list[Entry]) -> list[Entry]:
        return [dataclasses.replace(entry, path=path + entry.path) for entry in entries]

    own_entry = Entry(endpoint, {"custom_metadata": metadata} if metadata else {})
    left_out = {path + name: reason for name, reason in part.left_out.items()}
    return Export([own_entry, *whole(part.entries)], whole(part.incomplete), left_out)


def _has_own_seal(root: Reader, path: str) -> bool:
    if root.product != "openbao" or version_numbers(root.version) < namespaces.FIRST_WITH_SEALS:
        return False
    try:
        root.get(f"{namespaces.endpoint(path)}/seal-status")
    except Unreadable as exc:
        if exc.says(*server_texts.NO_NAMESPACE_SEAL):
            return False
        raise
    return True
