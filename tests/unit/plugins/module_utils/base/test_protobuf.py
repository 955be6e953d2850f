# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the decoder for Protocol Buffers."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import protobuf

MESSAGE = bytes.fromhex("089601 12026869 1200")


def test_integers_and_repeated_strings():
    assert list(protobuf.fields(MESSAGE)) == [(1, 150), (2, b"hi"), (2, b"")]
    assert [protobuf.field(MESSAGE, number) for number in (1, 2, 3)] == [b"", b"hi", b""]


@pytest.mark.parametrize(
    ("ending", "error"),
    [("1a", "cut short"), ("1a0268", "cut short"), ("ff" * 9, "cut short"), ("ff" * 10, "too long"), ("1d", "unknown")],
)
def test_a_malformed_field(ending, error):
    message = MESSAGE + bytes.fromhex(ending)
    with pytest.raises(ValueError, match=error):
        list(protobuf.fields(message))
    assert [protobuf.field(message, number) for number in (2, 3)] == [b"hi", b""]
