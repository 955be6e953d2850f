# SPDX-License-Identifier: Apache-2.0
"""The snapshot commands: save, restore, inspect and verify."""

from __future__ import annotations

import contextlib
import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, BinaryIO

import click

from holdfast.cli.client import Client
from holdfast.cli.flags import Command, Group, any_format
from holdfast.cli.options import client_command, format_option
from holdfast.cli.output import key_value, show, table
from holdfast.cli.responses import warn
from holdfast.snapshot import inspect as inspection
from holdfast.snapshot.archive import SnapshotError, Verified
from holdfast.snapshot.packed import as_saved

_MIB = 1024 * 1024


def _terminal() -> bool:
    return sys.stderr.isatty()


def _counted(pieces: Iterator[bytes], length: int | None) -> Iterator[bytes]:
    """Yield the chunks unchanged, showing progress on standard error if that is a terminal."""
    if not _terminal():
        yield from pieces
        return
    if length:
        with click.progressbar(length=length, label="Saving", file=sys.stderr, show_eta=True) as bar:
            for piece in pieces:
                yield piece
                bar.update(len(piece))
        return
    done = 0
    for piece in pieces:
        done += len(piece)
        click.echo(f"\rSaving {done / _MIB:.1f} MiB", nl=False, err=True)
        yield piece
    click.echo("", err=True)


class _ProgressReader:
    """A file that reports how far it has been read."""

    def __init__(self, file: BinaryIO, bar: Any) -> None:
        self._file, self._bar = file, bar

    def read(self, size: int = -1) -> bytes:
        data = self._file.read(size)
        self._bar.update(len(data))
        return data

    def seek(self, position: int, whence: int = os.SEEK_SET) -> int:
        found = self._file.seek(position, whence)
        self._bar.update(found - self._bar.pos)
        return found

    def tell(self) -> int:
        return self._file.tell()


@click.command("save", cls=Command, short_help="Save a snapshot of the cluster to a file.")
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path))
@any_format
@client_command
def save(client: Client, file: Path) -> None:
    """Save a verified snapshot to FILE; on failure FILE is left as it was, unless it is a pipe or a device."""
    special = file.exists() and not file.is_file()
    try:
        if special:
            with file.open("wb") as device:
                verified = _download(client, device)
        else:
            with replacing(Path(os.path.realpath(file))) as out:
                verified = _download(client, out)
    except OSError as error:
        raise click.ClickException(f"cannot write {file}: {error.strerror}") from None
    except SnapshotError as error:
        raise click.ClickException(
            f"the server's snapshot is not usable, and was not saved in {file}: {error}"
        ) from None
    # The file may be standard output.
    click.echo(f"Success! Snapshot of index {verified.meta.index} saved to {file}.", err=special)


def _download(client: Client, out: BinaryIO) -> Verified:
    pieces, length = client.download("sys/storage/raft/snapshot")
    return inspection.verify(_counted(pieces, length), out.write)


@contextlib.contextmanager
def replacing(file: Path) -> Iterator[BinaryIO]:
    """Yield a new file with mode 0600, which atomically replaces the regular file `file` unless the block fails."""
    temporary = file.with_name(f".{file.name}.{os.getpid()}.part")
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    try:
        with os.fdopen(descriptor, "wb") as out:
            yield out
            out.flush()
            os.fsync(out.fileno())
        temporary.replace(file)
        _sync_directory(file.parent)
    finally:
        temporary.unlink(missing_ok=True)


def _sync_directory(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def open_snapshot(file: Path) -> BinaryIO:
    """Open a snapshot file.

    Input from a pipe is copied to a private temporary file, because it is read more than once.
    """
    try:
        source: BinaryIO = file.open("rb")
        if not source.seekable():
            with source:
                copy = tempfile.TemporaryFile()  # noqa: SIM115  the caller closes it
                shutil.copyfileobj(source, copy, _MIB)
            source = copy
        return as_saved(str(file), source)
    except OSError as error:
        raise click.ClickException(f"cannot read {file}: {error.strerror}") from None
    except SnapshotError as error:
        raise click.ClickException(f"{file}: {error}") from None


def _checked(file: Path, source: BinaryIO) -> Verified:
    try:
        return inspection.verify(inspection.pieces_of(source))
    except SnapshotError as error:
        raise click.ClickException(f"{file}: {error}") from None


@click.command("restore", cls=Command, short_help="Replace the cluster's data with a snapshot.")
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path))
@click.option("--force", is_flag=True, help="Also accept a snapshot of another cluster or with older unseal keys.")
@any_format
@client_command
def restore(client: Client, file: Path, force: bool) -> None:
    """Replace all data of the cluster with the snapshot in FILE, which is verified before anything is sent."""
    path = "sys/storage/raft/snapshot-force" if force else "sys/storage/raft/snapshot"
    with open_snapshot(file) as source, contextlib.ExitStack() as stack:
        _checked(file, source)
        source.seek(0)
        upload: Any = source
        if _terminal():
            size = source.seek(0, os.SEEK_END)
            bar = stack.enter_context(click.progressbar(length=size, label="Restoring", file=sys.stderr))
            upload = _ProgressReader(source, bar)
        answer = client.upload(path, upload)
    warn(answer)
    click.echo("Success! The snapshot is restored.")
    if force:
        click.echo("If it came from another cluster, the servers are sealed now; that cluster's unseal keys open them.")


@click.command("inspect", cls=Command, short_help="Show what a snapshot file contains.")
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path))
@click.option("--depth", type=click.IntRange(1, 16), default=2, show_default=True, help="Path segments to group by.")
@format_option
def inspect_file(file: Path, depth: int, form: str) -> None:
    """Verify FILE and show its index, servers, and the number and size of keys below each prefix."""
    with open_snapshot(file) as source:
        try:
            report = inspection.inspect(inspection.pieces_of(source), depth)
        except SnapshotError as error:
            raise click.ClickException(f"{file}: {error}") from None
    meta = report.verified.meta
    if form:
        show(
            {
                "Meta": {
                    "ID": meta.snapshot_id,
                    "Size": meta.size,
                    "Index": meta.index,
                    "Term": meta.term,
                    "Version": meta.version,
                    "Servers": [
                        {"node_id": server.node_id, "address": server.address, "voter": server.voter}
                        for server in meta.servers
                    ],
                },
                "StatsKV": {
                    name: {"Name": name, "Count": usage.keys, "Size": usage.size}
                    for name, usage in report.prefixes.items()
                },
                "TotalCountKV": report.keys,
                "TotalSizeKV": report.size,
            },
            form,
        )
        return
    pairs = [("ID", meta.snapshot_id), ("Size", meta.size), ("Index", meta.index), ("Term", meta.term)]
    pairs += [("Version", meta.version), ("Servers", ", ".join(server.node_id for server in meta.servers) or "none")]
    click.echo(key_value(pairs) + "\n")
    rows = [(name, usage.keys, usage.size) for name, usage in report.prefixes.items()]
    click.echo(table(("Key Name", "Count", "Size"), [*rows, ("Total", report.keys, report.size)]))


@click.command("verify", cls=Command, short_help="Check a snapshot file.")
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path))
def verify_file(file: Path) -> None:
    """Check that FILE is complete and undamaged. Only a server can tell which unseal keys it needs."""
    with open_snapshot(file) as source:
        verified = _checked(file, source)
    click.echo(f"{file}: complete, index {verified.meta.index}, {verified.state_size} bytes of state.")


@click.group("snapshot", cls=Group, short_help="Inspect snapshot files.")
def snapshot() -> None:
    """Inspect snapshot files without a server."""


snapshot.add_command(inspect_file)
snapshot.add_command(verify_file)
