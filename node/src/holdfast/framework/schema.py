# SPDX-License-Identifier: Apache-2.0
"""Tables that declare the fields of a mount's settings and roles. This module does no I/O."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from holdfast.framework.records import SECOND, Record, given, nanoseconds, seconds, texts
from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError

_EMPTY = {"string": "", "bool": False, "int": 0, "duration": 0, "[]string": None, "map": None}


@dataclass(frozen=True, slots=True)
class Field:
    """One field. It is stored as OpenBao stores it, under `key` if that differs from its name.

    - `choices`: the only values that are accepted, if there are any. The first is the default.
    - `unsupported`: why the field must stay empty, or "". It is accepted empty, so that declarative tools settle.
    - `secret`: whether reads leave it out.
    - `sparse`: whether reads leave it out while it is empty.
    - `parse`, `show`: conversions from a request's data and for a response, if those of its kind do not fit.
    """

    parameter: Parameter
    choices: tuple[str, ...] = ()
    unsupported: str = ""
    secret: bool = False
    sparse: bool = False
    key: str = ""
    default: Any = None
    parse: Callable[[Mapping[str, Any], str], Any] | None = None
    show: Callable[[Any], Any] | None = None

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
        if self.parse:
            return self.parse(data, name)
        if kind == "int":
            return fields.natural(data, name)
        if kind == "duration":
            return int(fields.duration(data, name, signed=True)) * SECOND
        if kind == "[]string":
            whole = not self.parameter.commas and isinstance(data[name], str)
            return [word for word in ([data[name].strip()] if whole else texts(data, name)) if word] or None
        if kind == "map":
            return (data[name] if isinstance(data[name], dict) else fields.pairs(data, name)) or None
        return fields.boolean(data, name) if kind == "bool" else fields.string(data, name) or self.empty()

    def shown(self, record: Record) -> Any:
        """Return the field's value in a record as it appears in a response."""
        value = record.get(self.stored, self.empty())
        if self.show:
            return self.show(value)
        if self.parameter.kind == "duration":
            return seconds(record, self.stored)
        return value or (self.choices[0] if self.choices else _EMPTY[self.parameter.kind])

    def problem(self, record: Record) -> str:
        """Return why the field's value in a record cannot be enforced, or ""."""
        name, value = self.parameter.name, record.get(self.stored)
        if value and self.unsupported:
            return f"{name} is not supported: {self.unsupported}"
        if value and self.choices and value not in self.choices:
            return f"invalid '{name}': it must be {' or '.join(self.choices)}"
        return ""


def flag(name: str, about: str, default: bool = False, **more: Any) -> Field:
    """Declare a boolean field. `more` has further attributes of the Field, here and below."""
    return Field(Parameter(name, "bool", about), default=default, **more)


def text(name: str, about: str, default: str = "", **more: Any) -> Field:
    """Declare a string field."""
    return Field(Parameter(name, help=about), default=default, **more)


def number(name: str, about: str, default: int = 0, **more: Any) -> Field:
    """Declare a field with a whole number that is not negative."""
    return Field(Parameter(name, "int", about), default=default, **more)


def period(name: str, about: str, default: int = 0, **more: Any) -> Field:
    """Declare a duration that is not negative. `default` is in seconds."""
    return Field(Parameter(name, "duration", about), default=default * SECOND, **{"parse": nanoseconds, **more})


def words(name: str, about: str, *default: str, **more: Any) -> Field:
    """Declare a list of strings, which a response shows as [] while it is empty."""
    more.setdefault("show", lambda value: value or [])
    return Field(Parameter(name, "[]string", about), default=list(default), **more)


class Schema:
    """The fields of one kind of record."""

    def __init__(self, *rows: Field) -> None:
        self._rows = rows
        self.parameters = tuple(row.parameter for row in rows)
        self.defaults = self.shown(self.new())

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
            row.parameter.name: row.shown(record)
            for row in self._rows
            if not row.secret and (record.get(row.stored) or not row.sparse)
        }
