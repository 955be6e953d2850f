# SPDX-License-Identifier: Apache-2.0
"""The differences between the servers (`rows`) that apply to an ACL policy, judging by its text."""

from __future__ import annotations

import functools
import itertools
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

from holdfast.convert.behaviour import rows
from holdfast.convert.behaviour.model import Difference
from holdfast.convert.behaviour.patterns import Block, Index, Search, TooManyPaths

__all__ = ["ROWS", "UNCHECKED", "Block", "list_conflicts", "name_conflicts", "of_policy", "repeated_assignment"]

# The rows that this module finds.
ROWS = (
    rows.PARAMETER_LISTS,
    rows.PARAMETER_FORMS,
    rows.RULE_IN_CAPITALS,
    rows.APPROLE_IN_CAPITALS,
    rows.PASSWORD_IN_CAPITALS,
    rows.FINAL_SLASH,
    rows.CONTROL_GROUPS,
    rows.LEASE_PATHS,
    rows.NAME_CASE,
    rows.IDENTITY_CASE,
    rows.LIST_RULES,
)
# The remark after the name of a policy for which a row could not be ruled out.
UNCHECKED = " (not checked: too many of its wildcard rules overlap, so split it)"
_PARAMETER_RULES = ("allowed_parameters", "denied_parameters", "required_parameters")
_LIMITS = (*_PARAMETER_RULES, "min_wrapping_ttl", "max_wrapping_ttl")
# A path up to a name whose case the server ignores.
_CASELESS = re.compile(
    r"(?:(?:sys|\+)/(?:policy|policies/(?:acl|\+))|auth/.+?/(?:role|users|groups|login|certs|crls|\+)"
    r"|(?P<identity>(?:identity|\+)/(?:entity|group|\+)/name|identity/(?:entity|group|\+)/\+))"
    r"/(?P<name>[^+*/][^*/]*)"
)
_COMBINED = {rows.NAME_CASE: rows.COMBINED_NAME_CASE, rows.IDENTITY_CASE: rows.COMBINED_IDENTITY_CASE}
_BELOW_USER = re.compile(r"auth/.+?/(?:users|\+)/[^/]+(?:/|\*$)")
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


def repeated_assignment(tokens: Iterable[str]) -> str:
    """Return a key that HCL assigns twice between the same braces, or "". `tokens` are as written, without comments.

    Like Vault, this compares spellings, so `a` and `"a"` differ, and it allows repeated blocks without `=`.
    """
    scopes: list[set[str]] = [set()]
    key = ""
    for text in tokens:
        if text == "{":
            scopes.append(set())
        elif text == "}":
            scopes.pop()
        elif text == "=":
            if key in scopes[-1]:
                return key
            scopes[-1].add(key)
        key = text
    return ""


def _limits_list_values(block: Block) -> bool:
    """Return whether a block limits the values of a parameter that may be a list."""
    if block.denies:
        return False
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


def _limits_parameters(block: Block) -> bool:
    return not block.denies and any(block.body.get(attribute) for attribute in _PARAMETER_RULES)


def _has_name_in_capitals(block: Block) -> bool:
    match = _CASELESS.match(block.path)
    return match is not None and not match["identity"] and match["name"] != match["name"].lower()


def _has_needless_slash(block: Block) -> bool:
    """Return whether a block's path has a slash that only lists need. A block that allows lists is for a folder."""
    if "//" in block.path:
        return True
    is_for_folder = block.denies or "list" in block.granted or "scan" in block.granted
    # No server accepts a write to such a path.
    return block.path.endswith("/") and not is_for_folder and bool(block.granted & {"read", "delete"})


@functools.lru_cache(maxsize=1024)
def _respelled(name: str) -> str:
    """Change the case of the last letter, which is the least likely to be part of a wider block's pattern."""
    return re.sub(r"(?i)[a-z](?=[^a-z]*$)", lambda letter: letter[0].swapcase(), name)


class _NamedRule:
    """A block whose path has a name in which the server ignores case. `match` is that of _CASELESS."""

    def __init__(self, block: Block, match: re.Match[str]) -> None:
        self._block = block
        self._position = block.path.count("/", 0, match.start("name"))
        self._limits = {name: block.body[name] for name in _LIMITS if block.body.get(name) is not None}
        self.row = rows.IDENTITY_CASE if match["identity"] else rows.NAME_CASE
        is_restriction = not block.capabilities or block.body.get("denied_parameters")
        self.combined_row = self.row if is_restriction else _COMBINED[self.row]
        # Most rules for the client's own name, or for an action such as role/NAME/secret-id, only mean to grant.
        self.only_grants = not is_restriction and ("{{" in block.path or "/" in block.path[match.end() :])

    def respelled(self, path: str) -> str:
        """Return one of the block's paths with another spelling of the name."""
        segments = path.split("/")
        segments[self._position] = _respelled(segments[self._position])
        return "/".join(segments)

    def is_avoided(self, usual: Block | None, wider: Block | None) -> bool:
        """Return whether a client gets more capabilities or other limits from the block `wider` than from `usual`."""
        if usual is None or wider is None or wider.path == self._block.path:
            return False
        granted = wider.granted - {"list"}
        if granted - usual.granted:
            return True
        return bool(granted) and any(limit != wider.body.get(name) for name, limit in self._limits.items())


def _named_rules(blocks: Iterable[Block]) -> dict[Block, _NamedRule]:
    return {block: _NamedRule(block, match) for block in blocks if (match := _CASELESS.match(block.path))}


def _rows_for_capitals(blocks: Sequence[Block]) -> dict[Difference, object]:
    """Return the rows that apply because a client gains something by writing a name in capitals."""
    rules = _named_rules(blocks)
    # Another policy may grant the other spelling of a denied name.
    applies: dict[Difference, object] = {rule.row: True for block, rule in rules.items() if block.denies}
    search = Search(blocks)
    try:
        for block, path in search.examples(list(rules)):
            rule = rules[block]
            wider = None if rule.row in applies else search.deciding(rule.respelled(path))
            if wider and rule.is_avoided(search.deciding(path), wider):
                applies[rule.row] = True
    except TooManyPaths:
        for rule in rules.values():
            applies.setdefault(rule.row, UNCHECKED)
    return applies


def of_policy(blocks: Sequence[Block]) -> dict[Difference, object]:
    """Return which rows apply to the blocks of one policy. A row that may apply has the value UNCHECKED."""
    granted_paths = [block.path for block in blocks if not block.denies]
    has_new_lease_path = any(path.startswith(("sys/leases/re", "sys/leases/*")) for path in granted_paths)
    paths_in_capitals = [block.path for block in blocks if _has_name_in_capitals(block)]
    applies: dict[Difference, object] = {
        rows.PARAMETER_LISTS: any(map(_limits_list_values, blocks)),
        rows.PARAMETER_FORMS: any(map(_limits_parameters, blocks)),
        rows.RULE_IN_CAPITALS: bool(paths_in_capitals),
        rows.APPROLE_IN_CAPITALS: any(path.startswith("auth/") for path in paths_in_capitals),
        rows.PASSWORD_IN_CAPITALS: any(map(_BELOW_USER.match, paths_in_capitals)),
        rows.FINAL_SLASH: any(map(_has_needless_slash, blocks)),
        rows.CONTROL_GROUPS: any("control_group" in block.body for block in blocks),
        rows.LEASE_PATHS: any(map(_OLD_LEASE_PATH.match, granted_paths)) and not has_new_lease_path,
    }
    return {**applies, **_rows_for_capitals(blocks)}


def _wildcards(policies: Mapping[str, Sequence[Block]]) -> Index:
    return Index(block for blocks in policies.values() for block in blocks if not block.is_exact)


def _narrows(rule: _NamedRule, path: str, search: Search, wildcards: Index, others: int) -> bool:
    """Return whether a client can avoid `rule` at `path` with capitals, if it also has a wildcard rule in `others`."""
    pairs = search.deciding_with_each(wildcards, others, path, rule.respelled(path))
    return any(rule.is_avoided(*pair) for pair in pairs)


def name_conflicts(policies: Mapping[str, Sequence[Block]]) -> Iterator[tuple[Difference, str, object]]:
    """Yield a row and a policy's name if a rule for a name narrows the wildcard rule of another policy.

    The third value is True, or UNCHECKED if the row only may apply.
    """
    wildcards = _wildcards(policies)
    for name, blocks in policies.items():
        foreign = ~wildcards.select(blocks)
        rules = _named_rules(block for block in blocks if not block.denies)
        overlaps = {block: foreign & wildcards.matching(block.filled(), is_pattern=True) for block in rules}
        candidates = [block for block, rule in rules.items() if overlaps[block] and not rule.only_grants]
        undecided = {rules[block].combined_row for block in candidates}
        search = Search(blocks)
        shared = (
            (block, block.example(other)) for block in candidates for other in wildcards.selected(overlaps[block])
        )
        try:
            search.spend(sum(f"{overlaps[block]:b}".count("1") for block in candidates))
            for block, path in itertools.chain(shared, search.examples(candidates)):
                rule = rules[block]
                if rule.combined_row in undecided and _narrows(rule, path, search, wildcards, overlaps[block]):
                    undecided.remove(rule.combined_row)
                    yield rule.combined_row, name, True
        except TooManyPaths:
            yield from ((row, name, UNCHECKED) for row in undecided)


class _Folders:
    """The folders at which a server may have a list. `mounts` has the type of each mount by its path."""

    def __init__(self, mounts: Mapping[str, str]) -> None:
        mounts = {**_BUILT_IN_MOUNTS, **mounts}
        self._paths = tuple(mounts)
        lists = []
        known = []
        for path, kind in mounts.items():
            if kind in _LISTS:
                lists += [path + pattern for pattern in _LISTS[kind].split()]
            else:
                lists += [path.rstrip("/"), path + "*"]
            known.append(path + "*")
            known += [path[: slash.start()] for slash in re.finditer("/", path)]
        self._lists = Index(Block(pattern, {}) for pattern in lists)
        self._known = Index(Block(pattern, {}) for pattern in known)

    def has_list(self, folder: str) -> bool:
        """Return whether a folder may have a list. That is assumed if its type of mount is not known."""
        pattern = "/".join("+" if "{{" in segment else segment for segment in folder.split("/"))
        if self._lists.matching(pattern, is_pattern=True):
            return True
        return not self._known.matching(pattern, is_pattern=True)

    def rules_out(self, pattern: str) -> bool:
        """Return whether no folder that matches a pattern has a list."""
        return pattern.startswith(self._paths) and not self.has_list(pattern)


def _disagree(without_slash: Block | None, with_slash: Block | None) -> bool:
    """Return whether wildcard rules allow listing a folder only with its final slash, or only without it."""
    if not without_slash or not with_slash or without_slash.is_exact or with_slash.is_exact:
        return False
    return ("list" in without_slash.granted) != ("list" in with_slash.granted)


class _ListRules:
    """The wildcard rules of all policies, as far as they decide about lists."""

    def __init__(self, policies: Mapping[str, Sequence[Block]], mounts: Mapping[str, str]) -> None:
        self._folders = _Folders(mounts)
        self._wildcards = _wildcards(policies)
        self._listing = self._wildcards.select(block for block in self._wildcards.blocks if "list" in block.granted)

    def rows_of(self, blocks: Sequence[Block]) -> Iterator[Difference]:
        """Yield each row that applies to a policy once. Raise TooManyPaths if there may be more."""
        foreign = ~self._wildcards.select(blocks)
        by_path = {block.path: block for block in blocks}
        disputes = {block: self._disputing(block) for block in by_path.values()}
        search = Search(blocks)
        undecided = {rows.LIST_RULES, rows.COMBINED_LIST_RULES}
        for block, path in search.examples([block for block in disputes if disputes[block]]):
            folder = path.rstrip("/")
            for row in self._rows_at(folder, search, disputes[block] & foreign):
                if row in undecided and self._folders.has_list(folder):
                    undecided.remove(row)
                    yield row

    def _disputing(self, block: Block) -> int:
        """Select the wildcard rules that match a block's folders. Select none if they all agree about listing."""
        # A pattern such as kv/a* matches each folder with and without its slash.
        if block.is_exact or (block.is_glob and not block.path.endswith("/*")):
            return 0
        pattern = block.filled().rstrip("/")
        selection = self._wildcards.matching(pattern, is_pattern=True)
        selection |= self._wildcards.matching(pattern + "/", is_pattern=True)
        are_alike = (selection & self._listing) in (0, selection)
        return 0 if are_alike or self._folders.rules_out(pattern) else selection

    def _rows_at(self, folder: str, search: Search, others: int) -> Iterator[Difference]:
        """Yield the rows that apply if the final slash decides whether `folder` may be listed.

        The policy is tried alone, and then together with each wildcard rule in `others`.
        """
        if _disagree(search.deciding(folder), search.deciding(folder + "/")):
            yield rows.LIST_RULES
            return
        for without_slash, with_slash in search.deciding_with_each(self._wildcards, others, folder, folder + "/"):
            if _disagree(without_slash, with_slash):
                has_deny = any(block and block.denies for block in (without_slash, with_slash))
                yield rows.LIST_RULES if has_deny else rows.COMBINED_LIST_RULES


def list_conflicts(
    policies: Mapping[str, Sequence[Block]], mounts: Mapping[str, str]
) -> Iterator[tuple[Difference, str, object]]:
    """Yield a row and a policy's name if the final slash of a folder decides whether it may be listed.

    `mounts` has the type of each mount by its path, with `kv2` for a versioned one. The third value is True, or
    UNCHECKED if the row only may apply.
    """
    list_rules = _ListRules(policies, mounts)
    for name, blocks in policies.items():
        applying = set()
        try:
            for row in list_rules.rows_of(blocks):
                applying.add(row)
                yield row, name, True
        except TooManyPaths:
            if rows.LIST_RULES not in applying:
                yield rows.LIST_RULES, name, UNCHECKED
