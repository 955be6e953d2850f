# SPDX-License-Identifier: Apache-2.0
"""The headers of every response, including those of `custom_response_headers`."""

from __future__ import annotations

from collections.abc import Mapping

from holdfast.http.message import Headers

Custom = Mapping[str, Headers]
"""Headers for "default", a status class ("4xx") or a status ("404"). For each header, the most specific key wins."""

STRICT_TRANSPORT = (b"strict-transport-security", b"max-age=31536000; includeSubDomains")


class CommonHeaders(dict[int, bytes]):
    """A cache of the encoded header lines for each status. Custom headers replace common ones of the same name."""

    def __init__(self, common: Headers = (), custom: Custom | None = None) -> None:
        super().__init__()
        self._common = common
        self._custom = custom or {}

    def __missing__(self, status: int) -> bytes:
        found = dict(self._common)
        for key in ("default", f"{status // 100}xx", str(status)):
            found |= dict(self._custom.get(key, ()))
        lines = self[status] = b"".join(name + b": " + value + b"\r\n" for name, value in found.items())
        return lines
