# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what stops a change of version, and what is only a warning. The server is a table of responses."""

from __future__ import annotations

import functools
import itertools
from unittest import mock

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.behaviour import patterns, rows
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents import version_changes
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents.source import POLICIES, Source, Unreadable
from ansible_collections.holdfast.raft.plugins.module_utils._features.servers import version_checks

VAULT = ("Vault", "1.19.0", "2.0.1")
OPENBAO = ("OpenBao", "2.5.0", "2.6.2")
NEWEST = ("OpenBao", "2.6.6", "2.7.4")
VERSIONED = {"sys/mounts": {"apps/": {"type": "kv", "options": {"version": "2"}}}}
REPEATED = 'path "kv/*" {\n capabilities = ["list"]\n capabilities = ["read"]\n}'
TEMPLATED = 'path "kv/{{identity.entity.name}}" { capabilities = ["read"] }'
OLD_PATH = 'path "sys/revoke" { capabilities = ["update"] }'
ENTITY = {"identity/entity/id/": {"keys": ["1"]}, "identity/entity/id/1": {"name": "a/*", "aliases": []}}


class Server(Source):
    """A server with these responses. A tuple is an error's status and message."""

    def __init__(self, product, version, responses):
        super().__init__("", product, version)
        self.responses = {"sys/mounts": {"kv/": {"type": "kv"}}, "sys/auth": {}, **responses}

    def _connect(self, after_outage):
        raise AssertionError

    def get(self, path, query=""):
        assert not path.startswith(("kv/", "apps/data/"))
        response = self.responses.get(path, (404,))
        if isinstance(response, tuple):
            raise Unreadable(path, response[0], response[1:])
        return response


def policy(text, prefix=""):
    return {prefix + POLICIES: {"keys": ["root", "other", "web"]}, f"{prefix}{POLICIES}web": {"policy": text}}


def examine(change, responses):
    product, old, new = change
    obstacles, warnings = version_changes.examine(Server(product, old, responses), new)
    return " ".join(obstacle.text for obstacle in obstacles), " ".join(warnings)


def test_each_row_that_separates_two_versions_has_a_remedy():
    separating = {row.name for row in rows.TABLE for releases in row.releases if releases.since or releases.before}
    assert set(version_changes.REMEDIES) == separating - {rows.KEY_NAMED_PATH.name}  # No secret is read.


@pytest.mark.parametrize(
    ("change", "responses", "message"),
    [
        (VAULT, policy(REPEATED), "acl/web. Write the policy again"),
        (VAULT, {**policy(TEMPLATED), **ENTITY}, "acl/web (for entity a/*). Change those values"),
        (OPENBAO, {**policy(TEMPLATED.replace("read", "deny")), **ENTITY}, "One of them is a deny rule"),
        (OPENBAO, policy(OLD_PATH), "acl/web. Grant the paths below sys/leases/"),
        (OPENBAO, {"sys/namespaces/": {"keys": ["team/"]}, **policy(OLD_PATH, "team/")}, "team/sys/policies/acl/web"),
        (
            OPENBAO,
            {
                **ENTITY,
                "sys/mounts": {"ca/": {"type": "pki"}},
                "ca/roles/": {"keys": ["web"]},
                "ca/roles/web": {"allowed_domains_template": True, "allowed_domains": ["{{identity.entity.name}}"]},
            },
            "ca/roles/web. Change the values",
        ),
    ],
)
def test_an_affected_object_is_named_with_its_remedy(change, responses, message):
    assert message in examine(change, responses)[0]


@pytest.mark.parametrize(
    ("change", "text"),
    [(OPENBAO, REPEATED), (OPENBAO, TEMPLATED), (("Vault", "1.19.0", "1.19.5"), REPEATED)],
)
def test_other_policies_give_no_message(change, text):
    assert examine(change, policy(text)) == ("", "")


@pytest.mark.parametrize(
    ("change", "responses", "message"),
    [
        (VAULT, {}, "such secrets, which were not checked"),
        (("OpenBao", "2.6.2", "2.6.3"), policy('path "sys/policy/a" { capabilities = ["deny"] }'), "acl/web"),
        (NEWEST, {**VERSIONED, "apps/config": (403,)}, "apps/config cannot be read"),
        (("OpenBao", "2.7.4", "2.7.5"), {"sys/mounts": (403,)}, "after OpenBao 2.7.4 are not checked"),
    ],
)
def test_other_differences_are_warnings(change, responses, message):
    obstacles, warnings = examine(change, responses)
    assert not obstacles
    assert message in warnings


@pytest.mark.parametrize("path", ["sys/mounts", "sys/namespaces/", "identity/entity/id/", POLICIES + "other"])
def test_a_denied_path_hides_no_other_finding(path):
    obstacles, _warnings = examine(VAULT, {**policy(f"{TEMPLATED}\n{REPEATED}"), path: (403,)})
    assert "acl/web" in obstacles
    assert f"{path} cannot be read" in obstacles


def test_a_sealed_namespace_is_an_obstacle():
    responses = {"sys/namespaces/": {"keys": ["a/"]}, "a/sys/namespaces/": (503, "namespace is sealed")}
    assert "a/ is sealed" in examine(OPENBAO, responses)[0]


@pytest.mark.parametrize("change", [("2.6.5", "2.6.5"), ("2.7.0", "2.7.1"), ("2.7.2", "2.7.3")])
def test_policies_need_no_permission_if_no_row_is_about_them(change):
    assert examine(("OpenBao", *change), {POLICIES: (403,)}) == ("", "")


def test_an_outage_is_not_a_pass():
    with pytest.raises(Unreadable):
        examine(VAULT, {**policy(""), POLICIES + "web": (503,)})


def rule(path, capability):
    return f'path "{path}" {{ capabilities = ["{capability}"] }}\n'


@pytest.mark.parametrize(
    ("text", "is_rejected"),
    [
        ('path "a" { allowed_parameters = { "b" = [] "c" = [] "b" = [] } }', True),
        ('path "a" { denied_parameters { b = [] b /* again */ = [] } }', True),
        ('path "a" { allowed_parameters = {} allowed_parameters = {} }', True),
        ('path "a" { comment = [[{ b = 1, b = 2 }]] }', True),
        ('name = "a" name = "a"', True),
        ('path "a" { allowed_parameters { b = [] } allowed_parameters { b = [] } }', False),
        ('path "a" { allowed_parameters { b = [] } allowed_parameters = { b = [] } }', False),
        ('path "a" { allowed_parameters = { b = [] "b" = [] B = [] } }', False),
        ('path "a" { comment = "${ {"b" = 1, "b" = 2} }" }', False),
        ('path "a" { min_wrapping_ttl = 1policy = "read" }', False),
        ('path "a" { policy = "deny" allowed_parameters = { b = ["c"] } }', False),
        ('name = "a" name =', False),
        ('{"path": {"a": {"policy": "read", "policy": "read"}}}', False),
        ('{"path": {"a": {"policy": "read"}}}}', False),
        ('{"path": {"a": {"policy": "read"}', False),
    ],
)
def test_a_repeated_assignment_counts_as_in_vault(text, is_rejected):
    obstacles, _warnings = examine(VAULT, policy(text))
    assert ("acl/web. Write the policy again" in obstacles) if is_rejected else not obstacles


def test_hcl_that_cannot_be_read_may_have_a_repeated_assignment():
    text = 'path "a" { comment = ' + "[" * 60 + "]" * 60 + " }"
    assert "cannot be read). Write the policy again" in examine(VAULT, policy(text))[0]


def test_values_count_in_each_of_several_objects():
    text = '{"path": {"a": {"policy": "write", "denied_parameters": [{"b": ["c"]}], "denied_parameters": {"d": []}}}}'
    assert "acl/web. Check that the policy is right" in examine(VAULT, policy(text))[0]


def limited(limit):
    return policy(f'path "a" {{ capabilities = ["update"] {limit} }}')


def role(kind, **fields):
    return {**ENTITY, "sys/mounts": {"m/": {"type": kind}}, "m/roles/": {"keys": ["r"]}, "m/roles/r": fields}


def oidc_client(kind):
    clients = {"key_info": {"app": {"client_type": kind, "client_credentials": True}}}
    return {"sys/mounts": {"identity/": {"type": "identity"}}, "identity/oidc/client/": clients}


RELEASES = [*(f"2.6.{patch}" for patch in range(2, 7)), *(f"2.7.{patch}" for patch in range(5))]
KUBERNETES = {"sys/auth": {"k/": {"type": "kubernetes"}}, "sys/leases/lookup/auth/k/": {"keys": ["login/"]}}
SSH_USERS = {"allowed_users": "{{identity.entity.name}}", "allowed_users_template": True}
SINCE_2_6_3 = " ".join(RELEASES[1:])
SINCE_2_6_5 = "2.6.5 2.6.6 2.7.2 2.7.3 2.7.4"


@pytest.mark.parametrize(
    ("responses", "name", "versions"),
    [
        ({**policy(TEMPLATED), **ENTITY}, "acl/web", SINCE_2_6_3),
        (policy(rule("sys/policies/acl/TeamA", "read")), "acl/web", SINCE_2_6_3),
        (limited('allowed_parameters = { ttl = ["24h"] }'), "acl/web", "2.7.4"),
        (limited("denied_parameters = { policies = [] }"), "acl/web", "2.7.4"),
        (limited('required_parameters = ["policies"]'), "acl/web", "2.7.4"),
        (limited('control_group = { ttl = "1h" }'), "acl/web", "2.7.4"),
        (limited('max_wrapping_ttl = "1h"'), "acl/web", ""),
        (policy(rule("sys/mounts/kv/", "read")), "acl/web", "2.7.4"),
        (policy('path "kv/a/" { capabilities = ["read", "list"] }'), "acl/web", ""),
        ({**VERSIONED, "apps/config": {"max_versions": 20}}, "apps/", "2.7.3 2.7.4"),
        ({**VERSIONED, "apps/config": {"max_versions": 0}}, "apps/", ""),
        (KUBERNETES, "auth/k/", "2.6.4 2.6.5 2.6.6 2.7.1 2.7.2 2.7.3 2.7.4"),
        (role("pki", allowed_domains=["example."]), "m/roles/r", "2.7.0 2.7.1 2.7.2 2.7.3 2.7.4"),
        (role("ssh", **SSH_USERS), "m/roles/r", SINCE_2_6_5),
        (role("ssh", **SSH_USERS, allow_wildcards_in_identity_templates=True), "m/roles/r", ""),
        (oidc_client("public"), "client/app", SINCE_2_6_5),
        (oidc_client("confidential"), "client/app", ""),
    ],
)
def test_the_releases_of_openbao_that_change_an_object(responses, name, versions):
    messages = {version: " ".join(examine(("OpenBao", "2.6.2", version), responses)) for version in RELEASES}
    assert [version for version in RELEASES if name in messages[version]] == versions.split()


@pytest.mark.parametrize(
    ("path", "old", "new", "is_obstacle"),
    [
        ("sys/policies/acl/TeamA", "2.6.6", "2.7.4", False),
        ("auth/approle/role/MyApp/secret-id", "2.6.6", "2.7.4", False),
        ("auth/approle/role/MyApp/secret-id", "2.7.1", "2.7.2", True),
        ("auth/ldap/groups/Admins", "2.6.4", "2.6.5", True),
        ("auth/userpass/users/Ann", "2.6.6", "2.7.4", False),
        ("auth/userpass/users/Ann/password", "2.6.6", "2.7.4", True),
    ],
)
def test_each_name_in_capitals_counts_from_its_own_release(path, old, new, is_obstacle):
    assert bool(examine(("OpenBao", old, new), policy(rule(path, "update")))[0]) == is_obstacle


@pytest.mark.parametrize(("version", "is_obstacle"), [("2.7.2", True), ("2.7.3", False)])
def test_a_version_that_ignores_case_sensitive_alias_is_an_obstacle(version, is_obstacle):
    responses = {"sys/auth": {"ci/": {"type": "jwt", "config": {"case_sensitive_alias": True}}}}
    assert ("auth/ci/" in examine(("OpenBao", "2.6.6", version), responses)[0]) == is_obstacle


WIDEST_STEP = ("OpenBao", "2.5.0", "2.7.0")
# Two kinds of rules, of which each pair shares a path, and whether 4,000 of them are still compared.
SHAPES = [
    (rule("secret/data/+/appN/*", "read") + rule("secret/data/teamN/*", "list"), True),
    (rule("kv/+/appN/*", "list") + rule("kv/teamN/*", "list"), True),
    (rule("kv/+/appN/*", "read") + rule("kv/teamN/*", "list"), False),
    (rule("auth/+/role/appN", "read") + rule("auth/teamN/*", "read"), False),
]


@pytest.mark.parametrize("rule_count", [400, pytest.param(4000, marks=pytest.mark.slow)])
@pytest.mark.parametrize(("pair", "has_no_limit"), SHAPES, ids=range(len(SHAPES)))
def test_a_large_policy_takes_a_bounded_number_of_searches(pair, has_no_limit, rule_count, monkeypatch):
    searches = itertools.count()
    matching = patterns.Index.matching

    def counted(*arguments, **options):
        assert next(searches) < 100_000
        return matching(*arguments, **options)

    monkeypatch.setattr(patterns.Index, "matching", counted)
    text = "".join(pair.replace("N", str(number)) for number in range(rule_count // 2))
    mounts = {"secret/": {"type": "kv", "options": {"version": "2"}}}
    obstacles, warnings = examine(WIDEST_STEP, {**policy(text), "sys/mounts": mounts})
    assert not obstacles
    assert ("acl/web (not checked" in warnings) == (rule_count > 400 and not has_no_limit)


def test_the_limit_hides_no_plain_conflict_and_no_other_row(monkeypatch):
    monkeypatch.setattr(patterns, "MAX_STEPS", 0)
    text = rule("kv/+/a/*", "read") + rule("kv/*", "list") + rule("kv/b/*", "deny") + OLD_PATH
    obstacles, _warnings = examine(OPENBAO, policy(text))
    assert "acl/web. Add a rule" in obstacles
    assert "acl/web. Grant the paths" in obstacles


VALUES = 'path "kv/a" { capabilities = ["update"] allowed_parameters = { "a" = ["prod", "dev"] } }'


@pytest.mark.parametrize(
    ("responses", "options", "advised_override"),
    [
        (policy(VALUES), {}, "possible_differences"),
        (policy(VALUES), {"overridden": ["mount_types"]}, "possible_differences"),
        (policy(VALUES), {"overridden": ["possible_differences"]}, ""),
        (policy(VALUES), {"overridden": ["version_differences"]}, ""),
        (policy(VALUES + REPEATED), {"overridden": ["mount_types"]}, "version_differences"),
        (policy(VALUES + REPEATED), {"overridden": ["possible_differences"]}, "version_differences"),
        (policy(VALUES + REPEATED), {"overridden": ["version_differences"]}, ""),
        ({**policy(TEMPLATED), **ENTITY}, {"overridden": ["possible_differences"]}, "version_differences"),
        ({POLICIES: (403,)}, {}, "possible_differences"),
        ({POLICIES + "web": (403,), POLICIES: {"keys": ["web"]}}, {"overridden": ["possible_differences"]}, ""),
        ({POLICIES: (503,)}, {"overridden": ["possible_differences"]}, "version_differences"),
    ],
)
def test_each_override_accepts_its_differences(responses, options, advised_override, monkeypatch):
    server = Server("Vault", "1.19.0", responses)
    monkeypatch.setattr(version_checks, "_find_differences", lambda *_: version_changes.examine(server, "2.0.1"))
    warnings = []
    check = functools.partial(version_checks.check_version, mock.Mock(warn=warnings.append), "2.0.1", **options)
    if advised_override:
        with pytest.raises(RaftError, match=f"set holdfast_override={advised_override}"):
            check()
    else:
        check()
        assert "acl/web" in warnings[-2]
        assert "was overridden" in warnings[-1]


def test_a_refusal_keeps_the_warnings_of_its_check(monkeypatch):
    findings = version_changes.Findings([version_changes.Obstacle("a policy is invalid")], ["roles are unread"])
    monkeypatch.setattr(version_checks, "_find_differences", lambda *_: findings)
    warnings = []
    with pytest.raises(RaftError, match="a policy is invalid"):
        version_checks.check_version(mock.Mock(warn=warnings.append), "2.0.1")
    assert warnings == ["roles are unread"]
