# SPDX-License-Identifier: Apache-2.0
"""Each limit of PKI issuers, revocation and tidy, on both sides of its boundary and where no other limit applies."""

from __future__ import annotations

import asyncio
import threading
from typing import Any

import pytest
from cryptography import x509

from holdfast.engines import asymmetric
from holdfast.engines.pki import authority
from holdfast.engines.pki.authority import extension
from holdfast.engines.pki.crl import Edition
from holdfast.logical.fields import format_time
from tests.certificates import signing_request
from tests.mounts import Mounted
from tests.unit.conftest import NOW

pytestmark = pytest.mark.usefixtures("frozen_clocks")

CSR = signing_request()


@pytest.fixture
async def pki(leader: Any) -> Mounted:
    return await Mounted.new(leader, "pki")


async def create_root(pki: Mounted, kind: str = "internal", **settings: Any) -> Any:
    return await pki.write(f"root/generate/{kind}", **{"common_name": "Root", "key_type": "ec", "ttl": 1000} | settings)


def certificate_in(response: dict) -> x509.Certificate:
    return x509.load_pem_x509_certificate(response["certificate"].encode())


@pytest.mark.parametrize(
    ("behavior", "path", "body", "lifetime"),
    [
        ("err", "sign-verbatim", {}, None),
        ("always_enforce_err", "sign-verbatim", {}, None),
        ("truncate", "sign-verbatim", {}, 1000),
        ("permit", "sign-verbatim", {}, 1001),
        ("err", "root/sign-intermediate", {}, 1001),
        ("always_enforce_err", "root/sign-intermediate", {}, None),
        ("err", "root/sign-intermediate", {"enforce_leaf_not_after_behavior": True}, None),
        ("truncate", "root/sign-intermediate", {"enforce_leaf_not_after_behavior": True}, 1000),
    ],
)
async def test_outliving_the_issuer(pki: Mounted, behavior: str, path: str, body: dict, lifetime: int | None) -> None:
    await create_root(pki)
    await pki.write("issuer/default", leaf_not_after_behavior=behavior)
    assert (await pki.write(path, csr=CSR, ttl=1000, **body))["expiration"] == NOW + 1000
    if lifetime is None:
        assert "beyond the expiration" in await pki.refusal(path, csr=CSR, ttl=1001, **body)
    else:
        assert (await pki.write(path, csr=CSR, ttl=1001, **body))["expiration"] == NOW + lifetime


async def test_an_expired_issuer_does_not_truncate(pki: Mounted, frozen_clocks: Any) -> None:
    await create_root(pki)
    await pki.write("issuer/default", leaf_not_after_behavior="truncate")
    for age, status in ((999, 200), (1000, 400)):
        frozen_clocks.passed = age
        assert await pki.status("POST", "sign-verbatim", csr=CSR) == status


async def test_the_mount_limits_the_lifetime_of_a_ca(pki: Mounted) -> None:
    await pki.tune(default_lease_ttl=100, max_lease_ttl=500)
    for ttl, lifetime in ((499, 499), (501, 500)):
        assert (await create_root(pki, ttl=ttl))["expiration"] == NOW + lifetime
        assert (await pki.write("root/sign-intermediate", csr=CSR, ttl=ttl))["expiration"] == NOW + lifetime


@pytest.mark.parametrize(
    ("parent", "requested", "granted"), [(-1, -1, None), (-1, 5, 5), (3, -1, 2), (3, 0, 0), (3, 3, 2), (1, None, 0)]
)
async def test_path_length(pki: Mounted, parent: int, requested: int | None, granted: int | None) -> None:
    await create_root(pki, max_path_length=parent)
    response = await pki.write("root/sign-intermediate", csr=CSR, max_path_length=requested)
    assert extension(certificate_in(response), x509.BasicConstraints).path_length == granted


async def test_a_path_length_of_zero_allows_only_leaves(pki: Mounted) -> None:
    await create_root(pki, max_path_length=0)
    await pki.write("sign-verbatim", csr=CSR, ttl=1)
    assert "max_path_length" in await pki.refusal("root/sign-intermediate", csr=CSR, ttl=1)


@pytest.mark.parametrize(
    ("kind", "permitted", "excluded"),
    [
        ("dns_domains", "a.test", "b.test"),
        ("ip_ranges", "192.0.2.0/24", "192.0.2.0/25"),
        ("email_addresses", "a.test", "ada@a.test"),
        ("uri_domains", "a.test", "b.test"),
    ],
)
async def test_name_constraints(pki: Mounted, kind: str, permitted: str, excluded: str) -> None:
    root = await create_root(pki, **{f"permitted_{kind}": permitted})
    intermediate = await pki.write("root/sign-intermediate", csr=CSR, **{f"excluded_{kind}": excluded})
    for response, side, expected in ((root, "permitted", permitted), (intermediate, "excluded", excluded)):
        constraints = certificate_in(response).extensions.get_extension_for_class(x509.NameConstraints)
        assert constraints.critical
        assert [str(name.value) for name in getattr(constraints.value, f"{side}_subtrees")] == [expected]


@pytest.mark.parametrize(("usage", "status"), [("issuing-certificates", 200), ("crl-signing,ocsp-signing", 400)])
async def test_a_role_needs_its_own_issuer_to_allow_signing(pki: Mounted, usage: str, status: int) -> None:
    await create_root(pki)
    issuer = (await create_root(pki, common_name="Second"))["issuer_id"]
    await pki.write(f"issuer/{issuer}", usage=usage)
    await pki.write("roles/limited", issuer_ref=issuer, key_type="ec", allow_any_name=True)
    for path in ("sign/limited", "sign-verbatim/limited", f"issuer/{issuer}/sign-intermediate"):
        assert await pki.status("POST", path, csr=CSR, ttl=1) == status


async def test_a_crl_needs_the_usage_and_can_be_disabled(pki: Mounted) -> None:
    await create_root(pki)
    leaf = await pki.write("sign-verbatim", csr=CSR, ttl=100)
    await pki.write("revoke", serial_number=leaf["serial_number"])
    for disabled, entries in ((True, 0), (False, 1)):
        await pki.write("config/crl", disable=disabled)
        response = await pki.read("issuer/default/crl")
        assert len(x509.load_pem_x509_crl(response["crl"].encode())) == entries
    for usage, status in (("crl-signing", 200), ("issuing-certificates", 204)):
        await pki.write("issuer/default", usage=usage)
        assert await pki.status("GET", "issuer/default/crl") == status


async def test_a_revoked_issuer_cannot_get_its_usage_back(pki: Mounted) -> None:
    await create_root(pki)
    await pki.write("issuer/default/revoke")
    await pki.write("issuer/default", usage="crl-signing")
    assert "usage" in await pki.refusal("issuer/default", usage="issuing-certificates")


async def test_private_keys_pass_only_through_their_own_paths(pki: Mounted) -> None:
    for path in ("root", "intermediate", "keys"):
        for kind in ("internal", "exported"):
            response = await pki.write(f"{path}/generate/{kind}", common_name="CA", key_type="ec")
            assert ("private_key" in response) == (kind == "exported")
    assert "private_key" not in await create_root(pki, "existing")
    bundle = (await create_root(pki, "exported", format="pem_bundle"))["certificate"]
    await pki.write("issuers/import/bundle", pem_bundle=bundle)
    assert "no private key" in await pki.refusal("issuers/import/cert", pem_bundle=bundle)
    assert "no private key" in await pki.refusal("intermediate/set-signed", certificate=bundle)
    assert "one private key" in await pki.refusal("keys/import", pem_bundle=bundle)


@pytest.mark.parametrize(
    ("path", "field", "accepted", "refused"),
    [
        pytest.param("issuer/default", "issuer_name", "a" * 256, "a" * 257, id="long name"),
        ("issuer/default", "issuer_name", "defaults", "Default"),
        ("issuer/default", "manual_chain", "self", "self,default"),
        ("issuer/default", "leaf_not_after_behavior", "permit", "allow"),
        ("tidy", "safety_buffer", 1, 0),
        ("config/auto-tidy", "issuer_safety_buffer", 1, 0),
    ],
)
async def test_setting(pki: Mounted, path: str, field: str, accepted: Any, refused: Any) -> None:
    await create_root(pki)
    await pki.write(path, **{field: accepted})
    assert field in await pki.refusal(path, **{field: refused})


@pytest.mark.parametrize("path", ["keys/generate/internal", "root/generate/existing"])
async def test_number_of_keys_and_issuers(pki: Mounted, monkeypatch: pytest.MonkeyPatch, path: str) -> None:
    monkeypatch.setattr(authority, "_MAX_ENTRIES", 2)
    await create_root(pki)
    await pki.write(path, common_name="CA", key_type="ec")
    assert "at most 2" in await pki.refusal(path, common_name="CA", key_type="ec")


async def test_number_of_requests_that_wait_for_a_key() -> None:
    workers = asymmetric.Workers("test")
    release = threading.Event()
    requests = asyncio.gather(*(workers.run(release.wait) for _ in range(257)), return_exceptions=True)
    await asyncio.sleep(0)
    release.set()
    *results, error = await requests
    assert (results, error.status) == ([True] * 256, 429)
    assert await workers.run(int) == 0


@pytest.mark.parametrize(("age", "allowed", "revoked"), [(100, False, True), (101, False, False), (101, True, True)])
async def test_revoking_after_expiry(pki: Mounted, frozen_clocks: Any, age: int, allowed: bool, revoked: bool) -> None:
    await create_root(pki)
    await pki.write("config/crl", allow_expired_cert_revocation=allowed)
    serial = (await pki.write("sign-verbatim", csr=CSR, ttl=100))["serial_number"]
    frozen_clocks.passed = age
    await pki.write("revoke", serial_number=serial)
    assert bool((await pki.read(f"cert/{serial}"))["revocation_time"]) == revoked


async def test_neither_an_issuer_nor_a_foreign_certificate_is_revoked(pki: Mounted) -> None:
    root = await create_root(pki)
    assert "its own CRL" in await pki.refusal("revoke", serial_number=root["serial_number"])
    await pki.write("roles/unstored", no_store=True)
    leaf = await pki.write("sign-verbatim/unstored", csr=CSR, ttl=100)
    await pki.node.done("DELETE", "pki/issuer/default")
    await create_root(pki)
    assert "no issuer of this mount" in await pki.refusal("revoke", certificate=leaf["certificate"])


@pytest.mark.parametrize(("grace", "renewed_at"), [("10s", 50), ("70s", 30), ("100s", 50)])
def test_lifetime_of_a_crl(grace: str, renewed_at: int) -> None:
    config = {"expiry": "100s", "auto_rebuild_grace_period": grace}
    assert Edition.current(None, config, renewed_at - 1) == Edition(1, 0, 100)
    assert Edition.current(None, config, renewed_at) == Edition(2, renewed_at, renewed_at + 100)


@pytest.mark.parametrize(
    ("task", "buffers", "listing"),
    [
        ("tidy_cert_store", {"safety_buffer": 50, "revoked_safety_buffer": 1}, "certs"),
        ("tidy_revoked_certs", {"safety_buffer": 50}, "certs/revoked"),
        ("tidy_revoked_certs", {"safety_buffer": 1, "revoked_safety_buffer": 50}, "certs/revoked"),
        ("tidy_expired_issuers", {"safety_buffer": 1, "issuer_safety_buffer": 50}, "issuers"),
    ],
)
async def test_safety_buffer(pki: Mounted, frozen_clocks: Any, task: str, buffers: dict, listing: str) -> None:
    await create_root(pki)
    await create_root(pki, common_name="Second")
    await pki.write("issuer/default", leaf_not_after_behavior="permit")
    for ttl in (1000, 2000):
        leaf = await pki.write("sign-verbatim", csr=CSR, ttl=ttl)
        await pki.write("revoke", serial_number=leaf["serial_number"])
    before = await pki.keys(listing)
    frozen_clocks.passed = 1050
    await pki.write("tidy", **{task: True}, **buffers)
    assert await pki.keys(listing) == before

    frozen_clocks.passed = 1051
    other_task = "tidy_expired_issuers" if task == "tidy_cert_store" else "tidy_cert_store"
    await pki.write("tidy", **{other_task: True}, **buffers)
    assert await pki.keys(listing) == before
    await pki.write("tidy", **{task: True}, **buffers)
    assert len(await pki.keys(listing)) == 1  # The unexpired certificate, or the default issuer.


@pytest.mark.parametrize(("enabled", "age", "runs"), [(True, 500, False), (True, 600, True), (False, 600, False)])
async def test_automatic_tidy(pki: Mounted, frozen_clocks: Any, enabled: bool, age: int, runs: bool) -> None:
    await pki.write("config/auto-tidy", enabled=enabled, interval_duration=600)
    frozen_clocks.passed = age
    await pki.node.core.unsealed().mounts.periodic()
    assert ((await pki.read("tidy-status"))["state"] == "Finished") == runs


async def test_only_the_first_tidy_comes_before_its_interval(pki: Mounted, frozen_clocks: Any) -> None:
    await pki.write("config/auto-tidy", interval_duration=2000)
    for age, last_run in ((900, 900), (2800, 900), (2900, 2900)):
        frozen_clocks.passed = age
        await pki.node.core.unsealed().mounts.periodic()
        assert (await pki.read("tidy-status"))["time_started"] == format_time(NOW + last_run)
