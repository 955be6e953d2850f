# SPDX-License-Identifier: GPL-3.0-or-later
"""Tests of what stops a change of version, and what is only a warning. The server is a table of responses."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._cluster.behaviour import rows
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents import version_changes
from ansible_collections.holdfast.raft.plugins.module_utils._cluster.contents.source import POLICIES, Source, Unreadable

VAULT = ("Vault", "1.19.0", "2.0.1")
OPENBAO = ("OpenBao", "2.5.0", "2.6.2")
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
        assert not path.startswith("kv/")
        response = self.responses.get(path, (404,))
        if isinstance(response, tuple):
            raise Unreadable(path, response[0], response[1:])
        return response


def policy(text, prefix=""):
    return {prefix + POLICIES: {"keys": ["root", "other", "web"]}, f"{prefix}{POLICIES}web": {"policy": text}}


def examine(change, responses):
    product, old, new = change
    obstacles, warnings = version_changes.examine(Server(product, old, responses), new)
    return " ".join(obstacles), " ".join(warnings)


def test_each_row_that_separates_two_versions_has_a_remedy():
    separating = {row.name for row in rows.TABLE for releases in row.releases if releases.since or releases.before}
    assert set(version_changes.REMEDIES) == separating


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
        (VAULT, {POLICIES: (403,)}, "not checked: sys/policies/acl/ cannot be read"),
        (("OpenBao", "2.6.2", "2.7.0"), policy('path "sys/policy/a" { capabilities = ["deny"] }'), "acl/web"),
        (OPENBAO, {"sys/namespaces/": {"keys": ["a/"]}, "a/sys/mounts": (503, "namespace is sealed")}, "a/ is sealed"),
    ],
)
def test_other_differences_and_unread_objects_are_warnings(change, responses, message):
    obstacles, warnings = examine(change, responses)
    assert not obstacles
    assert message in warnings


@pytest.mark.parametrize("path", ["sys/mounts", "sys/namespaces/", "identity/entity/id/", POLICIES + "other"])
def test_a_denied_path_hides_no_other_finding(path):
    obstacles, warnings = examine(VAULT, {**policy(f"{TEMPLATED}\n{REPEATED}"), path: (403,)})
    assert "acl/web" in obstacles
    assert f"{path} cannot be read" in warnings


def test_an_outage_is_not_a_pass():
    with pytest.raises(Unreadable):
        examine(VAULT, {**policy(""), POLICIES + "web": (503,)})
