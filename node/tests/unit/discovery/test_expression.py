# SPDX-License-Identifier: Apache-2.0
"""Tests that `auto_join` expressions accept the same syntax as go-discover 1.3.0."""

from __future__ import annotations

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from holdfast.discovery.expression import parse, quoted
from holdfast.discovery.types import DiscoveryError
from tests.strategies import CHARACTERS


@pytest.mark.parametrize(
    ("text", "settings"),
    [
        ("", {}),
        ("   ", {}),
        ("key=a", {"key": "a"}),
        ("key=a key2=b", {"key": "a", "key2": "b"}),
        (" key=a    key2=b ", {"key": "a", "key2": "b"}),
        (" key = a   key2 = b ", {"key": "a", "key2": "b"}),
        ("key=a+b key2=c/d", {"key": "a+b", "key2": "c/d"}),
        ('key="" other=x', {"key": "", "other": "x"}),
        ('secret_access_key="fp+M0/GU2GvEN4="', {"secret_access_key": "fp+M0/GU2GvEN4="}),
        ('tag_value="a server" zone=us-(?west|east).+', {"tag_value": "a server", "zone": "us-(?west|east).+"}),
        (r'  "k e \\\" y" = "a \" b" key2=c', {'k e \\" y': 'a " b', "key2": "c"}),
        (r'a="\x41\101\u0041\U00000041\t\\\n" b=c', {"a": "AAAA\t\\\n", "b": "c"}),
        (r'a="\xc3\xa4\344"'.replace(r"\344", ""), {"a": "ä"}),
        ('a="x"b=y', {"a": "x", "b": "y"}),
        (r"path=C:\dir", {"path": r"C:\dir"}),
        ('word=a"b', {"word": 'a"b'}),
        ("a=tab\tinside", {"a": "tab\tinside"}),
    ],
)
def test_expressions_are_parsed_like_go_discover(text: str, settings: dict[str, str]) -> None:
    assert parse(text) == settings


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("key", "the expression must have the form key=value"),
        ("key key2", "the expression must have the form key=value"),
        ("=a", "the expression must begin with a key"),
        ('""=a', "the expression must have the form key=value"),
        ("key=", "the value of key is missing"),
        ("key==b", "the value of key is missing"),
        ('key="a', "the value of key has no closing double quote"),
        ('key="\\', "the value of key has no closing double quote"),
        ('"key', "the expression must have the form key=value"),
        ("key=a key=b", "the key key is given twice"),
        ("provider=aws foo", "what follows the value of provider is not of the form key=value"),
        ('provider=aws "foo', "what follows the value of provider is not of the form key=value"),
        ("secret_access_key=fpOf+4=", "the value of secret_access_key has an equals sign: put it in double quotes"),
        (r'key="\q"', r"the value of key has an unknown escape: write a backslash as \\"),
        (r'key="\x4"', "the value of key has an unknown escape"),
        (r'key="\ud800"', "the value of key has an unknown escape"),
        (r'key="\U00110000"', "the value of key has an unknown escape"),
        (r'key="\xff"', "the value of key has an unknown escape"),
        (r'"k\q"=v', "the expression has an unknown escape"),
        ('key="a\nb"', "the value of key has a line break"),
        ("key=" + "x" * 9000, "the expression is longer than 8192 characters"),
    ],
)
def test_syntax_errors_are_one_line(text: str, reason: str) -> None:
    with pytest.raises(DiscoveryError) as caught:
        parse(text)
    assert str(caught.value).startswith(reason)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    "text",
    [
        "password=my hunter2",
        "password=hunter2=",
        'password="hunter2',
        "hunter2",
        r'password="\hunter2"',
        "a=b =hunter2",
    ],
)
def test_a_syntax_error_shows_no_possible_secret(text: str) -> None:
    with pytest.raises(DiscoveryError) as caught:
        parse(text)
    assert "hunter2" not in str(caught.value)


@given(st.dictionaries(st.text(CHARACTERS, min_size=1), st.text(CHARACTERS), max_size=5))
def test_quoted_values_round_trip(settings: dict[str, str]) -> None:
    text = " ".join(f"{quoted(key)}={quoted(value)}" for key, value in settings.items())
    if len(text) <= 8192:
        assert parse(text) == settings


@given(st.text(alphabet='ab= "\\x\t\n', max_size=40))
def test_any_text_is_read_or_refused(text: str) -> None:
    with contextlib.suppress(DiscoveryError):
        parse(text)
