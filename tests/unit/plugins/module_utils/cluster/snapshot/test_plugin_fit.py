# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the comparison of a snapshot's mounts with the servers' plugins, and of the copy that the servers get.

tests/servers/test_restored_plugins.py restores such copies on OpenBao.
"""

from __future__ import annotations

import io
import json
import os
import tarfile

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.blob import decrypt_blob
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import archive as snapshot_archive
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import editing, plugin_fit
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.metadata import read_snapshot
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.stored_mounts import (
    MountRecords,
    Registration,
)
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import Seal, archive, record, varint

OLD, NEW = "v0.1.0", "v0.2.0"
KEY = bytes(range(32))
KEYRING = {b"\0\0\0\1": KEY}


def encrypted(name, document, key=KEY):
    iv = os.urandom(12)
    return record(name, b"\0\0\0\1\2" + iv + AESGCM(key).encrypt(iv, json.dumps(document).encode(), name.encode()))


def mount(table, mount_type, pinned="", namespace="", key=KEY):
    entry = {"uuid": f"id-{mount_type}", "path": f"{mount_type}/", "type": mount_type, "plugin_version": pinned}
    return encrypted(f"{namespace}core/{table}/id-{mount_type}", entry, key)


def plugin(version, kind="auth", name="ldap", file=None):
    return Registration(kind, name, version, file or f"holdfast-plugin-{kind}-{name}-{version}", True)


def stored(registration):
    document = {"command": registration.file, "declarative": registration.is_declared}
    return encrypted(registration.record.decode(), document)


@pytest.fixture
def path(tmp_path):
    return str(tmp_path / "a.snap")


def compare(path, records, version, *plugins, keyring=KEYRING):
    with open(path, "wb") as file:
        file.write(archive(Seal.make(1, 1).state() + b"".join(records), "key"))
    return plugin_fit.compare(path, read_snapshot(path, path).contents, keyring, plugin_fit.Servers(version, plugins))


def uploaded(path, fit):
    """Return the version of each mount in the copy for the servers, and the names of its catalog."""
    with editing.edited(path, "The test", fit.edits, ()) as copy:
        records = MountRecords(copy, KEYRING)
        snapshot_archive.check(copy, records.feed)
        catalog = list(read_snapshot(copy, copy).contents.catalog)
    return {mount.label: mount.pinned for mount in records.mounts()}, catalog


@pytest.mark.parametrize(
    ("pinned", "version", "declared", "afterwards"),
    [
        ("", "2.7.4", plugin(NEW), "latest"),
        (OLD, "2.7.4", plugin(NEW), "latest"),
        (NEW, "2.7.4", plugin(OLD), "latest"),
        (NEW, "2.7.4", plugin(NEW), NEW),
        ("latest", "2.7.4", plugin(NEW), "latest"),
        ("latest", "2.6.6", plugin(NEW), NEW),
        (OLD, "2.6.6", plugin(NEW), NEW),
        ("", "2.6.6", plugin(NEW), NEW),
        ("", "2.6.6", plugin(NEW, file="by-hand"), ""),
        (OLD, "2.7.4", plugin(NEW, file="by-hand"), "latest"),
    ],
)
def test_a_mount_asks_for_a_version_that_the_servers_have(path, pinned, version, declared, afterwards):
    fit = compare(path, [mount("auth", "ldap", pinned), mount("auth", "userpass")], version, declared)
    assert uploaded(path, fit)[0] == {"auth/ldap/": afterwards, "auth/userpass/": ""}
    assert fit.moved == (["auth/ldap/"] if afterwards != pinned else [])
    assert (fit.missing, fit.warnings, fit.unconfirmed.mounts) == ([], [], ["auth/ldap/"])


def test_engines_connections_and_the_tables_of_vault_move_too(path):
    table = [{"uuid": name, "path": f"{name}/", "type": name} for name in ("openldap", "pki")]
    records = [
        encrypted("core/mounts", {"entries": table}),
        encrypted("core/namespaces/n1", {"path": "team/"}),
        mount("mounts", "database", namespace="namespaces/n1/"),
        encrypted("namespaces/n1/logical/id-database/config/shop", {"plugin_name": "mongo", "plugin_version": OLD}),
        encrypted("logical/pki/config/shop", {"plugin_name": "mongo", "plugin_version": OLD}),
    ]
    fit = compare(path, records, "2.7.4", plugin(NEW, "secret", "openldap"), plugin(NEW, "database", "mongo"))
    versions = {"openldap/": "latest", "pki/": "", "team/database/": "", "team/database/config/shop": NEW}
    assert uploaded(path, fit)[0] == versions


@pytest.mark.parametrize(
    ("records", "remedy"),
    [
        ([mount("auth", "ldap")], r"auth/ldap/ .*`holdfast_plugins: \[auth-ldap 0.2.0\]`"),
        ([mount("mounts", "openldap")], r"openldap/ .*`holdfast_plugins: \[secrets-ldap "),
        ([mount("auth", "ldap", "latest"), stored(plugin(OLD))], r"`holdfast_plugins: \[auth-ldap 0.1.0\]`"),
        ([mount("auth", "own", OLD), stored(plugin(OLD, name="own", file="own"))], "auth/own/ .*Declare those"),
    ],
)
def test_a_mount_without_a_plugin_is_refused(path, records, remedy):
    with pytest.raises(Refused, match=remedy):
        compare(path, records, "2.7.4").check(path, "")


def test_a_plugin_from_the_api_comes_back_with_the_snapshot(path):
    fit = compare(path, [mount("auth", "ldap", OLD), stored(plugin(OLD)._replace(is_declared=False))], "2.7.4")
    assert (fit.edits, fit.missing, fit.unconfirmed.mounts) == ({}, [], ["auth/ldap/"])


@pytest.mark.parametrize(
    ("entry", "is_kept"),
    [(plugin(NEW), True), (plugin(NEW, file="other"), False), (plugin(NEW)._replace(is_declared=False), False)],
)
def test_an_entry_with_which_no_server_could_lead_is_left_out(path, entry, is_kept):
    fit = compare(path, [mount("auth", "ldap", NEW), stored(entry)], "2.7.4", plugin(NEW))
    assert uploaded(path, fit) == ({"auth/ldap/": NEW}, [entry.record] if is_kept else [])


@pytest.mark.parametrize(
    ("types", "version", "named"),
    [(["token", "ldap"], NEW, ["own/"]), (["token"], NEW, []), (["token", "ldap"], OLD, [])],
)
def test_a_namespace_with_its_own_seal_is_named_if_its_mounts_may_have_to_move(path, types, version, named):
    hidden = [mount("auth", name, namespace="namespaces/n1/", key=bytes(32)) for name in types]
    records = [encrypted("core/namespaces/n1", {"path": "own/"}), stored(plugin(OLD)), *hidden]
    fit = compare(path, [record("core/versions/2.7.4", b"x"), *records], "2.7.4", plugin(version))
    assert (fit.unconfirmed.namespaces, len(fit.warnings)) == (named, len(named))


@pytest.mark.parametrize(("version", "to_move"), [(OLD, []), (NEW, [["auth", "ldap", NEW]])])
def test_without_keys_the_catalogs_show_whether_mounts_may_have_to_move(path, version, to_move):
    records = [record("core/versions/2.7.4", b"x"), mount("auth", "ldap", OLD), stored(plugin(OLD))]
    fit = compare(path, records, "2.7.4", plugin(version), keyring={})
    assert (fit.edits, fit.unconfirmed.plugins, len(fit.warnings)) == ({}, to_move, len(to_move))


@pytest.mark.parametrize("is_intact", [True, False])
def test_the_copy_is_sealed_only_if_the_seal_vouches_for_the_snapshot(path, is_intact):
    fit = compare(path, [mount("auth", "ldap", OLD)], "2.7.4", plugin(NEW))
    members = members_of(path)
    iv = os.urandom(12)
    reordered = b"".join(reversed(members["SHA256SUMS"].splitlines(keepends=True)))
    sealed = iv + AESGCM(KEY).encrypt(iv, reordered if is_intact else b"those of another state", None)
    members["SHA256SUMS.sealed"] = b"\x0a" + varint(len(sealed)) + sealed
    with tarfile.open(path, "w:gz") as tar:
        for name, content in members.items():
            member = tarfile.TarInfo(name)
            member.size = len(content)
            tar.addfile(member, io.BytesIO(content))
    with editing.edited(path, "The test", fit.edits, [bytes(32), KEY]) as copy:
        copied = members_of(copy)
    assert (decrypt_blob(KEY, copied["SHA256SUMS.sealed"]) == copied["SHA256SUMS"]) == is_intact


def members_of(path):
    with tarfile.open(path) as tar:
        return {member.name: tar.extractfile(member).read() for member in tar}
