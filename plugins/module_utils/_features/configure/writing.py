# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The write of one object, which keeps the fields that its entry does not declare (docs/decisions/0055)."""

from __future__ import annotations

import dataclasses
import re

from ..._base import kv, server_texts
from ..._base.errors import ApiError, RaftError, Refused
from ..._base.waiter import Waiter
from ..._http.client import Client
from . import identity, mounts, objects, path_help, secret_fields, undeclared, values
from .change import HIDDEN, Change
from .client import ConfigClient
from .entries import Entry, Fields, texts_in

# A policy may forbid a field, and some engines report an invalid one with the status 500.
REFUSALS = (400, 403, 500)
# Objects that lose every field which a write leaves out. They are never written without their stored fields.
REPLACED = ("pki/roles/{}", "ssh/roles/{}", "auth/jwt/config", "auth/kubernetes/config")


def is_replaced_whole(entry: Entry, table: mounts.Table) -> bool:
    """Return whether an entry stands for a whole secret or key, to which the fields of its predecessor do not apply."""
    if mounts.route_of(table, entry.path, ["totp/keys/{}"]):
        return "url" in entry.body
    return bool(mounts.route_of(table, entry.path, ["ssh/config/ca"])) or objects.is_secret(entry, table)


def check_keeps_secret(change: Change, table: mounts.Table) -> None:
    """Raise Refused if the write would erase a secret that the entry does not declare."""
    entry = change.entry
    route = mounts.route_of(table, entry.path, REPLACED)
    if not (entry.present and change.actual and route in secret_fields.UNREADABLE):
        return
    secret, indicator = secret_fields.UNREADABLE[route]
    is_switched_off = indicator in entry.body and values.is_empty(entry.body[indicator])
    if change.actual.get(indicator) and secret not in entry.body and not is_switched_off:
        raise Refused(
            f"{entry.path} must be written, but its stored {secret} cannot be read, and so cannot be kept; add it to "
            'write_only, or give "" there if it should have none'
        )


def check_password(change: Change, table: mounts.Table) -> None:
    """Raise Refused if the write would send a user an empty password. Servers accept that, and keep the old one."""
    entry = change.entry
    if not (entry.present and mounts.route_of(table, entry.path, ["auth/userpass/users/{}"])):
        return
    sent = [entry.body[name] for name in ("password", "password_hash") if name in entry.body]
    if sent and all(value in ("", None) for value in sent):
        raise Refused(
            f"the password of {entry.path} is empty, and the server would keep any earlier one; check the variable "
            "that supplies it, or remove it from the entry"
        )


class Write:
    """One write of an entry. Call `send`, and then `finish`."""

    def __init__(self, client: ConfigClient, waiter: Waiter, change: Change, entry: Entry, table: mounts.Table) -> None:
        self._client = client
        self._waiter = waiter
        self._state = change  # The comparison whose version check-and-set refers to.
        self._entry = entry
        self._table = table
        self._help = path_help.PathHelp()
        self._stored: Fields = {}
        self._undeclared: Fields = {}
        self._sent: Fields = {}  # The undeclared fields of the last accepted request.

    def send(self) -> None:
        """Write the entry with as many of the stored fields as the server accepts."""
        if identity.kind_of(self._entry):  # Servers merge these, and logins change their members at any time.
            identity.write(self._client, self._entry, self._table)
            return
        if not is_replaced_whole(self._entry, self._table):
            self._read_undeclared()
        if self._undeclared and mounts.route_of(self._table, self._entry.path, REPLACED):
            self._put_with_all_stored()
            return
        at_risk = undeclared.at_risk(self._undeclared, self._help)
        fields = at_risk
        secrets = self._secrets_behind(self._stored)
        while fields and not secrets:
            error = self._attempt(fields)
            if error is None:
                return
            self._protect_issuer_name(fields, error)
            words = _words(error)
            secrets = [name for name in secret_fields.NEVER_RETURNED if name in words and self._is_missing(name)]
            fields = self._fewer(fields, words)
        # Stored fields must not complete an entry that would then erase a secret.
        try:
            self._put({})
        except ApiError as exc:
            if secrets:
                exc.args = (
                    f"{exc}. The stored {secrets[0]} cannot be read, and so cannot be kept; add it to write_only",
                )
                raise
            required = {name: value for name, value in at_risk.items() if name in _words(exc)}
            if exc.status not in REFUSALS or not required or self._attempt(required):
                raise

    def _put_with_all_stored(self) -> None:
        fields = undeclared.sendable(self._undeclared, self._help)
        if self._help.types:
            fields = {name: value for name, value in fields.items() if name in self._help.types}
        try:
            self._put(fields)
        except ApiError as exc:
            advice = "If one of them conflicts with the entry, declare its new value too"
            if exc.status == 403:
                advice = "Allow this token to send them"
            exc.args = (
                f"{exc}. The write includes the stored fields of {self._entry.path}, which would be reset otherwise. "
                f"{advice}",
            )
            raise

    def _protect_issuer_name(self, refused: Fields, error: ApiError) -> None:
        """Raise Refused if the next attempt would erase the name by which the entry finds its issuer."""
        path = self._entry.path
        if error.status == 403 and list(refused) == ["issuer_name"] and path.endswith(f"/{refused['issuer_name']}"):
            raise Refused(
                f"{path}: permission denied. A write without the issuer's name would erase it, so allow this token to "
                "send issuer_name and the declared fields"
            )

    def finish(self) -> Change:
        """Write back what the object has lost. Return a new comparison, with the fields that stay lost."""
        self._state = self._compare()
        erased = dict.fromkeys(self._secrets_behind(self._lost()), HIDDEN)
        if self._state.actual is not None:
            fields = undeclared.sendable(self._lost(), self._help)
            unsent = {name: value for name, value in fields.items() if name not in self._sent}
            unsent.update(undeclared.without_additions(self._sent, self._state.actual))
            if unsent and not self._restore(unsent) and len(unsent) > 1:
                for name, value in unsent.items():
                    self._restore({name: value})
        reset = undeclared.without_secrets({**self._lost(), **erased}, self._help)
        return dataclasses.replace(self._state, reset=reset)

    def check_reset(self, after: Change) -> None:
        """Raise RaftError if the object has lost a field that could not be sent. `after` is the result of `finish`."""
        path = self._entry.path
        if any(name in self._help.types and name not in self._sent for name in after.reset):
            raise RaftError(
                f"{path} was written, but not all of its stored fields could be sent along, so the server has reset "
                f"{after.reset_fields()}. Declare the fields that you want to keep"
            )
        if after.reset:
            self._client.warnings.append(f"{path}: with its new fields, the server has dropped {after.reset_fields()}")

    def _compare(self) -> Change:
        return objects.compare(self._client, self._waiter, self._entry, self._table)

    def _read_undeclared(self) -> None:
        """Read the object again, because an earlier entry may have created or changed it since the plan."""
        stored = self._compare().actual
        if not stored or objects.SENT_TO in stored:
            return
        self._stored = stored
        self._help = path_help.read(self._client, self._entry.path)
        self._undeclared = undeclared.of(stored, self._entry.body, self._help)
        for name, value in undeclared.without_secrets(self._undeclared, self._help).items():
            if value == HIDDEN and name in self._help.types:
                self._client.hide(self._entry.path, texts_in(self._undeclared[name]))

    def _secrets_behind(self, fields: Fields) -> list[str]:
        """Return the unreadable secrets to which stored fields point, as a client's ID does to its secret."""
        names = []
        for name in filter(self._is_missing, self._help.types):
            if fields.get(f"{name}_set") or fields.get(name.replace("client_secret", "client_id")):
                names.append(name)
        return names

    def _is_missing(self, name: str) -> bool:
        return name in self._help.types and name not in self._entry.body and name not in self._undeclared

    def _fewer(self, fields: Fields, error_words: set[str]) -> Fields:
        """Return the fields to try after a refusal. The name under which the object is read goes last."""
        if error_words.intersection(fields):
            return {name: value for name, value in fields.items() if name not in error_words}
        own_name = self._entry.path.rpartition("/")[2]
        names = {name: value for name, value in fields.items() if value == own_name}
        return names if names != fields else {}

    def _lost(self) -> Fields:
        if self._state.actual is None:  # It has lost its name, or has been renamed.
            fields = undeclared.at_risk(self._undeclared, self._help)
            return {name: value for name, value in fields.items() if name not in self._sent}
        return undeclared.lost(self._undeclared, self._state.actual, self._help)

    def _restore(self, fields: Fields) -> bool:
        """Write the entry again with further fields, and return whether the server has accepted that."""
        if self._attempt({**self._sent, **fields}):
            return False
        self._state = self._compare()
        return True

    def _attempt(self, fields: Fields) -> ApiError | None:
        """Write the entry with undeclared fields, and return the error if the server refuses that."""
        try:
            self._put(fields)
        except ApiError as exc:
            if exc.status not in REFUSALS:
                raise
            return exc
        return None

    def _put(self, fields: Fields) -> None:
        path = kv.quoted(self._entry.path)
        body = {**fields, **self._entry.body}
        try:
            objects.request(self._waiter, lambda: self._client.put(path, body))
        except ApiError as exc:
            if not (exc.says(server_texts.CAS_REQUIRED) or (exc.says(server_texts.CAS_ERROR) and "options" in body)):
                raise
            self._client.put(path, {**body, **_check_and_set(self._client, self._state)})
        self._sent = fields


def _words(error: ApiError) -> set[str]:
    return set(re.findall(r"\w+", " ".join(error.errors)))


def _check_and_set(client: Client, change: Change) -> Fields:
    """Return the fields that let a write succeed only if the object is still at the version that was compared."""
    path = change.entry.path
    actual = change.actual or {}
    if path.startswith("sys/"):
        return {"cas": actual.get("version", -1)}
    if not change.secret:
        return {"metadata_cas": actual.get("current_metadata_version", 0)}
    if not actual:  # A deleted secret has a version too.
        response = client.get(kv.quoted(path), ok=(200, 404))
        actual = response.data if response.status == 404 else {}
    return {"options": {"cas": (actual.get("metadata") or {}).get("version", 0)}}
