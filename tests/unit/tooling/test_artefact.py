# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the artefact's contents. The README is its front page, so everything that it links to must be included."""

from __future__ import annotations

import pathlib
import re
import subprocess
import tarfile

import pytest
from framework import ROOT

from tools import checkout
from tools.release.artefact import build

pytestmark = pytest.mark.slow
LINK = re.compile(r"\]\((?!https?://|#)([^)#]+)")
BELONGS = {
    "plugins",
    "roles",
    "playbooks",
    "meta",
    "monitoring",
    "docs",
    "inventories",
    "awx",
    "examples",
    "changelogs",
    "LICENSES",
    "node",
}


@pytest.fixture(scope="module")
def packed(tmp_path_factory: pytest.TempPathFactory) -> dict[str, bytes]:
    return content(build(ROOT, tmp_path_factory.mktemp("artefact"), names=checkout.files(tracked=True)))


def content(artefact: pathlib.Path) -> dict[str, bytes]:
    found = {}
    with tarfile.open(artefact) as tar:
        for member in tar:
            if member.isfile() and (stream := tar.extractfile(member)) is not None:
                found[member.name] = stream.read()
    return found


def test_untracked_files_are_not_packed(tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]) -> None:
    """For example, the README tells users to write an inventory, which may contain a token."""
    wheel = "roles/holdfast_node/files/holdfast-0.1.0-py3-none-any.whl"
    for name in (
        "galaxy.yml",
        "README.md",
        "plugins/modules/a.py",
        wheel,
        "production.yml",
        "group_vars/all.yml",
        "docs/.page.swp",
    ):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text((ROOT / name).read_text() if name == "galaxy.yml" else "a")
    (tmp_path / ".gitignore").write_text("*.whl\n")
    for command in (["init", "--quiet"], ["add", "galaxy.yml", "README.md", "plugins"]):
        subprocess.run(["git", *command], cwd=tmp_path, check=True)
    packed = content(build(tmp_path, tmp_path / "dist"))
    assert {name for name in packed if name not in ("MANIFEST.json", "FILES.json")} == {
        "README.md",
        "plugins/modules/a.py",
        wheel,
    }
    assert "production.yml" in capsys.readouterr().err


def test_every_page_links_only_to_packed_files(packed: dict[str, bytes]) -> None:
    broken, links = [], 0
    for name, content in packed.items():
        if name.endswith(".md"):
            prose = re.sub(r"(?s)```.*?```", "", content.decode())
            for target in LINK.findall(prose):
                links += 1
                path = (pathlib.PurePosixPath("/") / name).parent / target
                wanted = str(pathlib.Path(str(path)).resolve()).lstrip("/")
                if wanted not in packed and not any(other.startswith(f"{wanted}/") for other in packed):
                    broken.append(f"{name}: {target}")
    assert not broken
    assert links > 10


def test_nothing_is_packed_that_only_a_checkout_can_use(packed: dict[str, bytes]) -> None:
    folders = {name.split("/")[0] for name in packed if "/" in name}
    assert folders == BELONGS
    files = {name for name in packed if "/" not in name}
    pages = {"README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "CODE_OF_CONDUCT.md"}
    assert files <= pages | {"MANIFEST.json", "FILES.json", "REUSE.toml"}
    assert [name for name in packed if name.startswith("inventories/")] == [
        "inventories/example.yml",
        "inventories/openbao.yml",
    ]


def test_the_server_source_is_packed_without_its_tests(packed: dict[str, bytes]) -> None:
    source = [name for name in checkout.files(tracked=True) if name.startswith(("node/src/", "node/pyproject.toml"))]
    assert {name for name in packed if name.startswith("node/")} == set(source)
