# SPDX-License-Identifier: GPL-3.0-or-later
"""A check that a checkout still offers the interface of the latest release.

    .venv/bin/python check_surface.py CHECKOUT

Run `make venv` in CHECKOUT first.
"""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from faults import report
from versions import LATEST

HERE = Path(__file__).resolve().parent
# Types that take all that another one takes, and mean the same by it.
WIDER = {
    "int": {"float", "duration", "str", "raw"},
    "float": {"str", "raw"},
    "str": {"raw"},
    "path": {"raw"},
    "list": {"raw"},
    "dict": {"raw", "json"},
    "address": {"str"},
    "off": {"bool", "str", "any"},
    "string": {"any"},
    "uint": {"int"},
    "IntRange": {"Int", "String"},
    "Choice": {"String"},
    "Path": {"String"},
}
Options = dict[str, dict[str, Any]]


def missing_names(before: dict[str, list[str]], now: dict[str, list[str]]) -> Iterator[str]:
    """Yield a fault for the names that have disappeared."""
    for title, old in before.items():
        if lost := [name for name in old if name not in now.get(title, ())]:
            yield f"{title}: {', '.join(lost)} is gone"


def is_prose(title: str, default: Any) -> bool:
    """Return whether the manual describes this default in words, which may change, unlike values and paths."""
    if title != "variables of playbooks" or not isinstance(default, str) or " in holdfast_" in default:
        return False
    return " " in default or default in ("shares", "certificates")


def narrowed_options(title: str, before: Options, now: Options) -> Iterator[str]:
    """Yield a fault for each option that accepts less than before, or has another meaning."""
    by_name = {name: about for main, about in now.items() for name in (main, *about.get("aliases", ()))}
    for name, old in before.items():
        new = by_name.get(name)
        if new is None:
            yield f"{title}: {name} was removed, or renamed without an alias"
            continue
        for alias in old.get("aliases", ()):
            if by_name.get(alias) is not new:
                yield f"{title}: {name} has no alias {alias} any more"
        for key in ("type", "elements"):
            kind, other = old.get(key), new.get(key)
            if kind not in (None, "any", "other", other) and other not in WIDER.get(kind, ()):
                yield f"{title}: {name} takes {other or 'something else'} instead of {kind}" + (
                    " as elements" if key == "elements" else ""
                )
        if new.get("choices") and (
            lost := [item for item in old.get("choices") or ["any other text"] if item not in new["choices"]]
        ):
            yield f"{title}: {name} does not take {', '.join(map(str, lost))} any more"
        if old.get("default") != new.get("default") and not is_prose(title, old.get("default")):
            yield f"{title}: the default of {name} is {new.get('default')!r} instead of {old.get('default')!r}"
        if new.get("required") and not old.get("required"):
            yield f"{title}: {name} has become required"
        yield from narrowed_options(f"{title}, {name}", old.get("options", {}), new.get("options", {}))
    for name, new in now.items():
        if new.get("required") and before and not {name, *new.get("aliases", ())} & {*before}:
            yield f"{title}: {name} is new and required"


def new_constraints(before: dict[str, Any], now: dict[str, Any]) -> Iterator[str]:
    """Yield a fault for each new rule that a call with the released options could break."""
    for title, old in before["constraints"].items():
        known, offered = before["options"][title], now["options"].get(title, {})
        for rule in now["constraints"].get(title, ()):
            if rule not in old and (
                rule[0] == "required_one_of" or {word for word in rule[1:] if word in offered} <= known.keys()
            ):
                yield f"{title}: a new rule: {' '.join(rule)}"


def compare(before: dict[str, Any], now: dict[str, Any]) -> list[str]:
    """Return what a user of the interface `before` would miss in `now`. Both come from surface.py."""
    faults = [*missing_names(before["names"], now["names"]), *new_constraints(before, now)]
    for title, old in before["options"].items():
        if title in now["options"]:
            faults += narrowed_options(title, old, now["options"][title])
        else:
            faults.append(f"{title} was removed")
    return faults


def main() -> int:
    checkout = Path(sys.argv[1]).resolve()
    python = checkout / ".venv" / "bin" / "python"
    if not python.exists():
        return report([f"{checkout} has no .venv: run make venv there"])
    result = subprocess.run([python, HERE / "surface.py", checkout], capture_output=True, text=True, check=False)
    if result.returncode:
        return report([f"surface.py cannot read this checkout: {result.stderr.strip().splitlines()[-1]}"])
    now = json.loads(result.stdout)
    released = json.loads((HERE / LATEST / "surface.json").read_text())
    return report([f"{LATEST}, {fault}" for fault in compare(released, now)])


if __name__ == "__main__":
    sys.exit(main())
