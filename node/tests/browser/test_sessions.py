# SPDX-License-Identifier: Apache-2.0
"""Signing in and out, the page about one's own token, and every page by keyboard and on a phone."""

from __future__ import annotations

import re
import signal
import time
from email.utils import formatdate

import pytest
from playwright.sync_api import Browser, Page, Route, expect

from tests.browser.chromium import press, screenshot, tab
from tests.browser.servers import set_value, sign_in, token_with, visit, write
from tests.integration.harness import Server
from tests.polling import wait_for

pytestmark = pytest.mark.slow
# Returns the lowest contrast between any text and its background, as WCAG defines it.
CONTRAST = """() => {
  const channels = (colour) => colour.match(/[\\d.]+/g).map(Number);
  const linear = (c) => (c <= 10 ? c / 3294.6 : ((c / 255 + 0.055) / 1.055) ** 2.4);
  const light = ([r, g, b]) => 0.2126 * linear(r) + 0.7152 * linear(g) + 0.0722 * linear(b) + 0.05;
  const behind = (element) => {
    const colour = channels(getComputedStyle(element).backgroundColor);
    return colour[3] === 0 ? behind(element.parentElement) : colour;
  };
  const texts = [...document.body.querySelectorAll("*")]
    .filter((one) => [...one.childNodes].some((node) => node.data?.trim()));
  const ratios = texts.map((one) => light(channels(getComputedStyle(one).color)) / light(behind(one)));
  return Math.min(...ratios.map((ratio) => Math.max(ratio, 1 / ratio)));
}"""


def token_of(page: Page) -> str:
    return str(page.evaluate("JSON.parse(sessionStorage.getItem('holdfast.session')).token"))


def sign_in_as(page: Page, server: Server, name: str, address: str = "", **settings: object) -> None:
    """Create a user with these settings, and sign in with its password."""
    write(server, f"auth/userpass/users/{name}", password="p", **settings)
    page.goto("about:blank")
    page.goto(f"{server.address}/ui/#/{address}")
    page.get_by_label("Username").fill(name)
    page.get_by_role("textbox", name="Password").fill("p")
    press(page, "Sign in")
    expect(page.get_by_role("button", name="Sign out")).to_be_visible()


def tab_to(page: Page, name: str) -> None:
    """Press Tab until the control with this name has the focus."""
    page.locator("main:not([aria-busy])").get_by_text(name).or_(page.get_by_label(name, exact=True)).first.wait_for()
    for _ in range(40):
        if page.evaluate("document.activeElement.ariaLabel ?? document.activeElement.firstChild?.textContent") == name:
            return
        page.keyboard.press("Tab")
    raise AssertionError(f"the keyboard does not reach {name}")


def test_a_user_signs_in_and_edits_a_secret_by_keyboard(page: Page, server: Server) -> None:
    token_with(server, "keyboard", {"secret/*": ["read", "list", "update"]})
    write(server, "auth/userpass/users/kim", password=" spaces count ", token_policies=["keyboard"])
    write(server, "secret/data/keyboard", data={"k": "old"})
    page.goto(server.address)
    expect(page.get_by_label("Username")).to_be_focused()
    page.keyboard.type("kim")
    page.keyboard.press("Tab")
    page.keyboard.type("wrong\n")
    expect(page.get_by_role("alert")).to_contain_text("Invalid username or password. The mount path is userpass")
    page.keyboard.press("Control+a")
    page.keyboard.type(" spaces count \n")
    for link in ("secret/", "keyboard", "Edit"):
        tab_to(page, link)
        page.keyboard.press("Enter")
    tab_to(page, "Show and edit")
    page.keyboard.press("Enter")
    page.keyboard.press("Control+a")
    page.keyboard.type("new")
    tab_to(page, "Save")
    page.keyboard.press("Enter")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert server.get("secret/data/keyboard").data["data"] == {"k": "new"}

    token = token_of(page)
    assert (page.context.cookies(), page.evaluate("localStorage.length"), token in page.url) == ([], 0, False)
    press(page, "Sign out")
    expect(page.get_by_role("heading", name="Sign in")).to_be_visible()
    assert page.evaluate("sessionStorage.length") == 0
    assert server.get("auth/token/lookup-self", token=token).status == 403


def test_an_entered_token_is_checked_and_never_revoked(page: Page, server: Server) -> None:
    page.goto(f"{server.address}/ui/vault/secrets")  # A bookmark from Vault.
    page.get_by_role("radio", name="Token").check()
    for wrong, error in (("s.unknown", "does not accept this token"), ("“s.quoted”", "This is not a token")):
        page.get_by_role("textbox", name="Token").fill(wrong)
        press(page, "Sign in")
        expect(page.get_by_role("alert")).to_contain_text(error)
    sign_in(page, server, token=f" {server.token} ")
    press(page, "Sign out")
    expect(page.get_by_role("heading", name="Sign in")).to_be_visible()
    assert server.get("auth/token/lookup-self").status == 200


def test_signing_out_says_if_the_token_was_not_revoked(page: Page, server: Server) -> None:
    sign_in_as(page, server, "max")
    entity = server.get("auth/token/lookup-self", token=token_of(page)).data["entity_id"]
    write(server, f"identity/entity/id/{entity}", disabled=True)
    press(page, "Sign out")
    expect(page.get_by_role("main")).to_contain_text("your account is disabled, the token is not revoked")

    sign_in_as(page, server, "bat", "me", token_type="batch")
    expect(page.get_by_text("Signing out cannot revoke this token")).to_be_visible()
    press(page, "Sign out")
    expect(page.get_by_role("alert")).to_contain_text("your token could not be revoked")


def test_signing_out_with_an_ended_token_is_no_alarm(page: Page, server: Server) -> None:
    sign_in_as(page, server, "eve")
    token = token_of(page)
    write(server, "auth/token/renew", token=token, increment="1s")
    wait_for(lambda: server.get("auth/token/lookup-self", token=token).status == 403, "the token has expired")
    press(page, "Sign out")
    expect(page.get_by_role("heading", name="Sign in")).to_be_visible()
    assert page.get_by_role("alert").count() == 0

    page.get_by_role("textbox", name="Password").fill("p")
    for name in ("alice@example.com", "eve/"):
        page.get_by_label("Username").fill(name)
        press(page, "Sign in")
        expect(page.get_by_role("alert")).to_have_text("Invalid username or password")


def test_an_empty_mount_path_is_pointed_out(page: Page, server: Server) -> None:
    page.goto(server.address)
    page.get_by_label("Username").fill("eve")
    page.get_by_role("textbox", name="Password").fill("p")
    page.get_by_text("Options").click()
    page.get_by_label("Mount path").fill("")
    page.get_by_text("Options").click()
    press(page, "Sign in")
    expect(page.get_by_role("alert")).to_contain_text("Enter the mount path")
    expect(page.get_by_label("Mount path")).to_be_focused()


def test_a_form_does_not_repeat_its_action_while_the_next_page_loads(page: Page, server: Server) -> None:
    write(server, "auth/userpass/users/una", password="p")
    page.goto(server.address)
    page.get_by_label("Username").fill("una")
    page.get_by_role("textbox", name="Password").fill("p")
    held: list[Route] = []
    page.route("**/v1/sys/seal-status", lambda route: held.append(route))
    press(page, "Sign in")
    expect(page.get_by_role("main")).to_have_attribute("aria-busy", "true")
    assert not page.locator("form button").evaluate("(button) => (button.focus(), button.matches(':focus'))")


def test_a_renewal_never_shortens_the_token(page: Page, server: Server) -> None:
    sign_in_as(page, server, "ren", "me", token_ttl="49m")
    token = token_of(page)
    expiry = server.get("auth/token/lookup-self", token=token).data["expire_time"]
    changes: list[tuple[dict[str, object], str]] = [
        ({"token_ttl": "10m"}, "more time left than a renewal gives"),
        ({"token_max_ttl": "10m", "token_period": "20m"}, "This token cannot be extended"),
        ({"token_policies": ["other"]}, "This token can no longer be renewed"),
    ]
    for settings, text in changes:
        write(server, "auth/userpass/users/ren", **settings)
        press(page, "Renew")
        expect(page.get_by_role("main")).to_contain_text(text)
        assert server.get("auth/token/lookup-self", token=token).data["expire_time"] == expiry


@pytest.mark.gate
def test_a_renewal_without_effect_still_shows_the_current_time_left(page: Page, server: Server) -> None:
    sign_in_as(page, server, "ray", "me", token_ttl="1h")
    time_left = page.get_by_role("definition").filter(has_text="until")
    expect(time_left).to_contain_text("minutes")
    write(server, "auth/token/renew", token=token_of(page), increment="100h")
    press(page, "Renew")
    expect(page.get_by_role("main")).to_contain_text("more time left than a renewal gives")
    expect(time_left).to_contain_text("4 days")


def test_signing_out_goes_by_the_expiry_after_a_renewal(page: Page, server: Server) -> None:
    sign_in_as(page, server, "rex", "me", token_ttl="10m")
    write(server, "auth/userpass/users/rex", token_ttl="2h")
    press(page, "Renew")
    expect(page.get_by_role("main")).to_contain_text(re.compile("Time left(2 hours|119 minutes)"))
    entity = server.get("auth/token/lookup-self", token=token_of(page)).data["entity_id"]
    write(server, f"identity/entity/id/{entity}", disabled=True)

    def an_hour_later(route: Route) -> None:
        response = route.fetch()
        route.fulfill(response=response, headers=response.headers | {"date": formatdate(time.time() + 3600)})

    page.route("**/v1/**", an_hour_later)
    press(page, "Sign out")
    expect(page.get_by_role("heading", name="Sign in")).to_be_visible()
    assert "the token is not revoked" in page.get_by_role("main").inner_text()
    page.unroute_all(behavior="ignoreErrors")


def test_signing_out_does_not_wait_for_the_server(page: Page, server: Server) -> None:
    token_with(server, "reader", {"plain/*": ["read", "update"]})
    write(server, "plain/shown", k="on the screen")
    sign_in_as(page, server, "sam", "secrets/plain/shown", token_policies=["reader"])
    press(page, "Show k")
    page.evaluate("dispatchEvent(new PageTransitionEvent('pagehide', {persisted: true}))")
    assert "on the screen" not in page.content()  # This is the page that the browser keeps for Back.
    page.evaluate("dispatchEvent(new PageTransitionEvent('pageshow', {persisted: true}))")
    press(page, "Show k")
    press(page, "Edit")
    press(page, "Cancel")
    press(page, "Show k")
    server.signal(signal.SIGSTOP)
    try:
        press(page, "Sign out")
        assert "on the screen" not in page.content()
        assert "plain/shown" not in page.content()
        page.go_back()
        assert "plain/shown" not in page.content()
    finally:
        server.signal(signal.SIGCONT)
    expect(page.get_by_role("heading", name="Sign in")).to_be_visible()

    sign_in(page, server)
    held: list[Route] = []
    page.route("**/v1/sys/seal-status", lambda route: held.append(route))
    page.reload(wait_until="commit")
    press(page, "Sign out")
    assert page.evaluate("sessionStorage.length") == 0


def test_the_time_left_runs_down_and_ends_at_the_maximum(page: Page, server: Server) -> None:
    page.clock.install()
    sign_in_as(page, server, "tim", "me", token_ttl="1h", token_max_ttl="1h")
    token = token_of(page)
    wait_for(lambda: server.get("auth/token/lookup-self", token=token).data["ttl"] < 3599, "a second has passed")
    press(page, "Renew")
    expect(page.get_by_role("alert")).to_contain_text("This token cannot be extended")
    page.clock.fast_forward("02:00:00")
    expect(page.get_by_role("main")).to_contain_text("Time leftNone since")


def test_settings_that_are_false_or_zero_are_shown(page: Page, server: Server) -> None:
    write(server, "auth/token/roles/fixed", renewable=False, token_explicit_max_ttl="150m")
    sign_in(page, server, "access/auth/token/fixed")
    expect(page.get_by_role("main")).to_contain_text("renewablefalse")
    expect(page.get_by_role("main")).to_contain_text("token_period0")
    expect(page.get_by_role("main")).to_contain_text("9000 (2 hours 30 minutes)")
    lengths = {0: "0 seconds", 119: "119 seconds", 71 * 3600: "2 days 23 hours", 172_801: "2 days 1 second"}
    for seconds, text in lengths.items():
        assert page.evaluate("async (seconds) => (await import('/ui/format.js')).duration(seconds)", seconds) == text


@pytest.mark.parametrize("link", ["Secrets", "Access", "Cluster", "Me"])
def test_an_ended_session_leads_to_the_sign_in_page(page: Page, server: Server, link: str) -> None:
    token = token_with(server, "brief", {"secret/*": ["read"]})
    sign_in(page, server, "unknown", token)
    write(server, "auth/token/revoke", token=token)
    press(page, link)
    expect(page.get_by_role("alert")).to_have_text("Your session has ended. Sign in again.")
    expect(page.get_by_role("heading", name="Sign in")).to_be_visible()


def test_a_callback_that_this_tab_did_not_ask_for_is_not_sent_on(page: Page, server: Server) -> None:
    requested: list[str] = []
    page.on("request", lambda request: requested.append(request.url))
    page.goto(f"{server.address}/ui/vault/auth/oidc/oidc/callback?state=st_other&code=other")
    expect(page.get_by_role("alert")).to_contain_text("did not begin in this tab")
    assert page.url == f"{server.address}/ui/"
    assert not [url for url in requested if "/v1/auth/" in url]


def test_users_see_their_own_permissions(page: Page, server: Server) -> None:
    token_with(server, "staff", {"secret/data/staff/*": ["read", "update"], "identity/group/id/*": ["read"]})
    write(server, "auth/userpass/users/lee", password="p", token_ttl="1h")
    auth = write(server, "auth/userpass/login/lee", password="p")["auth"]
    write(server, "identity/group", name="the staff", policies=["staff"], member_entity_ids=[auth["entity_id"]])
    write(server, "auth/token/renew", token=auth["client_token"], increment="20m")
    sign_in(page, server, "me", auth["client_token"])
    expect(page.locator(".badge")).to_have_text(["default", "staff", "the staff"])
    page.get_by_label("Path").fill("secret/staff/app")
    press(page, "Check")
    rows = ["secret/data/staff/appreadupdate", "secret/metadata/staff/appNo access"]
    expect(page.locator("tbody tr")).to_have_text(rows)
    press(page, "Renew")
    expect(page.get_by_role("status")).to_have_text("Your token is valid for 60 minutes")
    visit(page, "access", "Access")
    expect(page.get_by_text("That needs the capability list on sys/policies/acl.")).to_be_visible()
    visit(page, "access/auth/userpass/lee", "Access")
    expect(page.get_by_text("That needs the capability read on sys/auth.")).to_be_visible()


def test_a_checked_path_gets_the_answer_of_its_request(page: Page, server: Server) -> None:
    for path in ("secret/data/config", "secret/data/team/app", "secret/data/destroy/app"):
        write(server, path, data={"k": "v"})
    write(server, "plain/team/app", k="v")
    rules = {
        "secret/data/config": ["read"],
        "secret/data/destroy/app": ["read"],
        "secret/metadata/team/*": ["list"],
        "plain/team/*": ["list"],
        "plain/closed": ["list"],
        "plain/closed/": ["deny"],
        "sys/audit": ["read"],
        "auth/token/create": ["create"],
        "auth/token/accessors": ["list", "sudo"],
    }
    token = token_with(server, "checked", rules)
    sign_in(page, server, "me", token)
    no_sudo = "No accessTo read this path, you also need the capability sudo."
    no_update = "No accessTo write to this path, you need the capability update, not create."
    for typed, rows, request, status in (
        ("secret/config", {"secret/data/config": "read", "secret/metadata/config": "No access"}, "", 200),
        (
            "secret/team",
            {"secret/data/team": "No access", "secret/metadata/team": "list"},
            "secret/metadata/team?list=true",
            200,
        ),
        (
            "secret/destroy/app",
            {"secret/destroy/app": "No access", "secret/data/destroy/app": "read"},
            "secret/data/destroy/app",
            200,
        ),
        ("plain/team", {"plain/team": "list"}, "plain/team?list=true", 200),
        ("plain/closed", {"plain/closed": "No access"}, "plain/closed?list=true", 403),
        ("sys/audit", {"sys/audit": no_sudo}, "", 403),
        ("auth/token/accessors", {"auth/token/accessors": "listsudo"}, "auth/token/accessors?list=true", 200),
        ("sys/seal-status", {"sys/seal-status": "read"}, "", 200),
        ("sys/health", {"sys/health": "read"}, "sys/health?standbyok=true", 200),
        ("nowhere/app", {"nowhere/app": "No access"}, "", 403),
        ("auth/token/create", {"auth/token/create": no_update}, "", 403),
        ("secret/config/", {"secret/metadata/config/": "No access"}, "secret/data/config/", 403),
        ("v1/secret/data/config", {"secret/data/config": "read"}, "", 200),
        ("secret/data/destroy/app?version=1", {"secret/data/destroy/app": "read"}, "", 200),
        (f"{server.address}/v1/secret/data/config?version=1", {"secret/data/config": "read"}, "", 200),
    ):
        page.get_by_label("Path").fill(typed)
        press(page, "Check")
        expect(page.locator("tbody tr")).to_have_text([path + answer for path, answer in rows.items()])
        assert server.get(request or next(iter(rows)), token=token).status == status, typed


@pytest.mark.gate
@pytest.mark.parametrize(("width", "scheme"), [(1100, "light"), (340, "dark")])
def test_every_page_fits_the_screen_and_is_legible(browser: Browser, server: Server, width: int, scheme: str) -> None:
    data = {"username": "billing", "password": "x" * 200, "connection_string_of_the_read_only_replica": {"port": 5432}}
    for name in ("database", "database", "payment-gateway", "workers/queue"):
        write(server, f"secret/data/billing/{name}", data=data)
    write(server, "auth/userpass/users/ada", password="p", token_policies=["default"], token_ttl="8h")
    entity = write(server, "auth/userpass/login/ada", password="p")["auth"]["entity_id"]
    write(server, "identity/group/name/billing", policies=["default"], member_entity_ids=[entity])
    group = server.get("identity/group/name/billing").data["id"]
    with tab(browser, viewport={"width": width, "height": 640}, color_scheme=scheme) as page:

        def check(name: str) -> None:
            screenshot(page, f"{scheme}-{name}")
            assert page.evaluate("document.documentElement.scrollWidth") <= width, name
            assert page.evaluate(CONTRAST) >= 4.5, name

        page.goto(f"{server.address}/ui/")
        expect(page.get_by_label("Username")).to_be_visible()
        check("sign-in")
        sign_in(page, server)
        for name, (address, title) in {
            "mounts": ("secrets", "Secrets"),
            "folder": ("secrets/secret/billing/", "secret/billing/"),
            "editor": ("edit/secret/billing/database", "Edit secret/billing/database"),
            "unwrap": ("unwrap", "Open a shared secret"),
            "me": ("me", "Me"),
            "policy": ("access/policies/default", "Access"),
            "user": ("access/auth/userpass/ada", "Access"),
            "group": (f"access/groups/{group}", "Access"),
            "entity": (f"access/entities/{entity}", "Access"),
            "cluster": ("cluster", "Cluster"),
            "secret": ("secrets/secret/billing/database", "secret/billing/database"),
        }.items():
            visit(page, address, title)
            assert page.get_by_text("This does not exist").count() == 0
            if name == "secret":
                press(page, "Show password")
            if name == "editor":
                press(page, "Show and edit")
            if name == "me":
                page.get_by_label("Path").fill("secret/billing")
                press(page, "Check")
                expect(page.get_by_role("table")).to_be_visible()
            check(name)
            if name == "editor":
                page.get_by_role("group", name="connection").get_by_role("button", name="Remove").click()
                set_value(page, "password", "two\r\nlines")
                write(server, "secret/data/billing/database", data=dict.fromkeys(data, "their\r\nvalue"))
                press(page, "Save")
                press(page, "Show password")
                check("conflict")
                write(server, "secret/data/billing/database", data=data)
                page.once("dialog", lambda dialog: dialog.accept())
                press(page, "Cancel")
                expect(page.get_by_role("link", name="Edit")).to_be_visible()
        press(page, "Share")
        press(page, "Create token")
        expect(page.get_by_role("button", name="Done")).to_be_visible()
        check("share")
