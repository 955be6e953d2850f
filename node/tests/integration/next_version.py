# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.integration.next_version`: holdfast as a later version might be, with a format of its own (docs/decisions/0014).

It sends a frame, a message and fields that today's version does not know, and stores further fields of tokens. What today's version
could not start with, a new kind of journal record, it writes only when the upgrade is finished.
"""

from __future__ import annotations

from typing import Any

import msgpack

from holdfast.consensus import types as t

t.FORMAT += 1  # before anything else takes it from there

from holdfast.auth.token.entry import TokenEntry  # noqa: E402
from holdfast.consensus.raft.raft import Raft  # noqa: E402
from holdfast.consensus.transport import codec, frames, transport  # noqa: E402
from holdfast.consensus.wal import replay, writer  # noqa: E402

FRAME, MESSAGE, RECORD = 77, 99, 42

_encode, _say_links = codec.encode, transport.Transport._say_links
_to_bytes, _apply, _raise_commit = TokenEntry.to_bytes, replay._apply, Raft.raise_commit


def encode(message: t.Message) -> bytes:
    """Every message has one more field."""
    packed: bytes = msgpack.packb([*msgpack.unpackb(_encode(message)), {"next": 1}])
    return packed


def say_links(self: transport.Transport) -> None:
    """A frame and a message that are new, once a second."""
    _say_links(self)
    for connections in self._connections.values():
        connections[0].send(FRAME, b"next")
        connections[0].send(frames.RAFT, msgpack.packb([MESSAGE, "next"]))


def to_bytes(self: TokenEntry) -> bytes:
    """Tokens have one more field."""
    self.more.setdefault("next", ["field"])
    return _to_bytes(self)


def apply(result: Any, kind: int, payload: memoryview) -> None:
    """It can read its own record."""
    if kind == RECORD:
        assert bytes(payload) == b"next"
    else:
        _apply(result, kind, payload)


def raise_commit(self: Raft, index: int) -> None:
    """A new record for each change of the commit index, from when the upgrade is finished."""
    _raise_commit(self, index)
    if self.history.at(index)[1].format >= t.FORMAT:
        self.log.wal.append(RECORD, b"next")


codec.encode = encode
transport.Transport._say_links = say_links  # type: ignore[method-assign]
TokenEntry.to_bytes = to_bytes  # type: ignore[method-assign]
replay._apply = apply
replay.KINDS = range(1, RECORD + 1)
Raft.raise_commit = raise_commit  # type: ignore[method-assign, assignment]
assert writer.FORMAT == t.BASE

if __name__ == "__main__":
    from holdfast.__main__ import main

    main()
