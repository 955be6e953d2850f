# SPDX-License-Identifier: Apache-2.0
"""Tests of key rotation and rekeying through the CLI and hvac."""

from __future__ import annotations

import base64
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import hvac
import pysequoia
import pytest
from hvac.exceptions import InvalidRequest, UnexpectedError

pytestmark = pytest.mark.slow

OPEN = """storage "inmem" {}
api_addr = "http://127.0.0.1:1"
listener "tcp" {
  address = "127.0.0.1:0"
  tls_disable = true
  disable_unauthed_rekey_endpoints = false
}
"""


@pytest.fixture
def root(cli: Any) -> Any:
    """Return a CLI with the root token of an unsealed server. Its two unseal keys are in `keys`."""
    made = json.loads(cli("operator", "init", "-key-shares=2", "-key-threshold=2", "-format=json").stdout)
    cli.keys = made["unseal_keys_b64"]
    for key in cli.keys:
        cli("operator", "unseal", "-", stdin=key)
    cli.environ["BAO_TOKEN"] = made["root_token"]
    return cli


def test_data_key_rotation(root: Any) -> None:
    before = json.loads(root("operator", "key-status", "-format=json").stdout)
    text = root("operator", "rotate").stdout
    assert text.startswith("Success! Rotated key\n\nKey Term            2\nInstall Time ")
    assert json.loads(root("operator", "rotate", "-format=json").stdout)["term"] == before["term"] + 2
    assert root("write", "sys/rotate/config", "interval=48h").returncode == 0
    assert root("read", "-field=interval", "sys/rotate/config").stdout == "48h0m0s"


def test_rekey(root: Any) -> None:
    command = ("operator", "rotate-keys")
    assert "begin with -init" in root(*command, "-nonce=x", root.keys[0]).stderr
    begun = json.loads(root(*command, "-init", "-n", "3", "-t=2", "-verify", "-format=json").stdout)
    first = root(*command, f"-nonce={begun['nonce']}", "-", stdin=root.keys[0])
    assert "Progress                 1/2" in first.stdout
    assert "-nonce is missing" in root(*command, root.keys[1]).stderr
    made = root(*command, f"-nonce={begun['nonce']}", root.keys[1]).stdout
    shares = [line.partition(": ")[2] for line in made.splitlines() if line.startswith("Key ")]
    assert len(shares) == 3
    nonce = next(line.partition(": ")[2] for line in made.splitlines() if line.startswith("Verification nonce"))
    assert "Verification Progress    0/2" in root(*command, "-status", "-verify").stdout
    root(*command, "-verify", f"-nonce={nonce}", shares[0])
    assert "valid now" in root(*command, "-verify", f"-nonce={nonce}", shares[2]).stdout
    assert root("operator", "seal").returncode == 0
    for share in shares[1:]:
        last = root("operator", "unseal", "-", stdin=share)
    assert "Sealed          false" in last.stdout


def test_rekey_with_pgp_keys(root: Any, tmp_path: Path) -> None:
    ann = pysequoia.Tsk.generate("ann <ann@example.com>")
    (tmp_path / "ann.pgp").write_bytes(bytes(ann.extract_certificate()))
    command, wanted = ("operator", "rotate-keys"), ("-key-shares=1", "-key-threshold=1")
    assert "also give -pgp-keys" in root(*command, "-init", *wanted, "-backup").stderr
    begun = root(*command, "-init", *wanted, "-backup", f"-pgp-keys={tmp_path}/ann.pgp", "-format=json").stdout
    for key in root.keys:
        made = root(*command, f"-nonce={json.loads(begun)['nonce']}", key).stdout
    owner, _, value = made.splitlines()[0].removeprefix("Key 1 fingerprint: ").partition("; value: ")
    assert owner == str(ann.extract_certificate().fingerprint).lower()
    message = pysequoia.decrypt(base64.b64decode(value), decryptor=ann.decryptor())
    assert len(bytes(message.bytes or b"")) == 64
    assert json.loads(root(*command, "-backup-retrieve").stdout)["keys_base64"] == {owner: [value]}
    assert root(*command, "-backup-delete").returncode == 0
    assert "no backed-up keys found" in root(*command, "-backup-retrieve").stderr


def test_unauthenticated_rekey_is_disabled(root: Any) -> None:
    refused = root("operator", "rekey", "-init", BAO_TOKEN="")
    assert "unsupported operation" in refused.stderr


def test_hvac(start_server: Callable[..., Any]) -> None:
    client = hvac.Client(url=start_server(OPEN).address)
    made = client.sys.initialize(secret_shares=3, secret_threshold=2)
    client.sys.submit_unseal_keys(made["keys"][:2])
    assert not client.sys.read_rekey_progress()["started"]
    begun = client.sys.start_rekey(secret_shares=5, secret_threshold=3, require_verification=True)
    found = client.sys.rekey_multi(made["keys"][:2], nonce=begun["nonce"])
    assert (found["complete"], len(found["keys"]), found["verification_required"]) == (True, 5, True)
    client.sys.cancel_rekey_verify()
    with pytest.raises(InvalidRequest, match="incorrect nonce"):
        client.sys.rekey_verify(found["keys"][0], found["verification_nonce"])
    nonce = client.adapter.get("/v1/sys/rekey/verify")["nonce"]
    assert client.sys.rekey_verify_multi(found["keys"][:3], nonce)["complete"]
    client.sys.start_rekey(secret_shares=1, secret_threshold=1)
    client.sys.cancel_rekey()
    with pytest.raises(InvalidRequest, match="recovery keys not supported"):
        client.sys.start_rekey(secret_shares=1, secret_threshold=1, recovery_key=True)

    client.token = made["root_token"]
    before = client.sys.get_encryption_key_status()["data"]["term"]
    assert client.sys.rotate_encryption_key().status_code == 204
    assert client.sys.get_encryption_key_status()["data"]["term"] == before + 1
    with pytest.raises((InvalidRequest, UnexpectedError), match="no backed-up keys"):
        client.sys.read_backup_keys()
    client.sys.seal()
    client.sys.submit_unseal_keys(found["keys"][2:])
    assert not client.sys.is_sealed()
