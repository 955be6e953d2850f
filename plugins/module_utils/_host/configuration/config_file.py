# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The facts in the configuration of a managed server, which someone may have edited or damaged. No I/O."""

from __future__ import annotations

from ..._base import hcl
from .config import MANAGED
from .rendering import OWNER, PLAIN_HCL

UNKNOWN_STORAGE = "unknown"


class ConfigFile:
    """A parsed configuration. If it has an `error`, `items` are those that are legible, and any other may be lost."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.items, self.error = hcl.salvage(text)
        self._comments = {token.text.strip(): token.start for token in hcl.tokens(text) if token.kind == "comment"}

    @property
    def is_managed(self) -> bool:
        """Return whether it has the comment with which holdfast_node marks its files."""
        return MANAGED in self._comments

    @property
    def plain_items(self) -> list[hcl.Item]:
        """Return the items that come from the option `hcl`."""
        start = self._comments.get(PLAIN_HCL, len(self.text))
        return [item for item in self.items if item.span.start > start]

    @property
    def has_secrets(self) -> bool:
        """Return whether it has a value from an option that is never logged."""
        if PLAIN_HCL in self._comments or self.values("leader_client_key"):
            return True
        return any(item.name in ("seal", "audit") and item.labels and item.body for item in self.items)

    @property
    def cluster(self) -> str:
        """Return the name of the cluster for which holdfast_node wrote it, or ""."""
        for comment in self._comments:
            items, _error = hcl.salvage(comment.lstrip("#/"))
            if owner := hcl.value_of(items, OWNER.lstrip("# ")):
                return owner
        return hcl.value_of(self.items, "cluster_name")

    @property
    def storage(self) -> str:
        """Return `raft`, a database type followed by its table, UNKNOWN_STORAGE, or "" if it has no storage."""
        for block in hcl.blocks(self.items, "storage", "backend"):
            table = block.values.get("table")
            return f"{block.kind} {table}" if table else block.kind
        return UNKNOWN_STORAGE if self.error else ""

    @property
    def data_dir(self) -> str:
        """Return the path of the Raft storage, or ""."""
        for block in hcl.blocks(self.items, "storage", "backend", "ha_storage", "ha_backend"):
            if block.kind == "raft":
                return block.values.get("path", "").rstrip("/")
        return ""

    @property
    def all_listeners(self) -> list[hcl.Block]:
        """Return the listeners of every type."""
        listeners = hcl.blocks(self.items, "listener")
        for item in self.items:
            if item.name == "listener" and not item.labels:
                listeners += [hcl.Block(hcl.value_of(body, "type"), body, item.span) for body in item.bodies]
        return listeners

    @property
    def listeners(self) -> list[hcl.Block]:
        """Return the TCP listeners. The first is the main one."""
        return [block for block in self.all_listeners if block.kind == "tcp"]

    @property
    def listen_addresses(self) -> list[str]:
        """Return the API and cluster addresses of the TCP listeners, apart from templates."""
        settings = [item for listener in self.listeners for item in listener.body]
        return [address for address in hcl.all_values(settings, "address", "cluster_address") if "{" not in address]

    def address(self, name: str) -> str:
        """Return an advertised address, or "". A template counts as unknown, because only the server can resolve it."""
        address = hcl.value_of(self.items, name)
        return "" if "{" in address else address

    def values(self, *names: str) -> list[str]:
        """Return the values of the settings with these names, in any block."""
        return hcl.all_values(self.items, *names)
