# SPDX-License-Identifier: GPL-3.0-or-later
"""The plugins of the set `plugins`, and the mirror from which its inventory takes them."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import http.server
import shutil
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.append(str(Path(__file__).resolve().parents[1]))

from hosts import plugins

RELEASE_FILE = "bao_2.7.4_linux_x86_64.zip"
SNAPSHOT_FILE = "holdfast/snapshots/kept.snap"
# Each mount has a plugin of its own name. Both plugins are the executable of auth-ldap.
MOUNTS = ("ldap", "partners")
VERSION = "0.2.0"
# A file's name depends on the text of its entry's checksum. A URL keeps that text the same for every build.
CHECKSUM_PORT = 26098


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_arguments: Any) -> None:
        """Print nothing, because a check prints only its faults."""


def real_plugin() -> Path:
    """Return the executable in BAO_PLUGINS."""
    return plugins.executable(f"auth-ldap {VERSION}")


def variables(folder: Path) -> dict[str, Any]:
    """Return the inventory's variables for OpenBao with one entry that has a checksum, and one that has none."""
    checksum = f"sha256:http://127.0.0.1:{CHECKSUM_PORT}/checksums.txt"
    return {
        "holdfast_release": str(folder / RELEASE_FILE),
        "holdfast_release_mirror": (folder / "mirror").as_uri(),
        "holdfast_release_key": str(folder / "mirror/key.asc"),
        "holdfast_plugins": [
            f"auth-ldap {VERSION}",
            {"name": "auth-partners", "version": VERSION, "checksum": checksum},
        ],
        "holdfast_snapshot_dir": str((folder / SNAPSHOT_FILE).parent),
    }


@contextlib.contextmanager
def publishing(folder: Path, executable: Path) -> Iterator[None]:
    """Publish an executable as both plugins, until the block ends."""
    mirror = folder / "mirror"
    plugins.publish({f"auth-{mount} {VERSION}": executable for mount in MOUNTS}, mirror)
    (archive,) = mirror.glob("auth-partners-*/*.tar.gz")
    (mirror / "checksums.txt").write_text(hashlib.sha256(archive.read_bytes()).hexdigest())
    handler = functools.partial(QuietHandler, directory=str(mirror))
    with http.server.HTTPServer(("127.0.0.1", CHECKSUM_PORT), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
            shutil.rmtree(mirror)
