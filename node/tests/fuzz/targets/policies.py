# SPDX-License-Identifier: Apache-2.0
"""Fuzz target for policies.

Any text parses or raises PolicySyntaxError. A policy can evaluate any path, and its denials hold.
"""

from __future__ import annotations

from holdfast.core.paths import Paths
from holdfast.core.policy.acl import Acl
from holdfast.core.policy.hcl import PolicySyntaxError, decode
from holdfast.core.policy.parser import parse_policy
from holdfast.logical.response import Operation

PATHS = Paths(("sys/", "auth/"), ("sys/policy/",))


def one(data: bytes) -> None:
    text = decode(data.decode("utf-8", "surrogateescape"))  # JSON can spell half a surrogate pair
    try:
        rules = parse_policy(text, PATHS)
    except PolicySyntaxError:
        return
    acl = Acl([rules], PATHS)
    for path in ("", "a", "a/b/c", "sys/policy/A", *(rule.path for rule in rules)):
        granted = acl.capabilities(path)
        assert granted == ["deny"] or "deny" not in granted
        for operation in Operation:
            acl.allows(operation, path, {"a": "b", "limit": 1})
    for rule in rules:
        if "deny" in rule.permission.capabilities and not rule.prefix and not rule.segments:
            assert acl.capabilities(rule.path) == ["deny"]
