# SPDX-License-Identifier: Apache-2.0
"""Tests of message encoding. Valid messages round-trip, and anything else raises WireError."""

from __future__ import annotations

import contextlib
from typing import Any, get_args

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from holdfast.consensus import types as t
from holdfast.consensus.transport import codec
from holdfast.consensus.transport.transport import Hello
from tests.strategies import CHARACTERS

pytestmark = pytest.mark.slow

NUMBERS = st.integers(0, codec.MAX_NUMBER)
FIELDS: dict[str, st.SearchStrategy[Any]] = {
    "ok": st.booleans(),
    "eligible": st.booleans(),
    "writable": st.booleans(),
    "granted": st.booleans(),
    "transfer": st.booleans(),
    "complete": st.booleans(),
    "full": st.booleans(),
    "file": st.text(CHARACTERS, max_size=30),
    "sha256": st.text(CHARACTERS, max_size=64),
    "data": st.binary(max_size=100),
    "snapshot": st.lists(st.integers(0, 9), max_size=4),
    "entries": st.just([]),
}


@st.composite
def messages(draw: st.DrawFn) -> t.Message:
    cls = draw(st.sampled_from(get_args(t.Message)))
    message: Any = cls(*(draw(FIELDS.get(name, NUMBERS)) for name in cls._fields))
    if isinstance(message, t.Append):
        prev = min(message.prev_index, codec.MAX_NUMBER - 5)
        commands = draw(st.lists(st.binary(min_size=1, max_size=20), max_size=4))
        terms = st.integers(0, message.term)
        entries = [t.Entry(c, prev + 1 + i, draw(terms)) for i, c in enumerate(commands)]
        return message._replace(prev_index=prev, entries=entries)
    return message


@given(messages())
def test_round_trip(message: t.Message) -> None:
    again = codec.decode(codec.encode(message))
    assert again == message
    assert type(again) is type(message)


@given(st.binary(max_size=200))
def test_any_bytes_are_a_message_or_a_wire_error(data: bytes) -> None:
    try:
        message = codec.decode(data)
    except codec.WireError:
        return
    assert codec.decode(codec.encode(message)) == message


ANYTHING = st.recursive(
    st.none()
    | st.booleans()
    | st.integers(-(2**63), 2**64 - 1)
    | st.floats()
    | st.text(CHARACTERS, max_size=5)
    | st.binary(max_size=9),
    lambda inner: st.lists(inner, max_size=4) | st.dictionaries(st.text(CHARACTERS, max_size=3), inner, max_size=3),
    max_leaves=8,
)


@given(st.integers(0, 20), st.lists(ANYTHING, max_size=7))
def test_any_msgpack_is_a_message_or_a_wire_error(kind: int, fields: list[Any]) -> None:
    try:
        message = codec.decode(msgpack.packb([kind, *fields]))
    except codec.WireError:
        return
    assert all(0 <= f <= codec.MAX_NUMBER for f in message if isinstance(f, int))


@given(messages(), st.data())
def test_a_flipped_byte_or_a_cut_is_a_message_or_a_wire_error(message: t.Message, data: st.DataObject) -> None:
    raw = bytearray(codec.encode(message))
    raw[data.draw(st.integers(0, len(raw) - 1))] ^= data.draw(st.integers(1, 255))
    del raw[data.draw(st.integers(1, len(raw))) :]
    with contextlib.suppress(codec.WireError):
        assert isinstance(codec.decode(bytes(raw)), get_args(t.Message))


@pytest.mark.parametrize(
    "fields",
    [
        [2, -1, 0],
        [2, 2**63, 0],
        [2, True, 0],
        [2, 1.0, 0],
        [2, 1],
        [99, 1],
        [],
        {},
        "x",
        [1, 5, 1, 3, 1, 1, [[b"", 4, 1]]],
        [1, 5, 1, 3, 1, 1, [[b"\x00", 5, 1]]],  # a gap
        [1, 5, 1, 3, 1, 1, [[b"\x00", 4, 6]]],  # a term beyond the leader's
        [1, 5, 1, 3, 1, 1, [[b"\x00", 4, -1]]],
        [1, 5, 1, 3, 1, 1, [[b"\x00", 2**60, 1]]],
        [1, 5, 1, 3, 1, 1, [[b"\x00", 4]]],
        [1, 5, 1, 3, 1, 1, ["x"]],
    ],
)
def test_invalid_messages_are_refused(fields: Any) -> None:
    with pytest.raises(codec.WireError):
        codec.decode(msgpack.packb(fields))


def test_deep_nesting_and_huge_lengths_cost_nothing() -> None:
    for data in (b"\x91" * 100_000, b"\xdd\xff\xff\xff\xff", b"\xc6\xff\xff\xff\xff", b"\xdf\xff\xff\xff\xff", b"\xc1"):
        with pytest.raises(codec.WireError):
            codec.decode(data)


@given(st.binary(max_size=100) | st.lists(ANYTHING, max_size=8).map(msgpack.packb))
def test_any_hello_is_valid_or_a_wire_error(data: bytes) -> None:
    try:
        hello = Hello.unpack(data)
    except codec.WireError:
        return
    assert Hello.unpack(hello.pack()) == hello


# --- what is packed inside messages and records ---

MEMBERS = st.builds(
    t.Member,
    st.text(CHARACTERS, min_size=1, max_size=8),
    st.text(CHARACTERS, max_size=8),
    st.sampled_from(t.Role),
    st.integers(1, 9),
)
CONFIGURATIONS = st.builds(
    t.Configuration,
    st.text(CHARACTERS, max_size=8),
    st.lists(MEMBERS, max_size=4).map(tuple),
    st.lists(st.text(CHARACTERS, max_size=8), max_size=2).map(tuple),
    st.lists(st.text(CHARACTERS, max_size=8), max_size=3).map(tuple),
)


@given(CONFIGURATIONS, st.integers(0, 2**40), st.integers(0, 2**40))
def test_configurations_and_snapshots_round_trip(configuration: t.Configuration, index: int, term: int) -> None:
    assert t.Configuration.unpack(configuration.pack()) == configuration
    snapshot = t.Snapshot(index, term, "snap-1.state", 5, "ab", configuration, index)
    assert t.Snapshot.unpack(msgpack.unpackb(msgpack.packb(snapshot.pack()))) == snapshot


def _usable(found: t.Configuration) -> None:
    texts = [
        found.cluster_id,
        *found.ca,
        *found.removed,
        *(m.node_id for m in found.members),
        *(m.address for m in found.members),
    ]
    assert all(isinstance(text, str) for text in texts)
    assert all(type(number) is int for number in (found.format, *(m.format for m in found.members)))


NAME = st.text(CHARACTERS, max_size=3) | st.integers(0, 3)
NUMBER = st.integers(0, 3) | st.none()


@given(
    st.tuples(NAME, st.lists(st.tuples(NAME, NAME, NUMBER, NUMBER), max_size=2), st.lists(NAME), st.lists(NAME), NUMBER)
)
def test_a_configuration_with_a_field_of_the_wrong_type_is_refused(fields: Any) -> None:
    try:
        found = t.Configuration.unpack(msgpack.packb(fields))
    except ValueError:
        return
    _usable(found)


@given(st.binary(max_size=80) | ANYTHING.map(msgpack.packb) | st.lists(ANYTHING, max_size=4).map(msgpack.packb))
def test_arbitrary_bytes_give_a_usable_configuration_or_a_value_error(data: bytes) -> None:
    try:
        found = t.Configuration.unpack(data)
    except ValueError:
        return
    _usable(found)


@given(st.lists(ANYTHING, max_size=8) | ANYTHING)
def test_arbitrary_fields_give_a_snapshot_or_a_value_error(fields: Any) -> None:
    try:
        found = t.Snapshot.unpack(fields)
    except ValueError:
        return
    assert isinstance(found, t.Snapshot)
