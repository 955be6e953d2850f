# SPDX-License-Identifier: Apache-2.0
"""The rows that apply to ACL policies, judging by their rules as they are written."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from holdfast.convert.behaviour import rows
from holdfast.convert.behaviour.model import Difference

_LIMITS = ("allowed_parameters", "denied_parameters", "required_parameters", "min_wrapping_ttl", "max_wrapping_ttl")
# The capabilities for each value of the old attribute `policy`.
_SHORTHANDS = {
    "deny": "deny",
    "read": "read list",
    "write": "read list create update delete",
    "sudo": "read list create update delete sudo",
}
# A path up to a name whose case the server ignores.
_CASELESS = re.compile(
    r"(?:(?:sys|\+)/(?:policy|policies/(?:acl|\+))|auth/.+?/(?:role|users|login|certs|crls|\+)"
    r"|(?P<identity>(?:identity|\+)/(?:entity|group|\+)/name|identity/(?:entity|group|\+)/\+))"
    r"/(?P<name>[^+*/][^*/]*)"
)
_COMBINED = {rows.NAME_CASE: rows.COMBINED_NAME_CASE, rows.IDENTITY_CASE: rows.COMBINED_IDENTITY_CASE}
_OLD_LEASE_PATH = re.compile(r"sys/(renew|revoke|revoke-prefix|revoke-force)(/|\*|$)")
# The parameters that never take a list, so that an allowed value means the same everywhere.
_SINGLE_VALUES = ("common_name", "format", "private_key_format", "key_type", "key_bits", "cert_type", "display_name")
# The folders that a server can list, by the type of their mount. sys/raw is off by default, and does not count.
_LISTS = {
    "kv2": "metadata* detailed-metadata*",
    "pki": "roles issuers keys certs certs/+ eab cel/roles acme/mgmt/*",
    "ssh": "roles issuers",
    "transit": "keys",
    "database": "config roles static-roles",
    "system": (
        "config/* leases/lookup* managed-keys/+ mfa/method namespaces plugins/+/+ policies/+ policies/acl/* "
        "policies/detailed/* policy* quotas/+ storage/raft/snapshot-auto/config version-history well-known workflows/*"
    ),
    "identity": "+/id +/name mfa/* oidc/assignment oidc/client oidc/key oidc/provider oidc/role oidc/scope",
    "token": "accessors roles",
    "approle": "role role/+/secret-id",
    "userpass": "users",
    "cert": "certs crls",
    "jwt": "role cel/role",
    "oidc": "role cel/role",
    "kubernetes": "role roles",
}
_BUILT_IN_MOUNTS = {"sys/": "system", "identity/": "identity", "auth/token/": "token"}


class Block:
    """One path block of a policy. Of two blocks that match a path, the one with the higher `priority` applies."""

    def __init__(self, path: str, body: Mapping[str, Any]) -> None:
        self.path = path.lstrip("/")
        self.body = body
        self.capabilities = set(body.get("capabilities") or ())
        self.capabilities.update(_SHORTHANDS.get(body.get("policy", ""), "").split())
        self.denies = "deny" in self.capabilities
        self._is_glob = self.path.endswith("*")
        self.segments = (self.path[:-1] if self._is_glob else self.path).split("/")
        literal_start = re.split(r"(?<![^/])\+(?![^/])|\*$", self.path)[0]
        self.is_exact = literal_start == self.path
        plus_count = self.segments.count("+")
        self.priority = (len(literal_start), not self._is_glob, -plus_count, len(self.path), self.path)

    def matches(self, path: str) -> bool:
        """Return whether the block's pattern matches a path."""
        segments = path.split("/")
        count = len(self.segments)
        if self._is_glob and len(segments) >= count:
            segments[count - 1 :] = [segments[count - 1][: len(self.segments[-1])]]
        if len(segments) != count:
            return False
        return all(self.segments[index] in ("+", segment) for index, segment in enumerate(segments))

    def example(self, other: Block) -> str:
        """Return the shortest path of the block, with the segments of `other` in the place of each +."""
        replacements = dict(enumerate(other.segments))
        segments = list(self.segments)
        for index, segment in enumerate(segments):
            if segment == "+":
                segments[index] = replacements.get(index) or "+"
        return "/".join(segments)


def _deciding(blocks: Iterable[Block], path: str) -> list[Block]:
    """Return the blocks that decide about a path. They all have the same pattern."""
    matching = [block for block in blocks if block.matches(path)]
    highest = max((block.priority for block in matching), default=None)
    return [block for block in matching if block.priority == highest]


def _granted(blocks: Sequence[Block]) -> set[str]:
    if any(block.denies for block in blocks):
        return set()
    return {capability for block in blocks for capability in block.capabilities}


def _examples(block: Block, blocks: Sequence[Block]) -> set[str]:
    """Return paths of a block, among them those that it shares with the other blocks."""
    others = blocks if "+" in block.segments else [block]
    return {block.example(other) for other in others}


def _limits_list_values(block: Block) -> bool:
    """Return whether a block limits the values of a parameter that may be a list."""
    for attribute in ("allowed_parameters", "denied_parameters"):
        limits = block.body.get(attribute) or {}
        for parameters in limits if isinstance(limits, list) else [limits]:
            for name, values in parameters.items():
                if name.lower().endswith(("ttl", "period")):
                    continue
                if attribute == "allowed_parameters" and name.lower() in _SINGLE_VALUES:
                    continue
                if any(str(value).lower() not in ("true", "false") for value in values or ()):
                    return True
    return False


def _has_name_in_capitals(block: Block) -> bool:
    match = _CASELESS.match(block.path)
    return match is not None and not match["identity"] and match["name"] != match["name"].lower()


def _row_for_capitals(block: Block, blocks: Sequence[Block]) -> Difference | None:
    """Return the row that applies if a client gains something by writing a name in the block's path in capitals."""
    match = _CASELESS.match(block.path)
    if not match:
        return None
    row = rows.IDENTITY_CASE if match["identity"] else rows.NAME_CASE
    if block.denies:  # Another policy may grant the other spelling.
        return row
    position = block.path.count("/", 0, match.start("name"))
    for path in _examples(block, blocks):
        segments = path.split("/")
        # The last letter is the least likely to be part of a wider block's pattern.
        segments[position] = re.sub(r"(?i)[a-z](?=[^a-z]*$)", lambda letter: letter[0].swapcase(), segments[position])
        wider = _deciding(blocks, "/".join(segments))
        granted = _granted(wider) - {"list"}
        if not granted or block in wider:
            continue
        has_own_limit = any(block.body.get(name) not in (None, wider[0].body.get(name)) for name in _LIMITS)
        if has_own_limit or granted - _granted(_deciding(blocks, path)):
            return row
    return None


def of_policy(blocks: Sequence[Block]) -> dict[Difference, object]:
    """Return which rows apply to the blocks of one policy."""
    granted_paths = [block.path for block in blocks if not block.denies]
    has_new_lease_path = any(path.startswith(("sys/leases/re", "sys/leases/*")) for path in granted_paths)
    applies: dict[Difference, object] = {
        rows.PARAMETER_LISTS: any(map(_limits_list_values, blocks)),
        rows.RULE_IN_CAPITALS: any(map(_has_name_in_capitals, blocks)),
        rows.LEASE_PATHS: any(map(_OLD_LEASE_PATH.match, granted_paths)) and not has_new_lease_path,
    }
    for block in blocks:
        if row := _row_for_capitals(block, blocks):
            applies[row] = True
    return applies


class _Index:
    """A tree of blocks by their segments. Blocks with the same path and capabilities are kept once."""

    def __init__(self) -> None:
        self._children: dict[str, _Index] = {}
        self._blocks: dict[tuple[str, frozenset[str]], Block] = {}

    def add(self, block: Block) -> None:
        node = self
        for segment in block.segments:
            node = node._children.setdefault(segment, _Index())
        node._blocks[block.path, frozenset(block.capabilities)] = block

    def candidates(self, segments: Sequence[str | None]) -> Iterator[Block]:
        """Yield the blocks that may match the path with these segments. None stands for any segment."""
        if not segments:
            return
        segment = segments[0]
        if segment is None:
            names = set(self._children)
        else:
            names = {"+", *(segment[:length] for length in range(len(segment) + 1))}
        for name in names:
            if child := self._children.get(name):
                yield from child._blocks.values()
                if segment is None or name in (segment, "+"):
                    yield from child.candidates(segments[1:])


def name_conflicts(policies: Mapping[str, Sequence[Block]]) -> Iterator[tuple[Difference, str]]:
    """Yield a row and a policy's name for each rule for a name that narrows the wildcard rule of another policy."""
    wildcards = _Index()
    for blocks in policies.values():
        for block in blocks:
            if not block.is_exact and block.path.startswith(("sys", "auth", "identity", "+", "*")):
                wildcards.add(block)
    for name, blocks in policies.items():
        for block in blocks:
            is_restriction = not block.capabilities or block.body.get("denied_parameters")
            match = _CASELESS.match(block.path)
            if not match or block.denies:
                continue
            # Most rules for the client's own name, or for an action such as role/NAME/secret-id, only mean to grant.
            if not is_restriction and ("{{" in block.path or "/" in block.path[match.end() :]):
                continue
            for other in wildcards.candidates([None if segment == "+" else segment for segment in block.segments]):
                if other in blocks or not other.matches(block.example(other)):
                    continue
                if row := _row_for_capitals(block, [*blocks, other]):
                    yield (row if is_restriction else _COMBINED[row]), name
                    break


def _can_be_listed(folder: str, mounts: Mapping[str, str]) -> bool:
    """Return whether a server may have a list at a folder. That is assumed if its type of mount is not known."""
    wanted = Block(re.sub(r"[^/]*\{\{[^/]*", "+", folder), {})
    has_mount = False
    for path, kind in {**_BUILT_IN_MOUNTS, **mounts}.items():
        example = wanted.example(Block(path, {})) + "/"
        if example.startswith(path) or path.startswith(example):
            has_mount = True
            if kind not in _LISTS and example.startswith(path):
                return True
            patterns = [Block(path + pattern, {}) for pattern in _LISTS.get(kind, "").split()]
            if any(pattern.matches(wanted.example(pattern)) for pattern in patterns):
                return True
    return not has_mount


def _list_conflict(blocks: Sequence[Block], folder: str) -> list[Block]:
    """Return the blocks that decide about a folder with and without its final slash, if only one form may be listed."""
    without_slash = _deciding(blocks, folder)
    with_slash = _deciding(blocks, folder + "/")
    deciding = without_slash + with_slash
    if not without_slash or not with_slash or any(block.is_exact for block in deciding):
        return []
    if ("list" in _granted(without_slash)) == ("list" in _granted(with_slash)):
        return []
    return deciding


def list_conflicts(
    policies: Mapping[str, Sequence[Block]], mounts: Mapping[str, str]
) -> Iterator[tuple[Difference, str]]:
    """Yield a row and a policy's name for each folder whose final slash decides whether it may be listed.

    `mounts` has the type of each mount by its path, with `kv2` for a versioned one.
    """
    index = _Index()
    folders: set[tuple[str, str]] = set()
    for name, blocks in policies.items():
        for block in blocks:
            if not block.is_exact:
                index.add(block)
                # A pattern such as kv/a* matches each folder with and without its slash.
                if block.path.endswith("/*") or not block.path.endswith("*"):
                    folders.update((name, path.rstrip("/")) for path in _examples(block, blocks))
    for name, folder in folders:
        own_blocks = _deciding(policies[name], folder) + _deciding(policies[name], folder + "/")
        applying = set()
        if _list_conflict(own_blocks, folder):
            applying.add(rows.LIST_RULES)
        else:
            for other in index.candidates(f"{folder}/".split("/")):
                if conflict := _list_conflict([*own_blocks, other], folder):
                    has_deny = any(block.denies for block in conflict)
                    applying.add(rows.LIST_RULES if has_deny else rows.COMBINED_LIST_RULES)
        if applying and _can_be_listed(folder, mounts):
            yield from ((row, name) for row in applying)
