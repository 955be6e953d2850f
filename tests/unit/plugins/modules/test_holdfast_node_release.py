# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of installing OpenBao and Vault on this machine, from release files with a fake binary."""

from __future__ import annotations

import hashlib
import os
import pathlib
import platform
import typing as t

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.products import (
    HOLDFAST,
    KINDS,
    OPENBAO,
    VAULT,
    Product,
)
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import config as files
from ansible_collections.holdfast.raft.plugins.module_utils._host.configuration import rendering, unit_file
from ansible_collections.holdfast.raft.plugins.module_utils._host.installation.release import PROCESSORS, read
from ansible_collections.holdfast.raft.plugins.module_utils._host.service.product import installed_product
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.module_utils.host.test_host_config import options
from ansible_collections.holdfast.raft.tests.unit.plugins.modules.test_holdfast_node import GIVEN, SUPERVISE, Host
from ansible_collections.holdfast.raft.tests.unit.plugins.releases import packed, program

HERE = next(number for number, name in PROCESSORS.items() if name == platform.machine())


def release(host: Host, version: str = "2.6.2", processor: int = HERE, more: bytes = b"") -> dict[str, t.Any]:
    """Return the arguments that the action plugin passes to the module once the file is on the host."""
    content = program(version=version.partition("+")[0], processor=processor) + more
    path = packed(host.root / f"bao_{version}_Linux.tar.gz", {"bao": content})
    supervisor = host.root / "supervise.py"
    supervisor.write_text(SUPERVISE.replace("PID", str(os.getpid())))
    return {**GIVEN, "version": version, "path": str(path), "release": read(str(path)), "supervisor": str(supervisor)}


@pytest.fixture
def host(tmp_path: pathlib.Path) -> Host:
    found = Host(tmp_path)
    found.prefix = str(tmp_path / "bao")
    return found


def test_from_a_bare_host_to_an_upgrade_and_back_to_a_bare_host(host: Host) -> None:
    given = release(host)
    planned = host.run("planned", _given={**given, "path": ""})
    assert host.run(_given={**given, "path": ""}) == {"changed": False, "archive_for": "", "invocation": {}}
    assert not pathlib.Path(host.prefix).exists()
    made = host.run(_given=given)
    assert (made["done"], made["server"], made["version"]) == (planned["planned"], "OpenBao 2.6.2", "openbao-2.6.2")
    assert made["configuration"] == str(host.root / "config" / "a" / "openbao.hcl")
    home = pathlib.Path(host.prefix, "openbao-2.6.2")
    assert os.access(home / "bin" / "bao", os.X_OK)
    assert (home / ".complete").read_text() == given["release"].digest
    assert (home / ".checksum").read_text() == hashlib.sha256(pathlib.Path(given["path"]).read_bytes()).hexdigest()
    assert not host.run(_given=given)["changed"]
    host.calls()
    later = [release(host, version) for version in ("2.6.3", "2.6.4")]
    for number, newer in enumerate(later):
        assert host.run(_given=newer)["restart"]
        assert host.run("restarted", _given=newer)["done"] == ["restart"]
        assert host.calls() == ["check", "stop", "start"], number
    installed = sorted(path.name for path in pathlib.Path(host.prefix).iterdir())
    assert installed == [".lock", "current", "openbao-2.6.3", "openbao-2.6.4"], "the one before stays"
    left = host.run("absent", cluster_name="holdfast", _given=None)
    assert (left["server"], left["kept"], (host.root / "config").exists(), pathlib.Path(host.prefix).exists()) == (
        "OpenBao",
        "",
        False,
        False,
    )


@pytest.mark.parametrize(
    ("name", "edit"),
    [
        ("bin/bao", lambda content: content[:-1]),
        ("bin/bao", lambda content: bytes(len(content))),
        ("libexec/supervise.py", lambda content: b""),
        (".complete", lambda content: content[:9]),
        (".record", lambda content: b""),
    ],
)
def test_a_damaged_installation_is_repaired_without_a_restart(
    host: Host, name: str, edit: t.Callable[[bytes], bytes]
) -> None:
    given = release(host)
    host.run(_given=given)
    host.calls()
    path = pathlib.Path(host.prefix, "current", name)
    content = path.read_bytes()
    path.write_bytes(edit(content))
    assert "archive_for" in host.run(_given={**given, "path": ""})
    assert host.run(_given=given)["done"] == ["version openbao-2.6.2"]
    assert (path.read_bytes(), host.calls()) == (content, [])


def test_a_failed_server_stays_down_when_rollback_is_disabled(host: Host) -> None:
    """The new version already leads the cluster, and the old version could not follow it."""
    host.run(_given=release(host))
    newer = {"_given": release(host, "2.6.3"), "cluster_name": "broken at start", "way_back": False}
    host.calls()
    with pytest.raises(
        ModuleFailed, match=r"and stays down. It was not rolled back, .+ start failed: it is broken. Correct that"
    ):
        host.run("restarted", **newer)
    assert host.calls() == ["check", "stop", "start"]
    result = host.run("previous", cluster_name="broken at start", rollback=False, _given=None)
    assert (result["changed"], result["keeps_change"]) == (False, True)
    assert "broken at start" in (host.root / "config" / "a" / "openbao.hcl").read_text()


def test_a_server_has_data_only_once_it_has_voted(host: Host) -> None:
    """A server that was merely started already has an empty write-ahead log."""
    given = release(host)
    host.run(_given=given)
    journal = host.root / "data" / "a" / "raft" / "raft.db"
    journal.parent.mkdir()
    for content, found in ((b"", False), (b"conf" * 9, False), (b"conf CurrentTerm", True)):
        journal.write_bytes(content)
        assert host.run("planned", _given=given)["has_data"] is found


@pytest.mark.parametrize(
    ("change", "says"),
    [
        (
            {"processor": 22 if HERE != 22 else 62},
            "holdfast_release is OpenBao 2.6.2 for the processor .+, and this host has",
        ),
        (
            {"more": b"another build"},
            r"another build of OpenBao 2.6.2 than the one in .+: add something .+ such as 2.6.2\+2",
        ),
    ],
)
def test_invalid_settings_are_refused_before_the_first_change(host: Host, change: dict[str, t.Any], says: str) -> None:
    host.run(_given=release(host))
    host.calls()
    for state in ("planned", "present", "restarted"):
        with pytest.raises(ModuleFailed, match=f"{says}.+Nothing was changed"):
            host.run(state, _given=release(host, **change))
    assert host.calls() == []
    host.run("restarted", _given=release(host, "2.6.2+2", more=b"another build"))


def test_no_server_gets_another_products_data(host: Host) -> None:
    given = release(host)
    host.run(_given=given)
    with pytest.raises(
        ModuleFailed,
        match=r"a server of OpenBao in the cluster holdfast .+: set holdfast_release to a release of OpenBao, or",
    ):
        host.run("planned")
    host.run("absent", _given=None)
    host.run(prefix=str(host.root / "opt"))
    with pytest.raises(
        ModuleFailed, match=r"a server of holdfast in the cluster holdfast .+: leave out holdfast_release, or remove"
    ):
        host.run("planned", _given=given)


@pytest.mark.parametrize("place", ["config/openbao.hcl", "data/vault.db"])
def test_an_unmanaged_installation_is_kept(host: Host, place: str) -> None:
    path = host.root / place
    path.parent.mkdir()
    path.write_text('listener "tcp" {}')
    with pytest.raises(
        ModuleFailed,
        match=r"of another .+: to work with that server as it is, set holdfast_service to its unit; .+ Nothing",
    ):
        host.run(_given=release(host))
    host.run("absent", _given=None)
    assert path.exists()


@pytest.mark.parametrize(
    ("kind", "given", "found"),
    [
        (HOLDFAST, {}, ("/etc/holdfast/default/holdfast.hcl", "holdfast", "/opt/holdfast", "holdfast")),
        (OPENBAO, {}, ("/etc/openbao/default/openbao.hcl", "openbao", "/opt/openbao", "openbao")),
        (VAULT, {"instance": "b"}, ("/etc/vault/b/vault.hcl", "vault-b", "/opt/vault", "vault")),
        (
            VAULT,
            {"config_dir": "/srv", "user": "secrets"},
            ("/srv/default/vault.hcl", "vault", "/opt/vault", "secrets"),
        ),
    ],
)
def test_default_paths_and_names_follow_the_product(
    kind: Product, given: dict[str, t.Any], found: tuple[str, ...]
) -> None:
    wish = files.named(options(**given), kind)
    places = files.InstancePaths.of(wish, kind)
    assert (places.configuration, places.unit, wish["prefix"], wish["user"]) == found


@pytest.mark.parametrize(
    ("there", "cluster", "found"),
    [
        ({}, "holdfast", "holdfast"),
        ({"openbao": "a"}, "a", "OpenBao"),
        ({"openbao": "a"}, "b", "holdfast"),
        ({"openbao": "a", "vault": "b", "holdfast": "c"}, "b", "Vault"),
    ],
)
def test_the_installed_product_is_detected_for_removal(
    tmp_path: pathlib.Path, there: dict[str, str], cluster: str, found: str
) -> None:
    """The inventory may no longer name the release."""
    (tmp_path / "default").mkdir()
    for word, name in there.items():
        (tmp_path / "default" / f"{word}.hcl").write_text(f'{files.MANAGED}\ncluster_name = "{name}"\n')
    assert installed_product(options(config_dir=str(tmp_path), cluster_name=cluster)) == KINDS[found]


DEFAULT_TELEMETRY = 'telemetry = { "disable_hostname" = true, "prometheus_retention_time" = "24h", }'


@pytest.mark.parametrize(
    ("kind", "settings", "lines"),
    [
        (HOLDFAST, {}, []),
        (OPENBAO, {}, [DEFAULT_TELEMETRY]),
        (VAULT, {"ui": True}, [DEFAULT_TELEMETRY]),
        (
            VAULT,
            {"telemetry": {"statsd_address": "127.0.0.1:8125"}},
            ['telemetry = { "statsd_address" = "127.0.0.1:8125", }'],
        ),
        (OPENBAO, {"telemetry": None}, []),
    ],
)
def test_telemetry_is_enabled_unless_the_user_gives_a_block(
    kind: Product, settings: dict[str, t.Any], lines: list[str]
) -> None:
    wish = files.named(options(settings=settings), kind)
    configuration = rendering.configuration(wish, files.InstancePaths.of(wish, kind), [])
    assert [line for line in configuration.splitlines() if "telemetry" in line] == lines


def test_product_specific_settings_are_written_only_for_that_product() -> None:
    texts = {}
    for kind in KINDS.values():
        wish = files.named(options(), kind)
        places = files.InstancePaths.of(wish, kind)
        texts[kind] = (
            rendering.configuration(wish, places, []),
            unit_file.unit(wish, places, kind.word, "/opt/x", False, [], "0"),
        )
    assert [kind.name for kind, (configuration, _unit) in texts.items() if "disable_mlock = true" in configuration] == [
        "Vault"
    ]
    assert [kind.name for kind, (_configuration, unit) in texts.items() if "AF_NETLINK" in unit] == ["OpenBao", "Vault"]
    assert "ExecStart=/opt/x/bin/bao server -config=/etc/openbao/default/openbao.hcl\n" in texts[OPENBAO][1]


@pytest.mark.parametrize("is_holdfast", [False, True])
def test_the_version_before_the_current_one_needs_no_archive(tmp_path: pathlib.Path, is_holdfast: bool) -> None:
    host = Host(tmp_path)
    package = GIVEN if is_holdfast else release(host)
    version = host.run(_given=package)["version"]
    current = pathlib.Path(host.prefix, "current")
    current.unlink()
    current.symlink_to("newer")
    assert "archive_for" not in host.run("planned", _given={**package, "path": ""})
    assert host.run(_given={**package, "path": ""})["done"] == [f"version {version}"]
    assert os.readlink(current) == version
