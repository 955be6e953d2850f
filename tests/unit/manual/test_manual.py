# SPDX-License-Identifier: GPL-3.0-or-later
"""Check that the manual's links work, that its index lists every page and module, and that quoted errors exist."""

from __future__ import annotations

import ast
import functools
import pathlib
import re
import textwrap

import pytest
from framework import ROOT

PAGES = sorted(
    path for pattern in ("*.md", "docs/**/*.md", "roles/*/README.md", "awx/*.md") for path in ROOT.glob(pattern)
)


def prose(page: pathlib.Path) -> str:
    """Return a page without its code blocks."""
    return re.sub(r"(?ms)^ *```.*?^ *```", "", page.read_text(encoding="utf-8"))


def links(page: pathlib.Path) -> list[tuple[pathlib.Path, str]]:
    """Return the file and anchor of each relative link on a page."""
    found = re.findall(r"\]\((?!https?:)([^)#]*)#?([^)]*)\)", prose(page))
    return [((page.parent / name).resolve() if name else page, anchor) for name, anchor in found]


def anchors(page: pathlib.Path) -> set[str]:
    """Return the anchors that GitHub derives from a page's headings."""
    return {
        re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in re.findall(r"(?m)^#+ (.*)", prose(page))
    }


@functools.cache
def string_literals(path: pathlib.Path) -> list[str]:
    """Return the string literals of a Python file, except for its docstrings."""
    nodes = list(ast.walk(ast.parse(path.read_text(encoding="utf-8"))))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    return [
        node.value
        for node in nodes
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in docstrings
    ]


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_links_point_to_existing_files_and_headings(page: pathlib.Path) -> None:
    dead = [
        f"{target}#{anchor}"
        for target, anchor in links(page)
        if not target.is_file() or (anchor and anchor not in anchors(target))
    ]
    assert dead == []


@pytest.mark.parametrize(
    ("index", "pattern"),
    [("docs/README.md", "docs/**/[!0-9]*.md"), ("docs/decisions/README.md", "docs/decisions/0*.md")],
)
def test_index_lists_every_page(index: str, pattern: str) -> None:
    assert set(ROOT.glob(pattern)) - {target for target, _anchor in links(ROOT / index)} <= {ROOT / index}


def test_the_index_names_every_module() -> None:
    named = set(re.findall(r"`(\w+)`", prose(ROOT / "docs" / "README.md")))
    assert {path.stem for path in (ROOT / "plugins" / "modules").glob("[a-z]*.py")} - named == set()


def test_the_readme_links_to_the_index() -> None:
    assert (ROOT / "docs" / "README.md", "") in links(ROOT / "README.md")


def test_messages_name_existing_sections() -> None:
    paths = [path for path in (ROOT / "plugins").rglob("*.py") if b".md" in path.read_bytes()]
    messages = "\n".join(literal for path in paths for literal in string_literals(path))
    named = re.findall(r'"([^"\n]+)" in (docs/[\w/-]+\.md)', messages)
    assert ("Recover by hand", "docs/operate/quorum-loss.md") in named
    assert [(title, page) for title, page in named if f"# {title}\n" not in prose(ROOT / page)] == []


def test_troubleshooting_quotes_real_messages() -> None:
    quoted = re.findall(r"(?m)^\| `([^`]+)` \|", prose(ROOT / "docs/operate/troubleshooting.md"))
    sources = [*(ROOT / "node" / "src").rglob("*.py"), *(ROOT / "plugins").rglob("*.py")]
    texts = {path: path.read_text(encoding="utf-8") for path in sources}

    def is_message(fragment: str) -> bool:
        words = re.findall(r"\w+", fragment)
        candidates = (path for path, text in texts.items() if all(word in text for word in words))
        return any(fragment in literal for path in candidates for literal in string_literals(path))

    assert quoted
    assert [fragment for fragment in quoted if not is_message(fragment)] == []


def test_the_page_on_openbao_shows_the_example_inventory() -> None:
    """A playbook test runs that file."""
    inventory = (ROOT / "inventories" / "openbao.yml").read_text(encoding="utf-8").partition("---\n")[2]
    assert f"```yaml\n{inventory}```" in (ROOT / "docs/start/openbao.md").read_text(encoding="utf-8")


@pytest.mark.parametrize("example", ["own-playbook", "own-repository"])
def test_the_page_of_an_example_quotes_its_files(example: str) -> None:
    """Compare with the files, because the host scenarios run those."""
    sources = "".join(path.read_text(encoding="utf-8") for path in (ROOT / "examples" / example).rglob("*.yml"))
    page = (ROOT / "docs" / "start" / f"{example}.md").read_text(encoding="utf-8")
    blocks = re.findall(r"(?ms)^```yaml\n(.*?)^```", page)
    assert blocks
    for block in blocks:
        assert block in sources or textwrap.indent(block, "  ") in sources
