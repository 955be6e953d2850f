# SPDX-License-Identifier: GPL-3.0-or-later
"""Seal, rekey and restore in combination, on real servers: holdfast, and the OpenBao or Vault that BAO_BIN names."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import subprocess
import tarfile
import time
import typing as t

import pytest
from ansible.parsing.vault import VaultLib, VaultSecret
from framework.products import IS_VAULT, LIVE, PRODUCTS
from framework.single_server import HOLDFAST, PROGRAMS, SingleServer, transit_seal
from framework.waiting import until

from ansible_collections.holdfast.raft.plugins.module_utils._base import secret_files
from ansible_collections.holdfast.raft.plugins.module_utils._base.products import kind_of
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal import unseal
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.blob import decrypt_blob
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_parser import shares_in
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.rekey import KeyLocation
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.session import read_node
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot import metadata
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.metadata import SnapshotContents
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.snapshot.present import present_state
from ansible_collections.holdfast.raft.plugins.module_utils._http.client import Client, Settings
from ansible_collections.holdfast.raft.plugins.modules import raft_keys_info, raft_rekey, raft_snapshot
from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible.vault_files import VaultCipher
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import FIXTURES, ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.fake_state import NAMES


def live(*values: object) -> list[t.Any]:
    if not LIVE:
        return []
    name = "-".join(["live", *map(str, values)])
    return [pytest.param(LIVE, *values, marks=[pytest.mark.live, pytest.mark.gate], id=name)]


SEALS = [
    *(pytest.param(HOLDFAST, seal, id=f"holdfast-{seal}") for seal in ("shamir", "static")),
    *live("shamir"),
    *live("transit"),
    *([] if IS_VAULT else live("static")),
]


@contextlib.contextmanager
def started(program: str, seal: str, home: pathlib.Path) -> t.Iterator[SingleServer]:
    with contextlib.ExitStack() as stack:
        block: dict[str, t.Any] | None = {"static": {}} if seal == "static" else None
        if seal == "transit":
            block = {"transit": stack.enter_context(transit_seal(LIVE, home / "transit"))}
        # Vault 2.0.1 can deadlock if autopilot updates its state just as a restore stops it. A single server needs no
        # updates.
        raft = {"path": str(home / "data"), "node_id": "n1", "performance_multiplier": "1"}
        raft.update(autopilot_update_interval="1h", autopilot_reconcile_interval="2h")
        settings = {"storage": {"raft": raft}} if program.endswith("vault") else {}
        yield stack.enter_context(SingleServer(program, home, block, settings=settings))


def proofs(server: SingleServer, shares_file: pathlib.Path, check: bool = False, **more: object) -> tuple[str, str]:
    found = run_module(raft_keys_info.main, server.options(shares_file=shares_file, **more), check=check)
    return found["shares"]["status"], found["seal_key"]["status"]


def rekey(server: SingleServer, shares_file: pathlib.Path, **more: object) -> pathlib.Path:
    found = run_module(raft_rekey.main, server.options(shares_file=shares_file, backup_dir=server.home, **more))
    return pathlib.Path(found["former_shares_file"])


@pytest.mark.parametrize(("program", "seal"), SEALS)
def test_a_snapshot_from_before_a_rekey_needs_its_keys(program: str, seal: str, tmp_path: pathlib.Path) -> None:
    with started(program, seal, tmp_path) as server:
        snapshot, retired = tmp_path / "before.snap", server.shares()
        restore = server.options(
            path=snapshot, state="restored", **({"seal_key_file": server.seal_key} if seal == "static" else {})
        )
        run_module(raft_snapshot.main, server.options(path=snapshot))
        assert not run_module(raft_snapshot.main, restore)["retired_keys"], "without a rekey, no keys are needed"
        old = rekey(server, server.keys)
        assert [proofs(server, path)[0] for path in (server.keys, old)] == ["proven", "wrong"]
        for more in ({}, {"force": True}):
            with pytest.raises(ModuleFailed, match="holdfast_restore_shares_file") as refused:
                run_module(raft_snapshot.main, {**restore, **more})
            assert more or str(old) in str(refused.value)
        if seal != "transit":  # A transit seal's recovery keys cannot be verified against a snapshot file.
            with pytest.raises(ModuleFailed, match="nothing was sent"):
                run_module(raft_snapshot.main, {**restore, "force": True, "shares_file": str(server.keys)})
        assert server.makes_a_root_token(server.shares())
        assert run_module(raft_snapshot.main, {**restore, "force": True, "shares_file": str(old)})["retired_keys"]
        assert [proofs(server, path)[0] for path in (server.keys, old)] == ["wrong", "proven"]
        assert [server.makes_a_root_token(shares) for shares in (server.shares(), retired)] == [False, True]


@pytest.mark.parametrize("program", PRODUCTS[:1] if IS_VAULT else PRODUCTS)
def test_the_static_seal_key_is_proven(program: str, tmp_path: pathlib.Path) -> None:
    with started(program, "static", tmp_path) as server:
        other, partial = tmp_path / "other.key", tmp_path / "one.txt"
        other.write_text(os.urandom(32).hex())
        partial.write_text(server.shares()[0])
        assert proofs(server, server.keys, check=True, seal_key_file=server.seal_key) == ("proven", "proven")
        assert proofs(server, server.keys, check=True, seal_key_file=other) == ("unproven", "wrong")
        assert proofs(server, server.keys, seal_key_file=other) == ("proven", "wrong")
        assert proofs(server, partial, seal_key_file=tmp_path / "missing") == ("unproven", "unproven")
        run_module(raft_snapshot.main, server.options(path=tmp_path / "a.snap"))
        with pytest.raises(ModuleFailed, match=r"does not open .*, which was sealed with the key one"):
            run_module(
                raft_snapshot.main, {"path": str(tmp_path / "a.snap"), "state": "checked", "seal_key_file": str(other)}
            )


@pytest.mark.parametrize("program", PRODUCTS[:1] if IS_VAULT else PRODUCTS)
def test_the_root_key_is_replaced_on_request(program: str, tmp_path: pathlib.Path) -> None:
    def root_key() -> bytes | None:
        state = present_state(Client(server.url, Settings(token=server.token, user_urls=(server.url,))))
        return decrypt_blob(bytes.fromhex(server.seal_key.read_text()), state._values[metadata.ROOT_KEY])

    with started(program, "static", tmp_path) as server:
        before = root_key()
        rekey(server, server.keys, rotate_root_key=True)
        assert len({before, root_key()} - {None}) == 2


def test_verifying_keys_does_not_count_as_a_backup(tmp_path: pathlib.Path) -> None:
    """Otherwise every build would silence the alert about an old snapshot."""

    def saved() -> float:
        return float(
            server.request("GET", "sys/metrics?format=prometheus")
            .text.split("\nholdfast_snapshot_saved_timestamp_seconds ")[1]
            .split()[0]
        )

    with SingleServer(HOLDFAST, tmp_path) as server:
        assert proofs(server, server.keys)[0] == "proven"
        proven = time.time()
        assert saved() == 0
        run_module(raft_snapshot.main, server.options(path=tmp_path / "a.snap"))
        until(lambda: saved() > 0)
        assert saved() >= int(proven)


@pytest.mark.parametrize("program", PRODUCTS)
def test_each_product_is_identified_correctly(program: str, tmp_path: pathlib.Path) -> None:
    """The names in the fake snapshots of the unit tests are compared with those of the real server, too."""
    with SingleServer(program, tmp_path) as server:
        kind = kind_of(server.request("GET", "sys/seal-status").json())
        assert kind is not None
        assert subprocess.check_output([program, "version"], text=True).startswith(kind.name)
        run_module(raft_snapshot.main, server.options(path=tmp_path / "a.snap"))
        contents = SnapshotContents("a.snap")
        with tarfile.open(tmp_path / "a.snap") as archive:
            contents.feed(archive.extractfile("state.bin").read())
        assert contents.product == kind
        real, fake = (
            {"/".join(name.split("/")[:2]) + "/" * (name.count("/") > 1) for name in names}
            for names in (map(bytes.decode, contents._names), NAMES[kind.word])
        )
        assert fake <= real
        assert not (real - fake) & {"core/root-key", "core/master", "core/mounts", "core/mounts/", "core/versions/"}
        if kind.name != "OpenBao":
            with pytest.raises(ModuleFailed, match=r"is a snapshot of OpenBao.*Nothing was sent"):
                run_module(
                    raft_snapshot.main,
                    server.options(path=FIXTURES / "openbao-2.6.2.snap", state="restored", force=True, take_over=True),
                )
        if kind.name != "holdfast":
            with SingleServer(HOLDFAST, tmp_path / "holdfast") as ours:
                run_module(raft_snapshot.main, ours.options(path=tmp_path / "ours.snap"))
            forced = {"state": "restored", "force": True, "take_over": True, "shares_file": ours.keys}
            with pytest.raises(ModuleFailed, match=r"is a snapshot of holdfast.*Nothing was sent"):
                run_module(raft_snapshot.main, server.options(path=tmp_path / "ours.snap", **forced))


def test_a_rekey_writes_through_a_link_and_keeps_the_printed_text(tmp_path: pathlib.Path) -> None:
    with SingleServer(HOLDFAST, tmp_path) as server:
        real, link = tmp_path / "safe.txt", tmp_path / "link"
        real.write_text(
            "".join(f"Unseal Key {number}: {share}\n" for number, share in enumerate(server.shares(), 1))
            + "\nAsk Eva.\n"
        )
        real.chmod(0o640)
        link.symlink_to(real)
        rekey(server, link, secret_shares=5, secret_threshold=4)
        *lines, _blank, note = real.read_text().splitlines()
        assert (link.is_symlink(), real.stat().st_mode & 0o777, note) == (True, 0o640, "Ask Eva.")
        assert [line.partition(":")[0] for line in lines] == [f"Unseal Key {number}" for number in range(1, 6)]
        assert server.makes_a_root_token([line.split()[-1] for line in lines[1:]])


@pytest.mark.gate
@pytest.mark.slow
def test_the_playbooks_name_the_keys_and_prove_them(tmp_path: pathlib.Path) -> None:
    with started(HOLDFAST, "static", tmp_path) as server:
        snapshot = tmp_path / "before.snap"
        run_module(raft_snapshot.main, server.options(path=snapshot))
        output = server.play("rekey")
        assert "recovery keys: proven" in output
        assert f"back up {server.seal_key}: seal key" in output
        (old,) = tmp_path.glob("old-keys/before-rekey-*.keys.json")
        assert (old.parent.stat().st_mode & 0o777, list(tmp_path.glob("snapshots/*"))) == (0o700, [])
        (tmp_path / "snapshots").mkdir()
        old = old.rename(tmp_path / "snapshots" / old.name)  # Version 0.2.0 saved it there.
        assert f"They are in {old}" in server.play("restore", fails=True, holdfast_snapshot_file=snapshot)
        output = server.play("restore", holdfast_snapshot_file=snapshot, holdfast_restore_shares_file=old)
        assert "are valid again. To retire them, run the playbook holdfast.raft.rekey" in output
        assert server.makes_a_root_token(server.shares())
        (stale,) = tmp_path.glob("old-keys/before-restore-*.keys.json")
        server.keys.write_bytes(stale.read_bytes())
        output = server.play("restore", fails=True, holdfast_snapshot_file=snapshot)
        assert f"does not accept the recovery keys in {server.keys}" in output


@pytest.mark.gate
@pytest.mark.slow
@pytest.mark.parametrize("program", PRODUCTS)
def test_a_key_file_encrypted_with_ansible_vault_works(
    program: str, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with started(program, "shamir", tmp_path) as server:
        shares, plain = server.shares(), tmp_path / "plain.json"
        plain.write_text(json.dumps(json.loads(server.keys.read_text())))
        (tmp_path / "password").write_text("blue kettle")
        password = f"--vault-password-file={tmp_path / 'password'}"
        subprocess.run(
            [PROGRAMS / "ansible-vault", "encrypt", password, server.keys],
            check=True,
            stdin=subprocess.DEVNULL,
            capture_output=True,
        )
        encrypted = server.keys.read_bytes()
        server.request("PUT", "sys/seal").raise_for_status()
        assert "is encrypted with Ansible Vault" in server.play("unseal", fails=True)
        output = server.play("unseal", password, "-vvv")
        assert not [secret for secret in (*shares, server.token) if secret in output]
        assert not server.request("GET", "sys/seal-status").json()["sealed"]
        server.unseal([])
        server.play("snapshot", password, holdfast_snapshot_file=tmp_path / "a.snap")
        with pytest.raises(ModuleFailed, match=r"cannot be encrypted.*nothing was changed"):
            rekey(server, server.keys)
        assert (server.keys.read_bytes(), server.makes_a_root_token(shares)) == (encrypted, True)
        with monkeypatch.context() as patch:
            patch.setenv("HOLDFAST_FORK", "0")
            output = server.play("rekey", password, "-vvv")
        vault = VaultLib([("default", VaultSecret(b"blue kettle"))])
        new_shares = shares_in(vault.decrypt(server.keys.read_bytes()))
        assert [server.makes_a_root_token(keys) for keys in (shares, new_shares)] == [False, True]
        assert not [secret for secret in (*shares, *new_shares, server.token, "blue kettle") if secret in output]
        server.play("restore", password, holdfast_snapshot_file=tmp_path / "a.snap", holdfast_restore_shares_file=plain)
        files = [server.keys, *sorted(tmp_path.glob("old-keys/*"))]
        assert [shares_in(vault.decrypt(file.read_bytes())) for file in files] == [shares, shares, new_shares]


@pytest.mark.parametrize(("seal", "stays_sealed"), [("shamir", False), ("static", True)])
def test_a_seal_migration_may_end_just_before_the_keys_are_submitted(
    seal: str, stays_sealed: bool, tmp_path: pathlib.Path
) -> None:
    with started(HOLDFAST, seal, tmp_path) as server:
        server.request("PUT", "sys/seal")
        client = Client(server.url, Settings(token=server.token, user_urls=(server.url,)))
        outdated = dataclasses.replace(read_node(client), migrates=True)
        unseal.submit(client, outdated, server.shares(), guard=None)
        assert read_node(client).sealed is stays_sealed


def test_an_interrupted_rekey_resumes_from_encrypted_files(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    vault = VaultLib([("default", VaultSecret(b"blue kettle"))])
    monkeypatch.setattr(secret_files, "cipher", VaultCipher(vault))
    store = KeyLocation.store

    def store_and_stop(location: KeyLocation, content: bytes) -> None:
        store(location, content)
        raise KeyboardInterrupt

    with SingleServer(HOLDFAST, tmp_path) as server:
        server.keys.write_bytes(vault.encrypt(server.keys.read_bytes()))
        with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
            patch.setattr(KeyLocation, "store", store_and_stop)
            rekey(server, server.keys)
        (backup,) = tmp_path.glob("before-rekey-*")
        assert all(map(vault.is_encrypted, (backup.read_bytes(), server.keys.read_bytes())))
        # After a checkout, an older backup can have the newer modification time.
        (tmp_path / "before-rekey-20200101T000000Z-00000000.keys.json").write_text("ab" * 33)
        rekey(server, server.keys)
        assert server.makes_a_root_token(shares_in(vault.decrypt(server.keys.read_bytes())))
