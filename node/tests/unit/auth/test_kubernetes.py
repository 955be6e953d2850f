# SPDX-License-Identifier: Apache-2.0
"""Logins of service accounts, against a fake TokenReview API."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from holdfast.remote import service
from tests.http_stub import certificate
from tests.polling import eventually
from tests.providers import CLIENT, FakeKubernetes, Key

CONFIG, ROLE = "auth/kubernetes/config", "auth/kubernetes/role/web"
BOUND = {"bound_service_account_names": ["web*"], "bound_service_account_namespaces": ["shop"]}


class Setup:
    """A node whose Kubernetes auth method asks `api`."""

    def __init__(self, node: Any, api: FakeKubernetes, ca: str) -> None:
        self.node, self.api = node, api
        self.config = {"kubernetes_host": api.url, "kubernetes_ca_cert": ca, "token_reviewer_jwt": min(api.reviewers)}

    async def configure(self, **changed: Any) -> None:
        await self.node.done("POST", CONFIG, self.config | changed)

    async def log_in(self, token: str) -> Any:
        return await self.node.call("POST", "auth/kubernetes/login", {"role": "web", "jwt": token}, "")

    async def status(self, token: str) -> int:
        return int((await self.log_in(token))[0])


@pytest.fixture
async def setup(leader: Any, tmp_path: Path) -> AsyncIterator[Setup]:
    api, (pem, context) = FakeKubernetes(), certificate(tmp_path)
    async with api.running(context):
        made = Setup(leader, api, pem)
        await leader.done("POST", "sys/auth/kubernetes", {"type": "kubernetes"})
        await made.configure()
        await leader.done("POST", ROLE, {**BOUND, "audience": CLIENT, "token_policies": ["web"]})
        yield made


async def test_a_token_logs_in_until_its_account_is_deleted(setup: Setup) -> None:
    token = setup.api.token()
    auth = (await setup.log_in(token))[1]["auth"]
    assert auth["policies"] == ["default", "web"]
    assert [auth["metadata"][f"service_account_{part}"] for part in ("namespace", "name")] == ["shop", "web"]
    del setup.api.accounts[token]
    assert await setup.status(token) == 403


async def test_the_role_binds_name_namespace_and_audience(setup: Setup) -> None:
    for account, status in (("shop:web-2", 200), ("shop:my-web", 403), ("shop2:web", 403), ("web:shop", 403)):
        assert await setup.status(setup.api.token(f"system:serviceaccount:{account}")) == status, account
    assert await setup.status(setup.api.token("shop:web")) == 403
    assert await setup.status("no token") == 403
    assert await setup.status(setup.api.token(audience="other")) == 403
    setup.api.knows_audiences = False
    assert await setup.status(setup.api.token(audience="other")) == 403


async def test_a_role_without_an_audience_accepts_any_and_warns(setup: Setup) -> None:
    assert "no audience" in (await setup.node.done("POST", ROLE, {"audience": ""}))["warnings"][0]
    assert await setup.status(setup.api.token(audience="other")) == 200


async def test_without_a_reviewer_the_token_reviews_itself(setup: Setup) -> None:
    await setup.configure(token_reviewer_jwt="")
    token = setup.api.token()
    status, answer = await setup.log_in(token)
    assert status == 403
    assert "system:auth-delegator" in answer["errors"][0]
    setup.api.reviewers.add(token)
    assert await setup.status(token) == 200


async def test_keys_and_issuer_are_enforced_if_they_are_set(setup: Setup) -> None:
    cases: list[tuple[dict[str, Any], int]] = [
        ({"pem_keys": [setup.api.key.pem]}, 200),
        ({"pem_keys": [Key().pem]}, 403),
        ({"issuer": "other"}, 200),
        ({"issuer": "other", "disable_iss_validation": False}, 403),
        ({"issuer": "kubernetes.test", "disable_iss_validation": False}, 200),
        ({"kubernetes_ca_cert": ""}, 503),
        ({"kubernetes_host": setup.api.url + "/other"}, 503),
    ]
    for changed, status in cases:
        await setup.configure(**changed)
        assert await setup.status(setup.api.token()) == status, changed


async def test_unusable_settings_and_roles_are_refused(setup: Setup) -> None:
    cases: list[tuple[str, dict[str, Any]]] = [
        (CONFIG, {}),
        (CONFIG, setup.config | {"kubernetes_ca_cert": "", "disable_local_ca_jwt": True}),
        (CONFIG, setup.config | {"pem_keys": ["text"]}),
        (CONFIG, setup.config | {"use_annotations_as_alias_metadata": True}),
        (CONFIG, setup.config | {"token_reviewer_jwt": "two\nlines"}),
        (ROLE, {"bound_service_account_namespace_selector": '{"matchLabels": {"a": "b"}}'}),
        (ROLE, {"bound_service_account_names": []}),
        (ROLE, {"bound_service_account_names": ["*", "web"]}),
        (ROLE, {"alias_name_source": "other"}),
    ]
    for path, body in cases:
        assert (await setup.node.call("POST", path, body))[0] == 400, body
    shown = (await setup.node.done("GET", CONFIG))["data"]
    assert shown["token_reviewer_jwt_set"]
    assert "token_reviewer_jwt" not in shown


async def test_renewal_reads_the_role_again(setup: Setup) -> None:
    token = (await setup.log_in(setup.api.token()))[1]["auth"]["client_token"]
    await setup.node.done("POST", ROLE, {"token_ttl": 900})
    assert (await setup.node.done("POST", "auth/token/renew-self", {}, token))["auth"]["lease_duration"] == 900
    await setup.node.done("DELETE", ROLE)
    assert (await setup.node.call("POST", "auth/token/renew-self", {}, token))[0] == 400


async def test_a_role_that_is_deleted_during_the_review_gives_no_token(
    setup: Setup, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(service, "DEADLINE_S", 120)
    monkeypatch.setattr("holdfast.remote.client._READ_TIMEOUT_S", 120)
    setup.api.responding.clear()
    login = asyncio.create_task(setup.status(setup.api.token()))
    await setup.api.waiting.wait()
    await setup.node.done("DELETE", ROLE)
    setup.api.responding.set()
    assert await login == 400


async def test_only_the_log_says_why_kubernetes_refused_a_token(setup: Setup, caplog: pytest.LogCaptureFixture) -> None:
    status, body = await setup.log_in(setup.api.token(audience="other"))
    assert (status, body["errors"]) == (403, ["permission denied"])
    assert any("invalid bearer token" in str(vars(record)) for record in caplog.records)


async def test_the_reviewer_may_have_any_bearer_token(setup: Setup) -> None:
    setup.api.reviewers.add("token-ab12c:x7x7")
    await setup.configure(token_reviewer_jwt="token-ab12c:x7x7\n")
    assert await setup.status(setup.api.token()) == 200


async def test_every_part_of_a_review_is_checked(setup: Setup) -> None:
    await setup.node.done("POST", ROLE, {"bound_service_account_names": "*", "audience": ""})
    account = "system:serviceaccount:shop:web"
    odd: list[dict[str, Any]] = [
        {"error": "the token could not be checked"},
        {"authenticated": "true"},
        {"user": account},
        {"user": {"username": account}},
        {"user": {"username": account, "uid": ["uid-1"]}},
        {"user": {"username": account, "uid": "uid-2"}},
        *({"user": {"username": name, "uid": "uid-1"}} for name in (account[:-4], account + ":x", account + "-2")),
        *({"audiences": audiences} for audiences in (None, [], ["other"], CLIENT)),
    ]
    assert await setup.status(setup.api.token()) == 200
    for setup.api.changed in odd:
        assert await setup.status(setup.api.token()) == 403, setup.api.changed

    nameless = setup.api.key.sign({"aud": [CLIENT]})  # Only the review says whose token it is.
    setup.api.accounts[nameless] = account, CLIENT
    for uid, status in (("uid-1", 200), ("", 403), (1, 403)):
        setup.api.changed = {"user": {"username": account, "uid": uid}}
        assert await setup.status(nameless) == status, uid


@pytest.mark.slow
async def test_a_burst_of_logins_is_reviewed_at_once(setup: Setup, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(service, "DEADLINE_S", 120)
    monkeypatch.setattr("holdfast.remote.client._READ_TIMEOUT_S", 120)
    monkeypatch.setattr("holdfast.remote.client._CONNECT_TIMEOUT_S", 120)
    setup.api.responding.clear()
    token = setup.api.token()
    logins = asyncio.gather(*(setup.status(token) for _ in range(200)))
    await eventually(lambda: len(setup.api.asked) >= 200, 100)
    setup.api.responding.set()
    assert set(await logins) == {200}


async def test_a_login_that_finds_no_free_call_says_so(setup: Setup, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(service, "_MAX_CALLS", 0)
    monkeypatch.setattr(service, "_QUEUE_WAIT_S", 0)
    status, body = await setup.log_in(setup.api.token())
    assert status == 503
    assert "this server is already waiting" in body["errors"][0]
