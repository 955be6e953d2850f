# SPDX-License-Identifier: Apache-2.0
"""Evaluation of ACL policies with OpenBao's matching and priority rules, without I/O.

The manual has the details (reference/api.md: Tokens and policies, Mounts).
"""

from __future__ import annotations

import copy
import math
import time
from collections import ChainMap
from collections.abc import Iterable, Mapping, MutableMapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, TypeVar

from holdfast.core.paths import Paths
from holdfast.core.policy.list_filter import fits_page
from holdfast.core.policy.parameters import Rules, permits
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import Operation

_LISTS = (Operation.LIST, Operation.SCAN)
_LIST_CAPABILITIES = frozenset({"list", "scan", "sudo"})
_WITH_DATA = (Operation.READ, Operation.UPDATE, Operation.PATCH)

N = TypeVar("N", int, float)


@dataclass(slots=True)
class Permission:
    """The permissions that one path rule grants. Parameter names are in lower case.

    - `page`: the maximum number of keys in a list response, or 0 for no limit.
    - `shown`: a path template that decides which keys a list response includes (core/policy/list_filter.py).
    - `least_wrap`, `most_wrap`: bounds on the wrapping TTL in seconds. If either is set, the response must be wrapped.
    """

    capabilities: frozenset[str]
    allowed: Rules = field(default_factory=dict)
    denied: Rules = field(default_factory=dict)
    required: list[str] = field(default_factory=list)
    page: int = 0
    shown: str = ""
    least_wrap: float = 0.0
    most_wrap: float = 0.0

    def merged(self, other: Permission) -> Permission:
        """Combine two rules for the same path. Capabilities add up, and "deny" overrides all others."""
        if "deny" in self.capabilities or "deny" in other.capabilities:
            return Permission(frozenset({"deny"}))
        return Permission(
            self.capabilities | other.capabilities,
            merged_parameters(self.allowed, other.allowed),
            merged_parameters(self.denied, other.denied),
            [*self.required, *(name for name in other.required if name not in self.required)],
            _stricter_limit(self.page, other.page),
            self.shown or other.shown,
            _stricter_limit(self.least_wrap, other.least_wrap),
            _stricter_limit(self.most_wrap, other.most_wrap),
        )

    def permits_data(self, data: Mapping[str, Any], parameters: Sequence[Parameter] = ()) -> bool:
        """Return whether a request satisfies required_parameters, denied_parameters and allowed_parameters.

        `parameters` are those that its route declares. A required parameter must be sent in lower case, because that is
        how handlers read it. Raises ApiError 400 for a value that is too long to compare.
        """
        if self.required and any(name not in data for name in self.required):
            return False
        return not (self.allowed or self.denied) or permits(self.allowed, self.denied, data, parameters)


def _stricter_limit(one: N, two: N) -> N:
    """Return the stricter of two limits, where 0 means no limit."""
    return min(one or two, two or one)


def merged_parameters(one: Rules, two: Rules) -> Rules:
    merged = dict(one)
    for name, values in two.items():
        known = merged.get(name)
        if known is None:
            merged[name] = values
        else:  # An empty list matches every value.
            # Do not remove duplicates: Python treats True and 1 as equal, but a rule for one does not cover the other.
            merged[name] = [*known, *values] if known and values else []
    return merged


@dataclass(frozen=True, slots=True)
class Rule:
    """One path block of a policy.

    `path` is canonical and lacks the final "*" of a prefix rule. `expires` is a Unix time. A `templated` rule
    has identity templates in its path, and applies only after they are expanded (core/policy/templates.py). With
    `slashes`, their values may contain slashes.
    """

    path: str
    prefix: bool
    segments: bool
    permission: Permission
    expires: float = math.inf
    templated: bool = False
    slashes: bool = False


class Acl:
    """The compiled rules of all policies of a token. With `root`, everything is allowed.

    Rules can expire, so an instance is valid only from `since` (the latest past expiry) to `until` (the next expiry).
    The lower bound matters if the clock is set back.
    """

    def __init__(self, policies: Iterable[list[Rule]], paths: Paths, *, root: bool = False) -> None:
        self.root = root
        self._paths = paths
        self._exact: MutableMapping[str, Permission] = {}
        self._prefix: MutableMapping[str, Permission] = {}
        self._segments: MutableMapping[tuple[str, bool], Permission] = {}
        self._caseless: dict[tuple[int, bool], Acl] = {}
        self.since, self.until = -math.inf, math.inf
        now = time.time()
        self.templated: list[Rule] = []
        for rules in policies:
            for rule in rules:
                if rule.expires <= now:
                    self.since = max(self.since, rule.expires)
                    continue
                self.until = min(self.until, rule.expires)
                if rule.templated:
                    self.templated.append(rule)
                else:
                    self._add(rule)
        self._lengths = sorted({len(prefix) for prefix in self._prefix}, reverse=True)

    def with_rules(self, rules: Sequence[Rule]) -> Acl:
        """Return an ACL that has `rules` too. It shares this one's rules, because there may be one for each entity."""
        own = copy.copy(self)
        own._caseless = {}
        if any(rule.segments for rule in rules):
            own._segments = ChainMap({}, self._segments)
        if lengths := {len(rule.path) for rule in rules if rule.prefix and not rule.segments}:
            own._prefix, own._lengths = ChainMap({}, self._prefix), sorted({*lengths, *self._lengths}, reverse=True)
        own._exact = ChainMap({}, self._exact)
        for rule in rules:
            own._add(rule)
        return own

    def _add(self, rule: Rule) -> None:
        if rule.segments:
            key = (rule.path, rule.prefix)
            known = self._segments.get(key)
            self._segments[key] = known.merged(rule.permission) if known else rule.permission
            return
        table = self._prefix if rule.prefix else self._exact
        known = table.get(rule.path)
        table[rule.path] = known.merged(rule.permission) if known else rule.permission

    def without_case(self, path: str, segment: int, *, rest: bool = False) -> tuple[Acl, str]:
        """Return this ACL and `path`, both with the path segment at index `segment` converted to lower case.

        With `rest`, all following segments are converted too.
        """
        if (segment, rest) not in self._caseless:
            rules = [
                *(Rule(text, False, False, permission) for text, permission in self._exact.items()),
                *(Rule(text, True, False, permission) for text, permission in self._prefix.items()),
                *(Rule(text, prefix, True, permission) for (text, prefix), permission in self._segments.items()),
            ]
            lowered = [replace(rule, path=_lowered(rule.path, segment, rest)) for rule in rules]
            self._caseless[segment, rest] = self if lowered == rules else Acl([lowered], self._paths)
        return self._caseless[segment, rest], _lowered(path, segment, rest)

    def find(self, path: str, *, listing: bool = False) -> Permission | None:
        """Return the permission of the rule that best matches the canonical `path`, or None.

        For a list request, the path is also tried without its trailing slash.
        """
        bare = path[:-1] if listing and path.endswith("/") else None
        found = self._exact.get(path)
        if found is None and bare is not None:
            found = self._exact.get(bare)
        if found is None:
            found = self._wild(path)
        if found is None and bare is not None:
            found = self._wild(bare)
        return found

    def _wild(self, path: str) -> Permission | None:
        """Return the permission of the highest-priority wildcard rule ("*" or "+") that matches `path`, or None."""
        best: tuple[tuple[int, bool, int, int, str], Permission] | None = None
        for length in self._lengths:
            if length <= len(path) and (found := self._prefix.get(path[:length])) is not None:
                best = ((length, False, 0, length, path[:length]), found)
                break
        if self._segments:
            parts, caseless = path.split("/"), self._paths.caseless_from(path)
            for (pattern, prefix), permission in self._segments.items():
                segments = pattern.split("/")
                if caseless is not None:
                    segments[caseless:] = [segment.lower() for segment in segments[caseless:]]
                if _segments_match(segments, prefix, parts):
                    # Priority: the later first wildcard, then no "*", then fewer "+", then the longer pattern, then the
                    # lexically greater one.
                    first = 0 if pattern.startswith("+") else pattern.index("/+") + 1
                    rank = (first, not prefix, -segments.count("+"), len(pattern) + prefix, "/".join(segments))
                    if best is None or rank > best[0]:
                        best = (rank, permission)
                    elif rank == best[0]:  # The two patterns differ only in case.
                        best = (rank, best[1].merged(permission))
        return best[1] if best else None

    def allows(
        self,
        operation: Operation,
        path: str,
        data: MutableMapping[str, Any],
        exists: bool | None = None,
        *,
        sudo: bool = False,
        wrap_ttl: float = 0.0,
        parameters: Sequence[Parameter] = (),
    ) -> bool:
        """Return whether the ACL allows the operation on `path`.

        If `exists` is False, an update may need the "create" capability instead of "update". For a list request, this
        may set `limit` in `data`.
        """
        if self.root:
            return True
        permission = self.find(path, listing=operation in (Operation.LIST, Operation.SCAN))
        if permission is None or (sudo and "sudo" not in permission.capabilities):
            return False
        granted = permission.capabilities
        if operation is Operation.UPDATE:
            needed = "create" if exists is False and ("create" in granted) != ("update" in granted) else "update"
        else:
            needed = operation.value
        if needed not in granted:
            return False
        if wrap_ttl < permission.least_wrap or (permission.most_wrap and not 0 < wrap_ttl <= permission.most_wrap):
            return False
        if permission.page and operation in _LISTS:
            return fits_page(data, permission.page, required="limit" in permission.required)
        return operation not in _WITH_DATA or permission.permits_data(data, parameters)

    def needs_existence_check(self, operation: Operation, path: str) -> bool:
        """Return whether the policy check has to know if `path` exists.

        It does if the path's rule grants only one of "create" and "update".
        """
        if self.root or operation is not Operation.UPDATE:
            return False
        permission = self.find(path)
        return permission is not None and ("create" in permission.capabilities) != ("update" in permission.capabilities)

    def shown(self, path: str) -> str:
        """Return the policy's `list_scan_response_keys_filter_path` for `path`, or "" if it has none.

        That template decides which keys the token sees in a listing.
        """
        permission = None if self.root else self.find(path, listing=True)
        return permission.shown if permission is not None else ""

    def has_sudo(self, path: str) -> bool:
        """Return whether the rule for `path` grants the sudo capability."""
        if self.root:
            return True
        permission = self.find(path)
        return permission is not None and "sudo" in permission.capabilities

    def capabilities(self, path: str) -> list[str]:
        """Return the sorted capabilities on `path` for sys/capabilities: ["root"], ["deny"] or those granted.

        With a final slash, a list request may match another rule than other requests. That one grants them nothing.
        """
        if self.root:
            return ["root"]
        for_lists = self.find(self._paths.canonical(path, final_slash=True), listing=True)
        if for_lists is None:
            return ["deny"]
        for_others = self.find(self._paths.canonical(path))
        usable = _LIST_CAPABILITIES.union(for_others.capabilities if for_others else ())
        return sorted(for_lists.capabilities & usable) or ["deny"]

    def touches(self, mount: str) -> bool:
        """Return whether any rule grants a capability at or below `mount`, which ends in "/"."""
        if self.root:
            return True
        for path, permission in self._exact.items():
            if _grants(permission) and (path.startswith(mount) or path == mount[:-1]):
                return True
        for path, permission in self._prefix.items():
            if _grants(permission) and (path.startswith(mount) or mount.startswith(path)):
                return True
        parts = mount[:-1].split("/")
        return any(
            _grants(permission) and _reaches(pattern.split("/"), prefix, parts)
            for (pattern, prefix), permission in self._segments.items()
        )


def _lowered(path: str, segment: int, rest: bool) -> str:
    parts = path.split("/", segment if rest else segment + 1)
    return "/".join(part.lower() if at == segment else part for at, part in enumerate(parts))


def _grants(permission: Permission) -> bool:
    return bool(permission.capabilities - {"deny"})


def _segments_match(pattern: list[str], prefix: bool, parts: list[str]) -> bool:
    if len(parts) < len(pattern) or (not prefix and len(parts) != len(pattern)):
        return False
    last = len(pattern) - 1
    for index, segment in enumerate(pattern):
        if segment == "+" or segment == parts[index]:
            continue
        if not (prefix and index == last and parts[index].startswith(segment)):
            return False
    return True


def _reaches(pattern: list[str], prefix: bool, mount: list[str]) -> bool:
    for index, part in enumerate(mount):
        if index >= len(pattern):
            return prefix
        segment = pattern[index]
        if segment not in ("+", part):
            return prefix and index == len(pattern) - 1 and part.startswith(segment)
    return True
