# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""A tokenizer for comparing ACL policies regardless of their formatting."""

from __future__ import annotations

import json
import re

from .errors import RaftError

# Strings, here documents, comments, punctuation and bare words.
_TOKEN = re.compile(
    r"""\s* (?:
      (?P<text> "(?:[^"\\\n]|\\.)*" )
    | (?P<document> <<-?(?P<marker>\w+)\r?\n (?:[^\n]*\n)*? [ \t]*(?P=marker)(?=\r?\n) )
    | (?P<comment> \#[^\n]* | //[^\n]* | /\*.*?\*/ )
    | (?P<sign> [{}\[\]=,:] )
    | (?P<word> (?:(?!//|/\*)[^\s{}\[\]=,:"\#])+ )
    )""",
    re.VERBOSE | re.DOTALL,
)


def tokens(policy: str) -> tuple[str, ...]:
    """Return the significant tokens of an HCL or JSON policy. Raises RaftError if it cannot be tokenized.

    Comments, whitespace and commas are dropped, and bare words are quoted. Policies with equal tokens are equivalent.
    """
    significant: list[str] = []
    position = 0
    end = len(policy.rstrip())
    while position < end:
        match = _TOKEN.match(policy, position)
        if match is None:
            line = policy.count("\n", 0, position) + 1
            raise RaftError(
                f"the policy cannot be read in line {line}: an unterminated string, or a character that is invalid in "
                "HCL"
            )
        position = match.end()
        if match["comment"] or match["sign"] == ",":
            continue
        word = match["word"] or match["document"]
        if not word:
            significant.append(match["sign"] or match["text"])
        elif word in ("true", "false", "null") or _is_number(word):
            significant.append(word)
        else:
            significant.append(json.dumps(word))
    return tuple(significant)


def _is_number(word: str) -> bool:
    return re.fullmatch(r"-?\d+(\.\d+)?", word) is not None
