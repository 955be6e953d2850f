# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of which downloads are trusted, with a mirror in a directory and preset output of gpgv."""

from __future__ import annotations

import hashlib
import pathlib
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import VAULT
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.release import download, publishers, signature

ARCHIVE = "2.0.1/vault_2.0.1_linux_amd64.zip"
LIST = "2.0.1/vault_2.0.1_SHA256SUMS"
DIGEST = hashlib.sha256(b"release").hexdigest()
PUBLISHER = f"VALIDSIG subkey {publishers.PUBLISHERS[VAULT].fingerprint}"
OTHER_SIGNER = "VALIDSIG subkey OTHER"


@pytest.fixture
def fetch(tmp_path, monkeypatch):
    """Provide a function that takes gpgv's status lines. In its options, {url} and {path} stand for the mirror."""
    url = tmp_path.as_uri()
    (tmp_path / "2.0.1").mkdir()
    (tmp_path / ARCHIVE).write_bytes(b"release")
    (tmp_path / LIST).write_text(f"{DIGEST}  {pathlib.Path(ARCHIVE).name}\n")
    (tmp_path / f"{LIST}.sig").touch()
    (tmp_path / "key").write_bytes(b"\x99key")
    monkeypatch.setitem(publishers.PUBLISHERS, VAULT, publishers.PUBLISHERS[VAULT]._replace(base=url, key=f"{url}/key"))
    monkeypatch.setattr(download, "Display", mock.Mock())
    monkeypatch.setattr(signature, "subprocess", mock.Mock())
    monkeypatch.setattr("ssl.SSLContext.load_default_certs", mock.Mock())  # It is slow, and files need no CA.

    def run(*status, **options):
        signature.subprocess.run.return_value.stdout = "".join(f"[GNUPG:] {line}\n" for line in status)
        source = {name: value.format(url=url, path=tmp_path) for name, value in options.items()}
        source.setdefault("release", "vault 2.0.1")
        return pathlib.Path(download.fetch(download.Source(**source), "x86_64", f"{tmp_path}/cache"))

    return run


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"key": "{url}/key"},
        {"mirror": "{url}"},
        {"checksum": "sha256:{url}/" + LIST},
        {"release": "{url}/" + ARCHIVE},
    ],
)
def test_a_downloaded_key_must_be_the_publishers(fetch, options):
    with pytest.raises(Refused, match="signed with the key OTHER"):
        fetch(OTHER_SIGNER, **options)
    assert fetch(PUBLISHER, **options).read_bytes() == b"release"


@pytest.mark.parametrize("options", [{"key": "{path}/key"}, {"checksum": f"sha256:{DIGEST}"}])
def test_the_operators_key_or_checksum_replaces_the_pin_only_while_it_is_set(fetch, options):
    fetch(OTHER_SIGNER, **options)
    with pytest.raises(Refused, match="not trusted"):
        fetch(OTHER_SIGNER)


@pytest.mark.parametrize("status", [(), ("BADSIG",), ("REVKEYSIG", PUBLISHER), ("EXPSIG", PUBLISHER)])
def test_an_invalid_signature_is_refused(fetch, status):
    with pytest.raises(Refused, match="not trusted"):
        fetch(*status)


@pytest.mark.parametrize(
    ("file", "options", "message"),
    [
        (ARCHIVE, {}, "the signed list says"),
        (ARCHIVE, {"checksum": f"sha256:{DIGEST}"}, DIGEST),
        (LIST, {}, "has no checksum for"),
        ("other.zip", {"release": "{url}/other.zip"}, "name of a published file"),
    ],
)
def test_an_unverified_file_is_not_cached(fetch, tmp_path, file, options, message):
    (tmp_path / file).write_text("changed")
    with pytest.raises(Refused, match=message):
        fetch(PUBLISHER, **options)
    assert not list(tmp_path.glob("cache/**/*.zip"))


def test_the_cache_is_used_unless_it_is_damaged(fetch, tmp_path):
    fetch(PUBLISHER).write_text("damaged")
    fetch(PUBLISHER)
    (tmp_path / ARCHIVE).unlink()
    assert fetch().read_bytes() == b"release"


def test_a_revoked_key_leaves_the_cache(fetch, tmp_path):
    fetch(PUBLISHER).unlink()
    with pytest.raises(Refused, match="revoked"):
        fetch("REVKEYSIG", PUBLISHER)
    (tmp_path / "key").unlink()
    with pytest.raises(Refused, match="key cannot be downloaded"):
        fetch(PUBLISHER)
