# SPDX-License-Identifier: Apache-2.0
"""The identity templates of policies, which each product expands differently if a value is unusual.

| Value                         | holdfast  | OpenBao                 | Vault                  |
|-------------------------------|-----------|-------------------------|------------------------|
| empty                         | only deny | applies                 | applies                |
| with /                        | see below | if the policy allows it | applies                |
| with * or +                   | only deny | if the policy allows it | depends on the version |
| of a group whose name has a . | applies   | no rule                 | no rule                |

In holdfast, a value with a slash always denies, and grants if the policy allows it.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Mapping

from holdfast.convert import differences
from holdfast.convert.behaviour import rows
from holdfast.convert.behaviour.model import Server
from holdfast.convert.move import Move
from holdfast.convert.products import HOLDFAST, OPENBAO, VAULT, Product
from holdfast.convert.report import listed
from holdfast.core.mounts.entry import MountEntry
from holdfast.core.policy.acl import Rule
from holdfast.core.policy.store import ALLOWS_SLASHES
from holdfast.core.policy.templates import names as template_names
from holdfast.framework.records import Record
from holdfast.identity.profile import Profile

_SLASHES = "AllowSlashesInIdentityTemplates"
_WILDCARDS = "AllowWildcardsInIdentityTemplates"
_CHOSEN_VALUE = re.compile(r"\{\{[^}]*(?:\.name\s*\}|metadata\.)")  # A template whose value is not a generated ID.
_OWN_ENTITY = "identity/entity/name/{{identity.entity.name}}"  # The default policy lets each entity read this.
_WILDCARD = re.compile(r"\*$|(^|/)\+(/|$)")
_UNUSUAL = re.compile(r"^$|[/*+]")
_OTHER_PATHS = re.compile(r"^\+?$|/|\*$")  # An unusual value that names more than itself, unlike a+b.


def converted(move: Move, policy: Record, rules: Collection[Rule]) -> Record:
    """Return a stored policy with the settings by which the target expands its templates most like the source."""
    slash_setting = ALLOWS_SLASHES if move.source is HOLDFAST else _SLASHES
    slashes = bool(policy.get(slash_setting))
    policy = {name: value for name, value in policy.items() if name != ALLOWS_SLASHES}
    if move.target is OPENBAO:
        templated_rules = [rule for rule in rules if _CHOSEN_VALUE.search(rule.path)]
        only_denies = bool(templated_rules) and all(map(_denies, templated_rules))
        policy[_SLASHES] = only_denies or (slashes and move.source is HOLDFAST)
        policy[_WILDCARDS] = only_denies
    elif slashes and move.inward:
        policy[ALLOWS_SLASHES] = True
    return policy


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
        owners[f"groups.ids.{group.id}"] = group.id, group.name, {"metadata": group.metadata}
        if "." not in group.name:
            owners[f"groups.names.{group.name}"] = group.id, group.name, {"metadata": group.metadata}
    values: dict[str, str] = {}
    for place, (identifier, name, maps) in owners.items():
        values[f"identity.{place}.id"] = identifier
        values[f"identity.{place}.name"] = name
        for label, metadata in maps.items():
            for key, value in metadata.items():
                values[f"identity.{place}.{label}.{key}"] = value
    return values


def _applies(product: Product, policy: Record, rule: Rule, values: list[str | None]) -> set[bool]:
    """Return whether a rule applies with these values for its templates.

    Return both answers if the version or the path decides.
    """
    if None in values:
        return {False}
    text = "".join(filter(None, values))
    has_slash = "/" in text
    has_wildcard = "*" in text or "+" in text
    if product is HOLDFAST and _denies(rule):
        if any(_WILDCARD.search(value or "") for value in values):
            return {True, False}  # It denies only the path that has that very character.
        return {True}
    if product is HOLDFAST:
        slash_refused = has_slash and not policy.get(ALLOWS_SLASHES)
        return {"" not in values and not has_wildcard and not slash_refused}
    if product is OPENBAO:
        slash_refused = has_slash and not policy.get(_SLASHES)
        wildcard_refused = has_wildcard and not policy.get(_WILDCARDS)
        return {not slash_refused and not wildcard_refused}
    return {True, not has_wildcard}


def _templated_rules(move: Move) -> list[tuple[str, Rule, list[str]]]:
    """Return the policy's name, the rule and its templates for each rule that the target may expand differently."""
    templated = []
    own_entity_matters = move.target is VAULT or True in rows.TEMPLATE_ERRORS.deviates(move.servers[1])
    for name, rules in move.policies.items():
        for rule in rules:
            if not move.serves(rule) or "{{" not in rule.path:
                continue
            if rule.path == _OWN_ENTITY and not own_entity_matters:
                continue
            templates = template_names(rule.path)
            if templates != ["identity.entity.id"]:
                templated.append((name, rule, templates))
    return templated


def _effective(server: Server, policy: Record) -> Record:
    """Return the settings with which a server expands a policy. Early versions of OpenBao use every value."""
    if server.product == OPENBAO.name and True in rows.TEMPLATE_SLASHES.deviates(server):
        return {_SLASHES: True, _WILDCARDS: True}
    return policy


def _gains_access(rule: Rule, applied: set[bool], will_apply: set[bool], unusual_values: list[str]) -> bool:
    """Return whether a rule may grant more or deny less, given the results of `_applies` in source and target."""
    if _denies(rule):
        return True in applied and False in will_apply
    if rule.path == _OWN_ENTITY:
        return False
    if unusual_values and not any(map(_OTHER_PATHS.search, unusual_values)):
        return False
    return False in applied and True in will_apply


def report(move: Move, stored: Mapping[str, tuple[Record, Record]]) -> None:
    """Refuse policies whose templates would give an existing entity more, and ask for consent to other differences.

    `stored` has the old and the new record of each policy that moves.
    """
    rules = _templated_rules(move)
    source, target = move.servers
    if not rules:
        return
    gains = defaultdict(set)
    affected_policies = set()
    used_templates = {template for _, _, templates in rules for template in templates}
    for profile in move.identity.profiles():
        foreign_values = _foreign_values(profile)
        old_values = profile.values(used_templates) if move.source is HOLDFAST else foreign_values
        new_values = profile.values(used_templates) if move.target is HOLDFAST else foreign_values
        for name, rule, templates in rules:
            before = [old_values.get(template) for template in templates]
            after = [new_values.get(template) for template in templates]
            unusual_values = [value for value in (*before, *after) if value is not None and _UNUSUAL.search(value)]
            if before == after and not unusual_values:
                continue
            old_policy, new_policy = stored[name]
            applied = _applies(move.source, _effective(source, old_policy), rule, before)
            will_apply = _applies(move.target, _effective(target, new_policy), rule, after)
            is_rejected = None not in after and will_apply == {False}
            differences.check(move, f"sys/policies/acl/{name}", {rows.TEMPLATE_ERRORS: is_rejected})
            if None not in before or None not in after:
                affected_policies.add(name)
            if _gains_access(rule, applied, will_apply, unusual_values):
                gains[name].add(profile.entity.name)
    for name, entities in sorted(gains.items()):
        move.report.problems.append(
            f"in {move.target.title}, a template of the policy {name} would grant more or deny less to the entities "
            f"{listed(entities)}, because its value is empty, contains /, * or +, or belongs to a group with a dot in "
            "its name; change the value or the policy, and save a new snapshot"
        )
    if move.target is VAULT:
        for name, rule, _ in rules:
            if _CHOSEN_VALUE.search(rule.path) and rule.path != _OWN_ENTITY:
                affected_policies.add(name)
        effect = "In Vault, a template value that is empty or has /, * or + may widen a rule to other paths"
    else:
        effect = f"Some entities have unusual template values, which {move.target.title} may treat differently"
    if affected_policies:
        names = ", ".join(sorted(affected_policies))
        move.report.left_behind[rows.TEMPLATE_VALUES.name] = f"{effect}. These policies are affected: {names}."


def rules_with_alias_metadata(move: Move, mount: MountEntry, record: Record) -> list[tuple[str, Rule]]:
    """Return the rules, with their policies, that use the metadata which Vault gives the aliases of a user or role."""
    metadata = record.get("alias_metadata")
    if not metadata:
        return []
    templates = {f"identity.entity.aliases.{mount.accessor}.custom_metadata.{key}" for key in metadata}
    matching_rules = []
    for name, rules in move.policies.items():
        for rule in rules:
            if templates.intersection(template_names(rule.path)):
                matching_rules.append((name, rule))
    return matching_rules


def alias_metadata_problem(move: Move, mount: MountEntry, record: Record) -> str:
    """Return why a user or role cannot move if a deny rule needs the metadata that Vault gives its aliases, or ""."""
    for policy, rule in rules_with_alias_metadata(move, mount, record):
        if _denies(rule):
            return f"{move.target.title} ignores its alias_metadata, which a deny rule of the policy {policy} needs"
    return ""
