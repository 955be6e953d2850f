# SPDX-License-Identifier: Apache-2.0
"""Policies: syntax, matching, priorities and parameters."""

from __future__ import annotations

import base64
import time
from datetime import UTC, datetime
from typing import Any

import pytest

from holdfast.api.table import router
from holdfast.core.policy.acl import Acl
from holdfast.core.policy.hcl import PolicySyntaxError, decode
from holdfast.core.policy.parser import parse_policy
from holdfast.logical.response import Operation

READ, UPDATE, LIST, DELETE = Operation.READ, Operation.UPDATE, Operation.LIST, Operation.DELETE

PATHS = router().paths


def rule(path: str, *capabilities: str, extra: str = "") -> str:
    listed = ", ".join(f'"{capability}"' for capability in capabilities)
    return f'path "{path}" {{\n  capabilities = [{listed}]\n{extra}\n}}\n'


def acl(*texts: str) -> Acl:
    return Acl([parse_policy(text, PATHS) for text in texts], PATHS)


@pytest.mark.parametrize(
    ("policy", "path", "allowed"),
    [
        (rule("secret/a", "read"), "secret/a", True),
        (rule("secret/a", "read"), "secret/ab", False),
        (rule("secret/a", "read"), "secret/a/", False),
        (rule("/secret/a", "read"), "secret/a", True),
        (rule("secret/*", "read"), "secret/a/b", True),
        (rule("secret/*", "read"), "secret/", True),
        (rule("secret/*", "read"), "secret", False),
        (rule("secret/a*", "read"), "secret/abc", True),
        (rule("*", "read"), "anything", True),
        (rule("secret/*/x", "read"), "secret/a/x", False),
        (rule("secret/+/x", "read"), "secret/a/x", True),
        (rule("secret/+/x", "read"), "secret/a/b/x", False),
        (rule("secret/+/x", "read"), "secret/a/x/y", False),
        (rule("secret/+/x*", "read"), "secret/a/xyz/z", True),
        (rule("secret/+/*", "read"), "secret/a/b/c", True),
        (rule("secret/+", "read"), "secret/a", True),
        (rule("secret/+", "read"), "secret/a/b", False),
        (rule("+/+/c", "read"), "a/b/c", True),
        (rule("+", "read"), "a", True),
        (rule("secret/a", "list"), "secret/a", False),
        (rule("id/{{identity.entity.id}}", "read"), "id/{{identity.entity.id}}", False),
    ],
)
def test_matching(policy: str, path: str, allowed: bool) -> None:
    assert acl(policy).allows(READ, path, {}) is allowed


@pytest.mark.parametrize(
    ("winner", "loser", "path"),
    [
        ("secret/a", "secret/*", "secret/a"),
        ("secret/a", "secret/+", "secret/a"),
        ("secret/abc*", "secret/a*", "secret/abcd"),
        ("secret/ab*", "secret/+/x", "secret/ab/x"),  # the first wildcard comes later
        ("secret/a/+", "secret/+/b", "secret/a/b"),
        ("secret/+/b", "secret/+/*", "secret/a/b"),  # no final "*"
        ("secret/+/b/c", "secret/+/+/c", "secret/a/b/c"),  # fewer "+"
        ("secret/+/bc*", "secret/+/b*", "secret/a/bcd"),  # longer
        ("secret/+/x", "secret/*", "secret/a/x"),
    ],
)
def test_priority(winner: str, loser: str, path: str) -> None:
    for texts in ((rule(winner, "read"), rule(loser, "deny")), (rule(loser, "deny"), rule(winner, "read"))):
        assert acl(*texts).allows(READ, path, {})
    assert not acl(rule(winner, "deny"), rule(loser, "read")).allows(READ, path, {})


def test_same_path_in_two_policies() -> None:
    both = acl(rule("a", "read"), rule("a", "update", "list"))
    assert both.capabilities("a") == ["list", "read", "update"]
    denied = acl(rule("a", "read", "sudo"), rule("a", "deny"))
    assert denied.capabilities("a") == ["deny"]
    assert not denied.allows(READ, "a", {})


@pytest.mark.parametrize("path", ["//*", "//", "//sys/mounts", "//+"])
def test_a_rule_that_begins_with_two_slashes_matches_nothing(path: str) -> None:
    """Only one leading slash is ignored. Otherwise `//*` would grant everything."""
    rule = f'path "{path}" {{ capabilities = ["read", "sudo"] }}'
    acl = Acl([parse_policy(rule, PATHS)], PATHS)
    assert not acl.allows(Operation.READ, "sys/mounts", {})
    assert acl.capabilities("sys/mounts") == ["deny"]
    assert not acl.touches("sys/")


def test_listing_with_and_without_the_final_slash() -> None:
    assert acl(rule("secret/metadata", "list")).allows(LIST, "secret/metadata/", {})
    assert acl(rule("secret/metadata/", "list")).allows(LIST, "secret/metadata/", {})
    assert not acl(rule("secret/metadata", "read")).allows(LIST, "secret/metadata/", {})


def test_a_listing_also_matches_wildcards_without_its_final_slash() -> None:
    assert acl(rule("secret/+", "list")).allows(LIST, "secret/a/", {})
    assert not acl(rule("secret/+", "read")).allows(READ, "secret/a/", {})
    assert not acl(rule("secret/+", "list"), rule("secret/a*", "deny")).allows(LIST, "secret/a/", {})


@pytest.mark.parametrize(
    ("path", "listing", "form"),
    [
        ("sys/mounts/", False, "sys/mounts"),
        ("sys/mounts//", False, "sys/mounts"),
        ("sys//mounts", False, "sys/mounts"),
        ("/sys/mounts", False, "sys/mounts"),
        ("sys/mounts/Team/", False, "sys/mounts/Team"),
        ("sys/policies/acl/", True, "sys/policies/acl/"),
        ("sys/policies/acl/ADMIN", False, "sys/policies/acl/admin"),
        ("sys/policy/Admin/", False, "sys/policy/admin"),
        ("auth/token/lookup-self/", False, "auth/token/lookup-self"),
        ("secret/data/Key/", False, "secret/data/Key/"),
        ("secret//a", False, "secret//a"),
        ("sys", False, "sys"),
    ],
)
def test_canonical_paths(path: str, listing: bool, form: str) -> None:
    assert PATHS.canonical(path, final_slash=listing) == form
    assert PATHS.canonical(form, final_slash=listing) == form


@pytest.mark.parametrize(
    "denied",
    [
        "sys/policies/acl/admin",
        "sys/policies/acl/ADMIN",
        "/sys/policies/acl/Admin/",
        "sys/policies/acl/ADM*",
        "sys/+/acl/ADMIN",
        "sys/+/+/admin",
        "sys/+/acl/AD*",
    ],
)
def test_a_rule_about_a_policy_holds_for_every_spelling_of_its_name(denied: str) -> None:
    rights = acl(rule("*", "read", "update"), rule(denied, "deny"))
    assert not rights.allows(READ, "sys/policies/acl/admin", {})
    assert rights.allows(READ, "sys/policies/acl/other", {})
    assert rights.capabilities("/sys/policies/acl/ADMIN") == ["deny"]
    assert not acl(rule("sys/+/acl/admin", "read"), rule("sys/+/acl/ADMIN", "deny")).allows(
        READ, "sys/policies/acl/admin", {}
    )


def test_names_below_a_mount_keep_their_case() -> None:
    rights = acl(rule("secret/*", "read"), rule("secret/ADMIN", "deny"))
    assert rights.allows(READ, "secret/admin", {})
    assert not rights.allows(READ, "secret/ADMIN", {})


def test_create_is_not_update() -> None:
    creator, updater = acl(rule("a", "create")), acl(rule("a", "update"))
    for exists, create, update in ((False, True, False), (True, False, True), (None, False, True)):
        assert creator.allows(UPDATE, "a", {}, exists) is create
        assert updater.allows(UPDATE, "a", {}, exists) is update
    assert creator.needs_existence_check(UPDATE, "a")
    assert updater.needs_existence_check(UPDATE, "a")
    assert not creator.needs_existence_check(READ, "a")
    assert not creator.needs_existence_check(UPDATE, "b")
    assert not acl(rule("a", "create", "update")).needs_existence_check(UPDATE, "a")


def test_sudo() -> None:
    assert not acl(rule("sys/seal", "update")).allows(UPDATE, "sys/seal", {}, sudo=True)
    assert acl(rule("sys/seal", "update", "sudo")).allows(UPDATE, "sys/seal", {}, sudo=True)
    assert acl(rule("x", "sudo")).has_sudo("x")
    assert not acl(rule("x", "read")).has_sudo("x")


@pytest.mark.parametrize(
    ("extra", "data", "allowed"),
    [
        ('required_parameters = ["a"]', {}, False),
        ('required_parameters = ["A"]', {"a": 1}, True),
        ('denied_parameters = { "a" = [] }', {"a": 1}, False),
        ('denied_parameters = { "a" = [] }', {"b": 1}, True),
        ('denied_parameters = { "a" = ["x", "y*"] }', {"a": "yes"}, False),
        ('denied_parameters = { "a" = ["x"] }', {"a": "z"}, True),
        ('denied_parameters { "a" = ["x"] }\n denied_parameters { "a" = ["y"] }', {"a": "x"}, False),
        ('denied_parameters { "a" = ["x"] }\n denied_parameters { "a" = ["y"] }', {"a": "y"}, False),
        ('denied_parameters = { "*" = [] }', {"z": 1}, False),
        ('allowed_parameters = { "a" = [] }', {"a": "any"}, True),
        ('allowed_parameters = { "a" = [] }', {"a": "any", "b": 1}, False),
        ('allowed_parameters = { "a" = ["x", 2] }', {"a": 2}, True),
        ('allowed_parameters = { "a" = ["x"] }', {"a": "y"}, False),
        ('allowed_parameters = { "a" = ["x"]\n "*" = [] }', {"a": "x", "b": 1}, True),
        ('allowed_parameters = { "a" = ["x"]\n "*" = [] }', {"a": "y", "b": 1}, False),
        ('allowed_parameters = { "a" = ["pre*"] }', {"A": "prefix"}, True),
        ('allowed_parameters = { "a" = [] }', {}, True),
        ('allowed_parameters = { "a" = ["[x]?*"] }', {"a": "[x]?yes"}, True),
        ('allowed_parameters = { "a" = ["[x]*"] }', {"a": "x"}, False),
        # Where OpenBao takes "*" literally, we allow no more and deny no less than it does.
        ('allowed_parameters = { "a" = ["*"] }', {"a": "x"}, False),
        ('allowed_parameters = { "a" = ["*"] }', {"a": "*"}, True),
        ('allowed_parameters = { "a" = ["a*b"] }', {"a": "axb"}, False),
        ('allowed_parameters = { "a" = ["a*b"] }', {"a": "a*b"}, True),
        ('allowed_parameters = { "a" = ["*x*"] }', {"a": "axb"}, True),
        ('allowed_parameters = { "a" = ["**"] }', {"a": "x"}, True),
        ('denied_parameters = { "a" = ["a*b"] }', {"a": "axb"}, False),
        ('denied_parameters = { "a" = ["*"] }', {"a": "x"}, False),
        # Two spellings of one name: neither hides the other.
        ('allowed_parameters = { "ttl" = ["1h"] }', {"ttl": "100h", "TTL": "1h"}, False),
        ('allowed_parameters = { "ttl" = ["1h"] }', {"TTL": "1h", "ttl": "100h"}, False),
        ('allowed_parameters = { "ttl" = ["1h"] }', {"TTL": "1h", "ttl": "1h"}, True),
        ('denied_parameters = { "ttl" = ["100h"] }', {"ttl": "100h", "TTL": "1h"}, False),
        ('denied_parameters = { "ttl" = ["100h"] }', {"Ttl": "1h", "ttl": "100h", "TTL": "1h"}, False),
        ('denied_parameters = { "TTL" = [] }', {"ttl": "1h"}, False),
        ('denied_parameters = { "ttl" = ["100h"]\n "TTL" = ["1h"] }', {"ttl": "100h"}, False),
        ('required_parameters = ["reason"]', {"REASON": "x"}, False),
        ('required_parameters = ["reason"]', {"REASON": "x", "reason": "y"}, True),
    ],
)
def test_parameters(extra: str, data: dict[str, Any], allowed: bool) -> None:
    assert acl(rule("a", "update", extra=extra)).allows(UPDATE, "a", data) is allowed


@pytest.mark.parametrize(
    ("word", "granted"),
    [
        ("read", ["list", "read"]),
        ("write", ["create", "delete", "list", "read", "update"]),
        ("sudo", ["create", "delete", "list", "read", "sudo", "update"]),
        ("deny", ["deny"]),
    ],
)
def test_legacy_policy_keywords_grant_their_original_capabilities(word: str, granted: list[str]) -> None:
    text = f'path "a/*" {{ policy = "{word}" }}'
    assert acl(text).capabilities("a/b") == granted
    assert not acl(text).allows(Operation.PATCH, "a/b", {})
    assert not acl(text).allows(Operation.SCAN, "a/", {})


def test_merged_parameters() -> None:
    one = rule("a", "update", extra='allowed_parameters = { "p" = ["x"] }')
    two = rule("a", "update", extra='allowed_parameters = { "p" = ["y"]\n "q" = [] }')
    merged = acl(one, two)
    assert merged.allows(UPDATE, "a", {"p": "x", "q": 1})
    assert merged.allows(UPDATE, "a", {"p": "y"})
    assert not merged.allows(UPDATE, "a", {"p": "z"})


def test_merged_parameters_distinguish_booleans_from_integers() -> None:
    one = rule("a", "update", extra='denied_parameters = { "p" = [1, 0] }')
    two = rule("a", "update", extra='denied_parameters = { "p" = [true, false] }')
    for value in (1, 0, True, False):
        assert not acl(one, two).allows(UPDATE, "a", {"p": value})


def test_delete_ignores_parameters() -> None:
    assert acl(rule("a", "delete", extra='required_parameters = ["x"]')).allows(DELETE, "a", {})


@pytest.mark.parametrize(
    ("path", "mount", "touched"),
    [
        ("secret/a", "secret/", True),
        ("secret", "secret/", True),
        ("sec*", "secret/", True),
        ("secret/data/*", "secret/", True),
        ("other/*", "secret/", False),
        ("+/data/x", "secret/", True),
        ("other/+", "secret/", False),
        ("team/+/x", "team/a/", True),
        ("+", "team/a/", False),
    ],
)
def test_access_below_a_mount(path: str, mount: str, touched: bool) -> None:
    assert acl(rule(path, "read")).touches(mount) is touched
    assert not acl(rule(path, "deny")).touches(mount)


@pytest.mark.parametrize(
    ("text", "part"),
    [
        ("path {", "At 1:"),
        ('path "kv/*" {\n capabilities = [read, list]\n}', "At 2:18: a string needs quotes"),
        ('path { "kv/*" { policy = "deny" } }', "must be a block with a path"),
        ('path "a" { denied_parameters "b" { c = [] } }', '"denied_parameters" takes no label'),
        ("{", "Expecting"),
        ("[]", "At 1:1"),
        ('{"path": {"a": {"policy": "deny"}, "a": {"policy": "read"}}}', 'the key "a" appears twice'),
        (
            '{"path": {"a": {"capabilities": ["deny"], "capabilities": ["read"]}}}',
            'the key "capabilities" appears twice',
        ),
        (rule("a", "fly"), 'invalid capability "fly"'),
        ('path "a" { policy = "fly" }', 'invalid policy "fly"'),
        ('path "a" { capabilites = ["read"] }', 'invalid key "capabilites"'),
        ('pat "a" { capabilities = ["read"] }', 'invalid key "pat"'),
        (rule("a+*", "read"), "'+*' is forbidden"),
        (rule("a", "read", extra='mfa_methods = ["a"]'), "mfa_methods is not supported"),
        (rule("a", "read", extra='min_wrapping_ttl = "soon"'), "error parsing min_wrapping_ttl"),
        (rule("a", "read", extra='max_wrapping_ttl = "-1s"'), "max_wrapping_ttl cannot be negative"),
        (rule("a", "read", extra="min_wrapping_ttl = 2\nmax_wrapping_ttl = 1"), "cannot be less than min_wrapping_ttl"),
        ('path "a" { capabilities = "read" }', "must be a list"),
        (
            rule("a", "read", extra="control_group {}"),
            "control_group is not supported because there are no control groups",
        ),
        (rule("a", "list", extra='pagination_limit = "x"'), "pagination_limit must be a whole number"),
        (rule("a", "read", extra='expiration = "tomorrow"'), "invalid expiration time"),
        (rule("a", "deny", extra="expiration = true"), "invalid expiration time"),
        (rule("a", "deny", extra="expiration = 1.5"), "invalid expiration time"),
        (rule("a{{b", "deny"), "unbalanced templating characters; every {{ needs its }}"),
        (rule("a}}b", "deny"), "unbalanced templating characters"),
        (rule("a{{b}}c{{", "deny"), "unbalanced templating characters"),
        (rule("a{{a{{b}}c}}", "deny"), "unbalanced templating characters"),
        (rule("a", "read", extra='list_scan_response_keys_filter_path = "{{ .key }}"'), "with the list capability"),
        (
            rule("a", "list", extra='list_scan_response_keys_filter_path = "{{ .path }}"'),
            "the template has no {{ .key }}",
        ),
        (
            rule("a", "list", extra='list_scan_response_keys_filter_path = "{{ .key | base64 }}"'),
            "the only supported functions are replace",
        ),
        (
            rule("a", "list", extra='list_scan_response_keys_filter_path = "{{ .name }}{{ .key }}"'),
            "the only supported fields are {{ .path }} and {{ .key }}",
        ),
        ('path "a" {\n capabilities = ["read"]\n allowed_parameters = ["x"]\n}', "must map names"),
    ],
)
def test_bad_policies(text: str, part: str) -> None:
    with pytest.raises(PolicySyntaxError) as error:
        parse_policy(text, PATHS)
    assert part in str(error.value)


def test_json_and_base64_policies() -> None:
    as_json = '{"path": {"a": {"capabilities": ["read"]}, "b/*": {"policy": "write"}}}'
    assert acl(as_json).capabilities("a") == ["read"]
    assert "create" in acl(as_json).capabilities("b/c")
    text = rule("a", "read")
    assert decode(base64.b64encode(text.encode()).decode()) == text
    assert decode(text) == text
    assert acl("").capabilities("a") == ["deny"]
    assert acl('# nothing\nname = "x"\n').capabilities("a") == ["deny"]
    escaped = acl('path "a\\"b" { capabilities = ["read"] }')
    assert escaped.allows(READ, 'a"b', {})


@pytest.mark.parametrize(
    ("text", "capabilities", "refused"),
    [
        ('path "kv/*"\n{\n  capabilities = ["read", "list"]\n}\n', ["list", "read"], None),
        ('path "kv/*" {\n  "capabilities" = ["read"]\n}\n', ["read"], None),
        ('"path" "kv/*" {\n  capabilities = ["read"]\n}\n', ["read"], None),
        ('path "kv/*" {\n  capabilities = ["read"]\n  capabilities = ["list"]\n}\n', ["list", "read"], None),
        ('path "kv/*" {\n  policy = "deny"\n  policy = "read"\n}\n', ["list", "read"], None),
        (
            'path "kv/*" { capabilities = ["read"] }\npath "kv/*" { capabilities = ["list"] }\n',
            ["list", "read"],
            None,
        ),
        ('path "kv/*" { capabilities = ["read"] }\npath "kv/*" { capabilities = ["deny"] }\n', ["deny"], None),
        (
            'path "kv/*" {\n  capabilities = ["read"]\n  denied_parameters {\n    "private" = ["*"]\n  }\n}\n',
            ["read"],
            "private",
        ),
        (
            'path "kv/*" {\n capabilities = ["read"]\n denied_parameters { a = [] }\n denied_parameters = { b = [] }\n'
            "}\n",
            ["read"],
            "a",
        ),
    ],
)
def test_the_forms_of_hcl(text: str, capabilities: list[str], refused: str | None) -> None:
    found = acl(text)
    assert found.capabilities("kv/a") == capabilities
    if refused:
        assert found.allows(READ, "kv/a", {"other": 1})
        assert not found.allows(READ, "kv/a", {refused: "x"})


@pytest.mark.parametrize(
    ("required", "asked", "allowed", "limit"),
    [
        ("", {}, True, "10"),
        ("", {"limit": "0"}, True, "10"),
        ("", {"limit": "max"}, True, "10"),
        ("", {"limit": "10"}, True, "10"),
        ("", {"limit": "7", "after": "x"}, True, "7"),
        ("", {"limit": "11"}, False, "11"),
        ("", {"limit": "-1"}, False, "-1"),
        ("", {"limit": "x"}, False, "x"),
        ('required_parameters = ["Limit"]', {}, False, None),
        ('required_parameters = ["Limit"]', {"limit": "max"}, True, "10"),
    ],
)
def test_pagination_limit(required: str, asked: dict[str, Any], allowed: bool, limit: str | None) -> None:
    found = acl(rule("a/*", "list", "scan", extra=f"pagination_limit = 10\n{required}"))
    for operation in (Operation.LIST, Operation.SCAN):
        data = dict(asked)
        assert found.allows(operation, "a/b/", data) is allowed
        assert data.get("limit") == limit


def test_the_smallest_pagination_limit_wins() -> None:
    found = acl(
        rule("a/", "list", extra="pagination_limit = 10"),
        rule("a/", "list"),
        rule("a/", "list", extra="pagination_limit = 5"),
    )
    assert not found.allows(Operation.LIST, "a/", {"limit": "6"})
    assert found.allows(Operation.LIST, "a/", {"limit": "5"})


@pytest.mark.parametrize("ends", ["{}", '"{}"', None])
def test_a_rule_expires(ends: str | None, monkeypatch: pytest.MonkeyPatch) -> None:
    now = time.time()
    moment = ends.format(int(now + 60)) if ends else f'"{datetime.fromtimestamp(now + 60, UTC).isoformat()}"'
    text = rule("a", "read", extra=f"expiration = {moment}")
    found = acl(text, rule("a", "list"))
    assert found.capabilities("a") == ["list", "read"]
    assert now < found.until <= now + 61
    monkeypatch.setattr(time, "time", lambda: now + 61)
    assert acl(text, rule("a", "list")).capabilities("a") == ["list"]


def test_root_allows_everything() -> None:
    root = Acl([], PATHS, root=True)
    assert root.allows(UPDATE, "sys/seal", {}, sudo=True)
    assert root.capabilities("x") == ["root"]
    assert root.touches("x/")
