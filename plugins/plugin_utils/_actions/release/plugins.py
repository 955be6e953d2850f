# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The verified executable of a plugin, in the controller's cache."""

from __future__ import annotations

import os
import pathlib
import shutil
import typing as t
from urllib.parse import urlsplit

from ....module_utils._base import durable
from ....module_utils._base.errors import RaftError
from ....module_utils._base.managed_plugins import VARIABLE, Plugin
from ....module_utils._base.products import OPENBAO
from ....module_utils._host.installation import release
from . import checksum, download, publishers

LARGEST_PLUGIN = 512 * download.MIB
ADVICE = "Check the plugin's name and version, and holdfast_release_mirror"


def fetch(plugin: Plugin, source: download.Source, processor: str, cache: str) -> str:
    """Return the path of a plugin's executable for a processor. `source` has the mirror and the key.

    Download it unless it is in the cache. Raise Refused on failure.
    """
    with download.refusing(f"{VARIABLE}: {plugin.name} {plugin.version}"):
        url = _url(plugin, source, processor)
        # The published list of checksums is not signed, so only a literal checksum replaces the signature.
        needs_signature = not plugin.src and (not plugin.checksum or "://" in plugin.checksum)
        own_key = download.own_key_of(source) if needs_signature else None

        def obtain(path: pathlib.Path) -> None:
            packed = path.parent / "partial" / download.name_in(url)
            try:
                download.save(url, packed, LARGEST_PLUGIN, "Check its src" if plugin.src else ADVICE)
                if plugin.checksum:
                    checksum.compare(str(packed), plugin.checksum)
                if needs_signature:
                    download.verify_signature(url, packed.read_bytes(), f"{url}.sig", OPENBAO, source, own_key, cache)
                member = "" if plugin.src else publishers.plugin_program(plugin.name, processor)
                _extract(packed, member, processor, path)
            finally:
                packed.unlink(missing_ok=True)
            download.show_progress(f"Verified {plugin.name} {plugin.version}")

        identity = (download.redacted(url), plugin.checksum, own_key, processor)
        return download.cached(cache, identity, plugin.file, obtain)


def _url(plugin: Plugin, source: download.Source, processor: str) -> str:
    if not plugin.src:
        base = download.base_url(source, publishers.PLUGINS_BASE)
        return f"{base}/{plugin.name}-{plugin.version}/{publishers.plugin_program(plugin.name, processor)}.tar.gz"
    if not plugin.src.startswith(checksum.SCHEMES):
        return pathlib.Path(os.path.abspath(os.path.expanduser(plugin.src))).as_uri()
    if urlsplit(plugin.src).password:
        raise RaftError("its src appears in results, so it must have no password. Use ~/.netrc")
    return plugin.src


def _extract(packed: pathlib.Path, member: str, processor: str, path: pathlib.Path) -> None:
    """Store the only executable in a file as `path`.

    A signature does not cover the name of its file, so the executable of a published archive must be `member`.
    """
    processors = []
    with durable.temporary_file_for(str(path)) as target, packed.open("rb") as stream:
        try:
            for name, content in _files(stream):
                head = content.read(release.PIECE)
                if release.is_executable(head) and member in ("", name):
                    processors.append(release.processor_of(head))
                    target.write(head)
                    shutil.copyfileobj(content, target)
        except release.DAMAGED as exc:
            if isinstance(exc, OSError) and exc.errno:
                raise
            raise RaftError(f"{packed.name} is neither an executable for Linux nor an intact archive") from None
        if len(processors) != 1:
            raise RaftError(f"{packed.name} must hold exactly one executable for Linux {member}".strip())
        if processors != [processor]:
            raise RaftError(
                f"{packed.name} is for the processor {processors[0]}, and this host has {processor}. Set {VARIABLE} as "
                "a host variable, with the file for this host"
            )
        target.flush()
        durable.publish(target.name, str(path))


def _files(stream: t.IO[bytes]) -> t.Iterator[tuple[str, t.IO[bytes]]]:
    """Yield the files in an archive, or else the executable itself."""
    is_executable = release.is_executable(stream.read(release.PIECE))
    stream.seek(0)
    if is_executable:
        yield "", stream
    else:
        yield from release.contents(stream)
