# SPDX-License-Identifier: GPL-3.0-or-later
"""Requests that show how a server applies policies, roles, templates and limits. Every product gets the same ones."""

from __future__ import annotations

import contextlib
import http.server
import json
import threading
import time
import typing as t

import jwt
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from framework.single_server import Api
from framework.waiting import until

Results = t.Iterator[tuple[str, object]]  # The name of each experiment, and what the server has done.
PEM = serialization.Encoding.PEM
KEY = ec.generate_private_key(ec.SECP256R1())
PUBLIC_KEY = KEY.public_key().public_bytes(PEM, serialization.PublicFormat.SubjectPublicKeyInfo).decode()
SSH_KEY = KEY.public_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH).decode()
TEAM = "{{identity.entity.metadata.team}}"
HOSTS = {"allowed_domains": f"{TEAM}.example", "allowed_domains_template": True}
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
        "allowed duration": ('allowed_parameters = {token_ttl = ["1h"]}', {"token_ttl": "1h"}),
        "denied text": ('denied_parameters = {token_policies = ["a"]}', {"token_policies": "a"}),
        "denied old name": ("denied_parameters = {policies = []}", {"policies": "a"}),
        "required old name": ('required_parameters = ["policies"]', {"policies": "a"}),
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
    password = "auth/userpass/users/Admins/password"
    yield "granted capitals for a password", works(user(server, rule(password)), password, password="password")
    client = user(server, rule("sys/mounts/kv/", capabilities="read"))
    yield "granted final slash", works(client, "sys/mounts/kv/", "GET")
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


def control_groups(server: Api) -> Results:
    names = ["first", "second"]
    for name in names:
        factor = f'controlled_capabilities = ["read"]\nidentity {{\ngroup_names = ["{name}"]\napprovals = 1\n}}'
        group = f'control_group = {{\nttl = "1h"\nfactor "{name}" {{\n{factor}\n}}\n}}'
        server.request("POST", f"sys/policies/acl/{name}", {"policy": rule("kv/a", group)})  # Some servers reject it.
    token = server.call("auth/token/create", policies=names)["auth"]["client_token"]
    yield "two control groups", works(Api(server.url, token), "auth/token/lookup-self", "GET")


def secrets(server: Api) -> Results:
    server.request("POST", "kv/backup", {"path": "/srv/backups"}).raise_for_status()
    yield "key named path", server.read("kv/backup") == {"path": "/srv/backups"}
    server.call("sys/mounts/versioned", type="kv", options={"version": "2"})
    until(lambda: works(server, "versioned/config", max_versions=5))
    server.call("versioned/metadata/a", max_versions=2)
    for number in range(4):
        server.call("versioned/data/a", data={"a": number})
    yield "versions beyond the secret's limit", server.read("versioned/data/a?version=1") is not None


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
    users = {"allowed_users": "*", "default_user": TEAM, "default_user_template": True}
    server.call("ssh/roles/team", key_type="ca", allow_user_certificates=True, **users)
    yield "comma in a default user", works(user(server, rule("ssh/*"), "a,b"), "ssh/sign/team", public_key=SSH_KEY)
    server.call("ssh/roles/team", key_type="ca", allow_host_certificates=True, allow_bare_domains=True, **HOSTS)
    host = {"public_key": SSH_KEY, "cert_type": "host", "valid_principals": "*.example"}
    yield "star in a host", works(user(server, rule("ssh/*"), "*"), "ssh/sign/team", **host)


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
    server.call("pki/roles/dot", **{**role, "allowed_domains": ["example."]})
    yield "final dot", _issued(server, "issue/dot", common_name="a.example.") is not None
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


def _entity_of(server: Api, mount: str, name: str) -> str:
    """Log in with a JWT for the subject `name`, and return the entity's ID, or "" if the login is refused."""
    claims = {"sub": name, "aud": "a", "iat": int(time.time()), "exp": int(time.time()) + 600}
    body = {"role": "r", "jwt": jwt.encode(claims, jwt.Key.load(KEY, "ES256"))}
    response = server.request("POST", f"auth/{mount}/login", body)
    return response.json()["auth"]["entity_id"] if response.ok else ""


def aliases(server: Api) -> Results:
    for mount, config in {"plain": {}, "sensitive": {"case_sensitive_alias": True}}.items():
        server.call(f"sys/auth/{mount}", type="jwt", config=config)
        server.call(f"auth/{mount}/config", jwt_validation_pubkeys=[PUBLIC_KEY])
        server.call(f"auth/{mount}/role/r", role_type="jwt", user_claim="sub", bound_audiences=["a"])
        first = _entity_of(server, mount, "main")
        second = _entity_of(server, mount, "Main")
        assert first
        yield f"shared entity at a {mount} mount", first == second
    yield "own entity for a second spelling", second not in ("", first)


class _Reviews(http.server.BaseHTTPRequestHandler):
    """The API of Kubernetes, as far as it confirms the account shop/web."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        account = {"username": "system:serviceaccount:shop:web", "uid": "1"}
        body = json.dumps({"status": {"authenticated": True, "user": account, "audiences": ["vault"]}}).encode()
        self.send_response(201)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_arguments: object) -> None:
        pass


@contextlib.contextmanager
def kubernetes_api() -> t.Iterator[str]:
    """Run a stand-in for the API of Kubernetes on loopback, and give its URL."""
    with http.server.HTTPServer(("127.0.0.1", 0), _Reviews) as api:
        threading.Thread(target=api.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{api.server_port}"
        finally:
            api.shutdown()


def pod(server: Api, api_url: str) -> Api:
    """Enable the Kubernetes auth method, and return a client that has logged in there."""
    server.call("sys/auth/kubernetes", type="kubernetes")
    authority = server.read("pki/cert/ca")["certificate"]
    config = {"kubernetes_host": api_url, "kubernetes_ca_cert": authority, "disable_local_ca_jwt": True}
    server.call("auth/kubernetes/config", **config)
    role = {"bound_service_account_names": ["web"], "bound_service_account_namespaces": ["shop"], "audience": "vault"}
    server.call("auth/kubernetes/role/web", **role)
    claims = {
        "sub": "system:serviceaccount:shop:web",
        "aud": ["vault"],
        "iat": int(time.time()),
        "exp": int(time.time()) + 3600,
        "kubernetes.io": {"namespace": "shop", "serviceaccount": {"name": "web", "uid": "1"}},
    }
    token = jwt.encode(claims, jwt.Key.load(KEY, "ES256"))
    return Api(server.url, server.call("auth/kubernetes/login", role="web", jwt=token)["auth"]["client_token"])


def clients(server: Api) -> Results:
    with kubernetes_api() as api_url:
        client = pod(server, api_url)
        client.call("auth/token/renew-self")
    yield "renewal without the account", works(client, "auth/token/renew-self")
    public_client = {"client_type": "public", "client_credentials": True}
    response = server.request("POST", "identity/oidc/client/public", public_client)
    yield "public client with credentials", response.ok or response.status_code == 404  # holdfast is no provider.


def limits(server: Api) -> Results:
    yield "many strings", works(server, "kv/large", **{f"k{number}": "a" for number in range(600)})
    yield "long list", works(server, "kv/large", a=[1] * 11000)
    for depth in (200, 400):
        yield f"{depth} levels", works(server, "kv/large", a=json.loads("[" * depth + "]" * depth))
    yield "long string", works(server, "transit/hmac/aes256-gcm96", input="A" * 1_500_000)


def run(server: Api) -> dict[str, object]:
    """Run all experiments on an empty server, and return their results by name."""
    prepare(server)
    groups = (
        *(parameters, paths, control_groups, secrets, templates),
        *(certificates, transit, logins, aliases, clients, limits),
    )
    return {name: result for group in groups for name, result in group(server)}
