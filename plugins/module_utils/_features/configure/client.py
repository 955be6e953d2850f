# Copyright (c) 2026, the holdfast developers
# Simplified BSD License (see LICENSES/BSD-2-Clause.txt or https://opensource.org/licenses/BSD-2-Clause)
# SPDX-License-Identifier: BSD-2-Clause

"""The client of a configuration run.

It collects the server's warnings, explains a 403, and hides secrets that the server repeats.
"""

from __future__ import annotations

import contextlib
import http
import json
import re
import typing as t
from urllib.parse import unquote

from ..._base import progress
from ..._base.errors import ApiError, Forbidden, Unreachable
from ..._base.reading import json_or_none
from ..._http.client import Client, Response, Settings, error_of

# A shorter value is hidden only in quotes. Elsewhere it is likely a part of the message, and would be given away.
SHORTEST_HIDDEN = 6
NEEDS_SUDO = ("sys/auth/", "sys/config/", "sys/plugins/catalog/")
CAPABILITIES = "sys/capabilities-self"


class ConfigClient(Client):
    """A client that adds the warnings about its writes to `warnings`.

    `secrets` has the values to hide, by the path that gets them.
    """

    def __init__(
        self, url: str, settings: Settings, warnings: list[str], secrets: t.Mapping[str, t.Collection[str]]
    ) -> None:
        super().__init__(url, settings)
        self.warnings = warnings
        self._secrets = dict(secrets)

    def hide(self, path: str, secrets: t.Iterable[str]) -> None:
        """Hide further values in the server's messages about a path."""
        self._secrets[path] = [*self._secrets.get(path, ()), *secrets]

    def _json(
        self,
        method: str,
        path: str,
        body: t.Mapping[str, t.Any] | None,
        ok: t.Sequence[int],
        timeout: float | None = None,
    ) -> Response:
        quoted_name, _separator, query = path.partition("?")
        name = unquote(quoted_name)
        try:
            response = super()._json(method, path, body, ok, timeout)
        except Forbidden as exc:
            if name == CAPABILITIES:
                raise
            reason = self._missing(method, name, query)
            exc.args = (f"permission denied: {reason}",)
            raise
        except ApiError as exc:
            message = self._hidden(name, str(exc))
            errors = [self._hidden(name, text) for text in exc.errors]
            raise type(exc)(message, exc.status, exc.url, errors) from exc
        if method != "GET":
            for warning in response.body.get("warnings") or ():
                self.warnings.append(f"{name}: {self._hidden(name, str(warning))}")
            if name != CAPABILITIES and not name.startswith("identity/lookup/"):  # These only read.
                verb = "deleted" if method == "DELETE" else "wrote"
                progress.record(f"{verb} {name}")
        return response

    def _hidden(self, path: str, text: str) -> str:
        secrets = {form for secret in self._secrets.get(path, ()) for form in _quoted_forms(secret)}
        for secret in sorted(secrets, key=len, reverse=True):
            if not secret or secret in path:
                continue
            if len(secret) < SHORTEST_HIDDEN:
                text = re.sub(rf"(?<=[\"']){re.escape(secret)}(?=[\"'])", "(hidden)", text)
            else:
                text = re.sub(rf"(?<![A-Za-z]){re.escape(secret)}(?![A-Za-z])", "(hidden)", text)
        return text

    def _missing(self, method: str, path: str, query: str) -> str:
        """Return which capability a refused request lacks, as far as the server says."""
        if method == "GET" and "list=" in query:
            wanted = ["list"]
            path += "/"
        elif method == "GET":
            wanted = ["read"]
        elif method == "DELETE":
            wanted = ["delete"]
        else:
            wanted = ["create", "update"]
        with contextlib.suppress(ApiError):
            held = self.put(CAPABILITIES, {"paths": [path]}).data.get(path) or ()
            if missing := [name for name in wanted if name not in held]:
                return f"no policy of this token allows to {' or '.join(missing)} {path}"
            if "sudo" not in held and path.startswith(NEEDS_SUDO):
                return f"no policy of this token has sudo on {path}"
            reason = f"this token may {wanted[-1]} {path}, but not with these fields, or not without sudo"
            if path != path.lower():
                reason += ". On OpenBao, the usual cause is that its policy lacks a rule with the name in lower case"
            return reason
        return f"the token must be valid, and be allowed to {' or '.join(wanted)} {path}"


class BulkClient(ConfigClient):
    """A client for very many reads, which takes a fraction of the processor time. Close it afterwards.

    A read that neither finds an object nor its absence is sent again as usual. That follows redirects, waits for rate
    limits and explains errors.
    """

    def __init__(self, url: str, settings: Settings) -> None:
        super().__init__(url, settings, [], {})
        self._connection = self.bulk_connection()

    def get(self, path: str, ok: t.Sequence[int] = (200,)) -> Response:
        with contextlib.suppress(OSError, Unreachable):
            response = self._connection.request("GET", path, None)
            body = json_or_none(response.content)
            if response.status in ok and isinstance(body, dict):
                return Response(response.status, body)
            if response.status == http.HTTPStatus.NOT_FOUND and response.status not in ok:
                raise error_of(response.status, self._where(path), response.content)
        return super().get(path, ok)

    def close(self) -> None:
        self._connection.close()


def _quoted_forms(secret: str) -> set[str]:
    """Return the spellings in which a server may repeat a text: as it is, or with the escapes of Go, JSON or Python."""
    forms = set()
    for text in (secret, secret.strip()):
        escaped = json.dumps(text, ensure_ascii=False)[1:-1]
        as_bytes = escaped.encode(errors="replace").decode("ascii", "backslashreplace")
        forms.update([text, escaped, as_bytes, json.dumps(text)[1:-1], repr(text)[1:-1]])
    return forms
