# SPDX-License-Identifier: Apache-2.0
"""Tests that the formatter produces the same output as `bao policy fmt` in OpenBao 2."""

from __future__ import annotations

import pytest

from holdfast.hcl.formatting import formatted
from holdfast.hcl.syntax import HclError, parse

CASES = {
    "spaces": (
        'path "secret/*" {\ncapabilities = ["read",   "list"]\n    # c\n  }',
        'path "secret/*" {\n  capabilities = ["read", "list"]\n\n  # c\n}\n',
    ),
    "on one line": (
        'path "a" { capabilities=["read"] }\npath "b"\n{ capabilities = ["read",] }\n',
        'path "a" {\n  capabilities = ["read"]\n}\n\npath "b" {\n  capabilities = ["read"]\n}\n',
    ),
    "comments": (
        '/* block\n   comment */\npath "a" {\n  # alone\n\n  policy="read" // why\n}\n# Another\n# group\n\n# lead\n'
        'path "b" {}\n',
        '/* block\n   comment */\npath "a" {\n  # alone\n\n  policy = "read" // why\n}\n\n# Another\n# group\n\n'
        '# lead\npath "b" {}\n',
    ),
    "aligned": (
        'path "a" {\n  capabilities = ["read"]\n  min_wrapping_ttl = "1h"\n  max_wrapping_ttl = "2h" # two\n'
        '  allowed_parameters = {\n "x" = []\n "*" = ["a","b"]\n }\n required_parameters = ["q"]\n}\n',
        'path "a" {\n  capabilities     = ["read"]\n  min_wrapping_ttl = "1h"\n  max_wrapping_ttl = "2h"     # two\n\n'
        '  allowed_parameters = {\n    "x" = []\n    "*" = ["a", "b"]\n  }\n\n  required_parameters = ["q"]\n}\n',
    ),
    "a long list": (
        'path "a" {\n  capabilities = [\n    "read", # why\n  "list"\n  ]\n}\n',
        'path "a" {\n  capabilities = [\n    "read", # why\n    "list",\n  ]\n}\n',
    ),
    "line ends of Windows": (
        'path "{{identity.entity.id}}/*" { policy = "read"\r\n }\r\n',
        'path "{{identity.entity.id}}/*" {\n  policy = "read"\n}\n',
    ),
}


@pytest.mark.parametrize(("text", "wanted"), CASES.values(), ids=CASES)
def test_formatting_matches_bao_and_is_idempotent(text: str, wanted: str) -> None:
    assert formatted(text) == wanted
    assert formatted(wanted) == wanted


def test_nothing_is_lost() -> None:
    """Comments in unusual places and multi-line strings are preserved."""
    text = (
        'a /* 1 */ "b" { # 2\n c = /* 3 */ [ /* 4 */ 1, # 5\n # 6\n 2, [3] /* 7 */ ]\n d = <<EOT\n  x\n y\nEOT\n} // 8'
    )
    found = formatted(text)
    assert all(str(number) in found.replace("[3]", "") for number in range(1, 9))
    assert parse(found)[0].value[1].value == "  x\n y\n"
    assert [(item.keys, item.value[0].value) for item in parse(found)] == [(("a", "b"), [1, 2, [3]])]


def test_invalid_hcl_is_refused() -> None:
    with pytest.raises(HclError):
        formatted("path {")
