# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The bulk reader of a cluster's objects, whose errors never quote the server. It needs only the standard library."""

from __future__ import annotations

import contextlib
import decimal
import json
import time
import typing as t

from ..._base.errors import ApiError
from ..._http.bulk.connection import Connection
from ..._http.bulk.reader import BulkReader
from ..._http.host_client import Api

Json = t.Mapping[str, t.Any]
POLICIES = "sys/policies/acl/"
# Policies that cannot be written or given to a token. Not every product lists them.
INTERNAL_POLICIES = ("root", "response-wrapping", "control-group")
# A float would hide a change in the last digits of a long number.
_DECODER = json.JSONDecoder(parse_float=decimal.Decimal)


class Unreadable(ApiError):
    """The server answered a request with an error.

    The message omits the server's own text, which could quote stored data.
    """

    def __init__(self, path: str, status: int, errors: t.Sequence[str] = ()) -> None:
        self.path = path
        if status == 403:
            self.reason = f"cannot be read (status {status}: permission denied)"
            advice = "Use a root token"
        else:
            self.reason = f"cannot be read (status {status})"
            advice = "The server's log has the reason"
        super().__init__(f"{path} {self.reason}. {advice}", status, path, errors)
        self.details = {}


class Source(BulkReader):
    """A server at `url` that is read. `product` is `holdfast`, `openbao` or `vault`."""

    def __init__(self, url: str, product: str, version: str, clock_offset: float = 0) -> None:
        super().__init__(url, _DECODER.decode)
        self.product = product.lower()
        self.version = version
        self._clock_offset = clock_offset

    def now(self) -> float:
        return time.time() + self._clock_offset

    def help(self, mount: str) -> Json:
        """Return the OpenAPI document in which a mount declares its paths and fields. holdfast has none."""
        return {} if self.product == "holdfast" else self._read(mount, "?help=1", None, "openapi")

    def _unreadable(self, path: str, error: ApiError) -> ApiError:
        return Unreadable(path, error.status, error.errors)


class Copy(Source):
    """The restored server in a sandbox."""

    def __init__(self, api: Api, product: str, version: str) -> None:
        super().__init__(api.url, product, version)
        self._api = api

    def _connect(self, after_outage: bool) -> Connection:
        return self._api.bulk_connection()


class InNamespace(Source):
    """The part of a server below the path `prefix`. Its errors have the whole path."""

    def __init__(self, root: Source, prefix: str) -> None:
        super().__init__(root._url, root.product, root.version, root._clock_offset)
        self._root = root
        self._prefix = prefix

    def _connect(self, after_outage: bool) -> Connection:
        return self._root._connect(after_outage)

    def get(self, path: str, query: str = "") -> Json:
        return self._root.get(self._prefix + path, query)

    def ask(self, path: str, body: Json) -> Json:
        return self._root.ask(self._prefix + path, body)

    def keys(self, path: str) -> list[str]:
        return self._root.keys(self._prefix + path)

    def help(self, mount: str) -> Json:
        return self._root.help(self._prefix + mount)

    @contextlib.contextmanager
    def reading_ahead(self, reads: t.Iterable[tuple[str, str]]) -> t.Iterator[None]:
        with self._root.reading_ahead((self._prefix + path, query) for path, query in reads):
            yield


def mounts_of(reader: Source) -> dict[str, Json]:
    """Return the secrets engines and auth methods by their API paths."""
    mounts = dict(reader.get("sys/mounts"))
    for path, mount in reader.get("sys/auth").items():
        mounts[f"auth/{path}"] = mount
    return mounts


def policy_names(reader: Source) -> list[str]:
    """Return the names of all policies that can be written."""
    return [name for name in reader.walk(POLICIES, reader.keys) if name not in INTERNAL_POLICIES]
