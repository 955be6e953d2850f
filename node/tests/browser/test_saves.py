# SPDX-License-Identifier: Apache-2.0
"""Saves in the editor: after "Saved", the secret is what the page showed, merged with other people's changes."""

from __future__ import annotations

import os
import random
import re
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
NOT_WHAT_WAS_SENT = "is not what you sent"
# Uncovers every value in the editor, and returns the keys and values of the rows that are not removed.
SHOWN = """() => {
  for (const cover of document.querySelectorAll(".row:not(.removed) .cover")) cover.click();
  const rows = [...document.querySelectorAll(".row:not(.removed)")];
  return Object.fromEntries(rows.map((row) => [...row.querySelectorAll("textarea")].map((field) => field.value)));
}"""


class Secret:
    """A secret that is open in the editor, and the link over which the page saves it.

    `fault` applies to the next write: "request" or "response" is lost, or the response is an "error" of the server.
    Or it is "overwritten" at once by a colleague, who has read the secret before it and sets the key "added".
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
        before = self.stored()
        if fault in ("response", "error", "overwritten"):
            write(self.server, self.path, **self.writes[-1])
        if fault == "overwritten":
            self.store(before | {"added": f"theirs{len(self.writes)}"})
            route.fulfill(status=204)
        elif fault == "error":
            route.fulfill(status=500, json={"errors": ["the outcome of this request is unknown"]})
        elif fault:
            route.abort()
        else:
            route.fallback()

    def store(self, data: dict[str, Any]) -> None:
        write(self.server, self.path, **({"data": data} if self.is_versioned else data))

    def stored(self) -> Any:
        return stored(self.server, self.path)

    def shown(self) -> Any:
        return self.page.evaluate(SHOWN)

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


def test_a_save_that_is_overwritten_at_once_says_so_and_can_be_repeated(page: Page, server: Server) -> None:
    secret = Secret(page, server, "plain", "overwritten", {"a": "1"})
    set_value(page, "a", "2")
    requests: list[str] = []
    page.on("request", lambda request: requests.append(f"{request.method} {request.url.partition('/v1/')[2]}"))
    secret.fault = "overwritten"
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text(NOT_WHAT_WAS_SENT)
    assert requests[-3:] == [f"{method} plain/overwritten" for method in ("GET", "POST", "GET")]
    assert secret.shown() == {"a": "2", "added": "theirs1"}
    secret.save()
    assert secret.stored() == {"a": "2", "added": "theirs1"}


@pytest.mark.gate
@pytest.mark.parametrize("theirs", [{"user": "u2", "pw": "p2", "extra": "x"}, {"renamed": "p1"}])
def test_the_editor_shows_the_merged_secret(page: Page, server: Server, theirs: dict[str, str]) -> None:
    secret = Secret(page, server, "secret", f"merged-{len(theirs)}", {"user": "u1", "pw": "p1"})
    set_value(page, "pw", "mine")
    secret.store(theirs)
    press(page, "Save")
    expect(page.get_by_role("alert")).to_be_visible()
    assert secret.shown() == theirs | {"pw": "mine"}
    press(page, "Keep theirs for pw")
    assert secret.shown() == theirs
    secret.save()
    assert secret.stored() == theirs


@pytest.mark.gate
def test_a_key_in_conflict_is_stored_as_shown_even_with_its_first_value(page: Page, server: Server) -> None:
    secret = Secret(page, server, "secret", "contested", {"k": "old", "other": "old"})
    secret.click("k", "Remove")
    secret.store({"k": "theirs", "other": "old"})
    press(page, "Save")
    expect(page.get_by_role("alert")).to_be_visible()
    secret.click("k", "Undo")
    press(page, "Save mine anyway")
    expect(page.get_by_role("link", name="Edit")).to_be_visible()
    assert secret.stored() == {"k": "old", "other": "old"}


@pytest.mark.gate
@pytest.mark.parametrize("their_key", ["pw", "password"])
def test_a_conflict_about_a_renamed_key_has_both_names(page: Page, server: Server, their_key: str) -> None:
    secret = Secret(page, server, "secret", f"renamed-{their_key}", {"pw": "old"})
    secret.row("pw").get_by_label("Key").fill("password")
    theirs = {"pw": "old", their_key: "rotated"}
    secret.store(theirs)
    press(page, "Save")
    press(page, "Keep theirs for pw")
    press(page, "Keep theirs for password")
    assert secret.shown() == theirs
    secret.save()
    assert secret.stored() == theirs


@pytest.mark.gate
@pytest.mark.parametrize("lost", ["request", "response"])
def test_a_rollback_of_an_unconfirmed_save_is_a_conflict(page: Page, server: Server, lost: str) -> None:
    secret = Secret(page, server, "secret", f"rolled-back-{lost}", {"a": "1"})
    set_value(page, "a", "2")
    secret.fail_to_save(lost)
    for other in ("1", "2"):
        secret.store({"a": "1", "b": other})
    if lost == "response":
        press(page, "Save")
        press(page, "Save mine anyway")
    else:  # The colleague has never seen the change.
        press(page, "Save")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert secret.stored() == {"a": "2", "b": "2"}


@pytest.mark.gate
def test_an_unchanged_secret_that_is_written_again_is_called_saved(page: Page, server: Server) -> None:
    secret = Secret(page, server, "plain", "written-again", {"k": "old"})
    expect(secret.row("k")).to_be_visible()
    server.request("DELETE", secret.path)
    press(page, "Save")
    press(page, "Save mine anyway")
    expect(page.get_by_role("status")).to_have_text("Saved")
    assert secret.stored() == {"k": "old"}


@pytest.mark.gate
def test_input_that_would_be_stored_differently_is_refused(page: Page, server: Server) -> None:
    secret = Secret(page, server, "secret", "ambiguous", {"k": {"a": 1}})
    set_value(page, "k", '[{"a": 1, "b": {"a": ":"}, "\\u0061" : 2}]')
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("twice")
    secret.row("k").get_by_label("Value").fill('[{"a": "\\":"}, {"a": 1.0}]')
    secret.row("k").get_by_label("Key").fill("first\nsecond")
    press(page, "Save")
    expect(page.get_by_role("alert")).to_contain_text("line break")
    assert secret.writes == []
    secret.row("k").get_by_label("Key").fill("k\n")
    secret.save()
    assert secret.stored() == {"k": [{"a": '":'}, {"a": 1.0}]}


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


def present(data: dict[str, str | None]) -> dict[str, str]:
    return {key: value for key, value in data.items() if value is not None}


class Sequence:
    """Random steps of a user and a colleague. A value of None is a key that is absent.

    `shown` is what the editor shows, `opened` what it began with or has taken from the colleague, and `owned` has the
    keys that the user has tried to save with another value. The user edits the KEYS, and may rename "pw".
    """

    KEYS = ("a", "b", "c")
    RENAMED = ("pw", "password")

    def __init__(self, page: Page, server: Server, seed: int) -> None:
        self.page = page
        self.random = random.Random(seed)
        first: dict[str, str | None] = {key: f"first\r\n{key}" for key in (*self.KEYS, "pw")}
        self.opened = first | {"fixed": "", "added": None, "password": None}
        mount = "plain" if seed % 2 else "secret"
        self.secret = Secret(page, server, mount, f"sequence-{seed}", present(self.opened))
        self.shown = dict(self.opened)
        self.before_removal: dict[str, str | None] = {}
        self.owned: set[str] = set()
        self.rolled_back: set[str] = set()  # by the colleague, since the last save
        self.ever_rolled_back: set[str] = set()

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

    def rename(self) -> None:
        if self.shown["pw"] is not None and self.shown["password"] is None:
            self.secret.row("pw").get_by_label("Key").fill("password")
            self.shown["pw"], self.shown["password"] = None, self.shown["pw"]

    def colleague_writes(self) -> None:
        value = None if self.random.random() < 0.25 else self.new_value("theirs")
        self.secret.store(present(self.secret.stored() | {self.random.choice([*self.KEYS, "pw", "added"]): value}))

    def colleague_rolls_back(self, before: dict[str, str]) -> None:
        now = self.secret.stored()
        self.rolled_back = {key for key in self.shown if now.get(key) != before.get(key)}
        self.ever_rolled_back |= self.rolled_back
        self.secret.store(before)

    def changed_keys(self) -> set[str]:
        return self.owned | {key for key in self.shown if self.shown[key] != self.opened[key]}

    def click_and_wait(self, button: str) -> str:
        """Return the text of the alert that follows, or "" if the secret is saved."""
        press(self.page, button)
        alert = self.page.get_by_role("alert")
        expect(alert.or_(self.page.get_by_role("link", name="Edit"))).to_be_visible()
        return "".join(alert.all_inner_texts())

    def questioned_keys(self) -> list[str]:
        return list(self.page.get_by_role("term").evaluate_all("(terms) => terms.map((term) => term.firstChild.data)"))

    def take(self, key: str, value: str | None) -> None:
        if self.shown[key] != value:
            self.before_removal.pop(key, None)
        self.opened[key] = self.shown[key] = value
        self.owned.discard(key)

    def check_merged(self, theirs: dict[str, str]) -> None:
        """Check that the editor shows the colleague's secret with the user's changes."""
        changed = self.changed_keys()
        for key in self.shown:
            if theirs.get(key) != self.opened[key] and (key not in changed or theirs.get(key) == self.shown[key]):
                self.take(key, theirs.get(key))
        assert self.secret.shown() == {key: re.sub("\r\n?", "\n", text) for key, text in present(self.shown).items()}

    def settle(self, before: dict[str, str]) -> str:
        """Keep either value of each key in conflict, and save again."""
        conflicts = self.questioned_keys()
        assert set(conflicts) <= self.changed_keys() | set(self.RENAMED)
        assert {key for key in conflicts if before.get(key, "").startswith("mine")} <= self.ever_rolled_back
        if "pw" in conflicts and self.shown["password"] not in (None, before.get("password")):
            assert "password" in conflicts
        self.check_merged(before)
        self.owned |= set(conflicts) - set(self.RENAMED)
        kept = [key for key in conflicts if self.random.random() < 0.5]
        for key in kept:
            press(self.page, f"Keep theirs for {key}")
            self.take(key, before.get(key))
        self.check_merged(before)
        return self.click_and_wait("Save" if kept == conflicts else "Save mine anyway")

    def save(self, fault: str) -> bool:
        """Save, check what is stored, and return whether the page says that it is saved."""
        before = self.secret.stored()
        self.secret.fault = "response" if fault == "rolled back" else fault
        text = self.click_and_wait("Save")
        for key in self.changed_keys():
            is_theirs = before.get(key, "").startswith("theirs") and before[key] != self.opened[key]
            if (is_theirs or key in self.rolled_back) and before.get(key) != self.shown[key]:
                assert key in self.questioned_keys()
        self.rolled_back = set()
        if "You both changed" in text and NOT_WHAT_WAS_SENT not in text:
            assert self.secret.stored() == before
            text = self.settle(before)
        if fault == "overwritten" and not self.secret.fault:
            assert NOT_WHAT_WAS_SENT in text
            self.check_merged(self.secret.stored())
            self.owned |= set(self.questioned_keys()) - set(self.RENAMED)
            return False
        assert not text or (fault and MAY_HAVE_ARRIVED in text), text
        self.owned = self.changed_keys()
        expected = present(before | {key: self.shown[key] for key in self.owned})
        assert self.secret.stored() == (before if text and fault == "request" else expected)
        if text and fault == "rolled back":
            self.colleague_rolls_back(before)
        return not text

    def save_over_a_deletion(self) -> None:
        self.secret.server.request("DELETE", self.secret.path)
        assert "deleted" in self.click_and_wait("Save")
        press(self.page, "Save mine anyway")
        expect(self.page.get_by_role("status")).to_have_text("Saved")
        assert self.secret.stored() == present(self.shown)


@pytest.mark.parametrize("seed", range(SEEDS))
def test_a_saved_secret_is_what_the_editor_showed(page: Page, server: Server, seed: int) -> None:
    sequence = Sequence(page, server, seed)
    faults = ["request", "response", "error", "rolled back" if sequence.secret.is_versioned else "overwritten"]
    sequence.random.shuffle(faults)
    for fault in [*faults, ""]:
        sequence.random.choice([sequence.edit, sequence.rename])()
        for _ in range(3):
            sequence.random.choice([sequence.edit, sequence.colleague_writes])()
        if not fault and sequence.random.random() < 0.3:
            sequence.save_over_a_deletion()
            return
        if sequence.save(fault):
            return
    raise AssertionError("the last save has not succeeded")
