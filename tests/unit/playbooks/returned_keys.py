# SPDX-License-Identifier: GPL-3.0-or-later
"""The keys that a function can put into the dictionary that it returns, according to its source."""

from __future__ import annotations

import ast
import functools
import inspect
import textwrap
import typing as t


@functools.cache
def returned_keys(function) -> frozenset[str]:
    """Follow the returned values through literals, local variables and calls. Anything else adds no key."""
    function = inspect.unwrap(function)
    nodes = list(ast.walk(ast.parse(textwrap.dedent(inspect.getsource(function)))))
    pending = [node.value for node in nodes if isinstance(node, ast.Return)]
    keys = set()
    followed_names = set()
    while pending:
        value = pending.pop()
        if isinstance(value, ast.Dict):
            keys.update(key.value for key in value.keys if isinstance(key, ast.Constant))
            pending += [item for key, item in zip(value.keys, value.values) if key is None]
        elif isinstance(value, ast.Tuple):  # A result comes before any other returned value.
            pending += value.elts[:1]
        elif isinstance(value, ast.IfExp):
            pending += [value.body, value.orelse]
        elif isinstance(value, ast.Name) and value.id not in followed_names:
            followed_names.add(value.id)
            pending += _assigned_values(value.id, nodes)
            if inspect.isfunction(argument := function.__globals__.get(value.id)):  # `run_module` returns its result.
                keys |= returned_keys(argument)
        elif isinstance(value, ast.Call):
            pending += value.args  # It may return an argument, as `dict` and `cast` do.
            callee = _resolve(value.func, function)
            if inspect.isfunction(callee) and callee is not function:
                keys |= returned_keys(callee)
    return frozenset(keys)


def _assigned_values(name, nodes):
    """Yield the expressions that a local variable gets or is updated with."""
    for node in nodes:
        if isinstance(node, (ast.Assign, ast.AnnAssign, ast.AugAssign)):
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            targets = [target.elts[0] if isinstance(target, ast.Tuple) else target for target in targets]
            if name in map(ast.unparse, targets):
                yield node.value
        elif isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Store) and ast.unparse(node.value) == name:
            yield ast.Dict([node.slice], [None])
        elif isinstance(node, ast.Call) and ast.unparse(node.func) == f"{name}.update":
            yield from node.args


def _resolve(expression, function):
    """Return the global that a dotted name means. For a parameter, return its type."""
    if isinstance(expression, ast.Attribute):
        return getattr(_resolve(expression.value, function), expression.attr, None)
    if not isinstance(expression, ast.Name):
        return None
    if expression.id == "self":
        return function.__globals__[function.__qualname__.partition(".")[0]]
    return t.get_type_hints(function).get(expression.id) or function.__globals__.get(expression.id)
