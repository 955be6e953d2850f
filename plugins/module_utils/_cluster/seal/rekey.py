# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Replacement of a cluster's unseal keys or recovery keys.

The new keys are stored before the old ones stop working. The old keys are saved, because earlier snapshots need them.
"""

from __future__ import annotations

import base64
import contextlib
import os
import time
import typing as t

from ..._base import overrides, secret_files
from ..._base.errors import ApiError, Forbidden, KeyStoreError, RaftError, Refused, os_error_as
from ..._http.client import Client
from .key_format import check_replaceable, replace_shares
from .key_parser import share_bytes, shares_in
from .key_sources import call, from_command, from_file, saved_key_files

BEFORE = "before-rekey-"  # the prefix of files with replaced keys


class KeyLocation:
    """The store of a cluster's unseal or recovery keys: a file, or a command that accepts `read` and `store`."""

    def __init__(self, path: str, argv: t.Sequence[str]) -> None:
        self._path = path
        self._argv = argv

    @property
    def place(self) -> str:
        return self._path or self._argv[0]

    def read(self) -> bytes:
        if self._argv:
            return from_command(self._argv) or b""
        return from_file(self._path)

    def check_writable(self) -> None:
        """Raise KeyStoreError if the file's replacement could not be encrypted, or its directory is not writable."""
        if self._argv:
            return
        if error := secret_files.encryption_error(self._path):
            raise KeyStoreError(f"{error}; nothing was changed")
        directory = os.path.dirname(os.path.realpath(self._path))
        if os.path.isdir(directory) and not os.access(directory, os.W_OK):
            raise KeyStoreError(
                f"the new key shares could not be stored, since {directory} cannot be written; nothing was changed"
            )

    def back_up(self, path: str, content: bytes) -> None:
        """Save keys in the file `path`, which is encrypted if the key file is."""
        secret_files.write(path, content, like=self._path)

    def store(self, content: bytes) -> None:
        """Replace the content of the key file or key command.

        Raises KeyStoreError unless the new content reads back unchanged.
        """
        if self._argv:
            call(self._argv, "store", content)
        else:
            _rewrite(self._path, content)
        if self.read().strip() != content.strip():
            raise KeyStoreError(f"the keys were written to {self.place}, but it did not return the data it was given")


def _rewrite(path: str, content: bytes) -> None:
    """Replace a file, following symbolic links. It keeps its owner, and also its mode unless other users had access."""
    target = os.path.realpath(path)
    with os_error_as(KeyStoreError, f"{path} cannot be written"):
        old_status = os.stat(target)
    secret_files.write(target, content)
    with contextlib.suppress(OSError):  # On failure, the file stays private.
        os.chown(target, old_status.st_uid, old_status.st_gid)
        if not old_status.st_mode & 0o007:
            os.chmod(target, old_status.st_mode & 0o770)


class Rekey:
    """A client for the leader's rekey endpoints. `base` is their path, which depends on the product and the seal."""

    def __init__(self, leader: Client, base: str, automatic: bool) -> None:
        self.leader = leader
        self.automatic = automatic
        self._base = base

    def under_way(self) -> str:
        """Return the nonce of the rekey in progress, or "" if there is none."""
        state = self.leader.get(f"{self._base}/init").data
        return str(state.get("nonce") or "") if state.get("started") else ""

    def begin(self, request: t.Mapping[str, t.Any]) -> str:
        """Start a rekey and return its nonce."""
        return str(self.leader.put(f"{self._base}/init", request).data["nonce"])

    def cancel(self, nonce: str) -> None:
        """Cancel the rekey. The old keys stay valid, even if new ones were waiting for verification."""
        self.leader.delete(f"{self._base}/init", {"nonce": nonce})

    def give(self, shares: t.Sequence[str], nonce: str, verify: bool = False) -> t.Mapping[str, t.Any]:
        """Submit key shares to the rekey `nonce` until the threshold is reached, and return the final response.

        With `verify`, they are the new shares, to be verified. Raises Refused if they are too few or wrong.
        """
        endpoint = "verify" if verify else "update"
        for share in shares:
            try:
                response = self.leader.put(f"{self._base}/{endpoint}", {"key": share, "nonce": nonce}).data
            except Forbidden:
                raise
            except ApiError as exc:
                raise Refused(f"the cluster does not accept these key shares: {exc}") from exc
            if response.get("complete"):
                return response
        raise Refused(f"for the rekey, the cluster needs more key shares than the {len(shares)} given")

    def takes(self, shares: t.Sequence[str]) -> bool:
        """Return whether the cluster accepts these keys.

        The test starts a rekey, and cancels it before it takes effect.
        """
        nonce = self.begin({"secret_shares": 1, "secret_threshold": 1, "require_verification": True})
        try:
            self.give(shares, nonce)
        except Refused as exc:
            if isinstance(exc.__cause__, ApiError) and exc.__cause__.status not in (400, 500):
                raise
            return False
        finally:
            with contextlib.suppress(RaftError):
                self.cancel(nonce)
        return True


def rekey(
    job: Rekey,
    location: KeyLocation,
    directory: str,
    request: t.Mapping[str, t.Any],
    force: bool = False,
    earlier: t.Sequence[str] = (),
) -> tuple[dict[str, t.Any], str]:
    """Replace the cluster's unseal keys or recovery keys.

    Return the server's response with the new keys, and the path of the backup of the old keys in `directory`.

    - `request`: the request body. With PGP keys, the new keys take effect immediately, because only their holders could
      verify them.
    - `force`: also cancel someone else's rekey. A rekey from an interrupted run is always cancelled and redone.
    - `earlier`: other directories where an interrupted run may have saved the old keys.

    Raises RaftError. The old keys are then still valid, unless the message says otherwise.
    """
    backups = replaced_key_files([directory, *earlier])
    if not unencrypted_shares(location.read()):
        key_type = "recovery" if job.automatic else "unseal"
        raise KeyStoreError(
            f"{location.place} has no {key_type} keys that can be used: they are missing, or encrypted for their key "
            "holders; nothing was changed"
        )
    _cancel_running_rekey(job, backups, force)
    content = _accepted_content(job, location, backups)
    check_replaceable(content, location.place, request["secret_shares"], request["secret_threshold"])
    verified = not request.get("pgp_keys")
    nonce = job.begin({**request, "require_verification": verified, "backup": not verified})
    timestamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    backup_path = os.path.join(directory, f"{BEFORE}{timestamp}-{nonce[:8]}.keys.json")
    try:
        location.back_up(backup_path, content)
        response = dict(job.give(unencrypted_shares(content), nonce))
    except RaftError:
        _forget(job, nonce, backup_path)
        raise
    new_shares = [base64.b64decode(share) for share in response["keys_base64"]]
    new_content = replace_shares(content, new_shares, request["secret_threshold"])
    try:
        location.store(new_content)
        if verified:
            job.give(unencrypted_shares(new_content), response["verification_nonce"], verify=True)
    except RaftError as exc:
        if not verified:
            raise KeyStoreError(
                f"the cluster has new shares, but they could not be stored: {exc}. The server has a backup, which only "
                "the key holders can decrypt: retrieve it immediately with operator rotate-keys -backup-retrieve, or "
                "operator rekey on Vault"
            ) from exc
        _undo(job, location, content, new_content, backup_path, exc)
    return response, backup_path


def replaced_key_files(directories: t.Iterable[str]) -> list[str]:
    """Return the files with the keys from before each rekey, the oldest first."""
    paths = [path for path in saved_key_files(directories) if os.path.basename(path).startswith(BEFORE)]
    # The time in the name comes first, because git does not preserve modification times.
    return sorted(paths, key=lambda path: os.path.basename(path).rpartition("-")[0])


def _cancel_running_rekey(job: Rekey, backups: t.Sequence[str], force: bool) -> None:
    """Cancel a rekey that is in progress. Raise Refused if it is someone else's, unless `force` is set."""
    nonce = job.under_way()
    if not nonce:
        return
    is_from_interrupted_run = any(path.endswith(f"-{nonce[:8]}.keys.json") for path in backups)
    with overrides.checking(overrides.RUNNING_REKEY, force):
        if not is_from_interrupted_run:
            raise Refused(
                "someone else has a rekey of this cluster in progress; nothing was changed. Let them finish, or cancel "
                f"their attempt with force (in the playbook: {overrides.RUNNING_REKEY.setting})"
            )
    job.cancel(nonce)


def _accepted_content(job: Rekey, location: KeyLocation, backups: t.Sequence[str]) -> bytes:
    """Return the content of the key file whose unseal or recovery keys the cluster accepts now.

    This is the stored content, or the latest backup if a run was interrupted before its new keys took effect.
    """
    content = location.read()
    if job.takes(unencrypted_shares(content)):
        return content
    if backups:
        latest_backup = from_file(backups[-1])
        if job.takes(unencrypted_shares(latest_backup)):
            return latest_backup
    raise Refused(
        f"the cluster does not accept the key shares in {location.place}: they are too few, or another cluster's; "
        "nothing was changed. If a rekey with PGP keys was interrupted, retrieve the new shares from the server: "
        "operator rotate-keys -backup-retrieve"
    )


def unencrypted_shares(content: bytes) -> list[str]:
    """Return the keys in `content` that are not encrypted."""
    return [share for share in shares_in(content) if share_bytes(share)]


def _forget(job: Rekey, nonce: str, backup_path: str) -> None:
    """Cancel a rekey that changed nothing, and delete its backup of the old keys."""
    with contextlib.suppress(RaftError):
        job.cancel(nonce)
    with contextlib.suppress(OSError):
        os.unlink(backup_path)


def _undo(job: Rekey, location: KeyLocation, old: bytes, new: bytes, backup_path: str, cause: RaftError) -> None:
    """Recover from a rekey whose new keys could not be stored or verified.

    Return normally if the cluster uses the new keys anyway. Otherwise write the old keys back to the key file or
    command, and raise RaftError.
    """
    try:
        if nonce := job.under_way():
            job.cancel(nonce)
        elif job.takes(unencrypted_shares(new)):
            return
    except RaftError as exc:
        raise KeyStoreError(
            f"{cause}. It is not known which shares are valid now ({exc}): the new ones are in {location.place}, the "
            f"old ones in {backup_path}. Keep both, and run this again when the cluster has a leader"
        ) from exc
    try:
        location.store(old)
    except RaftError as exc:
        raise KeyStoreError(
            f"{cause}. The old shares are still valid, but their only copy is in {backup_path}, because {exc}"
        ) from exc
    raise cause
