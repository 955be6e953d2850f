# SPDX-License-Identifier: Apache-2.0
"""Each limit of the transit engine, on both sides of its boundary and where no other limit applies."""

from __future__ import annotations

import base64
import hashlib
import json
from typing import Any

import pytest

from holdfast.storage.types import EntryTooLarge
from tests.mounts import Mounted

pytestmark = pytest.mark.usefixtures("frozen_clocks")

DATA = "c2VjcmV0"
AES, ECDSA, RSA = "aes256-gcm96", "ecdsa-p256", "rsa-2048"
MIB = 1 << 20


def zeros(count: int) -> str:
    return base64.b64encode(bytes(count)).decode()


@pytest.fixture
async def transit(leader: Any) -> Mounted:
    return await Mounted.new(leader, "transit")


async def create_four_versions(transit: Mounted, key_type: str = AES, **settings: Any) -> None:
    await transit.write("keys/app", type=key_type)
    for _ in range(3):
        await transit.write("keys/app/rotate")
    await transit.write("keys/app/config", **settings)


@pytest.mark.parametrize("minimum", ["min_encryption_version", "min_decryption_version"])
@pytest.mark.parametrize(
    ("operation", "result"),
    [
        ("encrypt", "ciphertext"),
        ("rewrap", "ciphertext"),
        ("datakey/wrapped", "ciphertext"),
        ("hmac", "hmac"),
        ("sign", "signature"),
    ],
)
async def test_versions_that_may_write(transit: Mounted, minimum: str, operation: str, result: str) -> None:
    await create_four_versions(transit, ECDSA if operation == "sign" else AES, **{minimum: 3})
    body = {"plaintext": DATA, "input": DATA}
    if operation == "rewrap":
        body = {"ciphertext": (await transit.write("encrypt/app", plaintext=DATA))["ciphertext"]}
    for requested, used in ((0, 4), (3, 3), (4, 4)):
        response = await transit.write(f"{operation}/app", **body, key_version=requested)
        assert response[result].startswith(f"vault:v{used}:")
    for requested in (2, 5):
        assert "from 3 to 4" in await transit.refusal(f"{operation}/app", **body, key_version=requested)


async def test_each_entry_of_a_batch_keeps_to_the_minimum_version(transit: Mounted) -> None:
    await create_four_versions(transit, min_encryption_version=3)
    batch = [{"plaintext": DATA, "key_version": version} for version in (2, 3)]
    response = await transit.write("encrypt/app", batch_input=batch, partial_failure_response_code=200)
    assert [result.get("key_version") for result in response["batch_results"]] == [None, 3]


@pytest.mark.parametrize(
    ("key_type", "writer", "field", "reader"),
    [
        (AES, "encrypt", "ciphertext", "decrypt"),
        (AES, "encrypt", "ciphertext", "rewrap"),
        (AES, "hmac", "hmac", "verify"),
        (ECDSA, "sign", "signature", "verify"),
    ],
)
async def test_versions_that_may_read(transit: Mounted, key_type: str, writer: str, field: str, reader: str) -> None:
    await create_four_versions(transit, key_type)
    value = (await transit.write(f"{writer}/app", plaintext=DATA, input=DATA, key_version=2))[field]
    path, body = f"{reader}/app", {"input": DATA, field: value}
    await transit.write("keys/app/config", min_decryption_version=2, min_encryption_version=4)
    assert (await transit.write(path, **body)).get("valid", True)
    if reader == "verify":
        assert await transit.write(path, **body | {"input": zeros(6)}) == {"valid": False}
    await transit.write("keys/app/config", min_decryption_version=3)
    assert "too old" in await transit.refusal(path, **body)
    assert "too new" in await transit.refusal(path, **body | {field: value.replace(":v2:", ":v5:")})


@pytest.mark.parametrize(
    ("settings", "path", "field", "accepted", "refused"),
    [
        ({}, "config", "min_decryption_version", 4, 5),
        ({}, "config", "min_encryption_version", 4, 5),
        ({"min_decryption_version": 3}, "config", "min_encryption_version", 3, 2),
        ({"min_decryption_version": 3}, "config", "min_encryption_version", 0, 1),
        ({"min_encryption_version": 2}, "config", "min_decryption_version", 2, 3),
        ({}, "config", "auto_rotate_period", 3600, 3599),
        ({}, "config", "auto_rotate_period", 0, 1),
        ({"min_decryption_version": 2, "min_encryption_version": 4}, "trim", "min_available_version", 2, 3),
        ({"min_decryption_version": 3, "min_encryption_version": 4}, "trim", "min_available_version", 2, 1),
    ],
)
async def test_setting(transit: Mounted, settings: dict, path: str, field: str, accepted: int, refused: int) -> None:
    await create_four_versions(transit, **settings)
    await transit.write(f"keys/app/{path}", **{field: accepted})
    assert field in await transit.refusal(f"keys/app/{path}", **{field: refused})
    assert (await transit.read("keys/app"))[field] == accepted


async def test_trimming_needs_both_minimums_and_is_final(transit: Mounted) -> None:
    await create_four_versions(transit, min_decryption_version=3)
    assert "min_encryption_version" in await transit.refusal("keys/app/trim", min_available_version=2)
    await transit.write("keys/app/config", min_encryption_version=3)
    await transit.write("keys/app/trim", min_available_version=2)
    await transit.write("keys/app/config", min_decryption_version=2)
    assert "from 2 to 4" in await transit.refusal("keys/app/config", min_decryption_version=1)


@pytest.mark.parametrize(
    ("key_type", "method", "path", "needed"),
    [
        (AES, "GET", "export/encryption-key", "exportable"),
        (AES, "GET", "export/hmac-key", "exportable"),
        (ECDSA, "GET", "export/signing-key", "exportable"),
        (AES, "GET", "backup", "exportable"),
        (AES, "GET", "backup", "allow_plaintext_backup"),
        (AES, "DELETE", "keys", "deletion_allowed"),
    ],
)
async def test_permission(transit: Mounted, key_type: str, method: str, path: str, needed: str) -> None:
    other_flags = {"exportable", "allow_plaintext_backup", "deletion_allowed"} - {needed}
    await create_four_versions(transit, key_type, **dict.fromkeys(other_flags, True))
    assert await transit.status(method, f"{path}/app") == (500 if path == "backup" else 400)
    await transit.write("keys/app/config", **{needed: True})
    assert await transit.status(method, f"{path}/app") in (200, 204)


async def test_only_the_permission_to_delete_can_be_withdrawn(transit: Mounted) -> None:
    flags = ("exportable", "allow_plaintext_backup", "deletion_allowed")
    await create_four_versions(transit, **dict.fromkeys(flags, True))
    settings = await transit.write("keys/app/config", **dict.fromkeys(flags, False))
    assert [settings[flag] for flag in flags] == [True, True, False]


async def test_retired_versions_are_not_exported(transit: Mounted) -> None:
    await create_four_versions(transit, ECDSA, min_decryption_version=3)
    assert list((await transit.read("export/public-key/app"))["keys"]) == ["3", "4"]
    for version, status in ((2, 400), (3, 200), (4, 200), (5, 400)):
        assert await transit.status("GET", f"export/public-key/app/{version}") == status


async def test_a_restore_keeps_the_limits_and_needs_force_to_replace_a_key(transit: Mounted) -> None:
    limits = {"min_decryption_version": 2, "min_encryption_version": 3}
    await create_four_versions(transit, exportable=True, allow_plaintext_backup=True, **limits)
    original, backup = await transit.read("keys/app"), await transit.read("backup/app")
    rotated = await transit.write("keys/app/rotate")
    assert await transit.status("POST", "restore", **backup) == 500
    assert await transit.read("keys/app") == rotated
    await transit.write("restore", **backup, force=True)
    assert await transit.read("keys/app") == original


@pytest.mark.parametrize(
    ("key_type", "encrypting", "signing"), [(AES, 200, 400), (ECDSA, 400, 200), ("ed25519", 400, 200)]
)
async def test_uses_of_a_key_type(transit: Mounted, key_type: str, encrypting: int, signing: int) -> None:
    await transit.write("keys/app", type=key_type, exportable=True)
    assert await transit.status("POST", "encrypt/app", plaintext=DATA) == encrypting
    assert await transit.status("GET", "export/encryption-key/app") == encrypting
    assert await transit.status("POST", "sign/app", input=DATA) == signing
    assert await transit.status("GET", "export/signing-key/app") == signing
    assert await transit.status("GET", "export/public-key/app") == signing


FIELD_LIMITS = {
    AES: [
        ("encrypt/app", "plaintext", zeros(MIB), zeros(MIB + 1)),
        ("hmac/app", "batch_input", [{}] * 1000, [{}] * 1001),
        ("hmac/app", "batch_input", [{}], []),
        ("datakey/wrapped/app", "bits", 128, 64),
        ("datakey/wrapped/app", "bits", 512, 1024),
        ("random", "bytes", 1, 0),
        ("random", "bytes", 131_072, 131_073),
        ("hash", "format", "base64", "raw"),
        ("keys/new", "key_size", 0, 32),
    ],
    RSA: [
        ("encrypt/app", "plaintext", zeros(190), zeros(191)),
        ("encrypt/app", "associated_data", "", DATA),
        ("encrypt/app", "padding_scheme", "oaep", "none"),
        ("sign/app", "salt_length", "222", "223"),
        ("sign/app", "signature_algorithm", "pkcs1v15", "none"),
        ("sign/app", "marshaling_algorithm", "jws", "none"),
        ("sign/app", "prehashed", False, True),
    ],
}


@pytest.mark.parametrize("key_type", FIELD_LIMITS)
async def test_request_fields(transit: Mounted, key_type: str) -> None:
    await transit.write("keys/app", type=key_type)
    body = {"plaintext": DATA, "input": DATA}
    for path, field, accepted, refused in FIELD_LIMITS[key_type]:
        await transit.write(path, **body | {field: accepted})
        assert field in await transit.refusal(path, **body | {field: refused})


async def test_status_of_a_partial_failure(transit: Mounted) -> None:
    batch = [{"plaintext": DATA}, {"plaintext": "!"}]
    for code, status in ((199, 400), (200, 200), (204, 400), (304, 400), (599, 599), (600, 400)):
        assert (
            await transit.status("POST", "encrypt/app", batch_input=batch, partial_failure_response_code=code) == status
        )
    assert await transit.status("POST", "encrypt/app", batch_input=batch[1:], partial_failure_response_code=200) == 400


async def test_decryption_needs_the_same_associated_data(transit: Mounted) -> None:
    encrypted = await transit.write("encrypt/app", plaintext=DATA, associated_data=DATA)
    for associated_data, status in ((DATA, 200), (zeros(6), 400), ("", 400)):
        assert await transit.status("POST", "decrypt/app", **encrypted, associated_data=associated_data) == status


async def test_automatic_rotation(transit: Mounted, frozen_clocks: Any) -> None:
    await transit.write("keys/app", auto_rotate_period=3600)
    await transit.write("keys/manual")
    for age, latest in ((3599, 1), (3600, 2), (7199, 2), (7200, 3)):
        frozen_clocks.passed = age
        await transit.node.core.unsealed().mounts.periodic()
        assert (await transit.read("keys/app"))["latest_version"] == latest
    assert (await transit.read("keys/manual"))["latest_version"] == 1


async def test_disable_upsert(transit: Mounted) -> None:
    await transit.write("encrypt/app", plaintext=DATA)
    await transit.write("config/keys", disable_upsert=True)
    await transit.write("encrypt/app", plaintext=DATA)
    assert "not found" in await transit.refusal("encrypt/other", plaintext=DATA)


@pytest.mark.parametrize(("limit", "status"), [(4, 400), (5, 204)])
async def test_archived_versions_of_a_backup(transit: Mounted, monkeypatch, limit: int, status: int) -> None:
    """The policy has one version, and the archive has four and an empty first entry."""
    await create_four_versions(transit, exportable=True, allow_plaintext_backup=True, min_decryption_version=4)
    backup = await transit.read("backup/app")
    monkeypatch.setattr("holdfast.engines.transit.management._MAX_VERSIONS", limit)
    assert await transit.status("POST", "restore/copy", **backup) == status


async def test_a_signature_without_a_hash(transit: Mounted) -> None:
    await transit.write("keys/app", type=RSA)
    body = {"input": DATA, "hash_algorithm": "none", "prehashed": True, "signature_algorithm": "pkcs1v15"}
    signature = (await transit.write("sign/app", **body))["signature"]
    assert (await transit.write("verify/app", signature=signature, **body))["valid"]
    assert not (await transit.write("verify/app", signature=signature, **body | {"input": zeros(6)}))["valid"]
    for field, value in {"prehashed": False, "signature_algorithm": "pss", "input": zeros(246)}.items():
        assert field in await transit.refusal("sign/app", **body | {field: value})


@pytest.mark.slow
async def test_the_backup_of_a_key_with_many_versions_is_restored(transit: Mounted) -> None:
    await transit.write("keys/app", exportable=True, allow_plaintext_backup=True)
    key = json.loads(base64.b64decode((await transit.read("backup/app"))["backup"]))
    key["policy"].update(keys=dict.fromkeys(range(1, 5001), key["policy"]["keys"]["1"]), latest_version=5000)
    await transit.write("restore/many", backup=base64.encodebytes(json.dumps(key).encode()).decode())
    backup = await transit.read("backup/many")
    assert len(backup["backup"]) > 2 * MIB
    await transit.write("restore/copy", **backup)
    ciphertext = (await transit.write("encrypt/many", plaintext=DATA))["ciphertext"]
    assert (await transit.write("decrypt/copy", ciphertext=ciphertext))["plaintext"] == DATA


async def test_a_key_never_gets_more_versions_than_a_restore_takes(transit: Mounted, monkeypatch) -> None:
    monkeypatch.setattr("holdfast.engines.transit.management._MAX_VERSIONS", 5)
    await create_four_versions(transit)
    status, answer = await transit.node.call("POST", "transit/keys/app/rotate")
    assert (status, "keys/app/trim" in answer["errors"][0]) == (413, True)


async def test_a_key_that_outgrows_the_storage_is_told_to_trim(transit: Mounted, monkeypatch) -> None:
    def refuse(*_arguments: Any) -> None:
        raise EntryTooLarge("too large")

    await transit.write("keys/app")
    monkeypatch.setattr("holdfast.engines.transit.keys.Key.entries", refuse)
    _, answer = await transit.node.call("POST", "transit/keys/app/rotate")
    assert answer["errors"] == ["too large; remove old versions with keys/app/trim, or raise max_entry_size"]


@pytest.mark.parametrize("force", [False, True])
async def test_a_backup_that_does_not_fit_is_told_the_setting(transit: Mounted, monkeypatch, force: bool) -> None:
    async def refuse(*_arguments: Any) -> None:
        raise EntryTooLarge("too large")

    await transit.write("keys/app", exportable=True, allow_plaintext_backup=True)
    body = {**await transit.read("backup/app"), "force": force}
    monkeypatch.setattr(transit.node.storage, "transaction", refuse)
    _, answer = await transit.node.call("POST", "transit/restore/copy", body)
    assert answer["errors"] == ["too large; raise max_entry_size, or trim the key before its backup"]


@pytest.mark.slow
async def test_the_largest_batch_can_be_decrypted(transit: Mounted) -> None:
    batch = [{"plaintext": zeros(MIB * 3 // 4 - 12)}] * 8
    results = (await transit.write("encrypt/app", batch_input=batch))["batch_results"]
    opened = (await transit.write("decrypt/app", batch_input=results))["batch_results"]
    assert [{"plaintext": result["plaintext"]} for result in opened] == batch
    assert "send fewer entries" in await transit.refusal("encrypt/app", batch_input=[*batch, {"plaintext": zeros(99)}])


async def test_ecdsa_signs_a_hash_without_its_name(transit: Mounted) -> None:
    await transit.write("keys/app", type="ecdsa-p384")
    digest = base64.b64encode(hashlib.sha384(b"secret").digest()).decode()
    signature = (await transit.write("sign/app", input=digest, prehashed=True))["signature"]
    assert (await transit.write("verify/app/sha2-384", input=DATA, signature=signature))["valid"]
