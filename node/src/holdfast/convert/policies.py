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
from holdfast.convert import differences, templates
from holdfast.convert.encoding import unix_time
from holdfast.convert.move import Move
from holdfast.convert.products import VAULT
from holdfast.core.paths import Paths
from holdfast.core.policy import hcl
from holdfast.core.policy.acl import Acl, Permission, Rule
from holdfast.core.policy.parser import all_rules
from holdfast.core.policy.store import ALLOWS_SLASHES, DEFAULT_POLICY, PREFIX
from holdfast.core.upgrade_guard import TEMPLATE_SLASHES_FORMAT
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
            if _API + name in move.target.reserved and _is_vaults_control_group(
                text
            ):  # An earlier move has brought it.
                stores.drop(key)
                continue
            if name == "default" and "scan" in move.target.lacks and '"scan"' in text and _is_built_in(text):
                text = text.replace(', "scan"', "")
                move.report.replaced_policies.append(name)
            problem = "it has an expiration" if expires else next(_problems(move, name, text, paths), "")
        except hcl.PolicySyntaxError as error:
            problem = str(error)
        _refuse(move, name, problem)
        new = templates.converted(move, record, move.policies.get(name, ()))
        stored[name] = record, new
        if not move.inward:
            stores.put_record(key, {**new, "Raw": text, "Version": 2, "Templated": "{{" in text})
        elif new == record:
            stores.carry(key)
        else:
            stores.put_record(key, new)
        move.report.moves["policies"] += 1
    if any(ALLOWS_SLASHES in new for _, new in stored.values()):
        move.formats.add(TEMPLATE_SLASHES_FORMAT)
    _report_differences(move, paths)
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
        else:
            # A rule for a folder is written with a final slash, and a rule that differs in case names the same object.
            harmless = {"deny", "sudo", "scan", *(("list", "read") if "list" in granted else ())}
            same_object = path.removeprefix("/").removesuffix("*").lower() == rule.path.lower()
            differs = not same_object and not granted - harmless <= set(literal.capabilities(rule.path))
        if reason := differences.check(move, _API + name, {differences.RESPELLED_PATH: differs}):
            yield f'holdfast reads the path "{path}" as "{rule.path}", but {reason}'


def _repeated_attribute(text: str) -> str:
    """Return an attribute that a path block of an HCL policy sets twice, or "".

    Vault rejects that since version 1.21.
    """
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
    kv1 = [one for one in move.mounts.values() if one.type == "kv" and (one.options or {}).get("version") != "2"]
    for name, rules in move.policies.items() if move.involves_holdfast else ():
        problem = ""
        for rule in filter(move.serves, rules):
            permission, spelling = rule.permission, _depends_on_spelling(rule, paths)
            denied = [value for values in permission.denied.values() for value in values]
            in_kv1 = (_overlap(rule, Rule(mount.prefix, True, False, permission)) for mount in kv1)
            applies = {
                differences.STRICT_MATCHING: spelling,
                differences.PARAMETER_VALUES: any(permission.allowed.values()) or (denied and not spelling),
                differences.DENIED_WILDCARDS: any(
                    isinstance(one, str) and (one == "*" or "*" in one[1:-1]) for one in denied
                ),
                differences.PAGINATION: permission.page and ("scan" in permission.capabilities or any(in_kv1)),
            }
            if reason := differences.check(move, _API + name, applies):
                problem = f'path "{rule.path}": {reason}'
        _refuse(move, name, problem)
    move.report.notes.append(f"A policy rule with a wildcard also matches API paths that only {move.target.title} has.")
