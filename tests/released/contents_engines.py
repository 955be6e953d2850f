# SPDX-License-Identifier: GPL-3.0-or-later
"""The PKI, SSH and transit data, with questions that read every stored field and use every key.

CAs and stored certificates last until 2191. No question expects the refusal of a feature that may be added later.
"""

from __future__ import annotations

import base64
import time
from typing import Any

from contents import LONG, QuestionRecorder
from contents_identity import LASTING, entity
from contents_logins import login, user
from faults import Fault
from signed import signed_contents

CA_END, END = "2191-01-01T00:00:00Z", "2190-01-01T00:00:00Z"
MOUNT = {"default_lease_ttl": "1h", "max_lease_ttl": "1700000h"}
TEXT, OTHER = (base64.b64encode(text).decode() for text in ("Grüße".encode() + bytes(range(8)), b"another text"))
SYMMETRIC, RSA = ("aes256-gcm96", "aes128-gcm96", "chacha20-poly1305"), ("rsa-2048", "rsa-3072", "rsa-4096")
CURVES = ("ed25519", "ecdsa-p256", "ecdsa-p384", "ecdsa-p521")
WEB = {"allowed_domains": ["example.com"], "allow_subdomains": True, "key_type": "ec", "ttl": "1h"}
OPS = {
    "key_type": "ca",
    "allow_user_certificates": True,
    "allowed_users": "ops,deploy",
    "default_user": "ops",
    "ttl": "30m",
}
# No field has its default.
PKI_ROLE = {
    "issuer_ref": "rsa",
    "ttl": "2h",
    "max_ttl": "3h",
    "allowed_domains": ["example.com", "*.example.org", "{{identity.entity.name}}.test"],
    "allow_bare_domains": True,
    "allow_subdomains": True,
    "allow_glob_domains": True,
    "allowed_domains_template": True,
    "allow_globs_in_identity_templates": True,
    "allow_wildcard_certificates": False,
    "allow_localhost": False,
    "allow_token_displayname": True,
    "enforce_hostnames": False,
    "allowed_ip_sans_cidr": ["192.0.2.0/24", "2001:db8::/32"],
    "allowed_uri_sans": ["spiffe://example.com/*"],
    "allowed_uri_sans_template": True,
    "allowed_serial_numbers": ["A-*"],
    "allowed_other_sans": ["1.3.6.1.4.1.311.20.2.3;UTF8:*@example.com"],
    "serial_number_source": "json",
    "allowed_user_ids": ["u*"],
    "require_cn": False,
    "cn_validations": ["hostname"],
    "use_csr_common_name": False,
    "use_csr_sans": False,
    "country": ["DE"],
    "province": ["Thüringen"],
    "locality": ["Jena"],
    "street_address": ["Markt 1"],
    "postal_code": ["07743"],
    "ou": ["Küche", "Keller"],
    "organization": ["Äpfel & Öl"],
    "key_type": "ec",
    "key_bits": 384,
    "signature_bits": 384,
    "use_pss": True,
    "key_usage": ["DigitalSignature"],
    "ext_key_usage": ["TimeStamping"],
    "ext_key_usage_oids": ["1.3.6.1.4.1.311.20.2.2"],
    "server_flag": False,
    "client_flag": False,
    "code_signing_flag": True,
    "email_protection_flag": True,
    "policy_identifiers": ["2.23.140.1.2.1"],
    "not_before_duration": "5m",
    "basic_constraints_valid_for_non_ca": True,
    "not_before_bound": "forbid",
    "not_after_bound": "ttl-limited",
    "no_store": True,
}
SSH_ROLE = {
    "key_type": "ca",
    "allow_user_certificates": True,
    "allow_host_certificates": True,
    "allowed_users": "ops,{{identity.entity.name}}",
    "default_user": "{{identity.entity.name}}",
    "allowed_domains": "example.com",
    "allow_bare_domains": True,
    "allow_subdomains": True,
    "allow_empty_principals": True,
    "allowed_users_template": True,
    "default_user_template": True,
    "allowed_domains_template": True,
    "default_extensions_template": True,
    "allow_commas_in_identity_templates": True,
    "ttl": "2h",
    "max_ttl": "3h",
    "not_before_duration": "5m",
    "allowed_critical_options": "source-address",
    "allowed_extensions": "permit-pty",
    "default_critical_options": {"force-command": "uptime"},
    "default_extensions": {"login@example.com": "{{identity.entity.name}}"},
    "allow_user_key_ids": True,
    "key_id_format": "{{role_name}}-{{public_key_hash}}",
    "algorithm_signer": "rsa-sha2-512",
    "allowed_user_key_lengths": {"ed25519": 0, "rsa": [3072, 4096]},
}


def fill(recorder: QuestionRecorder) -> None:
    """Write the data of all three engines."""
    _person(recorder)
    some(recorder, (*SYMMETRIC, *RSA, *CURVES))
    _issuers(recorder)
    _pki_roles(recorder)
    _tidied(recorder)
    _ssh_keys(recorder)
    _transit_settings(recorder)
    recorder.ask("GET sys/mounts")


def some(
    recorder: QuestionRecorder, kinds: tuple[str, ...] = ("aes256-gcm96", "rsa-2048", "ed25519", "ecdsa-p256")
) -> None:
    """Write what most teams have, and what OpenBao and Vault support too. `kinds` are types of transit keys."""
    recorder.tokens["nobody"] = ""
    _two_tiers(recorder)
    _ssh(recorder, "ssh", key_type="ed25519")
    _mount(recorder, "transit", "transit")
    for kind in kinds:
        _transit_key(recorder, kind)
    recorder.ask("LIST transit/keys")


def describe(recorder: QuestionRecorder) -> None:
    """Add the current contents to the questions about signed data. Raise Fault if they are not as expected."""
    for question in recorder.questions:
        if (signed := question.get("signed")) and not question.get("last"):
            method, _, path = question["ask"].partition(" ")
            now = signed_contents(
                recorder.server.program, signed, recorder.put(path, question["body"], question["by"], method).data
            )
            if not now or not signed["says"].items() <= now.items():
                raise Fault(f"{question['ask']}: {signed['says']} was written, and {now} is read")
            signed["says"] = now


def _mount(recorder: QuestionRecorder, path: str, kind: str) -> None:
    recorder.put(f"sys/mounts/{path}", {"type": kind, "config": MOUNT})


def _set(recorder: QuestionRecorder, path: str, body: dict[str, Any]) -> None:
    recorder.put(path, body)
    recorder.ask(f"GET {path}")


def _signs(recorder: QuestionRecorder, path: str, body: dict[str, Any], ca: str, **extra: Any) -> None:
    field = "certificate" if ca.startswith("-----") else "signed_key"
    recorder.ask(f"POST {path}", body=body, fields=(), signed={"in": field, "by": ca, "says": {}}, **extra)


def _crl(recorder: QuestionRecorder, issuer: str, ca: str, *revoked: dict[str, Any], **extra: Any) -> None:
    says = {
        "revoked": sorted(entry["serial_number"].replace(":", "").lstrip("0") for entry in revoked),
        "current": True,
    }
    recorder.ask(f"GET {issuer}/crl", by="nobody", fields=(), signed={"in": "crl", "by": ca, "says": says}, **extra)


def _issued(recorder: QuestionRecorder, mount: str, path: str, name: str, *, revoked: bool = False) -> dict[str, Any]:
    """Issue a lasting certificate. With no_store, only its revocation stores it."""
    certificate: dict[str, Any] = recorder.put(
        f"{mount}/{path}", {"common_name": f"{name}.example.com", "not_after": END}
    ).data
    if revoked:
        recorder.put(f"{mount}/revoke", {"certificate": certificate["certificate"]})
    recorder.ask(f"GET {mount}/cert/{certificate['serial_number']}", by="nobody", of=f" ({name})")
    return certificate


def _root(recorder: QuestionRecorder, mount: str, name: str, kind: str = "internal", **extra: Any) -> dict[str, Any]:
    body = {"common_name": f"Root {name}", "issuer_name": name, "not_after": CA_END, **extra}
    return dict(recorder.put(f"{mount}/root/generate/{kind}", body).data)


def _intermediate(recorder: QuestionRecorder, mount: str, name: str, parent: str) -> dict[str, Any]:
    csr = recorder.put(
        f"{mount}/intermediate/generate/internal", {"common_name": f"CA {name}", "key_type": "ec", "key_name": name}
    ).data["csr"]
    generated: dict[str, Any] = recorder.put(
        f"{parent}/sign-intermediate", {"csr": csr, "common_name": f"CA {name}", "not_after": CA_END}
    ).data
    imported = recorder.put(
        f"{mount}/intermediate/set-signed", {"certificate": f"{generated['certificate']}\n{generated['issuing_ca']}"}
    ).data
    recorder.put(f"{mount}/issuer/{imported['imported_issuers'][0]}", {"issuer_name": name})
    return generated


def _everything_in(recorder: QuestionRecorder, mount: str) -> None:
    for kind in ("issuer", "key"):
        for entry in recorder.put(f"{mount}/{kind}s", method="LIST").data["keys"]:
            recorder.ask(f"GET {mount}/{kind}/{entry}")
        recorder.ask(f"LIST {mount}/{kind}s")
        recorder.ask(f"GET {mount}/config/{kind}s")
    for ask in ("LIST {}/certs", "LIST {}/certs/revoked", "LIST {}/roles", "GET {}/cert/ca_chain"):
        recorder.ask(ask.format(mount))


def _person(recorder: QuestionRecorder) -> None:
    """Create the token `ann`, with an entity and a policy whose template may contain a slash."""
    recorder.put("sys/auth/userpass", {"type": "userpass", "config": LASTING})
    recorder.put("sys/mounts/plain", {"type": "kv"})
    for name, allowed in (("slashes", True), ("no-slashes", False)):
        rule = f'path "plain/{name}/{{{{identity.entity.metadata.project}}}}/*" {{ capabilities = ["read"] }}'
        _set(recorder, f"sys/policies/acl/{name}", {"policy": rule, "allow_slashes_in_identity_templates": allowed})
        recorder.put(f"plain/{name}/acme/shop/app", {"a": 1})
        recorder.ask(f"GET plain/{name}/acme/shop/app", 200 if allowed else 403, by="ann")
    recorder.put("sys/policies/acl/signs", {"policy": 'path "+/+/every-field" { capabilities = ["update"] }'})
    user(recorder, "ann", token_policies=["slashes", "no-slashes", "signs"])
    entity(recorder, "ann", {"userpass": "ann"}, metadata={"project": "acme/shop"})
    login(recorder, "ann", "userpass/login/ann", {"password": "password of ann"})


def _two_tiers(recorder: QuestionRecorder) -> None:
    """Create a root CA, and two intermediate CAs in another mount. The first is replaced and revoked."""
    for mount in ("root-ca", "pki"):
        _mount(recorder, mount, "pki")
    root = _root(recorder, "root-ca", "top", key_type="ec")["certificate"]
    _set(recorder, "pki/config/urls", {"crl_distribution_points": ["http://pki.example.com/v1/pki/crl"]})
    _set(recorder, "pki/roles/web", WEB)
    _set(recorder, "pki/roles/unstored", WEB | {"no_store": True})
    for name in ("former", "present"):
        ca, issuer = _intermediate(recorder, "pki", name, "root-ca/root"), f"pki/issuer/{name}"
        recorder.put("pki/config/issuers", {"default": name})
        valid = _issued(recorder, "pki", "issue/web", f"valid-{name}")
        revoked = [
            _issued(recorder, "pki", f"issue/{role}", f"{role}-{name}", revoked=True) for role in ("web", "unstored")
        ]
        _crl(recorder, issuer, ca["certificate"], *revoked)
        recorder.ask("POST pki/revoke", body={"serial_number": valid["serial_number"]}, last=True)
        _crl(recorder, issuer, ca["certificate"], *revoked, valid, last=True, of=" (one more revoked)")
        if name == "former":
            recorder.put("root-ca/revoke", {"serial_number": ca["serial_number"]})
            _crl(recorder, "root-ca/issuer/top", root, ca)
    _signs(recorder, "pki/issue/unstored", {"common_name": "www.example.com"}, ca["certificate"])
    _signs(recorder, "pki/issue/web", {"common_name": "www.example.com"}, ca["certificate"], last=True)
    recorder.ask("POST pki/issue/web", 400, body={"common_name": "www.example.net"})
    _everything_in(recorder, "pki")


def _issuers(recorder: QuestionRecorder) -> None:
    """Create each type of key, issuers in every state, and a key that waits for its certificate."""
    for mount in ("many", "gone"):
        _mount(recorder, mount, "pki")
    for name, extra in (("web", {}), ("unstored", {"no_store": True})):
        recorder.put(f"many/roles/{name}", WEB | extra)
    _set(
        recorder,
        "many/config/cluster",
        {"path": "https://pki.example.com/v1/many", "aia_path": "http://pki.example.com/v1/many"},
    )
    urls = {
        "crl_distribution_points": ["{{cluster_aia_path}}/issuer/{{issuer_id}}/crl/der"],
        "issuing_certificates": ["{{cluster_path}}/ca"],
    }
    _set(recorder, "many/config/urls", urls | {"enable_templating": True})
    kinds = {"rsa": ("rsa", 2048), "p384": ("ec", 384), "p521": ("ec", 521), "ed25519": ("ed25519", 0)}
    roots = {
        name: _root(recorder, "many", name, key_type=kind, key_bits=bits, key_name=name)
        for name, (kind, bits) in kinds.items()
    }
    outside = roots["imported"] = _root(recorder, "gone", "imported", "exported", key_type="rsa", key_bits=3072)
    (imported,) = recorder.put(
        "many/config/ca", {"pem_bundle": f"{outside['private_key']}\n{outside['certificate']}"}
    ).data["imported_issuers"]
    own = {
        "issuer_name": "imported",
        "leaf_not_after_behavior": "truncate",
        "revocation_signature_algorithm": "SHA512WithRSA",
    }
    own |= {"manual_chain": ["self", "rsa"], "crl_distribution_points": ["http://old.example.com/{{issuer_id}}.crl"]}
    recorder.put(
        f"many/issuer/{imported}",
        own | {"enable_aia_url_templating": True, "usage": "issuing-certificates,crl-signing"},
    )
    revoked = {
        name: [_issued(recorder, "many", f"issuer/{name}/issue/web", f"of-{name}", revoked=True)] for name in roots
    }
    for name in ("revoked", "deleted"):
        revoked["p384"].append(_intermediate(recorder, "many", name, "many/issuer/p384"))
        recorder.put(f"many/issuer/{name}/revoke")
    recorder.ask("POST many/issuer/revoked/issue/unstored", 400, body={"common_name": "www.example.com"})
    for kind in ("issuer", "key"):
        recorder.put(f"many/{kind}/deleted", method="DELETE")
    roots["again"], revoked["again"] = (
        _root(recorder, "many", "again", "existing", key_ref="p521", common_name="Root p521"),
        revoked["p521"],
    )
    for name, root in roots.items():
        _crl(recorder, f"many/issuer/{name}", root["certificate"], *revoked[name])
        _signs(recorder, f"many/issuer/{name}/issue/unstored", {"common_name": "www.example.com"}, root["certificate"])
    csr = recorder.put(
        "many/intermediate/generate/internal", {"common_name": "CA waiting", "key_type": "ec", "key_name": "waiting"}
    ).data["csr"]
    waiting = recorder.put("gone/root/sign-intermediate", {"csr": csr, "not_after": CA_END}).data["certificate"]
    recorder.put("many/config/issuers", {"default": "ed25519", "default_follows_latest_issuer": True})
    recorder.put("many/config/keys", {"default": "p384"})
    recorder.ask("POST many/intermediate/set-signed", body={"certificate": waiting}, last=True)
    _signs(
        recorder,
        "many/issue/unstored",
        {"common_name": "www.example.com"},
        waiting,
        last=True,
        of=" (of the key that waited)",
    )
    recorder.put("sys/mounts/gone", method="DELETE")
    recorder.ask("LIST gone/issuers", 404)
    crl = {
        "expiry": "48h",
        "auto_rebuild": True,
        "auto_rebuild_grace_period": "30h",
        "allow_expired_cert_revocation": True,
    }
    _set(recorder, "many/config/crl", crl | {"ocsp_disable": True, "ocsp_expiry": "1h", "delta_rebuild_interval": "5m"})
    tidy = {
        "enabled": False,
        "interval_duration": "2h",
        "tidy_cert_store": False,
        "tidy_expired_issuers": True,
        "safety_buffer": "3h",
    }
    _set(
        recorder,
        "many/config/auto-tidy",
        tidy | {"revoked_safety_buffer": "4h", "issuer_safety_buffer": "5h", "pause_duration": "1s"},
    )
    _everything_in(recorder, "many")


def _pki_roles(recorder: QuestionRecorder) -> None:
    """Create roles with every field, and a refused request for each restriction."""
    ca = recorder.put("many/issuer/rsa", method="GET").data["certificate"]
    _set(recorder, "many/roles/every-field", PKI_ROLE)
    names = {
        "common_name": "ann.test",
        "alt_names": "example.com,a.example.org",
        "ip_sans": "192.0.2.1,2001:db8::1",
        "user_ids": "u1",
    }
    _signs(
        recorder,
        "many/issue/every-field",
        names | {"uri_sans": "spiffe://example.com/a", "serial_number": "A-1"},
        ca,
        by="ann",
    )
    for field, value in (
        ("common_name", "other.test"),
        ("common_name", "ann@example.com"),
        ("alt_names", "localhost"),
        ("alt_names", "*.example.com"),
        ("ip_sans", "198.51.100.1"),
        ("uri_sans", "spiffe://example.net/a"),
        ("serial_number", "B-1"),
        ("user_ids", "x"),
        ("other_sans", "1.3.6.1.4.1.311.20.2.3;UTF8:a@example.net"),
        ("not_after", END),
        ("not_before", "2020-01-01T00:00:00Z"),
    ):
        recorder.ask(
            "POST many/issue/every-field", 400, by="ann", body=names | {field: value}, of=f" ({field} {value})"
        )
    fixed = {
        "allow_any_name": True,
        "allow_ip_sans": False,
        "key_type": "any",
        "not_before": "2020-01-01T00:00:00Z",
        "not_after": END,
    }
    policies = '[{"oid": "2.23.140.1.2.2", "cps": "http://pki.example.com/cps", "notice": "for tests"}]'
    _set(recorder, "many/roles/fixed", fixed | {"issuer_ref": "rsa", "no_store": True, "policy_identifiers": policies})
    _signs(recorder, "many/issue/fixed", {"common_name": "any.test", "key_type": "ed25519"}, ca)
    recorder.put("many/roles/deleted", WEB)
    recorder.put("many/roles/deleted", method="DELETE")
    recorder.ask("GET many/roles/deleted", 404)


def _tidied(recorder: QuestionRecorder) -> None:
    """Create expired certificates, one of them revoked, and tidy them away."""
    serials = [
        recorder.put("many/issue/web", {"common_name": "short.example.com", "ttl": "1s"}).data["serial_number"]
        for _ in range(2)
    ]
    recorder.put("many/revoke", {"serial_number": serials[0]})
    time.sleep(3)
    recorder.put("many/tidy", {"tidy_cert_store": True, "tidy_revoked_certs": True, "safety_buffer": "1s"})
    for serial in serials:
        recorder.ask(f"GET many/cert/{serial}", 404, of=" (tidied)")


def _ssh(recorder: QuestionRecorder, mount: str, **key: Any) -> str:
    """Mount an SSH CA, let it sign its own public key, and return that key."""
    _mount(recorder, mount, "ssh")
    _set(recorder, f"{mount}/config/ca", key)
    _set(recorder, f"{mount}/roles/ops", OPS | {"default_extensions": {"permit-pty": ""}})
    ca = str(recorder.put(f"{mount}/config/ca", method="GET").data["public_key"])
    _signs(recorder, f"{mount}/sign/ops", {"public_key": ca}, ca)
    recorder.ask(f"POST {mount}/sign/ops", 400, body={"public_key": ca, "valid_principals": "root"})
    recorder.ask(f"LIST {mount}/roles")
    return ca


def _ssh_keys(recorder: QuestionRecorder) -> None:
    """Create the other types of key, an imported and a deleted one, and a role with every field."""
    ca, key = _ssh(recorder, "ssh-rsa", key_bits=2048), recorder.put("ssh/config/ca", method="GET").data["public_key"]
    _set(recorder, "ssh-rsa/roles/every-field", SSH_ROLE)
    _set(recorder, "ssh-rsa/roles/ann@example.com", OPS)
    _signs(recorder, "ssh-rsa/sign/every-field", {"public_key": key}, ca, by="ann")
    host = {"public_key": key, "cert_type": "host", "valid_principals": "example.com,www.example.com", "key_id": "www"}
    _signs(recorder, "ssh-rsa/sign/every-field", host, ca, by="ann", of=" (a host)")
    refused = {"valid_principals": "root", "ttl": "4h", "public_key": ca, "extensions": {"permit-user-rc": ""}}
    for field, value in (refused | {"critical_options": {"force-command": "sh"}}).items():
        recorder.ask(
            "POST ssh-rsa/sign/every-field", 400, by="ann", body={"public_key": key, field: value}, of=f" ({field})"
        )
    private = recorder.put("ssh/issue/ops", {"key_type": "ec", "key_bits": 384}).data
    _ssh(
        recorder,
        "team/ssh",
        private_key=private["private_key"],
        public_key=_key_in(private["signed_key"]) + " an imported key\n",
    )
    _mount(recorder, "ssh-deleted", "ssh")
    recorder.put("ssh-deleted/config/ca", {"key_type": "ec"})
    recorder.put("ssh-deleted/roles/ops", OPS)
    recorder.put("ssh-deleted/config/ca", method="DELETE")
    recorder.ask("POST ssh-deleted/sign/ops", 400, body={"public_key": key})


def _key_in(certificate: str) -> str:
    """Return the public key of an ECDSA certificate, which begins with its type, a nonce, the curve and the point."""
    name, rest, parts = certificate.partition("-cert")[0], base64.b64decode(certificate.split()[1]), []
    for _ in range(4):
        end = 4 + int.from_bytes(rest[:4])
        parts, rest = [*parts, rest[:end]], rest[end:]
    return f"{name} {base64.b64encode(len(name).to_bytes(4) + name.encode() + parts[2] + parts[3]).decode()}"


def _transit_key(recorder: QuestionRecorder, kind: str) -> None:
    """Create a key with two versions, and record what each has encrypted and signed."""
    recorder.put(f"transit/keys/{kind}", {"type": kind})
    for version in (1, 2):
        of = f" (version {version})"
        if version == 2:
            recorder.put(f"transit/keys/{kind}/rotate")
        mac = recorder.put(f"transit/hmac/{kind}", {"input": TEXT}).data
        recorder.ask(f"POST transit/hmac/{kind}", body={"input": TEXT, "key_version": version}, data=mac, of=of)
        if kind not in CURVES:
            extra = {"associated_data": OTHER} if kind in SYMMETRIC and version == 2 else {}
            recorder.ask(
                f"POST transit/decrypt/{kind}",
                body=_encrypted(recorder, kind, **extra),
                data={"plaintext": TEXT},
                of=of,
            )
        if kind not in SYMMETRIC:
            others = {"hash_algorithm": "sha2-512", "marshaling_algorithm": "jws", "signature_algorithm": "pkcs1v15"}
            body = {"input": TEXT} | (others if version == 2 and kind != "ed25519" else {})
            proof = body | {"signature": recorder.put(f"transit/sign/{kind}", body).data["signature"]}
            recorder.ask(f"POST transit/verify/{kind}", body=proof, data={"valid": True}, of=of)
    if kind not in SYMMETRIC:
        recorder.ask(
            f"POST transit/verify/{kind}", body=proof | {"input": OTHER}, data={"valid": False}, of=" (another text)"
        )
        recorder.ask(
            f"POST transit/sign/{kind}",
            body=body,
            fields=("key_version",) if "ecdsa" in kind else ("key_version", "signature"),
        )
    if kind not in CURVES:
        recorder.ask(f"POST transit/encrypt/{kind}", body={"plaintext": TEXT}, fields=("key_version",))
    recorder.ask(f"GET transit/keys/{kind}")


def _encrypted(recorder: QuestionRecorder, name: str, **extra: str) -> dict[str, str]:
    """Return a ciphertext of TEXT."""
    return {
        "ciphertext": recorder.put(f"transit/encrypt/{name}", {"plaintext": TEXT, **extra}).data["ciphertext"],
        **extra,
    }


def _transit_settings(recorder: QuestionRecorder) -> None:
    """Create retired and trimmed versions, a backup, a data key, a deleted key and a self-rotating key."""
    recorder.put(
        "transit/keys/retired", {"exportable": True, "allow_plaintext_backup": True, "auto_rotate_period": LONG}
    )
    texts = {}
    for version in range(1, 5):
        texts[version] = _encrypted(recorder, "retired")
        recorder.ask(
            "POST transit/decrypt/retired", 200 if version > 2 else 400, body=texts[version], of=f" (version {version})"
        )
        recorder.put("transit/keys/retired/rotate")
    recorder.put(
        "transit/keys/retired/config",
        {"min_decryption_version": 3, "min_encryption_version": 4, "deletion_allowed": True},
    )
    recorder.put("transit/keys/retired/trim", {"min_available_version": 2})
    recorder.ask("POST transit/encrypt/retired", 400, body={"plaintext": TEXT, "key_version": 3})
    recorder.ask("POST transit/rewrap/retired", body=texts[3], fields=("key_version",))
    for path in ("keys/retired", "export/encryption-key/retired", "export/hmac-key/retired"):
        recorder.ask(f"GET transit/{path}")
    recorder.ask("GET transit/export/encryption-key/aes256-gcm96", 400)
    recorder.ask(
        "POST transit/restore/copy", 204, body=recorder.put("transit/backup/retired", method="GET").data, last=True
    )
    for name in ("retired", "copy"):
        recorder.ask(f"POST transit/keys/{name}/rotate", data={"latest_version": 6}, last=True)
        for version, status in ((1, 400), (2, 200)):
            extra = {"last": True, "of": f" (back to version {version})"}
            recorder.ask(f"POST transit/keys/{name}/config", status, body={"min_decryption_version": version}, **extra)
            recorder.ask(f"POST transit/decrypt/{name}", status, body=texts[version], **extra)
    key = recorder.put("transit/datakey/plaintext/aes256-gcm96", {"bits": 512}).data
    recorder.ask(
        "POST transit/decrypt/aes256-gcm96",
        body={"ciphertext": key["ciphertext"]},
        data={"plaintext": key["plaintext"]},
    )
    recorder.ask("POST transit/decrypt/deleted", 400, body=_encrypted(recorder, "deleted"))
    recorder.put("transit/keys/deleted/config", {"deletion_allowed": True})
    recorder.put("transit/keys/deleted", method="DELETE")
    recorder.put("transit/keys/hourly", {"auto_rotate_period": "1h"})
    recorder.ask("GET transit/keys/hourly", fields=("auto_rotate_period",))
    recorder.ask("POST transit/decrypt/hourly", body=_encrypted(recorder, "hourly"), data={"plaintext": TEXT})
    _set(recorder, "transit/config/keys", {"disable_upsert": True})
    recorder.ask("POST transit/encrypt/unknown", 400, body={"plaintext": TEXT})
