# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of a restore from before a change of the plugins, with one real OpenBao whose only login is LDAP."""

from __future__ import annotations

import contextlib
import hashlib
import os
import shutil

import pytest
from framework import ROOT, login
from framework.ldap_directory import ldap_directory
from framework.products import IS_OPENBAO, LIVE, LIVE_GATE
from framework.sequence_products import PLUGINS
from framework.single_server import SingleServer, transit_seal

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import present
from ansible_collections.holdfast.raft.plugins.modules import raft_snapshot
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

OLD, NEW = "0.1.0", "0.2.0"
OLDER = os.environ.get("BAO_BIN_OLDER", "")
MOUNTS = ["auth/ldap/", "team/auth/ldap/"]

pytestmark = [
    pytest.mark.parametrize("program", LIVE_GATE or [pytest.param("", marks=[pytest.mark.live, pytest.mark.gate])]),
    pytest.mark.skipif(
        not (IS_OPENBAO and (PLUGINS / f"auth-ldap-{OLD}").is_file() and shutil.which("slapd")),
        reason="it needs OpenBao as BAO_BIN, its plugins in the directory BAO_PLUGINS, and slapd",
    ),
]


class Server(SingleServer):
    """A server whose LDAP mounts ask for the version OLD, and a snapshot of it."""

    def declare(self, version, suffix=""):
        """Give the host only this version of the plugin, from the server's next start on."""
        directory = self.home / "plugins"
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        self.configuration.update(plugin_directory=str(directory), plugin_auto_register=True)
        self.configuration.pop("plugin", None)
        if version:
            file = directory / f"holdfast-plugin-auth-ldap-v{version}{suffix}"
            shutil.copy(PLUGINS / f"auth-ldap-{version}", file)
            digest = hashlib.sha256(file.read_bytes()).hexdigest()
            block = {"command": file.name, "version": f"v{version}", "sha256sum": digest}
            self.configuration["plugin"] = [{"auth": {"ldap": block}}]

    def stop(self):
        """Let the server end its plugins."""
        if self.process is not None:
            self.process.terminate()
            self.process.wait()

    def change_to(self, version):
        """Restart with another version of the plugin, or without one. The mounts follow."""
        self.stop()
        self.declare(version)
        self.start()
        self.unseal([] if self.seal else self.shares())
        for namespace in ("", "team/") if version else ():
            self.call(f"{namespace}sys/mounts/auth/ldap/tune", plugin_version=f"v{version}")
            self.call(f"{namespace}sys/plugins/reload/backend", mounts=["auth/ldap/"])

    def log_in(self, mount="auth/ldap/"):
        response = self.request("POST", f"{mount}login/ann", {"password": login.PASSWORD})
        return response.json()["auth"]["client_token"] if response.ok else None

    def restore(self, check=False, **options):
        keys = {"seal_key_file": self.seal_key} if self.seal_key.exists() else {"cluster_shares_file": self.keys}
        options = self.options(path=self.home / "a.snap", state="restored", **keys, **options)
        return run_module(raft_snapshot.main, options, check)

    def save(self):
        self.call("secret/app", value="saved")
        run_module(raft_snapshot.main, self.options(path=self.home / "a.snap"))
        self.call("secret/app", value="later")

    def state(self):
        """Return the secret, and the mounts whose logins work."""
        return self.read("secret/app")["value"], [mount for mount in MOUNTS if self.log_in(mount)]


@contextlib.contextmanager
def running(program, home, seal=None):
    with contextlib.ExitStack() as stack:
        ldap = stack.enter_context(ldap_directory(home / "ldap", "ann", login.PASSWORD))
        if seal == "transit":
            seal = {"transit": stack.enter_context(transit_seal(LIVE, home / "transit"))}
        server = Server(program, home / "server", seal)
        server.declare(OLD)
        stack.enter_context(server)
        server.call("sys/mounts/secret", type="kv")
        server.call("sys/policies/acl/admin", policy=login.ADMINISTRATOR)
        server.call("sys/policies/acl/restore", policy=(ROOT / "playbooks/files/policies/restore.hcl").read_text())
        server.call("sys/namespaces/team")
        for namespace in ("", "team/"):
            server.call(f"{namespace}sys/auth/ldap", type="ldap")
            server.call(f"{namespace}auth/ldap/config", token_policies=["admin"], **ldap)
        yield server


def restore_token(server):
    return server.call("auth/token/create-orphan", policies=["restore"])["auth"]["client_token"]


@pytest.mark.parametrize("seal", [None, {"static": {}}], ids=["shamir", "static"])
def test_the_mounts_move_with_a_token_that_may_only_restore(program, tmp_path, seal):
    with running(program, tmp_path, seal) as server:
        token = restore_token(server)
        server.save()
        saved = (server.home / "a.snap").read_bytes()
        server.change_to(NEW)
        assert server.restore(check=True, token=token)["moved_mounts"] == MOUNTS
        assert server.state() == ("later", MOUNTS)
        assert server.restore(token=token)["moved_mounts"] == MOUNTS
        assert server.state() == ("saved", MOUNTS)
        assert server.read("sys/auth")["ldap/"]["running_plugin_version"] == f"v{NEW}"
        assert (server.home / "a.snap").read_bytes() == saved


def test_a_missing_plugin_is_refused_until_the_servers_have_the_named_one(program, tmp_path):
    with running(program, tmp_path) as server:
        server.save()
        server.change_to(None)
        with pytest.raises(ModuleFailed, match=rf"team/auth/ldap/ .*`holdfast_plugins: \[auth-ldap {OLD}\]`"):
            server.restore()
        assert server.state() == ("later", [])
        server.stop()
        server.declare(OLD, suffix="-0123abcd")  # The snapshot's catalog names a file that the host lacks.
        server.start()
        server.unseal(server.shares())
        assert server.restore()["moved_mounts"] == []
        assert server.state() == ("saved", MOUNTS)


def test_an_unreadable_snapshot_moves_its_mounts_after_the_restore(program, tmp_path):
    with running(program, tmp_path, "transit") as server:
        token = restore_token(server)
        server.save()
        server.change_to(NEW)
        assert server.restore(token=server.log_in(), allow_newer_token=True)["moved_mounts"] == MOUNTS
        assert server.state() == ("saved", MOUNTS)

        server.call("secret/app", value="later")
        for check in (True, False):
            with pytest.raises(ModuleFailed, match=f"the auth plugin ldap v{OLD}.*allow_missing_plugins"):
                server.restore(check, token=token)
        assert server.state() == ("later", MOUNTS)

        with pytest.raises(ModuleFailed, match=f"The data is restored.*the auth plugin ldap v{OLD}") as failure:
            server.restore(token=token, allow_missing_plugins=True)
        assert failure.value.result["changed"]
        assert server.state() == ("saved", [])


def test_a_mount_behind_the_seal_of_a_namespace_fails_the_task_after_the_restore(program, tmp_path):
    with running(program, tmp_path) as server:
        for name in ("own", "unused"):
            created = server.call(f"sys/namespaces/{name}", seal='seal "shamir" {\nshares = 1\nthreshold = 1\n}')
            server.call(f"sys/namespaces/{name}/unseal", key=created["data"]["key_shares"][0])
        server.call("own/sys/auth/ldap", type="ldap")
        server.save()
        server.change_to(NEW)
        with pytest.raises(ModuleFailed, match=r"The data is restored.*plugins: own/\. Unseal"):
            server.restore()
        assert server.state() == ("saved", MOUNTS)


@pytest.mark.skipif(not OLDER, reason="it needs OpenBao 2.6 as BAO_BIN_OLDER")
@pytest.mark.parametrize("obstacle", ["key service", "failed probe", "no permission"])
def test_no_obstacle_lets_a_removed_type_pass_unseen(program, tmp_path, monkeypatch, obstacle):
    with contextlib.ExitStack() as stack:
        seal = None
        if obstacle == "key service":
            seal = {"transit": stack.enter_context(transit_seal(LIVE, tmp_path / "transit"))}
        server = stack.enter_context(Server(OLDER, tmp_path / "server", seal))
        server.call("sys/mounts/secret", type="kv")
        server.call("sys/auth/ldap", type="ldap")
        rules = login.ADMINISTRATOR + '\npath "sys/storage/raft/snapshot" { capabilities = ["update"] }'
        server.call("sys/policies/acl/blind", policy=rules)
        blind_token = server.call("auth/token/create-orphan", policies=["blind"])["auth"]["client_token"]
        server.save()
        server.call("sys/auth/ldap", "DELETE")
        server.program = program
        server.change_to(None)

        options = {"token": blind_token, "backup": False} if obstacle == "no permission" else {}
        if obstacle == "failed probe":
            failures = [RaftError("the membership is changing")]
            download = present._download_start

            def fail_once(leader):
                if failures:
                    raise failures.pop()
                return download(leader)

            monkeypatch.setattr(present, "_download_start", fail_once)
        with pytest.raises(ModuleFailed, match="auth/ldap/"):
            server.restore(take_over=True, **options)
        assert server.read("secret/app")["value"] == ("later" if obstacle == "failed probe" else "saved")
