# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The walk through OpenBao's namespaces, and their names in messages. It needs only the standard library.

A namespace's path ends with a slash, as in `pay/eu/`, and that of the root is empty. It can precede any API path.
"""

from __future__ import annotations

import dataclasses
import http
import shlex
import typing as t

from .._base import kv
from .._base.errors import ApiError
from .._base.text import shortened

FOLDER = "sys/namespaces/"
FIRST_WITH_SEALS = (2, 6)  # Since that version, a namespace can have its own seal.
MAX_NAMES = 20
MAX_COMMANDS = 3


@dataclasses.dataclass
class Tree:
    """The namespaces of a cluster. A caller must name `sealed` and `denied`, and never take them for empty.

    - `serving`: those that take requests, each after its parent. The first is the root.
    - `sealed`: those that are sealed or locked, which also hides their children.
    - `denied`: the error for each serving one whose children the token may not list.
    """

    serving: list[str] = dataclasses.field(default_factory=list)
    sealed: list[str] = dataclasses.field(default_factory=list)
    denied: dict[str, ApiError] = dataclasses.field(default_factory=dict)

    @property
    def paths(self) -> list[str]:
        """Return all known namespaces except the root, each after its parent."""
        return sorted(path for path in (*self.serving, *self.sealed) if path)


def walk(keys: t.Callable[[str], t.Iterable[str]], skips: t.Callable[[str], bool] = lambda _path: False) -> Tree:
    """Find all namespaces, with one request for each. `keys` lists a folder. Any other error of it is raised.

    A namespace for which `skips` is true is left out, with all below it.
    """
    tree = Tree()
    pending = [""]
    while pending:
        namespace = pending.pop()
        children: t.Iterable[str] = ()
        try:
            children = keys(namespace + FOLDER)
        except ApiError as exc:
            if namespace and exc.status == http.HTTPStatus.SERVICE_UNAVAILABLE:
                keys(FOLDER)  # This fails if the whole server is sealed.
                tree.sealed.append(namespace)
                continue
            if exc.status == http.HTTPStatus.FORBIDDEN:
                tree.denied[namespace] = exc
            elif exc.status != http.HTTPStatus.NOT_FOUND:  # The list is empty, or the product has no namespaces.
                raise
        tree.serving.append(namespace)
        paths = [namespace + child for child in children]
        pending += sorted((path for path in paths if not skips(path)), reverse=True)
    return tree


def list_request(folder: str) -> str:
    """Return the request that lists a folder, for a client that does not quote paths."""
    return f"{kv.quoted(folder.rstrip('/'))}?list=true"


def split(path: str) -> tuple[str, str]:
    """Return the path of a namespace's parent, and its own name."""
    parent, slash, name = path.rstrip("/").rpartition("/")
    return parent + slash, name


def endpoint(path: str) -> str:
    """Return the API path at which a namespace's parent manages it."""
    parent, name = split(path)
    return parent + FOLDER + name


def describe(paths: t.Sequence[str]) -> str:
    return f"the namespace{'s' if len(paths) > 1 else ''} {shortened(paths, MAX_NAMES)}"


def commands(verb: str, paths: t.Sequence[str]) -> str:
    """List the commands that `seal` or `unseal` each namespace. That of a nested one runs in its parent."""
    lines = []
    for path in paths:
        parent, name = split(path)
        options = [f"-namespace={parent.rstrip('/')}"] if parent else []
        lines.append(f"`{shlex.join(['bao', 'namespace', verb, *options, name])}`")
    return shortened(lines, MAX_COMMANDS)
