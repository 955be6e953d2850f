# SPDX-License-Identifier: Apache-2.0
"""The transit engine through the request pipeline. tests/live/test_transit.py of the collection checks its formats."""

from __future__ import annotations

import asyncio
import base64
import json
from typing import Any

import pytest

from tests.mounts import Mounted

DATA = "c2VjcmV0"


@pytest.fixture
async def transit(leader: Any) -> Mounted:
    mount = await Mounted.new(leader, "transit")
    await mount.write("keys/app")
    return mount


async def test_old_versions_are_retired_and_trimmed(transit: Mounted) -> None:
    old = (await transit.write("encrypt/app", plaintext=DATA))["ciphertext"]
    await asyncio.gather(*(transit.write("keys/app/rotate") for _ in range(9)))
    new = (await transit.write("rewrap/app", ciphertext=old))["ciphertext"]
    assert new.startswith("vault:v10:")
    await transit.write("keys/app/config", min_decryption_version=2)
    assert "too old" in await transit.refusal("decrypt/app", ciphertext=old)
    assert "key_version" in await transit.refusal("encrypt/app", plaintext=DATA, key_version=1)
    await transit.write("keys/app/config", min_decryption_version=1)
    assert await transit.write("decrypt/app", ciphertext=old) == {"plaintext": DATA}
    assert "min_available_version" in await transit.refusal("keys/app/trim", min_available_version=2)
    await transit.write("keys/app/config", min_decryption_version=5, min_encryption_version=5)
    await transit.write("keys/app/trim", min_available_version=3)
    assert "from 3 to 10" in await transit.refusal("keys/app/config", min_decryption_version=1)
    assert await transit.write("decrypt/app", ciphertext=new) == {"plaintext": DATA}


async def test_export_and_deletion_need_their_settings(transit: Mounted) -> None:
    for method, path in (("GET", "export/encryption-key/app"), ("GET", "backup/app"), ("DELETE", "keys/app")):
        assert (await transit.node.call(method, f"transit/{path}"))[0] >= 400
    await transit.write("keys/app/config", exportable=True, deletion_allowed=True)
    assert (await transit.write("keys/app/config", exportable=False))["exportable"]
    sealed = await transit.write("encrypt/app", plaintext=DATA)
    await transit.node.done("DELETE", "transit/keys/app")
    assert "not found" in await transit.refusal("decrypt/app", **sealed)
    assert not await transit.node.stored("logical/")


async def test_encrypt_creates_one_key_and_only_with_the_capability(transit: Mounted) -> None:
    for capability, name, status in (
        ("update", "new", 403),
        ("update", "app", 200),
        ("create", "new", 200),
        ("create", "new", 403),
    ):
        token = await transit.node.token_with(f'path "transit/encrypt/*" {{ capabilities = ["{capability}"] }}')
        assert (await transit.node.call("POST", f"transit/encrypt/{name}", {"plaintext": DATA}, token))[0] == status
    for sealed in await asyncio.gather(
        *(transit.write("encrypt/raced", plaintext=DATA, type="rsa-2048") for _ in range(3))
    ):
        assert await transit.write("decrypt/raced", **sealed) == {"plaintext": DATA}


async def test_a_batch_keeps_its_order_and_reports_each_failure(transit: Mounted) -> None:
    batch = [{"plaintext": DATA, "reference": "a"}, {"plaintext": "!"}, {"plaintext": ""}]
    status, answer = await transit.node.call("POST", "transit/encrypt/app", {"batch_input": batch})
    assert status == 400
    opened = await transit.write(
        "decrypt/app", batch_input=answer["data"]["batch_results"], partial_failure_response_code=207
    )
    assert [(one.get("plaintext"), one["reference"]) for one in opened["batch_results"]] == [
        (DATA, "a"),
        (None, ""),
        ("", ""),
    ]


async def test_a_data_key_is_shown_only_on_its_own_path(transit: Mounted) -> None:
    assert "plaintext" not in await transit.write("datakey/wrapped/app", output="plaintext")
    made = await transit.write("datakey/plaintext/app", bits=512)
    assert len(base64.b64decode(made["plaintext"])) == 64
    assert (await transit.write("decrypt/app", ciphertext=made["ciphertext"]))["plaintext"] == made["plaintext"]


@pytest.mark.parametrize(
    ("path", "field", "value"),
    [
        ("keys/new", "derived", True),
        ("keys/new", "convergent_encryption", True),
        ("keys/new", "type", "des"),
        ("keys/new", "auto_rotate_period", "1m"),
        ("encrypt/new", "context", DATA),
        ("encrypt/new", "type", "ed25519"),
        ("encrypt/new", "plaintext", "not base64"),
        pytest.param("encrypt/app", "plaintext", "A" * 1_500_000, id="long"),
        ("encrypt/app", "nonce", "A" * 16),
        ("encrypt/app", "batch_input", [{}] * 1001),
        *(("decrypt/app", "ciphertext", text) for text in ("", "vault:v1:", "vault:v2:AAAA", "vault:v1:" + "A" * 40)),
        ("hmac/app", "algorithm", "md5"),
        ("restore", "backup", "W10="),
    ],
)
async def test_bad_input_is_refused_by_name(transit: Mounted, path: str, field: str, value: Any) -> None:
    assert field in await transit.refusal(path, **{"plaintext": DATA, "input": DATA, field: value})
    assert await transit.keys("keys") == ["app"]


@pytest.mark.parametrize("change", [{"type": 8}, {"latest_version": 2}, {"name": "a" * 40_000}])
async def test_a_backup_must_fit_its_own_description(transit: Mounted, change: dict[str, Any]) -> None:
    await transit.write("keys/app/config", exportable=True, allow_plaintext_backup=True)
    backup = json.loads(base64.b64decode((await transit.read("backup/app"))["backup"]))
    backup["policy"].update(change)
    text = base64.b64encode(json.dumps(backup).encode()).decode()
    assert "invalid backup" in await transit.refusal("restore", backup=text, force=True)


async def test_a_byte_order_mark_is_ignored(transit: Mounted) -> None:
    ciphertext = (await transit.write("encrypt/app", plaintext=f"\ufeff{DATA}\r\n"))["ciphertext"]
    assert await transit.write("decrypt/app", ciphertext=f"\ufeff{ciphertext}\r\n") == {"plaintext": DATA}


@pytest.mark.parametrize(
    ("path", "field", "proof", "accepted"),
    [
        ("sign/signer", "input", "", {"absent", "null", "null in a batch"}),
        ("verify/signer", "input", "sign", {"absent", "null", "null in a batch"}),
        ("verify/signer", "input", "hmac", {"absent", "null", "null in a batch"}),
        ("hmac/signer", "input", "", {"null", "null in a batch"}),
        ("hash", "input", "", {"null"}),
        ("encrypt/app", "plaintext", "", {"null"}),
    ],
)
async def test_a_missing_input_is_empty_where_it_is_in_openbao(
    transit: Mounted, path: str, field: str, proof: str, accepted: set[str]
) -> None:
    await transit.write("keys/signer", type="ed25519")
    absent = await transit.write(f"{proof}/signer", input="") if proof else {}
    absent.pop("key_version", None)
    null = absent | {field: None}
    bodies = {"absent": absent, "null": null}
    if path != "hash":
        bodies["absent in a batch"] = {field: DATA, "batch_input": [absent]}
        bodies["null in a batch"] = {"batch_input": [null]}
    expected = await transit.write(path, **absent | {field: ""})
    for form, body in bodies.items():
        _, response = await transit.node.call("POST", f"transit/{path}", body)
        if form not in accepted:
            assert f"missing {field}" in str(response), form
        elif field == "plaintext":
            assert await transit.write("decrypt/app", ciphertext=response["data"]["ciphertext"]) == {"plaintext": ""}
        else:
            (result,) = response["data"].get("batch_results", [response["data"]])
            assert expected.items() <= result.items(), form
