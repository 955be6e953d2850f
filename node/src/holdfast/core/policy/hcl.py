# SPDX-License-Identifier: Apache-2.0
"""Conversion of a policy (HCL or JSON, optionally base64-encoded) to dictionaries. No other module in core uses HCL."""

from __future__ import annotations

import base64
import binascii
import json
from collections import Counter
from typing import Any

from holdfast.hcl.parser import without_trailing_commas
from holdfast.hcl.syntax import HclError, Object
from holdfast.hcl.syntax import parse as parse_items


class PolicySyntaxError(ValueError):
    """An invalid policy. The message is one sentence and includes the position if it is known."""


def decode(text: str) -> str:
    """Decode `text` if it is base64, and otherwise return it unchanged."""
    try:
        return base64.b64decode(text.replace("\r", "").replace("\n", ""), validate=True).decode() or text
    except (binascii.Error, ValueError):
        return text


def parse(text: str) -> tuple[dict[str, Any], list[tuple[str, dict[str, Any]]]]:
    """Return a policy's top-level attributes, and (path, attributes) for each path block in order.

    Raises PolicySyntaxError.
    """
    if not text.lstrip().startswith("{"):
        return _parse_hcl(text)
    document = _parse_json(text)
    blocks: list[tuple[str, dict[str, Any]]] = []
    paths = document.pop("path", [])
    for group in paths if isinstance(paths, list) else [paths]:
        if not isinstance(group, dict):
            raise PolicySyntaxError('"path" must be a block with a path, as in path "secret/*" { … }')
        for path, bodies in group.items():
            for body in bodies if isinstance(bodies, list) else [bodies]:
                if not isinstance(body, dict):
                    raise PolicySyntaxError(f'path "{path}" must be a block')
                blocks.append((path, body))
    return document, blocks


def _parse_json(text: str) -> dict[str, Any]:
    try:
        document = json.loads(without_trailing_commas(text), object_pairs_hook=_unique)
    except ValueError as error:
        raise PolicySyntaxError(str(error)) from None
    except RecursionError:
        raise PolicySyntaxError("the policy is nested too deeply") from None
    if not isinstance(document, dict):
        raise PolicySyntaxError("a JSON policy must be an object")
    return document


def _unique(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):  # One of the duplicates would be dropped, and it might be a deny rule.
        name = next(name for name, count in Counter(name for name, _ in pairs).items() if count > 1)
        raise PolicySyntaxError(f'the key "{name}" appears twice in one block')
    return found


def _parse_hcl(text: str) -> tuple[dict[str, Any], list[tuple[str, dict[str, Any]]]]:
    attributes: dict[str, Any] = {}
    blocks: list[tuple[str, dict[str, Any]]] = []
    try:
        items = parse_items(text)
    except HclError as error:
        raise PolicySyntaxError(f"At {error.line}:{error.column}: {error}") from None
    for keys, value, line in items:
        if keys[0] != "path":
            attributes[keys[0]] = value
        elif len(keys) == 2 and isinstance(value, Object):
            blocks.append((keys[1], _to_dict(value)))
        else:
            raise PolicySyntaxError(f'At {line}:1: "path" must be a block with a path, as in path "secret/*" {{ … }}')
    return attributes, blocks


def _to_dict(items: Object) -> dict[str, Any]:
    """Convert an HCL object to a dictionary.

    As in OpenBao, repeated lists and blocks are merged, and otherwise the last value wins.
    """
    found: dict[str, Any] = {}
    for keys, value, line in items:
        if len(keys) > 1:
            raise PolicySyntaxError(f'At {line}:1: "{keys[0]}" takes no label')
        found[keys[0]] = _merge_repeated(found.get(keys[0]), _to_dict(value) if isinstance(value, Object) else value)
    return found


def _merge_repeated(here: Any, value: Any) -> Any:
    """Merge two values of a repeated key. `here` is changed in place, because copying would take quadratic time."""
    if isinstance(here, list) and isinstance(value, list):
        here += value
        return here
    if isinstance(here, dict) and isinstance(value, dict):
        for name, item in value.items():
            here[name] = _merge_repeated(here.get(name), item)
        return here
    return value
