# SPDX-License-Identifier: Apache-2.0
"""Tests of the HCL 1 parser. The expected results were observed with hashicorp/hcl 1.0."""

from __future__ import annotations

import string
import tracemalloc
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from holdfast.hcl.syntax import HclError, Item, Object, parse
from tests.strategies import CHARACTERS


def plain(value: Any) -> Any:
    """Return the items as (keys, value) pairs without line numbers."""
    if isinstance(value, Object):
        return [(" ".join(item.keys), plain(item.value)) for item in value]
    return [plain(item) for item in value] if isinstance(value, list) else value


@pytest.mark.parametrize(
    ("text", "items"),
    [
        ("", []),
        ("# one\n// two\n/* three\n*/", []),
        ("a = 1 b = 2, c = 3\nd = 4", [("a", 1), ("b", 2), ("c", 3), ("d", 4)]),
        ('"a" = "x"\n"b" "c" { }', [("a", "x"), ("b c", [])]),
        ("a\n{\n  b = true\n}", [("a", [("b", True)])]),
        ("a = {\n b = false }", [("a", [("b", False)])]),
        ("a = 1\r\na = 2\r\n", [("a", 1), ("a", 2)]),
        ("a.b-c = 1\nünter = 2", [("a.b-c", 1), ("ünter", 2)]),
        ("a = [0600, 0x200000, -3, 1e3, .5, 0]", [("a", [384, 2097152, -3, 1000.0, 0.5, 0])]),
        ('a = ["x", true, [1] 2, { b = 1 }, ,]', [("a", ["x", True, [1], 2, [("b", 1)]])]),
        ('a = "\\t\\"\\\\ \\101\\x42\\u00e9\\xc3\\xa9"', [("a", '\t"\\ ABéé')]),
        ('a = "$x ${ f("y", {"a": 1}) }\\n"', [("a", '$x ${ f("y", {"a": 1}) }\n')]),
        ("a = <<EOF\n  x\n\ny\nEOF\nb = 1", [("a", "  x\n\ny\n"), ("b", 1)]),
        ("a = <<-EOF\n    x\n  y\n  EOF\n", [("a", "  x\ny\n")]),
        ("a = <<-EOF\n    x\ny\n  EOF\n", [("a", "    x\ny\n")]),
    ],
)
def test_valid_syntax_is_parsed(text: str, items: Any) -> None:
    assert plain(parse(text)) == items


@pytest.mark.parametrize(
    ("text", "message", "place"),
    [
        ("a = b", "a string needs quotes", (1, 5)),
        ("a = [b]", "a string needs quotes", (1, 6)),
        ("a = [1 2]", '"," or "]" is expected', (1, 8)),
        ("a = 1\n\n}", "a key is expected", (3, 1)),
        ("a {\n b = 1", 'a key or "}" is expected', (2, 7)),
        ("a b = 1", '"=" or "{" is expected', (1, 5)),
        ("a", '"=" or "{" is expected', (1, 2)),
        ("a = 1\nb =\n", "a value is expected", (2, 3)),
        ("a = 30s", '"=" or "{" is expected', (1, 8)),
        ("a = 08", "a number is not valid", (1, 5)),
        ("a = 1,, b = 2", "a key is expected", (1, 7)),
        ('a = "x\ny"', "a string does not end", (1, 5)),
        ('a = "${ x"', "a string does not end", (1, 5)),
        ('a = "\\q"', "unknown escape", (1, 5)),
        ('a = "\\777"', "unknown escape", (1, 5)),
        ('a = "\\U00110000"', "unknown escape", (1, 5)),
        ('a = "\\xff"', "not UTF-8", (1, 5)),
        ("a = <<EOF\nx", "a heredoc does not end", (1, 5)),
        ("a = 1 /* b", "unexpected character", (1, 7)),
        ("a = " + "[" * 100_000, "nested too deeply", (1, 105)),
        ("a {" * 100_000, "nested too deeply", (1, 303)),
    ],
)
def test_invalid_syntax_is_refused_with_its_position(text: str, message: str, place: tuple[int, int]) -> None:
    with pytest.raises(HclError, match=message) as caught:
        parse(text)
    assert (caught.value.line, caught.value.column) == place


def test_items_have_line_numbers() -> None:
    assert [item.line for item in parse('a = <<E\nx\nE\n\nb = "${\n}"\n/*\n*/ c\n{\n}')] == [1, 5, 8]


_WORD = st.text(string.ascii_letters + "_", min_size=1, max_size=5).filter(lambda word: word not in ("true", "false"))
_TEXT = st.text(CHARACTERS, max_size=8)
_SCALAR = _TEXT | st.booleans() | st.integers(-(2**63), 2**63) | st.floats(allow_nan=False, allow_infinity=False)
_SPACE = st.sampled_from(["", " ", "\n", '\t# it\'s "so"\n', "// }\n", "/* { \n */"])


def _objects(values: st.SearchStrategy[Any]) -> st.SearchStrategy[Object]:
    return st.lists(st.tuples(st.lists(_WORD | _TEXT, min_size=1, max_size=3).map(tuple), values), max_size=4).map(
        lambda pairs: Object(Item(keys if isinstance(value, Object) else keys[:1], value, 0) for keys, value in pairs)
    )


_VALUE = st.recursive(_SCALAR, lambda inner: st.lists(inner, max_size=4) | _objects(inner), max_leaves=12)


class Printer:
    """A printer that writes items in any of the forms that HCL allows."""

    def __init__(self, data: st.DataObject) -> None:
        self.draw = data.draw

    def space(self) -> str:
        return self.draw(_SPACE)

    def items(self, items: Object) -> str:
        return "".join(self.item(item) + self.draw(st.sampled_from(["\n", " ", ", ", " ,\n"])) for item in items)

    def item(self, item: Item) -> str:
        keys = [self.key(key) for key in item.keys]
        block = isinstance(item.value, Object) and (len(keys) > 1 or self.draw(st.booleans()))
        return " ".join(keys) + self.space() + ("" if block else "=") + self.space() + self.value(item.value)

    def key(self, key: str) -> str:
        bare = key.isascii() and key.replace("_", "a").isalpha() and key not in ("true", "false")
        return key if bare and self.draw(st.booleans()) else self.quoted(key)

    def value(self, value: Any) -> str:
        if isinstance(value, Object):
            return "{" + self.space() + self.items(value) + "}"
        if isinstance(value, list):
            return "[" + ",".join(self.space() + self.value(item) + self.space() for item in value) + "]"
        if isinstance(value, bool):
            return str(value).lower()
        if isinstance(value, str):
            return self.quoted(value)
        if isinstance(value, int) and value >= 0 and self.draw(st.booleans()):
            return self.draw(st.sampled_from([hex(value), f"0{value:o}"]))
        return repr(value)

    def quoted(self, text: str) -> str:
        escaped = text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n").replace("\r", "\\r")
        return '"' + escaped.replace("${", "\\x24{") + '"'


@given(_objects(_VALUE), st.data())
def test_printed_items_round_trip(items: Object, data: st.DataObject) -> None:
    assert plain(parse(Printer(data).items(items))) == plain(items)


@given(st.text('ab"\\${}[]=,#/*<-\n 01.ex', max_size=30))
def test_any_text_is_read_or_refused(text: str) -> None:
    line = 1
    try:
        parse(text)
    except HclError as error:
        line = error.line
    assert 1 <= line <= text.count("\n") + 1


@pytest.mark.parametrize("piece", ["xxxx", "${x}", "xxx$"])
def test_a_long_unclosed_string_takes_little_memory(piece: str) -> None:
    text = 'a = "' + piece * 10_000
    tracemalloc.start()
    try:
        with pytest.raises(HclError, match="a string does not end"):
            parse(text)
        assert tracemalloc.get_traced_memory()[1] < 10 * len(text)
    finally:
        tracemalloc.stop()
