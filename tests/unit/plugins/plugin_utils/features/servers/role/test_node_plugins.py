# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of holdfast_plugins in the action and the module of holdfast_node together, with stand-in executables."""

from __future__ import annotations

import hashlib
import json
import pathlib
import typing as t
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import hcl, managed_plugins
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import Refused
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration.plugins import PluginSetup
from ansible_collections.holdfast.raft.plugins.module_utils._host.installation.release import Release
from ansible_collections.holdfast.raft.plugins.modules.holdfast_node import SPEC
from ansible_collections.holdfast.raft.plugins.plugin_utils._actions.release.package import Package
from ansible_collections.holdfast.raft.plugins.plugin_utils._features.servers.role import node, node_options
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import Host
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node_data_move import OWN, store_data
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node_release import release

DEFAULTS = {name: option.get("default") for name, option in SPEC.items()}
LDAP, NEWER_LDAP, AWS = "auth-ldap 0.1.0", "auth-ldap 0.2.0", "kms-aws 0.1.1"
FILE = "holdfast-plugin-auth-ldap-v0.1.0"
OWN_BLOCK = {"plugin": {"auth": {"own": {"command": "own", "version": "v1.0.0"}}}}


class Server(Host):
    """A host with OpenBao, and its controller. `fetched` and `uploaded` name the plugins of the last task."""

    def __init__(self, root: pathlib.Path, version: str = "2.7.4") -> None:
        super().__init__(root)
        self.prefix = str(root / "bao")
        self.directory = root / "bao" / "plugins"
        self.version = version
        self._package = release(self, version)
        self.fetched: list[str] = []
        self.uploaded: list[str] = []

    def task(self, *entries: str, check: bool = False, variables: t.Any = (), **arguments: t.Any) -> dict[str, t.Any]:
        self.fetched, self.uploaded = [], []

        def execute(module_arguments: dict[str, t.Any]) -> dict[str, t.Any]:
            inputs = {**module_arguments["_given"], **self._package}
            return self.run(check=check, **{**module_arguments, "_given": inputs})

        host = mock.Mock(execute=execute, upload=self._upload)
        package = Package("", self.version, [], self._package["release"])
        task_vars = {"inventory_hostname": "n1", "_hf_member": {}, **dict(variables)}
        task = node.NodeTask(host, task_vars, check, mock.Mock(template=lambda value: value), None, mock.Mock())
        arguments["plugins"] = list(entries)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(node, "fetch_plugin", self._fetch)
            patch.setattr(node.forecast, "is_users_play", lambda _variables: False)
            patch.setattr(node.forecast, "record", lambda _forecast: None)
            patch.setattr(node.HostPackage, "described", lambda _self: package)
            patch.setattr(node.HostPackage, "is_pending", lambda _self: False)
            return task.run({**DEFAULTS, "api_addr": "https://127.0.0.1:1", **arguments}, arguments)

    def _fetch(self, plugin: t.Any, *_arguments: object) -> str:
        self.fetched.append(plugin.name)
        path = self.root / plugin.file
        path.write_text(plugin.file + plugin.src)
        return str(path)

    def _upload(self, path: str) -> str:
        self.uploaded.append(pathlib.Path(path).name)
        return path

    def declared(self) -> list[tuple[str, str, str]]:
        """Return the kind, type and version of each block, after comparing its checksum with its file."""
        setup = PluginSetup.of(hcl.parse((self.root / "config" / "a" / "openbao.hcl").read_text()))
        for plugin in setup.managed:
            assert setup.auto_register
            assert setup.path(plugin) in setup.executables()
            content = pathlib.Path(setup.path(plugin)).read_bytes()
            assert hashlib.sha256(content).hexdigest() == plugin.settings["sha256sum"]
        return [(plugin.kind, plugin.name, plugin.version) for plugin in setup.declarations]


@pytest.fixture
def server(tmp_path: pathlib.Path) -> Server:
    return Server(tmp_path)


def test_plugins_are_installed_once_repaired_and_removed_with_the_server(server: Server) -> None:
    entries = (AWS, "secrets-ldap 0.1.1", "database-mongodb 0.0.2")
    predicted = server.task(*entries, check=True)
    assert (server.uploaded, server.directory.exists()) == ([], False)
    assert server.task(*entries)["done"] == predicted["done"]
    assert server.declared() == [
        ("database", "mongodb-database-plugin", "v0.0.2"),
        ("kms", "awskms", "v0.1.1"),
        ("secret", "ldap", "v0.1.1"),
        ("secret", "openldap", "v0.1.1"),
    ]
    unchanged = server.task(*reversed(entries))
    assert (unchanged["changed"], unchanged["restart"], unchanged["changes_plugins"]) == (False, False, False)
    assert (server.fetched, server.uploaded) == ([], [])

    next(server.directory.glob("*kms-aws*")).write_text("damaged")
    next(server.directory.glob("*mongodb*")).chmod(0o600)
    repaired = server.task(*entries)
    assert (repaired["restart"], server.fetched, len(server.declared())) == (False, ["kms-aws"], 4)
    server.run("absent", _given=None)
    assert not pathlib.Path(server.prefix).exists()


def test_another_version_waits_for_its_restart_and_can_be_rolled_back(server: Server) -> None:
    settings = {**OWN_BLOCK, "plugin_directory": str(server.root / "own")}
    own = ("auth", "own", "v1.0.0")
    server.task(LDAP, settings=settings)
    store_data(server.root / "data", OWN)
    accepting = {"holdfast_override": "mount_types"}
    pending = server.task(NEWER_LDAP, settings=settings, variables=accepting)
    assert (pending["restart"], pending["changes_plugins"]) == (True, True)
    assert server.declared() == [own, ("auth", "ldap", "v0.1.0")]
    server.task(NEWER_LDAP, settings=settings, state="restarted", variables=accepting)
    assert (server.uploaded, server.declared()) == ([], [own, ("auth", "ldap", "v0.2.0")])
    server.run("previous", _given=None)
    assert server.declared() == [own, ("auth", "ldap", "v0.1.0")]

    first_round = {"variables": {"_hf_keeps_versions": True}, "seen": {"previous_version": "openbao-2.7.4"}}
    server.task(NEWER_LDAP, settings=settings, state="restarted", **first_round)
    assert server.declared() == [own, ("auth", "ldap", "v0.1.0"), ("auth", "ldap", "v0.2.0")]


def test_a_recovery_keeps_the_plugins_in_their_own_directory(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(node.NodeTask, "_find_keepable", lambda *_: {"installation": "", "has_usable_files": True})
    server.task(LDAP, settings={"plugin_directory": str(server.root / "own")})
    store_data(server.root / "data", OWN)
    plan = {"keeping_files": ["n1"], "judged_losses": ["holdfast_node_settings"]}
    server.task(LDAP, state="restarted", variables={"holdfast_plan": plan})
    assert (server.fetched, server.directory.exists()) == ([], False)
    assert server.declared() == [("auth", "ldap", "v0.1.0")]


def test_a_kept_program_need_not_suit_the_plugins_of_the_inventory(tmp_path: pathlib.Path) -> None:
    server = Server(tmp_path, "2.5.0")
    server.task()
    store_data(server.root / "data", OWN)
    server.task(LDAP, state="restarted", variables={"holdfast_plan": {"keeping_programs": ["n1"]}})
    assert server.declared() == []


def test_a_list_from_an_ini_inventory_is_read() -> None:
    assert managed_plugins.parse(f"[{AWS}, {LDAP}]") == managed_plugins.parse([AWS, LDAP])


def test_an_empty_server_gets_other_plugins_before_it_can_join(server: Server) -> None:
    server.task(NEWER_LDAP)
    assert not server.task(LDAP)["restart"]
    assert server.declared() == [("auth", "ldap", "v0.1.0")]


def test_a_play_that_cannot_move_the_mounts_replaces_no_version(server: Server) -> None:
    server.task(LDAP, AWS)
    store_data(server.root / "data", OWN)
    for state in ("present", "restarted"):
        with pytest.raises(ModuleFailed, match=r"holdfast\.raft\.upgrade"):
            server.task(NEWER_LDAP, AWS, state=state)
    assert ("auth", "ldap", "v0.1.0") in server.declared()
    server.task(LDAP, "kms-aws 0.2.0", state="restarted")
    server.task(NEWER_LDAP, state="restarted", variables={"holdfast_override": "mount_types"})
    assert server.declared() == [("auth", "ldap", "v0.2.0")]


def pinned(checksum: str, src: str = "") -> t.Any:
    return {"name": "auth-ldap", "version": "0.1.0", "checksum": f"sha256:{checksum * 64}", "src": src}


def test_a_checksum_is_verified_once_and_changes_no_declaration(server: Server) -> None:
    server.task(LDAP)
    for entry in (pinned("a"), pinned("b")):
        result = server.task(entry)
        assert (server.fetched, server.uploaded) == (["auth-ldap"], [])
        assert (result["restart"], result["changes_plugins"]) == (False, False)
        assert (server.task(entry)["changed"], server.fetched) == (False, [])
    assert not server.task(LDAP)["changed"]


def test_another_build_of_an_installed_version_is_refused(server: Server) -> None:
    server.task(LDAP)
    with pytest.raises(ModuleFailed, match=r"auth-ldap v0\.1\.0 is another build"):
        server.task(pinned("a", src="other"), state="restarted")
    assert server.declared() == [("auth", "ldap", "v0.1.0")]
    assert [path.read_text() for path in server.directory.iterdir()] == [FILE]


def test_the_name_of_0_11_0_for_a_pinned_plugin_stays_on_old_and_new_hosts(server: Server) -> None:
    server.task(pinned("a"))
    old_name = f"{FILE}-{hashlib.sha256(pinned('a')['checksum'].encode()).hexdigest()[:8]}"
    assert sorted(path.name for path in server.directory.iterdir()) == [FILE, old_name]
    configuration = server.root / "config" / "a" / "openbao.hcl"
    new_text = configuration.read_text()
    configuration.write_text(new_text.replace(FILE, old_name))
    (server.directory / FILE).unlink()
    server.task(pinned("a"), state="restarted")
    assert (server.fetched, configuration.read_text()) == ([], new_text)
    assert sorted(path.name for path in server.directory.iterdir()) == [FILE, old_name]


def test_a_block_becomes_an_entry_only_beside_its_registered_file(server: Server) -> None:
    directory = server.root / "own"
    block = {"auth": {"ldap": {"command": "by-hand", "version": "v0.1.0"}}}
    server.task(settings={"plugin_directory": str(directory), "plugin": block})
    (directory / "by-hand").write_text("plugin")
    with pytest.raises(ModuleFailed, match=f"set plugin_directory to {directory} "):
        server.task(LDAP, state="restarted")
    assert not server.directory.exists()
    assert server.task(NEWER_LDAP, check=True)["changes_plugins"]
    server.task(LDAP, settings={"plugin_directory": str(directory)}, state="restarted")
    assert sorted(path.name for path in directory.iterdir()) == ["by-hand", FILE]


@pytest.mark.parametrize(("kept", "user"), [(AWS, "auth/staff/"), ("kms-transit 1.0.0", "auth/staff/"), (LDAP, "seal")])
def test_a_plugin_in_use_is_not_removed(server: Server, kept: str, user: str) -> None:
    seal = json.dumps({"transit": {}})
    server.task(LDAP, AWS, "kms-transit 1.0.0", seal=seal)
    mounts = [{"path": "auth/staff/", "kind": "auth", "name": "ldap", "version": "latest"}]
    with pytest.raises(ModuleFailed, match=f"no longer has .* used by .*{user}"):
        server.task(kept, seal=seal, state="restarted", variables={"_hf_mounts_to_serve": mounts})
    assert len(server.declared()) == 3


@pytest.mark.parametrize(
    ("product", "arguments", "message"),
    [
        ("", {}, "holdfast has its seals"),
        ("Vault 2.0.1", {}, "Vault cannot declare"),
        ("OpenBao 2.5.5", {}, "needs OpenBao 2.6"),
        ("OpenBao 2.7.4", {"plugins": [LDAP, NEWER_LDAP]}, "ldap twice"),
        ("OpenBao 2.7.4", {"plugins": ["auth-own 1.0.0"], "settings": OWN_BLOCK}, "also has a plugin block"),
        ("OpenBao 2.7.4", {"hcl": 'plugin "auth" "ldap" { command = "a" }'}, "also has a plugin block"),
        ("OpenBao 2.7.4", {"settings": {"plugin_auto_register": False}}, "remove plugin_auto_register"),
        ("OpenBao 2.7.4", {"plugins": ["auth-ldap 0.2"]}, "entry 1 is invalid"),
        ("OpenBao 2.7.4", {"plugins": [LDAP, "auth-../x 1.0.0"]}, "entry 2 is invalid"),
        ("OpenBao 2.7.4", {"plugins": [{"name": "auth-a", "version": "1.0.0", "url": "a"}]}, "entry 1 is invalid"),
        ("OpenBao 2.7.4", {"plugins": [{"name": "auth-a", "version": "1.0.0", "src": "a"}]}, "needs a checksum"),
        ("OpenBao 2.7.4", {"seal": '{"awskms": {}}'}, r"holdfast_plugins: \[auth-ldap 0.1.0, kms-aws 0.1.1\]"),
    ],
)
def test_what_cannot_work_is_refused_on_the_controller(product: str, arguments: t.Any, message: str) -> None:
    package = Package("", "1.0.0", [], Release(*product.split(), "x86_64", "") if product else None)
    with pytest.raises(Refused, match=message):
        node_options.validate({**DEFAULTS, "plugins": [LDAP], **arguments}, package, None, pgp=False)
