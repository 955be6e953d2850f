# SPDX-License-Identifier: Apache-2.0
"""Tables that declare the fields of an auth method's settings and roles. This module does no I/O."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from holdfast.auth.records import SECOND, Record, given, seconds, texts
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError

_EMPTY = {"string": "", "bool": False, "duration": 0, "[]string": None, "map": None}


@dataclass(frozen=True, slots=True)
class Field:
    """One field. It is stored as OpenBao stores it, under `key` if that differs from its name.

    - `choices`: the only values that are accepted, if there are any. The first is the default.
    - `unsupported`: why the field must stay empty, or "". It is accepted empty, so that declarative tools settle.
    - `secret`: whether reads leave it out.
    - `sparse`: whether reads leave it out while it is empty.
    """

    parameter: Parameter
    choices: tuple[str, ...] = ()
    unsupported: str = ""
    secret: bool = False
    sparse: bool = False
    key: str = ""
    default: Any = None

    @property
    def stored(self) -> str:
        """Return the field's key in a stored record."""
        return self.key or self.parameter.name

    def empty(self) -> Any:
        """Return the value that the field has unless a request sets it."""
        return self.choices[0] if self.choices else self.default or _EMPTY[self.parameter.kind]

    def read(self, data: Mapping[str, Any]) -> Any:
        """Return the field's value in a request, in its stored form. Raises ApiError 400."""
        name, kind = self.parameter.name, self.parameter.kind
        if kind == "duration":
            return int(fields.duration(data, name, signed=True)) * SECOND
        if kind == "[]string":
            whole = not self.parameter.commas and isinstance(data[name], str)
            return [text for text in ([data[name].strip()] if whole else texts(data, name)) if text] or None
        if kind == "map":
            return (data[name] if isinstance(data[name], dict) else fields.pairs(data, name)) or None
        return fields.boolean(data, name) if kind == "bool" else fields.string(data, name) or self.empty()

    def problem(self, record: Record) -> str:
        """Return why the field's value in a record cannot be enforced, or ""."""
        name, value = self.parameter.name, record.get(self.stored)
        if value and self.unsupported:
            return f"{name} is not supported: {self.unsupported}"
        if value and self.choices and value not in self.choices:
            return f"invalid '{name}': it must be {' or '.join(self.choices)}"
        return ""


class Schema:
    """The fields of one kind of record."""

    def __init__(self, *rows: Field) -> None:
        self._rows = rows
        self.parameters = tuple(row.parameter for row in rows)

    def new(self) -> Record:
        """Return a record with the default of each field."""
        return {row.stored: row.empty() for row in self._rows}

    def apply(self, record: Record, data: Mapping[str, Any]) -> None:
        """Update `record` in place with the fields of a request. Raises ApiError 400."""
        for row in self._rows:
            if given(data, row.parameter.name, row.parameter.kind):
                record[row.stored] = row.read(data)
        if problem := self.problem(record):
            raise ApiError(400, problem)

    def problem(self, record: Record) -> str:
        """Return the first reason why a record cannot be enforced, or ""."""
        return next(filter(None, (row.problem(record) for row in self._rows)), "")

    def shown(self, record: Record) -> dict[str, Any]:
        """Return a record as it appears in the response to a read."""
        return {
            row.parameter.name: seconds(record, row.stored)
            if row.parameter.kind == "duration"
            else record.get(row.stored, row.empty()) or (row.choices[0] if row.choices else _EMPTY[row.parameter.kind])
            for row in self._rows
            if not row.secret and (record.get(row.stored) or not row.sparse)
        }
