# SPDX-License-Identifier: Apache-2.0
"""The identity templates of policies, which each product expands differently if a value is unusual.

| Value                         | holdfast  | OpenBao                 | Vault                  |
|-------------------------------|-----------|-------------------------|------------------------|
| empty                         | no rule   | applies                 | applies                |
| with /                        | see below | if the policy allows it | applies                |
| with * or +                   | only deny | if the policy allows it | depends on the version |
| of a group whose name has a . | applies   | no rule                 | no rule                |

In holdfast, a value with a slash always denies, and grants if the policy allows it.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Mapping

from holdfast.convert.differences import TEMPLATE_VALUES
from holdfast.convert.move import Move
from holdfast.convert.products import HOLDFAST, OPENBAO, VAULT, Product
from holdfast.convert.report import listed
from holdfast.core.mounts.entry import MountEntry
from holdfast.core.policy.acl import Rule
from holdfast.core.policy.store import ALLOWS_SLASHES
from holdfast.framework.records import Record
from holdfast.identity.profile import Profile

_SLASHES, _WILDCARDS = "AllowSlashesInIdentityTemplates", "AllowWildcardsInIdentityTemplates"
_FIRST_WITH_SETTINGS = [2, 6]  # Earlier versions of OpenBao use every value.
_TEMPLATE = re.compile(r"\{\{\s*(.*?)\s*\}\}", re.DOTALL)
_CHOSEN_VALUE = re.compile(r"\{\{[^}]*(?:\.name\s*\}|metadata\.)")  # A template whose value is not a generated ID.
_OWN_ENTITY = "identity/entity/name/{{identity.entity.name}}"  # The default policy lets each entity read this.
_WILDCARD = re.compile(r"\*$|(^|/)\+(/|$)")
_UNUSUAL = re.compile(r"^$|[/*+]")
_OTHER_PATHS = re.compile(r"^\+?$|/|\*$")  # An unusual value that names more than itself, unlike a+b.


def converted(move: Move, policy: Record, rules: Collection[Rule]) -> Record:
    """Return a stored policy with the settings by which the target expands its templates most like the source."""
    slashes = bool(policy.get(ALLOWS_SLASHES if move.source is HOLDFAST else _SLASHES))
    policy = {name: value for name, value in policy.items() if name != ALLOWS_SLASHES}
    if move.target is OPENBAO:
        only_denies = {_denies(rule) for rule in rules if _CHOSEN_VALUE.search(rule.path)} == {True}
        return policy | {_SLASHES: only_denies or (slashes and move.source is HOLDFAST), _WILDCARDS: only_denies}
    return policy | {ALLOWS_SLASHES: True} if slashes and move.inward else policy


def _denies(rule: Rule) -> bool:
    return "deny" in rule.permission.capabilities


def _foreign_values(profile: Profile) -> dict[str, str]:
    """Return the value of each template in OpenBao and Vault."""
    entity = profile.entity
    owners: dict[str, tuple[str, str, dict[str, Mapping[str, str]]]] = {}
    owners["entity"] = entity.id, entity.name, {"metadata": entity.metadata}
    for alias in reversed(entity.aliases):  # The first alias in an auth method counts.
        maps: dict[str, Mapping[str, str]] = {"metadata": alias.metadata, "custom_metadata": alias.custom_metadata}
        owners[f"entity.aliases.{alias.mount_accessor}"] = alias.id, alias.name, maps
    for group in profile.groups:
        for place in (f"groups.ids.{group.id}", *(() if "." in group.name else (f"groups.names.{group.name}",))):
            owners[place] = group.id, group.name, {"metadata": group.metadata}
    values: dict[str, str] = {}
    for place, (identifier, name, maps) in owners.items():
        values |= {f"identity.{place}.id": identifier, f"identity.{place}.name": name}
        values |= {f"identity.{place}.{label}.{key}": found[key] for label, found in maps.items() for key in found}
    return values


def _applies(product: Product, policy: Record, rule: Rule, values: list[str | None]) -> set[bool]:
    """Return whether a rule applies with these values for its templates.

    Return both answers if the version or the path decides.
    """
    if None in values:
        return {False}
    text = "".join(filter(None, values))
    slash, wildcard = "/" in text, "*" in text or "+" in text
    if product is HOLDFAST and _denies(rule) and any(_WILDCARD.search(value or "") for value in values):
        return {True, False}  # It denies only the path that has that very character.
    if product is HOLDFAST:
        return {_denies(rule) or not (wildcard or (slash and not policy.get(ALLOWS_SLASHES)))}
    if product is OPENBAO:
        return {bool((policy.get(_SLASHES) or not slash) and (policy.get(_WILDCARDS) or not wildcard))}
    return {True, not wildcard}


def report(move: Move, stored: Mapping[str, tuple[Record, Record]]) -> None:
    """Refuse policies whose templates would give an existing entity more, and ask for consent to other differences.

    `stored` has the old and the new record of each policy that moves.
    """
    served = [(name, rule) for name, found in move.policies.items() for rule in found if move.serves(rule)]
    rules = [(name, rule, _TEMPLATE.findall(rule.path)) for name, rule in served if "{{" in rule.path]
    rules = [row for row in rules if row[2] != ["identity.entity.id"]]
    if move.target is not VAULT:
        rules = [row for row in rules if row[1].path != _OWN_ENTITY]
    is_earlier = (
        move.source is OPENBAO and list(map(int, re.findall(r"\d+", move.report.version))) < _FIRST_WITH_SETTINGS
    )
    gains, unusual = defaultdict(set), set()
    used = {template for _, _, templates in rules for template in templates}
    for profile in move.identity.profiles() if rules else ():
        foreign = _foreign_values(profile)
        old, new = (profile.values(used) if one is HOLDFAST else foreign for one in (move.source, move.target))
        for name, rule, templates in rules:
            before, after = ([values.get(template) for template in templates] for values in (old, new))
            odd = [value for value in (*before, *after) if value is not None and _UNUSUAL.search(value)]
            if before == after and not odd:
                continue
            did = _applies(
                move.source, {_SLASHES: True, _WILDCARDS: True} if is_earlier else stored[name][0], rule, before
            )
            will = _applies(move.target, stored[name][1], rule, after)
            if None not in before or None not in after:
                unusual.add(name)
            if _denies(rule):
                gained = True in did and False in will
            else:
                harmless = rule.path == _OWN_ENTITY or (odd and not any(map(_OTHER_PATHS.search, odd)))
                gained = False in did and True in will and not harmless
            if gained:
                gains[name].add(profile.entity.name)
    for name, entities in sorted(gains.items()):
        move.report.problems.append(
            f"in {move.target.title}, a template of the policy {name} would grant more or deny less to the entities "
            f"{listed(entities)}, because its value is empty, contains /, * or +, or belongs to a group with a dot in "
            "its name; change the value or the policy, and save a new snapshot"
        )
    if move.target is VAULT:
        unusual |= {name for name, rule, _ in rules if _CHOSEN_VALUE.search(rule.path) and rule.path != _OWN_ENTITY}
        effect = "In Vault, a template value that is empty or has /, * or + may widen a rule to other paths"
    else:
        effect = f"Some entities have unusual template values, which {move.target.title} may treat differently"
    if unusual:
        names = ", ".join(sorted(unusual))
        move.report.left_behind[TEMPLATE_VALUES.name] = f"{effect}. These policies are affected: {names}."


def rules_with_alias_metadata(move: Move, mount: MountEntry, record: Record) -> list[tuple[str, Rule]]:
    """Return the rules, with their policies, that use the metadata which Vault gives the aliases of a user or role."""
    names = {
        f"identity.entity.aliases.{mount.accessor}.custom_metadata.{key}" for key in record.get("alias_metadata") or ()
    }
    policies = move.policies.items() if names else ()
    return [(name, rule) for name, rules in policies for rule in rules if names & {*_TEMPLATE.findall(rule.path)}]


def alias_metadata_problem(move: Move, mount: MountEntry, record: Record) -> str:
    """Return why a user or role cannot move if a deny rule needs the metadata that Vault gives its aliases, or ""."""
    for policy, rule in rules_with_alias_metadata(move, mount, record):
        if _denies(rule):
            return f"{move.target.title} ignores its alias_metadata, which a deny rule of the policy {policy} needs"
    return ""
