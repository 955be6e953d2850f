# SPDX-License-Identifier: Apache-2.0
"""Tests of the length limits on request fields, and that the faster matching keeps its meaning."""

from __future__ import annotations

import base64
import fnmatch
import re
from itertools import product
from typing import Any

import pytest

from holdfast.api.table import router
from holdfast.core.field_limits import check, exceeds
from holdfast.core.policy.parameters import _split_pattern
from holdfast.core.router import Route
from holdfast.logical import globs
from holdfast.logical.numbers import Number
from holdfast.logical.path_spec import MAX_COLLECTION_CHARS, MAX_STRING_CHARS, STORAGE_LIMIT, Parameter
from holdfast.logical.response import ApiError
from holdfast.storage.types import EntryTooLarge

VALUE = 1_048_576
LONG = 2_200_000
LONG_VALUES = ("a" * LONG, ["a" * LONG], {"a": "b" * LONG}, [0] * LONG, Number("1" * LONG))
ROUTES = router().routes


@pytest.mark.parametrize("route", [row for row in ROUTES if row.parameters], ids=lambda row: row.path)
async def test_every_declared_field_has_a_length_limit(route: Route) -> None:
    for item in route.parameters:
        for value in LONG_VALUES:
            with pytest.raises(ApiError) as refused:
                await check(route, {item.name: value}, VALUE)
            assert refused.value.status == 400
            assert refused.value.errors[0].startswith(f"{item.name} is too long: it may have ")
        await check(route, {item.name: "a" * MAX_STRING_CHARS}, VALUE)


async def test_length_limits_depend_on_the_field() -> None:
    route = Route("a", {}, "", parameters=(Parameter("text"), Parameter("list", "[]string"), Parameter("p", longest=9)))
    await check(
        route, {"text": "a" * MAX_STRING_CHARS, "list": ["a" * 255] * 1024, "p": "a" * 9, "unknown": "a" * 200_000}, 0
    )
    for data in (
        {"text": "a" * (MAX_STRING_CHARS + 1)},
        {"list": ["a" * 256] * 1024},
        {"p": "a" * 10},
        {"unknown": "a" * MAX_COLLECTION_CHARS},
    ):
        with pytest.raises(ApiError, match="too long"):
            await check(route, data, 0)
    with pytest.raises(ApiError, match="the name of a field is too long"):
        await check(route, {"a" * LONG: 1}, 0)


async def test_an_engine_may_store_what_fits_in_a_value() -> None:
    await check(router().mounts, {"data": {"a" * 100: "b" * (VALUE - 200)}}, VALUE)
    await check(router().mounts, {"data": "b" * LONG}, 0)
    for value in ("b" * LONG, [0] * LONG, {"a": ["b" * (VALUE // 2)] * 3}):
        with pytest.raises(EntryTooLarge, match="max: 1048576 bytes"):
            await check(router().mounts, {"data": value}, VALUE)


async def test_size_counts_strings_numbers_and_separators() -> None:
    for value, size in (
        ("abc", 3),
        ([1, 2, "ab"], 5),
        ({"a": {"b": None}}, 4),
        (Number("1e5"), 3),
        ([[], [[]]], 3),
        (7, 0),
    ):
        assert not await exceeds(value, size)
        assert size == 0 or await exceeds(value, size - 1)


async def test_the_error_for_a_long_string_names_the_field(dev: Any) -> None:
    for path, body in (
        ("sys/capabilities-self", {"paths": ["sys/" + "//a" * 100_000]}),
        ("auth/token/create", {"display_name": "a-" * 20_000}),
        ("sys/mounts/a", {"description": "a" * 40_000, "type": "kv"}),
    ):
        name = next(iter(body))
        status, answer = await dev.call("POST", path, body)
        assert status == 400
        assert re.fullmatch(rf"{name} is too long: it may have \d+ characters", answer["errors"][0])


async def test_a_policy_may_be_as_long_as_a_value(dev: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """The limit applies to plain and base64 policies. A longer one is refused before it is parsed."""
    limit = 100_000
    monkeypatch.setattr(dev.core.unsealed().barrier, "value_limit", limit)
    text = "# a comment\n" * (limit // 12)
    for policy in (text, base64.encodebytes(text.encode()).decode()):
        assert (await dev.call("PUT", "sys/policies/acl/long", {"policy": policy}))[0] == 204
        assert (await dev.call("GET", "sys/policies/acl/long"))[1]["data"]["policy"] == text
    monkeypatch.setattr("holdfast.core.policy.store.parse_policy", None)
    status, answer = await dev.call("PUT", "sys/policies/acl/long", {"policy": text * 2})
    assert (status, "the policy is too large" in answer["errors"][0]) == (413, True)


def test_patterns_match_like_fnmatch() -> None:
    """The results equal those of fnmatch, whose regular expressions are too slow for long strings."""
    special = re.compile(r"[\[?]")
    for pattern in map("".join, product("ab*[", repeat=4)):
        for value in map("".join, product("ab[", repeat=4)):
            assert globs.matches(value, _split_pattern(pattern, True)) == fnmatch.fnmatchcase(
                value, special.sub(r"[\g<0>]", pattern)
            )
    for value, pattern, found in (
        ("a*b", "a*b", True),
        ("axb", "a*b", False),
        ("xa*b", "*a*b", True),
        ("a*bx", "a*b*", True),
        ("a", "a*a", False),
    ):
        assert globs.matches(value, _split_pattern(pattern, False)) is found


async def test_pattern_comparisons_per_value_are_limited(dev: Any) -> None:
    patterns = ", ".join(f'"*{number}*"' for number in range(100))
    rules = f'path "kv/*" {{ capabilities = ["create", "update"]\n denied_parameters = {{ "v" = [{patterns}] }} }}'
    await dev.call("POST", "sys/mounts/kv", {"type": "kv"})
    assert (await dev.call("PUT", "sys/policies/acl/compares", {"policy": rules}))[0] == 204
    _, answer = await dev.call("POST", "auth/token/create", {"policies": ["compares"]})
    token = answer["auth"]["client_token"]
    assert (await dev.call("POST", "kv/a", {"v": "a" * 100_000}, token))[0] == 204
    assert (await dev.call("POST", "kv/a", {"v": "a" * 100_000 + "7"}, token))[0] == 403
    status, answer = await dev.call("POST", "kv/a", {"v": "a" * 1_000_000}, token)
    assert (status, "too long for a policy" in answer["errors"][0]) == (400, True)


def test_repeated_slashes_are_collapsed() -> None:
    paths = router().paths
    for path in ("sys//mounts", "/sys///mounts", "sys" + "/" * 1001 + "mounts/"):
        assert paths.canonical(path) == "sys/mounts"


def test_only_policies_are_as_long_as_a_value() -> None:
    longest = {(row.path, item.name) for row in ROUTES for item in row.parameters if item.longest == STORAGE_LIMIT}
    assert {name for _, name in longest} == {"policy", "rules"}
