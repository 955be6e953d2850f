# SPDX-License-Identifier: GPL-3.0-or-later
"""The check of the words after `make restore`. A file that is named in the wrong way must not mean the newest snapshot.

The Makefile passes MAKELEVEL, its goals, and its variables as NAME=VALUE. Any output is an error that stops make before
its first goal. This needs no virtual environment.
"""

from __future__ import annotations

import fnmatch
import os
import pathlib
import re
import sys

MAKEFILE = pathlib.Path(__file__).resolve().parents[1] / "Makefile"
NAMES_LIKE_FILE = "FIL* Fil* fil* *_file FIEL FLIE F f SNAP* snap* FROM from *_from"
OTHER_SETTINGS = (
    "INVENTORY SHELL PATH HOME TMPDIR RELEASED PYTHON* ANSIBLE_* HOLDFAST_* BAO_* VAULT_* PIP_* SSL_* *_CA_BUNDLE"
)


def matches(name: str, patterns: str) -> bool:
    return any(fnmatch.fnmatchcase(name, pattern) for pattern in patterns.split())


def may_mean_file(name: str, value: str, is_typed: bool) -> bool:
    """Return whether a variable may be meant as FILE. Unless it `is_typed`, a calling make may have passed it on."""
    if any(word.endswith((".snap", ".dump")) for word in value.split()):
        return True
    if matches(name, OTHER_SETTINGS):
        return False
    return matches(name, NAMES_LIKE_FILE) or (is_typed and any(map(os.path.exists, value.split())))


def unclear_arguments(arguments: list[str], is_typed: bool) -> list[str]:
    """Return the goals that are no targets, and the variables that may be a mistyped FILE."""
    targets = " ".join(re.findall(r"(?m)^\.PHONY:(.*)", MAKEFILE.read_text(encoding="utf-8"))).split()
    unclear = [argument for argument in arguments if "=" not in argument and argument not in targets]
    variables = dict(argument.split("=", 1) for argument in arguments if "=" in argument)
    if "FILE" not in variables:
        unclear += [f"{name}={value}" for name, value in variables.items() if may_mean_file(name, value, is_typed)]
    elif not variables["FILE"].strip():
        unclear.append("FILE=")
    return unclear


def main() -> None:
    make_level, *arguments = sys.argv[1:]
    if unclear := unclear_arguments(arguments, is_typed=make_level == "0"):
        print(
            f'make restore does not understand "{" ".join(unclear)}". Nothing was restored. Give FILE=path, or no '
            "argument for the newest snapshot"
        )


if __name__ == "__main__":
    main()
