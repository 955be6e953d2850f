# SPDX-License-Identifier: Apache-2.0
"""The PKI engine through the request pipeline.

tests/live/test_pki.py of the collection compares its roles with OpenBao's.
"""

from __future__ import annotations

import asyncio
import json
import subprocess
import time
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, pkcs7

from holdfast.engines.asymmetric import private_bytes
from holdfast.engines.pki.encoding import first_public_block, pem, serial_text
from tests import unusual_der
from tests.mounts import Mounted

HOUR = 3600


def csr(key: Any = None, damaged: bool = False) -> str:
    builder = x509.CertificateSigningRequestBuilder(x509.Name.from_rfc4514_string("CN=a.example.com"))
    der = builder.sign(key or ec.generate_private_key(ec.SECP256R1()), hashes.SHA256()).public_bytes(Encoding.DER)
    return pem("CERTIFICATE REQUEST", der.replace(b"a.example", b"b.example") if damaged else der)


@pytest.fixture
async def pki(leader: Any) -> Mounted:
    mount = await Mounted.new(leader, "pki")
    await mount.write("root/generate/internal", common_name="Root", key_type="ec", issuer_name="root", ttl="700h")
    await mount.write("roles/web", allowed_domains="example.com", allow_subdomains=True, key_type="ec", ttl="1h")
    return mount


async def issue(pki: Mounted, above: str = "", **more: Any) -> Any:
    return await pki.write(f"{above}issue/web", common_name="a.example.com", **more)


async def crl(pki: Mounted, issuer: str = "default") -> Any:
    return x509.load_pem_x509_crl((await pki.read(f"issuer/{issuer}/crl", token=""))["crl"].encode())


async def revoked(pki: Mounted, issuer: str = "default") -> set[str]:
    return {serial_text(entry.serial_number) for entry in await crl(pki, issuer)}


@pytest.mark.parametrize(
    ("key_type", "algorithm"), [("ec", ""), ("ed25519", ""), ("rsa", ""), ("rsa", "SHA384WithRSAPSS")]
)
async def test_openssl_accepts_the_chain_and_sees_revocations(
    pki: Mounted, tmp_path: Path, key_type: str, algorithm: str
) -> None:
    async def verdict(leaf: Any) -> str:
        lists = [(await crl(pki, name)).public_bytes(Encoding.PEM).decode() for name in ("root", "sub")]
        (tmp_path / "trusted").write_text("\n".join([leaf["ca_chain"][1], *lists]))
        (tmp_path / "sub").write_text(leaf["issuing_ca"])
        command = ["openssl", "verify", "-x509_strict", "-crl_check_all", "-CAfile", "trusted", "-untrusted", "sub"]
        done = subprocess.run(command, input=leaf["certificate"], cwd=tmp_path, capture_output=True, text=True)
        return f"{done.stdout}{done.stderr}"

    asked = await pki.write("intermediate/generate/internal", common_name="Sub", key_type=key_type)
    signed = await pki.write("root/sign-intermediate", csr=asked["csr"], ttl="100h", max_path_length=0)
    (name,) = (await pki.write("intermediate/set-signed", certificate=signed["certificate"]))["imported_issuers"]
    await pki.write(f"issuer/{name}", issuer_name="sub", revocation_signature_algorithm=algorithm)
    first, second = [await issue(pki, "issuer/sub/") for _ in range(2)]
    assert await verdict(first) == "stdin: OK\n"
    await pki.write("revoke", serial_number=first["serial_number"].replace(":", "").upper())
    assert "0 depth lookup: certificate revoked" in await verdict(first)
    assert (await verdict(second), await revoked(pki, "root")) == ("stdin: OK\n", set())
    assert "max_path_length" in await pki.refusal("issuer/sub/sign-intermediate", csr=csr())
    await pki.write("issuer/sub/revoke")
    assert "1 depth lookup: certificate revoked" in await verdict(second)
    assert "is revoked" in await pki.refusal("issuer/sub/sign/web", csr=csr())


async def test_a_crl_is_renewed_without_a_write_and_its_number_rises(pki: Mounted, clocks: Any) -> None:
    numbers = []
    for hours in (0, 37, 500, 0):
        clocks.passed += hours * HOUR
        if not hours:
            await pki.read("crl/rotate")
        before, found = await pki.node.stored("logical/"), await crl(pki)
        assert found.last_update_utc.timestamp() <= time.time() < found.next_update_utc.timestamp() - 35 * HOUR
        assert await pki.node.stored("logical/") == before
        numbers.append(found.extensions.get_extension_for_class(x509.CRLNumber).value.crl_number)
    assert numbers == sorted(set(numbers))


async def test_tidy_runs_by_default_and_keeps_unexpired_revocations(pki: Mounted, clocks: Any) -> None:
    _, short, long = [(await issue(pki, ttl=ttl))["serial_number"] for ttl in ("1h", "1h", "200h")]
    for serial in (short, long):
        await pki.write("revoke", serial_number=serial)
    for hours, certificates, revocations in ((70, 4, {short, long}), (13, 2, {long})):
        clocks.passed += hours * HOUR
        await pki.node.core.unsealed().mounts.periodic()
        assert (len(await pki.keys("certs")), await revoked(pki)) == (certificates, revocations)
    clocks.passed += 120 * HOUR
    await pki.write("tidy", tidy_revoked_certs=True, safety_buffer=1)
    assert ((await pki.read("tidy-status"))["revoked_cert_deleted_count"], await revoked(pki)) == (1, set())


async def test_a_certificate_that_is_not_stored_can_be_revoked(pki: Mounted) -> None:
    await pki.node.done("PATCH", "pki/roles/web", {"no_store": True})
    before, leaf, other = await pki.node.stored("logical/"), await issue(pki), await issue(pki)
    assert await pki.node.stored("logical/") == before
    assert "not found" in await pki.refusal("revoke", serial_number=leaf["serial_number"])
    assert "private_key" in await pki.refusal(
        "revoke-with-key", certificate=leaf["certificate"], private_key=other["private_key"]
    )
    await pki.write("revoke-with-key", certificate=leaf["certificate"], private_key=leaf["private_key"])
    assert await revoked(pki) == {leaf["serial_number"]}
    assert (await pki.read(f"cert/{leaf['serial_number']}", token=""))["revocation_time"]


async def test_a_revocation_outlasts_the_deletion_and_import_of_its_issuer(pki: Mounted) -> None:
    leaf, other = await issue(pki), await issue(pki)
    await pki.write("revoke", serial_number=leaf["serial_number"])
    assert (await pki.node.call("DELETE", "pki/key/default"))[0] == 400
    await pki.node.done("DELETE", "pki/issuer/root")
    assert "no default issuer" in await pki.refusal("sign/web", csr=csr())
    await pki.write("revoke", serial_number=other["serial_number"])
    await pki.write(
        "issuers/import/cert", pem_bundle="\ufeffsubject=Root\r\n" + leaf["issuing_ca"].replace("\n", " \r\n  ")
    )
    assert await revoked(pki) == {leaf["serial_number"], other["serial_number"]}


async def test_a_leaf_outlives_its_issuer_only_if_that_allows_it(pki: Mounted) -> None:
    assert "beyond the expiration" in await pki.refusal("sign/web", csr=csr(), ttl="750h")
    for behavior, hours in (("truncate", 700), ("permit", 750)):
        await pki.node.done("PATCH", "pki/issuer/root", {"leaf_not_after_behavior": behavior})
        assert round(((await issue(pki, ttl="750h"))["expiration"] - time.time()) / HOUR) == hours


@pytest.mark.parametrize(("team", "allowed"), [("a", True), ("b", False), ("*", False), ("", False)])
async def test_an_identity_template_grants_only_its_own_value(pki: Mounted, team: str, allowed: bool) -> None:
    flags = dict.fromkeys(("allowed_domains_template", "allow_glob_domains", "allow_bare_domains"), True)
    await pki.write(
        "roles/own", allowed_domains="{{identity.entity.metadata.team}}.example.com", key_type="any", ttl="1h", **flags
    )
    status, _ = await pki.node.call("POST", "pki/sign/own", {"csr": csr()}, await pki.token_of_entity(team=team))
    assert status == (200 if allowed else 400)


async def test_only_reads_of_public_paths_need_no_token(pki: Mounted) -> None:
    await (await Mounted.new(pki.node, "kv")).write("ca", secret="value")
    for token in ("", "expired", await pki.node.token_with('path "other" { capabilities = ["read"] }')):
        for method, path, status in (
            ("GET", "pki/ca/pem", 200),
            ("LIST", "pki/issuers", 200),
            ("POST", "pki/issuer/root/json", 403),
            ("DELETE", "pki/issuer/root/pem", 403),
            *(("GET", path, 403) for path in ("pki/issuer/root", "pki/crl/rotate", "pki/roles/ca", "kv/ca", "none/ca")),
        ):
            assert (await pki.node.call(method, path, token=token))[0] == status, (method, path)


async def test_bad_input_is_refused_by_name_and_changes_nothing(pki: Mounted) -> None:
    own = rsa.generate_private_key(65537, 2048).private_numbers()
    wrong = rsa.RSAPrivateNumbers(own.p, own.q, own.d, own.dmp1 + 2, own.dmq1, own.iqmp, own.public_numbers)
    leaf = await issue(pki)
    cases: dict[str, list[tuple[str, Any]]] = {
        "sign-verbatim": [
            ("csr", text)
            for text in (
                "",
                csr()[:-40],
                csr(damaged=True),
                leaf["certificate"],
                csr(rsa.generate_private_key(65537, 1024)),
            )
        ],
        "issue/web": [
            ("common_name", "a\0.example.com"),
            ("common_name", "a." * 200 + "example.com"),
            ("alt_names", "a.example.com," * 1001),
            ("ip_sans", "fe80::1%eth0"),
            ("other_sans", "x"),
            ("format", "p12"),
            ("ttl", "-1h"),
            ("not_after", "soon"),
        ],
        "roles/new": [
            ("generate_lease", "maybe"),
            ("allowed_future_names", "a"),
            ("key_bits", 16384),
            ("policy_identifiers", "[1]"),
            ("policy_identifiers", r'[{"oid": "1.2", "notice": "\ud800"}]'),
            ("allowed_ip_sans_cidr", "x"),
            ("not_after_bound", "ttl"),
        ],
        "config/ca": [
            ("pem_bundle", text)
            for text in (
                leaf["certificate"],
                leaf["private_key"] + leaf["issuing_ca"][:-30],
                private_bytes(wrong.private_key(unsafe_skip_rsa_key_validation=True)).decode(),
            )
        ],
        "root/generate/existing": [("issuer_name", "root"), ("common_name", ""), ("permitted_ip_ranges", "x")],
        "config/urls": [("ocsp_servers", "ocsp"), ("crl_distribution_points", "crl")],
        "config/crl": [("enable_delta", True), ("expiry", "0"), ("auto_rebuild_grace_period", 0.5)],
        "issuer/root": [("usage", "all"), ("revocation_signature_algorithm", "Ed25519")],
        "revoke": [("serial_number", "../config"), ("certificate", csr())],
    }
    before = await pki.node.stored("logical/")
    for path, listed in cases.items():
        for field, value in listed:
            assert field in await pki.refusal(path, **{"common_name": "a.example.com", field: value})
    assert await pki.node.stored("logical/") == before


async def test_a_revoked_issuer_stays_on_the_crl_after_its_deletion(pki: Mounted) -> None:
    signed = await pki.write("root/sign-intermediate", csr=csr(), ttl="1h")
    (name,) = (await pki.write("issuers/import/cert", pem_bundle=signed["certificate"]))["imported_issuers"]
    await pki.write(f"issuer/{name}/revoke")
    await pki.node.done("DELETE", f"pki/issuer/{name}")
    assert await revoked(pki) == {signed["serial_number"]}
    assert await pki.keys("certs/revoked") == [signed["serial_number"]]


async def test_a_fraction_of_a_second_is_not_the_default_ttl(pki: Mounted) -> None:
    assert (await issue(pki, ttl="500ms"))["expiration"] <= time.time() + 1


@pytest.mark.parametrize(
    ("path", "field", "denied", "sent"),
    [
        ("issue/web", "ip_sans", "192.0.2.1", "::ffff:c000:201"),
        ("sign-verbatim", "ext_key_usage", "CodeSigning", "codesigning"),
        ("roles/web", "key_usage", "CertSign", "CERTSIGN"),
        ("roles/web", "cn_validations", "disabled", "Disabled"),
    ],
)
async def test_a_policy_denies_each_spelling(pki: Mounted, path: str, field: str, denied: str, sent: str) -> None:
    rule = f'capabilities = ["update"], denied_parameters = {{ {field} = ["{denied}"] }}'
    token = await pki.node.token_with(f'path "pki/*" {{ {rule} }}')
    assert (await pki.node.call("POST", f"pki/{path}", {field: sent}, token))[0] == 403


async def test_oversized_input_is_refused(pki: Mounted) -> None:
    """Refuse what would block the event loop, and a certificate that would be too large to be revoked."""
    await pki.write("roles/any", allow_any_name=True, allowed_user_ids="*", key_type="ec", ttl="1h")
    for path, field, value, reason in (
        ("issue/any", "alt_names", ["ü" * 30] * 100, "outside ASCII"),
        ("issue/any", "alt_names", ["a" * 2000 + "@b"] * 40, "in all"),
        ("issue/any", "user_ids", ["€" * 2000] * 30, "too large"),
        ("roles/new", "ou", list(range(101)), "more than"),
        ("sign/any", "csr", pem("CERTIFICATE REQUEST", bytes(140_000)), "more than"),
        ("keys/import", "pem_bundle", pem("OPENSSH PRIVATE KEY", bytes(140_000)), "more than"),
    ):
        error = await pki.refusal(path, **{"common_name": "a", field: value})
        assert field in error
        assert reason in error


async def test_other_tasks_run_while_many_names_are_checked(pki: Mounted) -> None:
    domains = ",".join(f"d{number}.com" for number in range(5000))
    await pki.node.done("PATCH", "pki/roles/web", {"allowed_domains": f"{domains},example.com", "no_store": True})
    task, turns = asyncio.create_task(issue(pki, alt_names="a.example.com," * 400)), 0
    while not task.done():
        await asyncio.sleep(0)
        turns += 1
    assert task.result()["certificate"]
    assert turns > 5


async def test_a_bundle_whose_key_comes_first_is_revoked(pki: Mounted) -> None:
    first, second = await issue(pki, format="pem_bundle"), await issue(pki, format="pem_bundle")
    assert "PRIVATE KEY" in first["certificate"].splitlines()[0]
    assert "expected a certificate" in await pki.refusal("revoke", certificate=first["private_key"])
    await pki.write("revoke", certificate=first["certificate"])
    await pki.write("revoke-with-key", certificate=second["certificate"], private_key=second["certificate"])
    assert await revoked(pki) == {first["serial_number"], second["serial_number"]}


async def test_a_csr_that_follows_its_key_is_signed(pki: Mounted) -> None:
    key = ec.generate_private_key(ec.SECP256R1())
    signed = await pki.write("sign/web", csr=private_bytes(key).decode() + csr(key))
    assert x509.load_pem_x509_certificate(signed["certificate"].encode()).public_key() == key.public_key()


@pytest.mark.parametrize("label", ["PKCS7", "CERTIFICATE"])
async def test_the_error_for_pkcs7_has_a_command_that_converts_it(pki: Mounted, tmp_path: Path, label: str) -> None:
    root = x509.load_pem_x509_certificate((await issue(pki))["issuing_ca"].encode())
    chain = pem(label, pkcs7.serialize_certificates([root], Encoding.DER))
    assert "PKCS #7" in await pki.refusal("revoke", certificate=chain)
    assert "PKCS #7" in await pki.refusal("intermediate/set-signed", certificate=chain)
    error = await pki.refusal("issuers/import/bundle", pem_bundle=chain)
    (tmp_path / "FILE").write_text(chain)
    command = error.partition("convert it with ")[2].split()
    converted = await asyncio.to_thread(subprocess.check_output, command, cwd=tmp_path)
    assert (await pki.write("issuers/import/bundle", pem_bundle=converted.decode()))["existing_issuers"]


@pytest.mark.parametrize(("method", "name"), [("POST", "new"), ("PATCH", "web")])
async def test_generate_lease_is_refused(pki: Mounted, method: str, name: str) -> None:
    before = await pki.node.stored("logical/")
    status, response = await pki.node.call(method, f"pki/roles/{name}", {"generate_lease": True})
    assert (status, "Set generate_lease to false" in response["errors"][0]) == (400, True)
    assert await pki.node.stored("logical/") == before


async def test_a_stored_role_with_generate_lease_still_issues(pki: Mounted) -> None:
    barrier = pki.node.core._unsealed_state.barrier
    (key,) = (key for key in await pki.node.stored("logical/") if key.endswith("/role/web"))
    role = json.loads((await barrier.get(key)).value)
    await barrier.transaction({}, {key: json.dumps({**role, "generate_lease": True}).encode()})
    for path, body in (("issue/web", {"common_name": "a.example.com"}), ("sign-verbatim/web", {"csr": csr()})):
        response = await pki.node.done("POST", f"pki/{path}", body)
        assert "no lease is made" in response["warnings"][0]
        assert not response["lease_id"]
    assert (await pki.node.call("PATCH", "pki/roles/web", {"ttl": 60}))[0] == 400
    await pki.node.done("PATCH", "pki/roles/web", {"generate_lease": False})
    assert not (await pki.write("roles/brief", generate_lease=True, no_store=True))["generate_lease"]


@pytest.mark.parametrize("empty", ["", None])
async def test_an_empty_max_path_length_means_0(pki: Mounted, empty: str | None) -> None:
    body = {"common_name": "Next", "issuer_name": "next", "max_path_length": empty}
    response = await pki.node.done("POST", "pki/root/generate/existing", body)
    assert "Use -1" in response["warnings"][0]
    assert "max_path_length is 0" in await pki.refusal("issuer/next/sign-intermediate", csr=csr())


@pytest.mark.parametrize("path", ["root/sign-self-issued", "issuer/root/sign-self-issued"])
async def test_a_cross_signed_root_links_its_leaves_to_the_old_root(pki: Mounted, tmp_path: Path, path: str) -> None:
    root = (await pki.write("root/rotate/internal", common_name="Next", key_type="ed25519"))["certificate"]
    leaf = (await issue(pki, "issuer/next/"))["certificate"]
    crossed = await pki.write(path, certificate=root)
    (tmp_path / "old").write_text(crossed["issuing_ca"])
    (tmp_path / "crossed").write_text(crossed["certificate"])
    command = ["openssl", "verify", "-x509_strict", "-CAfile", "old", "-untrusted", "crossed"]
    await asyncio.to_thread(subprocess.check_output, command, input=leaf.encode(), cwd=tmp_path)
    assert "not a CA" in await pki.refusal(path, certificate=leaf)
    assert "not self-issued" in await pki.refusal(path, certificate=crossed["certificate"])
    assert "ed25519" in await pki.refusal(path, certificate=root, require_matching_certificate_algorithms=True)
    for capabilities, status in (('"update"', 403), ('"update", "sudo"', 200)):
        token = await pki.node.token_with(f'path "pki/*" {{ capabilities = [{capabilities}] }}')
        assert await pki.status("POST", path, token, certificate=root) == status


async def test_cross_signing_keeps_unusual_names_and_unreadable_restrictions(pki: Mounted) -> None:
    old_name, new_name, *_ = unusual_der.SUBJECTS.values()
    restriction = unusual_der.EXTENSIONS["an empty extended key usage"]
    imported = await pki.write("config/ca", pem_bundle=unusual_der.KEY_PEM + unusual_der.ca(subject=old_name))
    root = unusual_der.ca(restriction, subject=new_name)
    crossed = await pki.write("root/sign-self-issued", certificate=root, issuer_ref=imported["imported_issuers"][0])
    der = first_public_block(crossed["certificate"], "certificate")
    assert der.index(old_name) < der.index(new_name) < der.index(restriction)


async def test_a_large_bundle_is_taken_back(pki: Mounted) -> None:
    names = {"common_name": "a", "user_ids": ["€" * 1000] * 18}
    await pki.write("root/generate/existing", issuer_name="large", **names)
    await pki.write("roles/any", allow_any_name=True, allowed_user_ids="*", key_type="ec", ttl="1h")
    leaf = await pki.write("issuer/large/issue/any", format="pem_bundle", **names)
    assert len(leaf["certificate"]) > 262_144
    await pki.write("revoke-with-key", certificate=leaf["certificate"], private_key=leaf["certificate"])
    assert await revoked(pki, "large") == {leaf["serial_number"]}


async def test_a_csr_beyond_the_limits_of_signing_has_a_warning(pki: Mounted) -> None:
    for count, has_warning in ((1, False), (60, True)):
        body = {"common_name": "a", "user_ids": ["€" * 1000] * count}
        response = await pki.node.done("POST", "pki/intermediate/generate/existing", body)
        assert ("cannot sign" in str(response["warnings"])) == has_warning


async def test_acme_can_only_be_disabled(pki: Mounted) -> None:
    assert await pki.write("config/acme", **await pki.read("config/acme")) == {"enabled": False}
    assert await pki.status("POST", "config/acme", enabled=True) == 404


async def test_the_detailed_list_has_pages(pki: Mounted) -> None:
    leaf = await issue(pki, alt_names=[f"{number}.example.com" for number in range(9)])
    first = (await pki.node.done("LIST", "pki/certs/detailed", {"limit": 1}))["data"]
    second = (await pki.node.done("LIST", "pki/certs/detailed", {"after": first["keys"][0]}))["data"]
    assert first["keys"] + second["keys"] == await pki.keys("certs")
    details = (first["key_info"] | second["key_info"])[leaf["serial_number"]]
    assert (details["common_name"], details["issuer"], len(details["dns_names"])) == ("a.example.com", "CN=Root", 5)
