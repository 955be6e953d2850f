# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""Reading of many KV version 2 secrets. OpenBao and holdfast list the metadata of a folder in one request."""

from __future__ import annotations

import contextlib
import itertools
import typing as t
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlencode

from ..._base import kv
from ..._base.errors import ApiError, Unreachable
from ..._base.products import version_numbers
from .meter import Meter
from .reader import BulkReader, Json

BATCH_SIZE = 1000
MIN_NAMES = 3  # A listing saves nothing for fewer secrets.
# OpenBao decrypts all names of a folder for each page, so a large folder gets large pages, or none.
MAX_PAGES = 5
MAX_PAGE_SIZE = 25_000


class _Page(t.NamedTuple):
    """Some names in a folder. `query` lists their metadata, and is empty if that is not worth trying."""

    folder: str
    names: list[str]
    query: str


def offers_listing(product: str, version: str) -> bool:
    """Return whether a server lists metadata. In OpenBao 2.2, that request panics if the folder has a subfolder."""
    if product.lower() == "openbao":
        return version_numbers(version) >= version_numbers("2.3.0")
    return product.lower() == "holdfast"


def secrets(reader: BulkReader, mount: str, paths: t.Iterable[str], is_offered: bool) -> t.Iterator[tuple[str, Json]]:
    """Yield each path with its metadata, while the reads of its versions are already in flight.

    Where the metadata is empty, the caller must read it again, and gets the error.
    """
    entries = listed(reader, mount, paths, is_offered)
    while batch := dict(itertools.islice(entries, BATCH_SIZE)):
        unlisted = [path for path, metadata in batch.items() if not metadata]
        with reader.reading_ahead((f"{mount}metadata/{path}", "") for path in unlisted):
            for path in unlisted:
                with contextlib.suppress(ApiError):
                    batch[path] = reader.get(f"{mount}metadata/{path}")
        reads = []
        for path, metadata in batch.items():
            for number in kv.undestroyed(metadata.get("versions") or {}):
                reads.append((f"{mount}data/{path}", f"?version={number}"))
        with reader.reading_ahead(reads):
            yield from batch.items()


def listed(reader: BulkReader, mount: str, paths: t.Iterable[str], is_offered: bool) -> t.Iterator[tuple[str, Json]]:
    """Yield each path with the metadata that its folder lists, or with {}."""

    def read(page: _Page) -> list[tuple[str, Json]]:
        nonlocal is_offered
        key_info: Json = {}
        if page.query and is_offered:
            try:
                key_info = reader.get(f"{mount}detailed-metadata/{page.folder}", page.query).get("key_info") or {}
            except (ApiError, Unreachable):  # A policy may deny it, or one broken secret may fail it.
                is_offered = False
        return [(page.folder + name, key_info.get(name) or {}) for name in page.names]

    # The server prepares the next pages while the caller works on these.
    with ThreadPoolExecutor(1) as background:
        ready: list[tuple[str, Json]] = []
        for pages in _grouped(_pages(paths)):
            pending = background.submit(reader.each, read, pages, Meter(""))
            yield from ready
            ready = [entry for entries in pending.result() for entry in entries]
        yield from ready


def _pages(paths: t.Iterable[str]) -> t.Iterator[_Page]:
    for folder, names in kv.by_folder(paths).items():
        names.sort()
        size = max(BATCH_SIZE, len(names) // MAX_PAGES + 1)
        is_listed = kv.is_normal(folder, names) and len(names) >= MIN_NAMES and size <= MAX_PAGE_SIZE
        size = size if is_listed else BATCH_SIZE
        for first in range(0, len(names), size):
            parameters = {"list": "true", "limit": size, "after": names[first - 1] if first else ""}
            yield _Page(folder, names[first : first + size], f"?{urlencode(parameters)}" if is_listed else "")


def _grouped(pages: t.Iterable[_Page]) -> t.Iterator[list[_Page]]:
    group = []
    count = 0
    for page in pages:
        group.append(page)
        count += len(page.names)
        if count >= BATCH_SIZE:
            yield group
            group = []
            count = 0
    if group:
        yield group
