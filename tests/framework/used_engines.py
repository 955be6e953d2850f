# SPDX-License-Identifier: GPL-3.0-or-later
"""PKI, SSH and transit mounts that have been used.

Each function fills one, and returns a check for the cluster that it moves to.
"""

from __future__ import annotations

import base64
import typing as t

from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_ssh_public_identity, load_ssh_public_key

from framework.single_server import Api

Check = t.Callable[[Api], None]
TEXT = base64.b64encode(b"a message").decode()
CIPHERS, SIGNERS = (
    ("aes128-gcm96", "aes256-gcm96", "chacha20-poly1305", "rsa-2048"),
    ("ed25519", "ecdsa-p256", "ecdsa-p521", "rsa-2048"),
)


def ask(server: Api, path: str, method: str = "POST", **body: object) -> t.Any:
    response = server.request(method, path, body or None)
    assert response.ok, f"{path}: {response.text}"
    return response.json()["data"] if response.text else {}


def parsed(response: t.Any) -> x509.Certificate:
    return x509.load_pem_x509_certificate(response["certificate"].encode())


def revoked(server: Api, issuer: str) -> tuple[int, set[int]]:
    """Return the number and the entries of an issuer's CRL, after checking its signature."""
    crl = x509.load_pem_x509_crl(ask(server, f"pki/issuer/{issuer}/crl", "GET")["crl"].encode())
    assert crl.is_signature_valid(parsed(ask(server, f"pki/issuer/{issuer}", "GET")).public_key())
    return crl.extensions.get_extension_for_class(x509.CRLNumber).value.crl_number, {
        entry.serial_number for entry in crl
    }


def pki(old: Api) -> Check:
    for mount in ("pki", "unused-pki"):
        ask(old, f"sys/mounts/{mount}", type="pki")
    ask(old, "pki/root/generate/internal", common_name="root", issuer_name="root", ttl="700h")
    ask(old, "pki/config/urls", crl_distribution_points="http://ca.example/crl", ocsp_servers="http://ca.example")
    ask(old, "pki/config/crl", expiry="48h", auto_rebuild=True)
    ask(old, "pki/config/auto-tidy", enabled=True, tidy_cert_store=True, safety_buffer="24h")
    issuers = {}
    for name, kind in (("web", "ec"), ("lost", "ed25519")):
        csr = ask(old, "pki/intermediate/generate/internal", common_name=name, key_type=kind)["csr"]
        issuers[name] = ask(old, "pki/root/sign-intermediate", csr=csr, common_name=name, ttl="600h")
        (new_id,) = ask(old, "pki/intermediate/set-signed", certificate=issuers[name]["certificate"])[
            "imported_issuers"
        ]
        ask(old, f"pki/issuer/{new_id}", issuer_name=name, leaf_not_after_behavior="truncate", ocsp_servers="http://a")
    ask(old, "pki/issuer/lost/revoke")
    ask(
        old,
        "pki/roles/web",
        issuer_ref="web",
        allowed_domains="example.com",
        allow_subdomains=True,
        key_type="ec",
        ttl="1h",
    )
    ask(old, "pki/roles/plain")
    good, bad = (ask(old, "pki/issue/web", common_name=f"{name}.example.com") for name in ("good", "bad"))
    ask(old, "pki/revoke", serial_number=bad["serial_number"])
    before = revoked(old, "web")[0]

    def check(new: Api) -> None:
        first, entries = revoked(new, "web")
        assert first > before and entries == {parsed(bad).serial_number}
        assert revoked(new, "root")[1] == {parsed(issuers["lost"]).serial_number}
        assert ask(new, f"pki/cert/{bad['serial_number']}", "GET")["revocation_time"]
        parsed(good).verify_directly_issued_by(parsed(ask(new, "pki/issuer/web", "GET")))
        parsed(ask(new, "pki/issue/web", common_name="new.example.com")).verify_directly_issued_by(
            parsed(issuers["web"])
        )
        assert new.request("POST", "pki/issue/web", {"common_name": "example.org"}).status_code == 400
        ask(new, "pki/revoke", serial_number=good["serial_number"])
        ask(new, "pki/crl/rotate", "GET")
        second, entries = revoked(new, "web")
        assert second > first and entries == {parsed(one).serial_number for one in (good, bad)}
        ask(new, "unused-pki/root/generate/internal", common_name="other", key_type="ec")

    return check


def ssh(old: Api) -> Check:
    authorities = {}
    ask(old, "sys/mounts/unused-ssh", type="ssh")
    for kind, bits in (("ed25519", 0), ("rsa", 2048), ("ec", 256)):
        ask(old, f"sys/mounts/ssh-{kind}", type="ssh")
        authorities[f"ssh-{kind}"] = ask(old, f"ssh-{kind}/config/ca", key_type=kind, key_bits=bits)["public_key"]
        limits = {
            "allowed_users": "ann",
            "allowed_user_key_lengths": {"ed25519": 0},
            "default_extensions": {"permit-pty": ""},
        }
        ask(
            old,
            f"ssh-{kind}/roles/user",
            key_type="ca",
            allow_user_certificates=True,
            ttl="30m",
            not_before_duration=5,
            **limits,
        )
    body = {"public_key": authorities["ssh-ed25519"], "valid_principals": "ann"}

    def check(new: Api) -> None:
        for mount, public in authorities.items():
            signed = load_ssh_public_identity(ask(new, f"{mount}/sign/user", **body)["signed_key"].encode())
            signed.verify_cert_signature()
            assert signed.signature_key() == load_ssh_public_key(public.encode())
            assert (signed.valid_before - signed.valid_after, signed.extensions) == (1805, {b"permit-pty": b""})
            for wrong in ({"valid_principals": "root"}, {"public_key": authorities["ssh-rsa"]}):
                assert new.request("POST", f"{mount}/sign/user", body | wrong).status_code == 400

    return check


def transit(old: Api) -> Check:
    ask(old, "sys/mounts/transit", type="transit")
    ask(old, "transit/config/keys", disable_upsert=True)
    made = []
    for kind in {*CIPHERS, *SIGNERS}:
        for version in (1, 2):
            ask(old, f"transit/keys/{kind}", type=kind) if version == 1 else ask(old, f"transit/keys/{kind}/rotate")
            made.append((kind, "hmac", ask(old, f"transit/hmac/{kind}", input=TEXT)))
            if kind in CIPHERS:
                made.append((kind, "ciphertext", ask(old, f"transit/encrypt/{kind}", plaintext=TEXT)))
            if kind in SIGNERS:
                made.append((kind, "signature", ask(old, f"transit/sign/{kind}", input=TEXT)))
    ask(old, "transit/keys/trimmed", auto_rotate_period="720h")
    for _version in (2, 3):
        archived = ask(old, "transit/encrypt/trimmed", plaintext=TEXT)["ciphertext"]
        ask(old, "transit/keys/trimmed/rotate")
    ask(old, "transit/keys/trimmed/config", min_decryption_version=3, min_encryption_version=3)
    ask(old, "transit/keys/trimmed/trim", min_available_version=2)

    def check(new: Api) -> None:
        for kind in SIGNERS:
            made.append((kind, "signature", ask(new, f"transit/sign/{kind}", input=TEXT)))
        for kind in {*CIPHERS, *SIGNERS, "trimmed"}:
            ask(new, f"transit/keys/{kind}/rotate")
        for kind, field, response in made:
            if field == "ciphertext":
                assert ask(new, f"transit/decrypt/{kind}", ciphertext=response[field])["plaintext"] == TEXT
            else:
                assert ask(new, f"transit/verify/{kind}", input=TEXT, **{field: response[field]})["valid"], (
                    kind,
                    field,
                )
        assert new.request("POST", "transit/decrypt/trimmed", {"ciphertext": archived}).status_code == 400
        ask(new, "transit/keys/trimmed/config", min_decryption_version=2)
        assert ask(new, "transit/decrypt/trimmed", ciphertext=archived)["plaintext"] == TEXT
        assert not new.request("POST", "transit/encrypt/missing", {"plaintext": TEXT}).ok

    return check


ALL = (pki, ssh, transit)
