# SPDX-License-Identifier: GPL-3.0-or-later
"""With the same transit key, holdfast and OpenBao or Vault must each accept all that the other produces."""

from __future__ import annotations

import base64
import os

import pytest

if not os.environ.get("BAO_BIN"):
    pytest.skip(
        "no BAO_BIN names the program of an OpenBao or a Vault: transit is not compared", allow_module_level=True
    )

from ansible_collections.holdfast.raft.tests.live.engines import both, shared

DATA = base64.b64encode(bytes(range(32))).decode()
SIGNATURES = [
    {},
    {"marshaling_algorithm": "jws", "salt_length": "hash"},  # Ed25519 has no further options.
    {"hash_algorithm": "sha2-512"},
    {"prehashed": True},
    {"signature_algorithm": "pkcs1v15", "hash_algorithm": "sha2-384"},
    {"hash_algorithm": "sha3-256", "salt_length": "20"},
]


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    with both("transit", tmp_path_factory.mktemp("transit")) as found:
        yield found


@pytest.mark.parametrize("order", [1, -1], ids=["from-holdfast", "to-holdfast"])
@pytest.mark.parametrize(
    "kind", ["aes256-gcm96", "aes128-gcm96", "chacha20-poly1305", "ed25519", "ecdsa-p256", "ecdsa-p521", "rsa-2048"]
)
def test_a_key_works_in_the_other_product(servers, kind, order):
    (source, target), name = servers[::order], f"{kind}{order}"
    key = source.write(f"transit/keys/{name}", type=kind, exportable=True, allow_plaintext_backup=True)
    source.write(f"transit/keys/{name}/rotate")
    checks = [("verify", {"input": DATA, **source.write(f"transit/hmac/{name}", input=DATA)}, {"valid": True})]
    if key["supports_encryption"]:
        more = {} if key["supports_signing"] else {"associated_data": DATA}
        checks.append(
            (
                "decrypt",
                {**more, **source.write(f"transit/encrypt/{name}", plaintext=DATA, **more)},
                {"plaintext": DATA},
            )
        )
    for options in SIGNATURES[: 2 if kind == "ed25519" else None] if key["supports_signing"] else ():
        signed = {**options, **source.write(f"transit/sign/{name}", input=DATA, **options)}
        checks += [("verify", {**signed, "input": data}, {"valid": data == DATA}) for data in (DATA, f"B{DATA[1:]}")]
    source.write(f"transit/keys/{name}/rotate")
    source.write(f"transit/keys/{name}/config", min_decryption_version=3, min_encryption_version=3)
    assert source.write(f"transit/keys/{name}/trim", min_available_version=2)
    assert target.write("transit/restore", **source.read(f"transit/backup/{name}")) is not None

    assert not any(target.write(f"transit/{path}/{name}", **body) for path, body, _result in checks)
    shown = [server.write(f"transit/keys/{name}/config", min_decryption_version=2) for server in servers]
    assert [target.write(f"transit/{path}/{name}", **body) for path, body, _result in checks] == [
        check[2] for check in checks
    ]
    ours, theirs = shared(
        *({**one, "keys": sorted(one["keys"]), "backup_info": None, "restore_info": None} for one in shown)
    )
    assert ours == theirs
    for use in ("hmac-key", *(["signing-key", "public-key"] if key["supports_signing"] else ["encryption-key"])):
        ours, theirs = (server.read(f"transit/export/{use}/{name}")["keys"]["2"].strip() for server in servers)
        assert ours == theirs
