# SPDX-License-Identifier: Apache-2.0
"""Browsing, editing and sharing secrets."""

from __future__ import annotations

import re
from urllib.parse import quote

import pytest
from playwright.sync_api import Browser, Page, Route, expect

from tests.browser.chromium import press, tab
from tests.browser.servers import set_value, sign_in, stored, token_with, visit, write
from tests.integration.harness import Server

pytestmark = pytest.mark.slow
MARKUP = "<img src=x onerror=alert(1)><script>alert(2)<"


def value_of(page: Page, key: str) -> object:
    press(page, f"Copy {key}")
    expect(page.get_by_role("status")).to_have_text("Copied")
    return page.evaluate("navigator.clipboard.readText()")


def test_engines_with_keys_are_listed_but_not_opened(page: Page, server: Server) -> None:
    engines = {"pki": "PKI certificates", "ssh": "SSH certificates", "transit": "Transit encryption"}
    for kind in engines:
        write(server, f"sys/mounts/{kind}", type=kind)
    sign_in(page, server)
    for kind, name in engines.items():
        expect(page.get_by_role("row").filter(has_text=f"{kind}/")).to_contain_text(name)
        expect(page.get_by_role("link", name=f"{kind}/")).to_have_count(0)
    page.get_by_label("Path", exact=True).fill("pki/crl/rotate")
    page.get_by_role("button", name="Open", exact=True).click()
    expect(page.get_by_text("pki/ is not a mount for secrets.")).to_be_visible()


@pytest.mark.parametrize(("mount", "api"), [("secret", "secret/data"), ("plain", "plain"), ("cubbyhole", "cubbyhole")])
def test_a_secret_is_created_read_and_deleted(page: Page, server: Server, mount: str, api: str) -> None:
    sign_in(page, server)
    page.get_by_role("link", name=f"{mount}/").click()
    press(page, "New secret")
    page.get_by_label("Name").fill("team/a b?#%41é")
    page.get_by_label("Key", exact=True).fill("password")
    page.get_by_label("Value", exact=True).fill("first\nsecond ")
    press(page, "Save")

    expect(page.get_by_role("heading", level=1)).to_have_text(f"{mount}/team/a b?#%41é")
    path = f"{api}/team/{quote('a b?#%41é')}"
    assert stored(server, path) == {"password": "first\nsecond "}
    assert "first" not in page.content()
    assert value_of(page, "password") == "first\nsecond "
    press(page, "Show password")
    expect(page.get_by_text("first second")).to_be_visible()

    press(page, "team")
    press(page, "a b?#%41é")
    press(page, "Delete")
    page.get_by_role("dialog").get_by_role("button", name="Delete").click()
    expect(page.get_by_role("status")).to_have_text("Deleted")
    assert server.get(path).status == 404


def test_an_edit_keeps_everything_that_was_not_changed(page: Page, server: Server) -> None:
    data = (
        '{"big": 12345678901234567890123, "nested": {"n": [9007199254740993, null, true]}, "digits": "007", '
        '"crlf": "a\\r\\nb\\r", "two\\nlines": "", "": "no key", "__proto__": "kept", "change": "old"}'
    )
    assert server.post("secret/data/types", f'{{"data": {data}}}'.encode()).status == 200
    before = server.get("secret/data/types").data["data"]
    sign_in(page, server, "secrets/secret/types")
    assert value_of(page, "big") == "12345678901234567890123"
    press(page, "Edit")
    set_value(page, "change", "new")
    press(page, "Add a key")
    added = page.get_by_role("group", name="New key").last
    added.get_by_label("Key").fill("big")
    added.get_by_label("Type").select_option("JSON")
    added.get_by_label("Value").fill("[98765432109876543210")
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("The value of big is not valid JSON")
    added.get_by_label("Value").fill("[98765432109876543210]")
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("The key big is there twice")
    added.get_by_label("Key").fill("more")
    press(page, "Save")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert stored(server, "secret/data/types") == before | {"change": "new", "more": [98765432109876543210]}


@pytest.mark.gate
@pytest.mark.parametrize("mount", ["secret", "plain"])
def test_another_users_change_is_replaced_only_on_request(page: Page, server: Server, mount: str) -> None:
    path = "secret/data/race" if mount == "secret" else "plain/race"

    def store(value: str) -> None:
        write(server, path, **({"data": {"k": value}} if mount == "secret" else {"k": value}))

    store("old")
    sign_in(page, server, f"edit/{mount}/race")
    set_value(page, "k", "mine")
    store("theirs")
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("Somebody has changed this secret")
    assert stored(server, path) == {"k": "theirs"}
    press(page, "Save mine anyway")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert stored(server, path) == {"k": "mine"}

    visit(page, f"edit/{mount}/", f"New secret in {mount}/")
    page.get_by_label("Name").fill("race")
    page.get_by_label("Key", exact=True).fill("other")
    press(page, "Save")
    kept = "The previous version is kept" if mount == "secret" else "No version is kept"
    alert = page.get_by_role("alert")
    expect(alert).to_contain_text(f"{mount}/race exists already. Replacing it removes all its keys: k. {kept}")
    expect(alert.get_by_role("link")).to_have_attribute("href", f"#/secrets/{mount}/race")
    assert stored(server, path) == {"k": "mine"}
    if mount == "secret":
        write(server, "secret/metadata/race", max_versions=1)
        press(page, "Save")
        expect(alert).to_contain_text("No version is kept")
    page.get_by_label("Name").fill("race2")
    expect(page.get_by_role("button", name="Replace the whole secret")).to_have_count(0)


@pytest.mark.parametrize("mount", ["secret", "plain"])
def test_a_save_changes_only_the_keys_that_the_user_changed(page: Page, server: Server, mount: str) -> None:
    path = "secret/data/merge" if mount == "secret" else "plain/merge"

    def store(data: dict[str, str]) -> None:
        write(server, path, **({"data": data} if mount == "secret" else data))

    data = dict.fromkeys(["host", "old", "password", "user", "z" * 60], "first")
    store(data)
    page.set_viewport_size({"width": 1000 if mount == "secret" else 340, "height": 400})
    sign_in(page, server, f"edit/{mount}/merge")
    long_key = page.get_by_label("Key", exact=True).last
    assert long_key.evaluate("(key) => key.scrollWidth <= key.clientWidth && key.scrollHeight <= key.offsetHeight")
    for key in ("old", "user"):
        row = page.get_by_role("group", name=key)
        row.get_by_role("button", name="Remove").dblclick()
        expect(row.get_by_role("button", name="Removed")).to_be_visible()
    row.get_by_role("button", name="Undo").click()
    data |= {"host": "theirs", "added": "theirs"}
    store(data)
    press(page, "Save")
    expect(page.get_by_role("link", name="Edit")).to_be_visible()
    del data["old"]
    assert stored(server, path) == data

    press(page, "Edit")
    for key in ("password", "user"):
        set_value(page, key, "mine")
    store(data | {"password": "theirs"})
    press(page, "Save")
    alert = page.locator(".errors:focus").get_by_role("alert")
    expect(alert).to_contain_text("You both changed: password.")
    expect(alert).to_be_in_viewport()
    store(data | {"password": "theirs", "user": "later", "host": "later"})
    press(page, "Save mine anyway")
    expect(alert).to_contain_text("You both changed: password, user.")
    press(page, "Save mine anyway")
    expect(page.get_by_role("link", name="Edit")).to_be_visible()
    assert stored(server, path) == data | {"password": "mine", "user": "mine", "host": "later"}

    press(page, "Share")
    store({"never": "seen"})
    press(page, "Create token")
    expect(page.get_by_role("alert")).to_contain_text("Somebody has changed this secret")


def test_a_new_secret_shows_its_path_and_its_empty_value(page: Page, server: Server) -> None:
    sign_in(page, server, "edit/secret/")
    page.get_by_label("Name").fill("secret/team/new")
    expect(page.get_by_text("The path will be secret/secret/team/new. The name is added to")).to_be_visible()
    page.get_by_label("Name").fill("s.production-database-credentials")
    page.get_by_label("Key", exact=True).fill("password")
    page.keyboard.press("Enter")
    expect(page.get_by_label("Value", exact=True)).to_be_focused()
    press(page, "Save")
    expect(page.get_by_role("definition")).to_have_text("Empty")
    assert stored(server, "secret/data/s.production-database-credentials") == {"password": ""}


def test_a_forbidden_secret_is_not_shown_as_a_folder(page: Page, server: Server) -> None:
    for name in ("alone", "both", "both/below"):
        write(server, f"secret/data/listed/{name}", data={"k": "v"})
    sign_in(page, server, "secrets/secret/listed", token_with(server, "lists", {"secret/metadata/*": ["list"]}))
    for name in ("alone", "both"):
        press(page, name)
        expect(page.get_by_text("You may not read this secret")).to_be_visible()
        press(page, "listed")


def test_versions_are_undeleted_and_restored(page: Page, server: Server) -> None:
    for number in (1, 2, 3):
        write(server, "secret/data/history", data={"k": f"value {number}"})
    write(server, "secret/destroy/history", versions=[2])
    write(server, "secret/delete/history", versions=[3])
    sign_in(page, server, "secrets/secret/history")
    expect(page.get_by_text("This version has been deleted")).to_be_visible()
    press(page, "Undelete")
    assert value_of(page, "k") == "value 3"
    press(page, "Version 2")
    expect(page.get_by_text("This version has been destroyed")).to_be_visible()
    press(page, "Version 1")
    press(page, "Restore this version")
    expect(page.get_by_text("Saving replaces all keys of the newest version: k.")).to_be_visible()
    press(page, "Save")
    expect(page.get_by_text("Version 4, saved")).to_be_visible()
    assert stored(server, "secret/data/history") == {"k": "value 1"}


@pytest.mark.parametrize("default_policy", [True, False])
def test_permissions_on_data_are_enough_to_edit(page: Page, server: Server, default_policy: bool) -> None:
    write(server, "secret/data/mine/app", data={"k": "old"})
    rules = {"secret/data/mine/*": ["read", "update"]}
    sign_in(page, server, token=token_with(server, "data-only", rules, no_default_policy=not default_policy))
    page.get_by_role("link", name="secret/").click()
    expect(page.get_by_text("You may not list this folder")).to_be_visible()
    page.get_by_label("Path").fill("secret/theirs")
    press(page, "Open")
    expect(page.get_by_text("That needs the capability read on secret/data/theirs")).to_be_visible()
    page.get_by_label("Path").fill("/secret/mine/app")
    press(page, "Open")
    expect(page.get_by_role("link", name="Edit")).to_be_visible()
    assert page.get_by_role("button", name="Delete").count() == (0 if default_policy else 1)
    press(page, "Edit")
    set_value(page, "k", "new")
    press(page, "Save")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert stored(server, "secret/data/mine/app") == {"k": "new"}


@pytest.mark.gate
@pytest.mark.parametrize(("mount", "path"), [("secret", "secret/data/draft"), ("plain", "plain/draft")])
def test_unsaved_changes_outlast_a_stray_click_and_an_ended_session(
    page: Page, server: Server, mount: str, path: str
) -> None:
    write(server, path, **({"data": {"k": "old"}} if mount == "secret" else {"k": "old"}))
    token = token_with(server, "drafts", {path: ["read", "update"]})
    sign_in(page, server, f"edit/{mount}/draft", token)
    set_value(page, "k", "a long text")
    page.once("dialog", lambda dialog: dialog.dismiss())
    with page.expect_event("dialog"):
        press(page, "Cluster")
    write(server, "auth/token/revoke", token=token)
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("Your session has ended")
    expect(page.get_by_label("Value", exact=True)).to_have_value("a long text")
    assert page.url.endswith(f"#/edit/{mount}/draft")


def test_a_shared_secret_opens_once_without_an_account(browser: Browser, page: Page, server: Server) -> None:
    write(server, "secret/data/shared", data={"k": "for you"})
    sign_in(page, server, "secrets/secret/shared")
    press(page, "Share")
    press(page, "Create token")
    expect(page.get_by_role("button", name="Done")).to_be_visible()
    address, token = page.get_by_role("dialog").locator("code").all_text_contents()
    press(page, "Copy address")
    expect(page.locator("#status:popover-open")).to_have_text("Copied")  # Only that is in front of a dialog.
    with tab(browser) as other:
        other.on("dialog", lambda dialog: dialog.accept())
        other.goto(server.address)
        other.get_by_role("radio", name="Token").check()
        other.get_by_role("textbox", name="Token").fill(token)
        press(other, "Sign in")
        expect(other.get_by_role("alert")).to_contain_text("This token is for a shared secret")
        other.goto(address)
        other.get_by_label("One-time token").fill(token)
        press(other, "Open")
        assert value_of(other, "k") == "for you"
        with other.expect_event("dialog"):
            other.evaluate("(address) => { location.href = address; }", address)
        other.get_by_label("One-time token").fill(token)
        press(other, "Open")
        expect(other.get_by_role("alert")).to_contain_text("was opened already")


def test_markup_in_names_values_and_errors_stays_text(page: Page, server: Server) -> None:
    write(server, "sys/mounts/described", type="kv", description=MARKUP)
    write(server, f"secret/data/markup/{quote(MARKUP)}", data={MARKUP: MARKUP})
    write(server, "sys/policies/acl/markup", policy=f'# {MARKUP}\npath "a" {{ capabilities = ["read"] }}')
    group = write(server, "identity/group", name=MARKUP, metadata={"note": MARKUP})["data"]["id"]
    sign_in(page, server)
    for address, title in {
        "secrets/": "Secrets",
        "secrets/secret/markup": "secret/markup/",
        f"secrets/{quote(MARKUP)}": "This page cannot be shown",
        f"edit/secret/markup/{quote(MARKUP)}": f"Edit secret/markup/{MARKUP}",
        "access/policies/markup": "Access",
        "access/groups": "Access",
        f"access/groups/{group}": "Access",
        f"secrets/secret/markup/{quote(MARKUP)}": f"secret/markup/{MARKUP}",
    }.items():
        visit(page, address, title)
        expect(page.get_by_role("main")).to_contain_text(MARKUP)
        assert page.locator("main img, main script").count() == 0
    press(page, f"Show {MARKUP}")
    expect(page.locator(".value")).to_have_text(MARKUP)


def test_a_link_cannot_lead_a_request_to_another_path(page: Page, server: Server) -> None:
    sign_in(page, server)
    requested: list[str] = []
    page.on("request", lambda request: requested.append(request.url))
    for address in ("secrets/plain/../../../../../sys/key-status", "access/policies/%2E%2E/%2E%2E/key-status"):
        visit(page, address, "This page cannot be shown")
        expect(page.get_by_role("alert")).to_contain_text("A path cannot contain")
    assert not [url for url in requested if "/v1/" in url and "key-status" in url]


@pytest.mark.gate
def test_a_large_folder_is_paged_and_filtered(page: Page, server: Server) -> None:
    for number in range(230):
        write(server, f"plain/many/app-{number}", k="v")
    sign_in(page, server, "secrets/plain/many/")
    expect(page.get_by_text("1 to 200 of 230")).to_be_visible()
    press(page, "Next")
    expect(page.get_by_role("listitem")).to_have_count(30)
    page.get_by_label("Filter by name").fill("app")
    press(page, "Next")
    press(page, "app-99")
    expect(page.get_by_role("link", name="Edit")).to_be_visible()
    page.go_back()
    expect(page.get_by_text("201 to 230 of 230")).to_be_visible()
    expect(page.get_by_label("Filter by name")).to_have_value("app")
    page.get_by_label("Filter by name").fill("APP-99")
    expect(page.get_by_role("listitem")).to_have_text(["app-99"])


@pytest.mark.gate
def test_the_editor_hides_values_until_asked_and_points_out_white_space(page: Page, server: Server) -> None:
    write(server, "plain/hidden", first="hunter2", second="x", windows="a\r\nb", huge="x" * 500_000)
    sign_in(page, server, "edit/plain/hidden")
    first = page.get_by_role("group", name="first")
    assert "hunter2" not in first.aria_snapshot()
    first.get_by_role("button", name="Show and edit").click()
    page.keyboard.press("Control+a")
    page.keyboard.press("Control+x")
    set_value(page, "second", "")
    page.keyboard.press("Control+v")
    page.keyboard.press("Enter")
    expect(page.get_by_text("The value ends with a line break")).to_be_visible()
    page.get_by_role("group", name="windows").get_by_role("button", name="Show and edit").click()
    page.keyboard.press("Control+End")
    page.keyboard.press("Backspace")
    page.keyboard.type("c")
    set_value(page, "huge", "small")
    press(page, "Save")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert stored(server, "plain/hidden") == {"first": "", "second": "hunter2\n", "windows": "a\r\nc", "huge": "small"}


@pytest.mark.gate
@pytest.mark.parametrize("mount", ["secret", "plain"])
def test_a_token_that_may_not_read_replaces_a_secret_only_on_request(page: Page, server: Server, mount: str) -> None:
    path = "secret/data/blind" if mount == "secret" else "plain/blind"
    write(server, path, data={"k": "old"})
    sign_in(page, server, f"edit/{mount}/", token_with(server, "blind", {path: ["create", "update"]}))
    page.get_by_label("Name").fill("blind")
    page.get_by_label("Key", exact=True).fill("new")
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("If it exists, saving replaces all its keys")
    assert stored(server, path) == {"k": "old"}
    press(page, "Replace the whole secret")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert stored(server, path) == {"new": ""}


@pytest.mark.gate
def test_a_slow_save_discards_no_typing(page: Page, server: Server) -> None:
    for name in ("slow", "next"):
        write(server, f"plain/{name}", k="old")
    held: list[Route] = []
    page.route(
        "**/v1/plain/slow", lambda route: held.append(route) if route.request.method == "POST" else route.fallback()
    )
    page.on("dialog", lambda dialog: dialog.accept())
    sign_in(page, server, "edit/plain/slow")
    set_value(page, "k", "new")
    with page.expect_request(lambda request: request.method == "POST"):
        press(page, "Save")
    expect(page.get_by_label("Value", exact=True)).to_be_disabled()
    page.evaluate("location.hash = '#/edit/plain/next'")
    set_value(page, "k", "still typing")
    held[0].fallback()
    expect(page.get_by_role("status")).to_have_text("plain/slow is saved")
    expect(page.get_by_label("Value", exact=True)).to_have_value("still typing")


@pytest.mark.gate
@pytest.mark.parametrize("section", ["data", "metadata"])
def test_a_save_does_not_silently_undo_a_deletion(page: Page, server: Server, section: str) -> None:
    write(server, f"secret/data/gone-{section}", data={"k": "old"})
    sign_in(page, server, f"edit/secret/gone-{section}")
    set_value(page, "k", "mine")
    assert server.request("DELETE", f"secret/{section}/gone-{section}").status == 204
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("Somebody has deleted this secret")
    press(page, "Save mine anyway")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert stored(server, f"secret/data/gone-{section}") == {"k": "mine"}


@pytest.mark.gate
def test_a_save_over_a_deleted_version_says_what_it_replaces(page: Page, server: Server) -> None:
    write(server, "secret/metadata/single", max_versions=1)
    write(server, "secret/data/single", data={"k": "old", "host": "old"})
    sign_in(page, server, "edit/secret/single")
    set_value(page, "k", "mine")
    write(server, "secret/data/single", data={"k": "old", "host": "theirs"})
    assert server.request("DELETE", "secret/data/single").status == 204
    press(page, "Save")
    alert = page.get_by_role("alert")
    expect(alert).to_contain_text("Somebody has changed this secret and then deleted it")
    replaces = "Saving stores only the keys on this page, in place of the deleted ones. No version is kept"
    expect(alert).to_contain_text(replaces)

    page.on("dialog", lambda dialog: dialog.accept())
    press(page, "Cancel")
    press(page, "Write a new version")
    expect(page.get_by_role("main")).to_contain_text(replaces)
    visit(page, "edit/secret/", "New secret in secret/")
    page.get_by_label("Name").fill("single")
    page.get_by_label("Key", exact=True).fill("other")
    press(page, "Save")
    expect(alert).to_contain_text(f"its newest version is deleted. {replaces}")


@pytest.mark.gate
@pytest.mark.parametrize(("mount", "path"), [("secret", "secret/data/typed-merge"), ("plain", "plain/typed-merge")])
def test_a_merge_tells_values_of_different_types_apart(page: Page, server: Server, mount: str, path: str) -> None:
    def store(data: dict[str, object]) -> None:
        write(server, path, **({"data": data} if mount == "secret" else data))

    store({"big": 2**53, "flag": False, "nested": {"a": 1}, "none": None, "port": "5432", "ratio": 1.0})
    sign_in(page, server, f"edit/{mount}/typed-merge")
    page.get_by_role("group", name="port").get_by_label("Type").select_option("JSON")
    page.get_by_role("group", name="none").get_by_role("button", name="Remove").click()
    set_value(page, "nested", '{"a": 2}')
    theirs = {"big": 2**53 + 1, "flag": "false", "__proto__": [None], "ratio": 1.0}
    store(theirs | {"nested": {"a": 1, "b": 1}, "none": "null", "port": "5432"})
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("You both changed: nested, none.")
    press(page, "Save mine anyway")
    expect(page.get_by_role("link", name="Edit")).to_be_visible()
    assert stored(server, path) == theirs | {"nested": {"a": 2}, "port": 5432}


@pytest.mark.gate
def test_actions_on_an_outdated_page_fail(page: Page, server: Server) -> None:
    write(server, "secret/data/stale", data={"k": "seen"})
    sign_in(page, server, "secrets/secret/stale")
    press(page, "Delete")
    write(server, "secret/data/stale", data={"k": "never seen"})
    page.get_by_role("dialog").get_by_role("button", name="Delete").click()
    expect(page.get_by_role("alert")).to_contain_text("Somebody has changed this secret")
    assert stored(server, "secret/data/stale") == {"k": "never seen"}

    press(page, "Cancel")
    press(page, "Share")
    write(server, "secret/delete/stale", versions=[1, 2])
    press(page, "Create token")
    expect(page.get_by_role("alert")).to_contain_text("has been deleted since you opened it")

    visit(page, "secrets/secret/stale", "secret/stale")
    write(server, "secret/destroy/stale", versions=[2])
    press(page, "Undelete")
    expect(page.get_by_role("alert")).to_contain_text("cannot be undeleted")
    visit(page, "edit/secret/stale?version=1", "This page cannot be shown")


@pytest.mark.gate
def test_deletion_times_follow_the_servers_clock(page: Page, server: Server) -> None:
    write(server, "secret/metadata/brief", delete_version_after="1h")
    for value in ("one", "two"):
        write(server, "secret/data/brief", data={"k": value})
    write(server, "secret/delete/brief", versions=[1])
    page.clock.set_system_time("2020-01-01")
    sign_in(page, server, "secrets/secret/brief")
    expect(page.get_by_text("This version will be deleted on")).to_be_visible()
    expect(page.locator(".badge")).to_have_text(["Current", "Deleted"])


def test_a_typed_path_is_checked_before_it_is_sent(page: Page, server: Server) -> None:
    write(server, "secret/data/typed", data={"k": "v"})
    sign_in(page, server)
    requested: list[str] = []
    page.on("request", lambda request: requested.append(request.url))
    for pasted, error in (("a password", "No mount has the path"), (f"secret/{server.token}", "looks like a token")):
        page.get_by_label("Path").fill(pasted)
        press(page, "Open")
        expect(page.get_by_role("alert")).to_contain_text(error)
    assert {page.url, *requested} == {f"{server.address}/ui/#/", f"{server.address}/v1/sys/internal/ui/mounts"}
    page.get_by_label("Path").fill("secret/data/typed")
    press(page, "Open")
    press(page, "secret/typed")
    assert value_of(page, "k") == "v"


@pytest.mark.gate
def test_a_folder_is_whole_although_a_policy_limits_its_pages(page: Page, server: Server) -> None:
    for number in range(12):
        write(server, f"secret/data/paged/s{number:02}", data={"k": "v"})
    write(
        server, "sys/policies/acl/paged", policy='path "secret/*" {\n capabilities = ["list"]\n pagination_limit = 5\n}'
    )
    token = write(server, "auth/token/create", policies=["paged"])["auth"]["client_token"]
    sign_in(page, server, "secrets/secret/paged/", token)
    expect(page.get_by_role("link", name=re.compile(r"^s\d\d"))).to_have_count(12)


def test_names_that_differ_in_white_space_look_different(page: Page, server: Server) -> None:
    for name in ("a", "a ", " a", "a b", "a  b", "a /b"):
        write(server, f"plain/spaces/{quote(name)}", **{"k": name, "k ": "", "k\t": ""})
    sign_in(page, server, "secrets/plain/spaces/")
    expect(page.get_by_role("listitem")).to_have_text(["a␣/", "␣a", "a", "a␣", "a␣␣b", "a b"])
    press(page, "a␣")
    expect(page.get_by_role("heading", level=1)).to_have_text("plain/spaces/a␣")
    assert sorted(page.get_by_role("term").all_inner_texts()) == ["k", "k\\u0009", "k␣"]


def test_a_deletion_promises_an_undelete_only_to_a_user_who_may(page: Page, server: Server) -> None:
    write(server, "secret/data/promise", data={"k": "v"})
    rules = {"secret/data/promise": ["read", "delete"]}
    for token, text in (
        (server.token, "It can be undeleted."),
        (token_with(server, "deletes", rules), "You may not undelete it"),
        (token_with(server, "deletes", rules, no_default_policy=True), "Undeleting it needs the capability update"),
    ):
        sign_in(page, server, "secrets/secret/promise", token)
        press(page, "Delete")
        expect(page.get_by_role("dialog")).to_contain_text(text)
        page.evaluate("sessionStorage.clear()")


def test_the_second_reader_of_a_share_is_told_that_it_was_opened(page: Page, server: Server) -> None:
    wrapped = server.post("sys/wrapping/wrap", {"k": "v"}, headers={"X-Vault-Wrap-TTL": "1h"})
    token = wrapped.json["wrap_info"]["token"]

    def overtake(route: Route) -> None:
        write(server, "sys/wrapping/unwrap", token=token)
        route.fallback()

    page.route("**/v1/sys/wrapping/unwrap", overtake)
    page.goto(f"{server.address}/ui/#/unwrap")
    page.get_by_label("One-time token").fill(token)
    press(page, "Open")
    expect(page.get_by_role("alert")).to_contain_text("was opened already. If not by you, tell the sender.")


def lose_next_response(page: Page, method: str, path: str) -> None:
    lost: list[int] = []

    def lose(route: Route) -> None:
        if route.request.method != method or lost:
            route.fallback()
            return
        lost.append(route.fetch().status)
        route.abort()

    page.route(f"**/v1/{path}", lose)


@pytest.mark.gate
def test_an_action_without_a_response_may_have_happened(page: Page, server: Server) -> None:
    path = "secret/data/unanswered"
    write(server, path, data={"k": "v"})
    sign_in(page, server, "secrets/secret/unanswered")
    lose_next_response(page, "DELETE", path)
    lose_next_response(page, "POST", "secret/undelete/unanswered")
    press(page, "Delete")
    for button, status, after in (("Delete", 404, "Deleted"), ("Undelete", 200, "Undeleted")):
        press(page, button)
        expect(page.get_by_role("alert")).to_contain_text(f"may have been {after.lower()}")
        assert server.get(path).status == status
        press(page, button)
        expect(page.get_by_role("status")).to_have_text(after)

    token = server.get(path, headers={"X-Vault-Wrap-TTL": "1h"}).json["wrap_info"]["token"]
    lose_next_response(page, "POST", "sys/wrapping/unwrap")
    visit(page, "unwrap", "Open a shared secret")
    page.get_by_label("One-time token").fill(token)
    for text in ("may have used up the token", "probably by your attempt"):
        press(page, "Open")
        expect(page.get_by_role("alert")).to_contain_text(text)


def test_a_number_does_not_look_like_its_text(page: Page, server: Server) -> None:
    write(server, "plain/typed", number=5432, text="5432")
    sign_in(page, server, "secrets/plain/typed")
    expect(page.get_by_role("term")).to_have_text(["numberJSON", "text"])
