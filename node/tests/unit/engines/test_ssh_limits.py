# SPDX-License-Identifier: Apache-2.0
"""Each limit of an SSH role, on both sides of its boundary and where no other limit applies."""

from __future__ import annotations

from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, ed25519
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    PublicFormat,
    SSHCertificateType,
    load_ssh_public_identity,
)

from tests.certificates import rsa_public_key
from tests.mounts import Mounted
from tests.unit.conftest import NOW

pytestmark = pytest.mark.usefixtures("frozen_clocks")


def key_line(public_key: Any) -> str:
    return public_key.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()


KEYS = {
    "ed25519": key_line(ed25519.Ed25519PrivateKey.generate().public_key()),
    "p256": key_line(ec.generate_private_key(ec.SECP256R1()).public_key()),
    "p384": key_line(ec.generate_private_key(ec.SECP384R1()).public_key()),
    **{f"rsa{bits}": key_line(rsa_public_key(bits)) for bits in (2047, 2048, 3072, 8192, 8193)},
}
OPEN_ROLE = {
    "key_type": "ca",
    "allow_user_certificates": True,
    "allow_host_certificates": True,
    "allowed_users": "*",
    "allowed_domains": "*",
}
REQUEST = {"public_key": KEYS["ed25519"], "valid_principals": "ada"}
TEMPLATE = "{{identity.entity.metadata.login}}"


@pytest.fixture
async def ssh(leader: Any) -> Mounted:
    mount = await Mounted.new(leader, "ssh")
    await mount.tune(default_lease_ttl=1000, max_lease_ttl=5000)
    await mount.write("config/ca", key_type="ed25519")
    return mount


async def sign(ssh: Mounted, role: dict, body: dict) -> Any:
    """Write the role `limited`, and return the certificate that it signs for a request."""
    await ssh.write("roles/limited", **OPEN_ROLE | role)
    response = await ssh.write("sign/limited", **REQUEST | body)
    return load_ssh_public_identity(response["signed_key"].encode())


@pytest.mark.parametrize(
    ("role", "body", "backdated", "lifetime"),
    [
        ({}, {}, 30, 1000),
        ({}, {"ttl": 5000}, 30, 5000),
        ({"ttl": 200}, {}, 30, 200),
        ({"ttl": 200}, {"ttl": 201}, 30, 201),
        ({"ttl": 5001}, {}, 30, 5000),
        ({"max_ttl": 999}, {}, 30, 999),
        ({"max_ttl": 1001}, {}, 30, 1000),
        ({"not_before_duration": 90}, {}, 90, 1000),
    ],
)
async def test_lifetime(ssh: Mounted, role: dict, body: dict, backdated: int, lifetime: int) -> None:
    certificate = await sign(ssh, role, body)
    assert (certificate.valid_after, certificate.valid_before) == (NOW - backdated, NOW + lifetime)


@pytest.mark.parametrize(
    ("role", "field", "accepted", "refused"),
    [
        ({}, "ttl", 5000, 5001),
        ({"max_ttl": 2000}, "ttl", 2000, 2001),
        ({"max_ttl": 6000}, "ttl", 6000, 6001),
        ({}, "cert_type", "host", "other"),
        ({"allow_host_certificates": False}, "cert_type", "user", "host"),
        ({"allow_user_certificates": False}, "cert_type", "host", "user"),
        ({"allow_user_certificates": False}, "cert_type", "host", ""),
        ({}, "key_id", "", "mine"),
        ({"allow_user_key_ids": True}, "key_id", "a b", "a\nb"),
        pytest.param({"allow_user_key_ids": True}, "key_id", "a" * 4096, "a" * 4097, id="long key_id"),
        ({}, "valid_principals", "ada", ""),
        ({}, "valid_principals", ["a", "b"], ["a,b"]),
        ({}, "valid_principals", list(map(str, range(256))), list(map(str, range(257)))),
        ({"allowed_users": "ada,bob"}, "valid_principals", "ada,bob", "ada,root"),
        ({"allowed_users": "ada,bob"}, "valid_principals", "bob", "bo"),
        ({"allowed_users": "ada,*"}, "valid_principals", "ada", "root"),
        ({"allowed_users": "ada", "allow_subdomains": True}, "valid_principals", "ada", "x.ada"),
        ({"allowed_users": "ada", "default_user": "root"}, "valid_principals", "ada", ""),
        ({"allowed_users": "", "allow_empty_principals": True}, "valid_principals", "", "ada"),
        (
            {"default_user": TEMPLATE, "default_user_template": True, "allow_empty_principals": True},
            "valid_principals",
            "ada",
            "",
        ),
        ({}, "extensions", {}, {"permit-pty": ""}),
        ({"allowed_extensions": "ab,c"}, "extensions", {"ab": "", "c": ""}, {"a": "", "c": ""}),
        ({"allowed_extensions": "*"}, "extensions", {"a": ""}, {"a\n": ""}),
        ({}, "critical_options", {"a": "b" * 4096}, {"a": "b" * 4097}),
        ({"allowed_critical_options": "a,b"}, "critical_options", {"a": "1"}, {"a": "1", "c": "1"}),
    ],
)
async def test_request_field(ssh: Mounted, role: dict, field: str, accepted: Any, refused: Any) -> None:
    await sign(ssh, role, {field: accepted})
    assert field in await ssh.refusal("sign/limited", **REQUEST | {field: refused})


@pytest.mark.parametrize(
    ("flags", "accepted"),
    [
        ({}, []),
        ({"allow_bare_domains": True}, ["a.test"]),
        ({"allow_subdomains": True}, ["x.a.test", "y.x.a.test"]),
    ],
)
async def test_host_names(ssh: Mounted, flags: dict, accepted: list[str]) -> None:
    await ssh.write("roles/limited", **OPEN_ROLE | flags | {"allowed_domains": "a.test", "default_user": "a.test"})
    for name in ("", "a.test", "x.a.test", "y.x.a.test", "xa.test", "x.a.test.other"):
        status = await ssh.status("POST", "sign/limited", **REQUEST | {"cert_type": "host", "valid_principals": name})
        assert status == (200 if name in accepted else 400), name


@pytest.mark.parametrize(
    ("lengths", "accepted"),
    [
        ({}, ["ed25519", "p256", "p384", "rsa2048", "rsa3072", "rsa8192"]),
        ({"rsa": 3072}, ["rsa3072"]),
        ({"ssh-rsa": [2048, 8192]}, ["rsa2048", "rsa8192"]),
        ({"ec": 256}, ["p256"]),
        ({"ecdsa": 384}, ["p384"]),
        ({"ecdsa-sha2-nistp256": 0}, ["p256"]),
        ({"ed25519": 256}, ["ed25519"]),
    ],
)
async def test_key_types_and_sizes(ssh: Mounted, lengths: dict, accepted: list[str]) -> None:
    await ssh.write("roles/limited", **OPEN_ROLE, allowed_user_key_lengths=lengths)
    for name, line in KEYS.items():
        status = await ssh.status("POST", "sign/limited", **REQUEST | {"public_key": line})
        assert status == (200 if name in accepted else 400), name
    status = await ssh.status("POST", "issue/limited", valid_principals="ada", key_type="ed25519")
    assert status == (200 if "ed25519" in accepted else 400)


@pytest.mark.parametrize(
    ("role", "body", "attribute", "expected"),
    [
        ({"default_user": "bob"}, {"valid_principals": ""}, "valid_principals", [b"bob"]),
        ({}, {}, "type", SSHCertificateType.USER),
        ({}, {"cert_type": "host"}, "type", SSHCertificateType.HOST),
        ({"default_user": "bob"}, {}, "valid_principals", [b"ada"]),
        ({"default_critical_options": {"a": "1"}}, {"critical_options": {}}, "critical_options", {b"a": b"1"}),
        ({"default_critical_options": {"a": "1"}}, {"critical_options": {"b": "2"}}, "critical_options", {b"b": b"2"}),
        ({"default_extensions": {"a": TEMPLATE}}, {}, "extensions", {b"a": TEMPLATE.encode()}),
        ({"default_extensions": {"a": TEMPLATE}, "default_extensions_template": True}, {}, "extensions", {}),
        (
            {"default_extensions": {"a": ""}, "allowed_extensions": "b"},
            {"extensions": {"b": ""}},
            "extensions",
            {b"b": b""},
        ),
        ({"key_id_format": "{{role_name}}-{{token_display_name}}"}, {}, "key_id", b"limited-root"),
        ({"allow_user_key_ids": True}, {"key_id": "mine"}, "key_id", b"mine"),
    ],
)
async def test_defaults(ssh: Mounted, role: dict, body: dict, attribute: str, expected: Any) -> None:
    assert getattr(await sign(ssh, role, body), attribute) == expected


@pytest.mark.parametrize(
    ("flag", "role", "login", "body"),
    [
        ("allowed_users_template", {"allowed_users": TEMPLATE}, "ada", {}),
        ("default_user_template", {"allowed_users": "ada", "default_user": TEMPLATE}, "ada", {"valid_principals": ""}),
        (
            "allowed_domains_template",
            {"allowed_domains": TEMPLATE, "allow_bare_domains": True},
            "ada",
            {"cert_type": "host"},
        ),
        (
            "allow_commas_in_identity_templates",
            {"allowed_users": TEMPLATE, "allowed_users_template": True},
            "ada,b",
            {},
        ),
    ],
)
async def test_a_template_needs_its_flag(ssh: Mounted, flag: str, role: dict, login: str, body: dict) -> None:
    token = await ssh.token_of_entity(login=login)
    for enabled, status in ((False, 400), (True, 200)):
        await ssh.write("roles/limited", **OPEN_ROLE | role | {flag: enabled})
        assert await ssh.status("POST", "sign/limited", token, **REQUEST | body) == status


@pytest.mark.parametrize("allows_commas", [False, True])
@pytest.mark.parametrize(
    ("role", "body"),
    [
        ({"allowed_users": TEMPLATE, "allowed_users_template": True}, {"valid_principals": "*"}),
        ({"allowed_users": "*", "default_user": TEMPLATE, "default_user_template": True}, {"valid_principals": ""}),
        (
            {
                "allowed_domains": f"{TEMPLATE}.example.com",
                "allowed_domains_template": True,
                "allow_bare_domains": True,
            },
            {"cert_type": "host", "valid_principals": "*.example.com"},
        ),
    ],
)
async def test_a_template_gives_no_wildcard(ssh: Mounted, role: dict, body: dict, allows_commas: bool) -> None:
    await ssh.write("roles/limited", **OPEN_ROLE | role, allow_commas_in_identity_templates=allows_commas)
    for login, status in (("*", 400), ("ada", 200)):
        token = await ssh.token_of_entity(login=login)
        principals = {"valid_principals": body["valid_principals"].replace("*", login)}
        assert await ssh.status("POST", "sign/limited", token, **REQUEST | body | principals) == status


async def test_an_entity_needs_a_value_for_a_templated_extension(ssh: Mounted) -> None:
    await ssh.write("roles/limited", **OPEN_ROLE, default_extensions={"a": TEMPLATE}, default_extensions_template=True)
    for metadata, status in (({"team": "a"}, 400), ({"login": "ada"}, 200)):
        token = await ssh.token_of_entity(**metadata)
        assert await ssh.status("POST", "sign/limited", token, **REQUEST) == status


@pytest.mark.parametrize(
    ("role", "field", "accepted", "refused"),
    [
        ({"max_ttl": 100}, "ttl", 100, 101),
        ({"allow_host_certificates": False}, "allow_user_certificates", True, False),
        ({}, "issuer_ref", "default", "other"),
    ],
)
async def test_role_field(ssh: Mounted, role: dict, field: str, accepted: Any, refused: Any) -> None:
    await ssh.write("roles/limited", **OPEN_ROLE | role | {field: accepted})
    assert field in await ssh.refusal("roles/limited", **OPEN_ROLE | role | {field: refused})
