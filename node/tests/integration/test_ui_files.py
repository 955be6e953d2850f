# SPDX-License-Identifier: Apache-2.0
"""The files of the web UI, as a sealed server serves them. tests/browser has the tests of the pages."""

from __future__ import annotations

import http.client
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

import holdfast
from tests.integration.harness import Answer, Server, ServerGroup

FILES = Path(holdfast.__file__).parent / "ui"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    cluster = ServerGroup(tmp_path_factory.mktemp("ui"), settings={"ui": True})
    yield cluster.add("n1")
    cluster.close()


def fetch(server: Server, path: str, method: str = "GET") -> Answer:
    connection = http.client.HTTPConnection("127.0.0.1", server.api_port, timeout=60)
    try:
        connection.request(method, path)
        response = connection.getresponse()
        return Answer(response.status, response.read(), {name.lower(): value for name, value in response.getheaders()})
    finally:
        connection.close()


def test_every_file_is_served_with_the_strict_headers(server: Server) -> None:
    files = [file for file in FILES.rglob("*") if file.is_file()]
    assert len(files) > 20
    for file in files:
        answer = fetch(server, f"/ui/{file.relative_to(FILES)}")
        assert (answer.status, answer.body) == (200, file.read_bytes())
        policy = answer.headers["content-security-policy"]
        assert policy.startswith("default-src 'none'; ")
        assert "require-trusted-types-for 'script'" in policy
        assert "unsafe" not in policy
        assert (answer.headers["cache-control"], answer.headers["referrer-policy"]) == ("no-store", "no-referrer")


@pytest.mark.parametrize(
    ("method", "path", "status"),
    [
        ("GET", "/", 307),
        ("GET", "/ui", 307),
        ("GET", "/ui/", 200),
        ("HEAD", "/ui/", 200),
        ("GET", "/ui/vault/auth/a/b/oidc/callback?code=c", 200),
        ("POST", "/ui/", 405),
        ("GET", "/ui/pages", 404),
        ("GET", "/ui/../node.py", 404),
        ("GET", "/ui/%2e%2e/ui/app.js", 404),
        ("GET", "/other", 404),
        ("GET", "/v1/ui/", 503),
    ],
)
def test_only_the_files_are_served(server: Server, method: str, path: str, status: int) -> None:
    answer = fetch(server, path, method)
    assert (answer.status, answer.headers.get("location")) == (status, "/ui/" if status == 307 else None)


def test_no_script_can_turn_text_into_markup_or_keep_the_token() -> None:
    forbidden = re.compile(r"(inner|outer|Adjacent)HTML|DOMParser|document\.(write|cookie)|\beval\b|localStorage")
    assert [file.name for file in FILES.rglob("*.js") if forbidden.search(file.read_text())] == []
