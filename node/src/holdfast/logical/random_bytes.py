# SPDX-License-Identifier: Apache-2.0
"""Random bytes from the operating system, for `sys/tools` and for the transit engine."""

from __future__ import annotations

import base64
import secrets
from collections.abc import Mapping
from typing import Any

from holdfast.logical import fields
from holdfast.logical.path_spec import Parameter
from holdfast.logical.response import ApiError, Response

_DEFAULT_BYTES, _MAX_BYTES = 32, 128 * 1024
_SOURCES = ("platform", "seal", "all")
PATHS = ("random", "random/:source", "random/:source/:urlbytes")
SUMMARY = "Generate random bytes. The path may end in the source, the number of bytes, or both."
PARAMETERS = (
    Parameter("bytes", "int", f"The number of bytes; {_DEFAULT_BYTES} by default."),
    Parameter("format", help="base64, the default, or hex."),
)


def respond(params: Mapping[str, str], data: Mapping[str, Any]) -> Response:
    """Return random bytes for a request's path parameters and fields. Raises ApiError 400."""
    source, in_path = params.get("source", "platform"), params.get("urlbytes")
    if in_path is None and source not in _SOURCES:  # A single path segment is either the source or the number.
        source, in_path = "platform", source
    count = fields.integer(data if in_path is None else {"bytes": in_path}, "bytes", _DEFAULT_BYTES)
    if count < 1:
        raise ApiError(400, "'bytes' cannot be less than 1")
    if count > _MAX_BYTES:
        raise ApiError(400, f"'bytes' should be less than {_MAX_BYTES}")
    encoding = fields.string(data, "format", "base64")
    if encoding not in ("hex", "base64"):
        raise ApiError(400, f'unsupported encoding format "{encoding}"; must be "hex" or "base64"')
    if source not in _SOURCES:
        raise ApiError(400, f'unsupported entropy source "{source}"; must be "platform" or "seal", or "all"')
    value = secrets.token_bytes(count)
    return Response(
        {"random_bytes": value.hex() if encoding == "hex" else base64.b64encode(value).decode()},
        warnings=["no seal/entropy augmentation available, using platform entropy source"]
        if source == "seal"
        else None,
    )
