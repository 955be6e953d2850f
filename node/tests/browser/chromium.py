# SPDX-License-Identifier: Apache-2.0
"""Headless Chromium, and a tab in it.

The tab fails a test after a script error or a breach of the content security policy.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Browser, Page, expect, sync_playwright

WAIT_MS = 60_000
# Chromium can resolve no name but loopback, so nothing that it does leaves this machine.
_OFFLINE = "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"
AT_TLS_STANDBY = bool(os.environ.get("HOLDFAST_TLS_STANDBY"))


@contextlib.contextmanager
def chromium() -> Iterator[Browser]:
    """Run the system's Chromium, or skip the test if there is none."""
    # The headless shell builds no browser window around each tab, which saves most of the CPU time.
    program = shutil.which("chromium-headless-shell") or shutil.which("chromium")
    if program is None:
        pytest.skip("chromium is not installed")
    expect.set_options(timeout=WAIT_MS)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=program, args=[_OFFLINE, "--no-proxy-server", "--disable-gpu"]
        )
        yield browser
        browser.close()


@contextlib.contextmanager
def tab(browser: Browser, **options: Any) -> Iterator[Page]:
    """Open a tab of a new user."""
    permissions = ["clipboard-read", "clipboard-write"]
    context = browser.new_context(permissions=permissions, ignore_https_errors=AT_TLS_STANDBY, **options)
    context.set_default_timeout(WAIT_MS)
    page = context.new_page()
    errors: list[str] = []
    page.on("pageerror", lambda error: errors.append(str(error)))
    page.on("console", lambda message: errors.append(message.text) if message.type == "error" else None)
    try:
        yield page
    finally:
        context.close()
    assert [error for error in errors if not error.startswith("Failed to load resource")] == []


def press(page: Page, name: str) -> None:
    """Click the button or link with this name."""
    button, link = page.get_by_role("button", name=name, exact=True), page.get_by_role("link", name=name, exact=True)
    button.or_(link).last.click()


def screenshot(page: Page, name: str) -> None:
    """Save a picture of the page if HOLDFAST_SCREENSHOTS names a directory."""
    if directory := os.environ.get("HOLDFAST_SCREENSHOTS"):
        page.screenshot(path=Path(directory) / f"{name}.png", full_page=True)
