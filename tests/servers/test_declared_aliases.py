# SPDX-License-Identifier: GPL-3.0-or-later
"""Declared aliases that differ only in case, on holdfast and on BAO_BIN."""

from __future__ import annotations

import pytest
from framework import configurations
from framework.configurations import apply, entry, settles
from framework.products import IS_VAULT
from framework.single_server import HOLDFAST
from test_cert_logins import entries_in

from ansible_collections.holdfast.raft.plugins.modules import config_export
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module

server = configurations.server
SETTING = "case_sensitive_alias"


@pytest.fixture(autouse=True)
def _needs_the_setting(server):
    if IS_VAULT and server.program != HOLDFAST:
        pytest.skip("Vault ignores the case of all aliases")


def group(name, mount, alias):
    return entry(f"identity/group/name/{name}", type="external", aliases={mount: alias})


def alias_of(server, name):
    return server.read(f"identity/group/name/{name}")["alias"]["name"]


def test_aliases_are_compared_as_their_auth_method_does(server):
    exact = entry("sys/auth/exact", type="jwt", config={} if server.program == HOLDFAST else {SETTING: True})
    for name in ("admins", "Admins"):
        settles(server, exact, group("a", "exact", name), entry("identity/entity/name/a", aliases={"exact": name}))
        assert alias_of(server, "a") == name
        assert [alias["name"] for alias in server.read("identity/entity/name/a")["aliases"]] == [name]
    both = (exact, group("a", "exact", "Admins"), group("b", "exact", "ADMINS"))
    if server.program == HOLDFAST:
        with pytest.raises(ModuleFailed, match=r"Nothing was configured.*have the same alias in exact"):
            apply(server, *both)
    else:
        settles(server, *both)
        assert (alias_of(server, "a"), alias_of(server, "b")) == ("Admins", "ADMINS")

    loose = entry("sys/auth/loose", type="jwt", config={SETTING: False})
    with pytest.raises(ModuleFailed, match="have the same alias in loose"):
        apply(server, loose, group("c", "loose", "admins"), group("d", "loose", "ADMINS"))
    settles(server, loose, group("c", "loose", "admins"))
    assert not apply(server, loose, group("c", "loose", "Admins"))["changed"]


def test_the_setting_is_drift_and_is_exported_only_if_it_is_not_the_default(server, tmp_path):
    mount = entry("sys/auth/tuned", type="jwt")
    default = server.program == HOLDFAST

    def reported():
        drift = {item["path"]: item["fields"] for item in apply(server, mount, show_drift=True)["drift"]}
        path = tmp_path / f"{len(list(tmp_path.iterdir()))}.yml"
        run_module(config_export.main, server.options(path=path))
        (exported,) = [item["data"] for item in entries_in(path) if item["path"] == mount["path"]]
        return drift.get(mount["path"], {}).get(f"config.{SETTING}"), exported.get("config", {}).get(SETTING)

    assert reported() == (None, None)
    settles(server, entry(mount["path"], config={SETTING: not default}))
    assert reported() == (not default, not default)
    settles(server, entry(mount["path"], config={SETTING: default}))
    assert reported() == (None, None)


def test_an_alias_in_the_mount_jwt_is_no_secret(server):
    mount = entry("sys/auth/jwt", type="jwt")
    settles(server, mount, group("e", "jwt", "first-team"))
    result = apply(server, mount, group("e", "jwt", "second-team"))
    assert result["secrets_sent"] == []
    assert "second-team" in str(result["diff"])
