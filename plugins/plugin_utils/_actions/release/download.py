# Copyright (c) 2026, the holdfast developers
# GNU General Public License v3.0+ (see LICENSES/GPL-3.0-or-later.txt or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Download of an OpenBao or Vault release into the controller's cache. Only a verified file gets its name there."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import hashlib
import http.client
import io
import os
import pathlib
import time
import typing as t
from urllib.parse import unquote, urlsplit

from ansible.utils.display import Display

from ....module_utils._base import durable
from ....module_utils._base.errors import NothingChanged, RaftError
from ....module_utils._base.lists import UNKNOWN_HOME
from ....module_utils._base.products import Product
from ....module_utils._base.reading import file_digest
from ....module_utils._host.facts import text_of
from ..._plan.inventory.values import RunVariables
from . import checksum, proxies, signature
from .publishers import PUBLISHERS, Publisher, Version
from .retry import retrying

MIB = 1 << 20
LARGEST_LIST = 4 * MIB
LARGEST_ARCHIVE = 4096 * MIB
TIMEOUT_S = 30
PROGRESS_INTERVAL_S = 5
VERSION_ADVICE = "Check the version and holdfast_release_mirror"


class Source(t.NamedTuple):
    """The values of holdfast_release and of its variables for the checksum, the mirror and the key."""

    release: str
    checksum: str = ""
    mirror: str = ""
    key: str = ""

    def with_mirror(self, variables: RunVariables) -> Source:
        """Add the inventory's mirror and key, which only a download needs."""
        mirror = variables.text("holdfast_release_mirror")
        return self._replace(mirror=mirror, key=variables.text("holdfast_release_key"))


def version_in(release: str) -> Version | None:
    """Return the version that holdfast_release names, or None if it names a file or a URL.

    Raise Refused if it is incomplete.
    """
    with refusing():
        return None if os.path.isfile(release) else Version.parse(release)


def is_download(release: str) -> bool:
    return release.startswith(checksum.SCHEMES) or version_in(release) is not None


def validate(source: Source) -> None:
    """Raise Refused if the URL of a download is unusable. This needs no network."""
    with refusing():
        urlsplit(_url(source, version_in(source.release), "x86_64"))


def fetch(source: Source, processor: str, cache: str) -> str:
    """Return the path of the verified release file for a processor.

    Download it unless it is in the cache. Raise Refused on failure.
    """
    version = version_in(source.release)
    with refusing():
        url = _url(source, version, processor)
        name = name_in(url)
        # A list of checksums from the same place proves nothing, so for a version only a literal checksum replaces the
        # signature.
        needs_signature = not source.checksum or bool(version and "://" in source.checksum)
        signed_version = None
        if needs_signature:
            signed_version = version or Version.of_file(name)
        if needs_signature and not signed_version:
            raise RaftError(
                f"{redacted(url)} does not have the name of a published file of OpenBao or of Vault's community "
                "edition. Set holdfast_release_checksum to verify it"
            )
        own_key = own_key_of(source) if signed_version else None

        def obtain(path: pathlib.Path) -> None:
            expected = _signed_checksum(url, name, signed_version, source, own_key, cache) if signed_version else ""
            _download(url, path, expected, source.checksum)

        return cached(cache, (redacted(url), source.checksum, own_key), name, obtain)


def name_in(url: str) -> str:
    return os.path.basename(unquote(urlsplit(url).path))


def own_key_of(source: Source) -> bytes | None:
    """Return the content of the operator's key file, or None if the publisher's key counts."""
    if source.key and "://" not in source.key:
        return pathlib.Path(source.key).expanduser().read_bytes()
    return None


def cached(cache: str, identity: tuple[object, ...], name: str, obtain: t.Callable[[pathlib.Path], None]) -> str:
    """Return the path of the file `name` from the origin `identity`. Unless it is intact, let `obtain` store it."""
    if cache.startswith("~"):
        raise RaftError(f"{UNKNOWN_HOME.format(cache)}; set holdfast_node_archive_cache to an absolute path")
    directory = pathlib.Path(cache, "releases", hashlib.sha256(repr(identity).encode()).hexdigest()[:16])
    durable.make_directories(cache, 0o700)
    durable.make_directories(str(directory / "partial"), 0o777)
    earlier_failure = text_of(f"{directory}/failure")
    with open(directory / "verified", "a+", encoding="utf-8", errors="replace") as record:
        fcntl.flock(record, fcntl.LOCK_EX)  # The workers of all hosts come here at once.
        record.seek(0)
        if not (directory / name).is_file() or record.read() != file_digest(directory / name):
            with _sharing_failure(directory / "failure", earlier_failure):
                obtain(directory / name)
            record.truncate(0)
            record.write(file_digest(directory / name))
            record.flush()
            durable.sync_existing(record.name)
    return str(directory / name)


@contextlib.contextmanager
def _sharing_failure(path: pathlib.Path, earlier_failure: str) -> t.Iterator[None]:
    """Fail like a download that this worker has waited for, so that the hosts do not repeat it one after another."""
    failure = text_of(str(path))
    if failure != earlier_failure:
        raise RaftError(failure.partition(" ")[2])
    try:
        yield
    except RaftError as exc:
        with contextlib.suppress(OSError):
            path.write_text(f"{time.time_ns()} {exc}", encoding="utf-8")
        raise


@contextlib.contextmanager
def refusing(subject: str = "holdfast_release") -> t.Iterator[None]:
    """Turn the errors of a download into a refusal that names its `subject`."""
    try:
        yield
    except NothingChanged:
        raise
    except RaftError as exc:
        raise NothingChanged(f"{subject}: {exc}") from None
    except OSError as exc:
        place = exc.filename or "the cache"
        raise NothingChanged(f"{subject}: {place} cannot be used: {exc.strerror}") from None
    except ValueError:
        raise NothingChanged(
            f"{subject}: a URL is malformed. Percent-encode the special characters of a password"
        ) from None


def _url(source: Source, version: Version | None, processor: str) -> str:
    if not version:
        if urlsplit(source.release).password:
            raise RaftError(
                "this URL appears in results, so it must have no password. Use ~/.netrc or holdfast_release_mirror"
            )
        return source.release
    base = base_url(source, PUBLISHERS[version.product].base)
    return f"{base}/{version.directory}/{version.archive(processor)}"


def base_url(source: Source, publishers_base: str) -> str:
    """Return the URL above the directories of the versions."""
    base = source.mirror.strip() or publishers_base
    if not base.startswith(checksum.SCHEMES):
        raise RaftError(
            "holdfast_release_mirror must be a URL, such as https://mirror.example/openbao or file:///srv/openbao"
        )
    return base.rstrip("/")


def _signed_checksum(url: str, name: str, version: Version, source: Source, own_key: bytes | None, cache: str) -> str:
    """Return the checksum of the archive at `url` from the signed list beside it."""
    directory = url.rpartition("/")[0]
    listing_url = f"{directory}/{version.checksums}"
    listing = _content(listing_url, VERSION_ADVICE)
    verify_signature(listing_url, listing, f"{directory}/{version.signature}", version.product, source, own_key, cache)
    if listed_checksum := checksum.in_list(listing, name):
        return listed_checksum.lower()
    raise RaftError(
        f"{redacted(listing_url)} has no checksum for {name}. {VERSION_ADVICE}, and that it is published for this "
        "processor"
    )


def verify_signature(
    url: str, content: bytes, signature_url: str, product: Product, source: Source, own_key: bytes | None, cache: str
) -> None:
    """Raise RaftError unless the product's publisher has signed the `content` from `url`.

    Only the operator's own key file needs no pin.
    """
    publisher = PUBLISHERS[product]
    detached_signature = _content(signature_url, VERSION_ADVICE)
    cached_key = pathlib.Path(cache, "releases", publisher.key_name)
    if own_key is None:
        key = _publishers_key(source, publisher, cached_key)
        fingerprint = publisher.fingerprint
    else:
        key = own_key
        fingerprint = ""
    try:
        expired = signature.verify(content, detached_signature, key, fingerprint)
    except RaftError as exc:
        if own_key is None and isinstance(exc, signature.Revoked):
            cached_key.unlink(missing_ok=True)
        raise RaftError(
            f"{redacted(url)} is not trusted, because {exc}. Check holdfast_release_mirror and holdfast_release_key"
        ) from None
    if own_key is None:
        durable.write(str(cached_key), key, 0o644)
    if expired:
        Display().warning(
            f"the key that signed {redacted(url)} has expired. The signature is valid; check that the publisher has "
            "extended the key"
        )


def _publishers_key(source: Source, publisher: Publisher, cached_key: pathlib.Path) -> bytes:
    """Return the key from the first place that has one. The cache comes last, because it knows no later revocation."""
    mirror = source.mirror.strip().rstrip("/")
    if source.key:
        key_urls = [source.key]
    elif mirror.startswith(checksum.SCHEMES):
        key_urls = [f"{mirror}/{publisher.key_name}", publisher.key]
    else:
        key_urls = [publisher.key]
    errors = []
    for url in key_urls:
        try:
            return _key_at(url)
        except RaftError as exc:
            errors.append(str(exc))
    if cached_key.is_file():
        return cached_key.read_bytes()
    raise RaftError(
        f"{'; '.join(errors)}. Put the publisher's key directly below holdfast_release_mirror as {publisher.key_name}, "
        "or name a copy of it in holdfast_release_key"
    )


def _key_at(url: str) -> bytes:
    key = _content(url, "")
    try:
        signature.keyring(key)
    except RaftError as exc:  # A web server may send a page of its own instead.
        raise RaftError(f"{redacted(url)}: {exc}") from None
    return key


def _download(url: str, path: pathlib.Path, expected: str, own_checksum: str) -> None:
    partial = path.parent / "partial" / path.name
    try:
        actual = save(url, partial, LARGEST_ARCHIVE, "Check the URL, and run again")
        if expected not in ("", actual):
            raise RaftError(
                f"{redacted(url)} has the checksum {actual}, and the signed list says {expected}. Run again, or use "
                "another mirror"
            )
        if own_checksum:
            checksum.verify(str(partial), own_checksum)
        durable.publish(str(partial), str(path))
    finally:
        partial.unlink(missing_ok=True)
    show_progress(f"Verified {path.name} ({path.stat().st_size // MIB} MiB)")


def save(url: str, path: pathlib.Path, limit: int, advice: str) -> str:
    """Write a URL's content to `path` without verifying it, and return its SHA-256."""
    show_progress(f"Downloading {redacted(url)}")
    with path.open("wb") as stream:
        return _transfer(url, stream, limit, advice)


def _content(url: str, advice: str) -> bytes:
    stream = io.BytesIO()
    _transfer(url, stream, LARGEST_LIST, advice)
    return stream.getvalue()


def _transfer(url: str, stream: t.BinaryIO, limit: int, advice: str) -> str:
    """Copy a URL's content into `stream`, and return its SHA-256.

    Retry transient failures. Raise RaftError if it stays incomplete, or is longer than `limit`.
    """
    try:
        digest = retrying(lambda: _transfer_once(url, stream, limit))
    except http.client.InvalidURL:
        raise ValueError from None  # Its message may quote a part of the password.
    except (OSError, http.client.HTTPException) as exc:
        reason = getattr(exc, "reason", None) or getattr(exc, "strerror", None) or type(exc).__name__
        error = f"{redacted(url)} cannot be downloaded ({reason})"
    else:
        if stream.tell() <= limit:
            return digest
        error = f"{redacted(url)} is larger than {limit // MIB} MiB"
    raise RaftError(f"{error}. {advice}" if advice else error)


def _transfer_once(url: str, stream: t.BinaryIO, limit: int) -> str:
    stream.seek(0)
    stream.truncate()
    parts = urlsplit(url)
    digest = hashlib.sha256()
    reported_at = time.monotonic()
    address = parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl()
    login = {}
    if parts.username:
        login = {"url_username": unquote(parts.username), "url_password": unquote(parts.password or "")}
    options = {"force_basic_auth": bool(login), "unredirected_headers": ["authorization"], "decompress": False, **login}
    with proxies.open_url(address, timeout=TIMEOUT_S, **options) as response:
        size = int(response.headers.get("Content-Length") or 0)
        while stream.tell() <= limit and (piece := response.read(1 << 16)):
            stream.write(piece)
            digest.update(piece)
            if time.monotonic() > reported_at + PROGRESS_INTERVAL_S:
                total = f" of {size // MIB}" if size else ""
                show_progress(f"{os.path.basename(parts.path)}: {stream.tell() // MIB}{total} MiB")
                reported_at = time.monotonic()
    if stream.tell() < min(size, limit):
        raise ConnectionError(errno.ECONNRESET, f"the transfer ended after {stream.tell()} of {size} bytes")
    return digest.hexdigest()


def redacted(url: str) -> str:
    """Return a URL without its password and its query, which may hold a token."""
    scheme, _separator, rest = url.partition("://")
    return f"{scheme}://{rest.rpartition('@')[2].partition('?')[0]}"


def show_progress(text: str) -> None:
    Display().display(text, stderr=True)  # Standard output is buffered, and some callbacks print JSON there.
