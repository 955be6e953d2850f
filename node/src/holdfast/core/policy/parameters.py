# SPDX-License-Identifier: Apache-2.0
"""Checks of request parameters against a policy's `allowed_parameters` and `denied_parameters`, without I/O.

The request's value and the rule's values are both parsed the way the handler parses that parameter. A different
spelling of the same value therefore cannot bypass a rule.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from holdfast.logical import fields, globs
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError

Rules = dict[str, list[Any]]
"""The values that a rule lists for each lower-case parameter name. An empty list matches every value."""

# Limit on a value's length times the number of rule values it is compared with. That takes a few milliseconds.
_MAX_COMPARISON_COST = 20_000_000
_COST_PER_ITEM = 1000  # The cost of each additional list item, in the same unit.
_READERS: dict[str, Callable[[Mapping[str, Any], str], Any]] = {
    "bool": fields.boolean,
    "int": fields.integer,
    "duration": lambda data, name: fields.duration(data, name, signed=True),
    "map": fields.pairs,
}
_UNREADABLE = object()


def permits(allowed: Rules, denied: Rules, data: Mapping[str, Any], parameters: Sequence[Parameter]) -> bool:
    """Return whether a request's `data` satisfies a policy's allowed_parameters and denied_parameters.

    Names are looked up in lower case, so two spellings of one name are both checked. Raises ApiError 400 for a value
    that is too long to be compared.
    """
    if not data or not (allowed or denied):
        return True
    if "*" in denied:
        return False
    declared = {item.name: item for item in parameters}
    for name, value in data.items():
        name = name.lower()
        parameter = declared.get(name)
        if parameter is not None and parameter.same_as and data.get(parameter.same_as) and value in (None, "", [], 0):
            others: Mapping[str, Parameter] = {}  # An empty alias beside its main name has no effect.
        else:
            others = declared
        values = _rule_for(denied, name, others)
        if values is not None and _matches(value, values, parameter, denies=True):
            return False
        if allowed and name not in allowed and "*" not in allowed:
            return False
        values = _rule_for(allowed, name, others)
        if values is not None and not _matches(value, values, parameter, denies=False):
            return False
    return True


def _rule_for(rules: Rules, name: str, declared: Mapping[str, Parameter]) -> list[Any] | None:
    """Return the values that a policy lists for the request parameter `name`, or None if it does not mention it.

    If the policy lists only the parameter's alias or main name, those values apply. The exception is an alias with an
    empty list, which means every value: it does not apply to the main name.
    """
    if name in rules or name not in declared:
        return rules.get(name)
    if main := declared[name].same_as:
        return rules.get(main)
    return next((rules[item.name] for item in declared.values() if item.same_as == name and rules.get(item.name)), None)


def _matches(value: Any, values: list[Any], parameter: Parameter | None, *, denies: bool) -> bool:
    """Return whether a request parameter's `value` is among the `values` that a policy allows or denies for it.

    A list matches a deny rule if any item matches. It matches an allow rule only if all items match.
    """
    if not values:
        return True
    _check_size([value], len(values))
    as_sent = any(_value_matches(value, one, denies) for one in values)
    if parameter is not None and parameter.kind in ("[]string", "[]int"):
        named = [_items(one, parameter, denies) for one in values]
        return (denies and as_sent) or _matches_items(_items(value, parameter, denies), named, denies)
    if as_sent:
        return True
    if parameter is not None:
        read = _read(value, parameter)
        if isinstance(read, dict) and read:
            pairs = [f"{name}={text}" for name, text in read.items()]
            if _matches_items(pairs, [[one] for one in values if isinstance(one, str)], denies):
                return True
        text = _read(value, Parameter(parameter.name, normalize=parameter.normalize))
        return any(
            (read is not _UNREADABLE and read == _read(one, parameter))
            or (isinstance(one, str) and _value_matches(text, one, denies))
            for one in values
        )
    if isinstance(value, list) and value:  # This is the data of a secret, so nothing is split or converted.
        return _matches_items(value, [[one] for one in values], denies)
    return False


def _matches_items(items: list[Any], named: list[list[Any]], denies: bool) -> bool:
    """Return whether the items of a list parameter match the values that a policy allows or denies for it (`named`).

    A policy value with several items matches only if the list has all of them.
    """
    _check_size(items, sum(not _is_literal(one) for combination in named for one in combination))
    texts = {item for item in items if isinstance(item, str)}

    def fits(item: Any, one: Any, combination: list[Any]) -> bool:
        return _value_matches(item, one, denies or (one == "*" and len(combination) > 1))

    def present(combination: list[Any]) -> bool:
        return len(items) >= len(combination) and all(
            one in texts if _is_literal(one) else any(fits(item, one, combination) for item in items)
            for one in combination
        )

    def covers(choices: list[Any], combination: list[Any]) -> bool:
        literals, others = set(filter(_is_literal, choices)), [one for one in choices if not _is_literal(one)]
        return all(
            (isinstance(item, str) and item in literals) or any(fits(item, one, combination) for one in others)
            for item in items
        )

    if denies:
        return any(map(present, named))
    singles = [combination[0] for combination in named if len(combination) == 1]
    return covers(singles, []) or any(len(one) > 1 and present(one) and covers(one, one) for one in named)


def _is_literal(named: Any) -> bool:
    return isinstance(named, str) and "*" not in named


def _items(value: Any, parameter: Parameter, denies: bool) -> list[Any]:
    """Return the items of a list or of a comma-separated string. An empty list yields the single item "".

    For a deny rule, values are split at every comma. For an allow rule, they are split only where the handler splits
    them.
    """
    splits = denies or (parameter.commas and not isinstance(value, list))
    given = value if isinstance(value, list) else [] if value is None else [value]
    fields.check_length(given, parameter.name)
    found: list[Any] = []
    for item in given:
        if isinstance(item, dict | list):
            found.append(item)
        else:
            parts = fields.parts(str(item), parameter.name) if splits else filter(None, [str(item).strip()])
            found += map(parameter.normalize, parts)
            fields.check_length(found, parameter.name)
    if parameter.kind == "[]int":
        numbers = [_read(item, Parameter(parameter.name, "int")) for item in found]
        found = [item if number is _UNREADABLE else str(number) for item, number in zip(found, numbers, strict=True)]
    return found or [""]


def _read(value: Any, parameter: Parameter) -> Any:
    name = parameter.name
    try:
        if parameter.kind in _READERS:
            return _READERS[parameter.kind]({name: value}, name)
        return parameter.normalize(fields.string({name: value}, name))
    except ApiError:
        return _UNREADABLE


def _check_size(items: list[Any], count: int) -> None:
    size = sum(len(item) for item in items if isinstance(item, str))
    if len(items) == 1 and size * count > _MAX_COMPARISON_COST:
        raise ApiError(
            400,
            f"a request parameter of {size} characters is too long for a policy that compares it with {count} values",
        )
    if (size + _COST_PER_ITEM * (len(items) - 1)) * count > _MAX_COMPARISON_COST:
        raise ApiError(
            400,
            f"a request parameter with {len(items)} items is too long for a policy that compares it with {count} "
            "values",
        )


def _value_matches(value: Any, named: Any, wide: bool) -> bool:
    """Return whether a request parameter's `value` matches `named`, one value that a policy allows or denies for it.

    As in OpenBao, "*" is a wildcard only at the start or end of a longer string. With `wide`, it is a wildcard
    anywhere.
    """
    if isinstance(named, str) and isinstance(value, str) and "*" in named and (wide or named != "*"):
        return globs.matches(value, _split_pattern(named, wide))
    return bool(named == value) and isinstance(named, bool) == isinstance(value, bool)


def _split_pattern(pattern: str, wide: bool) -> list[str]:
    """Split `pattern` into the literal parts between its wildcards."""
    if wide:
        return pattern.split("*")
    before, after = pattern.startswith("*"), pattern.endswith("*")
    return [""] * before + [pattern[before : len(pattern) - after]] + [""] * after
