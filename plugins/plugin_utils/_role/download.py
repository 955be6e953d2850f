# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Download of an OpenBao or Vault release into the controller's cache. Only a verified file gets its name there."""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import http.client
import io
import os
import pathlib
import time
import typing as t
from urllib.parse import unquote, urlsplit

from ansible.module_utils import urls
from ansible.utils.display import Display

from ansible_collections.holdfast.raft.plugins.module_utils._errors import RaftError, Refused
from ansible_collections.holdfast.raft.plugins.module_utils._lists import UNKNOWN_HOME
from ansible_collections.holdfast.raft.plugins.plugin_utils._role import checksum, signature
from ansible_collections.holdfast.raft.plugins.plugin_utils._role.publishers import PUBLISHERS, Version

MIB = 1 << 20
LARGEST_LIST, LARGEST_ARCHIVE = 4 * MIB, 4096 * MIB
TIMEOUT_S = 30
PROGRESS_INTERVAL_S = 5
UNCHANGED = ". Nothing was changed"


class Source(t.NamedTuple):
    """The values of holdfast_release, and of holdfast_release_checksum, holdfast_release_mirror and
    holdfast_release_key.
    """

    release: str
    checksum: str = ""
    mirror: str = ""
    key: str = ""


def version_in(release: str) -> Version | None:
    """Return the version that holdfast_release names, or None if it names a file or a URL.

    Raise Refused if it is incomplete.
    """
    with _refusing():
        return None if os.path.isfile(release) else Version.parse(release)


def is_download(release: str) -> bool:
    return release.startswith(checksum.SCHEMES) or version_in(release) is not None


def fetch(source: Source, processor: str, cache: str) -> str:
    """Return the path of the verified release file for a processor.

    Download it unless it is in the cache. Raise Refused on failure.
    """
    version = version_in(source.release)
    with _refusing():
        if cache.startswith("~"):
            raise RaftError(f"{UNKNOWN_HOME.format(cache)}; set holdfast_node_archive_cache to an absolute path")
        url = _url(source, version, processor)
        name = os.path.basename(unquote(urlsplit(url).path))
        # A list of checksums from the same place proves nothing, so for a version only a literal checksum replaces the
        # signature.
        needs_signature = not source.checksum or bool(version and "://" in source.checksum)
        signed = (version or Version.of_file(name)) if needs_signature else None
        if needs_signature and not signed:
            raise RaftError(
                f"{_shown(url)} does not have the name of a published file. Set holdfast_release_checksum to verify it"
            )
        own_key = (
            pathlib.Path(source.key).expanduser().read_bytes()
            if signed and source.key and "://" not in source.key
            else None
        )
        place = pathlib.Path(
            cache, "releases", hashlib.sha256(repr((_shown(url), source.checksum, own_key)).encode()).hexdigest()[:16]
        )
        os.makedirs(cache, mode=0o700, exist_ok=True)
        (place / "partial").mkdir(parents=True, exist_ok=True)
        with open(place / "verified", "a+", encoding="utf-8") as record:
            fcntl.flock(record, fcntl.LOCK_EX)  # The workers of all hosts come here at once.
            record.seek(0)
            if not (place / name).is_file() or record.read() != _digest(place / name):
                expected = _signed_checksum(url, name, signed, source.key, own_key) if signed else ""
                _download(url, place / name, expected, source.checksum)
                record.truncate(0)
                record.write(_digest(place / name))
        return str(place / name)


@contextlib.contextmanager
def _refusing() -> t.Iterator[None]:
    try:
        yield
    except RaftError as exc:
        raise Refused(str(exc) if str(exc).endswith(UNCHANGED) else f"holdfast_release: {exc}{UNCHANGED}") from None
    except OSError as exc:
        raise Refused(
            f"holdfast_release: {exc.filename or 'the cache'} cannot be used: {exc.strerror}{UNCHANGED}"
        ) from None
    except ValueError:
        raise Refused(
            f"holdfast_release: a URL is malformed. Percent-encode the special characters of a password{UNCHANGED}"
        ) from None


def _url(source: Source, version: Version | None, processor: str) -> str:
    if not version:
        if urlsplit(source.release).password:
            raise RaftError(
                "this URL appears in results, so it must have no password. Use ~/.netrc or holdfast_release_mirror"
            )
        return source.release
    base = source.mirror.strip() or PUBLISHERS[version.product].base
    if not base.startswith(checksum.SCHEMES):
        raise RaftError(
            "holdfast_release_mirror must be a URL, such as https://mirror.example/openbao or file:///srv/openbao"
        )
    return f"{base.rstrip('/')}/{version.directory}/{version.archive(processor)}"


def _digest(path: pathlib.Path) -> str:
    digest = hashlib.sha256()
    with path.open("rb") as stream:
        while piece := stream.read(MIB):
            digest.update(piece)
    return digest.hexdigest()


def _signed_checksum(url: str, name: str, version: Version, key_url: str, own_key: bytes | None) -> str:
    """Return the checksum of the archive at `url` from the signed list beside it.

    Only the operator's own key file needs no pin.
    """
    publisher, directory = PUBLISHERS[version.product], url.rpartition("/")[0]
    advice = "Check the version and holdfast_release_mirror"
    listing, signed = (_content(f"{directory}/{file}", advice) for file in (version.checksums, version.signature))
    key = (
        _content(key_url or publisher.key, "Name a copy of the key in holdfast_release_key")
        if own_key is None
        else own_key
    )
    where = _shown(f"{directory}/{version.checksums}")
    try:
        expired = signature.verify(listing, signed, key, publisher.fingerprint if own_key is None else "")
    except RaftError as exc:
        raise RaftError(
            f"{where} is not trusted, because {exc}. Check holdfast_release_mirror and holdfast_release_key"
        ) from None
    if expired:
        Display().warning(
            f"the key that signed {where} has expired. The signature is valid; check that the publisher has extended "
            "the key"
        )
    if found := checksum.in_list(listing, name):
        return found.lower()
    raise RaftError(f"{where} has no checksum for {name}. {advice}, and that it is published for this processor")


def _download(url: str, path: pathlib.Path, expected: str, own_checksum: str) -> None:
    partial = path.parent / "partial" / path.name
    _say(f"Downloading {_shown(url)}")
    try:
        with partial.open("wb") as stream:
            found = _transfer(url, stream, LARGEST_ARCHIVE, "Check the URL, and run again")
            stream.flush()
            os.fsync(stream.fileno())
        if expected not in ("", found):
            raise RaftError(
                f"{_shown(url)} has the checksum {found}, and the signed list says {expected}. Run again, or use "
                "another mirror"
            )
        if own_checksum:
            checksum.verify(str(partial), own_checksum)
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)
    _say(f"Verified {path.name} ({path.stat().st_size // MIB} MiB)")


def _content(url: str, advice: str) -> bytes:
    stream = io.BytesIO()
    _transfer(url, stream, LARGEST_LIST, advice)
    return stream.getvalue()


def _transfer(url: str, stream: t.BinaryIO, limit: int, advice: str) -> str:
    """Copy a URL's content into `stream`, and return its SHA-256.

    Raise RaftError if it is incomplete or longer than `limit`.
    """
    parts, digest, reported = urlsplit(url), hashlib.sha256(), time.monotonic()
    address = parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl()
    login = (
        {"url_username": unquote(parts.username), "url_password": unquote(parts.password or "")}
        if parts.username
        else {}
    )
    options = {"force_basic_auth": bool(login), "unredirected_headers": ["authorization"], "decompress": False, **login}
    try:
        with urls.open_url(address, timeout=TIMEOUT_S, **options) as response:
            size = int(response.headers.get("Content-Length") or 0)
            while stream.tell() <= limit and (piece := response.read(1 << 16)):
                stream.write(piece)
                digest.update(piece)
                if time.monotonic() > reported + PROGRESS_INTERVAL_S:
                    _say(
                        f"{os.path.basename(parts.path)}: {stream.tell() // MIB}{f' of {size // MIB}' if size else ''} "
                        "MiB"
                    )
                    reported = time.monotonic()
    except http.client.InvalidURL:
        raise ValueError from None  # Its message may quote a part of the password.
    except (OSError, http.client.HTTPException, urls.ConnectionError) as exc:
        reason = getattr(exc, "reason", None) or getattr(exc, "strerror", None) or type(exc).__name__
        raise RaftError(f"{_shown(url)} cannot be downloaded ({reason}). {advice}") from None
    if stream.tell() > limit:
        raise RaftError(f"{_shown(url)} is larger than {limit // MIB} MiB. {advice}")
    if stream.tell() < size:
        raise RaftError(f"the transfer of {_shown(url)} ended after {stream.tell()} of {size} bytes. Run again")
    return digest.hexdigest()


def _shown(url: str) -> str:
    """Return a URL without its password and its query, which may hold a token."""
    scheme, _separator, rest = url.partition("://")
    return f"{scheme}://{rest.rpartition('@')[2].partition('?')[0]}"


def _say(text: str) -> None:
    Display().display(text, stderr=True)  # Standard output is buffered, and some callbacks print JSON there.
