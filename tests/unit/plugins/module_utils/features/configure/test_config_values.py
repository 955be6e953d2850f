# SPDX-License-Identifier: GPL-3.0-or-later
"""Tables of the rules with which api_objects validates entries and compares values."""

from __future__ import annotations

import pytest

from ansible_collections.holdfast.raft.plugins.module_utils._base.errors import RaftError
from ansible_collections.holdfast.raft.plugins.module_utils._features.configure import (
    entries,
    passwords,
    pruning,
    values,
)


@pytest.mark.parametrize(
    ("name", "wanted", "actual", "same"),
    [
        ("ttl", "20m", 1200, True),
        ("ttl", "1d", 86400, True),
        ("ttl", "20m", 1201, False),
        ("ttl", "soon", 0, False),
        ("ttl", "720h", "720h0m0s", True),
        ("ttl", 20, "20s", True),
        ("ttl", "21s", "20s", False),
        ("name", "20s", "20", False),
        ("uses", "5", 5, True),
        ("serial", 2**60 + 1, 2**60, False),
        ("flag", "true", True, True),
        ("flag", "false", True, False),
        ("flag", "perhaps", False, False),
        ("flag", True, "true", True),
        ("version", 2, "2", True),
        ("names", "b, a", ["a", "b"], True),
        ("names", ["b", "a", "a"], ["a", "b"], True),
        ("names", ["a"], ["a", "b"], False),
        ("names", ["A"], ["a"], False),
        ("allowed_policies", ["Web"], ["web"], True),
        ("names", ["a", "b"], "b,a", True),
        ("names", [], None, True),
        ("names", "", [], True),
        ("names", ["a"], None, False),
        ("cidrs", ["10.0.0.1/32", "::1/128"], ["10.0.0.1", "::1"], True),
        ("cidrs", ["10.0.0.1/24"], ["10.0.0.1"], False),
        ("cidrs", ["2001:db8::/32"], ["2001:db8::"], False),
        ("rules", [{"a": "1"}], [{"a": 1, "b": None}], True),
        ("rules", [{"a": 2}], [{"a": 1}], False),
        ("claims", {"a": 1}, {"a": "1"}, True),
        ("claims", {"a": 1}, {"a": "1", "b": "2"}, False),
        ("claims", '{"a": "1"}', {"a": "1"}, True),
        ("claims", ["a=1"], {"a": "1"}, True),
        ("claims", "a", {"a": "1"}, False),
        ("claims", {"ref": ["a", "b"]}, {"ref": "a,b"}, False),
        ("claims", {"ref": "a,b"}, {"ref": ["a", "b"]}, False),
        ("bound_claims", {"a": "1"}, {"a": 1}, False),
        ("bound_claims", {"a": True}, {"a": "true"}, False),
        ("bound_claims", '{"a": 1}', {"a": 1}, True),
        ("lengths", {"rsa": 2048}, {"rsa": [2048]}, True),
        ("extensions", {"permit-pty": ""}, {"permit-pty": ""}, True),
        ("extensions", {"permit-pty": ""}, {}, False),
        ("extensions", {}, {"permit-pty": ""}, False),
        ("creation_statements", "GRANT SELECT, INSERT", ["GRANT SELECT, INSERT"], True),
        ("creation_statements", ["CREATE", "GRANT"], ["CREATE", "GRANT"], True),
        ("creation_statements", ["CREATE", "GRANT"], ["GRANT", "CREATE"], False),
        ("userattr", "sAMAccountName", "samaccountname", True),
        ("metadata", {"a": "1"}, '{"a":"1"}', True),
        ("certificate", "PEM\n", "PEM", True),
        ("policy", 'path "a" {}  # new', 'path "a" {\n}', True),
        ("policy", 'path "a" {}', 'path "b" {}', False),
    ],
)
def test_values_are_compared_by_the_type_of_the_servers_value(
    name: str, wanted: object, actual: object, same: bool
) -> None:
    assert values.same(name, wanted, actual) is same


@pytest.mark.parametrize(
    ("wanted", "differing"),
    [
        ({"token_ttl": 0}, []),
        ({"token_tll": 5}, ["token_tll"]),
        ({"token_tll": 0}, ["token_tll"]),
        ({"omitted": []}, []),
    ],
)
def test_a_missing_field_differs_unless_it_is_empty_and_no_typing_error(
    wanted: dict[str, object], differing: list[str]
) -> None:
    assert values.differing(wanted, {"token_ttl": 0}) == differing


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"path": "a/b"}, "must be a list"),
        (["a/b"], "entry 1: it must be a dictionary"),
        ([{"data": {}}], "path is missing"),
        ([{"path": "a//b"}], "empty or relative"),
        ([{"path": "a/../sys/seal"}], "empty or relative"),
        ([{"path": "a/b", "writeonly": {"password": "s3cret"}}], "did you mean write_only"),
        ([{"path": "a/b", "token_ttl": 5}], "belong in data"),
        ([{"path": "a/b", "state": "gone"}], "present or absent"),
        ([{"path": "a/b", "write_only": "s3cret"}], "must be a dictionary"),
        ([{"path": "a/b", "write_only": {"password:s3cret": None}}], "a space after the colon"),
        ([{"path": "a/data/b", "data": {"data": {"password=s3cret": None}}}], "a space after the colon"),
        ([{"path": "a/b"}, {"path": "/v1/a/b/"}], "entries 1 and 2 have the same path"),
        ([{"path": "auth/people/users/ann", "data": {"password": "s3cret"}}], "move it from data to write_only"),
        ([{"path": "sys/policies/acl/a", "data": {"polcy": "x"}}], "needs the field policy"),
        ([{"path": "sys/policy/a", "data": {"policy": 'path "a'}}], "cannot be read in line 1"),
        (
            [{"path": "sys/mounts/a", "state": "absent"}, {"path": "sys/mounts/a/tune"}],
            "entries 1 and 2 have the same path",
        ),
        ([{"path": "sys/mounts/a/tune", "state": "absent"}], "cannot be absent"),
    ],
)
def test_invalid_entries_are_refused_without_their_values(given: object, message: str) -> None:
    with pytest.raises(RaftError, match=message) as refusal:
        entries.parse(given)
    assert "s3cret" not in str(refusal.value)


@pytest.mark.parametrize(
    "path",
    [
        "sys/mounts",
        "/sys/auth/",
        "sys/mounts/auth/x",
        "sys",
        "sys/namespaces",
        "sys/audit",
        "identity/entity/id",
        "auth/token/accessors",
    ],
)
def test_some_paths_are_never_pruned(path: str) -> None:
    with pytest.raises(RaftError, match="cannot be pruned"):
        pruning.parse([path])


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("postgresql://u:S3c/r@t@db/a", "postgresql://u:*@db/a"),
        ("root:S3cret@tcp(db:3306)/", "root:*@tcp(db:3306)/"),
        ("host=db password='S3 cret' user=u", "host=db password=* user=u"),
        ("postgresql://db/a?password=S3cret&user=u", "postgresql://db/a?password=*&user=u"),
        *(
            (text, text)
            for text in (
                "postgresql://{{username}}:{{password}}@db/a",
                "http://a:80/b@c",
                "password={{password}}",
                "ann@b.example",
            )
        ),
        ("host=a%20password=secret", "host=a%20password=*"),
    ],
)
def test_a_password_in_a_connection_string_is_hidden(text: str, shown: str) -> None:
    assert passwords.replaced(text, "*") == shown
