# SPDX-License-Identifier: Apache-2.0
"""The conversion of ACL policies. A policy moves only if the target reads it, and grants no more with it."""

from __future__ import annotations

import re
import time
from collections import Counter
from collections.abc import Iterator

from holdfast.api.table import router
from holdfast.auth import settings
from holdfast.auth.token.entry import WRAPPING
from holdfast.convert import templates
from holdfast.convert.encoding import unix_time
from holdfast.convert.move import Move
from holdfast.convert.products import OPENBAO, VAULT
from holdfast.convert.report import listed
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
    stores, paths, stored = move.stores, router().paths, {}
    for key in stores.unclaimed(PREFIX):
        name, record = key.removeprefix(PREFIX), stores.record(key)
        text, expires = record.get("Raw") or "", unix_time(record.get("Expiration"))
        # The target brings its own policies for wrapping tokens.
        if name == WRAPPING or _API + name in move.source.reserved or (expires and expires <= time.time()):
            stores.drop(key)
            continue
        try:
            if name == "default" and "scan" in move.target.lacks and '"scan"' in text and _is_built_in(text):
                text = text.replace(', "scan"', "")
                move.report.replaced_policies.append(name)
            problem = "it has an expiration" if expires else next(_problems(move, name, text, paths), "")
        except hcl.PolicySyntaxError as error:
            problem = str(error)
        if problem:
            move.report.problems.append(
                f"the policy {name} cannot move to {move.target.title} ({problem}); change or delete it, and save a new "
                "snapshot"
            )
        if move.target is OPENBAO:
            record |= templates.settings(move.policies.get(name, ()))
        stored[name] = record
        if move.inward:
            stores.carry(key)
        else:
            stores.put_record(key, {**record, "Raw": text, "Version": 2, "Templated": "{{" in text})
        move.report.moves["policies"] += 1
    _report_differences(move, paths)
    templates.report(move, stored)


def _is_built_in(text: str) -> bool:
    """Return whether a policy has only rules of the built-in default policy, of this version or an earlier one."""
    built_in = hcl.parse(DEFAULT_POLICY)[1]
    return all(block in built_in for block in hcl.parse(text)[1])


def _problems(move: Move, name: str, text: str, paths: Paths) -> Iterator[str]:
    """Yield the reasons why a policy cannot move. Raises PolicySyntaxError."""
    attributes, blocks = hcl.parse(text)
    if _API + name in move.target.reserved:
        yield "a built-in policy has that name"
    if "comment" in attributes and not move.inward:
        yield "it has the attribute comment outside a path block"
    for path, body in blocks:
        for word in (*body, *(body.get("capabilities") or ())):
            if word in move.target.lacks:
                yield f'path "{path}": {word} is not supported'
    if move.target is VAULT and (repeated := _repeated_attribute(text)):
        yield f"a block sets {repeated} twice"
    if not move.involves_holdfast:  # Only the paths with templates matter then.
        move.policies[name] = [
            Rule(path, False, False, Permission(frozenset({*(body.get("capabilities") or ()), body.get("policy", "")})))
            for path, body in blocks
            if "{{" in path
        ]
        return
    rules = all_rules(text, paths)
    move.policies[name] = [rule for _, rule in rules]
    respelled = [(path, rule) for path, rule in rules if path.removeprefix("/").removesuffix("*") != rule.path]
    literal = Acl([[rule for path, rule in rules if (path, rule) not in respelled]], paths)
    for path, rule in respelled:
        granted = rule.permission.capabilities
        if move.outward:
            differs = "deny" in granted or rule.permission != Permission(granted)
        else:  # A rule for a folder is written with a final slash, and a rule that differs in case names the same object.
            harmless = {"deny", "sudo", "scan", *(("list", "read") if "list" in granted else ())}
            same_object = path.removeprefix("/").removesuffix("*").lower() == rule.path.lower()
            differs = not same_object and not granted - harmless <= set(literal.capabilities(rule.path))
        if differs:
            yield f'only holdfast applies the rule for "{path}" to "{rule.path}"'
    for path, rule in rules if move.outward else ():
        denied = [value for values in rule.permission.denied.values() for value in values if isinstance(value, str)]
        if any(value == "*" or "*" in value[1:-1] for value in denied):
            yield f'path "{path}": only holdfast reads a * alone or inside a value of denied_parameters as a wildcard'


def _repeated_attribute(text: str) -> str:
    """Return an attribute that a path block of an HCL policy sets twice, or "". Vault rejects that since version 1.21."""
    for _, body, _ in () if text.lstrip().startswith("{") else syntax.parse(text):
        if isinstance(body, syntax.Object):
            for name, count in Counter(keys[0] for keys, _, _ in body).items():
                if count > 1:
                    return name
    return ""


def _overlap(one: Rule, other: Rule) -> bool:
    """Return whether some path matches both rules, ignoring case."""
    first, second = one.path.lower().split("/"), other.path.lower().split("/")
    for count, (left, right) in enumerate(zip(first, second, strict=False), 1):
        left_open, right_open = one.prefix and count == len(first), other.prefix and count == len(second)
        if left_open or right_open:
            return (
                "+" in (left, right)
                or (left_open and right.startswith(left))
                or (right_open and left.startswith(right))
            )
        if left != right and "+" not in (left, right):
            return False
    return len(first) == len(second)


def _depends_on_spelling(rule: Rule, paths: Paths) -> bool:
    """Return whether OpenBao and Vault let a client avoid a rule by spelling a path or a parameter differently."""
    permission = rule.permission
    if "deny" in permission.capabilities:
        return rule.path.startswith(paths.built_in) and (not rule.prefix or bool(_CASELESS.match(rule.path)))
    limited = {*permission.denied, *(permission.allowed if "*" in permission.allowed else ())}
    return (any(permission.denied.values()) or not limited.isdisjoint(_ALIASED)) and any(
        _overlap(rule, Rule(prefix, True, False, permission)) for prefix in paths.built_in
    )


def _report_differences(move: Move, paths: Paths) -> None:
    """Report the policies whose text moves, but whose effect depends on the product."""
    report, target = move.report, move.target.title
    rules = [(name, rule) for name, found in move.policies.items() for rule in found if move.serves(rule)]
    if move.outward and (names := listed(name for name, rule in rules if _depends_on_spelling(rule, paths))):
        report.left_behind["strict-matching"] = (
            f"In {target}, a client may avoid a rule that denies a path or a parameter by spelling it differently, such "
            f"as in capitals. These policies have such rules: {names}."
        )
    if move.inward and (names := listed(name for name, rule in rules if any(rule.permission.allowed.values()))):
        report.notes.append(f"holdfast also accepts other spellings of the allowed_parameters in: {names}.")
    report.notes.append(f"A policy rule with a wildcard also matches API paths that only {target} has.")
