# SPDX-License-Identifier: GPL-3.0-or-later
"""The files that must be prepared before the network is isolated.

These are the images, the installed collection and the server archive.
"""

from __future__ import annotations

import contextlib
import dataclasses
import json
import pathlib
import platform
import shutil
import subprocess
import sys
import tarfile
import typing as t
import zipfile

from framework import ROOT, layouts
from framework.release_mirror import Signer
from released.versions import COMMITS, LATEST

from tools.live_server import release as release_file
from tools.release import checks

from .images import Failed, image

# The platforms that holdfast_node detects on the images, in the format of build_archive.py.
# Python 3.12 is that of the AWX jobs, which install the converter.
PLATFORMS = (("cp311", "glibc2.36"), ("cp312", "glibc2.36"), ("cp313", "glibc2.41"))
TARGETS = tuple(f"{python}-{platform.machine()}-{libc}" for python, libc in PLATFORMS)
# A move installs the converter on the controller too. Earlier releases may lack wheels for its Python.
CONTROLLER_TARGET = f"cp3{sys.version_info.minor}-{platform.machine()}-glibc2.36"
THIS = "this"
PREVIOUS, PREVIOUS_COMMIT = "previous", COMMITS[LATEST]
# These releases are installed with their own playbooks. The second has the leaks that the search must find.
RELEASE_COMMITS = {PREVIOUS: PREVIOUS_COMMIT, "0.5.0": COMMITS["0.5.0"]}
LIVE, OLDER, VAULT = "live", "older", "vault"  # OpenBao or Vault release files.
OLDER_VAULT, OPENBAO = "older_vault", "openbao"
THEIRS = {LIVE, OLDER, VAULT, OLDER_VAULT, OPENBAO}
RELEASE_OF_PRODUCT = {layouts.VAULT: OLDER_VAULT, layouts.OPENBAO: OPENBAO}  # What a layout's hosts run.
# Other server releases are made from the checkout by appending a line to this file.
CHANGED = "src/holdfast/cli/server.py"
RELEASES = {
    "next": "# the next release",
    "broken": 'def _run(*_): raise SystemExit("this release is broken")',  # It still passes `server --check`.
}


@dataclasses.dataclass(frozen=True)
class Packages:
    """The paths of the prepared files."""

    images: dict[str, pathlib.Path]
    collections: pathlib.Path  # for ANSIBLE_COLLECTIONS_PATH
    archives: dict[str, pathlib.Path]  # Keyed by release.
    live: pathlib.Path  # A file system layer with an OpenBao or Vault binary, for scenarios that need one.

    def collections_of(self, release: str) -> pathlib.Path:
        """Return the directory with the collection that installs this release."""
        if release in RELEASE_COMMITS:
            return self.collections.parent / release / self.collections.name
        return self.collections

    def dump(self) -> str:
        return json.dumps(dataclasses.asdict(self), default=str)

    @classmethod
    def load(cls, text: str) -> Packages:
        about = json.loads(text)
        images, archives = (
            {name: pathlib.Path(path) for name, path in about[kind].items()} for kind in ("images", "archives")
        )
        return cls(images, pathlib.Path(about["collections"]), archives, pathlib.Path(about["live"]))


def prepare(
    work: pathlib.Path,
    suites: set[str],
    releases: set[str],
    programs: dict[str, str],
    services: set[str],
    source_tree: pathlib.Path = ROOT,
) -> Packages:
    """Build the artefact from `source_tree` and install it in `work`. The results of slow steps are cached.

    `programs` maps the releases in THEIRS to OpenBao or Vault binaries. The LIVE binary is installed under each name in
    `services`.
    """
    images = {suite: image(suite) for suite in sorted(suites)}
    install(source_tree, work)
    archives = {THIS: archive(source_tree / "node", source_tree, {*TARGETS, CONTROLLER_TARGET})}
    archives.update({release: release_file(programs[release], work) for release in releases & THEIRS})
    for release in sorted(releases & RELEASE_COMMITS.keys()):
        checkout = work / release / "checkout"
        done(["git", "clone", "--quiet", "--shared", "--no-checkout", str(ROOT), str(checkout)])
        done(["git", "-C", str(checkout), "checkout", "--quiet", RELEASE_COMMITS[release]])
        install(checkout, work / release)
        archives[release] = archive(checkout / "node", checkout)
    for release in sorted(releases - archives.keys()):
        source = work / release
        shutil.copytree(source_tree / "node", source, ignore=shutil.ignore_patterns("tests", "__pycache__", ".*"))
        with open(source / CHANGED, "a") as stream:
            stream.write(f"\n{RELEASES[release]}\n")
        archives[release] = archive(source)
    live = work / "live"
    for service in services:
        (live / "usr" / "bin").mkdir(parents=True, exist_ok=True)
        shutil.copy(programs[LIVE], live / "usr" / "bin" / service)
    return Packages(images, work / "collections", archives, live)


def install(checkout: pathlib.Path, work: pathlib.Path) -> None:
    """Build the artefact of a checkout, and install it in the directory `collections` in `work`."""
    galaxy = str(pathlib.Path(sys.executable).parent / "ansible-galaxy")
    done([galaxy, "collection", "build", "--output-path", str(work), str(checkout)])
    (artefact,) = work.glob("holdfast-raft-*.tar.gz")
    done([galaxy, "collection", "install", "--offline", "--force", "-p", str(work / "collections"), str(artefact)])


def add_hashi_vault(packages: Packages) -> None:
    """Install community.hashi_vault beside the collection, as the example own-repository requires."""
    path = "ansible_collections/community/hashi_vault"
    shutil.copytree(pathlib.Path(checks.collections(), path), packages.collections / path)


def publish(file: pathlib.Path, place: pathlib.Path, url: str) -> dict[str, str]:
    """Put a release file into `place` in its publisher's layout, and return the variables to install it from `url`."""
    program, version = file.name.split("_")[:2]
    product, processor = program.replace("bao", "openbao"), {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
    stem = f"{product}_{version}_linux_{processor}"
    path = place / (f"{version}/{stem}.zip" if product == VAULT else f"v{version}/{stem}.tar.gz")
    path.parent.mkdir(parents=True)
    if product == VAULT:
        path.symlink_to(file)
    else:
        with zipfile.ZipFile(file) as source, tarfile.open(path, "w:gz", compresslevel=1) as target:
            target.add(source.extract(program, place), program)
    with contextlib.closing(Signer()) as signer:
        signer.publish(path, f"vault_{version}_SHA256SUMS.sig" if product == VAULT else "checksums.txt.gpgsig")
        (place / "key.asc").write_bytes(signer.key)
    return {
        "holdfast_release": f"{product} {version}",
        "holdfast_release_mirror": url,
        "holdfast_release_key": f"{place}/key.asc",
    }


def archive(source: pathlib.Path, checkout: pathlib.Path = ROOT, targets: t.Collection[str] = TARGETS) -> pathlib.Path:
    """Build the server archive for the machines from `source`, as `make dist` does in `checkout`."""
    builder = checkout / "roles" / "holdfast_node" / "files" / "build_archive.py"
    command = [
        sys.executable,
        str(builder),
        "--source",
        str(source),
        "--cache",
        str(ROOT / ".state" / "cache"),
        *(f"--target={target}" for target in sorted(targets)),
    ]
    return pathlib.Path(json.loads(done(command))["path"])


def done(command: list[str]) -> str:
    ended = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if ended.returncode:
        raise Failed(f"{' '.join(command[:3])} failed: {ended.stderr[-1000:]}")
    return ended.stdout
