# SPDX-License-Identifier: GPL-3.0-or-later
"""`python tools/site_pages.py DIRECTORY`: the documentation as web pages: all pages of the checkout, and the reference of every plugin.

Run it with a Python that has the packages of NEEDS (`make docs` does).
"""

from __future__ import annotations

import os
import pathlib
import re
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
NEEDS = (
    "antsibull-docs==2.28.0",
    "sphinx==9.0.4",
    "myst-parser==5.2.1",
    "sphinx-ansible-theme==0.10.4",
    "ansible-core==2.19.*",
    "requests",
    "cryptography",
)
CONF = """
project = "holdfast.raft"
extensions = ["myst_parser", "sphinx_antsibull_ext"]
html_theme = "sphinx_ansible_theme"
html_theme_options = {"display_version": False, "vcs_pageview_mode": "edit", "documentation_home_url": "index.html"}
html_title = project
html_use_smartypants = False
myst_heading_anchors = 4
suppress_warnings = ["myst.header", "misc.highlighting_failure"]
exclude_patterns = ["CHANGELOG.md", "node/tests/*"]
"""
OPERATE = ("operate", "access", "logins", "variables", "server", "audit", "monitoring", "storage", "auto-join", "security")
PARTS = {
    "Begin": ["README", "docs/first-cluster", "docs/existing-cluster"],
    "Run": [f"docs/{page}" for page in OPERATE],
    "Use with": ["awx/README", "docs/molecule"],
    "Reference": ["reference/index", "roles/holdfast_node/README", "roles/holdfast_pki/README", "docs/compatibility"],
    "How it works": ["docs/architecture", "docs/consensus", "CONTRIBUTING", "SECURITY", "CODE_OF_CONDUCT"],
}


def index() -> str:
    """The first page."""
    lists = ["```{toctree}\n:maxdepth: 1\n:caption: " + part + "\n\n" + "\n".join(pages) + "\n```\n" for part, pages in PARTS.items()]
    rest = "```{toctree}\n:hidden:\n:glob:\n\ndocs/decisions/*\ndocs/reference/*\n```\n"
    return "\n".join(["# holdfast.raft\n", *lists, rest])


def main(place: pathlib.Path) -> int:
    """0 when every page could be made without a warning."""
    source, programs = place / "source", pathlib.Path(sys.executable).parent
    shutil.rmtree(place, ignore_errors=True)
    pages = subprocess.run(["git", "ls-files", "*.md"], cwd=ROOT, capture_output=True, text=True, check=True).stdout.split()
    for name in pages:
        (source / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, source / name)
    (source / "conf.py").write_text(CONF)
    (source / "index").with_suffix(".md").write_text(index())
    (source / "reference").mkdir()
    environment = {**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(ROOT / "build"), "PATH": f"{programs}{os.pathsep}{os.environ['PATH']}"}
    antsibull = [programs / "antsibull-docs", "collection", "--use-current", "--squash-hierarchy", "--fail-on-error"]
    subprocess.run([*antsibull, "--dest-dir", source / "reference", "holdfast.raft"], env=environment, check=True)
    sphinx = [sys.executable, "-m", "sphinx", "-q", "-b", "html", source, place / "html"]
    done = subprocess.run(sphinx, env=environment, stderr=subprocess.PIPE, text=True, check=False)
    faults = [line for line in done.stderr.splitlines() if line and not is_elsewhere(line, source)]
    print(*faults, f"{place / 'html' / 'index.html'}: {len(faults)} faults", sep="\n")
    return done.returncode or int(bool(faults))


def is_elsewhere(warning: str, source: pathlib.Path) -> bool:
    """Whether it is about something that exists outside of these pages: files of the checkout, and the documentation of Ansible itself."""
    if found := re.match(r"(.+?):\d+: .*target not found: '([^']+)' \[myst.xref_missing\]", warning):
        return (ROOT / pathlib.Path(found[1]).relative_to(source).parent / found[2]).exists()
    of_ansible = re.search(r"undefined label: '(?!ansible_collections\.holdfast)", warning)
    return "/reference/" in warning and bool(of_ansible or "A title or caption not found" in warning)


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]).resolve()))
