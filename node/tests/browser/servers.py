# SPDX-License-Identifier: Apache-2.0
"""Servers for the browser tests, and the steps that most of those tests begin with."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from playwright.sync_api import Page, expect

from tests.browser.chromium import AT_TLS_STANDBY, press
from tests.certificates import issue
from tests.integration.harness import Server, ServerGroup


@contextlib.contextmanager
def cluster_with_ui(folder: Path, size: int) -> Iterator[ServerGroup]:
    """Run a cluster with KV version 2 at secret/, version 1 at plain/, and userpass."""
    issued = issue(folder, "api", ca=True, hosts=["127.0.0.1"]) if AT_TLS_STANDBY else None
    cluster = ServerGroup(folder, (issued.cert, issued.key) if issued else None, settings={"ui": True})
    try:
        cluster.build(size).mount()
        write(cluster.leader(), "sys/mounts/plain", type="kv")
        write(cluster.leader(), "sys/auth/userpass", type="userpass", config={"listing_visibility": "unauth"})
        yield cluster
    finally:
        cluster.close()


def write(server: Server, path: str, /, **body: Any) -> Any:
    response = server.post(path, body)
    assert response.status in (200, 204), response.body
    return response.json


def stored(server: Server, path: str) -> Any:
    """Return the keys of the secret at an API path, in either version of KV."""
    data = server.get(path).data
    return data.get("data", data)


def set_value(page: Page, key: str, value: str) -> None:
    """Replace a stored value in the editor."""
    row = page.get_by_role("group", name=key, exact=True)
    row.get_by_role("button", name="Show and edit").click()
    row.get_by_label("Value").fill(value)


def token_with(server: Server, name: str, rules: dict[str, list[str]], **options: Any) -> str:
    """Return a token whose policy has these capabilities by path."""
    text = "".join(f'path "{path}" {{\n  capabilities = {names}\n}}\n' for path, names in rules.items())
    write(server, f"sys/policies/acl/{name}", policy=text.replace("'", '"'))
    return str(write(server, "auth/token/create", policies=[name], **options)["auth"]["client_token"])


def sign_in(page: Page, server: Server, address: str = "", token: str = "") -> None:
    """Open the page at #/`address`, and sign in with a token, by default the root token."""
    page.goto("about:blank")  # A change of the fragment alone would return before the new page is drawn.
    page.goto(f"{server.address}/ui/#/{address}")
    page.get_by_role("radio", name="Token").check()
    page.get_by_role("textbox", name="Token").fill(token or server.token)
    press(page, "Sign in")
    expect(page.get_by_role("button", name="Sign out")).to_be_visible()


def visit(page: Page, address: str, title: str) -> None:
    """Go to #/`address`, and wait for the page with this heading."""
    page.goto(f"{page.url.partition('#')[0]}#/{address}")
    page.reload()
    expect(page.get_by_role("heading", level=1)).to_have_text(title)
