# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the download of plugins, with a mirror on loopback, a test key and stand-in executables."""

from __future__ import annotations

import contextlib
import hashlib
import pathlib
import shutil

import pytest
from framework.release_mirror import Mirror, Signer

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._base.managed_plugins import Plugin
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import OPENBAO
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.release import download, plugins, publishers
from ansible_collections.holdfast.raft.tests.unit.plugins.releases import AARCH64, packed, program

pytestmark = pytest.mark.skipif(not shutil.which("gpg"), reason="gnupg is not installed")
LDAP = Plugin("auth-ldap", "v0.2.0")
NAME = "openbao-plugin-auth-ldap_linux_amd64_v1"
CONTENT = program()[:100]


@pytest.fixture(scope="module")
def signer():
    with contextlib.closing(Signer()) as key:
        yield key


@pytest.fixture
def mirror(tmp_path, monkeypatch, signer):
    """Provide a server that stands in for the publisher, whose key is the pinned one."""
    (tmp_path / "key.asc").write_bytes(signer.key)
    with contextlib.closing(Mirror(tmp_path)) as server:
        publisher = publishers.Publisher("", f"{server.url}/key.asc", signer.fingerprint)
        monkeypatch.setitem(publishers.PUBLISHERS, OPENBAO, publisher)
        monkeypatch.setattr(publishers, "PLUGINS_BASE", server.url)
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        yield server


def publish(root, signer, name=NAME, files=None):
    archive = root / "auth-ldap-v0.2.0" / f"{name}.tar.gz"
    archive.parent.mkdir(exist_ok=True)
    packed(archive, files or {"LICENSE": b"text", name: CONTENT})
    pathlib.Path(f"{archive}.sig").write_bytes(signer.gpg("--detach-sign", content=archive.read_bytes()))
    return archive


def fetch(root, plugin=LDAP, processor="x86_64"):
    return pathlib.Path(plugins.fetch(plugin, download.Source(""), processor, str(root / "cache"))).read_bytes()


def test_each_processor_gets_its_executable_with_one_download(mirror, signer, tmp_path):
    arm_name, arm_content = "openbao-plugin-auth-ldap_linux_arm64_v8", program(processor=AARCH64)[:100]
    publish(tmp_path, signer)
    publish(tmp_path, signer, arm_name, {arm_name: arm_content})
    for _run in range(2):
        assert (fetch(tmp_path), fetch(tmp_path, processor="aarch64")) == (CONTENT, arm_content)
    assert len([path for path, _login in mirror.requests if path.endswith(".tar.gz")]) == 2


@pytest.mark.parametrize("fault", ["changed", "unsigned", "other key", "other plugin", "other processor"])
def test_an_archive_that_cannot_be_verified_is_not_kept(mirror, signer, tmp_path, fault):
    archive = publish(tmp_path, signer)
    if fault == "changed":
        packed(archive, {NAME: CONTENT + b"more"})
    elif fault == "unsigned":
        pathlib.Path(f"{archive}.sig").unlink()
    elif fault == "other key":
        with contextlib.closing(Signer()) as other:
            publish(tmp_path, other)
            (tmp_path / "key.asc").write_bytes(other.key)
    elif fault == "other plugin":
        publish(tmp_path, signer, files={NAME.replace("ldap", "radius"): CONTENT})
    else:
        publish(tmp_path, signer, files={NAME: program(processor=AARCH64)[:100]})
    with pytest.raises(Refused, match=r"^holdfast_plugins: auth-ldap v0.2.0: .*Nothing was changed$"):
        fetch(tmp_path)
    assert not list((tmp_path / "cache").rglob("*plugin*"))


def test_only_a_literal_checksum_replaces_the_signature_of_a_published_plugin(mirror, signer, tmp_path):
    archive = publish(tmp_path, signer)
    pathlib.Path(f"{archive}.sig").unlink()
    digest = hashlib.sha256(archive.read_bytes()).hexdigest()
    (tmp_path / "checksums.txt").write_text(f"{digest}  {archive.name}\n")
    listed = LDAP._replace(checksum=f"sha256:{mirror.url}/checksums.txt")
    with pytest.raises(Refused, match=r"\.sig cannot be downloaded"):
        fetch(tmp_path, listed)
    assert fetch(tmp_path, LDAP._replace(checksum=f"sha256:{digest}")) == CONTENT
    pathlib.Path(f"{archive}.sig").write_bytes(signer.gpg("--detach-sign", content=archive.read_bytes()))
    assert fetch(tmp_path, listed) == CONTENT


@pytest.mark.parametrize("name", ["own", "own.tar.gz", "own.zip"])
def test_a_file_or_url_needs_only_its_checksum(mirror, tmp_path, name):
    path = tmp_path / name
    if path.suffix:
        packed(path, {"README": b"text", "bin/own": CONTENT})
    else:
        path.write_bytes(CONTENT)
    checksum = f"sha256:{hashlib.sha256(path.read_bytes()).hexdigest()}"
    for src in (str(path), f"{mirror.url}/{name}"):
        assert fetch(tmp_path, Plugin("secrets-own", "v1.0.0", src, checksum)) == CONTENT
        with pytest.raises(Refused, match=r"^holdfast_plugins: secrets-own v1.0.0: the sha256 checksum"):
            fetch(tmp_path, Plugin("secrets-own", "v1.0.0", src, f"sha256:{'0' * 64}"))
