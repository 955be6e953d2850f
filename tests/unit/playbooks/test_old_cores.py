# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks for templates that behave differently before ansible-core 2.19.

In those versions, a template's result is a string. A number stays a string, and a string that looks like a dictionary
becomes one.
"""

from __future__ import annotations

import pathlib
import typing as t

import jinja2
import pytest
import yaml
from framework import ROOT
from jinja2 import nodes

from tools.release import checks

FILES = sorted(path for place in ("playbooks", "roles", "awx") for path in (ROOT / place).rglob("*.yml"))
NUMERIC = (nodes.Sub, nodes.Mul, nodes.Div, nodes.FloorDiv, nodes.Mod, nodes.Pow)
TEXTS = ("stdin", "content")  # Options that may receive the contents of a JSON file.


def expressions(value: t.Any, key: str = "") -> t.Iterator[tuple[str, str]]:
    """Yield every template in `value` with its key. Conditions are templates without braces."""
    if isinstance(value, dict):
        for name, inner in value.items():
            yield from expressions(inner, str(name))
    elif isinstance(value, list):
        for inner in value:
            yield from expressions(inner, key)
    elif isinstance(value, str) and (key in ("when", "that", "failed_when", "changed_when", "until") or "{{" in value):
        yield key, value if "{{" in value else "{{ " + value + " }}"


def faults(key: str, text: str) -> list[str]:
    """Return the problems that a template would have on older versions."""
    tree, found = jinja2.Environment().parse(text), []
    for node in tree.find_all((nodes.Compare, nodes.Neg, *NUMERIC)):
        if isinstance(node, nodes.Compare):
            ordered = any(operand.op in ("gt", "gteq", "lt", "lteq") for operand in node.ops)
            sides = [node.expr, *(operand.expr for operand in node.ops)]
            numbers = ordered or any(isinstance(side, nodes.Const) and side.value.__class__ is int for side in sides)
        else:
            numbers, sides = True, list(node.iter_child_nodes())
        found += [f"{side.name} may be a text: add | int" for side in sides if numbers and isinstance(side, nodes.Name)]
    outermost = next(tree.find_all(nodes.Output)).nodes[0]
    # One of the collection's own files.
    known = isinstance(outermost, nodes.Call) and all(isinstance(given, nodes.Const) for given in outermost.args)
    if key in TEXTS and not known and not (isinstance(outermost, nodes.Filter) and outermost.name == "string"):
        found.append(f"{key} may become a dictionary: add | string")
    return found


@pytest.mark.parametrize(
    ("key", "text", "wrong"),
    [
        ("when", "{{ keep > 0 }}", 1),
        ("when", "{{ keep == 0 }}", 1),
        ("when", "{{ keep | int > 0 and names | length == 3 }}", 0),
        ("loop", "{{ files[:-keep] }}", 1),
        ("loop", "{{ files[:-(keep | int)] }}", 0),
        ("seconds", "{{ wait - 10 }}", 1),
        ("stdin", "{{ lookup('file', path) }}", 1),
        ("stdin", "{{ lookup('file', path) | string }}", 0),
    ],
)
def test_incompatible_templates_are_detected(key: str, text: str, wrong: int) -> None:
    assert len(faults(key, text)) == wrong


def test_the_oldest_supported_version_is_declared_and_tested() -> None:
    oldest = min(checks.CORES, key=checks.number)
    assert (
        yaml.load((ROOT / "meta" / "runtime.yml").read_text(), yaml.CSafeLoader)["requires_ansible"] == f">={oldest}.0"
    )


@pytest.mark.parametrize("path", FILES, ids=lambda path: str(path.relative_to(ROOT)))
def test_all_templates_work_on_old_versions(path: pathlib.Path) -> None:
    found = [
        fault for key, text in expressions(yaml.load(path.read_text(), yaml.CSafeLoader)) for fault in faults(key, text)
    ]
    assert not found


def test_own_task_files_are_included_by_a_fixed_name() -> None:
    """If such a file imports another, the older versions evaluate its name again, without the host's variables."""
    for path in FILES:
        for key, text in expressions(yaml.load(path.read_text(), yaml.CSafeLoader)):
            is_users_file = "holdfast.raft.absolute" in text
            assert is_users_file or not key.endswith("include_tasks"), f"{path.name}: {text}"
