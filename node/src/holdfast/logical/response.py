# SPDX-License-Identifier: Apache-2.0
"""The operations, responses and errors of the API, independent of the HTTP server."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Protocol


class Operation(Enum):
    """The operation that a request performs on its path.

    POST and PUT both map to UPDATE (reference/api.md: HTTP contract).
    """

    READ = "read"
    UPDATE = "update"
    PATCH = "patch"
    DELETE = "delete"
    LIST = "list"
    SCAN = "scan"
    HEADER = "header"
    HELP = "help"

    __hash__ = (
        object.__hash__
    )  # Each request looks members up in several dictionaries, and Enum's own hash is a slow Python call.


class ByteStream(Protocol):
    """A body that is read in chunks. `aclose` is always called, even if nothing was read."""

    def __aiter__(self) -> AsyncIterator[bytes]: ...

    async def __anext__(self) -> bytes: ...

    async def aclose(self) -> None: ...


@dataclass(slots=True)
class Response:
    """The result of a handler, which the HTTP layer puts into the response envelope.

    - `status`: the HTTP status, or None for 200.
    - `top_level`: also copy the fields of `data` to the top level of the envelope.
    - `bare`: send only `data`, without the envelope.
    - `stream`: a body to send in chunks. It is always closed.
    - `headers`: HTTP headers for a stream, or for a bare response without data.
    - `wrap_info`: the wrapping token that replaces the actual response.
    - `accessor`: the accessor of a secret in `data`, which is reported if the response is wrapped.
    - `request_id`: an ID to report instead of the current request's.
    - `raw`: the content type and body of a bare response that is not encoded as JSON.
    - `irreplaceable`: the response holds keys that are already in effect, so it is sent even if auditing fails.
    - `display_name`: the display name of the token in `auth`, for the audit log.
    - `origin`: the path and mount accessor of an unwrapped response, which a new wrapping token inherits.
    """

    data: dict[str, Any] | None = field(default=None, repr=False)
    auth: dict[str, Any] | None = field(default=None, repr=False)
    warnings: list[str] | None = None
    lease_id: str = ""
    renewable: bool = False
    lease_duration: int = 0
    status: int | None = None
    top_level: bool = False
    bare: bool = False
    stream: ByteStream | None = field(default=None, repr=False)
    headers: tuple[tuple[bytes, bytes], ...] = ()
    wrap_info: dict[str, Any] | None = field(default=None, repr=False)
    accessor: str = ""
    request_id: str = ""
    raw: tuple[bytes, bytes | str] | None = field(default=None, repr=False)
    irreplaceable: bool = False
    display_name: str = ""
    origin: tuple[str, str] | None = None

    def envelope(self, request_id: str) -> dict[str, Any]:
        """Return the response in the standard JSON envelope that clients receive."""
        return {
            "request_id": self.request_id or request_id,
            "lease_id": self.lease_id,
            "renewable": self.renewable,
            "lease_duration": self.lease_duration,
            "data": self.data,
            "wrap_info": self.wrap_info,
            "warnings": self.warnings,
            "auth": self.auth,
        }


class ApiError(Exception):
    """An error response, with an HTTP status and messages for the `errors` field.

    The messages are shown to users and must not contain secrets. `cause` is a fixed string for the audit log. It is not
    hashed, so it must not include anything from the request.
    """

    def __init__(
        self,
        status: int,
        *errors: str,
        data: dict[str, Any] | None = None,
        warnings: list[str] | None = None,
        cause: str = "",
    ):
        super().__init__("; ".join(errors) or str(status))
        self.status = status
        self.errors = list(errors)
        self.data = data
        self.warnings = warnings
        self.cause = cause


def wrapped(text: str) -> str:
    """Return `text` in the "1 error occurred" format that OpenBao uses for errors from its request handling."""
    return f"1 error occurred:\n\t* {text}\n\n"


def denied(*, by_policy: bool = False) -> ApiError:
    """Return the 403 "permission denied" error.

    With `by_policy`, it has the longer format that OpenBao uses for ACL denials.
    """
    return ApiError(403, wrapped("permission denied") if by_policy else "permission denied")


def client_gone() -> ApiError:
    """Return the error for a request that is dropped because its client has disconnected.

    nginx uses status 499 for that.
    """
    return ApiError(499, "the client has closed its connection; nothing was changed")


def unsupported_path() -> ApiError:
    """Return the 404 error for a path that has no route."""
    return ApiError(404, wrapped("unsupported path"))


def unsupported_operation() -> ApiError:
    """Return the 405 error for an operation that the path does not support."""
    return ApiError(405, wrapped("unsupported operation"))


class StandbyError(Exception):
    """A signal that this server is a standby, so the request must be forwarded or redirected to the leader."""
