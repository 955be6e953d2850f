# SPDX-License-Identifier: Apache-2.0
"""Tests of which PKI, SSH and transit mounts move, and of the records that differ between the products."""

from __future__ import annotations

import hashlib

import pytest
from cryptography import x509

from holdfast.convert.products import HOLDFAST, OPENBAO, VAULT, Product
from holdfast.engines.pki import crl
from holdfast.framework.records import Record
from tests import unusual_der
from tests.unit.convert.engines import KEY, LEAF, OTHER_PRIVATE, PRIVATE, PUBLIC, Mount, pki, ssh, transit
from tests.unit.convert.snapshots import Snapshot

OCSP = {"ocsp_servers": ["http://ca.example"]}
DELTA = {"delta_crl_distribution_points": ["http://ca.example"]}
SSH_CA = {"id": "a", "name": "main", "public_key": PUBLIC, "private_key": PRIVATE}
SSH_ISSUER = {"config/issuer/a": SSH_CA, "config/issuers": {"default": "a"}, "config/migrationLog": {"hash": "h"}}


@pytest.mark.parametrize(
    ("fill", "target", "words"),
    [
        (pki({"urls": DELTA}), HOLDFAST, "config/urls (delta_crl"),
        (pki({"config/issuer/i": {"aia_uris": DELTA}}), HOLDFAST, "issuer/i (delta_crl"),
        (pki({"config/acme": {"enabled": True}}), HOLDFAST, "ACME"),
        (pki({"config/crl": {"enable_delta": True}}), HOLDFAST, "enable_delta"),
        (pki({"cel/role/a": {}}), HOLDFAST, "cel/role"),
        (pki({"config/ca_bundle": {"certificate": "c"}}), HOLDFAST, "Vault 1.11"),
        (pki({"config/key/k": {"private_key": OTHER_PRIVATE}}), HOLDFAST, "does not match"),
        (pki({"config/key/k": {"private_key": PRIVATE[:70]}}), VAULT, "key/k"),
        (pki({"revoked/01": {"certificate_bytes": ""}}), HOLDFAST, "revoked/01"),
        (pki({"role/r": {"future": 1}}), HOLDFAST, "future"),
        (pki({"role/r": {"not_after_bound": "forbid"}}), VAULT, "not_after_bound"),
        (pki({"role/r": {"allowed_ip_sans_cidr": [{"IP": "10.0.0.0", "Mask": "/wAAAA=="}]}}), VAULT, "ip_sans_cidr"),
        (pki({"role/r": {"serial_number_source": "json"}}), OPENBAO, "serial_number_source"),
        (pki({"config/issuer/i": {"not_after_behavior": 3}}), OPENBAO, "always_enforce_err"),
        (ssh({"roles/r": {"key_type": "otp"}}), HOLDFAST, "one-time passwords"),
        (ssh({"roles/r": {"algorithm_signer": "ssh-rsa"}}), HOLDFAST, "algorithm_signer"),
        (ssh({"config/ca_private_key": {"key": OTHER_PRIVATE}}), HOLDFAST, "does not match"),
        (ssh(SSH_ISSUER | {"config/issuer/b": SSH_CA}), HOLDFAST, "2 issuers"),
        (ssh(SSH_ISSUER | {"config/issuers": {"default": ""}}), HOLDFAST, "default"),
        (ssh(SSH_ISSUER | {"roles/r": {"issuer_ref": "gone"}}), HOLDFAST, "issuer_ref"),
        (transit(derived=True), HOLDFAST, "derived"),
        (transit(soft_deleted=True), HOLDFAST, "soft_deleted"),
        (transit(Imported=True), HOLDFAST, "imported"),
        (transit(type=11), HOLDFAST, "type"),
        (transit(keys={"1": {"key": "AAAA"}}), HOLDFAST, "keys/k"),
    ],
)
async def test_what_the_target_cannot_serve_keeps_the_mount_behind(fill: Mount, target: Product, words: str) -> None:
    old = await Snapshot.of(OPENBAO if target is HOLDFAST else HOLDFAST)
    fill(old)
    report, archive = await old.convert(target)
    assert words in report.left_behind["m/"]
    assert "PRIVATE" not in str(report.as_dict())
    assert not archive
    assert not report.changed_settings


@pytest.mark.parametrize("fill", [pki(), ssh(), transit()])
async def test_a_mount_moves_unless_it_is_named(fill: Mount) -> None:
    old = await Snapshot.of(OPENBAO)
    data = fill(old)
    for named in ([], ["m"]):
        keys = (await old.converted(HOLDFAST, named)).values
        assert any(key.startswith(data) for key in keys) == (not named)


async def test_an_old_mount_keeps_its_revocations_and_its_crl_number_rises() -> None:
    old = await Snapshot.of(VAULT)
    data = pki(
        {
            "revoked/01:02": crl.revocation(LEAF, "", 5),
            "crls/config": {"crl_number_map": {"a": 2**50}},
            "config/ca_bundle": {"certificate": "c"},
            "config/legacyMigrationBundleLog": {"hash": hashlib.sha256(b"c").hexdigest()},
        }
    )(old)
    new = await (await old.converted(HOLDFAST)).converted(OPENBAO, ["crl-renewal"])
    index = new.get(data + "crls/config")
    name = index["issuer_id_crl_map"]["i"]
    signed = x509.load_der_x509_crl(new.plain(f"{data}crls/{name}"))
    assert signed.is_signature_valid(KEY.public_key())
    assert [entry.serial_number for entry in signed] == [LEAF.serial_number]
    assert (
        2**50
        < signed.extensions.get_extension_for_class(x509.CRLNumber).value.crl_number
        < index["crl_number_map"][name]
    )
    assert data + "revoked/01-02" in new.values
    tidy = new.get(data + "config/auto-tidy")
    assert (tidy["enabled"], tidy["revoked_safety_buffer"]) == (False, None)


async def test_an_ssh_ca_that_openbao_has_replaced_or_deleted_does_not_return() -> None:
    old = await Snapshot.of(OPENBAO)
    data = ssh(SSH_ISSUER | {"config/ca_private_key": {"key": OTHER_PRIVATE}, "roles/r": {"issuer_ref": "main"}})(old)
    assert (await old.converted(HOLDFAST)).get(data + "config/ca_private_key") == {"key": PRIVATE}
    del old.values[data + "config/issuer/a"], old.values[data + "roles/r"]
    assert data + "config/ca_private_key" not in (await old.converted(HOLDFAST)).values


@pytest.mark.parametrize(
    "records", [{}, {"urls": OCSP}, {"config/issuer/i": {"aia_uris": OCSP}}, {"role/r": {"generate_lease": True}}]
)
async def test_ocsp_addresses_and_generate_lease_move(records: dict[str, Record]) -> None:
    old = await Snapshot.of(OPENBAO)
    data = pki(records)(old)
    new = await old.converted(HOLDFAST, ["certificate-leases"] if "role/r" in records else [])
    for name, record in records.items():
        assert record.items() <= new.get(data + name).items()


async def test_a_ca_in_loose_der_moves() -> None:
    old = await Snapshot.of(OPENBAO)
    loose = {"certificate": unusual_der.CAS["critical FALSE"]}
    data = pki({"config/issuer/i": loose, "config/key/k": {"private_key": unusual_der.KEY_PEM}})(old)
    assert (await old.converted(HOLDFAST)).get(data + "config/issuer/i")["certificate"] == loose["certificate"]
