# SPDX-License-Identifier: Apache-2.0
"""Logins with a signed token and with a browser, against a fake provider."""

from __future__ import annotations

import asyncio
import hmac
import json
import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from holdfast.audit.registry import DEVICES
from holdfast.audit.types import AuditSettings
from holdfast.auth.jwt import pending
from holdfast.auth.jwt import provider as provider_module
from holdfast.remote import service
from tests.http_stub import certificate
from tests.polling import eventually
from tests.providers import CLIENT, CLIENT_SECRET, FakeProvider, Key, encoded

CONFIG, CI, PEOPLE = "auth/jwt/config", "auth/jwt/role/ci", "auth/jwt/role/people"
REDIRECT = "https://vault.test:8200/ui/vault/auth/jwt/oidc/callback"
JWT_ROLE = {"role_type": "jwt", "user_claim": "sub", "bound_audiences": [CLIENT], "token_policies": ["deploy"]}


@pytest.fixture
async def provider() -> AsyncIterator[FakeProvider]:
    fake = FakeProvider()
    async with fake.running():
        yield fake


def settings(provider: FakeProvider) -> dict[str, Any]:
    client = {"oidc_client_id": CLIENT, "oidc_client_secret": CLIENT_SECRET}
    return {"oidc_discovery_url": provider.url, "jwt_supported_algs": ["ES256"], "default_role": "people", **client}


@pytest.fixture
async def node(new_node: Any, provider: FakeProvider) -> AsyncIterator[Any]:
    node = new_node(audit=AuditSettings(by_api=True, kinds=DEVICES))
    await node.init()
    await node.unseal()
    await node.done("POST", "sys/auth/jwt", {"type": "jwt"})
    await node.done("POST", CONFIG, settings(provider))
    await node.done("POST", CI, JWT_ROLE)
    await node.done("POST", PEOPLE, {"user_claim": "sub", "allowed_redirect_uris": [REDIRECT]})
    yield node
    await node.core.shutdown()


async def log_in(node: Any, token: str, role: str = "ci", **more: Any) -> Any:
    return await node.call("POST", "auth/jwt/login", {"role": role, "jwt": token}, "", **more)


async def begin(node: Any, **fields: Any) -> str:
    answer = await node.done("POST", "auth/jwt/oidc/auth_url", {"redirect_uri": REDIRECT, **fields}, "")
    return str(answer["data"]["auth_url"])


async def finish(node: Any, query: dict[str, str], **more: str) -> Any:
    return await node.call("GET", "auth/jwt/oidc/callback", query | more, "")


def expect(answer: tuple[int, Any], refusal: str) -> None:
    """Check that a request was refused with this reason, or that it succeeded if there is none."""
    status, body = answer
    assert (status == 400 and refusal in body["errors"][0]) if refusal else status == 200, answer


async def test_the_claims_of_a_token_are_checked(node: Any, provider: FakeProvider) -> None:
    now = int(time.time())
    await node.done("POST", CI, {"claim_mappings": {"ref": "branch"}, "groups_claim": "groups"})
    cases: list[tuple[dict[str, Any], str]] = [
        ({"aud": CLIENT}, ""),
        ({"aud": ["other", CLIENT]}, ""),
        ({"aud": "other"}, "audience"),
        ({"aud": f"not-{CLIENT}"}, "audience"),
        ({"aud": ["other"]}, "audience"),
        ({"aud": {CLIENT: 1}}, "audience"),
        ({"aud": None}, "audience"),
        ({"iss": "https://other.test"}, "issuer"),
        ({"iss": None}, "issuer"),
        ({"iat": now + 30}, ""),
        ({"nbf": now, "iat": now + 3000}, "not yet valid"),
        ({"iat": None}, "not yet valid"),
        ({"iat": None, "nbf": now, "exp": None}, ""),
        ({"exp": None}, ""),
        ({"exp": True}, "not a time"),
        ({"sub": ""}, 'claim "sub"'),
        ({"ref": 7}, 'converting claim "ref"'),
        ({"groups": ["a", 7]}, "a list of strings"),
        ({"sub": 7}, 'claim "sub"'),
        ({"nbf": now + 3000}, "not yet valid"),
        ({"iat": now - 900, "exp": now - 90}, "expired"),
        ({"iat": now - 900, "exp": None}, "expired"),
        ({"iat": None, "exp": None}, "no issued at"),
        ({"exp": "never"}, "not a time"),
        ({"exp": float("nan")}, "not a time"),
        ({"exp": 10**400}, "not a time"),
        ({"sub": None}, 'claim "sub"'),
        ({"sub": "\ud800"}, "valid Unicode"),
        ({"sub": "ann\n"}, "control characters"),
        ({"sub": "Ann\u00a0Lee\u3000\u200c"}, ""),  # Spaces and joiners that are common in names.
    ]
    for changed, refusal in cases:
        expect(await log_in(node, provider.token(**{"groups": [], **changed})), refusal)


async def test_a_role_without_audiences_refuses_a_token_that_has_one(node: Any, provider: FakeProvider) -> None:
    expect(await node.call("POST", CI, {"bound_audiences": []}), "at least one bound constraint")
    await node.done("POST", CI, {"bound_audiences": [], "bound_subject": "ann"})
    expect(await log_in(node, provider.token(aud=None)), "")
    expect(await log_in(node, provider.token(aud=None, sub="bob")), "subject")
    for audience in (CLIENT, [CLIENT]):
        expect(await log_in(node, provider.token(aud=audience)), "no audiences bound")


async def test_bound_claims_match_by_value_and_type(node: Any, provider: FakeProvider) -> None:
    cases: list[tuple[str, dict[str, Any], Any, bool]] = [
        ("string", {"c": "main"}, "main", True),
        ("string", {"c": "ma*"}, "main", False),
        ("string", {"c": ["a", "b"]}, ["b", "c"], True),
        ("string", {"c": []}, "a", False),
        ("string", {"c": "a"}, None, False),
        ("string", {"c": 22}, 22, True),
        ("string", {"c": 22}, "22", False),
        ("string", {"c": 1.5}, 1.5, True),
        ("string", {"c": 1.5}, "1.5", False),
        ("string", {"c": 2**53 + 1}, 2**53 + 1, True),
        ("string", {"c": 2**53 + 1}, 2**53, False),
        ("string", {"c": True}, True, True),
        ("string", {"c": True}, 1, False),
        ("string", {"/c/a~1b/0": "x"}, {"a/b": ["x"]}, True),
        ("glob", {"c": "shop/*"}, "shop/web", True),
        ("glob", {"c": "shop/*"}, "my-shop/web", False),
        ("glob", {"c": "*"}, 22, False),
        ("glob", {"c": "main"}, "main2", False),
    ]
    for kind, bound, value, admitted in cases:
        await node.done("POST", CI, {"bound_claims_type": kind, "bound_claims": bound})
        assert (await node.done("GET", CI))["data"]["bound_claims"] == bound
        assert (await log_in(node, provider.token(c=value)))[0] == (200 if admitted else 400), (bound, value)


async def test_only_a_signature_of_the_provider_counts(node: Any, provider: FakeProvider) -> None:
    claims = encoded(json.dumps(provider.claims()).encode())
    none, shared = (f"{encoded(json.dumps({'alg': name}).encode())}.{claims}" for name in ("none", "HS256"))
    mac = encoded(hmac.digest(provider.key.pem.encode(), shared.encode(), "sha256"))
    sources = {"jwks_url": f"{provider.url}/jwks"}, {"jwt_validation_pubkeys": [Key().pem, provider.key.pem]}
    other = FakeProvider()
    async with other.running():
        header = {"jku": f"{other.url}/jwks", "x5u": f"{other.url}/jwks", "jwk": other.key.jwk}
        for config in (settings(provider), *sources):
            await node.done("POST", CONFIG, config)
            expect(await log_in(node, provider.token()), "")
            expect(await log_in(node, f"{none}."), "algorithm")
            expect(await log_in(node, f"{shared}.{mac}"), "algorithm")
            expect(await log_in(node, other.key.sign(provider.claims(), **header)), "no known key")
            expect(await log_in(node, other.key.sign(provider.claims(), kid=provider.key.id)), "no known key")
            expect(await log_in(node, "a.b.c"), "not a JWT")
    assert not other.asked
    await node.done("POST", CONFIG, settings(provider) | {"jwt_supported_algs": ["RS256"]})
    expect(await log_in(node, provider.token()), "algorithm")


async def test_unknown_keys_are_fetched_at_a_limited_rate(
    node: Any, provider: FakeProvider, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(provider_module, "_REFRESH_PAUSE_S", 600)
    old = provider.token()
    expect(await log_in(node, old), "")
    provider.key = Key()
    provider.asked.clear()
    expect(await log_in(node, provider.token()), "")
    provider.key = Key()
    for token in (old, provider.token(), *(Key().sign(provider.claims()) for _ in range(5))):
        expect(await log_in(node, token), "no known key")
    assert provider.asked.count("/jwks") == 1
    monkeypatch.setattr(provider_module, "_REFRESH_PAUSE_S", 0)
    expect(await log_in(node, provider.token()), "")


async def test_a_key_for_encryption_signs_no_token(node: Any, provider: FakeProvider) -> None:
    for use, refusal in (("sig", ""), ("enc", "no usable signing key")):
        provider.key.jwk["use"] = use
        await node.done("POST", CONFIG, settings(provider) | {"skip_jwks_validation": True})
        expect(await log_in(node, provider.token()), refusal)


async def test_a_withdrawn_key_stops_working(
    node: Any, provider: FakeProvider, monkeypatch: pytest.MonkeyPatch
) -> None:
    token = provider.token()
    expect(await log_in(node, token), "")
    provider.key = Key()
    expect(await log_in(node, token), "")
    monkeypatch.setattr(provider_module, "_MAX_AGE_S", 0)
    expect(await log_in(node, token), "no known key")


async def test_a_login_needs_a_fitting_role_and_address(node: Any, provider: FakeProvider) -> None:
    expect(await log_in(node, provider.token(), "CI"), "")
    expect(await log_in(node, provider.token(), "people"), "role_type")
    for name in ("nobody", "../config", "ci/", "a\0b", "x" * 5000):
        assert (await log_in(node, provider.token(), name))[0] == 400
    await node.done("POST", CI, {"token_bound_cidrs": ["192.0.2.0/24"]})
    expect(await log_in(node, provider.token(), address="192.0.2.1"), "")
    assert (await log_in(node, provider.token(), address="198.51.100.1"))[0] == 403


async def test_renewal_reads_the_role_again(node: Any, provider: FakeProvider) -> None:
    await node.done("POST", CI, {"token_ttl": 600, "claim_mappings": {"ref": "branch"}})
    auth = (await log_in(node, provider.token(ref="main")))[1]["auth"]
    assert (auth["policies"], auth["metadata"]) == (["default", "deploy"], {"role": "ci", "branch": "main"})
    await node.done("POST", CI, {"token_ttl": 900})
    assert (await node.done("POST", "auth/token/renew-self", {}, auth["client_token"]))["auth"]["lease_duration"] == 900
    await node.done("DELETE", CI)
    expect(await node.call("POST", "auth/token/renew-self", {}, auth["client_token"]), "does not exist")


async def test_unusable_settings_and_roles_are_refused(node: Any, provider: FakeProvider) -> None:
    before = await node.done("GET", CONFIG)
    cases: list[tuple[str, dict[str, Any], str]] = [
        (CONFIG, {}, "exactly one"),
        (CONFIG, {"jwt_validation_pubkeys": ["text"]}, "PEM"),
        (CONFIG, {"jwks_url": "login.test"}, "must be a URL"),
        (CONFIG, {"jwks_url": provider.url + "/other"}, "no usable signing key"),
        (CONFIG, {"oidc_discovery_url": provider.url + "/other"}, "another issuer"),
        (CONFIG, settings(provider) | {"jwt_supported_algs": ["HS256"]}, "jwt_supported_algs"),
        (CONFIG, settings(provider) | {"oidc_response_types": ["id_token"]}, "code flow"),
        (CONFIG, settings(provider) | {"provider_config": {"provider": "azure"}}, "not supported"),
        (PEOPLE, {"callback_mode": "direct"}, "callback_mode"),
        (PEOPLE, {"callback_mode": "device"}, "callback_mode"),
        (PEOPLE, {"allowed_redirect_uris": []}, "allowed_redirect_uris"),
        (CI, {"claim_mappings": {"sub": "role"}}, "reserved"),
        (CI, {"bound_claims": {"a": {"b": "c"}}}, "bound_claims"),
    ]
    for path, body, refusal in cases:
        expect(await node.call("POST", path, body), refusal)
    assert await node.done("GET", CONFIG) == before
    assert CLIENT_SECRET not in json.dumps(before)


async def test_a_provider_needs_a_trusted_certificate_and_cannot_redirect(
    node: Any, provider: FakeProvider, tmp_path: Path
) -> None:
    pem, context = certificate(tmp_path)
    secure = FakeProvider()
    provider.asked.clear()
    async with secure.running(context):
        expect(await node.call("POST", CONFIG, settings(secure)), "certificate is not accepted")
        mistaken = settings(secure) | {"oidc_discovery_ca_pem": "ca.pem"}
        expect(await node.call("POST", CONFIG, mistaken), "oidc_discovery_ca_pem is not")
        trusting = settings(secure) | {"oidc_discovery_ca_pem": pem}
        await node.done("POST", CONFIG, trusting)
        expect(await log_in(node, secure.token()), "")
        secure.discovery = {"jwks_uri": f"{provider.url}/jwks"}
        expect(await node.call("POST", CONFIG, trusting), "no usable jwks_uri")
        secure.moved_to = provider.url
        expect(await node.call("POST", CONFIG, trusting), "status 307")
    assert not provider.asked


@pytest.mark.parametrize("secret_in_body", [False, True])
async def test_a_state_counts_once(node: Any, provider: FakeProvider, secret_in_body: bool) -> None:
    provider.secret_in_body = secret_in_body
    query = provider.sign_in(await begin(node))
    answers = await asyncio.gather(*(finish(node, query) for _ in range(3)))
    assert sorted(status for status, _ in answers) == [200, 400, 400]
    expect(await finish(node, query), "OAuth state")


async def test_states_expire_and_are_limited_in_number(
    node: Any, provider: FakeProvider, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pending, "MAX_PENDING", 2)
    first, second, third = [provider.sign_in(await begin(node)) for _ in range(3)]
    expect(await finish(node, first), "OAuth state")
    expect(await finish(node, second), "")
    monkeypatch.setattr(pending, "LIFETIME_S", 0)
    expect(await finish(node, third), "OAuth state")


async def test_a_wrong_client_nonce_uses_the_state_up(node: Any, provider: FakeProvider) -> None:
    for wrong in ("", "other", "é"):
        query = provider.sign_in(await begin(node, client_nonce="mine"))
        expect(await finish(node, query, client_nonce=wrong), "client_nonce")
        expect(await finish(node, query, client_nonce="mine"), "OAuth state")
    expect(await finish(node, provider.sign_in(await begin(node, client_nonce="mine")), client_nonce="mine"), "")


async def test_an_id_token_must_be_for_this_login(node: Any, provider: FakeProvider) -> None:
    cases: list[tuple[dict[str, Any], str]] = [
        ({"nonce": "other"}, "nonce"),
        ({"nonce": None}, "nonce"),
        ({"iss": "https://other.test"}, "issuer"),
        ({"aud": "other"}, "audience"),
        ({"aud": [CLIENT, "other"], "azp": "other"}, "audience"),
        ({"aud": [CLIENT, "other"], "azp": CLIENT}, ""),
        ({"exp": None}, "sub and exp"),
        ({"sub": None}, "sub and exp"),
        ({"exp": 1000}, "expired"),
    ]
    for changed, refusal in cases:
        expect(await finish(node, provider.sign_in(await begin(node), **changed)), refusal)
    mine, other = [provider.sign_in(await begin(node)) for _ in range(2)]
    expect(await finish(node, mine, code=other["code"]), "invalid_grant")
    await node.done("POST", PEOPLE, {"max_age": 600})
    for signed_in, refusal in ((time.time(), ""), (time.time() - 900, "max_age"), (None, "max_age")):
        expect(await finish(node, provider.sign_in(await begin(node), auth_time=signed_in)), refusal)


async def test_redirects_match_exactly_except_for_the_port_on_loopback(node: Any) -> None:
    await node.done("POST", PEOPLE, {"allowed_redirect_uris": [REDIRECT, "http://localhost:8250/cb"]})
    for uri in (REDIRECT, "http://localhost:8250/cb", "http://localhost:9/cb", "http://localhost/cb"):
        assert await begin(node, redirect_uri=uri), uri
    for uri in (
        REDIRECT + "/",
        REDIRECT + "?next=1",
        REDIRECT.replace("8200", "8201"),
        REDIRECT.replace("https", "http"),
        "http://localhost:8250/cb/more",
        "https://localhost:8250/cb",
        "http://localhost.other.test:8250/cb",
        "http://localhost:8250@other.test/cb",
        "http://other.test\\@localhost/cb",
        "http://localhost:other.test/cb",
    ):
        assert await begin(node, redirect_uri=uri) == "", uri


async def test_groups_come_from_userinfo_about_the_same_subject(node: Any, provider: FakeProvider) -> None:
    await node.done("POST", PEOPLE, {"groups_claim": "groups"})
    group = await node.done("POST", "identity/group", {"name": "staff", "type": "external", "policies": ["staff"]})
    accessor = (await node.done("GET", "sys/auth"))["data"]["jwt/"]["accessor"]
    alias = {"name": "staff", "mount_accessor": accessor, "canonical_id": group["data"]["id"]}
    await node.done("POST", "identity/group-alias", alias)
    assert (await finish(node, provider.sign_in(await begin(node))))[1]["auth"]["identity_policies"] == ["staff"]
    expect(await finish(node, provider.sign_in(await begin(node), sub="bob")), '"groups" claim not found')
    provider.user_info["groups"] = []
    assert (await finish(node, provider.sign_in(await begin(node))))[1]["auth"]["policies"] == ["default"]


@pytest.fixture
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep requests to the provider from timing out on a slow machine."""
    monkeypatch.setattr(service, "DEADLINE_S", 60)
    monkeypatch.setattr("holdfast.remote.client._READ_TIMEOUT_S", 60)


@pytest.mark.usefixtures("patient")
async def test_a_silent_provider_delays_nobody_else(node: Any, provider: FakeProvider) -> None:
    token = provider.token()
    queries = [provider.sign_in(await begin(node)) for _ in range(40)]  # More than any shared pool has threads.
    provider.responding.clear()
    stuck = [asyncio.create_task(finish(node, query)) for query in queries]
    await provider.waiting.wait()
    other = FakeProvider()
    async with other.running():
        await node.done("POST", "sys/auth/other", {"type": "oidc"})
        await node.done("POST", "auth/other/config", settings(other))
        await node.done("POST", "auth/other/role/ci", JWT_ROLE)
        await node.done("POST", "auth/other/login", {"role": "ci", "jwt": other.token()}, "")
    expect(await log_in(node, token), "")
    assert not any(task.done() for task in stuck)
    await node.done("POST", PEOPLE, {"bound_subject": "bob"})
    provider.responding.set()
    assert {status for status, _ in await asyncio.gather(*stuck)} == {400}  # The role has changed meanwhile.


@pytest.mark.usefixtures("patient")
async def test_a_mount_that_is_disabled_during_a_login_leaves_no_token(node: Any, provider: FakeProvider) -> None:
    before = (await node.done("LIST", "auth/token/accessors"))["data"]
    provider.responding.clear()
    login = asyncio.create_task(log_in(node, provider.token()))
    await provider.waiting.wait()
    disabling = asyncio.create_task(node.done("DELETE", "sys/auth/jwt"))  # It waits for the login.

    async def is_disabled() -> bool:
        return "jwt/" not in (await node.done("GET", "sys/auth"))["data"]

    await eventually(is_disabled)
    await node.done("POST", "sys/auth/other", {"type": "jwt"})
    assert not login.done()
    provider.responding.set()
    await asyncio.gather(login, disabling)
    assert (await node.done("LIST", "auth/token/accessors"))["data"] == before


async def test_a_login_at_a_silent_provider_ends(
    node: Any, provider: FakeProvider, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(service, "DEADLINE_S", 0.05)
    provider.responding.clear()
    expect(await log_in(node, provider.token()), "no response within")


async def test_the_audit_log_has_no_secret_of_a_login(node: Any, provider: FakeProvider, tmp_path: Path) -> None:
    log = tmp_path / "audit.log"
    await node.done("PUT", "sys/audit/main", {"type": "file", "options": {"file_path": str(log)}})
    await node.done("POST", CONFIG, settings(provider))
    signed = provider.token()
    expect(await log_in(node, signed), "")
    query = provider.sign_in(await begin(node, client_nonce="planted-nonce")) | {"client_nonce": "planted-nonce"}
    token = (await finish(node, query))[1]["auth"]["client_token"]
    text = log.read_text()
    assert not [secret for secret in (*query.values(), token, signed, "planted") if secret in text]
    assert (await node.done("PUT", "sys/audit-hash/main", {"input": query["code"]}))["hash"] in text


async def test_bound_issuer_applies_to_jwt_roles_and_not_to_id_tokens(node: Any, provider: FakeProvider) -> None:
    await node.done("POST", CONFIG, settings(provider) | {"bound_issuer": "localhost"})
    for issuer, id_token, jwt in ((provider.url, "", "issuer"), ("localhost", "issuer", "")):
        expect(await finish(node, provider.sign_in(await begin(node), iss=issuer)), id_token)
        expect(await log_in(node, provider.token(iss=issuer)), jwt)


async def test_writing_the_same_settings_ends_a_withdrawn_key(node: Any, provider: FakeProvider) -> None:
    old = provider.token()
    expect(await log_in(node, old), "")
    provider.key = Key()
    await node.done("POST", CONFIG, settings(provider))
    expect(await log_in(node, old), "no known key")
    expect(await log_in(node, provider.token()), "")


async def test_signed_userinfo_counts_if_it_is_from_the_provider_for_this_client(
    node: Any, provider: FakeProvider
) -> None:
    await node.done("POST", PEOPLE, {"bound_claims": {"groups": "staff"}})
    for signed, refusal in (
        (provider.token(groups=["staff"]), ""),
        (provider.key.sign({"sub": "ann", "groups": ["staff"]}), ""),
        (
            Key().sign(provider.claims(groups=["staff"])),
            "userinfo endpoint failed: its response is neither JSON nor signed",
        ),
        (provider.token(groups=["staff"], aud="other"), "for another client"),
        (provider.token(groups=["staff"], iss="other"), "from another issuer"),
        (provider.token(groups=["staff"], sub="bob"), "about another subject"),
    ):
        provider.user_info = signed
        expect(await finish(node, provider.sign_in(await begin(node))), refusal)


async def test_a_refusal_gives_the_reason_of_the_provider_but_no_secret(node: Any, provider: FakeProvider) -> None:
    state = provider.sign_in(await begin(node))["state"]
    refused = await finish(node, {"state": state, "error": "invalid_scope", "error_description": "no\nscope groups"})
    expect(refused, "invalid_scope: no scope groups")
    await node.done("POST", CONFIG, settings(provider) | {"oidc_client_secret": "planted-old-secret"})
    refused = await finish(node, provider.sign_in(await begin(node)))
    expect(refused, "has expired")
    assert "planted" not in str(refused)


async def test_a_long_token_and_a_long_key_set_work(node: Any, provider: FakeProvider) -> None:
    provider.unusable_keys = [Key().jwk | {"x5c": "x" * 2500} for _ in range(150)]
    await node.done("POST", CI, {"groups_claim": "groups"})
    groups = [f"CN=team-{number},OU=Security Groups,OU=Corporate,DC=example,DC=com" for number in range(2000)]
    expect(await log_in(node, provider.token(groups=groups)), "")
    provider.unusable_keys *= 3
    expect(await node.call("POST", CONFIG, settings(provider)), "its response has more than")


async def test_every_key_in_one_text_counts(node: Any, provider: FakeProvider) -> None:
    second = Key()
    text = f"# old\r\n{provider.key.pem}\n# new\n{second.pem}".replace("\n", "\r\n")
    assert await node.done("POST", CONFIG, {"jwt_validation_pubkeys": [text]}) == ""
    for key, refusal in ((provider.key, ""), (second, ""), (Key(), "no known key")):
        expect(await log_in(node, key.sign(provider.claims())), refusal)
    damaged = text + second.pem.replace("MF", "AA", 1)
    assert "not used (1)" in (await node.done("POST", CONFIG, {"jwt_validation_pubkeys": [damaged]}))["warnings"][0]
