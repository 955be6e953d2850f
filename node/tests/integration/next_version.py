# SPDX-License-Identifier: Apache-2.0
"""`python -m tests.integration.next_version` simulates a later holdfast with a newer format (docs/decisions/0014).

It sends a frame, a message and fields unknown to the current version, and stores extra token fields. It writes a new
type of write-ahead log record, which the current version cannot read, only after the upgrade is finished.
"""

from __future__ import annotations

from typing import Any

import msgpack

from holdfast.consensus import types as t

t.FORMAT += 1  # before other modules import it

from holdfast.auth.token.entry import TokenEntry  # noqa: E402
from holdfast.consensus.raft.raft import Raft  # noqa: E402
from holdfast.consensus.transport import codec, frames, transport  # noqa: E402
from holdfast.consensus.wal import replay, writer  # noqa: E402

FRAME, MESSAGE, RECORD = 77, 99, 42

_encode, _say_links = codec.encode, transport.Transport._say_links
_to_bytes, _apply, _raise_commit = TokenEntry.to_bytes, replay._apply, Raft.raise_commit


def encode(message: t.Message) -> bytes:
    """Encode the message with an extra field."""
    packed: bytes = msgpack.packb([*msgpack.unpackb(_encode(message)), {"next": 1}])
    return packed


def say_links(self: transport.Transport) -> None:
    """Also send a new type of frame and of message, once a second."""
    _say_links(self)
    for connections in self._connections.values():
        connections[0].send(FRAME, b"next")
        connections[0].send(frames.RAFT, msgpack.packb([MESSAGE, "next"]))


def to_bytes(self: TokenEntry) -> bytes:
    """Serialise the token with an extra field."""
    self.more.setdefault("next", ["field"])
    return _to_bytes(self)


def apply(result: Any, kind: int, payload: memoryview) -> None:
    """Apply a record, including the new type."""
    if kind == RECORD:
        assert bytes(payload) == b"next"
    else:
        _apply(result, kind, payload)


def raise_commit(self: Raft, index: int) -> None:
    """Write a record of the new type whenever the commit index changes, once the upgrade is finished."""
    _raise_commit(self, index)
    if self.history.at(index)[1].format >= t.FORMAT:
        self.log.wal.append(RECORD, b"next")


codec.encode = encode
transport.Transport._say_links = say_links
TokenEntry.to_bytes = to_bytes
replay._apply = apply
replay.KINDS = range(1, RECORD + 1)
Raft.raise_commit = raise_commit
assert writer.FORMAT == t.BASE

if __name__ == "__main__":
    from holdfast.__main__ import main

    main()
