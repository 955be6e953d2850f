# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Packing of our own programs for the hosts, as Python zip applications."""

from __future__ import annotations

import io
import pathlib
import re
import zipfile

PACKAGE = "ansible_collections.holdfast.raft.plugins.module_utils"
SOURCES = pathlib.Path(__file__).resolve().parents[1] / "module_utils"
IMPORT = re.compile(rf"(?m)^from {re.escape(PACKAGE)}([\w.]*) import (\([^)]*\)|.*)")


def pack(module: str, *others: str) -> bytes:
    """Return a zip application that calls `main` of a module in module_utils, such as `_backup.job`.

    It includes the modules `others`, and all that these import from there. The same sources always give the same bytes.
    """
    files = {"__main__.py": f"import sys\n\nfrom {PACKAGE}.{module} import main\n\nsys.exit(main())\n"}
    pending = [module, *others]
    while pending:
        path = pending.pop().strip(".").replace(".", "/") + ".py"
        name = f"{PACKAGE.replace('.', '/')}/{path}"
        if name not in files and (SOURCES / path).is_file():
            files[name] = (SOURCES / path).read_text(encoding="utf-8")
            files.update({f"{parent}/__init__.py": "" for parent in pathlib.PurePosixPath(name).parents if parent.name})
            for package, names in IMPORT.findall(files[name]):
                pending += [package, *(f"{package}.{word}" for word in re.findall(r"\w+", names))]
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        for name, text in sorted(files.items()):
            archive.writestr(zipfile.ZipInfo(name), text)
    return packed.getvalue()
