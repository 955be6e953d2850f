# SPDX-License-Identifier: Apache-2.0
"""The `file` audit device, which appends entries to a file, a pipe or standard output."""

from __future__ import annotations

import contextlib
import errno
import os
import re
import select
import stat
import sys
from collections.abc import Mapping

from holdfast.audit.types import DeviceType
from holdfast.audit.writer import Writer

_STDOUT, _DISCARD = "stdout", "discard"


class FileTarget:
    """A destination (`Target`) that appends audit log lines to a file.

    With a `mode` of 0, the permissions of an existing file are left unchanged.
    """

    def __init__(self, path: str, mode: int) -> None:
        self._path = path
        self._mode = mode
        self._descriptor: int | None = None
        self._torn = False  # Whether the file ends in an incomplete line.

    def open(self) -> None:
        """Open the audit log file. A pipe that has no reader yet is not an error."""
        try:
            self._opened()
        except OSError as error:
            if not self._lacks_reader(error):
                raise self._open_error(error) from None

    def write(self, lines: bytes) -> None:
        """Append lines to the audit log file.

        After a failure, the next write reopens it, in case the disk or the pipe's reader is back.
        """
        try:
            descriptor = self._opened()
        except OSError as error:
            raise self._open_error(error) from None
        try:
            if self._torn:
                self._append(descriptor, b"\n")
            self._append(descriptor, lines)
        except OSError as error:
            self.close()
            raise OSError(f'unable to write to "{self._path}": {error.strerror}') from None

    def close(self) -> None:
        """Close the audit log file if it is open, ignoring errors."""
        descriptor, self._descriptor = self._descriptor, None
        if descriptor is not None:
            with contextlib.suppress(OSError):
                os.close(descriptor)

    def _append(self, descriptor: int, data: bytes) -> None:
        left = memoryview(data)
        while left:
            try:
                count = os.write(descriptor, left)
            except BlockingIOError:
                waiting = select.poll()
                waiting.register(descriptor, select.POLLOUT)
                waiting.poll()
                continue
            self._torn = bytes(left[count - 1 : count]) != b"\n"
            left = left[count:]

    def _opened(self) -> int:
        if self._descriptor is None:
            self._descriptor = _standard_output() if self._path == _STDOUT else self._open_file()
        return self._descriptor

    def _open_file(self) -> int:
        if not os.path.lexists(folder := os.path.dirname(self._path) or "."):
            os.makedirs(folder, 0o700, exist_ok=True)
        # Do not block on a pipe that has no reader.
        flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOCTTY | os.O_NONBLOCK
        descriptor = os.open(self._path, flags, self._mode or 0o600)
        try:
            found = os.fstat(descriptor)
            if stat.S_ISREG(found.st_mode):
                if self._mode and stat.S_IMODE(found.st_mode) != self._mode:
                    os.fchmod(descriptor, self._mode)
                self._check_last_line(found.st_size)
        except OSError:
            os.close(descriptor)
            raise
        return descriptor

    def _check_last_line(self, size: int) -> None:
        """Record whether the audit log file ends in an incomplete line, so that the next write starts a new one.

        An earlier process may have left such a line, or the file may have been rotated.
        """
        if not size:
            self._torn = False
            return
        with contextlib.suppress(OSError), open(self._path, "rb", buffering=0) as file:  # The file may be write-only.
            self._torn = os.pread(file.fileno(), 1, size - 1) not in (b"\n", b"")

    def _lacks_reader(self, error: OSError) -> bool:
        with contextlib.suppress(OSError):
            return error.errno == errno.ENXIO and stat.S_ISFIFO(os.stat(self._path).st_mode)
        return False

    def _open_error(self, error: OSError) -> OSError:
        why = "no process is reading from this pipe" if self._lacks_reader(error) else error.strerror
        return OSError(f'unable to open "{self._path}" for writing: {why}')


def _standard_output() -> int:
    """Return a duplicate of the standard output descriptor.

    Raises OSError if it is closed or points to the null device.

    The server redirects its output to the null device if writing to it fails at startup.
    """
    if sys.__stdout__ is None or os.path.samestat(os.fstat(1), os.stat(os.devnull)):
        raise OSError(errno.EBADF, "the standard output of this server is closed or discarded")
    return os.dup(1)


def _sink(options: Mapping[str, str]) -> Writer:
    path = options.get("file_path", options.get("path", ""))
    if not path:
        raise ValueError("file_path is required")
    if "\0" in path:
        raise ValueError("file_path cannot contain a null character")
    mode = options.get("mode", "0600")
    if not re.fullmatch("0*[0-7]{1,3}", mode):
        raise ValueError('mode must be file permissions in octal, such as "0640"')
    place = {_STDOUT: _STDOUT, _DISCARD: os.devnull}.get(path.lower(), path)
    return Writer(
        FileTarget(place, int(mode, 8) & ~0o111)
    )  # Never make the file executable, because clients influence its contents.


KIND = DeviceType(_sink, ("file_path", "mode", "path"))
