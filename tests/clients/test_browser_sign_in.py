# SPDX-License-Identifier: GPL-3.0-or-later
"""People sign in to the web UI at a real OpenID provider, through a standby."""

from __future__ import annotations

import shutil
import typing as t

import pytest
from framework import oidc_provider
from playwright.sync_api import Browser, Page, expect
from tests.browser.chromium import chromium, press, screenshot, tab
from tests.browser.servers import cluster_with_ui, visit, write
from tests.integration.harness import Server

pytestmark = pytest.mark.skipif(not shutil.which("npm"), reason="there is no npm to install an OpenID provider")
OWN_FOLDER = 'path "secret/data/people/{{identity.entity.aliases.%s.name}}/*" { capabilities = ["read", "update"] }'


@pytest.fixture(scope="module")
def browser() -> t.Iterator[Browser]:
    with chromium() as found:
        yield found


@pytest.fixture(scope="module")
def standby(browser: Browser, tmp_path_factory: pytest.TempPathFactory) -> t.Iterator[Server]:
    """Provide a standby of a cluster in which only the provider's group staff gives access, to one's own folder."""
    with cluster_with_ui(tmp_path_factory.mktemp("cluster"), 3) as cluster:
        leader = cluster.leader()
        server = min(cluster.running(), key=lambda one: one is leader)
        callback = f"{server.address}/ui/vault/auth/corp/sso/oidc/callback"
        with oidc_provider.provider([callback]) as provider:
            write(server, "sys/auth/corp/sso", type="oidc", config={"listing_visibility": "unauth"})
            client = {"oidc_client_id": provider.client_id, "oidc_client_secret": provider.client_secret}
            write(server, "auth/corp/sso/config", oidc_discovery_url=provider.issuer, default_role="staff", **client)
            role = {"user_claim": "sub", "oidc_scopes": ["groups"], "groups_claim": "groups", "token_ttl": "8h"}
            write(server, "auth/corp/sso/role/staff", allowed_redirect_uris=[callback], **role)
            write(
                server,
                "auth/corp/sso/role/shell",
                allowed_redirect_uris=["http://localhost:8250/oidc/callback"],
                **role,
            )
            accessor = server.get("sys/auth").data["corp/sso/"]["accessor"]
            write(server, "sys/policies/acl/own-folder", policy=OWN_FOLDER % accessor)
            group = write(server, "identity/group", name="staff", type="external", policies=["own-folder"])["data"][
                "id"
            ]
            write(server, "identity/group-alias", name="staff", mount_accessor=accessor, canonical_id=group)
            yield server


def sign_in_at_provider(page: Page, name: str) -> None:
    press(page, "Continue to your provider")
    page.locator("[name=login]").fill(name)
    page.locator("[name=password]").fill("any")
    page.locator("[type=submit]").click()


def test_each_person_edits_only_the_secret_that_the_templated_policy_allows(browser: Browser, standby: Server) -> None:
    for name in ("ann", "bob"):
        write(standby, f"secret/data/people/{name}/mail", data={"password": "old"})
    for name, other in (("ann", "bob"), ("bob", "ann")):
        with tab(browser) as page:
            link = f"{standby.address}/ui/#/secrets/secret/people/{name}/mail"
            page.goto(link)
            expect(page.get_by_role("radio", name="Single sign-on")).to_be_checked()
            screenshot(page, "single-sign-on")
            sign_in_at_provider(page, name)
            expect(page.get_by_role("heading", level=1)).to_have_text(f"secret/people/{name}/mail")
            assert page.url == link
            press(page, "Edit")
            press(page, "Show and edit")
            page.get_by_label("Value", exact=True).fill(f"chosen by {name}")
            press(page, "Save")
            expect(page.get_by_role("status")).to_have_text("Saved")
            visit(page, f"secrets/secret/people/{other}/mail", f"secret/people/{other}/mail")
            expect(page.get_by_text("You may not read this secret")).to_be_visible()
            visit(page, "me", "Me")
            expect(page.get_by_text("own-folder")).to_be_visible()
            screenshot(page, "me-after-single-sign-on")
    for name in ("ann", "bob"):
        assert standby.get(f"secret/data/people/{name}/mail").data["data"] == {"password": f"chosen by {name}"}


def test_a_failed_sign_in_says_why(browser: Browser, standby: Server) -> None:
    with tab(browser) as page:
        page.goto(standby.address)
        press(page, "Continue to your provider")
        press(page, "[ Cancel ]")
        expect(page.get_by_role("alert")).to_contain_text("The provider has refused the sign-in")
        page.get_by_text("Options").click()
        page.get_by_label("Role").fill("shell")
        press(page, "Continue to your provider")
        expect(page.get_by_role("alert").last).to_contain_text(
            f"Add {standby.address}/ui/vault/auth/corp/sso/oidc/callback to its"
        )
