# SPDX-License-Identifier: Apache-2.0
"""Tests of the `file` audit device and its writer thread: permissions, partial lines, pipes and hanging targets."""

from __future__ import annotations

import asyncio
import errno
import os
import threading
from pathlib import Path
from typing import Any

import pytest

from holdfast.audit import file, writer
from holdfast.audit.types import Sink
from tests.polling import eventually


def sink(path: Path | str, **options: str) -> Sink:
    return file.KIND.sink({"file_path": str(path), **options})


@pytest.mark.parametrize(("options", "mode"), [({}, 0o600), ({"mode": "0750"}, 0o640), ({"mode": "0000"}, 0o664)])
async def test_file_permissions(tmp_path: Path, options: dict[str, str], mode: int) -> None:
    path = tmp_path / "log"
    path.touch()
    path.chmod(0o664)
    log = sink(path, **options)
    assert await log.open() == ""
    log.close()
    assert path.stat().st_mode & 0o7777 == mode


async def test_the_file_is_reopened_after_a_close(tmp_path: Path) -> None:
    path, before = tmp_path / "new" / "log", set(threading.enumerate())
    log = sink(path)
    assert await asyncio.gather(*(log.write([b"%d" % n, b"\n"]) for n in range(3))) == [""] * 3
    path.rename(tmp_path / "old")
    log.write([b"3\n"])
    log.close()
    await log.write([b"4\n"])
    assert ((tmp_path / "old").read_text(), path.read_text()) == ("0\n1\n2\n3\n", "4\n")
    log.close()
    for thread in set(threading.enumerate()) - before:
        await asyncio.to_thread(thread.join, 10)
        assert not thread.is_alive()


@pytest.mark.parametrize("restarted", [False, True])
async def test_a_torn_line_does_not_spoil_the_next(tmp_path: Path, monkeypatch: Any, restarted: bool) -> None:
    path, write = tmp_path / "log", os.write

    def full(descriptor: int, data: Any) -> int:
        if len(data) < 4:
            raise OSError(errno.ENOSPC, "No space left on device")
        return write(descriptor, data[:3])

    log = sink(path)
    with monkeypatch.context() as patch:
        patch.setattr(os, "write", full)
        for _ in range(2):
            assert await log.write([b"first\n"]) == f'unable to write to "{path}": No space left on device'
    log = sink(path) if restarted else log
    assert await log.write([b"second\n"]) == ""
    log.close()
    assert path.read_text() == "fir\nsecond\n"


async def test_a_pipe_is_written_while_it_has_a_reader(tmp_path: Path) -> None:
    os.mkfifo(path := tmp_path / "pipe", 0o644)
    mode, log = path.stat().st_mode, sink(path)
    assert await log.open() == ""
    for _ in range(2):
        assert "no process is reading from this pipe" in await log.write([b"lost\n"])
        reader = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
        assert await log.write([b"line\n"]) == ""
        assert os.read(reader, 100) == b"line\n"
        os.close(reader)
        assert "Broken pipe" in await log.write([b"lost\n"])
    log.close()
    assert path.stat().st_mode == mode


class Hanging:
    def __init__(self) -> None:
        self.entered, self.free = threading.Event(), threading.Event()
        self.batches: list[bytes] = []

    def open(self) -> None:
        pass

    close = open

    def write(self, lines: bytes) -> None:
        self.entered.set()
        self.free.wait(60)
        self.batches.append(lines)


async def test_writes_to_a_hanging_target_time_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writer, "WRITE_TIMEOUT_S", 0.05)
    log = writer.Writer(target := Hanging())
    first = log.write([b"1\n"])
    await asyncio.sleep(0)
    assert ["has not finished" in text for text in await asyncio.gather(first, log.write([b"2\n"]))] == [True, True]
    assert "has not finished" in log.write([b"3\n"]).result()
    monkeypatch.setattr(writer, "WRITE_TIMEOUT_S", 60)
    target.free.set()

    async def is_written() -> bool:
        return not await log.write([b"4\n"])

    await eventually(is_written)
    log.close()
    assert target.batches == [b"1\n", b"4\n"]


async def test_the_write_queue_is_bounded_and_written_in_one_batch() -> None:
    log = writer.Writer(target := Hanging())
    first, megabyte = log.write([b"1\n"]), b"x" * 2**20
    await asyncio.to_thread(target.entered.wait, 60)
    waiting = [log.write([megabyte]) for _ in range(100)]
    target.free.set()
    failures = await asyncio.gather(first, *waiting)
    log.close()
    assert failures == [""] * 66 + ["the audit device cannot keep up with the requests"] * 35
    assert [len(batch) for batch in target.batches] == [2, 65 * 2**20]
