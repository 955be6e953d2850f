# SPDX-License-Identifier: Apache-2.0
"""Tests that the tables in docs/compatibility.md are current and that the tests cited in node/tests/facts.md exist."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.compatibility import page
from tests.compatibility.answers import ask
from tests.postgres import Postgres, programs

ROOT = page.PAGE.parents[1]
STALE = "the table is not what the code says: run `make tables`, and look whether the difference is meant"
NAMED = re.compile(r"([\w./]*\btest_\w+\.py)(?:::(\w+))?|\b(test_\w+)")
DEFINED = re.compile(r"^(?:\s*(?:async )?def (test_\w+)|([A-Z_]+)(?:: .*)? = )", re.MULTILINE)


def test_the_route_table() -> None:
    assert page.read("routes") == page.routes(), STALE


def test_the_table_of_differences() -> None:
    assert page.read("differences") == page.differences(), STALE


@pytest.mark.postgres
def test_the_answers_of_every_kind_of_server(tmp_path: Path) -> None:
    if programs() is None:
        pytest.skip(Postgres.missing)
    assert page.read("answers") == page.answers(ask(tmp_path), page.recorded()), STALE


def test_every_test_that_is_named_exists() -> None:
    """A citation gives a test's name, its file, or both. A table of test cases is cited by its name."""
    defined = {
        path.as_posix(): {name for names in DEFINED.findall(path.read_text(encoding="utf-8")) for name in names if name}
        for folder in ("node/tests", "tests")
        for path in (ROOT / folder).rglob("*.py")
    }
    text = (ROOT / "node/tests/facts.md").read_text(encoding="utf-8")
    named = [(file, inside or alone) for file, inside, alone in NAMED.findall(text)]
    named += [("", rows) for rows in re.findall(r"\b[JRAP] `([A-Z]+)`", text)]
    missing = [
        (file, test)
        for file, test in named
        if not any(path.endswith(file.lstrip("./")) and (not test or test in names) for path, names in defined.items())
    ]
    assert not missing
    assert len(named) > 250
