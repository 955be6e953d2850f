# SPDX-License-Identifier: Apache-2.0
"""Saves in the editor: after "Saved", the secret is what the page showed, merged with other people's changes."""

from __future__ import annotations

import os
import random
from typing import Any

import pytest
from playwright.sync_api import Locator, Page, Route, expect

from tests.browser.chromium import press
from tests.browser.servers import set_value, sign_in, stored, token_with, visit, write
from tests.integration.harness import Server
from tests.polling import wait_for

pytestmark = pytest.mark.slow
SEEDS = int(os.environ.get("EDITOR_SEEDS", "2"))
MAY_HAVE_ARRIVED = "This save may have arrived"


class Secret:
    """A secret that is open in the editor, and the link over which the page saves it.

    `fault` applies to the next write: "request" or "response" is lost, or the response is an "error" of the server.
    """

    def __init__(self, page: Page, server: Server, mount: str, name: str, data: dict[str, Any]) -> None:
        self.page, self.server = page, server
        self.is_versioned = mount == "secret"
        self.path = f"secret/data/{name}" if self.is_versioned else f"{mount}/{name}"
        self.fault = ""
        self.writes: list[Any] = []
        self.store(data)
        page.route(f"**/v1/{self.path}", self._pass_on)
        sign_in(page, server, f"edit/{mount}/{name}")

    def _pass_on(self, route: Route) -> None:
        if route.request.method != "POST":
            route.fallback()
            return
        self.writes.append(route.request.post_data_json)
        fault, self.fault = self.fault, ""
        if fault in ("response", "error"):
            write(self.server, self.path, **self.writes[-1])
        if fault == "error":
            route.fulfill(status=500, json={"errors": ["the outcome of this request is unknown"]})
        elif fault:
            route.abort()
        else:
            route.fallback()

    def store(self, data: dict[str, Any]) -> None:
        write(self.server, self.path, **({"data": data} if self.is_versioned else data))

    def stored(self) -> Any:
        return stored(self.server, self.path)

    def row(self, key: str) -> Locator:
        return self.page.get_by_role("group", name=key, exact=True)

    def click(self, key: str, button: str) -> None:
        self.row(key).get_by_role("button", name=button, exact=True).click()

    def save(self) -> None:
        press(self.page, "Save")
        expect(self.page.get_by_role("link", name="Edit")).to_be_visible()

    def fail_to_save(self, fault: str) -> None:
        self.fault = fault
        press(self.page, "Save")
        expect(self.page.get_by_role("alert")).to_contain_text(MAY_HAVE_ARRIVED)


def test_line_ends_are_those_of_the_pasted_text_and_can_be_changed(page: Page, server: Server) -> None:
    crlf, lf, mixed = "a\r\nb\r\n", "a\nb\n", "a\r\nb\nc\r"
    data = dict.fromkeys(["same", "other", "undone", "chosen", "typed", "grown"], crlf)
    data |= {"to crlf": lf, "to mixed": lf, "mixed": mixed, "mixed grown": mixed}
    secret = Secret(page, server, "plain", "line-ends", data)

    def check(key: str, ends: str, *keys: str, pasted: str = "") -> None:
        secret.click(key, "Show and edit")
        if pasted:
            page.evaluate("(text) => navigator.clipboard.writeText(text)", pasted)
            keys = ("Control+a", "Control+v", *keys)
        for name in keys:
            page.keyboard.press(name)
        expect(secret.row(key).get_by_label("Line ends")).to_be_visible()
        expect(secret.row(key).get_by_label("Line ends")).to_have_value(ends)

    check("same", "LF", pasted=lf)
    check("other", "LF", pasted="x\ny\n")
    check("undone", "CRLF", "Control+z", pasted="x\ny\n")
    check("chosen", "CRLF")
    secret.row("chosen").get_by_label("Line ends").select_option("LF")
    check("typed", "LF", "Control+a", "Delete", "x", "Enter")
    check("grown", "CRLF", "Control+End", "x", "Enter")
    check("to crlf", "CRLF", pasted=crlf)
    check("to mixed", "Mixed", pasted=mixed)
    check("mixed", "Mixed")
    check("mixed grown", "LF", "Control+End", "x")
    secret.save()
    assert secret.stored() == data | {
        "same": lf,
        "other": "x\ny\n",
        "chosen": lf,
        "typed": "x\n",
        "grown": crlf + "x\r\n",
        "to crlf": crlf,
        "to mixed": mixed,
        "mixed grown": "a\nb\nc\nx",
    }


@pytest.mark.parametrize("mount", ["secret", "plain"])
def test_a_change_that_may_have_arrived_can_be_taken_back(page: Page, server: Server, mount: str) -> None:
    secret = Secret(page, server, mount, "taken-back", {"gone": "old", "k": "old"})
    secret.click("gone", "Remove")
    set_value(page, "k", "second")
    secret.fail_to_save("response")
    assert secret.stored() == {"k": "second"}
    secret.store({"k": "second", "added": "theirs"})
    secret.click("gone", "Undo")
    secret.row("k").get_by_label("Value").fill("third")
    secret.save()
    assert secret.stored() == {"gone": "old", "k": "third", "added": "theirs"}


def test_the_first_value_is_a_change_after_theirs_was_kept(page: Page, server: Server) -> None:
    secret = Secret(page, server, "secret", "first-again", {"k": "old"})
    set_value(page, "k", "mine")
    secret.store({"k": "theirs"})
    press(page, "Save")
    press(page, "Keep theirs for k")
    set_value(page, "k", "old")
    press(page, "Save")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert secret.stored() == {"k": "old"}


def test_a_save_that_arrives_late_does_not_replace_a_later_one(page: Page, server: Server) -> None:
    secret = Secret(page, server, "secret", "late", {"gone": "old", "k": "old"})
    secret.click("gone", "Remove")
    secret.fail_to_save("request")
    secret.click("gone", "Undo")
    secret.save()
    assert server.post(secret.path, secret.writes[0]).status == 400
    assert secret.stored() == {"gone": "old", "k": "old"}


def test_a_new_secret_whose_response_was_lost_is_still_the_users_own(page: Page, server: Server) -> None:
    def lose_response(route: Route) -> None:
        if route.request.method == "POST" and not server.get("secret/data/own").data:
            write(server, "secret/data/own", **(route.request.post_data_json or {}))
            route.abort()
        else:
            route.fallback()

    page.route("**/v1/secret/data/own", lose_response)
    sign_in(page, server, "edit/secret/own")
    page.get_by_label("Key", exact=True).fill("first")
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text(MAY_HAVE_ARRIVED)
    page.get_by_label("Key", exact=True).fill("second")
    press(page, "Save")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert stored(server, "secret/data/own") == {"second": ""}


def test_the_form_stays_disabled_until_the_next_page_has_loaded(page: Page, server: Server) -> None:
    secret = Secret(page, server, "secret", "slow-link", {"k": "old"})
    set_value(page, "k", "new")
    held: list[Route] = []
    page.route("**/v1/sys/seal-status", lambda route: held.append(route))
    press(page, "Save")
    expect(page.get_by_role("status")).to_have_text("Saved")
    expect(page.get_by_label("Value", exact=True)).to_be_disabled()
    expect(page.get_by_role("button", name="Save")).to_be_disabled()
    assert len(secret.writes) == 1


def test_a_save_without_a_change_writes_nothing(page: Page, server: Server) -> None:
    secret = Secret(page, server, "secret", "unchanged", {"k": "old", "nested": {"b": 1.0, "a": "\r"}})
    secret.save()
    press(page, "Edit")
    set_value(page, "k", "old")
    secret.store({"k": "theirs"})
    secret.save()
    assert (secret.writes, secret.stored()) == ([], {"k": "theirs"})


def test_an_upgrade_of_the_mount_is_not_taken_for_a_deletion(page: Page, server: Server) -> None:
    write(server, "sys/mounts/upgraded", type="kv")
    secret = Secret(page, server, "upgraded", "app", {"k": "old"})
    set_value(page, "k", "new")
    write(server, "sys/mounts/upgraded/tune", options={"version": "2"})
    wait_for(lambda: server.get("upgraded/data/app").status == 200, "the mount is upgraded")
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("The mount has changed")
    expect(page.get_by_label("Value", exact=True)).to_have_value("new")
    assert secret.writes == []


def test_a_conflict_shows_their_values_and_keeps_either(page: Page, server: Server) -> None:
    secret = Secret(page, server, "secret", "settled", dict.fromkeys(["mine", "removed", "theirs", "wanted"], "old"))
    for key in ("mine", "removed", "theirs"):
        set_value(page, key, "my value")
    secret.click("wanted", "Remove")
    secret.store({"mine": "hunter2", "theirs": "their\r\nvalue", "wanted": [1]})
    press(page, "Save")
    alert = page.get_by_role("alert")
    expect(alert.get_by_role("term")).to_have_text(["mine", "removed", "theirsCRLF line ends", "wantedJSON"])
    assert "hunter2" not in page.content()
    press(page, "Show mine")
    expect(alert).to_contain_text("hunter2")
    for key in ("removed", "theirs", "wanted"):
        press(page, f"Keep theirs for {key}")
    expect(secret.row("removed")).to_have_count(0)
    secret.click("theirs", "Show and edit")
    expect(secret.row("theirs").get_by_label("Value")).to_have_value("their\nvalue")
    press(page, "Save mine anyway")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert secret.stored() == {"mine": "my value", "theirs": "their\r\nvalue", "wanted": [1]}


def test_a_token_that_only_writes_is_told_about_cas_required(page: Page, server: Server) -> None:
    write(server, "secret/data/guarded", data={"k": "old"})
    write(server, "secret/metadata/guarded", cas_required=True)
    sign_in(page, server, token=token_with(server, "writes", {"secret/data/guarded": ["create", "update"]}))
    visit(page, "edit/secret/", "New secret in secret/")
    page.get_by_label("Name").fill("guarded")
    page.get_by_label("Key", exact=True).fill("new")
    press(page, "Save")
    press(page, "Replace the whole secret")
    expect(page.get_by_role("alert")).to_contain_text("only a token that may read it can replace it")
    assert stored(server, "secret/data/guarded") == {"k": "old"}


class Sequence:
    """Random steps of a user and a colleague. A value of None is a key that is absent.

    `shown` is what the editor shows, `opened` what it began with, and `owned` has the keys that the user has tried to
    save with another value.
    """

    KEYS = ("a", "b", "c")

    def __init__(self, page: Page, server: Server, seed: int) -> None:
        self.page = page
        self.random = random.Random(seed)
        self.opened: dict[str, str | None] = {key: f"first\r\n{key}" for key in self.KEYS}
        mount = "plain" if seed % 2 else "secret"
        self.secret = Secret(page, server, mount, f"sequence-{seed}", self.opened | {"fixed": ""})
        self.shown = dict(self.opened)
        self.before_removal: dict[str, str | None] = {}
        self.owned: set[str] = set()

    def new_value(self, author: str) -> str:
        return author + self.random.choice(["", "\n", "\r\n", "\r"]) + str(self.random.randrange(10**9))

    def edit(self) -> None:
        """Undo the removal of a key, or else remove it, change it or give it its first value."""
        key = self.random.choice(self.KEYS)
        row = self.secret.row(key)
        if key in self.before_removal:
            self.secret.click(key, "Undo")
            self.shown[key] = self.before_removal.pop(key)
        elif self.shown[key] is None:
            return  # The user has kept the colleague's removal.
        elif self.random.random() < 0.4:
            self.secret.click(key, "Remove")
            self.before_removal[key], self.shown[key] = self.shown[key], None
        else:
            if row.get_by_role("button", name="Show and edit").count():
                self.secret.click(key, "Show and edit")
            value = self.random.choice([self.opened[key], None]) or self.new_value("mine")
            row.get_by_label("Value").fill(value)
            self.shown[key] = value

    def colleague_writes(self) -> None:
        value = None if self.random.random() < 0.25 else self.new_value("theirs")
        data = self.secret.stored() | {self.random.choice([*self.KEYS, "added"]): value}
        self.secret.store({key: value for key, value in data.items() if value is not None})

    def changed_keys(self) -> set[str]:
        return self.owned | {key for key in self.KEYS if self.shown[key] != self.opened[key]}

    def click_and_wait(self, button: str) -> str:
        """Return the text of the alert that follows, or "" if the secret is saved."""
        press(self.page, button)
        alert = self.page.get_by_role("alert")
        expect(alert.or_(self.page.get_by_role("link", name="Edit"))).to_be_visible()
        return "".join(alert.all_inner_texts())

    def settle(self, before: dict[str, str]) -> str:
        """Keep either value of each key in conflict, and save again."""
        conflicts = self.page.get_by_role("term").evaluate_all("(terms) => terms.map((term) => term.firstChild.data)")
        assert set(conflicts) <= self.changed_keys()
        assert not [key for key in conflicts if before.get(key, "").startswith("mine")]
        kept = [key for key in conflicts if self.random.random() < 0.5]
        for key in kept:
            press(self.page, f"Keep theirs for {key}")
            self.opened[key] = self.shown[key] = before.get(key)
            self.before_removal.pop(key, None)
            self.owned.discard(key)
        return self.click_and_wait("Save" if kept == conflicts else "Save mine anyway")

    def save(self, fault: str) -> bool:
        """Save, check what is stored, and return whether the page says that it is saved."""
        before = self.secret.stored()
        self.secret.fault = fault
        text = self.click_and_wait("Save")
        for key in self.changed_keys():
            if before.get(key, "").startswith("theirs") and before[key] not in (self.opened[key], self.shown[key]):
                assert f"Keep theirs for {key}" in self.page.content()
        if "You both changed" in text:
            assert self.secret.stored() == before
            text = self.settle(before)
        assert not text or (fault and MAY_HAVE_ARRIVED in text), text
        self.owned = self.changed_keys()
        merged = before | {key: self.shown[key] for key in self.owned}
        expected = {key: value for key, value in merged.items() if value is not None}
        assert self.secret.stored() == (before if text and fault == "request" else expected)
        return not text


@pytest.mark.parametrize("seed", range(SEEDS))
def test_a_saved_secret_is_what_the_editor_showed(page: Page, server: Server, seed: int) -> None:
    sequence = Sequence(page, server, seed)
    faults = sequence.random.choices(["request", "response", "response", "error"], k=4)
    for fault in [*faults, ""]:
        sequence.edit()
        for _ in range(3):
            sequence.random.choice([sequence.edit, sequence.colleague_writes])()
        if sequence.save(fault):
            return
    raise AssertionError("the last save has not succeeded")
