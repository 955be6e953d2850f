# SPDX-License-Identifier: Apache-2.0
"""Operations, answers and refusals of the API. No HTTP in here."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from enum import Enum
from typing import Any, Protocol


class Operation(Enum):
    """What a request does to its path; POST and PUT are both UPDATE (reference/api.md: HTTP contract)."""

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
    )  # members are found in a few tables for each request, and Enum's own is a call into Python


class ByteStream(Protocol):
    """A body, piece by piece. `aclose` is called in any case, also when nothing was read."""

    def __aiter__(self) -> AsyncIterator[bytes]: ...

    async def __anext__(self) -> bytes: ...

    async def aclose(self) -> None: ...


@dataclass(slots=True)
class Response:
    """A logical answer; HTTP wraps it in the envelope. `status` None: 200.

    `top_level`: repeat `data` beside it. `bare`: `data` alone, without the envelope. `stream`: the body, piece by piece;
    it is closed in any case. `headers`: of a stream, or of a bare answer without data.
    `wrap_info`: the token that stands for the real answer. `raw`: content type and body of a bare answer that is encoded already.
    `accessor`: of a secret in `data`, which is told when that is wrapped. `request_id`: where it is not that of this request.
    `irreplaceable`: it holds keys that are valid already, so it is sent even if its audit entry fails.
    `display_name`: of the token in `auth`, for the audit log.
    `origin`: path and mount accessor of an unwrapped response, which a new wrapping token inherits.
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
    raw: tuple[bytes, bytes] | None = field(default=None, repr=False)
    irreplaceable: bool = False
    display_name: str = ""
    origin: tuple[str, str] | None = None

    def envelope(self, request_id: str) -> dict[str, Any]:
        """As clients get it."""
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
    """An answer that is not a success: HTTP status and the texts of `errors`. Texts are fit for users, without secrets.

    `cause` is a fixed text for the audit log. It must repeat nothing of the request, since it is not hashed.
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
    """The form that OpenBao gives to errors which come out of its request handling."""
    return f"1 error occurred:\n\t* {text}\n\n"


def denied(*, by_policy: bool = False) -> ApiError:
    """403; OpenBao wraps the text when it is the policies that deny."""
    return ApiError(403, wrapped("permission denied") if by_policy else "permission denied")


def client_gone() -> ApiError:
    """Return the error for a request that is dropped because nobody waits for it. 499 is nginx's status for that."""
    return ApiError(499, "the client has closed its connection; nothing was changed")


def unsupported_path() -> ApiError:
    """404: there is nothing at the path."""
    return ApiError(404, wrapped("unsupported path"))


def unsupported_operation() -> ApiError:
    """405: the path has no such operation."""
    return ApiError(405, wrapped("unsupported operation"))


class StandbyError(Exception):
    """This node is unsealed but not the leader: forward the request to the leader, or redirect the client."""
