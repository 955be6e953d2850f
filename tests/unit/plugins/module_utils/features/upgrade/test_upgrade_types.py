# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the rules that keep an upgrade from ending a mount or a seal."""

from __future__ import annotations

import hashlib
import json
import shutil
import subprocess
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import hcl
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import (
    ApiError,
    Forbidden,
    NotFound,
    Refused,
    Sealed,
)
from ansible_collections.holdfast.raft.plugins.module_utils._base.managed_plugins import Plugin
from ansible_collections.holdfast.raft.plugins.module_utils._features.migrate.check import Check
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers import version_checks
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers.mounts import Mount, MountSurvey
from ansible_collections.holdfast.raft.plugins.module_utils._features.upgrade import types, unmanaged
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.plugins import PluginSetup
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.settings import Settings
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox import isolation as sandbox
from ansible_collections.holdfast.raft.plugins.module_utils._host.sandbox.order import Order

LDAP = Mount("staff", "auth", "ldap")
PINNED = LDAP._replace(version="v1.0.0")
CHECKSUM = hashlib.sha256(b"plugin").hexdigest()
DECLARED = 'plugin "auth" "ldap" { command = "file", version = "v1.0.0" }'
IMAGE = 'plugin_auto_download = true, plugin "auth" "ldap" { image = "registry:5000/ldap:v1.0.0@sha256:ab" }'
MISSING = ApiError("", 400, "", ["plugin not found in the catalog: ldap"])
CLUSTER = {
    "sys/mounts": {"old/": {"type": "generic"}, "db/": {"type": "database"}},
    "sys/auth": {"token/": {"type": "token"}},
    "db/config": {"keys": ["main"]},
    "db/config/main": {"plugin_name": "mysql-database-plugin"},
    "sys/namespaces": {"keys": ["team/"]},
    "team/sys/mounts": {"sys/": {"type": "ns_system"}},
    "team/sys/auth": {"staff/": {"type": "ldap"}},
}
PATHS = ["db/", "db/config/main", "team/auth/staff/"]


@pytest.fixture
def directory(tmp_path):
    """Provide the setting for a plugin directory with the executable `file`."""
    (tmp_path / "file").write_bytes(b"plugin")
    (tmp_path / "file").chmod(0o755)
    return f'plugin_directory = "{tmp_path}"\n'


def take_survey(changes):
    def get(path):
        response = {**CLUSTER, **changes}.get(path.partition("?")[0], NotFound("", 404, ""))
        if isinstance(response, Exception):
            raise response
        return response

    survey = MountSurvey(get)
    survey.take()
    return survey


@pytest.mark.parametrize(
    ("changes", "paths", "unchecked"),
    [
        ({}, PATHS, []),
        ({"team/auth/staff/holdfast-check": NotFound("", 404, "", ["backend is nil"])}, PATHS[:2], []),
        ({"team/auth/staff/holdfast-check": ApiError("", 500, "")}, PATHS, []),
        ({"sys/mounts": Forbidden("", 403, "")}, PATHS[2:], ["sys/mounts (permission denied)"]),
        ({"team/sys/namespaces": Sealed("", 503, "")}, PATHS[:2], ["team/ (sealed)"]),
    ],
)
def test_the_survey_lists_the_mounts_that_must_survive(changes, paths, unchecked):
    survey = take_survey(changes)
    assert [mount.path for mount in survey.mounts] == paths
    assert survey.unchecked == unchecked


@pytest.mark.parametrize("path", CLUSTER)
def test_any_other_error_fails_the_survey(path):
    with pytest.raises(ApiError):
        take_survey({path: ApiError("", 500, "")})


@pytest.mark.parametrize(
    ("product", "mount", "is_named"),
    [
        ("holdfast", {"type": "jwt", "config": {}}, True),
        ("holdfast", {"type": "jwt", "config": {"case_sensitive_alias": True}}, False),
        ("holdfast", {"type": "jwt", "config": {"case_sensitive_alias": False}}, False),
        ("holdfast", {"type": "userpass", "config": {}}, False),
        ("OpenBao", {"type": "jwt", "config": {}}, False),
    ],
)
def test_a_mount_in_which_holdfast_will_stop_ignoring_case_is_named(product, mount, is_named, monkeypatch):
    leader = mock.Mock()
    leader.get = lambda path: mock.Mock(data={"ci/": mount} if path == "sys/auth" else {})
    monkeypatch.setattr(version_checks, "cluster_of", lambda _module: mock.Mock(leader=lambda: leader))
    monkeypatch.setattr(version_checks, "Lists", mock.Mock())
    monkeypatch.setattr(version_checks, "read_node", lambda _leader: mock.Mock(product=product))
    notes = []
    version_checks.read_mounts(mock.Mock(warn=notes.append))
    assert ["auth/ci/" in note for note in notes] == ([True] if is_named else [])


def mounted(version, built_in=False):
    """Return the responses of an empty server that gives a new mount this version."""
    catalog = [{"type": "auth", "name": "ldap", "version": version, "builtin": built_in}]
    return [{}, {"data": {"staff/": {"plugin_version": version}}}, {"data": {"detailed": catalog}}]


@pytest.mark.parametrize(
    ("mount", "old", "new", "responses", "error"),
    [
        (LDAP, "", "", mounted(""), ""),
        (LDAP, "", "", [MISSING], "neither built in"),
        (LDAP, "", "", [ApiError("", 400, "", ["pending removal"])], "pending removal"),
        (LDAP, "", DECLARED, mounted("v1.0.0"), "auth tune -plugin-version=v1.0.0"),
        (LDAP, "", DECLARED, mounted("v1.0.0", built_in=True), ""),
        (LDAP, "", IMAGE, [MISSING], "auth tune"),
        (PINNED, "", IMAGE, [], ""),
        (PINNED, DECLARED, DECLARED, mounted("v1.0.0"), ""),
        (PINNED, DECLARED, DECLARED, [MISSING], "declared, but not registered"),
        (PINNED._replace(sha256=CHECKSUM), DECLARED, "", [MISSING], "neither built in"),
        (LDAP._replace(sha256=CHECKSUM), "", "", [], ""),
        (LDAP._replace(sha256="other"), "", "", [], "has its checksum"),
        (LDAP._replace(kind="database"), "", "", [{"data": {"database": ["mysql"]}}], "neither built in"),
    ],
)
def test_a_mount_needs_the_plugin_that_it_asks_for(directory, mount, old, new, responses, error):
    api = mock.Mock(request=mock.Mock(side_effect=responses))
    reason = types.plugin_error(api, mount, PluginSetup.of(hcl.parse(directory + new)), PluginSetup.of(hcl.parse(old)))
    assert error in reason
    assert bool(reason) == bool(error)


@pytest.mark.parametrize(
    ("seal", "plugin", "error"),
    [
        ("transit", "", ""),
        ("awskms", DECLARED, "neither built in"),
        ("awskms", 'plugin "kms" "awskms" { command = "file" }', ""),
        ("awskms", 'plugin "kms" "awskms" { command = "gone" }', "not an executable"),
        ("awskms", 'plugin "kms" "awskms" { command = "file", sha256sum = "ab" }', "sha256sum"),
    ],
)
def test_a_seal_is_linked_in_or_has_its_plugin(tmp_path, directory, seal, plugin, error):
    (tmp_path / "bao").write_bytes(b"awskms go-kms-wrapping/wrappers/transit/v2")
    items = hcl.parse(f'{directory}{plugin} seal "{seal}" {{}}')
    reason = "".join(types.seal_errors(Settings(str(tmp_path / "bao"), (), {}, items, ())))
    assert error in reason
    assert bool(reason) == bool(error)


@pytest.mark.parametrize(
    "text",
    [
        'plugin "auth" "ldap" { args = ["a", "b"] }',
        'plugin { type = "auth", name = "ldap", args = ["a", "b"] }',
        '{"plugin": [{"auth": {"ldap": {"args": ["a", "b"]}}}]}',
    ],
)
def test_every_spelling_declares_a_plugin(text):
    assert PluginSetup.of(hcl.read(text)).declarations == [("auth", "ldap", {"args": ["a", "b"]})]


def test_the_sandbox_gets_only_the_executables_and_both_declarations(tmp_path, directory):
    (tmp_path / "server.hcl").write_text(directory)
    new = vars(PluginSetup.of(hcl.parse(directory + DECLARED)))
    order = Order("prod", "OpenBao", "bao", [], "", 1, files=[str(tmp_path / "server.hcl")], new_plugins=new)
    order, options, _copies = sandbox.with_plugins(order)
    folder = order.plugins["directory"]
    assert options == ["--dir", folder, "--ro-bind", str(tmp_path / "file"), f"{folder}/file"]
    assert PluginSetup.load(json.loads(order.line())["new_plugins"]).find("auth", "ldap")
    assert not order.plugins["declarations"]


@pytest.mark.parametrize(
    ("relay", "listed", "package", "versions"),
    [
        (3, "auth-ldap-v2.0.0", "", "12"),
        (0, "auth-ldap-v2.0.0", "", "123"),
        (3, None, "", "123"),
        (0, "auth-radius-v1.0.0", "", ""),
        (0, "auth-radius-v1.0.0", "openbao.tar.gz", "123"),
    ],
)
def test_a_drill_lacks_the_plugin_files_without_which_a_rebuild_would_fail(tmp_path, relay, listed, package, versions):
    for version in "123":
        (tmp_path / f"holdfast-plugin-auth-ldap-v{version}.0.0").touch(0o755)
    block = 'plugin "auth" "ldap" { command = "holdfast-plugin-auth-ldap-v1.0.0" }'
    (tmp_path / "server.hcl").write_text(f'plugin_directory = "{tmp_path}"\n{block}\n')
    fields = {"relay": relay, "package": package, "empty_host_plugins": listed and [f"holdfast-plugin-{listed}"]}
    order = Order("prod", "OpenBao", "bao", [], "", 1, files=[str(tmp_path / "server.hcl")], **fields)
    order, options, _copies = sandbox.with_plugins(order)
    assert sorted(option[-5] for option in options if option.startswith(str(tmp_path))) == list(versions)
    assert bool(order.plugins["declarations"]) == bool(versions)


def test_a_replaced_program_is_noticed(tmp_path):
    program = str(tmp_path / "bao")
    shutil.copy("/bin/sh", program)
    with subprocess.Popen([program], stdin=subprocess.PIPE) as process:
        assert not unmanaged.replacement(process.pid, program)
        (tmp_path / "bao").unlink()
        shutil.copy("/bin/sh", program)
        assert unmanaged.replacement(process.pid, program) == program
        assert unmanaged.replacement(process.pid, "/usr/bin/env") == program


@pytest.mark.parametrize("source", ["vault", "openbao"])
@pytest.mark.parametrize(("auth_types", "staying"), [(["ldap"], set()), (["jwt"], {"auth/staff/"})])
def test_a_migration_leaves_behind_what_the_new_cluster_lacks(source, auth_types, staying):
    check = Check(mock.Mock(product=source, get=lambda _path: {}), "openbao", [], types={"auth": auth_types})
    check._mounts({"": {"auth/staff/": {"type": "ldap"}, "auth/token/": {"type": "token"}}})
    assert check._staying == staying


@pytest.mark.parametrize(
    ("lacking", "remedy"),
    [
        (("ldap", "openldap"), r"holdfast_plugins: \[auth-aws 0.1.2, auth-ldap 0.2.0, secrets-ldap 0.1.1\]"),
        (("openldap",), r"holdfast_plugins: \[auth-aws 0.1.2, secrets-ldap 0.1.1\]"),
        (("own",), "Put each plugin into the plugin_directory"),
    ],
)
def test_the_refusal_has_a_line_with_only_the_missing_plugins(monkeypatch, tmp_path, lacking, remedy):
    monkeypatch.setattr(types.empty_server, "running", mock.MagicMock())
    monkeypatch.setattr(types, "plugin_error", lambda _api, mount, *_setups: "fails" if mount.name in lacking else "")
    settings = Settings("bao", (), {}, (), ())
    mounts = [LDAP, Mount("passwords", "secret", "openldap"), Mount("people", "auth", "own")]
    with pytest.raises(Refused, match=remedy):
        types.check(settings, PluginSetup(), mounts, str(tmp_path), "OpenBao", [Plugin("auth-aws", "v0.1.2")])
