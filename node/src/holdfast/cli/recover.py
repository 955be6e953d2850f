# SPDX-License-Identifier: Apache-2.0
"""The `holdfast operator raft recover` command, which works on the files of a stopped server."""

from __future__ import annotations

import json
from pathlib import Path

import click

from holdfast.cli.flags import Command


@click.command("recover", cls=Command, short_help="Make a stopped server the only voter after quorum loss.")
@click.option(
    "--config",
    "paths",
    multiple=True,
    required=True,
    type=click.Path(path_type=Path),
    help="The server's configuration file or directory; repeatable.",
)
@click.option("--force", is_flag=True, help="Make this server the only voter. Without it, nothing changes.")
@click.option("--ignore-quorum", is_flag=True, help="Recover even if a quorum of the voters accepts connections.")
def recover(paths: tuple[Path, ...], force: bool, ignore_quorum: bool) -> None:
    """Print the last log position and the members that a stopped server has stored, as JSON.

    Run it as the user that owns the data. With --force, the server becomes the only voter and keeps its whole log. Do
    this on one server only: the one with the highest last_term and, among those, the highest last_index. Then start and
    unseal it. The other servers must be wiped before they join again.
    """
    # Imported here, so that the other `operator` commands start quickly.
    from holdfast.config import ConfigError, load_config
    from holdfast.consensus.types import Role
    from holdfast.storage.raft import recovery
    from holdfast.storage.registry.raft import RaftConfig
    from holdfast.storage.types import StorageError

    try:
        config = load_config(paths)
        storage = config.storage
        if not isinstance(storage, RaftConfig):
            raise click.ClickException(
                'only a server with storage "raft" and no ha_storage can be recovered, and this one uses '
                f"{storage.describe()}: its data are not in a Raft log, so see the documentation of that storage"
            )
        if force:
            address = config.cluster_addr.partition("://")[2]
            state = recovery.recover(storage.path, storage.node_id, address, ignore_quorum)
        else:
            state = recovery.inspect(storage.path, storage.node_id)
    except (ConfigError, StorageError) as error:
        raise click.ClickException(str(error)) from None
    report = {
        "node_id": state.node_id,
        "last_term": state.last_term,
        "last_index": state.last_index,
        "removed": state.removed,
        "members": [{"node_id": m.node_id, "address": m.address, "voter": m.role is Role.VOTER} for m in state.members],
        "recovered": force,
    }
    click.echo(json.dumps(report, indent=2))
