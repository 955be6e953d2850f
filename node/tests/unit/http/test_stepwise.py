# SPDX-License-Identifier: Apache-2.0
"""The stepwise decoder and the complexity check agree with Python's json module, wherever a piece ends."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from holdfast.http import complexity
from holdfast.http.body import decode_object
from holdfast.http.complexity import JsonLimits, TooComplex
from holdfast.logical import numbers, stepwise
from tests.strategies import CHARACTERS
from tests.unit.http.test_body import finish

INVALID = object()
STRINGS = st.text(st.sampled_from('"\\/\n\x00u0aü€😀') | CHARACTERS, max_size=30)
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | STRINGS,
    lambda inner: st.lists(inner, max_size=5) | st.dictionaries(STRINGS, inner, max_size=5),
    max_leaves=15,
)
DOCUMENTS = st.builds(json.dumps, VALUES, ensure_ascii=st.booleans(), indent=st.sampled_from([None, 1]))
FRAGMENTS = st.sampled_from(
    ['"', "\\", '\\"', "\\\\", "\\u", "\\u00e9", "\\ud83d", "\\ude00", "00", "é", "x", "\n", ","]
)
PIECE_SIZES = st.integers(6, 40)  # The longest escape has six bytes.


@contextmanager
def pieces_of(size: int) -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        for module in (stepwise, complexity):
            patch.setattr(module, "_CHUNK_BYTES", size)
            patch.setattr(module, "STRING_CHUNK_BYTES", size)
        yield


def assert_same_result(document: str, size: int) -> None:
    """Check that both decoders return the same value, or that both refuse the document."""
    try:
        expected = numbers.whole(json.loads(document))
    except ValueError:
        expected = INVALID
    with pieces_of(size):
        try:
            found = finish(stepwise.decode(document.encode()))
        except ValueError:
            found = INVALID
    assert found == expected


@given(DOCUMENTS, PIECE_SIZES)
@example(r'"ab\"c\"d"', 6)
def test_valid_documents(document: str, size: int) -> None:
    assert_same_result(document, size)


@given(st.lists(FRAGMENTS, max_size=20), PIECE_SIZES)
def test_strings_that_may_be_invalid(fragments: list[str], size: int) -> None:
    assert_same_result(f'"{"".join(fragments)}"', size)


@given(st.lists(STRINGS, min_size=1, max_size=5), st.booleans(), PIECE_SIZES)
@example(['ab"c"d'], True, 6)
def test_the_number_of_strings_is_exact(strings: list[str], ascii_only: bool, size: int) -> None:
    body = json.dumps(strings, ensure_ascii=ascii_only).encode()
    with pieces_of(size):
        list(complexity.check(body, JsonLimits(-1, len(strings))))
        with pytest.raises(TooComplex):
            list(complexity.check(body, JsonLimits(-1, len(strings) - 1)))


@pytest.mark.parametrize("ascii_only", [True, False])
@pytest.mark.parametrize("unit", ['{"a":"b"},', "Grüße ", "😀", "\\", "x" * 1000 + "é"], ids=lambda unit: unit[:10])
@pytest.mark.slow
async def test_large_secrets_with_the_real_piece_size(unit: str, ascii_only: bool) -> None:
    for shift in range(12):
        secret: dict[str, Any] = {"value": "x" * shift + unit * (300_000 // len(unit.encode()))}
        assert await decode_object(json.dumps(secret, ensure_ascii=ascii_only).encode(), JsonLimits()) == secret
