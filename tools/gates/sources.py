# SPDX-License-Identifier: GPL-3.0-or-later
"""The test code that a file reaches through its imports, its conftest.py files and the scripts that it names."""

from __future__ import annotations

import functools
import pathlib
import re
import typing as t

from tools.checkout import ROOT

IMPORT_ROOTS = (".", "tests", "node")
FOLLOWED = ("tests/", "node/tests/", "bench/")


class Code(t.NamedTuple):
    """A set of files. `names` has the parts of every string in them that could be a path."""

    paths: frozenset[str]
    text: str
    names: frozenset[str]


@functools.cache
def reached_from(*patterns: str) -> Code:
    """Return the files that match the glob patterns, and all test code that they reach."""
    pending = [str(path.relative_to(ROOT)) for pattern in patterns if pattern for path in ROOT.glob(pattern)]
    files: dict[str, Code] = {}
    while pending:
        path = pending.pop()
        if path not in files:
            files[path] = _read(path)
            pending += files[path].paths
    names = frozenset(name for file in files.values() for name in file.names)
    return Code(frozenset(files), "".join(file.text for file in files.values()), names)


@functools.cache
def _read(path: str) -> Code:
    """Return one file, with the paths of the test code that it uses directly."""
    text = (ROOT / path).read_text(encoding="utf-8")
    strings = re.findall(r"""["'}]([\w./*-]+)(?=["'{])""", text)
    names = {name for string in strings for name in string.split("/")}
    names.update(re.findall(r"""([\w-]+\.md)["']""", text))
    folders = pathlib.PurePath(path).parents
    candidates = {f"{folder}/{name}" for folder in folders for name in ("conftest.py", "__init__.py")}
    for module in _modules(text):
        stem = module.removeprefix("ansible_collections.holdfast.raft.").strip(".").replace(".", "/")
        for root in {*IMPORT_ROOTS, *map(str, folders)}:
            candidates.update(f"{root}/{stem}{end}".removeprefix("./") for end in (".py", "/__init__.py"))
    for module in re.findall(r'"-m",\s+"([\w.]+)"', text):
        candidates.update(f"{root}/{module.replace('.', '/')}/__main__.py".removeprefix("./") for root in IMPORT_ROOTS)
    candidates.update(file for file in _test_code() if file.rpartition("/")[2] in names)
    return Code(frozenset(candidates & _test_code()), text, frozenset(names))


def _modules(text: str) -> t.Iterator[str]:
    """Yield the names in imports and strings that could be those of modules."""
    yield from re.findall(r'"(\w+(?:\.\w+)+)"', text)
    for package, names in re.findall(r"(?m)^ *(?:from ([\w.]+) )?import (\([^)]*\)|.*)", text):
        yield package
        yield from (f"{package}.{name}" for name in re.findall(r"[\w.]+", names))


@functools.cache
def _test_code() -> frozenset[str]:
    return frozenset(str(path.relative_to(ROOT)) for folder in FOLLOWED for path in (ROOT / folder).rglob("*.py"))
