# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Restore of a cluster whose data is in a database: seal the servers, replace the tables, and unseal the servers."""

from __future__ import annotations

import contextlib
import dataclasses
import typing as t

from ..._base import progress
from ..._base.errors import ApiError, RaftError, Refused, Unreachable
from ..._base.products import OPENBAO, VAULT
from ..._base.waiter import Waiter
from ..._http.client import Client, Settings
from ..models import Node
from ..seal.unseal import unseal
from ..session import RAFT, Cluster, read_nodes, routes
from ..workers import for_each, within
from . import external_credentials
from .losses import KeyRecords, Losses, compare
from .metadata import SnapshotContents
from .postgres import Database, Dump
from .saving import backup_path, publish_backup, temporary_file_for

DATA_VISIBLE_TIMEOUT_S = 5.0  # seconds


@dataclasses.dataclass
class Restore:
    """The steps that restore a PostgreSQL dump into a cluster.

    Call `examine`, `seal`, `keep_present`, `replace` and then `finish`.
    """

    database: Database
    path: str
    urls: t.Sequence[str]
    settings: Settings
    shares: t.Sequence[str]
    waiter: Waiter
    nodes: t.Sequence[Node] = ()
    backup_file: str = ""
    claimed: bool = False  # the database holds a cluster's data already
    served: t.Sequence[str] = ()
    restored: KeyRecords | None = None
    losses: Losses = dataclasses.field(default_factory=Losses)  # as of the last `keep_present`

    def examine(self) -> Dump:
        """Verify the dump, test the unseal keys on it, and read the servers' states.

        Raises Refused if it cannot be restored here.
        """
        contents = self.restored = KeyRecords(self.path)
        dump = self.database.read(self.path, contents)
        contents.finish()
        if contents.product in (OPENBAO, VAULT):
            raise Refused(
                f"{self.path} is a dump of OpenBao or Vault, whose layout holdfast does not read; nothing was changed"
            )
        if contents.seal_type != "shamir":
            raise Refused(
                f"{self.path} is from a cluster with the seal {contents.seal_type}, whose servers cannot be sealed and "
                "unsealed from here; nothing was changed. Stop every server, restore the tables by hand "
                "(docs/reference/storage.md), and start them"
            )
        self.shares = contents.prove(self.shares)
        self.nodes = read_nodes(self.urls, self.settings)
        if self.unsealed:
            self._require_leader()
            with contextlib.suppress(Unreachable):  # an interrupted restore may have left no leader
                cluster = Cluster([node.url for node in self.unsealed], self.settings)
                cluster.leader().get(f"{RAFT}/configuration")  # This tests the token.
        return dump

    def _require_leader(self) -> None:
        """Raise Refused if the leader is not among the reachable servers.

        It could not be sealed, and would keep using the old data.
        """
        leaders = {node.leader_address for node in self.unsealed if node.leader_address}
        if leaders and not any(node.is_leader for node in self.unsealed):
            raise Refused(
                f"the leader {', '.join(sorted(leaders))} does not respond at any of the addresses given, so it could "
                "not be sealed and would go on with the old data after the restore; nothing was changed. Make it "
                "reachable from here, or stop it; then run the same again"
            )

    @property
    def unsealed(self) -> list[Node]:
        """Return the unsealed servers, in the order in which to seal them before the database is restored.

        The leader comes last, so that it does not hand over to a server that is sealed next.
        """
        unsealed = [node for node in self.nodes if node.reachable and node.initialized and not node.sealed]
        return sorted(unsealed, key=lambda node: node.is_leader)

    @property
    def silent(self) -> list[str]:
        """Return the URLs of the servers that do not respond and so cannot be sealed.

        After the restore, the database rejects their writes.
        """
        return [node.url for node in self.nodes if not node.reachable]

    def keep_present(self, directory: str, keep: bool = True, name: str = "") -> None:
        """Back up the cluster's PostgreSQL tables to a new file in `directory` before a restore.

        Without `keep`, only inspect them.

        Raises Refused if they hold the data of a cluster with different unseal keys.
        """
        if self.database.tables() is None:
            return
        path = backup_path(directory, "dump", name)
        contents = KeyRecords("the database")
        with temporary_file_for(path) as partial:
            dump = self.database.save(partial.name, contents)
            self.claimed = contents.provable
            if self.claimed:
                self._check_same_cluster(contents)
            if self.claimed and self.restored:
                for state in (contents, self.restored):
                    state.unlock([self.shares], [])
                self.losses = compare(contents, self.restored)
                if warning := external_credentials.warning(self.restored, [contents]):
                    self.losses.warnings.append(warning)
            if keep and dump.entries:
                self.backup_file = publish_backup(partial.name, path, "dump")

    def _check_same_cluster(self, present: SnapshotContents) -> None:
        """Raise Refused if the database holds the data of another cluster than the dump's."""
        origins = {state.origin for state in (present, self.restored) if state and state.origin}
        is_foreign = present.seal_type != "shamir" and len(origins) > 1  # No unseal keys can be tested on it.
        try:
            present.prove(self.shares)
        except Refused:
            is_foreign = True
        if is_foreign:
            raise Refused(
                f"{self.path} is from another cluster than the one whose data the database holds; nothing was changed. "
                "Such a dump needs an empty database: remove this cluster (playbook clean) or name another database or "
                "table, restore, then build"
            )

    def seal(self) -> None:
        """Seal every reachable server. Raises TimedOut if one stays unsealed."""
        for node in self.unsealed:
            try:
                Client(node.url, self.settings).put("sys/seal", {})
                progress.record(f"sealed {node.url}")
            except ApiError as exc:
                # If the tables are missing, the server cannot even look up the token.
                message = (
                    f"{node.url} could not be sealed ({exc}); the database was left as it is. Restart that server: "
                    "that seals it, too"
                )
                raise RaftError(message, **exc.details) from exc
        urls = [node.url for node in self.unsealed]
        self.waiter.until(
            lambda: read_nodes(urls, within(self.settings, self.waiter)),
            lambda nodes: all(node.reachable and node.sealed for node in nodes),
            "every server to be sealed",
        )

    def replace(self, dump: Dump) -> None:
        """Replace the cluster's data in PostgreSQL with the content of `dump`."""
        self.database.restore(self.path, dump, self.claimed)
        progress.record("replaced the data in the database")

    def finish(self) -> None:
        """Unseal the reachable servers that belong to a cluster, and wait until a leader serves requests."""
        urls = [node.url for node in self.nodes if node.reachable]
        # A server that started on an empty database keeps polling for data.
        self.waiter.at_most(DATA_VISIBLE_TIMEOUT_S).poll(
            lambda: read_nodes(urls, within(self.settings, self.waiter)),
            lambda nodes: all(node.threshold for node in nodes),
        )
        nodes = read_nodes(urls, self.settings)
        urls = self.served = [node.url for node in nodes if node.threshold]
        # A shared database allows only one leader.
        for_each(urls, lambda url: unseal(Client(url, self.settings), self.shares, self.waiter, guard=None))
        if urls:
            cluster = Cluster(urls, self.settings)
            self.waiter.until(
                lambda: routes(cluster.leader()), bool, "a leader to serve", tolerate=(Unreachable, ApiError)
            )
