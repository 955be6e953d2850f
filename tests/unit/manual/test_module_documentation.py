# SPDX-License-Identifier: GPL-3.0-or-later
"""Checks that each module's documentation has related modules, valid examples and a sample for every return value."""

from __future__ import annotations

import functools
import json
import os
import pathlib
import re
import subprocess
import sys
import typing as t

import pytest
import yaml

MODULES = sorted(path.stem for path in (pathlib.Path(__file__).parents[3] / "plugins" / "modules").glob("[a-z]*.py"))
PREFIX = "holdfast.raft."


@functools.cache
def documented() -> dict[str, t.Any]:
    program = pathlib.Path(sys.executable).parent / "ansible-doc"
    command = [str(program), "-t", "module", "--json", *(PREFIX + name for name in MODULES)]
    found: dict[str, t.Any] = json.loads(
        subprocess.run(command, env=dict(os.environ), capture_output=True, check=True).stdout
    )
    return found


def without_sample(returns: dict[str, t.Any], place: str = "") -> list[str]:
    """Return the names of the return values that have no sample."""
    found = [place + name for name, value in returns.items() if "sample" not in value and "contains" not in value]
    for name, value in returns.items():
        found += without_sample(value.get("contains", {}), f"{place}{name}.")
    return found


# No task calls api_action. It is the page that Ansible requires for the shared action plugin.
@pytest.mark.parametrize("name", [name for name in MODULES if name != "api_action"])
def test_a_module_is_documented(name: str) -> None:
    found = documented()[PREFIX + name]
    assert without_sample(found["return"] or {}) == []
    if found["doc"]["short_description"].startswith("Internal. "):
        return
    assert found["doc"]["seealso"]
    options = found["doc"]["options"]
    names = {alias for option, about in options.items() for alias in (option, *about.get("aliases", []))}
    examples = [task[PREFIX + name] for task in yaml.safe_load(found["examples"]) if PREFIX + name in task]
    assert examples
    for example in examples:
        assert set(example) <= names, "an example has an option that does not exist"
        missing = {
            option
            for option, about in options.items()
            if about.get("required") and not {option, *about.get("aliases", [])} & set(example)
        }
        assert not missing, f"an example lacks {missing}"


def test_the_modules_that_the_manual_calls_internal_say_so() -> None:
    index = (pathlib.Path(__file__).parents[3] / "docs" / "README.md").read_text()
    listed = set(re.findall(r"`(\w+)`", index.partition("**Internal modules**")[2].partition("\n")[0]))
    docs = {name: documented()[PREFIX + name]["doc"] for name in MODULES}
    assert listed
    assert {name for name, doc in docs.items() if doc["short_description"].startswith("Internal. ")} == listed
    assert {name for name, doc in docs.items() if doc["description"][0].startswith("Internal. ")} == listed
