# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Packing of our own programs for the hosts, as Python zip applications."""

from __future__ import annotations

import importlib.util
import io
import pathlib
import re
import zipfile

PACKAGE = "ansible_collections.holdfast.raft.plugins.module_utils"
SOURCES = pathlib.Path(__file__).resolve().parents[2] / "module_utils"
# This is much faster than parsing each file. Imports inside functions are left out: the hosts' programs have none.
IMPORT = re.compile(r"(?m)^from ([\w.]+) import (\([^)]*\)|.*)")


def pack(module: str, *others: str) -> bytes:
    """Return a zip application that calls `main` of a module in module_utils, such as `_features.snapshot.job`.

    It includes the modules `others`, and all that these import from there. The same sources always give the same bytes.
    """
    files = {"__main__.py": f"import sys\n\nfrom {PACKAGE}.{module} import main\n\nsys.exit(main())\n"}
    pending = [module, *others]
    while pending:
        current = pending.pop()
        path = current.replace(".", "/") + ".py"
        name = f"{PACKAGE.replace('.', '/')}/{path}"
        if name not in files and (SOURCES / path).is_file():
            files[name] = (SOURCES / path).read_text(encoding="utf-8")
            files.update({f"{parent}/__init__.py": "" for parent in pathlib.PurePosixPath(name).parents if parent.name})
            pending += _imported_names(current, files[name])
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        for name, text in sorted(files.items()):
            archive.writestr(zipfile.ZipInfo(name), text)
    return packed.getvalue()


def _imported_names(module: str, source: str) -> list[str]:
    """Return the dotted names below module_utils that a module imports. Only some of them are modules."""
    own_package = f"{PACKAGE}.{module}".rpartition(".")[0]
    names = []
    for origin, members in IMPORT.findall(source):
        package = importlib.util.resolve_name(origin, own_package)
        names.append(package)
        names += [f"{package}.{member}" for member in re.findall(r"\w+", members)]
    return [name[len(PACKAGE) + 1 :] for name in names if name.startswith(f"{PACKAGE}.")]
