# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests that a configuration keeps the fields that it does not declare, on holdfast and on BAO_BIN."""

from __future__ import annotations

import json

import pytest
import requests
from framework import configurations, used_vault
from framework.configurations import PASSWORD, apply, entry, settles
from framework.single_server import HOLDFAST

from ansible_collections.holdfast.raft.tests.unit.plugins.conftest import ModuleFailed
from ansible_collections.holdfast.raft.tests.unit.plugins.http_stub import HttpStub

server = configurations.server
warnings = configurations.warnings
TTL = {"token_ttl": 300}
# One changed field for each object of used_vault.fill.
CHANGES = {
    "pki/issuer/root": {"leaf_not_after_behavior": "truncate"},
    "pki/config/urls": {"issuing_certificates": ["https://ca.example/other"]},
    "pki/config/crl": {"expiry": "50h"},
    "pki/config/auto-tidy": {"interval_duration": 7200},
    "pki/roles/web": {"ttl": 60},
    "ssh/roles/user": {"ttl": 60},
    "ssh/roles/otp": {"default_user": "y"},
    "transit/keys/aes/config": {"auto_rotate_period": 7200},
    "transit/keys/ed/config": {"deletion_allowed": True},
    "transit/keys/ec/config": {"deletion_allowed": True},
    "transit/config/keys": {"disable_upsert": False},
    "database/config/pg": {"allowed_roles": ["s"], "verify_connection": False},
    "database/roles/r": {"max_ttl": 7200},
    "ldap/config": {"userattr": "uid"},
    "ldap/role/dynamic": {"max_ttl": 7200},
    "kubernetes/config": {"kubernetes_host": "https://127.0.0.1:2"},
    "kubernetes/roles/r": {"token_default_ttl": 900},
    "rabbitmq/config/lease": {"ttl": 300},
    "rabbitmq/roles/r": {"tags": "management"},
    "auth/cert/config": {"enable_identity_alias_metadata": True},
    "auth/cert/certs/c": TTL,
    "auth/ldap/config": TTL,
    "auth/ldap/groups/g": {"policies": ["other"]},
    "auth/ldap/users/u": {"policies": ["other"]},
    "auth/radius/config": TTL,
    "auth/radius/users/u": {"policies": ["other"]},
    "auth/kerberos/config/ldap": TTL,
    "auth/kerberos/groups/g": {"policies": ["other"]},
    "auth/machines/role/r": TTL,
    "auth/people/users/u": TTL,
    "auth/ci/config": {"default_role": "r"},
    "auth/ci/role/r": TTL,
    "auth/sso/role/r": TTL,
    "auth/pods/config": {"kubernetes_host": "https://127.0.0.1:2"},
    "auth/pods/role/r": TTL,
    "auth/token/roles/batch": {"orphan": True},
    "identity/entity/name/alice": {"policies": ["other"]},
    "identity/group/name/team": {"policies": ["other"]},
    "identity/oidc/key/k": {"verification_ttl": 90000},
    "identity/oidc/role/r": {"ttl": 300},
    "identity/oidc/scope/s": {"description": "other"},
    "sys/quotas/rate-limit/q": {"rate": 200000},
    "sys/policies/password/p": {"policy": 'length = 12\nrule "charset" { charset = "abc" }'},
    "sys/config/cors": {"allowed_origins": ["https://other.example"]},
    "sys/config/auditing/request-headers/X-Request-Id": {"hmac": False},
}
ACTIONS_AND_KEYS = ("pki/root/", "pki/issue/", "transit/keys/aes/rotate", "ssh/config/ca", "totp/keys/")
# Roles in which a field of each kind differs from its default, also by being empty.
STRICT_ROLES = {
    "pki/roles/strict": {
        **dict.fromkeys(("allow_ip_sans", "allow_localhost", "allow_wildcard_certificates", "client_flag"), False),
        **dict.fromkeys(("server_flag", "use_csr_sans", "use_csr_common_name", "require_cn"), False),
        "allowed_domains": ["example.com"],
        "allowed_uri_sans": ["spiffe://example/*"],
        "allowed_other_sans": ["1.3.6.1.4.1.311.20.2.3;utf8:a"],
        "cn_validations": ["hostname"],
        "ext_key_usage": ["CodeSigning"],
        "issuer_ref": "root",
        "key_bits": 3072,
        "key_usage": [],
        "max_ttl": 7200,
        "no_store": True,
        "not_before_duration": 0,
        "policy_identifiers": ["1.2.3.4"],
        "signature_bits": 384,
        "ttl": 3600,
    },
    "ssh/roles/strict": {
        "algorithm_signer": "rsa-sha2-512",
        "allow_user_certificates": True,
        "allowed_critical_options": "force-command",
        "allowed_user_key_lengths": {"rsa": [4096], "ed25519": [0]},
        "allowed_users": "a,b",
        "default_critical_options": {"force-command": "true"},
        "default_extensions": {"permit-pty": ""},
        "key_type": "ca",
        "max_ttl": 7200,
        "not_before_duration": 0,
        "ttl": 3600,
    },
}


@pytest.fixture(scope="module", autouse=True)
def filled(server):
    """Fill the server, and provide the paths that were written. holdfast lacks some of the engines."""
    paths = []

    def write(path, **body):
        response = server.request("POST", path, body)
        assert response.ok or server.program == HOLDFAST, response.text
        if response.ok:
            paths.append(path)
        return response.json() if response.content else {}

    used_vault.fill(write)
    return paths


def stored(server, path):
    if path.startswith("transit/keys/"):
        path = path.removesuffix("/config")
    response = server.request("GET", path)
    fields = response.json()["data"] if response.ok else {}
    fields = fields.get("X-Request-Id", fields)
    return {name: value or None for name, value in fields.items() if name not in ("last_update_time", "modify_index")}


def test_one_field_of_every_object_changes_alone(server, filled, warnings):
    changes = {
        f"{path}/tune": {"description": "other"} for path in filled if path.startswith(("sys/mounts/", "sys/auth/"))
    }
    changes.update({path: data for path, data in CHANGES.items() if stored(server, path)})
    if server.program != HOLDFAST:
        (method,) = server.read("identity/mfa/method/totp?list=true")["keys"]
        server.call(f"identity/mfa/method/totp/{method}", method_name="phone", issuer="example", digits=8)
        changes[f"identity/mfa/method/totp/{method}"] = {"period": 60}
    for path in filled:
        assert path.startswith(ACTIONS_AND_KEYS) or any(name.startswith(path) for name in changes)
    expected = {path: stored(server, path) | data for path, data in changes.items()}

    result = settles(server, *(entry(path, **data) for path, data in changes.items()))

    assert len(result["written"]) == len(changes)
    differences = []
    for path, fields in expected.items():
        actual = stored(server, path)
        differences += [(path, name, actual.get(name)) for name in fields if (fields[name] or None) != actual.get(name)]
    assert differences == []
    assert [text for text in warnings if "dropped" in text or "Endpoint" in text or "no effect" in text] == []


@pytest.mark.parametrize("path", STRICT_ROLES)
def test_a_role_keeps_its_limits_at_every_moment(server, path, warnings, monkeypatch):
    server.call(path, **STRICT_ROLES[path])
    expected = stored(server, path) | {"max_ttl": 5400}
    states = []
    send = requests.Session.request

    def request(session, method, url, **options):
        response = send(session, method, url, **options)
        if method == "PUT" and url.endswith(path):
            states.append(stored(server, path))
        return response

    monkeypatch.setattr(requests.Session, "request", request)
    settles(server, entry(path, max_ttl=5400))
    assert states == [expected]
    with pytest.raises(ModuleFailed, match="If one of them conflicts with the entry, declare its new value too"):
        apply(server, entry(path, ttl=9000))
    token = limited_token(server, path, allowed_parameters={"ttl": [], "key_type": []})
    with pytest.raises(ModuleFailed, match="Allow this token to send them"):
        apply(server, entry(path, ttl=60), token=token)
    assert stored(server, path) == expected
    assert warnings == []


def test_a_role_keeps_its_limits_with_another_type_of_key(server, warnings):
    path = "pki/roles/changing"
    server.call(path, **STRICT_ROLES["pki/roles/strict"])
    before = stored(server, path)
    for key_type in ("ec", "ed25519", "any", "rsa"):
        settles(server, entry(path, key_type=key_type))
        differing = {name for name, value in stored(server, path).items() if value != before[name]}
        assert differing <= {"key_type", "key_bits", "signature_bits"}
    assert warnings == []


def test_a_run_fails_if_a_field_that_it_may_not_send_is_lost(server):
    path = "pki/issuer/default"
    server.call(path, issuer_name="root", leaf_not_after_behavior="truncate")
    token = limited_token(server, path, denied_parameters={"leaf_not_after_behavior": []})
    with pytest.raises(ModuleFailed, match=r'has reset leaf_not_after_behavior \(was "truncate"\)') as failure:
        apply(server, entry(path, ocsp_servers=["https://ca.example/ocsp"]), token=token)
    assert "leaf_not_after_behavior: (reset)" in failure.value.result["diff"][0]["after"]


def limited_token(server, path, **limit):
    rules = {"path": {path: {"capabilities": ["read", "update"], **limit}}}
    server.call("sys/policies/acl/limited", policy=json.dumps(rules))
    return server.call("auth/token/create", policies=["limited"])["auth"]["client_token"]


@pytest.mark.parametrize("limit", [{}, {"denied_parameters": {"usage": []}}])
@pytest.mark.parametrize("reference", ["default", "root"])
def test_an_issuer_keeps_its_fields_with_a_limited_token(server, reference, limit):
    path = f"pki/issuer/{reference}"
    server.call(path, issuer_name="root", crl_distribution_points="https://ca.example/own")
    before = stored(server, path)
    token = limited_token(server, path, **limit)
    settles(server, entry(path, leaf_not_after_behavior="permit"), token=token)
    assert stored(server, path) == before | {"leaf_not_after_behavior": "permit"}


def test_an_issuer_does_not_lose_the_name_in_its_entrys_path(server):
    path = "pki/issuer/root"
    before = stored(server, path)
    token = limited_token(server, path, allowed_parameters={"issuing_certificates": []})
    with pytest.raises(ModuleFailed, match="allow this token to send issuer_name"):
        apply(server, entry(path, issuing_certificates=["https://ca.example/new"]), token=token)
    assert stored(server, path) == before


@pytest.mark.parametrize("denied", [["token_policies"], ["token_policies", "bound_audiences"]])
def test_a_forbidden_field_does_not_hold_back_a_required_one(server, denied):
    path = "auth/ci/role/delegated"
    server.call(path, role_type="jwt", user_claim="sub", bound_audiences="a", token_policies="a", token_ttl=60)
    before = stored(server, path)
    token = limited_token(server, path, denied_parameters={name: [] for name in denied})
    settles(server, entry(path, **TTL), token=token)
    assert stored(server, path) == before | TTL


def test_a_write_keeps_what_an_earlier_entry_has_written(server):
    settles(
        server,
        entry("sys/mounts/fresh", type="pki"),
        entry("fresh/root/generate/internal", common_name="a", issuer_name="first", key_type="ec"),
        entry("fresh/issuer/default", leaf_not_after_behavior="truncate"),
        entry("fresh/issuer/first", issuing_certificates=["https://ca.example/other"]),
    )


def test_a_stored_alias_does_not_override_a_declared_field(server, warnings):
    path = "auth/people/users/aliased"
    server.call(path, password=PASSWORD, token_policies="a", max_ttl=900)
    for data in ({"policies": ["b"], "ttl": 60}, {"token_policies": ["c"], "token_ttl": 70}, {"policies": []}):
        settles(server, entry(path, **data))
    assert server.read(path)["token_max_ttl"] == 900
    assert warnings == []


@pytest.fixture
def provider():
    """Serve one document that is both an OpenID configuration and a key set, and provide its address."""
    key = {"kty": "RSA", "e": "AQAB", "n": "_" * 344}

    def respond(_request):
        endpoints = dict.fromkeys(("issuer", "jwks_uri", "authorization_endpoint", "token_endpoint"), stub.url)
        return 200, {**endpoints, "keys": [key]}, {"Connection": "close"}

    with HttpStub(respond) as stub:
        yield stub.url


def test_a_field_that_excludes_a_declared_one_must_be_declared(server, warnings, provider):
    server.call("sys/auth/switched", type="jwt")
    path = "auth/switched/config"
    server.call(path, jwks_url=provider, bound_issuer="kept")
    keys = [server.read("pki/cert/ca")["certificate"]]
    with pytest.raises(ModuleFailed, match=r"jwks_url.*declare its new value too"):
        apply(server, entry(path, jwt_validation_pubkeys=keys))
    settles(server, entry(path, jwt_validation_pubkeys=keys, jwks_url=""))
    assert server.read(path)["bound_issuer"] == "kept"
    assert warnings == []


@pytest.mark.parametrize("names", [[], ["oidc_discovery_url"], ["oidc_discovery_url", "oidc_client_id"]])
def test_single_sign_on_does_not_lose_its_secret(server, warnings, provider, names):
    path = "auth/sso/config"
    client = {"oidc_discovery_url": provider, "oidc_client_id": "a"}
    server.call(path, **client, oidc_client_secret=PASSWORD, bound_issuer="kept")
    data = {name: client[name] for name in names}
    for check in (True, False):
        with pytest.raises(ModuleFailed, match=r"Nothing was configured.*oidc_client_secret cannot be read"):
            apply(server, entry(path, **data, default_role="r"), check=check)
    declared = entry(path, {"oidc_client_secret": PASSWORD}, **data, default_role="r")
    apply(server, declared, resend=[path])
    assert not apply(server, declared)["changed"]
    assert server.read(path)["bound_issuer"] == "kept"
    if server.program == HOLDFAST:  # The others have no client without a secret.
        settles(server, entry(path, {"oidc_client_secret": ""}, **data, default_role="other"))
    settles(server, entry(path, oidc_client_id=""))
    assert warnings == []


def test_a_field_that_follows_another_is_not_fixed_at_its_old_value(server, warnings):
    for mount in ("by-hand", "declared"):
        server.call(f"sys/mounts/{mount}", type="pki")
        server.call(f"{mount}/config/auto-tidy", enabled=True, tidy_revoked_certs=True, safety_buffer=7200)
    for data in ({"interval_duration": 600}, {"safety_buffer": 9000}):
        server.call("by-hand/config/auto-tidy", **data)
        settles(server, entry("declared/config/auto-tidy", **data))
    assert server.read("declared/config/auto-tidy") == server.read("by-hand/config/auto-tidy")
    assert warnings == []


def test_stored_fields_do_not_complete_an_entry_that_would_erase_a_secret(server, warnings):
    server.call("sys/auth/reviewed", type="kubernetes")
    path = "auth/reviewed/config"
    certificate = server.read("pki/cert/ca")["certificate"]
    secret = {"token_reviewer_jwt": "eyJhbGciOiJSUzI1NiJ9.e30.c2ln"}
    server.call(path, kubernetes_host=f"https://{used_vault.NOWHERE}", kubernetes_ca_cert=certificate, **secret)
    before = stored(server, path)
    with pytest.raises(ModuleFailed, match=r"token_reviewer_jwt cannot be read.*add it to write_only"):
        apply(server, entry(path, issuer="other"))
    apply(server, entry(path, secret, issuer="other"), resend=[path])
    assert not apply(server, entry(path, secret, issuer="other"))["changed"]
    assert stored(server, path) == before | {"issuer": "other"}
    with pytest.raises(ModuleFailed, match="token_reviewer_jwt cannot be read"):
        apply(server, entry(path, kubernetes_host="https://127.0.0.1:2", kubernetes_ca_cert=certificate))
    settles(server, entry(path, {"token_reviewer_jwt": ""}))
    assert not server.read(path)["token_reviewer_jwt_set"]
    assert warnings == []


def test_an_object_that_is_in_place_is_read_once(server, monkeypatch):
    urls = []
    send = requests.Session.request

    def request(session, method, url, **options):
        urls.append(url)
        return send(session, method, url, **options)

    monkeypatch.setattr(requests.Session, "request", request)
    apply(server, entry("pki/issuer/root", issuer_name="root"))
    assert len([url for url in urls if "/pki/" in url]) == 1
