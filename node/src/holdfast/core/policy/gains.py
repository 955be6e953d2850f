# SPDX-License-Identifier: Apache-2.0
"""The rights that stored policies gain when an upgrade is finished (docs/decisions/0044). This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from holdfast.core.paths import Paths
from holdfast.core.policy import templates
from holdfast.core.policy.acl import Acl, Permission, Rule
from holdfast.logical.path_spec import Grants
from holdfast.logical.response import Operation

_ANY_NAME = "\0"  # A name that no rule mentions, so that only wildcards match it.
_MAX_DEPTH = 16


@dataclass(frozen=True, slots=True)
class Endpoint:
    """One operation on an API path, in which ":name" stands for one segment and "*name" for the rest."""

    path: str
    operation: Operation
    sudo: bool
    grants: Grants
    new: bool

    def allowed_by(self, permission: Permission | None) -> bool:
        """Return whether a rule with this permission allows at least some requests."""
        granted = permission.capabilities if permission else frozenset()
        enough = {"create", "update"} if self.operation is Operation.UPDATE else {self.operation.value}
        return bool(granted & enough) and ("sudo" in granted or not (self.sudo or self.grants is Grants.WITH_SUDO))


@dataclass(frozen=True, slots=True)
class Gain:
    """A rule of a policy, as it is written, and the endpoints that it begins to allow."""

    rule: str
    endpoints: Sequence[Endpoint]

    @property
    def grants(self) -> bool:
        """Return whether the rule may let a holder get further policies."""
        return any(one.grants is not Grants.NEVER for one in self.endpoints)


def _shared_path(rule: Rule, endpoint: Endpoint) -> str | None:
    """Return the most general path of an endpoint that a rule matches, or None if there is none."""
    own, theirs, found = rule.path.split("/"), endpoint.path.split("/"), []
    if endpoint.operation in (Operation.LIST, Operation.SCAN) and len(own) == len(theirs) + 1 and not own[-1]:
        theirs.append("")  # The path of a list ends in a slash.
    if theirs[-1].startswith("*"):
        theirs += theirs[-1:] * (len(own) - len(theirs))
    if len(own) > len(theirs) or (len(own) < len(theirs) and not rule.prefix):
        return None
    for at, part in enumerate(theirs):
        is_open = at >= len(own) or own[at] == "+" or (rule.prefix and at == len(own) - 1)
        given = "" if at >= len(own) or own[at] == "+" else own[at]
        if part.startswith((":", "*")):
            found.append(given + _ANY_NAME if is_open else given)
        elif part == given or (is_open and part.startswith(given)):
            found.append(part)
        else:
            return None
    return "/".join(found)


def _allowed(rule: Rule, acl: Acl | None, endpoints: Iterable[Endpoint]) -> Iterator[Endpoint]:
    """Yield the endpoints that a rule allows, unless another rule in `acl` overrides it."""
    own = Permission(rule.permission.capabilities | {"sudo"})  # Another rule for the same path may add sudo.
    for endpoint in endpoints:
        if endpoint.allowed_by(own):
            path, listing = _shared_path(rule, endpoint), endpoint.operation in (Operation.LIST, Operation.SCAN)
            if path is None:
                continue
            # A name may have slashes, and other rules may override only those with few of them.
            depths = _MAX_DEPTH if rule.prefix and "*" in endpoint.path else 1
            paths = (path.rstrip("/") + f"/{_ANY_NAME}" * depth + "/" * listing for depth in range(depths))
            if any(endpoint.allowed_by(acl.find(one, listing=listing) if acl else rule.permission) for one in paths):
                yield endpoint


def gains(rules: Sequence[Rule], endpoints: Sequence[Endpoint], paths: Paths) -> Iterator[Gain]:
    """Yield the gains of a token with these rules."""
    acl, new = Acl([list(rules)], paths), [one for one in endpoints if one.new]
    for rule in rules:
        if not rule.permission.capabilities - {"deny"} or rule.expires <= acl.since:
            continue
        if not rule.templated:
            found = list(_allowed(rule, acl, new))
        else:
            found = list(_allowed(templates.generalized(rule), None, new))
        if found:
            yield Gain(rule.path + "*" * rule.prefix, found)


def already_grants(policies: Mapping[str, Sequence[Rule]], endpoints: Iterable[Endpoint], paths: Paths) -> bool:
    """Return whether a token with these policies can certainly get any other policy before the upgrade."""
    acl = Acl(map(list, policies.values()), paths)
    for endpoint in endpoints:
        if not endpoint.new and endpoint.grants in (Grants.ALWAYS, Grants.WITH_SUDO):
            for name in policies:  # It can rewrite one of its policies, or write a user or role of any name.
                path = "/".join(name if part[0] in ":*" else part for part in endpoint.path.split("/"))
                found = acl.find(path)
                needed = {"update"} if endpoint.path.startswith(("sys/", "auth/token/")) else {"create", "update"}
                unrestricted = (
                    found is not None and not (found.allowed or found.denied) and needed <= found.capabilities
                )
                if unrestricted and endpoint.allowed_by(found):
                    return True
    return False
