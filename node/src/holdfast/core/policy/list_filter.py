# SPDX-License-Identifier: Apache-2.0
"""Policy restrictions on list requests: the maximum page size, and which keys a token may see."""

from __future__ import annotations

import re
from collections.abc import Callable, MutableMapping
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from holdfast.eventloop.time_slice import TimeSlicer
from holdfast.logical.response import ApiError, Response

# As in Go templates, "{{- " and " -}}" trim the white space next to the field.
_SPACE = " \t\r\n"
_OPEN = re.compile(r"\{\{(-(?=[ \t\r\n]))?[ \t\r\n]*+\.(path|key)")
_QUOTED_STRING = r'"([^"\\\n]*+(?:\\["\\][^"\\\n]*+)*)"'  # Go's other escape sequences are not supported.
_FUNCTION = re.compile(
    rf"[ \t\r\n]*+\|[ \t\r\n]*+(?:(lowercase|uppercase)|replace[ \t\r\n]++{_QUOTED_STRING}[ \t\r\n]++{_QUOTED_STRING})"
)
_CLOSE = re.compile(r"[ \t\r\n]*+((?<=[ \t\r\n])-)?\}\}")
_ESCAPED = re.compile(r"\\(.)")
_MAX_PATH_CHARS = 65_536  # Maximum characters in a rendered path. Template functions can make a path longer.

Step = Callable[[str], str]


@dataclass(frozen=True, slots=True)
class Field:
    """A template field with its functions: `{{ .key | … }}` or `{{ .path | … }}`."""

    name: str
    steps: tuple[Step, ...]


@lru_cache(maxsize=256)
def parse(template: str) -> tuple[str | Field, ...]:
    """Parse a `list_scan_response_keys_filter_path` template into strings and fields.

    Raises ValueError if it is invalid.

    `{{ .path }}` is the path being listed. A field may be followed by `| replace "a" "b"`, `| lowercase` and `|
    uppercase`. `{{- .key -}}` trims the white space on both sides. Parsing takes linear time, because it runs on the
    event loop.
    """
    parts: list[str | Field] = []
    position = 0
    trimmed = ""  # Characters to strip from the start of the next literal.
    while (begin := template.find("{{", position)) >= 0:
        text = template[position:begin].lstrip(trimmed)
        field = _OPEN.match(template, begin)
        if field is None:
            raise ValueError(
                "in a template that filters listed keys, the only supported fields are {{ .path }} and {{ .key }}"
            )
        parts.append(text.rstrip(_SPACE) if field[1] else text)
        steps, position = [], field.end()
        while function := _FUNCTION.match(template, position):
            steps.append(_step(*function.groups()))
            position = function.end()
        close = _CLOSE.match(template, position)
        if close is None:
            rest = template[position : position + 40].partition("}}")[0].strip()
            hint = r" (a string may have the escapes \" and \\ only)" if "\\" in rest else ""
            raise ValueError(
                "in a template that filters listed keys, "
                f"the only supported functions are replace, lowercase and uppercase; found: {rest}{hint}"
            )
        parts.append(Field(field[2], tuple(steps)))
        position, trimmed = close.end(), _SPACE if close[1] else ""
    return (*parts, template[position:].lstrip(trimmed))


def _step(case: str | None, old: str, new: str) -> Step:
    if case:
        return str.lower if case == "lowercase" else str.upper
    old, new = _ESCAPED.sub(r"\1", old), _ESCAPED.sub(r"\1", new)

    def replace(value: str) -> str:
        if value.count(old) * len(new) > _MAX_PATH_CHARS:
            raise OverflowError
        return value.replace(old, new)

    return replace


def render_key_path(template: str, path: str, key: str) -> str:
    """Return the path that a token must be allowed to access for `key` to appear in its listing of `path`.

    The path is `template`, a policy's `list_scan_response_keys_filter_path`, with `path` and `key` filled in. Return ""
    if the result would be too long. Raises ValueError for an invalid template.
    """
    found = []
    try:
        for part in parse(template):
            if isinstance(part, Field):
                value = path if part.name == "path" else key
                for step in part.steps:
                    value = step(value)
                found.append(value)
            else:
                found.append(part)
    except OverflowError:
        return ""
    return "".join(found)


def check_filter(template: str) -> None:
    """Raise ValueError if a `list_scan_response_keys_filter_path` is invalid or ignores the listed key."""
    if render_key_path(template, "a/", "one") == render_key_path(template, "a/", "two"):
        raise ValueError("the template has no {{ .key }}, so it cannot filter the keys of a list response")


def fits_page(data: MutableMapping[str, Any], longest: int, *, required: bool) -> bool:
    """Return whether a list request asks for at most `longest` keys, a policy's `pagination_limit`.

    If the `limit` in `data` is missing, zero or "max", set it to `longest`. With `required`, a missing limit is
    rejected.
    """
    limit = data.get("limit")
    if limit is None:
        if required:
            return False
    elif str(limit) != "max":
        if not re.fullmatch(r"\d{1,18}", str(limit), re.ASCII) or int(limit) > longest:
            return False
        if int(limit):
            return True
    data["limit"] = str(longest)
    return True


async def filtered(answer: Response | None, template: str, path: str, sees: Callable[[str], bool]) -> Response | None:
    """Remove the keys that the token may not see from a list response. Raises ApiError 404 if none are left.

    `template` turns each key into a path, and `sees` returns whether the token has access to that path.
    """
    data = answer.data if answer is not None else None
    if not isinstance(data, dict) or not isinstance(data.get("keys"), list):
        return answer
    kept = []
    with TimeSlicer() as rest:
        for key in data["keys"]:
            await rest()  # Yield to the event loop: a policy may have thousands of rules.
            if sees(render_key_path(template, path, key)):
                kept.append(key)
    if not kept and data["keys"]:
        raise ApiError(404)  # The same response as for an empty directory.
    data["keys"] = kept
    if isinstance(about := data.get("key_info"), dict):
        data["key_info"] = {key: about[key] for key in kept if key in about}
    return answer
