# SPDX-License-Identifier: Apache-2.0
"""A server's data directory: its lock, and the node ID stored in it."""

from __future__ import annotations

import fcntl
import os
import re
import uuid
from pathlib import Path

from holdfast.consensus.wal.repair_hints import damage_message, is_damage
from holdfast.storage.types import StorageError

NODE_ID_FILE = "node-id"
_MAX_ID_BYTES = 255
_CONTROL_CHARACTERS = re.compile("[\x00-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")


class InUse(StorageError):
    """A data directory that another process has locked."""


class DataLock:
    """An exclusive lock that keeps other processes out of a data directory until `release` is called."""

    def __init__(self, path: Path) -> None:
        """Create `path` with mode 0700 if it is missing, and lock it. Raises InUse or StorageError."""
        try:
            path.mkdir(mode=0o700, parents=True, exist_ok=True)
            self._descriptor = os.open(path / "holdfast.lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError as error:
            reason = "it is not a directory" if isinstance(error, FileExistsError) else error.strerror
            raise StorageError(f"cannot use the data directory {path}: {reason}") from None
        try:
            fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            os.close(self._descriptor)
            raise InUse(f"the data directory {path} is in use by another holdfast process") from None

    def release(self) -> None:
        """Unlock the directory.

        The lock file stays, because deleting it would race with a process that is locking it.
        """
        os.close(self._descriptor)


def sync(directory: Path) -> None:
    """Make the names in `directory` durable. Raises OSError."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def checked_id(text: str) -> str:
    """Return `text` if it is a valid node ID: 1 to 255 bytes without control characters. Raises ValueError."""
    if not text.strip() or _CONTROL_CHARACTERS.search(text) or len(text.encode()) > _MAX_ID_BYTES:
        raise ValueError(
            f"the id of a server must be a string of 1 to {_MAX_ID_BYTES} bytes without control characters"
        )
    return text


def node_id_of(folder: Path, configured: str) -> str:
    """Return the configured node ID, or else the one in `<folder>/node-id` (generated/server.md: Configuration).

    The file is generated on first use. Raises StorageError.
    """
    if configured:
        return configured
    path = folder / NODE_ID_FILE
    try:
        known = path.read_text(encoding="utf-8").strip()
        if known:
            return checked_id(known)
    except FileNotFoundError:
        pass
    except UnicodeDecodeError:
        raise StorageError(damage_message(f"cannot read {path}: it is not text")) from None
    except ValueError as error:
        raise StorageError(damage_message(f"{path}: {error}")) from None
    except OSError as error:
        finding = f"cannot read {path}: {error.strerror}"
        raise StorageError(damage_message(finding) if is_damage(error) else finding) from None
    node_id = str(uuid.uuid4())
    temporary = path.with_suffix(".new")
    try:
        with open(temporary, "w", encoding="utf-8", opener=_private) as file:
            file.write(node_id + "\n")
            file.flush()
            os.fsync(file.fileno())
        temporary.replace(path)
        sync(folder)
    except OSError as error:
        raise StorageError(f"cannot write {path}: {error.strerror}") from None
    return node_id


def _private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)
