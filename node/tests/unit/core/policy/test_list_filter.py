# SPDX-License-Identifier: Apache-2.0
"""Tests of list filtering by policies, and of policy names that contain slashes."""

from __future__ import annotations

import re
import time
from typing import Any

import pytest

from holdfast.core.policy.list_filter import parse, render_key_path

LISTER = """
path "secret/metadata/*" {
  capabilities = ["list", "scan"]
  list_scan_response_keys_filter_path = "{{ .path | replace \\"secret/metadata/\\" \\"secret/data/\\" }}{{ .key }}"
}
path "secret/data/team/*" { capabilities = ["read"] }
path "secret/data/b/" { capabilities = ["list"] }
"""


@pytest.mark.parametrize(
    ("template", "path"),
    [
        ("{{ .path }}{{ .key }}", "a/B/k"),
        ("x/{{- .key -}}", "x/k"),
        ('{{.path | replace "a/" "c/" | lowercase}}{{ .key | uppercase }}', "c/b/K"),
        ('{{ .path | replace "\\"" "|" }}{{ .key }}', "a/B/k"),
        ("{{- .path -}}\n{{- .key -}}\n", "a/B/k"),
        (" {{- .path -}} \t\r\n x {{ .key }}\n", "a/B/x k\n"),
        ("\u2003{{- .key -}}\u2003", "\u2003k\u2003"),
    ],
)
def test_templates(template: str, path: str) -> None:
    assert render_key_path(template, "a/B/", "k") == path


@pytest.mark.parametrize(
    ("template", "text"),
    [
        ("{{ .name }}", "only supported fields"),
        ("{{ .key", "only supported functions"),
        ("{{-.key }}", "only supported fields"),
        ("{{ .key-}}", "only supported functions"),
        ('{{ .key | replace "\\x6d" "a" }}', r"(a string may have the escapes \" and \\ only)"),
        ('{{ .key | replace "a\n" "a" }}', "only supported functions"),
        ("{{ .key | title }}", "only supported functions are replace, lowercase and uppercase; found: | title"),
        ("{{ .key |" + " " * 100_000 + "x", "only supported functions"),
        ('{{ .key | replace "' + "\\\\" * 50_000, "only supported functions"),
        ("{{ .key }}{{" + "-" * 100_000, "only supported fields"),
    ],
)
def test_invalid_templates_are_refused_quickly(template: str, text: str) -> None:
    """Parsing must be fast even for a very long template, because it blocks the whole process."""
    began = time.process_time()
    with pytest.raises(ValueError, match=re.escape(text)):
        parse(template)
    assert time.process_time() - began < 5, "a square of the length takes minutes"


def test_template_functions_cannot_build_unbounded_paths() -> None:
    template = "{{ .key" + ' | replace "a" "aaaaaaaaaa"' * 12 + " }}"
    assert render_key_path(template, "", "b") == "b"
    assert render_key_path(template, "", "a") == ""


async def test_only_readable_keys_are_listed(dev: Any) -> None:
    for name in ("team/one", "team/two", "b/x", "c/x", "d"):
        await dev.call("POST", f"secret/data/{name}", {"data": {"a": 1}})
    await dev.call("PUT", "sys/policies/acl/lister", {"policy": LISTER})
    _, answer = await dev.call("POST", "auth/token/create", {"policies": ["lister"]})
    token = answer["auth"]["client_token"]
    assert (await dev.call("LIST", "secret/metadata/team", token=token))[1]["data"] == {"keys": ["one", "two"]}
    assert (await dev.call("LIST", "secret/metadata/", token=token))[1]["data"] == {"keys": ["b/"]}
    assert await dev.call("LIST", "secret/metadata/c", token=token) == (404, {"errors": []})
    assert (await dev.call("SCAN", "secret/metadata/", token=token))[1]["data"] == {"keys": ["team/one", "team/two"]}
    assert (await dev.call("LIST", "secret/metadata/"))[1]["data"] == {"keys": ["b/", "c/", "d", "team/"]}


async def test_permissions_expire_with_their_rule(dev: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """The rule expires even though the policy is already compiled."""
    now = time.time()
    text = f'path "secret/data/a" {{\n capabilities = ["read"]\n expiration = "{int(now + 60)}"\n}}'
    await dev.call("PUT", "sys/policies/acl/short", {"policy": text})
    await dev.call("POST", "secret/data/a", {"data": {}})
    _, answer = await dev.call("POST", "auth/token/create", {"policies": ["short"]})
    token = answer["auth"]["client_token"]
    assert (await dev.call("GET", "secret/data/a", token=token))[0] == 200
    monkeypatch.setattr(time, "time", lambda: now + 61)
    assert (await dev.call("GET", "secret/data/a", token=token))[0] == 403


async def test_a_policy_name_may_have_slashes(dev: Any) -> None:
    text = 'path "secret/*" { capabilities = ["read"] }'
    assert (await dev.call("PUT", "sys/policies/acl/Team/A", {"policy": text}))[0] == 204
    assert (await dev.call("GET", "sys/policies/acl/team/a"))[1]["data"]["name"] == "team/a"
    assert (await dev.call("GET", "sys/policy/team/a"))[1]["rules"] == text
    assert (await dev.call("LIST", "sys/policies/acl"))[1]["data"]["keys"] == ["default", "root", "team/a"]
    assert (await dev.call("DELETE", "sys/policies/acl/team/a"))[0] == 204
    assert (await dev.call("LIST", "sys/policies/acl"))[1]["data"]["keys"] == ["default", "root"]


async def test_trim_markers_hide_what_openbao_hides(dev: Any) -> None:
    """If the whitespace were kept, the wrong path would be checked and a hidden key could be listed."""
    template = '{{- .path | replace "metadata" "data" -}}\n{{- .key -}}\n'
    rules = f"""
path "secret/metadata/*" {{
  capabilities = ["list"]
  list_scan_response_keys_filter_path = <<EOT
{template}EOT
}}
path "secret/data/*"          {{ capabilities = ["read"] }}
path "secret/data/top-secret" {{ capabilities = ["deny"] }}
"""
    for name in ("open", "top-secret"):
        await dev.call("POST", f"secret/data/{name}", {"data": {"a": 1}})
    assert (await dev.call("PUT", "sys/policies/acl/trims", {"policy": rules}))[0] == 204
    _, answer = await dev.call("POST", "auth/token/create", {"policies": ["trims"]})
    token = answer["auth"]["client_token"]
    assert (await dev.call("LIST", "secret/metadata/", token=token))[1]["data"] == {"keys": ["open"]}
