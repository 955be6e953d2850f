# SPDX-License-Identifier: GPL-3.0-or-later
"""Requests that show how a server applies policies, roles, templates and limits. Every product gets the same ones."""

from __future__ import annotations

import json
import time
import typing as t

import jwt
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from framework.single_server import Api

Results = t.Iterator[tuple[str, object]]  # The name of each experiment, and what the server has done.
PEM = serialization.Encoding.PEM
KEY = ec.generate_private_key(ec.SECP256R1())
PUBLIC_KEY = KEY.public_key().public_bytes(PEM, serialization.PublicFormat.SubjectPublicKeyInfo).decode()
SSH_KEY = KEY.public_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH).decode()
TEAM = "{{identity.entity.metadata.team}}"
ELSEWHERE = ["192.0.2.0/24"]


def rule(path: str, limit: str = "", capabilities: str = "create read update list") -> str:
    return f'path "{path}" {{\ncapabilities = {json.dumps(capabilities.split())}\n{limit}\n}}\n'


def deny(path: str) -> str:
    return rule(path, capabilities="deny")


def works(client: Api, path: str, method: str = "POST", **body: object) -> bool:
    return client.request(method, path, body or None).ok


def user(server: Api, policy: str, team: str = "a") -> Api:
    """Return a client that has a policy, and whose entity has `team` in its metadata."""
    server.call("sys/policies/acl/trial", policy=policy)
    auth = server.call("auth/token/create/person", policies=["trial"], entity_alias="ann")["auth"]
    server.call(f"identity/entity/id/{auth['entity_id']}", metadata={"team": team})
    return Api(server.url, auth["client_token"])


def prepare(server: Api) -> None:
    for kind in ("kv", "pki", "ssh", "transit"):
        server.call(f"sys/mounts/{kind}", type=kind)
    for kind in ("approle", "jwt", "userpass"):
        server.call(f"sys/auth/{kind}", type=kind)
    server.call("auth/token/roles/person", allowed_entity_aliases=["ann"])
    server.call("auth/jwt/config", jwt_validation_pubkeys=[PUBLIC_KEY])
    server.call("pki/root/generate/internal", common_name="ca", key_type="ec", ttl="700h")
    server.call("ssh/config/ca", generate_signing_key=True, key_type="ed25519")


def parameters(server: Api) -> Results:
    cases: dict[str, tuple[str, dict[str, object]]] = {
        "denied item": ('denied_parameters = {token_policies = ["a"]}', {"token_policies": ["a", "b"]}),
        "denied item in text": ('denied_parameters = {token_policies = ["a"]}', {"token_policies": "a,b"}),
        "denied list": ('denied_parameters = {token_policies = [["a"]]}', {"token_policies": ["a"]}),
        "denied capitals": ('denied_parameters = {token_policies = ["a"]}', {"token_policies": "A"}),
        "denied capitals in policies": ('denied_parameters = {policies = ["a"]}', {"policies": "A"}),
        "denied alias": ("denied_parameters = {token_policies = []}", {"policies": "a"}),
        "denied null": ('denied_parameters = {token_policies = ["a"]}', {"token_policies": None}),
        "denied star": ('denied_parameters = {token_policies = ["*"]}', {"token_policies": "a"}),
        "denied duration": ('denied_parameters = {token_ttl = ["1h"]}', {"token_ttl": 3600}),
        "denied number": ("denied_parameters = {token_ttl = [60]}", {"token_ttl": 60}),
        "allowed item": ('allowed_parameters = {token_policies = ["a", "b"]}', {"token_policies": ["a"]}),
        "allowed list": ('allowed_parameters = {token_policies = [["a", "b"]]}', {"token_policies": ["a", "b"]}),
        "allowed empty list": ('allowed_parameters = {token_policies = ["a"]}', {"token_policies": []}),
        "allowed glob": ('allowed_parameters = {token_policies = ["a*"]}', {"token_policies": "ab"}),
        "allowed name": ("allowed_parameters = {token_policies = []}", {"token_ttl": 60}),
        "required parameter": ('required_parameters = ["token_ttl"]', {"token_policies": "a"}),
        "minimum wrapping": ('min_wrapping_ttl = "1m"', {"token_ttl": 60}),
        "maximum wrapping": ('max_wrapping_ttl = "1m"', {"token_ttl": 60}),
    }
    for name, (limit, body) in cases.items():
        yield name, works(user(server, rule("auth/approle/role/*", limit)), "auth/approle/role/a", **body)
    server.call("kv/a", a="1")
    for method, path in (("GET", "kv/a"), ("LIST", "kv/"), ("DELETE", "kv/b")):
        client = user(server, rule("kv/*", 'required_parameters = ["a"]', "read list delete"))
        yield f"required parameter in {method}", works(client, path, method)
        client = user(server, rule("kv/*", "allowed_parameters = {a = []}", "read list delete"))
        yield f"other parameter in {method}", works(client, f"{path}?limit=5", method)
        yield f"no parameter in {method}", works(client, path, method)


def paths(server: Api) -> Results:
    folders: dict[str, dict[str, object]] = {
        "identity/group/name": {"policies": ["a"]},
        "identity/entity/name": {"policies": ["a"]},
        "sys/policies/acl": {"policy": deny("a")},
        "auth/approle/role": {"token_ttl": 60},
        "auth/userpass/users": {"password": "password"},
        "auth/token/roles": {"orphan": True},
        "pki/roles": {"ttl": 60},
        "transit/keys": {"type": "ed25519"},
    }
    for folder, body in folders.items():
        server.call(f"{folder}/admins", **body)
        client = user(server, rule(f"{folder}/*") + deny(f"{folder}/admins"))
        yield f"capitals in {folder}", works(client, f"{folder}/Admins", "GET")
        yield f"final slash in {folder}", works(client, f"{folder}/admins/", "GET")
        yield f"granted capitals in {folder}", works(user(server, rule(f"{folder}/Admins")), f"{folder}/Admins", "GET")
    server.call("kv/team/private/a", a="1")
    policies = {
        "list below a denied glob": rule("kv/*") + deny("kv/team/private/*"),
        "list below a read-only glob": rule("kv/*") + rule("kv/team/private/*", capabilities="read"),
        "list below an allowed glob": deny("kv/*") + rule("kv/team/private/*"),
        "list below a denied +": rule("kv/*") + deny("kv/+/private/*"),
        "list of a denied folder": rule("kv/*") + deny("kv/team/private/"),
        "list of a denied name": rule("kv/*") + deny("kv/team/private"),
        "list of a denied name with +": rule("kv/*") + deny("kv/+/private"),
        "list of a denied folder with +": rule("kv/*") + deny("kv/+/private/"),
        "list of an allowed name": rule("kv/team/private") + deny("kv/team/private/*"),
        "list of an allowed name with +": rule("kv/+/private"),
        "list of an allowed + in a glob": rule("kv/+/private") + deny("kv/*"),
        "list of an allowed + above a glob": rule("kv/team/+") + deny("kv/team/private/*"),
        "list with + for its entries": rule("kv/team/private/+"),
    }
    for name, policy in policies.items():
        yield name, works(user(server, policy), "kv/team/private/", "LIST")
    yield "repeated attribute", works(server, "sys/policies/acl/twice", policy=rule("a", 'capabilities = ["list"]'))
    yield "old lease path", works(server, "sys/revoke-prefix/auth/userpass")


def templates(server: Api) -> Results:
    for name, value in {"plain": "a", "slash": "a/b", "star": "*", "plus": "a+b", "empty": ""}.items():
        path = f"kv/x{value.replace('*', 'b')}"
        yield f"{name} value grants", works(user(server, rule(f"kv/x{TEAM}"), value), path, a="1")
        client = user(server, rule("kv/*") + deny(f"kv/x{TEAM}"), value)
        yield f"{name} value denies", not works(client, path, a="1")
        yield f"{name} value leaves other rules", works(client, "kv/a", a="1")
    domains = {"allowed_domains": [TEAM], "allowed_domains_template": True}
    uris = {"allowed_uri_sans": [f"spiffe://{TEAM}"], "allowed_uri_sans_template": True}
    client = user(server, rule("pki/*"), "*.example")
    server.call("pki/roles/r", key_type="ec", ttl=60, allow_glob_domains=True, **domains)
    yield "star in a domain", works(client, "pki/issue/r", common_name="a.example")
    server.call("pki/roles/r", key_type="ec", ttl=60, allow_any_name=True, **uris)
    yield "star in a URI", works(client, "pki/issue/r", common_name="a", uri_sans="spiffe://a.example")
    for name, value in {"slash": "a/b", "plus": "a+b"}.items():
        client = user(server, rule("pki/*"), value)
        yield f"{name} in a URI", works(client, "pki/issue/r", common_name="a", uri_sans=f"spiffe://{value}")
    users = {"allowed_users": TEAM, "allowed_users_template": True}
    server.call("ssh/roles/team", key_type="ca", allow_user_certificates=True, **users)
    for name, value in {"comma": "a,b", "star": "*"}.items():
        client = user(server, rule("ssh/*"), value)
        yield f"{name} in a user", works(client, "ssh/sign/team", public_key=SSH_KEY, valid_principals="b")


def _issued(server: Api, path: str, **body: object) -> x509.Certificate | None:
    response = server.request("POST", f"pki/{path}", {"common_name": "a.example", **body})
    return x509.load_pem_x509_certificate(response.json()["data"]["certificate"].encode()) if response.ok else None


def is_backdated(server: Api, path: str, **body: object) -> bool:
    certificate = _issued(server, path, not_before="2020-01-01T00:00:00Z", **body)
    return certificate is not None and certificate.not_valid_before_utc.year == 2020


def certificates(server: Api) -> Results:
    role = {"key_type": "ec", "max_ttl": "1h", "allowed_domains": ["example"], "allow_subdomains": True}
    server.call("pki/roles/r", **role)
    builder = x509.CertificateSigningRequestBuilder(x509.Name.from_rfc4514_string("CN=a.example"))
    csr = builder.sign(KEY, hashes.SHA256()).public_bytes(PEM).decode()
    yield "backdated", is_backdated(server, "issue/r")
    yield "backdated verbatim", is_backdated(server, "sign-verbatim", csr=csr, ttl=60)
    yield "backdated intermediate", is_backdated(server, "root/sign-intermediate", csr=csr, ttl=60)
    tomorrow = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 86400))
    for name, body in {"ttl": {"ttl": "24h"}, "not_after": {"not_after": tomorrow}}.items():
        certificate = _issued(server, "issue/r", **body)
        yield f"{name} beyond max_ttl", certificate and certificate.not_valid_after_utc.timestamp() > time.time() + 4000
    requests: dict[str, dict[str, object]] = {
        "wildcard name": {"common_name": "*.example"},
        "name in capitals": {"common_name": "A.EXAMPLE"},
        "bare domain": {"common_name": "example"},
        "mail address": {"common_name": "a@b.example"},
        "other domain": {"alt_names": "a.test"},
        "user ID": {"user_ids": "a"},
        "subject serial number": {"serial_number": "1"},
    }
    for name, body in requests.items():
        yield name, _issued(server, "issue/r", **body) is not None
    certificate = _issued(server, "issue/r", key_type="ed25519")
    yield "role's key type", certificate and isinstance(certificate.public_key(), ec.EllipticCurvePublicKey)
    authority = builder.add_extension(x509.BasicConstraints(True, None), True).sign(KEY, hashes.SHA256())
    certificate = _issued(server, "sign-verbatim", csr=authority.public_bytes(PEM).decode(), ttl=60)
    yield "verbatim CA", bool(certificate) and any(getattr(item.value, "ca", False) for item in certificate.extensions)
    server.request("POST", "pki/roles/r", {**role, "generate_lease": True})  # holdfast refuses it.
    yield "certificate with a lease", bool(server.call("pki/issue/r", common_name="a.example")["lease_id"])
    server.call("pki/roles/r", **{**role, "key_type": "any"})
    yield "chosen key type", _issued(server, "issue/r", key_type="ed25519") is not None
    server.call("ssh/roles/r", key_type="ca", allow_user_certificates=True, allowed_users="a", max_ttl="1h")
    requests = {
        "no principal": {"valid_principals": ""},
        "long life": {"ttl": "2h"},
        "extension": {"extensions": {"permit-pty": ""}},
        "critical option": {"critical_options": {"force-command": "a"}},
        "key ID": {"key_id": "a"},
    }
    for name, body in requests.items():
        yield f"SSH {name}", works(server, "ssh/sign/r", **{"public_key": SSH_KEY, "valid_principals": "a", **body})


def transit(server: Api) -> Results:
    for kind in ("rsa-2048", "ed25519", "aes256-gcm96"):
        server.call(f"transit/keys/{kind}", type=kind)
    padded = server.request("POST", "transit/encrypt/rsa-2048", {"plaintext": "YQ==", "padding_scheme": "pkcs1v15"})
    yield "PKCS #1 padding", padded.ok and not works(server, "transit/decrypt/rsa-2048", **padded.json()["data"])
    variants: dict[str, tuple[str, dict[str, object]]] = {
        "Ed25519ctx": ("ed25519", {"signature_context": "YQ=="}),
        "Ed25519ph": ("ed25519", {"prehashed": True, "hash_algorithm": "sha2-512"}),
        "PKCS #1 signature": ("rsa-2048", {"signature_algorithm": "pkcs1v15"}),
        "signature without a hash": (
            "rsa-2048",
            {"signature_algorithm": "pkcs1v15", "prehashed": True, "hash_algorithm": "none"},
        ),
    }
    message = {"input": "A" * 86 + "=="}
    for name, (key, options) in variants.items():
        signed = server.request("POST", f"transit/sign/{key}", {**message, **options})
        plain = signed.ok and server.call(f"transit/verify/{key}", **message, **signed.json()["data"])["data"]["valid"]
        yield name, signed.ok and not plain
    yield "own nonce", works(server, "transit/encrypt/aes256-gcm96", plaintext="YQ==", nonce="A" * 16)


def logins(server: Api) -> Results:
    cases: dict[str, tuple[dict[str, object], dict[str, object]]] = {
        "unbound audience": ({}, {"aud": "a"}),
        "unbound audiences": ({}, {"aud": ["a"]}),
        "missing audience": ({"bound_audiences": ["a"]}, {}),
        "audience with a slash": ({"bound_audiences": ["a"]}, {"aud": "a/"}),
        "bound audience with a slash": ({"bound_audiences": ["a/"]}, {"aud": "a"}),
        "claim with a fraction": ({"bound_claims": {"n": 1}}, {"n": 1.5}),
        "claim as text": ({"bound_claims": {"n": "true"}}, {"n": True}),
        "missing groups": ({"groups_claim": "groups"}, {}),
        "mapped number": ({"claim_mappings": {"n": "n"}}, {"n": 1}),
        "mapped list": ({"claim_mappings": {"n": "n"}}, {"n": ["a"]}),
        "numeric user": ({"user_claim": "n"}, {"n": 1}),
    }
    for number, (name, (role, claims)) in enumerate(cases.items()):
        server.call(
            f"auth/jwt/role/r{number}", **{"role_type": "jwt", "user_claim": "sub", "bound_subject": "s", **role}
        )
        common = {"sub": "s", "iat": int(time.time()), "exp": int(time.time()) + 600}
        token = jwt.encode({**common, **claims}, jwt.Key.load(KEY, "ES256"))
        yield name, works(server, "auth/jwt/login", role=f"r{number}", jwt=token)
    server.call("auth/approle/role/r", secret_id_ttl=60, secret_id_num_uses=1, token_bound_cidrs=ELSEWHERE)
    for field, value in {"ttl": 600, "num_uses": 5, "token_bound_cidrs": ["10.0.0.0/8"]}.items():
        yield f"secret ID with more {field}", works(server, "auth/approle/role/r/secret-id", **{field: value})
    server.call("auth/token/roles/r", token_no_default_policy=True)
    yield "default policy", "default" in server.call("auth/token/create/r", policies=["a"])["auth"]["policies"]
    server.call("auth/token/roles/bound", token_bound_cidrs=ELSEWHERE)
    token = server.call("auth/token/create/bound")["auth"]["client_token"]
    yield "root token from elsewhere", works(Api(server.url, token), "auth/token/lookup-self", "GET")
    server.call("auth/token/roles/limited", disallowed_policies=["a"])
    yield "disallowed capitals", works(server, "auth/token/create/limited", policies=["A"])


def limits(server: Api) -> Results:
    yield "many strings", works(server, "kv/large", **{f"k{number}": "a" for number in range(600)})
    yield "long list", works(server, "kv/large", a=[1] * 11000)
    for depth in (200, 400):
        yield f"{depth} levels", works(server, "kv/large", a=json.loads("[" * depth + "]" * depth))
    yield "long string", works(server, "transit/hmac/aes256-gcm96", input="A" * 1_500_000)


def run(server: Api) -> dict[str, object]:
    """Run all experiments on an empty server, and return their results by name."""
    prepare(server)
    groups = (parameters, paths, templates, certificates, transit, logins, limits)
    return {name: result for group in groups for name, result in group(server)}
