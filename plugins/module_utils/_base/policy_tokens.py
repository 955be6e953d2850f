# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Comparison of ACL policies regardless of their formatting."""

from __future__ import annotations

from . import hcl
from .errors import RaftError


def tokens(policy: str) -> tuple[tuple[str, str], ...]:
    """Return the significant tokens of an HCL or JSON policy. Policies with equal tokens are equivalent.

    Raise RaftError for an unterminated string. The server decides whether anything else is valid.
    """
    significant = []
    for kind, text, start, end in hcl.tokens(policy):
        if (kind, text) == ("other", '"'):
            raise RaftError(
                f"the policy cannot be read in line {hcl.line_of(policy, start)}: an unterminated string, or a "
                "character that is invalid in HCL"
            )
        if kind == "word" and text not in ("true", "false", "null"):
            significant.append(("string", text))
        elif kind == "heredoc":  # Its value also depends on the indentation of its end marker.
            significant.append((kind, policy[start:end]))
        elif kind not in ("comment", ","):
            significant.append((kind, text))
    return tuple(significant)
