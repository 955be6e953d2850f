# SPDX-License-Identifier: Apache-2.0
"""Tests that names from another service which differ in case share no entity and no group."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.providers import CLIENT, FakeProvider

ROLE = {"role_type": "jwt", "user_claim": "sub", "groups_claim": "groups", "bound_audiences": [CLIENT]}
SETTING = "case_sensitive_alias"


class Site:
    """A node with a JWT mount. Its subject `main` has the policy `deploy`, and its group `admins` has `admin`."""

    def __init__(self, node: Any, provider: FakeProvider) -> None:
        self.node = node
        self._provider = provider

    async def build(self) -> None:
        await self.post("sys/auth/ci", type="jwt")
        await self.post("auth/ci/config", oidc_discovery_url=self._provider.url, jwt_supported_algs=["ES256"])
        await self.post("auth/ci/role/any", **ROLE)
        self.accessor = (await self.node.done("GET", "sys/auth"))["data"]["ci/"]["accessor"]
        self.entity_id = (await self.post("identity/entity", policies=["deploy"]))["id"]
        await self.post("identity/entity-alias", **self.alias("main", self.entity_id))
        self.group_id = (await self.post("identity/group", type="external", policies=["admin"]))["id"]
        self.group_alias_id = (await self.post("identity/group-alias", **self.alias("admins", self.group_id)))["id"]

    def alias(self, name: str, owner_id: str) -> dict[str, str]:
        return {"name": name, "mount_accessor": self.accessor, "canonical_id": owner_id}

    async def post(self, path: str, /, **body: Any) -> Any:
        response = await self.node.done("POST", path, body)
        return response and response["data"]

    async def policies(self, subject: str, *groups: str) -> list[str] | int:
        """Return the policies that a login gets from its identity, or the status of its refusal."""
        login = {"role": "any", "jwt": self._provider.token(sub=subject, groups=groups)}
        status, response = await self.node.call("POST", "auth/ci/login", login, "")
        return response["auth"].get("identity_policies") or [] if status == 200 else status


@pytest.fixture
async def site(new_node: Any) -> AsyncIterator[Site]:
    provider = FakeProvider()
    node = new_node()
    await node.init()
    await node.unseal()
    async with provider.running():
        site = Site(node, provider)
        await site.build()
        yield site
    await node.core.shutdown()


async def test_another_spelling_gets_no_entity(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    assert await site.policies("main") == ["deploy"]
    assert not caplog.records
    before = await site.node.stored()
    assert await site.policies("Main") == 403
    assert await site.node.stored() == before
    assert vars(caplog.records[0])["fields"]["stored_name"] == "main"
    assert not await site.post("identity/lookup/entity", alias_name="Main", alias_mount_accessor=site.accessor)


@pytest.mark.parametrize("subject", ["ann", "newcomer"])
async def test_another_spelling_of_a_group_is_refused_and_changes_nothing(site: Site, subject: str) -> None:
    assert await site.policies("ann", "admins") == ["admin"]
    before = await site.node.stored()
    assert await site.policies(subject, "unknown", "Admins") == 403
    assert await site.node.stored() == before


@pytest.mark.parametrize("groups", [("Admins", "admins"), ("admins", "ADMINS")])
async def test_another_spelling_beside_the_stored_one_is_another_group(
    site: Site, groups: tuple[str, str], caplog: pytest.LogCaptureFixture
) -> None:
    assert await site.policies("ann", *groups) == ["admin"]
    assert not caplog.records


async def test_one_refusal_logs_every_other_spelling(site: Site, caplog: pytest.LogCaptureFixture) -> None:
    assert await site.policies("Main", "Admins") == 403
    records = [record for record in caplog.records if record.name == "holdfast.auth"]
    logged = [vars(record)["fields"] for record in records]
    assert [(line["name"], line["stored_name"]) for line in logged] == [("Main", "main"), ("Admins", "admins")]
    assert all("-case-sensitive-alias=false" in record.message for record in records)
    assert "your own group last" in records[1].message
    await site.post(f"identity/group-alias/id/{logged[1]['alias_id']}", name="Admins")
    assert await site.policies("ann", "Admins") == ["admin"]


async def test_a_mount_can_ignore_case_until_it_is_tuned_back(site: Site) -> None:
    for is_sensitive, policies in ((False, ["deploy"]), (True, 403)):
        await site.post("sys/auth/ci/tune", **{SETTING: is_sensitive})
        assert (await site.node.done("GET", "sys/auth/ci/tune"))["data"][SETTING] is is_sensitive
        for _repetition in range(2):  # The second login comes from a cache.
            assert await site.policies("Main") == policies
        assert await site.policies("ann", "Admins") == (403 if is_sensitive else ["admin"])


async def test_a_second_spelling_does_not_take_the_alias_from_its_entity(site: Site) -> None:
    other_id = (await site.post("identity/entity", policies=["other"]))["id"]
    for owner_id in (other_id, ""):
        assert (await site.node.call("POST", "identity/entity-alias", site.alias("Main", owner_id)))[0] == 400
    assert await site.policies("main") == ["deploy"]


async def test_a_corrected_alias_ends_what_the_old_spelling_had(site: Site) -> None:
    await site.policies("ann", "admins")
    await site.post("identity/entity-alias", **site.alias("Main", site.entity_id))
    await site.post(f"identity/group-alias/id/{site.group_alias_id}", name="Admins")
    assert not (await site.node.done("GET", f"identity/group/id/{site.group_id}"))["data"]["member_entity_ids"]
    assert (await site.policies("main"), await site.policies("Main", "Admins")) == (403, ["admin", "deploy"])


@pytest.mark.parametrize("kind", ["jwt", "oidc", "kubernetes", "cert", "userpass", "approle"])
async def test_the_default_of_each_type(site: Site, kind: str) -> None:
    is_sensitive = kind not in ("userpass", "approle")
    await site.post("sys/auth/other", type=kind)
    config = (await site.node.done("GET", "sys/auth"))["data"]["other/"]["config"]
    assert config.get(SETTING, False) is is_sensitive
    status, _response = await site.node.call("POST", "sys/auth/other/tune", {SETTING: True})
    assert status == (204 if is_sensitive else 400)
