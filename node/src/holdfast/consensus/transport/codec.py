# SPDX-License-Identifier: Apache-2.0
"""The encoding of Raft messages as msgpack arrays `[kind, field…]`, validated field by field and never pickled.

A newer version may add message kinds and append fields; this version ignores both. An added field must have a default,
because older versions do not send it (docs/decisions/0014).
"""

from __future__ import annotations

from typing import Any

import msgpack

from holdfast.consensus import types as t

MAX_FRAME = 48 * 1024 * 1024  # maximum size in bytes of a message between servers
MAX_NUMBER = 1 << 62  # limit for terms, indexes and offsets, so that derived values still fit in 64 bits

_KINDS: dict[int, tuple[type[Any], tuple[type, ...]]] = {
    1: (t.Append, (int, int, int, int, int, list)),
    2: (t.Heartbeat, (int, int)),
    3: (t.Ack, (int, int, bool, int, int)),
    4: (t.HeartbeatAck, (int, int, int, int, int, bool, bool)),
    5: (t.PreVote, (int, int, int)),
    6: (t.PreVoteReply, (int, int, bool)),
    7: (t.Vote, (int, int, int, bool)),
    8: (t.VoteReply, (int, bool)),
    9: (t.TimeoutNow, (int,)),
    10: (t.Chunk, (str, int, str, int, bytes, int)),
    11: (t.ChunkAck, (str, int, bool, bool)),
    12: (t.Install, (int, int, list)),
    13: (t.Pull, (str, str, int)),
    14: (t.Removed, (int, int)),
    15: (t.ReadIndex, (int,)),
    16: (t.ReadIndexReply, (int, int, int, int)),
}
_NUMBERS: dict[type[Any], int] = {cls: number for number, (cls, _) in _KINDS.items()}


class WireError(Exception):
    """Data from the network that is not a valid message."""


class UnknownKindError(WireError):
    """A message of an unknown kind, presumably from a newer version."""


def encode(message: t.Message) -> bytes:
    """Return the encoded `message`, without a frame header."""
    packed: bytes = msgpack.packb((_NUMBERS[type(message)], *message))
    return packed


def decode(data: bytes | memoryview) -> t.Message:
    """Decode one message. Raises UnknownKindError for an unknown kind, and WireError if it is malformed."""
    try:
        fields = msgpack.unpackb(data)
    except (ValueError, msgpack.UnpackException, TypeError, OverflowError) as error:
        raise WireError(f"the Raft message is not msgpack: {type(error).__name__}") from None
    if not isinstance(fields, list) or not fields or type(fields[0]) is not int:
        raise WireError("the Raft message is not a list that starts with its kind")
    kind = _KINDS.get(fields[0])
    if kind is None:
        raise UnknownKindError(f"message of kind {fields[0]}")
    cls, kinds = kind
    values = fields[1 : len(kinds) + 1]
    if len(values) < len(kinds) - len(cls._field_defaults):
        raise WireError(f"the {cls.__name__} message has too few fields ({len(values)})")
    for value, wanted in zip(values, kinds, strict=False):
        if type(value) is not wanted or (isinstance(value, int) and not 0 <= value <= MAX_NUMBER):
            raise WireError(f"the {cls.__name__} message has a field of the wrong type or out of range")
    if cls is t.Append:
        values[5] = _entries(values[5], values[0], values[2])
    message: t.Message = cls(*values)
    return message


def _entries(raw: list[Any], leader_term: int, prev_index: int) -> list[t.Entry]:
    """Decode an Append's entries, which must follow `prev_index` without gaps and not exceed the leader's term."""
    entries = []
    for number, item in enumerate(raw, prev_index + 1):
        if type(item) is not list or len(item) < 3:
            raise WireError("an Append message has a malformed log entry")
        command, index, term = item[:3]
        if type(command) is not bytes or not command or type(index) is not int or type(term) is not int:
            raise WireError("an Append message has a malformed log entry")
        if index != number or not 0 <= term <= leader_term:
            raise WireError("an Append message has entries that are not consecutive")
        entries.append(t.Entry(command, index, term))
    return entries
