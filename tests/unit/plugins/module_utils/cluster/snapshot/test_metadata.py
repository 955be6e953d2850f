# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of reading metadata from a real OpenBao snapshot with its real unseal keys."""

from __future__ import annotations

import base64
import itertools
import json
import tarfile

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import HOLDFAST, OPENBAO, VAULT
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.archive import check
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.metadata import SnapshotContents
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import FIXTURES
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import NAMES, Seal

REAL = FIXTURES / "openbao-2.6.2.snap"
SHARES: list[str] = json.loads((FIXTURES / "openbao-2.6.2.snap.json").read_text())["keys"]


def read(state: bytes, piece: int = 1 << 18) -> SnapshotContents:
    contents = SnapshotContents("a.snap")
    for start in range(0, len(state), piece):
        contents.feed(state[start : start + piece])
    contents.finish()
    return contents


@pytest.fixture(scope="module")
def state() -> bytes:
    with tarfile.open(REAL) as tar:
        return tar.extractfile("state.bin").read()  # type: ignore[union-attr]


@pytest.mark.parametrize("piece", [1, 7, 4096, 1 << 20])
def test_a_real_state_is_parsed_in_chunks(state: bytes, piece: int) -> None:
    contents = read(state, piece)
    assert (contents.product, contents.seal_type, contents.threshold, contents.shares) == (OPENBAO, "shamir", 3, 5)


def test_metadata_is_read_while_the_archive_is_checked() -> None:
    contents = SnapshotContents(str(REAL))
    check(str(REAL), contents.feed)
    contents.finish()
    assert len(contents.prove(SHARES)) == 3


def test_any_three_real_shares_open_it(state: bytes) -> None:
    contents = read(state)
    for chosen in itertools.combinations(SHARES, 3):
        assert len(contents.prove(chosen)) == 3
        assert contents.prove([base64.b64encode(bytes.fromhex(share)).decode() for share in chosen]) == contents.prove(
            chosen
        )


def test_other_shares_do_not_open_it(state: bytes) -> None:
    with pytest.raises(Refused, match="do not open"):
        read(state).prove(Seal.make(5, 3).shares)


@pytest.mark.parametrize("layout", list(NAMES))
def test_the_product_is_detected_from_the_layout(layout: str) -> None:
    expected = {"openbao": OPENBAO, "vault": VAULT, "holdfast": HOLDFAST, "none": None}[layout]
    assert read(Seal.make(5, 3).state(layout)).product == expected
