# SPDX-License-Identifier: Apache-2.0
"""The answers of "What may I do?", compared with the requests themselves, for seeded policies."""

from __future__ import annotations

import os
import random

import pytest
from playwright.sync_api import Page, expect

from tests.browser.chromium import press
from tests.browser.servers import sign_in, token_with, write
from tests.integration.harness import Server

pytestmark = [pytest.mark.slow, pytest.mark.gate]
SEEDS = int(os.environ.get("PERMISSION_SEEDS", "3"))
METHODS = {"read": "GET", "list": "LIST", "scan": "SCAN", "patch": "PATCH", "update": "POST", "delete": "DELETE"}
CAPABILITIES = [*METHODS, "create", "sudo"]
PATHS = [
    "secret/data/team/app",
    "secret/data/team/",
    "secret/metadata/team",
    "secret/metadata/team/",
    "secret/undelete/team/app",
    "plain/team",
    "plain/team/",
    "transit/decrypt/k",
    "identity/entity/name",
    "auth/token/create",
    "auth/token/accessors",
    "auth/userpass/users/Ann/",
    "sys/policies/acl/x",
    "sys/mounts/",
    "sys/audit",
    "nowhere/app",
]
# The paths that tell a new object from an old one, with the path that deletes theirs and a body that creates it.
OBJECTS: dict[str, tuple[str, dict[str, object]]] = {
    "secret/data/team/app": ("secret/metadata/team/app", {"data": {"k": "v"}}),
    "secret/metadata/team": ("secret/metadata/team", {"max_versions": 2}),
    "plain/team": ("plain/team", {"k": "v"}),
    "auth/userpass/users/Ann/": ("auth/userpass/users/ann", {"password": "p"}),
}
UNKNOWN_PATH = (b"unsupported path", b"no handler for route", b"path ending in")


@pytest.fixture(scope="module", autouse=True)
def transit(server: Server) -> None:
    write(server, "sys/mounts/transit", type="transit")


def random_rules(draw: random.Random) -> dict[str, list[str]]:
    """Return up to two rules near each path."""
    rules = {}
    for path in PATHS:
        name = path.rstrip("/")
        parent = name.rpartition("/")[0]
        for pattern in draw.sample([name, f"{name}/", f"{name}*", f"{name}/*", f"{parent}/+", f"{parent}/*"], k=2):
            rules[pattern] = ["deny"] if draw.random() < 0.1 else draw.sample(CAPABILITIES, k=draw.randint(1, 6))
    return rules


def is_served(server: Server, token: str, method: str, path: str) -> bool:
    """Return whether a request gets as far as its handler, which may still reject its empty body."""
    body: dict[str, object] | None = {} if method in ("POST", "PATCH") else None
    headers = {"Content-Type": "application/merge-patch+json"} if method == "PATCH" else None
    response = server.request(method, path, body, token, headers=headers)
    return response.status not in (403, 405) and not any(text in response.body for text in UNKNOWN_PATH)


def served(server: Server, token: str, path: str) -> set[str]:
    """Return the capabilities whose requests to a path are served."""
    requests = dict(METHODS)
    if path.endswith("/") and not path.startswith(("sys/", "auth/")):
        del requests["read"]  # No secret has such a name, so a read can only find nothing.
    found = set()
    if path in OBJECTS:
        deletion, body = OBJECTS[path]
        server.request("DELETE", deletion)
        if is_served(server, token, "POST", path):
            found.add("create")
        write(server, path.rstrip("/"), **body)
    return found | {name for name, method in requests.items() if is_served(server, token, method, path)}


@pytest.mark.parametrize("seed", range(SEEDS))
def test_the_answer_agrees_with_the_requests(page: Page, server: Server, seed: int) -> None:
    token = token_with(server, f"seeded-{seed}", random_rules(random.Random(seed)))
    sign_in(page, server, "me", token)
    claimed = {}
    for path in PATHS:
        page.get_by_label("Path").fill(path)
        press(page, "Check")
        row = page.locator("tbody tr").filter(has=page.get_by_text(path, exact=True))
        expect(row).to_be_visible()
        claimed[path] = set(row.locator(".badge").all_inner_texts()) - {"sudo", "No access"}
    assert claimed == {path: served(server, token, path) for path in PATHS}
