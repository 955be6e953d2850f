# SPDX-License-Identifier: GPL-3.0-or-later
"""Everything that the collection stores goes through `_base/durable.py`, or has a reason not to."""

from __future__ import annotations

import pathlib
import re

import pytest
from framework import ROOT

WRITER = re.compile(
    r"""\b(os\.(rename|renames|replace|link|symlink|mkdir|makedirs)|shutil\.(copy|copy2|copyfile|copytree|move)
          |mkstemp|atomic_move|urlretrieve)\(
      | \.(write_text|write_bytes|touch|mkdir|rename|symlink_to|hardlink_to|extractall)\(
      | open\(.*["'](?:[wax]b?\+?|[wax]\+b|r\+b?|w:\w*)["']
      | open\(.*\bO_CREAT\b
      | \bdelete=False""",
    re.VERBOSE,
)
MODULES = "assemble|blockinfile|copy|fetch|file|get_url|lineinfile|replace|template|unarchive"
WRITING_TASK = re.compile(rf"(?m)^[ -]*(ansible\.(builtin|legacy)\.({MODULES})|copy):")

# The files below plugins/ and roles/ that write by themselves, and on how many lines. A new line needs a reason too.
EXCEPTIONS = {
    "it is the durable way": {
        "module_utils/_base/durable.py": 5,
    },
    "it syncs its own writes": {
        "module_utils/_cluster/seal/key_store.py": 6,
        "module_utils/_cluster/seal/pgp.py": 2,
        "module_utils/_cluster/snapshot/overwriting.py": 1,
        "module_utils/_features/recover_quorum/directory.py": 5,
        "module_utils/_features/recover_quorum/server.py": 1,
        "module_utils/_features/recover_secrets/journal.py": 1,
        "module_utils/_features/snapshot/job.py": 3,
        "module_utils/_features/snapshot/timer.py": 1,
        "module_utils/_host/changes.py": 2,
        "module_utils/_host/installation/release.py": 1,
        "plugin_utils/_actions/release/download.py": 3,
    },
    "it is a standalone script, which syncs its own writes": {
        "holdfast_node/files/build_archive.py": 8,
        "holdfast_node/files/install.py": 14,
        "holdfast_node/files/supervise.py": 5,
    },
    "it writes a lock file, or a cache that is verified when it is read": {
        "module_utils/_host/installation/installer.py": 1,
        "plugin_utils/_actions/release/package.py": 1,
        "plugin_utils/_plan/inventory/cache.py": 1,
        "plugin_utils/_plan/lock.py": 3,
    },
    "nothing that it writes outlasts the run": {
        "module_utils/_base/memory_file.py": 1,
        "module_utils/_base/secret_files.py": 1,
        "module_utils/_features/drill/host.py": 1,
        "module_utils/_features/drill/inside.py": 2,
        "module_utils/_features/upgrade/empty_server.py": 1,
        "module_utils/_host/checks/writer.py": 1,
        "module_utils/_host/node/plugin_files.py": 1,
        "module_utils/_host/sandbox/server.py": 4,
        "module_utils/_http/bulk/meter.py": 1,
        "modules/snapshot_fetch.py": 1,
        "plugin_utils/_actions/forecast.py": 1,
        "plugin_utils/_actions/proxy/tunnels.py": 5,
        "plugin_utils/_actions/release/signature.py": 1,
        "plugin_utils/_ansible/forked.py": 1,
        "plugin_utils/_features/servers/role/node_package.py": 1,
    },
}


def writing_lines(path: pathlib.Path) -> int:
    lines = path.read_text(encoding="utf-8").splitlines()
    return sum(bool(WRITER.search(line)) for line in lines if "(" in line)


@pytest.mark.parametrize(
    ("line", "writes"),
    [
        ('with open(path, "w") as stream:', True),
        ('path.open("ab")', True),
        ("os.open(path, os.O_WRONLY | os.O_CREAT)", True),
        ("shutil.copyfile(a, b)", True),
        ("os.replace(a, b)", True),
        ("path.write_text(text)", True),
        ('open(path, "rb")', False),
        ('text.replace("a", "w")', False),
        ("durable.write(path, content)", False),
    ],
)
def test_writers_are_detected(line: str, writes: bool) -> None:
    assert bool(WRITER.search(line)) == writes


def test_no_new_code_writes_by_itself() -> None:
    allowed = {name: count for files in EXCEPTIONS.values() for name, count in files.items()}
    unexplained = []
    for path in (*ROOT.glob("plugins/**/*.py"), *ROOT.glob("roles/**/*.py")):
        name = path.relative_to(ROOT).as_posix().partition("/")[2]
        if writing_lines(path) > allowed.get(name, 0):
            unexplained.append(name)
    assert unexplained == [], "use _base/durable.py, or add the reason to EXCEPTIONS"


def test_no_task_writes_with_ansibles_modules() -> None:
    """They sync nothing. Use the operations of on_controller, or a module of the collection."""
    paths = (*ROOT.glob("playbooks/**/*.yml"), *ROOT.glob("roles/*/tasks/*.yml"))
    assert paths
    assert [path for path in paths if WRITING_TASK.search(path.read_text(encoding="utf-8"))] == []
