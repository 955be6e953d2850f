# SPDX-License-Identifier: Apache-2.0
"""The conversion of ACL policies. A policy moves only if the target reads it, and grants no more with it."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping
from typing import Any

from holdfast.api.table import router
from holdfast.auth import settings
from holdfast.auth.token.entry import WRAPPING
from holdfast.convert import differences, templates
from holdfast.convert.behaviour import acl, rows
from holdfast.convert.behaviour.model import Difference
from holdfast.convert.encoding import unix_time
from holdfast.convert.move import Move
from holdfast.core.paths import Paths
from holdfast.core.policy import hcl
from holdfast.core.policy.acl import Acl, Permission, Rule
from holdfast.core.policy.parser import all_rules
from holdfast.core.policy.store import DEFAULT_POLICY, PREFIX
from holdfast.hcl import syntax

_API = "sys/policies/acl/"
_CASELESS = re.compile(r"(?:sys/policy|sys/policies/acl|auth/.+/(?:role|users|login))/[^+]")
_ALIASED = {item.name for item in settings.PARAMETERS} | {"ttl", "meta", "secret_id_bound_cidrs"}


def convert(move: Move) -> None:
    """Move all policies, record their rules in `move`, and refuse those that the target would read differently."""
    stores = move.stores
    paths = router().paths
    stored = {}
    texts = {}
    for key in stores.unclaimed(PREFIX):
        name = key.removeprefix(PREFIX)
        record = stores.record(key)
        text = record.get("Raw") or ""
        expires = unix_time(record.get("Expiration"))
        # The target brings its own policies for wrapping tokens.
        is_reserved = name == WRAPPING or _API + name in move.source.reserved
        has_expired = expires and expires <= time.time()
        if is_reserved or has_expired:
            stores.drop(key)
            continue
        try:
            if _API + name in move.target.reserved and _is_vaults_control_group(text):
                stores.drop(key)  # An earlier move has brought it.
                continue
            if name == "default" and "scan" in move.target.lacks and '"scan"' in text and _is_built_in(text):
                text = text.replace(', "scan"', "")
                move.report.replaced_policies.append(name)
            if expires:
                problem = "it has an expiration"
            else:
                problem = next(_problems(move, name, text, paths), "")
        except hcl.PolicySyntaxError as error:
            problem = str(error)
        _refuse(move, name, problem)
        if not problem:
            texts[name] = text
        new = templates.converted(move, record, move.policies.get(name, ()))
        stored[name] = record, new
        if not move.inward:
            stores.put_record(key, {**new, "Raw": text, "Version": 2, "Templated": "{{" in text})
        elif new == record:
            stores.carry(key)
        else:
            stores.put_record(key, new)
        move.report.moves["policies"] += 1
    _report_differences(move, paths)
    _check_written_rules(move, texts)
    templates.report(move, stored)


def _refuse(move: Move, name: str, problem: str) -> None:
    """Refuse the conversion if a policy has a `problem`."""
    if problem:
        move.report.problems.append(
            f"the policy {name} cannot move to {move.target.title} ({problem}); change or delete it, and save a new "
            "snapshot"
        )


def _is_built_in(text: str) -> bool:
    """Return whether a policy has only rules of the built-in default policy, of this version or an earlier one."""
    built_in = hcl.parse(DEFAULT_POLICY)[1]
    return all(block in built_in for block in hcl.parse(text)[1])


def _is_vaults_control_group(text: str) -> bool:
    """Return whether a policy has the rules of Vault's built-in policy control-group."""
    return dict(hcl.parse(text)[1]) == {
        "cubbyhole/control-group": {"capabilities": ["update", "create", "read"]},
        "sys/wrapping/unwrap": {"capabilities": ["update"]},
    }


def _problems(move: Move, name: str, text: str, paths: Paths) -> Iterator[str]:
    """Yield the reasons why a policy cannot move. Raises PolicySyntaxError."""
    attributes, blocks = hcl.parse(text)
    if _API + name in move.target.reserved:
        yield "a built-in policy has that name"
    if "comment" in attributes and not move.inward:
        yield "it has the attribute comment outside a path block"
    for path, body in blocks:
        capabilities = body.get("capabilities") or ()
        for word in (*body, *capabilities):
            if word in move.target.lacks:
                yield f'path "{path}": {word} is not supported'
    rejects_repeats = True in rows.REPEATED_ATTRIBUTE.deviates(move.servers[1])
    if rejects_repeats and (repeated := _repeated_attribute(text)):
        yield f"a block sets {repeated} twice"
    if not move.involves_holdfast:  # Only the paths with templates matter then.
        move.policies[name] = [_literal_rule(path, body) for path, body in blocks if "{{" in path]
        return
    rules = all_rules(text, paths)
    move.policies[name] = [rule for _, rule in rules]
    respelled = [(path, rule) for path, rule in rules if path.removeprefix("/").removesuffix("*") != rule.path]
    literal = Acl([[rule for path, rule in rules if (path, rule) not in respelled]], paths)
    for path, rule in respelled:
        granted = rule.permission.capabilities
        if move.outward:
            differs = "deny" in granted or rule.permission != Permission(granted)
        else:
            # A rule for a folder is written with a final slash, and a rule that differs in case names the same object.
            harmless = {"deny", "sudo", "scan"}
            if "list" in granted:
                harmless |= {"list", "read"}
            same_object = path.removeprefix("/").removesuffix("*").lower() == rule.path.lower()
            significant = granted - harmless
            differs = not same_object and not significant.issubset(literal.capabilities(rule.path))
        if reason := differences.check(move, _API + name, {rows.RESPELLED_PATH: differs}):
            yield f'holdfast reads the path "{path}" as "{rule.path}", but {reason}'


def _literal_rule(path: str, body: Mapping[str, Any]) -> Rule:
    """Return a rule with only the path and the capabilities of a block, as they are written."""
    capabilities = set(body.get("capabilities") or ())
    capabilities.add(body.get("policy", ""))
    return Rule(path, False, False, Permission(frozenset(capabilities)))


def _repeated_attribute(text: str) -> str:
    """Return a key that an HCL policy assigns twice between the same braces, or ""."""
    if text.lstrip().startswith("{"):
        return ""
    text = text.replace("\r\n", "\n")
    return acl.repeated_assignment(text[start:end] for start, end in syntax.tokens(text))


def _overlap(rule: Rule, other: Rule) -> bool:
    """Return whether some path matches both rules, ignoring case."""
    left_segments = rule.path.lower().split("/")
    right_segments = other.path.lower().split("/")
    for count, (left, right) in enumerate(zip(left_segments, right_segments, strict=False), 1):
        left_open = rule.prefix and count == len(left_segments)
        right_open = other.prefix and count == len(right_segments)
        if left_open or right_open:
            if "+" in (left, right):
                return True
            if left_open and right.startswith(left):
                return True
            return right_open and left.startswith(right)
        if left != right and "+" not in (left, right):
            return False
    return len(left_segments) == len(right_segments)


def _depends_on_spelling(rule: Rule, paths: Paths) -> bool:
    """Return whether OpenBao and Vault let a client avoid a rule by spelling a path or a parameter differently."""
    permission = rule.permission
    if "deny" in permission.capabilities:
        if not rule.path.startswith(paths.built_in):
            return False
        return not rule.prefix or bool(_CASELESS.match(rule.path))
    limited_parameters = set(permission.denied)
    if "*" in permission.allowed:
        limited_parameters.update(permission.allowed)
    denies_values = any(permission.denied.values())
    if not denies_values and limited_parameters.isdisjoint(_ALIASED):
        return False
    return any(_overlap(rule, Rule(prefix, True, False, permission)) for prefix in paths.built_in)


def _has_inner_wildcard(value: object) -> bool:
    """Return whether a parameter's value is a `*`, or has one that is not at either end."""
    return isinstance(value, str) and (value == "*" or "*" in value[1:-1])


def _rule_differences(rule: Rule, paths: Paths, kv1_prefixes: list[str]) -> dict[Difference, object]:
    """Return which differences apply to one rule of a policy."""
    permission = rule.permission
    depends_on_spelling = _depends_on_spelling(rule, paths)
    allows_values = any(permission.allowed.values())
    denied_values = [value for values in permission.denied.values() for value in values]
    pagination_differs = False
    if permission.page:
        in_kv1 = any(_overlap(rule, Rule(prefix, True, False, permission)) for prefix in kv1_prefixes)
        pagination_differs = in_kv1 or "scan" in permission.capabilities
    return {
        rows.STRICT_MATCHING: depends_on_spelling,
        rows.PARAMETER_VALUES: allows_values or (denied_values and not depends_on_spelling),
        rows.DENIED_WILDCARDS: any(map(_has_inner_wildcard, denied_values)),
        rows.PAGINATION: pagination_differs,
    }


def _check_written_rules(move: Move, texts: Mapping[str, str]) -> None:
    """Apply the rows that do not depend on how holdfast reads a policy."""
    policies = {}
    for name, text in texts.items():
        served = [(path, body) for path, body in hcl.parse(text)[1] if move.serves(_literal_rule(path, body))]
        policies[name] = [acl.Block(path, body) for path, body in served]
        applies = acl.of_policy(policies[name])
        if move.involves_holdfast and _API + name not in move.affected.get(rows.PARAMETER_VALUES, ()):
            del applies[rows.PARAMETER_LISTS]  # The consent to STRICT_MATCHING covers its denied values.
        differences.check(move, _API + name, applies)
    types = {}
    for path, mount in move.mounts.items():
        is_versioned = (mount.options or {}).get("version") == "2"
        types[path] = "kv2" if is_versioned else mount.type
    for row, name, applies_to_policy in (*acl.list_conflicts(policies, types), *acl.name_conflicts(policies)):
        remark = acl.UNCHECKED if applies_to_policy == acl.UNCHECKED else ""
        differences.check(move, _API + name + remark, {row: True})


def _report_differences(move: Move, paths: Paths) -> None:
    """Report the policies whose text moves, but whose effect depends on the product."""
    kv1_prefixes = []
    for mount in move.mounts.values():
        if mount.type == "kv" and (mount.options or {}).get("version") != "2":
            kv1_prefixes.append(mount.prefix)
    if move.involves_holdfast:
        for name, rules in move.policies.items():
            problem = ""
            for rule in filter(move.serves, rules):
                applies = _rule_differences(rule, paths, kv1_prefixes)
                if reason := differences.check(move, _API + name, applies):
                    problem = f'path "{rule.path}": {reason}'
            _refuse(move, name, problem)
    move.report.notes.append(f"A policy rule with a wildcard also matches API paths that only {move.target.title} has.")
