# SPDX-License-Identifier: GPL-3.0-or-later
"""The files that a part depends on. Every file counts, unless a rule here shows that the part does not read it."""

from __future__ import annotations

import posixpath
import re

from tools.gates import sources
from tools.gates.parts import Part

WHOLE_TREE_GATES = ("licences", "sanity", "importer", "site", "released", "pythons")
SERVER_GATES = ("kubernetes", "sim", "mutants", "faults", "attack", "ui", "terraform", "clients")
# The test code that a gate runs, besides the `source` of each part.
TEST_CODE = {
    **dict.fromkeys(("ee", "demo", "molecule", "integration", "plays", "live", "sequences"), ()),
    **dict.fromkeys(("units", "core"), ("tests/unit/plugins/**/*.py",)),
    **dict.fromkeys(("sim", "mutants"), ("node/tests/sim/**/*.py",)),
    **dict.fromkeys(("ui", "terraform", "clients"), ("tests/clients/*/*.py",)),
    "awx": ("tests/awx/**/*.py",),
    "hosts": ("tests/hosts/**/*.py",),
    "health": ("tests/health/*.py",),
    "kubernetes": ("node/tests/unit/discovery/*.py",),
    "faults": ("node/tests/chaos/**/*.py", "node/tests/raft/*.py"),
    "attack": ("node/tests/fuzz/**/*.py",),
}
# Each pattern is matched against the start of a path.
PAGE = r"docs/|[^/]+\.md$"
TEST_FILE = r"(node/)?tests/(?!integration/targets/).*/test_\w+\.py$"
# Like test files, these count only for the parts that import or name them.
HELPERS = (
    r"tests/(framework|hosts|health)/\w+\.py$|node/tests/(sim|chaos|fuzz|browser)/.*\.py$"
    r"|tests/released/|tests/corrected\.txt$|tools/gates/nightly\.py$"
)
# These folders count only for test code that names them.
SIDE_FOLDERS = ("bench", "changelogs", ".ci", ".github")
COLLECTION_FOLDERS = ("plugins", "playbooks", "roles", "meta", "inventories", "awx", "examples", "extensions")
# The files that serve only one feature. A test or scenario covers them only if its text mentions that feature.
FEATURES = {
    r"(plugins|playbooks)/.*drill": r"drill|migrate|recover.secrets",  # They use the same sandbox.
    r"(plugins|playbooks)/.*(_items/|_snapshot_search|secret_recovery|recover_secrets)": r"recover.secrets",
    r"(plugins|playbooks)/.*(migrat|_converter)|node/src/holdfast/convert/": r"migrat|conver|restore",
    r"(plugins|playbooks)/.*recover_quorum|plugins/plugin_utils/_plan/recovery": (
        r"recover_quorum|diagnosis|broken_clusters"
    ),
    r"playbooks/rekey\.yml|plugins/plugin_utils/_steps/rekey": r"rekey",
    r"awx/": r"awx",
    r"examples/": r"example:",
    r"monitoring/": r"monitoring",
    r"extensions/": r"molecule",
}


def depends_on(part: Part, path: str) -> bool:
    """Return whether a change of the file `path` can change the part's result, and so voids its pass."""
    if part.gate not in TEST_CODE:
        return True
    code = _code_of(part)
    folder = path.partition("/")[0]
    if path in code.paths:
        return True
    if re.match(PAGE, path):
        return _reads_page(code, posixpath.basename(path))
    if re.match(TEST_FILE, path) or re.match(HELPERS, path):
        return False
    if path.startswith("tests/hosts/scenarios/"):
        return part.gate != "hosts" and "scenarios" in code.names
    if folder in SIDE_FOLDERS or (folder in COLLECTION_FOLDERS and part.gate in SERVER_GATES):
        return folder in code.names
    return not (folder == "tests" and part.directory == "node")


def covers(part: Part, path: str) -> bool:
    """Return whether the part is worth running after a change of `path`.

    This guess selects parts, and keeps no pass.
    """
    if not depends_on(part, path):
        return False
    if part.gate not in TEST_CODE or path in _code_of(part).paths:
        return True
    if re.match(r"(node/)?tests/.*\.py$", path) or (path.startswith("tools/") and part.directory == "node"):
        return False
    if not part.source:
        return True
    text = sources.reached_from(part.source).text
    return all(re.search(words, text, re.IGNORECASE) for files, words in FEATURES.items() if re.match(files, path))


def _code_of(part: Part) -> sources.Code:
    return sources.reached_from(part.source, *TEST_CODE[part.gate])


def _reads_page(code: sources.Code, file: str) -> bool:
    """Return whether the code names a page, builds its name from its stem, or lists all pages."""
    stem, suffix = posixpath.splitext(file)
    return file in code.names or {stem, suffix} <= code.names or f"*{suffix}" in code.names
