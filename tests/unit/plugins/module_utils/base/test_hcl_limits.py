# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that the HCL reader does a bounded amount of work on damaged or oversized text."""

from __future__ import annotations

import tracemalloc
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import hcl, hcl_scanner, policy_tokens
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.check import unknown_to_openbao

DAMAGE = {
    "zeros": "\0" * 1_000_000,
    "unquoted globs": "path secret/* {}\n" * 20_000,
    "interpolations": 'a = "' + "${x}" * 100,
    "escaped quotes": 'a = "' + '\\"' * 20_000,
    "heredocs": "a = <<END\n" * 20_000,
    "words": "a " * 20_000,
    "braces": "}\n" * 20_000,
}


@pytest.mark.parametrize("damage", DAMAGE)
def test_reading_stops_soon_after_the_damage(damage, monkeypatch):
    text = f"ui = true\n{DAMAGE[damage]}\n"
    make_token = mock.Mock(wraps=hcl_scanner.Token)
    line_of = mock.Mock(wraps=hcl.line_of)
    monkeypatch.setattr(hcl_scanner, "Token", make_token)
    monkeypatch.setattr(hcl, "line_of", line_of)
    monkeypatch.setattr(hcl, "MAX_ERRORS", 100)
    items, error = hcl.salvage(text)
    assert hcl.is_true(items, "ui")
    assert error.startswith("line 2 is not valid HCL")
    assert make_token.call_count < 300
    assert line_of.call_count == 1


def test_an_unclosed_string_is_searched_once(monkeypatch):
    pattern = mock.Mock(wraps=hcl_scanner._HCL_STRING_MARK)
    monkeypatch.setattr(hcl_scanner, "_HCL_STRING_MARK", pattern)
    assert {token.kind for token in hcl.tokens('"' + '\\"' * 100)} == {"other"}
    assert pattern.finditer.call_count == 1


@pytest.mark.parametrize("damage", ['a = "${x}', "a = b/*", "a = <<END", "\0" * 100_000], ids=range(4))
def test_the_lines_after_the_damage_are_salvaged(damage):
    items, _error = hcl.salvage(f'{damage}\nb = "${{"c"}}"\n')
    assert hcl.value_of(items, "b") == '${"c"}'


def test_a_long_string_takes_little_memory():
    text = 'a = "$' + "x" * 1_000_000 + '"'
    tracemalloc.start()
    try:
        hcl.read(text)
        _current, peak = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak < 10 * len(text)


def test_the_limit_is_stated():
    text = "ui = true #".ljust(hcl.MAX_LENGTH, "x")
    assert hcl.is_true(hcl.read(text), "ui")
    with pytest.raises(RaftError, match="shortened to 8,000,000") as caught:
        hcl.parse(text + "x")
    assert hcl.salvage(text + "x") == ((), str(caught.value))


def test_a_policy_above_the_limit_is_still_compared_and_checked():
    policy = 'path "a" { capabilities = ["subscribe"] }'
    long_policy = policy + "#" * hcl.MAX_LENGTH
    assert policy_tokens.tokens(long_policy) == policy_tokens.tokens(policy)
    assert unknown_to_openbao(long_policy) == [(1, "subscribe")]
