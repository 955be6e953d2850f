# SPDX-License-Identifier: Apache-2.0
"""A disk whose power can be cut: ext4 on a loop device, backed by an image file. The collection's tests use it too.

The image has what the file system has written to its device, and nothing that is only in its cache. A drive's own
volatile cache is not simulated.
"""

from __future__ import annotations

import contextlib
import fcntl
import itertools
import os
import shutil
import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

NO_LOOP_DEVICES = "this machine cannot mount loop devices"
_SHUTDOWN = 0x8004587D  # EXT4_IOC_SHUTDOWN
_WITHOUT_LOG_FLUSH = 2
_CONTROL_FILE = "control"
_ATTEMPTS = 5


class LoopDisk:
    """A file system that is mounted at `path` inside a `with` block. It needs root."""

    def __init__(self, folder: Path, megabytes: int) -> None:
        self.path = folder / "mounted"
        self._folder = folder
        self._megabytes = megabytes
        self._numbers = itertools.count()
        self._image = self._new_image()
        self._control_content = b""

    def __enter__(self) -> LoopDisk:
        self.path.mkdir(parents=True)
        _run("mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0", self._image, f"{self._megabytes}M")
        try:
            _mount(self._image, self.path)
        except subprocess.CalledProcessError:
            self._image.unlink()
            pytest.skip(NO_LOOP_DEVICES)
        return self

    def __exit__(self, *_error: object) -> None:
        if self.path.is_mount():
            _unmount(self.path)
        self._image.unlink()

    def cut(self) -> None:
        """Shut the file system down, so that it writes nothing more. Its users must be stopped with SIGSTOP."""
        self._write_control_file()
        descriptor = os.open(self.path, os.O_RDONLY | os.O_DIRECTORY)
        try:
            self._require_own_device(descriptor)
            fcntl.ioctl(descriptor, _SHUTDOWN, struct.pack("I", _WITHOUT_LOG_FLUSH))
        finally:
            os.close(descriptor)

    def restart(self) -> bool:
        """Mount what is left after `cut`, and return whether the cut has lost the unsynced control file."""
        _unmount(self.path)
        # Another test's mount namespace may keep the old file system alive, and its loop device would be used again.
        old_image = self._image
        self._image = self._copy_image()
        old_image.unlink()
        _mount(self._image, self.path)
        return self._has_lost_control_file(self.path)

    @contextlib.contextmanager
    def after_a_cut(self, commits_journal: bool) -> Iterator[Path]:
        """Yield a copy of what a restart would find now. Nothing may be writing to the disk.

        ext4 commits its journal every few seconds, but writes new content much later. With `commits_journal`, the cut
        comes between the two: deletions and renames have happened, and unsynced files are empty.
        """
        place = self._folder / "restarted"
        place.mkdir(exist_ok=True)
        for _attempt in range(_ATTEMPTS):  # Another program may have synced the whole machine.
            self._write_control_file()
            if commits_journal:
                self._commit_journal()
            with contextlib.ExitStack() as stack:
                image = self._copy_image()
                stack.callback(image.unlink)
                _mount(image, place)
                stack.callback(_unmount, place)
                if self._has_lost_control_file(place):
                    yield place
                    return
        raise AssertionError("an unsynced file survives each cut, so the cuts prove nothing")

    def _require_own_device(self, descriptor: int) -> None:
        """Fail unless the descriptor is on a loop device with this disk's image. Any other disk must never be cut."""
        device = os.fstat(descriptor).st_dev
        backing_file = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file")
        if not backing_file.exists() or not self._image.samefile(backing_file.read_text().removesuffix("\n")):
            raise AssertionError(f"{self.path} is not on a loop device with the image {self._image}")

    def _write_control_file(self) -> None:
        control_file = self.path / _CONTROL_FILE
        control_file.unlink(missing_ok=True)  # ext4 flushes a file that was truncated.
        self._control_content = f"never synced: {next(self._numbers)}".encode()
        control_file.write_bytes(self._control_content)

    def _has_lost_control_file(self, root: Path) -> bool:
        control_file = root / _CONTROL_FILE
        return not control_file.exists() or control_file.read_bytes() != self._control_content

    def _commit_journal(self) -> None:
        with (self.path / "commit").open("w") as stream:
            stream.write("a change")
            stream.flush()
            os.fsync(stream.fileno())

    def _new_image(self) -> Path:
        return self._folder / f"{next(self._numbers)}.img"

    def _copy_image(self) -> Path:
        image = self._new_image()
        _run("cp", "--sparse=always", self._image, image)
        return image


def _mount(image: Path, place: Path) -> None:
    """Mount an image on a loop device that goes away with the mount. Only a sync commits the journal."""
    _run("mount", "-t", "ext4", "-o", "loop,noatime,commit=600", image, place)


def _unmount(place: Path) -> None:
    _run("umount", "--lazy", place)


def _run(program: str, *arguments: str | Path) -> None:
    path = shutil.which(program) or f"/usr/sbin/{program}"
    subprocess.run([path, *arguments], check=True, stdin=subprocess.DEVNULL, capture_output=True)
