# SPDX-License-Identifier: GPL-3.0-or-later
"""One table of SSH roles and requests must get the same verdicts and certificates from all products."""

from __future__ import annotations

import os

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_ssh_public_identity

if not os.environ.get("BAO_BIN"):
    pytest.skip("no BAO_BIN names the program of an OpenBao or a Vault: SSH is not compared", allow_module_level=True)

from ansible_collections.holdfast.raft.tests.live.engines import both, shared

KEYS = [
    key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH).decode()
    for key in (
        ed25519.Ed25519PrivateKey.generate(),
        ec.generate_private_key(ec.SECP384R1()),
        rsa.generate_private_key(65537, 2048),
    )
]
USERS = {"allow_user_certificates": True, "allowed_users": "ada, bob", "default_user": "ada"}
HOSTS = {"allow_host_certificates": True, "allowed_domains": "example.com"}
ROLES = [
    USERS,
    {**USERS, "default_user": ""},
    {**USERS, "default_user": "root", "allowed_users": "ada,*"},
    {**USERS, "default_user": "", "allow_empty_principals": True},
    {
        **USERS,
        "allowed_users": "*",
        "allowed_extensions": "*",
        "allow_user_key_ids": True,
        "ttl": "1h",
        "max_ttl": "2h",
    },
    {
        **USERS,
        "allowed_extensions": "permit-pty",
        "allowed_critical_options": "source-address",
        "key_id_format": "{{role_name}}-x",
    },
    {
        **USERS,
        "default_extensions": {"permit-pty": ""},
        "default_critical_options": {"force-command": "id"},
        "not_before_duration": "5m",
    },
    {**USERS, "allowed_user_key_lengths": {"rsa": [3072, 4096], "ec": 384}},
    {**USERS, "allowed_user_key_lengths": {"ssh-rsa": 2048, "ed25519": 0, "ecdsa-sha2-nistp256": 0}},
    HOSTS,
    {**HOSTS, "allow_subdomains": True},
    {**HOSTS, "allow_bare_domains": True},
]
REQUESTS = [
    *({"public_key": key} for key in (*KEYS, f"{KEYS[0]} ada@laptop\n", KEYS[0].split()[1], KEYS[0][:-4])),
    *({"valid_principals": names} for names in ("bob,ada,bob", "Ada", "root", "ada,root")),
    *(
        {"cert_type": "host", "valid_principals": name}
        for name in ("example.com", "a.example.com", "aexample.com", "ada", "")
    ),
    *({"extensions": {name: ""}} for name in ("permit-pty", "permit-user-rc")),
    *({"critical_options": options} for options in ({"force-command": "sh"}, {"source-address": "10.0.0.0/8"})),
    {"key_id": "mine"},
    {"ttl": "3h"},
    {"cert_type": "other"},
]


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    with both("ssh", tmp_path_factory.mktemp("ssh")) as found:
        for server in found:
            assert server.write("ssh/config/ca", key_type="ed25519")
        yield found


def contents(data):
    if data is None:
        return None
    one = load_ssh_public_identity(data["signed_key"].encode())
    one.verify_cert_signature()
    return (
        one.public_key(),
        one.type,
        one.key_id,
        one.valid_principals,
        one.valid_before - one.valid_after,
        one.critical_options,
        one.extensions,
    )


@pytest.mark.parametrize("role", ROLES)
def test_a_role_gives_the_same_verdicts_and_certificates(servers, role):
    for server in servers:
        assert server.write("ssh/roles/a@b", key_type="ca", **role) is not None
    ours, theirs = shared(*(server.read("ssh/roles/a@b") for server in servers))
    assert not theirs.pop("allow_wildcards_in_identity_templates", False)  # holdfast never allows them.
    assert not ours.pop("allow_wildcards_in_identity_templates", False)
    assert ours == theirs
    for body in REQUESTS:
        ours, theirs = (contents(server.write("ssh/sign/a@b", **{"public_key": KEYS[0], **body})) for server in servers)
        assert ours == theirs, body
