# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of the key stores.

A store is verified before initialisation, never overwrites keys and is private to its owner.
"""

from __future__ import annotations

import json
import os
import pathlib
import stat

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base import ephemeral
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import KeyStoreError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal import key_store
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_parser import shares_in
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.key_store import CommandKeyStore, FileKeyStore
from ansible_collections.holdfast.raft.tests.unit.plugins.guards import expecting

ANSWER = json.dumps({"keys": ["aa", "bb"], "keys_base64": ["qg==", "uw=="], "root_token": "s.root"}).encode()


@pytest.fixture(autouse=True)
def outside(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ephemeral, "in_execution_environment", lambda: False)


def test_the_file_store_writes_a_private_file(tmp_path: pathlib.Path) -> None:
    path = tmp_path / "secrets" / "init.json"
    custody = FileKeyStore(str(path))
    assert custody.read() is None
    custody.prepare()
    assert custody.interrupted()
    custody.keep(ANSWER)
    assert path.read_bytes() == ANSWER
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert stat.S_IMODE(path.parent.stat().st_mode) == 0o700
    assert not custody.interrupted()
    assert sorted(os.listdir(path.parent)) == ["init.json", "init.json.lock"]
    assert stat.S_IMODE((path.parent / "init.json.lock").stat().st_mode) == 0o600


def test_keys_are_recovered_after_a_kill_following_the_write(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "init.json"
    custody = FileKeyStore(str(path))
    custody.prepare()
    os.pwrite(custody._fd, ANSWER, 0)  # Simulate a kill before the file is synced, truncated and renamed.
    custody.release()
    again = FileKeyStore(str(path))
    assert shares_in(again.read()) == ["qg==", "uw=="]
    assert not path.exists()  # Nothing changes without the lock.
    again.lock()
    assert shares_in(again.read()) == ["qg==", "uw=="]
    assert path.exists()
    assert stat.S_IMODE(path.stat().st_mode) == 0o600


def test_prepared_again_after_an_interruption(tmp_path: pathlib.Path) -> None:
    path = str(tmp_path / "init.json")
    killed = FileKeyStore(path)
    killed.prepare()
    killed.release()
    custody = FileKeyStore(path)
    assert custody.interrupted()
    custody.prepare()
    custody.keep(ANSWER)
    assert custody.read() == ANSWER


def test_an_abandoned_init_leaves_only_the_lock_file(tmp_path: pathlib.Path) -> None:
    custody = FileKeyStore(str(tmp_path / "init.json"))
    custody.prepare()
    custody.abandon()
    assert os.listdir(tmp_path) == ["init.json.lock"]


def test_a_concurrent_run_is_refused(tmp_path: pathlib.Path) -> None:
    path = str(tmp_path / "init.json")
    first, second = FileKeyStore(path), FileKeyStore(path)
    first.prepare()
    for attempt in (second.lock, second.prepare, lambda: second.lock(change=False)):
        with pytest.raises(KeyStoreError, match="another run is initialising this cluster"):
            attempt()
    first.keep(ANSWER)
    first.release()
    second.lock()
    assert second.read() == ANSWER


def test_pending_keys_are_never_overwritten(tmp_path: pathlib.Path) -> None:
    (tmp_path / "init.json.pending").write_bytes(ANSWER)
    with pytest.raises(KeyStoreError, match="never overwritten"):
        FileKeyStore(str(tmp_path / "init.json")).prepare()
    assert (tmp_path / "init.json.pending").read_bytes() == ANSWER


def named_in(error: pytest.ExceptionInfo[KeyStoreError]) -> pathlib.Path:
    """Return the file that the error message names as the keys' location."""
    return pathlib.Path(str(error.value).split("root token are in ")[1].split(" ")[0].rstrip(","))


@pytest.mark.parametrize("replaced", [False, True])
def test_keys_are_saved_if_the_pending_file_was_removed(tmp_path: pathlib.Path, replaced: bool) -> None:
    custody = FileKeyStore(str(tmp_path / "init.json"))
    custody.prepare()
    (tmp_path / "init.json.pending").unlink()
    if replaced:
        (tmp_path / "init.json.pending").write_text("another's")
    with pytest.raises(KeyStoreError, match="was removed by another program") as caught:
        custody.keep(ANSWER)
    assert named_in(caught).read_bytes() == ANSWER
    assert stat.S_IMODE(named_in(caught).stat().st_mode) == 0o600
    custody.abandon()
    assert (tmp_path / "init.json.pending").exists() is replaced


def test_a_failed_rename_reports_where_the_keys_are(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuses(source: str, target: str) -> None:
        raise OSError(5, "Input/output error")

    path = tmp_path / "init.json"
    custody = FileKeyStore(str(path))
    custody.prepare()
    monkeypatch.setattr(os, "replace", refuses)
    with pytest.raises(KeyStoreError, match="Input/output error") as caught:
        custody.keep(ANSWER)
    assert named_in(caught).read_bytes() == ANSWER
    monkeypatch.undo()
    custody.release()
    again = FileKeyStore(str(path))
    again.lock()
    assert again.read() == ANSWER
    assert path.exists()


def test_a_file_that_appeared_meanwhile_is_kept(tmp_path: pathlib.Path) -> None:
    path = tmp_path / "init.json"
    custody = FileKeyStore(str(path))
    custody.prepare()
    path.write_text("another's")
    with pytest.raises(KeyStoreError, match="the key file exists already") as caught:
        custody.keep(ANSWER)
    assert named_in(caught).read_bytes() == ANSWER
    assert path.read_text() == "another's"


def test_an_unwritable_path_is_refused(tmp_path: pathlib.Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(KeyStoreError, match="nothing was initialised"):
        FileKeyStore(str(tmp_path / "file" / "init.json")).prepare()


def test_a_full_disk_is_seen_before_the_init(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(fd: int, data: bytes, offset: int) -> int:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(os, "pwrite", full)
    with pytest.raises(KeyStoreError, match="No space left"):
        FileKeyStore(str(tmp_path / "init.json")).prepare()


def test_refused_inside_an_execution_environment(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.undo()
    monkeypatch.setenv("AWX_PRIVATE_DATA_DIR", "/runner")
    assert ephemeral.in_execution_environment()
    with pytest.raises(KeyStoreError, match="execution environment"):
        FileKeyStore(str(tmp_path / "init.json")).prepare()
    FileKeyStore(str(tmp_path / "init.json"), allow_ephemeral=True).prepare()


@pytest.fixture
def vault(tmp_path: pathlib.Path) -> list[str]:
    """Provide a key store command that saves its input in a file."""
    script = tmp_path / "keeper"
    script.write_text(
        f'#!/bin/sh\ncase "$1" in store) cat > {tmp_path}/kept;; read) cat {tmp_path}/kept 2>/dev/null; true;; esac\n'
    )
    script.chmod(0o700)
    return [str(script)]


def test_the_command_store_saves_and_reads_keys(vault: list[str]) -> None:
    custody = CommandKeyStore(vault)
    assert custody.read() is None
    custody.prepare()
    assert custody.interrupted()
    custody.keep(ANSWER)
    assert custody.read() == ANSWER
    assert not custody.interrupted()


def test_a_failed_command_is_retried(vault: list[str], tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(key_store, "STORE_PAUSES", (0, 0))
    custody = CommandKeyStore(vault)
    custody.prepare()
    script = pathlib.Path(vault[0])
    script.write_text(
        script.read_text().replace(
            "store) ", f"store) test -e {tmp_path}/once || {{ touch {tmp_path}/once; exit 1; }}; "
        )
    )
    custody.keep(ANSWER)
    assert custody.read() == ANSWER


def test_a_command_that_fails_after_the_init_loses_nothing(
    vault: list[str], tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(key_store, "STORE_PAUSES", (0, 0))
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    (tmp_path / "home").mkdir()
    custody = CommandKeyStore(vault)
    custody.prepare()
    pathlib.Path(vault[0]).write_text("#!/bin/sh\nexit 3\n")
    with pytest.raises(KeyStoreError, match="failed with status 3") as caught:
        custody.keep(ANSWER)
    assert named_in(caught).parent == tmp_path / "home"
    assert named_in(caught).read_bytes() == ANSWER
    assert stat.S_IMODE(named_in(caught).stat().st_mode) == 0o600


def test_keys_stored_in_the_meantime_are_not_overwritten(vault: list[str]) -> None:
    first, second = CommandKeyStore(vault), CommandKeyStore(vault)
    assert second.read() is None
    first.prepare()
    first.keep(ANSWER)
    first.release()
    with pytest.raises(KeyStoreError, match="another run is initialising this cluster"):
        second.prepare()
    assert second.read() == ANSWER


def test_one_run_at_a_time_with_a_command(vault: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(key_store, "COMMAND_LOCK_TIMEOUT_S", 0)
    first, second = CommandKeyStore(vault), CommandKeyStore(vault)
    first.prepare()
    with pytest.raises(KeyStoreError, match="run again when it has ended"):
        second.prepare()


@pytest.mark.parametrize("argv", [["/bin/false"], ["/bin/true"], ["/no/such/program"]])
def test_a_command_that_does_not_store_data_is_refused(argv: list[str]) -> None:
    store = CommandKeyStore(argv)
    with pytest.raises(KeyStoreError):
        store.prepare()
    store.release()  # Other test runs on this machine lock the same program.


@pytest.mark.parametrize(("step", "error"), [("prepare", "did not read back"), ("keep", "only part of the response")])
def test_a_short_write_is_noticed(tmp_path, monkeypatch, step, error):
    store = FileKeyStore(str(tmp_path / "init.json"))
    write = os.pwrite

    def write_a_part(descriptor, data, offset):
        is_cut = step == "prepare" or data == ANSWER
        return write(descriptor, data[:9] if is_cut else data, offset)

    monkeypatch.setattr(os, "pwrite", write_a_part)
    with expecting(error):
        store.prepare()
        store.keep(ANSWER)
    store.abandon()
    store.release()
    assert store.read() is None
