# SPDX-License-Identifier: GPL-3.0-or-later
"""Secret files that are encrypted with Ansible Vault stay so, with the same password and vault ID."""

from __future__ import annotations

import json
import pathlib
import ssl
import textwrap
import typing as t

import pytest
from ansible.parsing.vault import VaultLib, VaultSecret

from ansible_collections.holdfast.raft.plugins.module_utils._base import secret_files
from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import KeyStoreError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.seal.rekey import KeyLocation
from ansible_collections.holdfast.raft.plugins.module_utils._http import tls
from ansible_collections.holdfast.raft.plugins.modules import holdfast_pki
from ansible_collections.holdfast.raft.plugins.plugin_utils._ansible.vault_files import VaultCipher
from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed, run_module
from ansible_collections.holdfast.raft.tests.unit.plugins.lookup.test_cluster_hosts import play

PASSWORDS = {name: VaultSecret(f"{name} kettle".encode()) for name in ("dev", "prod", "lost")}


@pytest.fixture(autouse=True)
def passwords(monkeypatch: pytest.MonkeyPatch) -> None:
    vault = VaultLib([(name, PASSWORDS[name]) for name in ("dev", "prod")])
    monkeypatch.setattr(secret_files, "cipher", VaultCipher(vault))


def encrypt(path: pathlib.Path, password: str = "prod", label: str | None = "prod") -> str:
    plaintext = path.read_bytes() if path.exists() else path.name.encode()
    path.write_bytes(VaultLib().encrypt(plaintext, PASSWORDS[password], label))
    path.chmod(0o664)  # As git checks it out.
    return str(path)


def decrypt(path: pathlib.Path, password: str = "prod") -> bytes:
    return VaultLib([(password, PASSWORDS[password])]).decrypt(path.read_bytes())


def pki(directory: pathlib.Path, *hosts: str, **options: t.Any) -> bool:
    servers = [{"host": host, "names": [f"DNS:{host}"]} for host in hosts]
    return run_module(holdfast_pki.main, {"path": str(directory), "servers": servers, **options})["changed"]


@pytest.mark.parametrize("label", ["prod", "dev", "unknown", None])
def test_a_replacement_keeps_password_and_label(tmp_path: pathlib.Path, label: str | None) -> None:
    file = tmp_path / "keys"
    location = KeyLocation(encrypt(file, label=label), [])
    header = file.read_text().splitlines()[0]
    location.back_up(str(tmp_path / "backup"), b"old")
    location.store(b"new")
    assert {path.name: decrypt(path) for path in tmp_path.iterdir()} == {"backup": b"old", "keys": b"new"}
    assert {path.read_text().splitlines()[0] for path in tmp_path.iterdir()} == {header}


def test_a_rekey_needs_a_replacement_that_decrypts(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(VaultCipher, "encrypt", lambda _self, _plaintext, model: model)
    with pytest.raises(KeyStoreError, match=r"did not decrypt.*nothing was changed"):
        KeyLocation(encrypt(tmp_path / "keys"), []).check_writable()


def test_a_merge_conflict_is_not_blamed_on_the_password(tmp_path: pathlib.Path) -> None:
    (tmp_path / "keys").write_text("$ANSIBLE_VAULT;1.1;AES256\n<<<<<<< HEAD\n3132\n")
    with pytest.raises(KeyStoreError, match="it is damaged"):
        secret_files.read(str(tmp_path / "keys"))


@pytest.mark.parametrize(("before", "after"), [("prod", "prod"), ("lost", "dev"), (None, "dev")])
def test_a_copy_prefers_the_password_of_its_destination(tmp_path: pathlib.Path, before: str | None, after: str) -> None:
    source, copy = encrypt(tmp_path / "source", "dev", "dev"), tmp_path / "copy"
    if before:
        encrypt(copy, before)
    assert not secret_files.same_content(source, str(copy))
    secret_files.copy(source, str(copy))
    assert decrypt(copy, after) == b"source"
    assert secret_files.same_content(source, str(copy))


def test_keys_beside_an_encrypted_ca_key_are_encrypted(tmp_path: pathlib.Path) -> None:
    pki(tmp_path)
    encrypt(tmp_path / "ca.key")
    old_key = decrypt(tmp_path / "ca.key")
    assert not pki(tmp_path)
    for stage in ("begin", "switch"):
        assert pki(tmp_path, "n1", clients=["ann"], ca_rotation=stage)
        assert all(b"PRIVATE KEY" in decrypt(path) for path in tmp_path.glob("*.key"))
    assert decrypt(tmp_path / "ca.key") != old_key
    tls.identify(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), f"{tmp_path}/client-ann.pem", f"{tmp_path}/client-ann.key")


def test_a_missing_password_stops_a_ca_rotation_before_any_change(tmp_path: pathlib.Path) -> None:
    pki(tmp_path, "n1")
    encrypt(tmp_path / "n1.key", "lost", "lost")
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    with pytest.raises(ModuleFailed, match=r"n1.key .* no password of this run opens it \(its vault ID is lost\)"):
        pki(tmp_path, "n1", ca_rotation="begin")
    assert {path: path.read_bytes() for path in tmp_path.iterdir()} == before


@pytest.mark.slow
def test_the_tasks_of_a_play_use_its_passwords(tmp_path: pathlib.Path) -> None:
    pki(tmp_path)
    encrypt(tmp_path / "ca.key")
    seal_key = encrypt(tmp_path / "seal.key")
    tasks = [
        {"holdfast.raft.holdfast_pki": {"path": str(tmp_path), "clients": ["ann"]}, "delegate_to": "localhost"},
        {"holdfast.raft.on_controller": {"seal_key": {"dest": seal_key}}},
        {"holdfast.raft.on_controller": {"copy_key": {"src": seal_key, "dest": f"{tmp_path}/previous.key"}}},
        {"holdfast.raft.on_controller": {"seal_key": {"dest": seal_key, "force": True}}},
    ]
    (tmp_path / "play.yml").write_text(json.dumps([{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]))
    (tmp_path / "password").write_bytes(PASSWORDS["prod"].bytes)
    status, output = play(str(tmp_path / "play"), "--vault-id=prod@password", "-vvv", home=tmp_path)
    assert status == 0, output
    keys = {path.stem: decrypt(path).decode() for path in tmp_path.glob("*.key")}
    assert set(keys) == {"ca", "client-ann", "seal", "previous"}
    assert (keys["previous"], len(keys["seal"])) == ("seal.key", 64)
    assert not [secret for secret in ("kettle", "PRIVATE KEY", keys["seal"]) if secret in output]


def as_variable(ciphertext: str, name: str = "keys: ") -> str:
    return f"{name}!vault |\n{textwrap.indent(ciphertext, ' ' * 10)}"


SAVED_FORMS: dict[str, t.Callable[[str], bytes]] = {
    "a byte order mark": lambda text: text.encode("utf-8-sig"),
    "PowerShell": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "an empty first line": lambda text: f"\n{text}".encode(),
    "encrypt_string": lambda text: as_variable(text, "").encode(),
    "encrypt_string with a name": lambda text: f"---\n# Ours\n{as_variable(text)}Encryption successful\n".encode(),
}
UNUSABLE_FORMS = {
    "<<<<<<< HEAD\n{text}=======\n{text}>>>>>>> main\n": "conflict markers",
    "{text}<<<<<<< HEAD\n30\n=======\n31\n>>>>>>> main\n": "conflict markers",
    "keys:\n{item}{item}": "several values",
}


@pytest.mark.parametrize("form", SAVED_FORMS)
def test_a_file_in_another_saved_form_is_read_and_stays_encrypted(tmp_path: pathlib.Path, form: str) -> None:
    file = tmp_path / "keys"
    path = encrypt(file)
    file.write_bytes(SAVED_FORMS[form](file.read_text()))
    assert secret_files.read(path) == b"keys"
    assert not secret_files.has_vault_header(path)
    secret_files.write(path, b"new")
    assert decrypt(file) == b"new"


@pytest.mark.parametrize("form", UNUSABLE_FORMS)
def test_an_unusable_encrypted_file_is_named_and_not_replaced(tmp_path: pathlib.Path, form: str) -> None:
    file = tmp_path / "keys"
    path = encrypt(file)
    file.write_text(form.format(text=file.read_text(), item=as_variable(file.read_text(), "- ")))
    with pytest.raises(KeyStoreError, match=UNUSABLE_FORMS[form]):
        secret_files.read(path)
    assert UNUSABLE_FORMS[form] in secret_files.encryption_error(path)


def test_plain_notes_that_mention_ansible_vault_stay_plain(tmp_path: pathlib.Path) -> None:
    notes = b"# $ANSIBLE_VAULT;1.1;AES256\nUnseal Key 1: abc\n"
    (tmp_path / "keys").write_bytes(notes)
    assert secret_files.read(str(tmp_path / "keys")) == notes
