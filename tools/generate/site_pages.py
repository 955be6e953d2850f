# SPDX-License-Identifier: GPL-3.0-or-later
"""`python -m tools.generate.site_pages DIRECTORY`: build the documentation site.

Its sources are the Markdown pages and the plugins' documentation.

Run it with a Python that has the packages of NEEDS (`make docs` does).
"""

from __future__ import annotations

import html.parser
import os
import pathlib
import re
import shutil
import subprocess
import sys
import urllib.parse

from tools import checkout
from tools.checkout import ROOT

NEEDS = (
    "antsibull-docs==2.28.0",
    "sphinx==9.2.0",
    "myst-parser==5.2.1",
    "sphinx-ansible-theme==0.10.4",
    "ansible-core==2.22.*",
    "requests",
    "cryptography",
)
CONF = """
project = "holdfast.raft"
extensions = ["myst_parser", "sphinx_antsibull_ext"]
html_theme = "sphinx_ansible_theme"
html_theme_options = {"display_version": False, "titles_only": True,
                      "show_extranav": False, "show_rtd_ethical_ads": False}
html_title = project
html_use_smartypants = False
myst_heading_anchors = 4
suppress_warnings = ["myst.header", "misc.highlighting_failure"]
exclude_patterns = ["node/tests/*"]
root_doc = "README"
html_show_copyright = False
html_show_sourcelink = False
templates_path = ["templates"]
html_static_path = ["static"]
html_css_files = ["tables.css"]
"""
# The theme does not wrap table cells, so long rows would run off the page.
CSS = """
.wy-table-responsive table td,
.wy-table-responsive table th { white-space: normal !important; vertical-align: top !important; }
.wy-nav-content { max-width: 70em; }
"""
# The theme's link to the home page is a fixed address, which would be wrong in subdirectories.
HEADER = '{% set theme_documentation_home_url = pathto(root_doc) %}{% include "!extrabody.html" %}'
NAVIGATION = {
    "Start": [
        "docs/README",
        "docs/start/local-cluster",
        "docs/start/installation",
        "docs/start/first-cluster",
        "docs/start/own-repository",
        "docs/start/own-playbook",
        "docs/start/ci",
        "AWX <awx/README>",
        "docs/start/releases",
        "docs/start/openbao",
        "docs/start/existing-cluster",
        "docs/start/adopt",
        "docs/start/hosts",
        "docs/start/firewalls",
        "docs/start/bastion",
        "docs/start/concepts",
    ],
    "Every week": [
        "docs/operate/playbooks",
        "docs/operate/status",
        "docs/operate/monitoring",
        "docs/operate/load-balancer",
        "docs/operate/seal",
        "docs/operate/add-remove-servers",
        "docs/operate/maintenance",
        "docs/operate/restart-and-upgrade",
        "docs/operate/upgrade-notes",
        "docs/operate/backup-and-restore",
        "docs/operate/scheduled-snapshots",
        "docs/operate/drill",
        "docs/operate/tls-certificates",
        "docs/operate/tokens-and-policies",
        "docs/operate/expiry",
    ],
    "Emergencies": [
        "docs/operate/troubleshooting",
        "docs/operate/recover-secrets",
        "docs/operate/quorum-loss",
        "docs/operate/rebuild",
        "docs/operate/leaks",
    ],
    "Rare changes": [
        "docs/operate/rekey",
        "docs/operate/keys-in-git",
        "docs/operate/change-address",
        "docs/operate/larger-disk",
        "docs/operate/sites",
        "docs/operate/several-clusters",
        "docs/operate/remove-cluster",
        "docs/operate/migrate",
    ],
    "Use": [
        "docs/use/configure",
        "docs/use/kv",
        "docs/use/pki",
        "docs/use/ssh",
        "docs/use/transit",
        "docs/use/databases",
        "docs/use/auth-methods",
        "docs/use/identity",
        "docs/use/single-sign-on",
        "docs/use/ldap",
        "docs/use/namespaces",
        "docs/use/ui",
        "docs/use/audit",
        "docs/use/terraform",
        "Molecule <docs/use/molecule>",
    ],
    "Reference": [
        "docs/variables",
        "docs/reference/checks",
        "docs/reference/findings",
        "docs/reference/result-file",
        "docs/reference/histories",
        "Modules and plugins <reference/index>",
        "Role holdfast_node <roles/holdfast_node/README>",
        "Role holdfast_pki <roles/holdfast_pki/README>",
        "docs/generated/server",
        "docs/generated/cli",
        "docs/reference/seals",
        "docs/reference/recovered-secrets",
        "docs/reference/moves",
        "docs/reference/storage",
        "docs/reference/auto-join",
        "docs/compatibility",
        "docs/reference/api",
        "docs/reference/limits",
        "docs/reference/security",
        "docs/reference/performance",
        "docs/reference/support",
        "Changelog <CHANGELOG>",
    ],
    "Develop": [
        "CONTRIBUTING",
        "docs/develop/testing",
        "docs/develop/architecture",
        "docs/develop/consensus",
        "docs/develop/formats",
        "docs/decisions/README",
        "SECURITY",
        "CODE_OF_CONDUCT",
    ],
}


class Page(html.parser.HTMLParser):
    """The links and anchors of a built page."""

    def __init__(self, path: pathlib.Path) -> None:
        super().__init__()
        self.links: set[str] = set()
        self.anchors: set[str] = set()
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Record the tag's link target and ID."""
        self.links.update(value for name, value in attrs if value and name == "href" and tag == "a")
        self.anchors.update(value for name, value in attrs if value and name == "id")


def add_toctree(page: pathlib.Path, option: str, entries: list[str]) -> None:
    """Append a table of contents that appears only in the navigation."""
    with page.open("a", encoding="utf-8") as file:
        print("", "```{toctree}", ":hidden:", option, "", *entries, "```", sep="\n", file=file)


def copy_sources(source: pathlib.Path) -> None:
    """Copy the pages and the files that they link to, and add the Sphinx configuration and the navigation."""
    patterns = [
        "*.md",
        "docs/images/*",
        "examples/*",
        "inventories/example.yml",
        "inventories/openbao.yml",
        "monitoring/*",
    ]
    checkout.copy(checkout.files(*patterns, tracked=True), source)
    (source / "conf.py").write_text(CONF)
    for name, text in {"static/tables.css": CSS, "templates/extrabody.html": HEADER}.items():
        (source / name).parent.mkdir()
        (source / name).write_text(text)
    for part, pages in NAVIGATION.items():
        add_toctree(source / "README.md", f":caption: {part}", pages)
    add_toctree(source / "docs/develop/testing.md", "", ["../../tests/released/README"])
    add_toctree(source / "docs" / "decisions" / "README.md", ":glob:", ["0*"])


def dead_links(site: pathlib.Path) -> list[str]:
    """List the links within the site whose file or anchor does not exist."""
    pages = {path: Page(path) for path in site.rglob("*.html")}
    dead = []
    for path, page in pages.items():
        for link in page.links:
            url = urllib.parse.urlsplit(link)
            if url.scheme or url.netloc:
                continue
            target = (path.parent / urllib.parse.unquote(url.path)).resolve() if url.path else path
            if not target.is_file() or (url.fragment and target in pages and url.fragment not in pages[target].anchors):
                dead.append(f"{path.relative_to(site)}: dead link {link}")
    return sorted(dead)


def is_external(warning: str) -> bool:
    """Return True for a warning about a reference from the plugin pages to Ansible's own documentation."""
    to_ansible = re.search(r"undefined label: '(?!ansible_collections\.holdfast)", warning)
    return "/source/reference/" in warning and bool(to_ansible or "A title or caption not found" in warning)


def main(directory: pathlib.Path) -> int:
    """Build the site, and return 0 if it has no warnings and no dead links."""
    source, site, programs = directory / "source", directory / "html", pathlib.Path(sys.executable).parent
    shutil.rmtree(directory, ignore_errors=True)
    copy_sources(source)
    (source / "reference").mkdir()
    environment = {
        **os.environ,
        "ANSIBLE_COLLECTIONS_PATH": str(ROOT / "build"),
        "PATH": f"{programs}{os.pathsep}{os.environ['PATH']}",
    }
    antsibull = [programs / "antsibull-docs", "collection", "--use-current", "--squash-hierarchy", "--fail-on-error"]
    subprocess.run([*antsibull, "--dest-dir", source / "reference", "holdfast.raft"], env=environment, check=True)
    sphinx = [sys.executable, "-m", "sphinx", "-q", "-b", "html", source, site]
    untranslated = {**environment, "LC_ALL": "C", "LANGUAGE": "C"}  # is_external reads Sphinx's warnings.
    done = subprocess.run(sphinx, env=untranslated, stderr=subprocess.PIPE, text=True, check=False)
    errors = [line for line in done.stderr.splitlines() if line and not is_external(line)]
    if done.returncode == 0:
        shutil.copy(site / "README.html", site / "index.html")
        errors += dead_links(site)
    print(*errors, f"{site / 'index.html'}: {len(errors)} errors", sep="\n")
    return done.returncode or int(bool(errors))


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]).resolve()))
