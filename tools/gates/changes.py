# SPDX-License-Identifier: GPL-3.0-or-later
"""The rules that decide which parts cover a changed file. In case of doubt, a part covers it."""

from __future__ import annotations

import functools
import posixpath
import re
import typing as t

from tools.gates.parts import ROOT, Part

# Each pattern is matched against the start of a path.
SERVER = r"node/(src/|pyproject\.toml)"
COLLECTION = r"(plugins|playbooks|roles|meta|inventories)/|galaxy\.yml"
TEST_SUPPORT = r"tools/\w+\.py|tests/conftest\.py|tests/.*/fixtures/|node/tests/(\w+\.py|fixtures/)"
CLUSTERS = f"{SERVER}|{COLLECTION}|{TEST_SUPPORT}"
PLAYBOOK_TESTS = f"{CLUSTERS}|awx/|monitoring/|extensions/"
SERVER_TESTS = rf"{SERVER}|node/tests/(?!unit/.*test_|browser/)"
UNIT_TESTS = r"plugins/|playbooks/|roles/|meta/|tests/conftest\.py|tests/unit/(plugins/|conftest\.py|requirements\.txt)"
COVERS = {
    "licences": r".",
    "ee": r"awx/|meta/|galaxy\.yml|tools/release/",
    "importer": rf"{COLLECTION}|README\.md|changelogs/|examples/|tools/release/",
    "site": r"plugins/|roles/|meta/|docs/|examples/|.*\.md$|tools/generate/",
    "sanity": r"(?!node/|bench/)",
    "ui": rf"{SERVER}|{TEST_SUPPORT}|node/tests/browser/|tests/clients/",
    "terraform": rf"{SERVER}|{TEST_SUPPORT}|tests/clients/|docs/terraform\.md",
    "clients": rf"{SERVER}|{TEST_SUPPORT}|tests/clients/(?!test_)",
    "molecule": f"{CLUSTERS}|extensions/|tools/ci/run_molecule",
    "integration": f"{CLUSTERS}|tests/integration/",
    "units": UNIT_TESTS,
    "core": UNIT_TESTS,
    "awx": r"awx/|tests/awx/",
    "demo": CLUSTERS,
    "plays": PLAYBOOK_TESTS,
    "live": PLAYBOOK_TESTS,
    "sequences": CLUSTERS,
    "hosts": rf"{CLUSTERS}|awx/|examples/|extensions/|tests/hosts/(?!scenarios/)",
    "kubernetes": r"node/(src/holdfast|tests/unit)/discovery/",
    "sim": SERVER_TESTS,
    "mutants": SERVER_TESTS,
    "faults": SERVER_TESTS,
    "attack": SERVER_TESTS,
}
# A file that these rules do not know, such as one in requirements/, can affect every part.
KNOWN_FOLDERS = r"node|tests|tools|docs|bench|awx|examples|monitoring|extensions|changelogs|LICENSES|\.ci"
KNOWN = rf"{COLLECTION}|({KNOWN_FOLDERS})/|\.|.*\.(md|toml)$|Makefile"
# The files that serve only one feature. A test or scenario covers them only if its text mentions that feature.
FEATURES = {
    r"(plugins|playbooks)/.*drill": r"drill|migrate|recover.secrets",  # They use the same sandbox.
    r"(plugins|playbooks)/.*(_items/|_snapshot_search|secret_recovery|recover_secrets)": r"recover.secrets",
    r"(plugins|playbooks)/.*(migrat|_converter)|node/src/holdfast/convert/": r"migrat|conver|restore",
    r"(plugins|playbooks)/.*recover_quorum|plugins/plugin_utils/_plan/recovery": r"recover_quorum|diagnosis|broken_clusters",
    r"playbooks/rekey\.yml|plugins/plugin_utils/_steps/rekey": r"rekey",
    r"awx/": r"awx",
    r"examples/": r"example:",
    r"monitoring/": r"monitoring",
    r"extensions/": r"molecule",
}


def covers(part: Part, path: str) -> bool:
    """Return whether a change of the file `path` can change the part's result."""
    if not re.match(KNOWN, path) or (path == "tools/release/checks.py" and "tools.release.checks" in part.command):
        return True
    if not part.source:
        return bool(re.match(COVERS[part.gate], path))
    own = sources(part.source)
    text = "".join(own.values())
    if (
        path in own
        or (path.startswith("bench/") and re.search(r"\bbench\b", text))
        or (path.endswith(".md") and re.search(r"\.md[\"']", text))
    ):
        return True
    needed = [words for files, words in FEATURES.items() if re.match(files, path)]
    return bool(re.match(COVERS[part.gate], path)) and all(re.search(words, text, re.IGNORECASE) for words in needed)


@functools.cache
def sources(file: str) -> dict[str, str]:
    """Return the text of a test file, of its conftest.py and of the test helpers that they import, by path."""
    found: dict[str, str] = {}
    pending = [file, posixpath.join(posixpath.dirname(file), "conftest.py")]
    while pending:
        path = pending.pop()
        if path not in found and (ROOT / path).is_file():
            found[path] = (ROOT / path).read_text(encoding="utf-8")
            pending += _imported(path, found[path])
    return found


def _imported(path: str, text: str) -> t.Iterator[str]:
    """Yield the paths below tests/ that the imports and file names in `text` could refer to."""
    yield from (posixpath.join(posixpath.dirname(path), name) for name in re.findall(r'"(\w+\.py)"', text))
    for package, names in re.findall(r"(?m)^\s*(?:from ([\w.]+) )?import (\([^)]*\)|.*)", text):
        for module in (package, *(f"{package}.{name}".lstrip(".") for name in re.findall(r"[\w.]+", names))):
            relative = module.removeprefix("ansible_collections.holdfast.raft.").replace(".", "/") + ".py"
            yield relative if relative.startswith("tests/") else posixpath.join(posixpath.dirname(path), relative)
